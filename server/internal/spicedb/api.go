// Package spicedb serves SpiceDB's APIs, authzed.api.v1 and authzed.api.materialize.v0, and the
// two services of pemba.v1 that share their code: lookups and permission sets.
package spicedb

import (
	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/permsets"
	"github.com/pemba-authz/pemba/server/store"
)

// API is the state that the services share across listeners.
type API struct {
	*core.Backend
	held       *permsets.Held // answers checks of permissions that the cluster follows
	candidates *candidateCache
	repeats    failedImports
}

// New returns the API, which must be closed.
func New(b *core.Backend) *API {
	s := &API{Backend: b, candidates: newCandidateCache()}
	s.held = permsets.Hold(s.permissionSets(), b.Log)
	b.Metrics.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "pemba_permission_set_rows", Help: "Materialized permission rows held in memory for checks; 0 while loading or if no permission is materialized.",
	}, func() float64 { return float64(s.held.Len()) }))
	return s
}

// Close stops following permission sets.
func (s *API) Close() { s.held.Close() }

// HeldRevision returns the revision of the permission sets that answer checks, or 0.
func (s *API) HeldRevision() store.Revision { return s.held.Revision() }

// Register adds the services to r.
func (s *API) Register(r grpc.ServiceRegistrar) {
	permissions, schemas := &permissionsService{API: s}, newSchemaService(s)
	v1.RegisterPermissionsServiceServer(r, permissions)
	v1.RegisterSchemaServiceServer(r, schemas)
	v1.RegisterWatchServiceServer(r, &watchService{API: s})
	materialize.RegisterWatchPermissionSetsServiceServer(r, &materializeService{API: s})
	materialize.RegisterWatchPermissionsServiceServer(r, &answersService{API: s})
	materialize.RegisterRoaringLookupResourcesServiceServer(r, &bitmapService{permissions: permissions})
	materialize.RegisterRelationshipsServiceServer(r, &countService{API: s})
	v1.RegisterExperimentalServiceServer(r, &experimentalService{API: s, permissions: permissions, schemas: schemas})
	pembav1.RegisterLookupServiceServer(r, &lookupService{permissions: permissions})
	pembav1.RegisterPermissionSetsServiceServer(r, &permissionSetsService{API: s})
}
