package replica

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/pemba-authz/pemba/internal/lib/cpushare"
	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	maxSmallBytes  = 4 << 10 // about 50 relationships between UUIDs
	bytesPerDelete = 64      // what a relationship that a filter has deleted counts as

	maxStagingBytes = 16 << 20
)

// admission keeps writes from overloading the members. Package writegate has the rule.
type admission struct {
	gate   *writegate.Gate // used only on the leader
	memory memoryHealth
	lagLog rate.Sometimes

	// prechecks limits the guards and filters that are evaluated before the gate. A queue of writes
	// would otherwise evaluate all of its own at once, and take the processors from raft.
	prechecks *semaphore.Weighted

	// staging limits the bytes that this node stages at once, because every member holds them in
	// memory until their commit. A larger transaction is staged alone.
	staging *semaphore.Weighted
}

func newAdmission() *admission {
	return &admission{
		gate:      writegate.New(),
		lagLog:    rate.Sometimes{Interval: time.Minute},
		prechecks: semaphore.NewWeighted(int64(cpushare.Cores())),
		staging:   semaphore.NewWeighted(maxStagingBytes),
	}
}

// asWrite describes a command to the gate. size is that of its encoding.
func (c *command) asWrite(size int) writegate.Write {
	tx := &c.tx
	w := writegate.Write{Caller: tx.Actor, Bytes: size}
	revokes := size <= maxSmallBytes && mayRevoke(tx)
	scans := slices.ContainsFunc(tx.Deletes, func(d store.FilterDelete) bool { return !namesOne(d.Filter) })
	switch {
	case c.kind == kindImport || len(c.stagedOps) > 0:
		w.Kind = c.bulkKind()
		w.Bytes += c.part * maxCommand // it applies the parts that were staged
	case size >= writegate.Unit || (size > maxSmallBytes && tx.Label.More) || (scans && slices.ContainsFunc(tx.Deletes, isBulkPart)):
		w.Kind = c.bulkKind()
	case tx.Schema != nil || len(tx.Moves)+len(tx.Counters) > 0:
		w.Kind = writegate.Reading
	case revokes && hasOpenConditions(tx):
		w.Kind = writegate.GuardedRevocation
	case revokes && scans:
		w.Kind = writegate.FilterRevocation
	case scans || hasOpenConditions(tx):
		w.Kind = writegate.Reading
	case size > maxSmallBytes:
		w.Kind = writegate.Medium
	}
	return w
}

// bulkKind separates the large writes that may pause for a voter from those that complete a
// revocation. Staging does not show the operations, and costs a voter little, so only its commit pauses.
func (c *command) bulkKind() writegate.Kind {
	tx := &c.tx
	continues := tx.Label.More || slices.ContainsFunc(tx.Deletes, isBulkPart) ||
		(tx.Label.ID == 0 && slices.ContainsFunc(tx.PartOf, func(d store.Deletion) bool { return d.More }))
	revokes := mayRevoke(tx) || slices.ContainsFunc(c.stagedOps, func(op byte) bool { return store.Op(op&^stagedLenient) == store.Delete })
	if c.kind == kindStage || (revokes && !continues) {
		return writegate.BulkRevocation
	}
	return writegate.Bulk
}

// mayRevoke reports whether a transaction deletes relationships. It may also add some, as the
// replacement of an owner does.
func mayRevoke(tx *store.Transaction) bool {
	return len(tx.Deletes) > 0 ||
		slices.ContainsFunc(tx.Updates, func(u store.Update) bool { return u.Op == store.Delete }) ||
		slices.ContainsFunc(tx.Tuples, func(u store.TupleUpdate) bool { return u.Op == store.Delete })
}

// hasOpenConditions reports whether the conditions of a transaction may read any amount of data.
func hasOpenConditions(tx *store.Transaction) bool {
	return len(tx.Guards) > 0 || slices.ContainsFunc(tx.Preconditions, func(p store.Precondition) bool { return !namesOne(p.Filter) })
}

// namesOne reports whether a filter names both of its objects, so that the schema limits its matches.
func namesOne(f store.Filter) bool {
	return f.ResourceType != "" && f.ResourceID != "" && f.Subject != nil && f.Subject.Type != "" && f.Subject.ID != ""
}

func isBulkPart(d store.FilterDelete) bool { return d.Partial && d.Limit >= maxUnstaged }

// retainedBytes returns the bytes of an applied write that count while a voter is low on memory.
// Deletes count only as parts of a large change.
func retainedBytes(kind writegate.Kind, size int, a *applied) int {
	o := &a.outcome
	switch {
	case a.refusal != nil || a.repeated:
		return 0
	case kind.IsBulk() && o.More:
		return size + o.Deleted*bytesPerDelete
	case kind.IsBulk() && size > maxSmallBytes:
		return size
	case kind == writegate.Medium && (o.Deleted == 0 || o.Created+o.Touched > 0):
		return size
	}
	return 0
}

// appendAdmitted appends a command on the leader, once the gate admits it.
func (r *Replica) appendAdmitted(ctx context.Context, data []byte, w writegate.Write) (*applied, error) {
	ticket, err := r.admission.gate.Admit(ctx, w)
	if err != nil {
		return nil, err
	}
	a, err := r.clock.appendStamped(ctx, data, w.Kind, ticket.Appended)
	if err != nil {
		ticket.Failed()
		return nil, err
	}
	ticket.Done(a.took, retainedBytes(w.Kind, len(data), a))
	return a, nil
}
