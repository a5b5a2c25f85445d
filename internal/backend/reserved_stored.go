package backend

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
)

// portalTypes are the definitions that the portal of every release has. It has had scim_token too
// since 0.2.0. They are repeated here because embedding programs must not link the portal.
var portalTypes = []string{"job_title", "installation", "user", "group", "company", "service", "subscription", "model", "project", "diagram"}

// storedPortal is what a portal reserves on a node that does not serve it. The names suffice,
// because a new schema is compared with the stored one.
var storedPortal = sync.OnceValues(func() (*Reserved, error) {
	text := "definition " + strings.Join(portalTypes, " {}\ndefinition ") + " {}\ndefinition scim_token {}"
	return NewReserved(text, []string{apiconv.PortalDocuments}, false)
})

// ReservedAt returns what only the portal may write, or nil. Unless that is configured, it follows
// from the data: the portal's definitions are stored, and it has a company. Definitions alone may
// be an application's copy, and documents alone remain from a portal that was removed.
func (s *Backend) ReservedAt(ctx context.Context, snap *replica.Snapshot) (*Reserved, error) {
	if s.Reserved != nil {
		return s.Reserved, nil
	}
	state, err := s.SuspensionAt(snap)
	if err != nil {
		return nil, err
	}
	missing := func(name string) bool { return state.stored.Type(name) == nil }
	if state.restoring || slices.ContainsFunc(portalTypes, missing) { // a restore writes the portal's data as a client
		return nil, nil
	}
	for _, err := range snap.Documents(ctx, apiconv.PortalCompanies, "") {
		if err != nil {
			return nil, err
		}
		return storedPortal()
	}
	return nil, nil
}

// LocalReserved is ReservedAt for this node's newest state.
func (s *Backend) LocalReserved(ctx context.Context) (*Reserved, error) {
	snap, err := s.Replica.AnyClock().SnapshotAt(s.Replica.Head())
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	return s.ReservedAt(ctx, snap)
}
