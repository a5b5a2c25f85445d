package pgsource

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

const (
	slowRound   = 500 * time.Millisecond // after which revocations no longer wait for it
	revokeEvery = 200 * time.Millisecond
	revokeBytes = 512 << 10 // in one transaction
)

// revoker applies revocations rule by rule while a round is slow or cannot complete. It grants
// nothing, confirms no token and deletes no mark.
type revoker struct {
	*Source
	task
	cursors map[sourcestate.Kind]*cursor
	deletes deletePolicy
	wrote   outcome

	// Beside a slow round:
	slow    *round
	written map[string]bool // relationships that are newer than its snapshot
	basis   basis
}

// deletePolicy says whether most relationships of a rule may be deleted without marks that ask for it.
type deletePolicy int

const (
	refuseMassDeletes deletePolicy = iota
	allowMassDeletes
)

// outcome is what a revoker has written. Each value outranks those before it.
type outcome int

const (
	wroteNothing     outcome = iota
	wroteProgress            // only the time until which revocations are applied
	wroteRevocations         // relationships
)

// basis is what a revoker may use to decide that a change is a revocation.
type basis int

const (
	schemaOrGraph basis = iota // stored relationships too, although no decision has needed them yet
	reliedOnGraph              // a decision has needed them, so a ban that the round adds may invalidate it
	schemaOnly                 // as in the repetition of a round that added such a ban
)

// backlog is what a rule needs besides the comparison at its marked keys.
type backlog int

const (
	onlyMarkedKeys backlog = iota
	markedWhole            // a full comparison, because the application's own write has marked the whole rule
	suspect                // none, but the marks have been incomplete, so that any full comparison is an unmarkedWhole
	unmarkedWhole          // a full comparison, whose differences may be a mistake: deletePolicy applies
)

// due reports whether the rule must be compared in full.
func (b backlog) due() bool { return b == markedWhole || b == unmarkedWhole }

// withComparison adds a full comparison.
func (b backlog) withComparison() backlog {
	if b >= suspect {
		return unmarkedWhole
	}
	return markedWhole
}

// compared removes the full comparison.
func (b backlog) compared() backlog {
	if b >= suspect {
		return suspect
	}
	return onlyMarkedKeys
}

// progress says whether a cursor's time advances.
type progress int

const (
	applying    progress = iota
	withholding          // a revocation waits for the round. This is final, because later passes no longer see that change
)

// cursor is the progress of a revoker for one rule since the last complete round.
type cursor struct {
	since   *sourcestate.Snapshot
	backlog backlog
	retryAt time.Time

	appliedAt time.Time // of a snapshot up to which all revocations are applied
	progress  progress
}

func (f *Follower) newRevoker() *revoker {
	if f.cursors == nil || f.cursorsAt != f.doc.Done {
		f.cursors = map[sourcestate.Kind]*cursor{}
		f.cursorsAt = f.doc.Done
	}
	v := &revoker{Source: f.fork(), cursors: f.cursors}
	if f.AllowDeletes {
		v.deletes = allowMassDeletes
	}
	return v
}

// revokeBeside starts a revoker for a round that has taken its snapshot.
func (f *Follower) revokeBeside(ctx context.Context, rd *round) {
	v := f.newRevoker()
	v.slow = rd
	v.written = map[string]bool{}
	v.basis = f.basis
	f.revoker = v
	v.start(ctx, slowRound, func(ctx context.Context) { v.run(ctx, time.Time{}) })
}

// stopRevoker precedes the follower's own writes, and returns what the revoker wrote.
func (f *Follower) stopRevoker() *revoker {
	v := cmp.Or(f.revoker, &revoker{})
	v.stop()
	if v.wrote != wroteNothing && v.version > f.version {
		f.doc = v.doc
		f.version = v.version
		v.slow.next.Ahead = v.wrote == wroteRevocations
		v.slow.next.Revoked = v.doc.Revoked
	}
	return v
}

// run makes at least one pass, and ends at a deadline unless that is zero. Rounds report the errors.
func (v *revoker) run(ctx context.Context, deadline time.Time) {
	defer v.disconnect()
	for {
		for _, whole := range []bool{false, true} { // full comparisons come last
			for _, r := range v.Rules {
				c := cmp.Or(v.cursors[r.Gives], &cursor{})
				v.cursors[r.Gives] = c
				if r.Fingerprint == "" || time.Now().Before(c.retryAt) || (whole && (!c.backlog.due() || (v.slow != nil && v.slow.scope(r).whole()))) {
					continue
				}
				if err := v.pass(ctx, r, c, whole); ctx.Err() != nil || errors.Is(err, errNewRules) || errors.Is(err, pgwriter.ErrDisplaced) {
					return
				} else if err != nil {
					c.retryAt = time.Now().Add(heartbeatEvery)
					v.disconnect()
				}
			}
		}
		v.confirm(ctx)
		if (!deadline.IsZero() && time.Until(deadline) < revokeEvery) || retry.Sleep(ctx, revokeEvery) != nil {
			return
		}
	}
}

