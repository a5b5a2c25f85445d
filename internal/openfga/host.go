package openfga

import (
	"context"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Host is what the service needs from the node that it is a part of. Kinds and tuples have stored names.
type Host interface {
	// Snapshot returns a state in the mode FullyConsistent, Acknowledged or MinimizeLatency.
	// In each, it is at least as fresh as the token atLeast, which may be "".
	Snapshot(ctx context.Context, mode replica.Mode, atLeast string) (*replica.Snapshot, error)

	// Propose writes a transaction under an idempotency key, which may be "". The call's header
	// cannot serve as the key, because one call may propose several transactions.
	Propose(ctx context.Context, tx store.Transaction, idempotencyKey string) (replica.Result, error)

	// Work waits until the call may use a processor.
	Work(ctx context.Context, long bool) (done func(), err error)

	// SetHeader sets the header of the response, with what the server adds to it.
	SetHeader(ctx context.Context, md metadata.MD)

	// Call returns the request id and the name of the caller.
	Call(ctx context.Context) (id, caller string)

	// IsAdmin reports whether the caller has the role admin.
	IsAdmin(ctx context.Context) bool

	// Checked counts a check in the metrics.
	Checked(batch bool, answer engine.Answer, err error)

	// Owners returns the source of each owned kind.
	Owners(storeID string) (map[sourcestate.Kind]string, error)

	// StaleGuard returns what refuses the call's questions that depend on a stale source, or nil.
	StaleGuard(ctx context.Context, model *schema.Schema) func(*schema.Relation) error
}
