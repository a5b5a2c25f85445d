// Package pembaapi serves pemba.v1: transactions, documents, explanations, revisions, backups
// and cluster administration.
package pembaapi

import (
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Register adds the services to r. drain is called when an operator drains this node.
func Register(r grpc.ServiceRegistrar, b *backend.Backend, runner *largechange.Runner, drain func()) {
	pembav1.RegisterClusterServiceServer(r, &clusterService{Backend: b, drain: drain})
	pembav1.RegisterAccessServiceServer(r, newAccessService(b, runner))
	pembav1.RegisterExplainServiceServer(r, &explainService{Backend: b})
	pembav1.RegisterRevisionServiceServer(r, &revisionService{Backend: b})
	pembav1.RegisterTransactionServiceServer(r, &transactionService{Backend: b, runner: runner})
	pembav1.RegisterDocumentServiceServer(r, &documentService{Backend: b})
	pembav1.RegisterChangeServiceServer(r, &changeService{Backend: b, runner: runner})
	pembav1.RegisterMoveServiceServer(r, &moveService{Mover: &largechange.Mover{Runner: runner}})
	pembav1.RegisterBackupServiceServer(r, &backupService{Backend: b})
	pembav1.RegisterSchemaServiceServer(r, &schemaTextService{Backend: b})
	pembav1.RegisterSuspensionServiceServer(r, &suspensionService{backend: b})
	if b.Stores != nil {
		pembav1.RegisterStoreQueryServiceServer(r, &storeQueryService{Backend: b})
	}
}