// pass applies the revocations of one rule, at its marked keys or everywhere.
func (v *revoker) pass(ctx context.Context, r *rule, c *cursor, whole bool) error {
	if v.db == nil {
		expected := v.database
		if err := v.connect(ctx); err != nil {
			return err
		} else if err := v.identify(ctx); err != nil || v.database != expected {
			return cmp.Or(err, pgwriter.ErrDisplaced)
		}
	}
	rd := &round{rules: []*rule{r}}
	defer rd.rows.close()
	err := v.snapshot(ctx, rd, func(ctx context.Context, tx pgx.Tx) error {
		if rd.unbound != nil || rd.number > v.stamped {
			return cmp.Or(rd.unbound, pgwriter.ErrDisplaced)
		}
		if c.since == nil {
			c.since = new(v.doc.Position.Snapshot)
			if v.unmarked(rd) != "" {
				*c = cursor{since: &sourcestate.Snapshot{}, backlog: unmarkedWhole}
			}
		}
		if err := v.readMarks(ctx, tx, rd, *c.since); err != nil {
			return err
		}
		if rd.altered[r.Gives] {
			c.backlog = unmarkedWhole
		} else if rd.scope(r).whole() {
			c.backlog = c.backlog.withComparison()
		}
		delete(rd.marked[r.Gives], key{})
		rd.altered = nil
		rd.all = whole
		return v.readRows(ctx, tx, rd)
	})
	complete := true
	if err == nil && len(rd.scope(r)) > 0 {
		complete, err = v.revoke(ctx, rd, whole && c.backlog == unmarkedWhole && v.deletes == refuseMassDeletes)
	}
	if err != nil {
		return err
	}
	c.since = new(rd.next.Position.Snapshot)
	if whole {
		c.backlog = c.backlog.compared()
	}
	if !complete {
		c.progress = withholding
	}
	if c.progress == applying {
		c.appliedAt = rd.next.Position.Time
	}
	return nil
}

// revoke writes those differences of a round that can only reduce access. It is complete if no other
// difference could reduce access too.
func (v *revoker) revoke(ctx context.Context, rd *round, guarded bool) (complete bool, _ error) {
	if err := v.readSchema(ctx); err != nil {
		return false, err
	}
	complete = true
	var updates, ofBadRows spool
	defer updates.close()
	defer ofBadRows.close()
	p := newPolarity(v)
	deleted := 0
	stored, fault := v.compare(ctx, "", rd, func(d difference) {
		if d.wanted == nil && d.bad == nil {
			deleted++
		}
		if !p.revokes(ctx, d) {
			complete = complete && !p.mayRevoke(ctx, d)
			return
		}
		if d.bad != nil {
			ofBadRows.add(d.update())
		} else {
			updates.add(d.update())
		}
	})
	if err := cmp.Or(fault, p.err); err != nil || (guarded && deletesMost(deleted, stored[rd.rules[0].Gives])) {
		return false, err
	}
	if err := v.writeAllAhead(ctx, &updates); err != nil {
		return false, err
	}
	if v.deletes == refuseMassDeletes {
		most, err := v.spoilsMost(ctx, rd, rd.rules[0])
		if most || err != nil {
			return false, err
		}
	}
	return complete, v.writeAllAhead(ctx, &ofBadRows)
}

func (v *revoker) writeAllAhead(ctx context.Context, updates *spool) error {
	var lines []string
	left := updates.lines
	size := 0
	return updates.each(func(line string) error {
		lines = append(lines, line)
		left--
		size += len(line)
		if left > 0 && size < revokeBytes && len(lines) < sourcestate.MaxUpdates {
			return nil
		}
		err := v.writeAhead(ctx, lines)
		lines = slices.Delete(lines, 0, len(lines))
		size = 0
		return cmp.Or(err, ctx.Err())
	})
}

// writeAhead is not canceled, because an unknown outcome would fail the slow round.
func (v *revoker) writeAhead(ctx context.Context, lines []string) (err error) {
	updates := make([]*v1.RelationshipUpdate, len(lines))
	for i := 0; i < len(lines) && err == nil; i++ {
		updates[i], err = v.updateOf(lines[i])
	}
	doc := v.doc
	doc.Ahead = true
	if err == nil {
		err = v.write(context.WithoutCancel(ctx), doc, nil, updates)
	}
	if err != nil || v.slow == nil {
		return err
	}
	v.wrote = wroteRevocations
	for _, line := range lines {
		v.written[updatedKey(line)] = true
	}
	return nil
}
