// Package openfga has the interface through which OpenFGA's stores learn about PostgreSQL sources.
//
// Package openfga finds it by a type assertion, because its released Host cannot gain methods. The
// server asserts at compile time that it implements it, or a changed signature would switch off the
// guards of ownership and staleness.
package openfga

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/schema"
)

// Host is an openfga.Host that has sources. Kinds and tuples have stored names.
type SourceHost interface {
	// CheckOwner refuses a tuple that a source owns. Propose does too, so this only makes a plan fail early.
	CheckOwner(*engine.Relationship) error

	// Owners returns the source of each owned kind.
	Owners(storeID string) (map[sourcestate.Kind]string, error)

	// StaleGuard returns what refuses the call's questions that depend on a stale source, or nil.
	StaleGuard(ctx context.Context, model *schema.Schema) func(*schema.Relation) error
}

// ForDelete completes the refusal to delete what a source owns, which says to change its rows. They
// may be the bans that override other writers' grants. Any other error is returned as it is.
func ForDelete(err error) error {
	if status.Code(err) != codes.FailedPrecondition {
		return err
	}
	return fmt.Errorf("%w. To delete a tenant or object, delete the grants that the application wrote before these rows, or banned users can gain access", err)
}
