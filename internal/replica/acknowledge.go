package replica

import (
	"context"
	"errors"
	"sync/atomic"
)

// An Acknowledged read asks only for the leader's head. That has every acknowledged write, because:
//
//   - The result of a proposal, also of a repeated one, comes from the leader's state machine.
//   - A new leader answers reads only once it has applied the entries of all earlier terms (establish).
//   - A write that succeeds without a proposal calls ConfirmWrite. It has found its work done, or the
//     result of its idempotency key, on a member that may have applied that entry before the leader.

// Receipt, if a context has one under ReceiptKey, records that the leader has applied a write of the call.
type Receipt struct{ applied atomic.Bool }

// ReceiptKey is the context key of a *Receipt.
type ReceiptKey struct{}

// receiptOf returns nil if ctx has no receipt.
func receiptOf(ctx context.Context) *Receipt {
	receipt, _ := ctx.Value(ReceiptKey{}).(*Receipt)
	return receipt
}

func (r *Receipt) noteApplied() {
	if r != nil {
		r.applied.Store(true)
	}
}

func (r *Receipt) isApplied() bool { return r != nil && r.applied.Load() }

// ConfirmWrite must precede the response to a write that may have succeeded without a proposal. It
// waits until the leader has applied all that this member has, unless the Receipt of ctx has a
// proposal. Its error is an *UnavailableError with MayApply.
func (r *Replica) ConfirmWrite(ctx context.Context) error {
	receipt := receiptOf(ctx)
	if receipt.isApplied() {
		return nil
	}
	// A leader needs no quorum for this, because any successor applies its entries first.
	if _, err := r.node.lead(); err == nil {
		return nil
	}
	for {
		_, err := r.reads.readIndex(ctx, allVisible)
		if err == nil {
			receipt.noteApplied()
			return nil
		}
		// A read gives up behind a long queue of writes, but a proposal would wait for these too.
		if gone, ok := errors.AsType[*UnavailableError](err); !ok || !gone.Queued {
			return inDoubt(err)
		}
	}
}
