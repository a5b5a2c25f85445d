package pgsource

import (
	"context"
	"errors"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/schema"
)

// freeDeletes is how many unmarked relationships of a rule a round may always delete.
const freeDeletes = 1_000

// apply makes Pemba equal to the round's rows, without reading it if the round is small and has no bad row.
func (f *Follower) apply(ctx context.Context, rd *round) error {
	deletes, ok := f.filters(rd)
	if !ok || len(rd.bad) > 0 || !f.fitsTransaction(&rd.rows) || f.stopRevoker().wrote == wroteRevocations {
		return f.applyDifferences(ctx, rd)
	}
	err := f.writeRound(ctx, rd, deletes, &rd.rows)
	if err == nil || errors.Is(err, errStalled) || (retry.Transient(err) && !cli.TooLarge(err)) {
		return err
	}
	return f.applyDifferences(ctx, rd) // the filters may have matched too much; other errors recur
}

// filters returns filter deletes for exactly the round's scope, if a transaction can hold them.
func (f *Follower) filters(rd *round) (filters []*v1.RelationshipFilter, ok bool) {
	for _, r := range rd.rules {
		g := r.Gives
		reachesWildcard := !f.feedsStore() && !g.Wildcard && g.SubjectRelation == "" && slices.ContainsFunc(f.relation(g).Allowed,
			func(a *schema.Allowed) bool { return a.Wildcard && a.Type.Name == g.SubjectType })
		for k := range rd.scope(r) {
			if k == (key{}) || (k.subject == "" && reachesWildcard) || len(filters) == sourcestate.MaxUpdates {
				return nil, false
			}
			if f.checkKey(g, k) == nil {
				filters = append(filters, f.plainKey(k).filter(g))
			}
		}
	}
	return filters, true
}

func deletesMost(deleted, stored int) bool { return deleted > freeDeletes && 2*deleted > stored }

func (s *Source) errMassDeletion(r *rule, deleted, stored int) error {
	return cli.Refusedf("the round would delete %d of %d relationships %s; if that is intended, run pemba source follow %s --once --allow-deletes", deleted, stored, r.Gives, s.Name)
}

var errOvertaken = errors.New("revocations that were applied meanwhile may interact with the round")

// applyDifferences compares the round's scope with Pemba, and writes what differs.
func (f *Follower) applyDifferences(ctx context.Context, rd *round) error {
	updates := &spool{}
	rest := &spool{}
	onlyTouches := true
	addsExclusion := false
	defer updates.close()
	defer rest.close()
	deleted := map[sourcestate.Kind]int{}
	stored, err := f.compare(ctx, "", rd, func(d difference) {
		g := sourcestate.KindOf(new(d.relationship()))
		updates.add(d.update())
		if d.wanted != nil {
			addsExclusion = addsExclusion || (f.links[effect.Kind(g)] && f.excluding[effect.Kind(g)])
			return
		}
		onlyTouches = false
		if rd.all || rd.altered[g] { // the application's own revocations never wait
			deleted[g]++
		}
	})
	ahead := f.stopRevoker()
	if err != nil {
		return err
	}
	for _, r := range rd.rules {
		if err := rd.checkSafe(r); err != nil {
			return err
		}
		if err := f.checkSpoiled(ctx, rd, r); err != nil {
			return err
		}
		if n := deleted[r.Gives]; deletesMost(n, stored[r.Gives]) && !f.AllowDeletes {
			if c := f.cursors[r.Gives]; c != nil {
				c.backlog = c.backlog.compared() // the revoker would find the same
			}
			return f.errMassDeletion(r, n, stored[r.Gives])
		}
	}
	if ahead.wrote != wroteRevocations {
		return f.writeParts(ctx, rd, updates, onlyTouches)
	} else if ahead.basis == reliedOnGraph && addsExclusion {
		f.basis = schemaOnly
		return errOvertaken
	}
	if err := updates.each(func(line string) error {
		if !ahead.written[updatedKey(line)] {
			rest.add(line)
		}
		return nil
	}); err != nil {
		return err
	}
	return f.writeParts(ctx, rd, rest, onlyTouches)
}
