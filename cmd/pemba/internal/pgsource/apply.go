package pgsource

import (
	"context"
	"errors"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/sourcestate"
	"github.com/pemba-authz/pemba/schema"
)

// freeDeletes is how many unmarked relationships of a rule a round may always delete.
const freeDeletes = 1_000

// apply makes Pemba equal to the round's rows, without reading it if the round is small.
func (f *Follower) apply(ctx context.Context, rd *round) error {
	deletes, ok := f.filters(rd)
	if !ok || !f.fitsTransaction(&rd.rows) {
		return f.applyDifferences(ctx, rd)
	}
	err := f.writeRound(ctx, rd, deletes, &rd.rows)
	if err == nil || errors.Is(err, errOldServer) || errors.Is(err, errStalled) || cli.ConnectionLost(err) && !cli.TooLarge(err) {
		return err
	}
	return f.applyDifferences(ctx, rd) // the filters may have matched too much; other errors recur
}

// filters returns filter deletes for exactly the round's scope, if a transaction can hold them.
func (f *Follower) filters(rd *round) (filters []*v1.RelationshipFilter, ok bool) {
	for _, r := range f.rules {
		g := r.Gives
		reachesWildcard := !g.Wildcard && g.SubjectRelation == "" && slices.ContainsFunc(f.schema.Relation(g.Type, g.Relation).Allowed,
			func(a *schema.Allowed) bool { return a.Wildcard && a.Type.Name == g.SubjectType })
		for k := range rd.scope(r) {
			if k == (key{}) || k.subject == "" && reachesWildcard || len(filters) == sourcestate.MaxUpdates {
				return nil, false
			}
			if k.check() == nil {
				filters = append(filters, k.filter(g))
			}
		}
	}
	return filters, true
}

// applyDifferences compares the round's scope with Pemba, and writes what differs.
func (f *Follower) applyDifferences(ctx context.Context, rd *round) error {
	updates, onlyTouches := &spool{}, true
	defer updates.close()
	deleted, repaired, example := map[sourcestate.Gives]int{}, 0, ""
	stored, err := f.compare(ctx, "", rd, func(d difference) {
		r := d.relationship()
		g, line, unmarked := sourcestate.GivesOf(&r), d.line, rd.all || rd.audit && !rd.explains(d)
		if unmarked && !rd.all {
			repaired, example = repaired+1, keyOf(line)
		}
		if d.wanted == nil {
			if line, onlyTouches = "-"+keyOf(line), false; unmarked { // the application's own revocations never wait
				deleted[g]++
			}
		}
		updates.add(line)
	})
	if err != nil {
		return err
	}
	for _, r := range f.rules {
		if n := deleted[r.Gives]; n > freeDeletes && 2*n > stored[r.Gives] && !f.AllowDeletes {
			return cli.Refusedf("the round would delete %d of %d relationships %s; if that is intended, run pemba source follow %s --once --allow-deletes", n, stored[r.Gives], r.Gives, f.Name)
		}
	}
	err = f.writeParts(ctx, rd, updates, onlyTouches)
	if err == nil && repaired > 0 {
		f.Metrics.repaired.Add(float64(repaired))
		f.Reporter.Note("warning: repaired %d relationships that no trigger had marked, such as %s; check the rule's tables", repaired, example)
	}
	return err
}
