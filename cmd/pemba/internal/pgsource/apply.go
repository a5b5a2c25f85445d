package pgsource

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/internal/sourcestate"
	"github.com/pemba-authz/pemba/schema"
)

// freeDeletes is how many unmarked relationships of a rule a round may always delete.
const freeDeletes = 1_000

// apply makes Pemba equal to the round's rows, without reading it if the round is small.
func (f *Follower) apply(ctx context.Context, rd *round) error {
	deletes, ok := f.filters(rd)
	if !ok || rd.rows.file != nil || rd.rows.lines > sourcestate.MaxUpdates {
		return f.applyDifferences(ctx, rd)
	}
	var updates batch
	if err := rd.rows.each(updates.add); err != nil {
		return err
	}
	err := f.write(ctx, rd.next, deletes, updates)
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

// direction returns the effect of a change, given that of adding the relationship.
func (d difference) direction(adding effect.Direction) effect.Direction {
	if d.stored == nil {
		return adding
	}
	if d.wanted == nil {
		return adding.Inverse()
	}
	before, after := cmp.Or(d.stored.Trait, &engine.Trait{}), cmp.Or(d.wanted.Trait, &engine.Trait{})
	switch {
	case before.Caveat != after.Caveat || !reflect.DeepEqual(before.Context, after.Context):
		return effect.Mixed
	case after.Expires.IsZero() || !before.Expires.IsZero() && after.Expires.After(before.Expires):
		return adding
	}
	return adding.Inverse()
}

// applyDifferences writes revocations first, so that no intermediate state grants what
// neither the old nor the new state grants.
func (f *Follower) applyDifferences(ctx context.Context, rd *round) error {
	var phases [effect.Mixed + 1]spool
	for i := range phases {
		defer phases[i].close()
	}
	deleted, repaired, example := map[sourcestate.Gives]int{}, 0, ""
	stored, err := f.compare(ctx, "", rd, func(d difference) {
		r := d.relationship()
		g, line, unmarked := sourcestate.GivesOf(&r), d.line, rd.all || rd.audit && !rd.explains(d)
		if unmarked && !rd.all {
			repaired, example = repaired+1, keyOf(line)
		}
		if d.wanted == nil {
			if line = "-" + keyOf(line); unmarked { // the application's own revocations never wait
				deleted[g]++
			}
		}
		phases[d.direction(f.direction(g))].add(line)
	})
	if err != nil {
		return err
	}
	for _, r := range f.rules {
		if n := deleted[r.Gives]; n > freeDeletes && 2*n > stored[r.Gives] && !f.AllowDeletes {
			return cli.Refusedf("the round would delete %d of %d relationships %s; if that is intended, run pemba source follow %s --once --allow-deletes", n, stored[r.Gives], r.Gives, f.Name)
		}
	}
	err = f.writeParts(ctx, rd, &phases[effect.Narrows], &phases[effect.Mixed], &phases[effect.Widens])
	if err == nil && repaired > 0 {
		f.Metrics.repaired.Add(float64(repaired))
		f.Reporter.Note("warning: repaired %d relationships that no trigger had marked, such as %s; check the rule's tables", repaired, example)
	}
	return err
}
