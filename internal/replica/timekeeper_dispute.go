package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/internal/replica/internal/writegate"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// A clock is disputed while a voter contradicts it and no majority of the voters supports it.
// Snapshot, SnapshotAt and Propose then fail, unless they are called through AnyClock.

// AnyClock is a replica that also serves while its clock is disputed. Before its user compares
// anything with the time, it must call RequireClock.
type AnyClock struct{ r *Replica }

// AnyClock returns the replica for work that does not depend on time.
func (r *Replica) AnyClock() AnyClock { return AnyClock{r} }

// Snapshot is like Replica.Snapshot.
func (a AnyClock) Snapshot(ctx context.Context, c Consistency) (*Snapshot, error) {
	return a.r.consistentSnapshot(ctx, c)
}

// SnapshotAt is like Replica.SnapshotAt.
func (a AnyClock) SnapshotAt(rev store.Revision) (*Snapshot, error) {
	if rev == 0 {
		return nil, &store.ExpiredRevisionError{Revision: rev, Floor: a.r.store.Floor()}
	}
	return a.r.snapshot(rev, -1)
}

// Propose is like Replica.Propose. It still refuses a transaction whose result an expiration
// could change.
func (a AnyClock) Propose(ctx context.Context, p Proposal) (Result, error) {
	return a.r.proposeTransaction(ctx, &p)
}

// RequireClock is ClockFault for work that is refused because of it, which affects readiness.
// After a start, it waits briefly for the first comparison of clocks.
func (r *Replica) RequireClock() error {
	if err := r.clock.awaitSample(r.ctx); err != nil {
		return err
	}
	return r.wall.Refusal()
}

func (r *Replica) withClock(snap *Snapshot, err error) (*Snapshot, error) {
	if err != nil || r.ClockFault() == nil {
		return snap, err
	}
	if err := r.RequireClock(); err != nil {
		snap.Close()
		return nil, err
	}
	return snap, nil
}

func allowsExpiration(r *schema.Relation) bool {
	return r != nil && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Expiration })
}

// ExpirationsAffect reports whether expirations can change a relation or permission of a schema,
// or any of them if of is nil.
func ExpirationsAffect(s *schema.Schema, of *schema.Relation) bool {
	if of == nil {
		return slices.ContainsFunc(s.Relations(), allowsExpiration)
	}
	return allowsExpiration(of) || slices.ContainsFunc(s.Needs(of), allowsExpiration)
}

// dependsOnTime reports whether the result of a command may depend on the log's time.
func (c *command) dependsOnTime(s *schema.Schema) bool {
	tx := &c.tx
	if len(tx.Expired) > 0 {
		return true
	}
	if c.kind == kindImport || len(tx.Moves)+len(c.stagedOps) > 0 || (tx.Schema != nil && len(tx.Guards) > 0) {
		return ExpirationsAffect(s, nil)
	}
	selects := func(f store.Filter) bool {
		return slices.ContainsFunc(s.Relations(), func(r *schema.Relation) bool {
			return (f.ResourceType == "" || f.ResourceType == r.Type.Name) && (f.Relation == "" || f.Relation == r.Name) && allowsExpiration(r)
		})
	}
	return slices.ContainsFunc(tx.Preconditions, func(p store.Precondition) bool { return selects(p.Filter) }) ||
		slices.ContainsFunc(tx.Deletes, func(d store.FilterDelete) bool { return selects(d.Filter) }) ||
		slices.ContainsFunc(tx.Guards, func(g store.Guard) bool { return ExpirationsAffect(s, s.Relation(g.Resource.Type, g.Permission)) }) ||
		slices.ContainsFunc(tx.Updates, func(u store.Update) bool {
			return u.Op == store.Create && allowsExpiration(s.Relation(u.Relationship.Resource.Type, u.Relationship.Relation))
		})
}

// check returns the fault of the clock, which may be nil, if a command depends on time.
func (k *timekeeper) check(c *command, fault error) error {
	if fault == nil {
		return nil
	}
	s, err := k.headSchema()
	if err != nil || !c.dependsOnTime(s) {
		return err
	}
	return fault
}

func (r *Replica) headSchema() (*schema.Schema, error) {
	snap, err := r.store.Snapshot(0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	s, err := snap.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		return &schema.Schema{}, nil
	}
	return s, err
}

// appendDisputed is appendStamped for a leader whose clock is disputed.
func (k *timekeeper) appendDisputed(ctx context.Context, data []byte, kind writegate.Kind, appended func(), fault error) (*applied, error) {
	c, err := decodeCommand(data)
	if err != nil {
		return nil, err
	}
	lock := k.logTime.schemaWrite.RLocker()
	if c.tx.Schema != nil {
		lock = &k.logTime.schemaWrite
	}
	lock.Lock()
	defer lock.Unlock()
	if err := k.check(c, fault); err != nil {
		return nil, err
	}
	stamp(data, k.wall.FallbackTime())
	return k.appendToLog(ctx, data, kind, appended)
}
