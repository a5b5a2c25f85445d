package pembaapi

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const maxRelated = 2_000

// related returns the further comparisons that may show differences; see AccessCoverage.
func (s *accessService) related(ctx context.Context, c *accessdiff.Comparison, r *pembav1.CompareAccessRequest, v *accessViews) ([]*pembav1.RelatedComparison, error) {
	older, newer := v.before, v.after
	if older.Snap.Revision() > newer.Snap.Revision() {
		older, newer = newer, older
	}
	snaps := [2]*replica.Snapshot{older.Snap, newer.Snap}
	switch {
	case r.Cursor != "" || r.ModelId != "" || v.proposed != nil || r.GetNoAccess() != nil:
		return nil, nil
	case r.StoreId == "" && r.Within != nil: // a tenant of the main schema has nothing in a store
		return nil, nil
	case r.StoreId == "":
		return s.relatedStores(ctx, r, snaps)
	}
	kinds := map[effect.Kind]bool{}
	for changed, err := range c.AllChanged {
		if err != nil {
			return nil, err
		}
		kinds[effect.KindOf(&changed)] = true
	}
	return relatedModels(ctx, r, snaps, [2]*openfga.State{older.Store, newer.Store}, func(m *schema.Schema) bool {
		for k := range kinds {
			if allowsKind(m, k) {
				return true
			}
		}
		return c.Unlisted
	})
}

func (s *accessService) relatedStores(ctx context.Context, r *pembav1.CompareAccessRequest, snaps [2]*replica.Snapshot) (related []*pembav1.RelatedComparison, _ error) {
	changed, err := s.Stores.ChangedStores(ctx, snaps[0], snaps[1])
	if err != nil || (len(r.Permissions) == 0 && r.Resource == "" && r.Subject == "") {
		return changed, err
	}
	for _, one := range changed {
		if err := backend.Pause(ctx); err != nil {
			return nil, err
		}
		states, err := s.Stores.StatesAt(ctx, snaps, one.StoreId, "")
		if err != nil || definesRestrictions(r, states[0], states[1]) { // its own comparison reports the error
			related = append(related, one)
			continue
		}
		earlier, err := relatedModels(ctx, r, snaps, states, func(*schema.Schema) bool { return true })
		if err != nil {
			return nil, err
		}
		related = append(related, earlier...)
	}
	return related, nil
}

// relatedModels lists the earlier models that a change affects. The older side comes first.
func relatedModels(ctx context.Context, r *pembav1.CompareAccessRequest, snaps [2]*replica.Snapshot, states [2]*openfga.State, affected func(*schema.Schema) bool) (related []*pembav1.RelatedComparison, _ error) {
	last := 1
	if states[last].Empty {
		last = 0
	}
	earlier, err := states[last].Earlier(ctx, snaps[last], states[1-last])
	for _, t := range earlier {
		if affected(t.Schema()) && definesRestrictions(r, t, t) {
			related = append(related, &pembav1.RelatedComparison{StoreId: t.ID, StoreName: t.Name(), ModelId: t.Model.ID})
		}
	}
	return related, err
}

// omittedModels returns the earlier models of a store, which a list of its access does not cover.
func omittedModels(ctx context.Context, r *pembav1.CompareAccessRequest, v *backend.ReadView) (ids []string, _ error) {
	if v.Store == nil || r.GetNoAccess() == nil || r.ModelId != "" || r.Cursor != "" {
		return nil, nil
	}
	earlier, err := v.Store.Earlier(ctx, v.Snap, v.Store)
	for _, t := range earlier {
		ids = append(ids, t.Model.ID)
	}
	return ids, err
}

// definesRestrictions reports whether a store would accept the restrictions of a request.
func definesRestrictions(r *pembav1.CompareAccessRequest, before, after *openfga.State) bool {
	c, err := toComparison(&pembav1.CompareAccessRequest{StoreId: before.ID, After: r.After, Permissions: r.Permissions, Resource: r.Resource, Subject: r.Subject})
	return err == nil && restrictToStore(c, before, after) == nil
}

// allowsKind ignores conditions, because a change may have replaced them.
func allowsKind(m *schema.Schema, k effect.Kind) bool {
	r := m.Relation(k.Type, k.Relation)
	return r != nil && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return effect.AllowedKind(r, a) == k })
}
