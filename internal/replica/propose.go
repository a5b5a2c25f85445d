package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	"github.com/pemba-authz/pemba/internal/store"
)

// Proposal is a transaction for the log.
type Proposal struct {
	Tx store.Transaction // the leader sets its Time

	// IdempotencyKey, if not empty, makes the proposal safe to repeat: a second one with
	// the same key, Identity and transaction gets the result of the first. Keys are
	// remembered for at least ten minutes; the automatic keys of Pemba's clients for at least
	// two. A repeated refusal keeps its type but may lack its fields, and a repeated outcome
	// has only the first eight Records.
	IdempotencyKey string
	Identity       string // the owner of the key

	RequestID string // id of the client's request, for the leader's log
}

// Result is the result of a proposal.
type Result struct {
	store.Outcome
	Token    string // of the outcome's revision
	Repeated bool   // the result is that of an earlier proposal
}

// Propose has a transaction validated and applied, and returns when this node can read
// the result. The transaction must not be changed meanwhile.
//
// If the transaction is refused, the error is one of the store or the engine (a
// *store.SchemaMovedError after three tries), a *TooLargeError or a
// *RetryMismatchError. Other errors are an *UnavailableError, whose MayApply says
// whether the transaction may still be applied, and that of ctx, if nothing was
// proposed.
func (r *Replica) Propose(ctx context.Context, p Proposal) (Result, error) {
	if err := r.RequireClock(); err != nil {
		return Result{}, err
	}
	return r.proposeTransaction(ctx, &p)
}

// proposeTransaction takes a pointer, because copies of a transaction would make each write grow its stack.
func (r *Replica) proposeTransaction(ctx context.Context, p *Proposal) (result Result, err error) {
	if !p.Tx.OnlyDeletes() {
		return r.tryTransaction(ctx, p)
	}
	err = r.space.await(ctx, func() (err error) {
		result, err = r.tryTransaction(ctx, p)
		return err
	})
	return result, err
}

func (r *Replica) tryTransaction(ctx context.Context, p *Proposal) (Result, error) {
	ctx = withRequestID(ctx, p.RequestID)
	c := &command{kind: kindTransaction, tx: p.Tx, key: newIdempotencyKey(p.Identity, p.IdempotencyKey)}
	c.automaticKey = strings.HasPrefix(p.IdempotencyKey, retry.AutomaticKeyPrefix)
	if p.Tx.Schema == nil {
		c.validated = p.Tx.NamesChecked // in the header, so that it may differ under one retry key
	}
	release, err := r.space.reserve(ctx, c)
	if err != nil {
		return Result{}, err
	}
	defer release()
	if err := r.clock.check(c, r.ClockFault()); err != nil {
		return Result{}, err
	}
	if err := r.precheck(ctx, c); err != nil {
		return Result{}, err
	}
	propose := r.propose
	if p.Tx.OnlySchema() {
		propose = r.proposeSchema
	} else if p.Tx.Bulk {
		propose = r.proposeBulk
	}
	a, err := propose(ctx, c)
	if err != nil {
		return Result{}, err
	}
	return r.result(a, p.IdempotencyKey)
}

// schemaTries is how often a schema is validated before giving up.
const schemaTries = 3

// proposeSchema validates a new schema on the stored relationships before proposing
// it, because doing so while applying it would stop all writes. Then only the
// changes since have to be validated, unless there are too many. Expired relationships
// that conflict with the schema are removed first, without waiting for expiryGrace.
func (r *Replica) proposeSchema(ctx context.Context, c *command) (a *applied, err error) {
	if c.key != (idempotencyKey{}) && r.machine.knowsOutcome(c.key) {
		return r.propose(ctx, c) // there is a result already, whatever the schema is now
	}
	swept := false
	for range schemaTries {
		refusal, doubt := r.refused(ctx, func() error {
			c.validated, err = r.store.ValidateSchema(new(r.asApplied(c.tx)))
			return err
		})
		if inUse := (*store.SchemaInUseError)(nil); errors.As(refusal, &inUse) && inUse.Expiring() && !swept {
			swept = true
			if err := r.deleteExpiredForSchema(ctx, *c.tx.Schema); err != nil {
				return nil, err
			}
			continue
		}
		if err := cmp.Or(refusal, doubt, err); err != nil {
			return nil, err
		}
		if a, err = r.propose(ctx, c); err != nil || !schemaMoved(a) {
			return a, err
		}
	}
	return a, nil
}

// result converts the result of a command into that of its proposal.
func (r *Replica) result(a *applied, key string) (Result, error) {
	if errors.Is(a.refusal, errRetryMismatch) {
		return Result{}, &RetryMismatchError{Key: key}
	}
	if a.refusal != nil {
		return Result{Repeated: a.repeated}, a.refusal
	}
	return Result{Outcome: a.outcome, Token: r.Token(a.outcome.Revision), Repeated: a.repeated}, nil
}

// propose appends a command to the log, on this node or through the leader, and
// waits until it is applied here. It retries while there is no leader, and while
// the result is unknown, if retrying is safe.
func (r *Replica) propose(ctx context.Context, c *command) (*applied, error) {
	if err := r.usable(); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if !c.carriesData() { // the others were checked by what they carry
		if err := r.space.check(c); err != nil {
			return nil, err
		}
	}
	if c.kind == kindTransaction || c.kind == kindImport {
		if err := r.requireWritable(ctx); err != nil {
			return nil, err
		}
	}
	if r.version() >= 2 {
		c.proposalID = r.proposalIDs.next()
		defer r.proposalIDs.done(c.proposalID.sequence)
	}
	data, err := c.encode()
	if err != nil {
		return nil, err
	}
	if len(data) > maxCommand {
		return nil, &TooLargeError{Size: len(data), Limit: maxCommand}
	}
	if format, version := c.format(), r.version(); int(format) > max(version, minFormat) && c.kind != kindVersion {
		return nil, needsVersion(int(format), version)
	}
	a, err := r.retryUntilKnown(ctx, data, c.asWrite(len(data)), c.proposalID.session != 0)
	if err == nil && a.refusal == nil {
		receiptOf(ctx).noteApplied()
	}
	return a, err
}

// inDoubt is the error of a proposal that may still have been applied.
func inDoubt(err error) error {
	return &UnavailableError{Msg: "the write was not confirmed in time", MayApply: true, RetryAfter: 100 * time.Millisecond, Err: err}
}

// appendOrForward makes one attempt to get a command into the leader's log.
func (r *Replica) appendOrForward(ctx context.Context, data []byte, w writegate.Write) (*applied, error) {
	if r.node.established.Load() {
		data = bytes.Clone(data) // the log may still hold the data of an earlier try
		return r.appendAdmitted(ctx, data, w)
	}
	return r.forward(ctx, data, w)
}
