// Package openfgaapi has the handlers of OpenFGA's API, openfga.v1.OpenFGAService, with a file for each
// group of calls. Package openfga keeps the stores. http.go gives the API its form over HTTP, and tools.go
// has the calls of pemba.v1.StoreService that describe and copy a store.
package openfgaapi

import (
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/lib/bounded"
	"github.com/pemba-authz/pemba/internal/openfga"
)

// API is openfga.v1.OpenFGAService. Its methods expect requests that have passed openfga.Validate, and
// their errors must pass openfga.Status.
type API struct {
	fga.UnimplementedOpenFGAServiceServer
	backend *backend.Backend
	stores  *openfga.Service
	limits  openfga.Limits
	quiet   bounded.Cache[changesQuery, position] // how far the changes after a position are all of other types
}

const cachedPolls = 10_000

// New returns the handlers. b.Stores must not be nil.
func New(b *backend.Backend) *API {
	return &API{backend: b, stores: b.Stores, limits: b.Stores.Limits(), quiet: bounded.New[changesQuery, position](cachedPolls)}
}
