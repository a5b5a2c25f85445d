package gain

import (
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/replica"
)

// basis has the comparison that has decided a review, unless none was needed or none has ended.
type basis struct{ *comparison }

// ReliesOnOthers reports whether the review lets the delete remove a restriction, because others may
// still take its place. Two such deletes can together lift a ban that neither lifts alone.
func (d *Delete) ReliesOnOthers() bool {
	if d.basis == nil || d.basis.comparison == nil {
		return false
	}
	return len(d.basis.kept)+len(d.basis.revoked) < d.basis.restrictions
}

// Holds reports whether the verdict is still safe at a later snapshot, from which others have removed
// some restrictions. It requires ReliesOnOthers. It only compares the resources that those affect, and
// returns false if they are many.
func (d *Delete) Holds(ctx context.Context, snap *replica.Snapshot, removed []engine.Relationship) (bool, error) {
	c := *d.basis.comparison
	later := *c.Delete
	later.Snap = snap
	c.Delete = &later
	for subject, resources := range c.bySubject(removed) {
		for _, m := range c.Rules.models() {
			gains, err := c.gainsAbove(ctx, &m, subject, resources)
			if errors.Is(err, errTooMany) || gains {
				return false, nil
			}
			if err != nil {
				return false, err
			}
		}
	}
	return true, nil
}

// bySubject groups the resources of restrictions by the one who may gain. The zero object is anybody.
func (c *comparison) bySubject(removed []engine.Relationship) map[engine.Object][]engine.Object {
	groups := map[engine.Object][]engine.Object{}
	for _, r := range removed {
		var subject engine.Object
		if !r.Subject.IsWildcard() && !c.Rules.isLink(effect.KindOf(&r)) {
			subject = r.Subject.Object
		}
		if c.personal && subject != (engine.Object{}) && subject != c.Subject {
			continue
		}
		if c.personal {
			subject = c.Subject
		}
		groups[subject] = append(groups[subject], r.Resource)
	}
	return groups
}

// gainsAbove reports whether the delete gives a subject access on some objects or above them.
func (c *comparison) gainsAbove(ctx context.Context, m *model, subject engine.Object, objects []engine.Object) (bool, error) {
	above := c.newAscent(m.links, fewGrants)
	for _, o := range objects {
		above.add(o.Type, []engine.Entry{{ID: o.ID}})
	}
	err := above.finish(ctx)
	if subject != (engine.Object{}) && (above.size > maxChecked || errors.Is(err, errTooMany)) {
		granted, grantsErr := c.aboveGrants(ctx, m, subject, c.kept, min(above.size, fewGrants))
		if grantsErr == nil {
			above = granted
			err = nil
		}
	}
	if err != nil {
		return false, err
	}
	diff := accessdiff.Comparison{Before: c.engine(m.schema), After: c.after(m.schema, c.kept), Permissions: m.compared, Subject: subject}
	diff.Changed = c.listed
	diff.Unlisted = c.streamed
	for _, o := range above.objects() {
		if !slices.ContainsFunc(m.compared, func(n accessdiff.Name) bool { return n.Type == o.Type }) {
			continue
		}
		diff.Resource = o
		err := c.run(ctx, diff, func(Gain, bool) error { return errStop })
		if err != nil {
			return errors.Is(err, errStop), err
		}
	}
	return false, nil
}
