package pembaapi

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	maxListedChanges = 200_000 // beyond that, a comparison examines every resource
	maxDeletedKeys   = 50_000  // beyond that, a private delta of the graph takes too much memory
	maxProposed      = 100     // filters, and moves, in one request
)

// sides fills in the two states of a comparison, and what differs between them.
func (s *accessService) sides(ctx context.Context, c *accessdiff.Comparison, r *pembav1.CompareAccessRequest, write *store.Transaction, v *accessViews) (err error) {
	c.Before = v.before.Engine
	c.After = v.after.Engine
	// An overlay bypasses the result cache, which a comparison would flood.
	c.Before.Reader = engine.Overlay(v.before.Snap, nil)
	c.After.Reader = engine.Overlay(v.after.Snap, nil)
	c.Indexes = []engine.Enumerator{v.before.Snap}
	if err := listChecked(ctx, c, v); err != nil {
		return err
	}
	switch after := r.After.(type) {
	case *pembav1.CompareAccessRequest_Revision:
		c.Indexes = append(c.Indexes, v.after.Snap)
		for side, in := range map[*engine.Engine]*openfga.State{&c.Before: v.before.Store, &c.After: v.after.Store} {
			if in != nil && in.Empty { // its tuples may not have been purged yet
				side.Reader = engine.NewMemory()
				c.Unlisted = true
				return nil
			}
		}
		if r.Within != nil { // examining its objects costs less than reading every tenant's changes
			c.Unlisted = true
			return nil
		}
		return listChanged(ctx, c, changedBetween(ctx, v.before, v.after))
	case *pembav1.CompareAccessRequest_Schema:
		if c.After.Schema, err = s.proposedSchema(ctx, v.before, after.Schema); err != nil {
			return err
		}
		return proposeRenames(ctx, c, v.before, after.Schema.GetRenames())
	case *pembav1.CompareAccessRequest_Model:
		if v.proposed, err = v.before.Store.WithModel(after.Model); err == nil {
			c.After.Schema = v.proposed.Schema()
		}
		return err
	case *pembav1.CompareAccessRequest_Cascade, *pembav1.CompareAccessRequest_Membership:
		v.cascade, err = s.proposeCascade(ctx, v.before.Snap, r, c)
		return err
	case *pembav1.CompareAccessRequest_NoAccess:
		c.After = accessdiff.NoAccess(c.Before.Now)
		return nil
	case *pembav1.CompareAccessRequest_Undo:
		v.undo, err = proposeUndo(ctx, s.runner, v.before, after.Undo, c)
		return err
	}
	verdict, err := s.reviewProposed(ctx, v.before, write)
	if err != nil {
		return err
	}
	err = cmp.Or(proposeDeletes(ctx, c, v.before, write.Deletes, verdict), proposeMoves(c, r.GetWrite().GetMoves(), false))
	proposeUpdates(c, write.Updates)
	return err
}

// listChecked selects the relations that stored assertions check, because applications do too.
func listChecked(ctx context.Context, c *accessdiff.Comparison, v *accessViews) error {
	if v.before.Store != nil {
		return nil
	}
	checked := map[accessdiff.Name]bool{}
	for _, side := range slices.Compact([]*backend.ReadView{v.before, v.after}) {
		if err := backend.EachAssertion(ctx, side.Snap, func(_ string, r engine.Relationship) {
			checked[accessdiff.Name{Type: r.Resource.Type, Relation: r.Relation}] = true
		}); err != nil {
			return err
		}
	}
	c.Checked = slices.Collect(maps.Keys(checked))
	return nil
}

// proposedSchema compiles the whole schema that a write would store.
func (s *accessService) proposedSchema(ctx context.Context, v *backend.ReadView, p *pembav1.ProposedSchema) (*schema.Schema, error) {
	w := backend.SchemaWrite{Text: strings.TrimPrefix(p.GetText(), textfile.Mark), Parts: p.GetParts()}
	if w.IsPart(ctx) {
		for _, m := range p.GetRenames() {
			w.Renames = append(w.Renames, m.ResourceType+"#"+m.From+"="+m.To)
		}
		plan, err := s.PreviewSchema(ctx, v, w)
		if err != nil {
			return nil, err
		}
		w.Text = *plan.Tx.Schema
	}
	return schema.Compile(w.Text, schema.Options{Caveats: s.caveats})
}

// listChanged adds relationships to c.Changed, unless there are too many.
func listChanged(ctx context.Context, c *accessdiff.Comparison, changed iter.Seq2[engine.Relationship, error]) error {
	for r, err := range changed {
		if err := cmp.Or(err, backend.Pause(ctx)); err != nil {
			return err
		}
		if len(c.Changed) >= maxListedChanges {
			c.Unlisted = true
			break
		}
		c.Changed = append(c.Changed, r.Key())
	}
	return nil
}

