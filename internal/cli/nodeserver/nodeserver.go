// Package nodeserver builds the server of a cli.Node. It is apart from cli, so that an edit of
// the server does not recompile every command and connector.
package nodeserver

import (
	"log/slog"
	"math"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/server"
)

// New is a cli.NewNodeServer.
func New(r *replica.Replica, log *slog.Logger, purpose cli.NodePurpose) (cli.NodeServer, error) {
	config := server.Config{Replica: r, Logger: log}
	switch purpose {
	case cli.ForDirectory:
		config.Offline = true
	case cli.ForRestore:
		config.Offline = true
		config.Reserved = &server.Reserved{RawWrites: true}
	case cli.ForStoreFiles:
		config.OpenFGA.Limits.TypesPerModel = math.MaxInt32
		config.OpenFGA.Limits.ModelBytes = math.MaxInt32
	}
	s, err := server.New(config)
	if err != nil {
		return nil, err
	}
	return s, nil
}
