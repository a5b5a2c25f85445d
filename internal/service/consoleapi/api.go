// Package consoleapi serves pemba.console.v1, the workbench and operations pages of the console.
package consoleapi

import (
	"log/slog"
	"sync"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backup"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// Config is what the services take from the server besides the backend.
type Config struct {
	Version  string
	Backups  Backups
	Settings []*consolev1.Setting
	Surface  []*consolev1.Surface
	ReadLog  func(after uint64, least slog.Level, limit int) []*consolev1.LogLine // nil: no lines are kept
}

// Backups says where and how this node stores backups; see server.Backups.
type Backups struct {
	Dir      string
	Key      backup.Key
	Encoding backup.Encoding
}

// API is the state that the services share across listeners.
type API struct {
	*backend.Backend
	config Config
	taking sync.Mutex // held while a backup is made
}

// New returns the API.
func New(b *backend.Backend, c Config) *API { return &API{Backend: b, config: c} }

// Register adds the services to r.
func (s *API) Register(r grpc.ServiceRegistrar) {
	consolev1.RegisterSchemaToolsServiceServer(r, newSchemaTools(s))
	consolev1.RegisterAssertionServiceServer(r, &assertionService{API: s})
	consolev1.RegisterHistoryServiceServer(r, &historyService{API: s})
	consolev1.RegisterSandboxServiceServer(r, newSandboxService(s))
	consolev1.RegisterNodeServiceServer(r, &nodeService{API: s})
	consolev1.RegisterBackupServiceServer(r, &backupDirectory{API: s})
	if s.Stores != nil {
		consolev1.RegisterModelToolsServiceServer(r, &modelTools{API: s})
	}
}