// changedBetween yields the relationships that were written, deleted or expired between two views.
func changedBetween(ctx context.Context, older, newer *backend.ReadView) iter.Seq2[engine.Relationship, error] {
	if older.Snap.Revision() > newer.Snap.Revision() {
		older, newer = newer, older
	}
	return func(yield func(engine.Relationship, error) bool) {
		selector := store.Select(newer.Store.Filter())
		for record, err := range newer.Snap.Records(ctx, older.Snap.Revision(), backend.Pause) {
			if err != nil {
				yield(engine.Relationship{}, err)
				return
			}
			for change := range record.Changes(selector) {
				if !yield(change.Relationship, nil) {
					return
				}
			}
		}
		// Snapshot.Expiring would miss relations that have no expirations left at the newest revision.
		for _, q := range newer.Engine.Schema.Relations() {
			if !slices.ContainsFunc(q.Allowed, func(a *schema.Allowed) bool { return a.Expiration }) {
				continue
			}
			for r, err := range newer.Snap.Relationships(ctx, store.Filter{ResourceType: q.Type.Name, Relation: q.Name}, nil) {
				err = cmp.Or(err, backend.Pause(ctx))
				if (err != nil || r.Trait.Alive(older.Engine.Now) != r.Trait.Alive(newer.Engine.Now)) && !yield(r, err) {
					return
				}
			}
		}
	}
}

// proposeRenames applies the renames that are not yet done to the second state.
func proposeRenames(ctx context.Context, c *accessdiff.Comparison, v *backend.ReadView, renames []*pembav1.ProposedMove) error {
	if err := checkMoveCount(renames); err != nil {
		return err
	}
	var requested []store.Move
	for _, m := range renames {
		requested = append(requested, store.Move{Type: m.ResourceType, From: m.From, To: m.To})
	}
	pending, err := backend.PendingRenames(ctx, v.Snap, c.Before.Schema, c.After.Schema, requested)
	if err != nil {
		return err
	}
	var moves []*pembav1.ProposedMove
	for _, m := range pending {
		moves = append(moves, &pembav1.ProposedMove{ResourceType: m.Type, From: m.From, To: m.To})
	}
	return proposeMoves(c, moves, true)
}

// proposeMoves applies moves or renames to the second state.
func proposeMoves(c *accessdiff.Comparison, moves []*pembav1.ProposedMove, rename bool) error {
	if err := checkMoveCount(moves); err != nil {
		return err
	}
	for i, m := range moves {
		name := fmt.Sprintf("%.200s#%.200s=%.200s", m.ResourceType, m.From, m.To)
		from, errFrom := engine.Resolve(c.Before.Schema, m.ResourceType, m.From)
		to, errTo := engine.Resolve(c.After.Schema, m.ResourceType, m.To)
		if err := cmp.Or(errFrom, errTo); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if to.IsPermission() && !from.IsPermission() {
			return apiconv.Invalid("%s: the target is a permission, which cannot hold relationships", name)
		}
		for k, other := range moves {
			if other.ResourceType == m.ResourceType && (other.From == m.To || (k != i && other.From == m.From)) {
				return apiconv.Invalid("%s: a name can be moved only once, and cannot also be a target", name)
			}
		}
		c.Renamings = append(c.Renamings, engine.Renaming{Type: m.ResourceType, From: m.From, To: m.To, Subjects: rename || m.Subjects})
	}
	if len(moves) > 0 {
		c.After.Reader = engine.Renamed(c.After.Reader, c.Renamings, c.After.Now)
	}
	return nil
}

// reviewProposed returns what a delete by filters would keep. One that would be refused is compared whole.
func (s *accessService) reviewProposed(ctx context.Context, v *backend.ReadView, write *store.Transaction) (*gain.Verdict, error) {
	if len(write.Updates) > 0 {
		return nil, nil
	}
	var filters []store.Filter
	for _, d := range write.Deletes {
		filters = append(filters, d.Filter)
	}
	return s.runner.ReviewFilters(ctx, v.Snap, v.Store, filters)
}

// proposeDeletes applies filter deletes to the second state.
func proposeDeletes(ctx context.Context, c *accessdiff.Comparison, v *backend.ReadView, deletes []store.FilterDelete, verdict *gain.Verdict) error {
	first := len(c.Changed)
	for _, d := range deletes {
		if err := listChanged(ctx, c, v.Snap.Relationships(ctx, d.Filter, nil)); err != nil {
			return err
		}
	}
	if keys := c.Changed[first:]; !c.Unlisted && len(keys) <= maxDeletedKeys {
		c.After.Reader = engine.WithoutKeys(c.After.Reader, slices.DeleteFunc(slices.Clone(keys), func(r engine.Relationship) bool { return verdict.Keeps(&r) }))
	} else {
		c.After.Reader = engine.Without(c.After.Reader, func(r engine.Relationship) bool {
			return !verdict.Keeps(&r) && slices.ContainsFunc(deletes, func(d store.FilterDelete) bool { return d.Filter.Matches(&r) })
		})
	}
	return nil
}

// proposeUpdates applies updates to the second state.
func proposeUpdates(c *accessdiff.Comparison, updates []store.Update) {
	var written, deleted []engine.Relationship
	for _, u := range updates {
		c.Changed = append(c.Changed, u.Relationship)
		if u.Op == store.Delete {
			deleted = append(deleted, u.Relationship)
		} else {
			written = append(written, u.Relationship)
		}
	}
	if len(deleted) > 0 {
		c.After.Reader = engine.WithoutKeys(c.After.Reader, deleted)
	}
	if len(written) > 0 {
		c.After.Reader = engine.Overlay(c.After.Reader, written)
	}
}
