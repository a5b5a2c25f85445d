package server

import (
	"context"
	"time"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	"github.com/pemba-authz/pemba/internal/store"
)

// WriteBackup writes a snapshot as a backup, without revoked credentials and without
// relationships that have expired at now. It sets the format and the schema of head.
func WriteBackup(ctx context.Context, w *backup.Writer, snap *store.Snapshot, head backup.Head, now time.Time) error {
	return pembaapi.WriteBackup(ctx, w, snap, head, now, portal.Revoked)
}

// FirstLoad returns the rules of an import, for a new directory that is loaded without transactions.
// storeID is "" for the main schema. They remain valid after Close.
func (s *Server) FirstLoad(ctx context.Context, storeID string) (store.FirstLoadConfig, error) {
	return s.backend.FirstLoad(ctx, storeID)
}

// CheckJoin returns an error if address is not one at which to join: HOST:PORT, or
// dns:///NAME:PORT.
func CheckJoin(address string) error {
	return pembaapi.CheckJoin(address)
}
