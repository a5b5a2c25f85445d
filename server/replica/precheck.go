package replica

import (
	"context"

	"github.com/pemba-authz/pemba/server/store"
)

// precheck refuses a command that the log would refuse anyway because of its
// preconditions, guards, types or documents, so that it takes no entry. It returns
// nil if only the log can decide. A command with a client's retry key always goes
// to the log, which remembers the refusal.
func (r *Replica) precheck(ctx context.Context, c *command) error {
	if c.kind != kindTransaction || c.tx.Bulk || c.key != (retryKey{}) {
		return nil
	}
	tx := c.tx
	tx.OldRules, tx.OldGuards = r.version() < formatRules, r.version() < formatGuards
	tx.SmallContexts = r.version() < formatContexts
	tx.Time, tx.ResetTime = r.config.Now(), r.logAhead() > r.wall.tolerance() // as the leader will
	refusal, _ := r.refused(ctx, func() error { return r.store.Precheck(&tx) })
	return refusal
}

// refused judges something on the state of this node, and returns the refusal, nil
// for none. A node that lags behind may refuse what a newer write allows. So a
// refusal only counts if the state has everything that any node had acknowledged
// when the question was asked. doubt says why this could not be found out.
func (r *Replica) refused(ctx context.Context, judge func() error) (refusal, doubt error) {
	seen := r.Head()
	if refusal = judge(); !store.IsRefusal(refusal) {
		return nil, nil
	}
	fresh, err := r.readIndex(ctx)
	if err != nil {
		return nil, err
	}
	if seen >= fresh {
		return refusal, nil
	}
	if err := r.await(ctx, fresh); err != nil {
		return nil, err
	}
	if refusal = judge(); !store.IsRefusal(refusal) {
		return nil, nil
	}
	return refusal, nil
}
