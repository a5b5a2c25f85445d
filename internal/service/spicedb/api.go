// Package spicedb serves SpiceDB's APIs, authzed.api.v1 and authzed.api.materialize.v0, and the
// services of pemba.v1 that share their code: lookups, contextual queries and permission sets.
package spicedb

import (
	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// API is the state that the services share across listeners.
type API struct {
	*backend.Backend
	repeats failedImports
	runner  *largechange.Runner
}

// New returns the API.
func New(b *backend.Backend, runner *largechange.Runner) *API {
	return &API{Backend: b, runner: runner}
}

// Register adds the services to r.
func (s *API) Register(r grpc.ServiceRegistrar) {
	permissions := &permissionsService{API: s}
	schemas := newSchemaService(s)
	v1.RegisterPermissionsServiceServer(r, permissions)
	v1.RegisterSchemaServiceServer(r, schemas)
	v1.RegisterWatchServiceServer(r, &watchService{API: s})
	materialize.RegisterWatchPermissionSetsServiceServer(r, &materializeService{API: s})
	materialize.RegisterWatchPermissionsServiceServer(r, &answersService{API: s})
	materialize.RegisterRoaringLookupResourcesServiceServer(r, &bitmapService{permissions: permissions})
	materialize.RegisterRelationshipsServiceServer(r, &countService{API: s})
	v1.RegisterExperimentalServiceServer(r, &experimentalService{API: s, permissions: permissions, schemas: schemas})
	pembav1.RegisterLookupServiceServer(r, &lookupService{permissions: permissions})
	pembav1.RegisterContextualServiceServer(r, &contextualService{API: s})
	pembav1.RegisterPermissionSetsServiceServer(r, &permissionSetsService{API: s})
}
