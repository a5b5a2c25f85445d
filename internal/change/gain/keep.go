package gain

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/schema"
)

// keptBan is a restriction that stays, with its trait.
type keptBan struct {
	relationship engine.Relationship
	prevents     Gain
}

// errUnexplained means that a comparison has found a gain that a check does not confirm.
var errUnexplained = errors.New("no deleted restriction explains a gain")

// maxReleases bounds the attempts to keep fewer bans. Keeping too many gives nobody access.
const maxReleases = 3

// keepBans finds the restrictions that a person's delete must keep.
func (c *comparison) keepBans(ctx context.Context) (*Verdict, error) {
	for { // it ends, because each round revokes more
		if err := c.keepFewest(ctx); err != nil {
			return nil, err
		}
		retained, err := c.findRetained(ctx, c.keptList())
		if err != nil {
			return nil, err
		}
		if retained == nil {
			return c.verdict(ctx, nil)
		}
		revoked, err := c.findGranting(ctx)
		switch {
		case err != nil:
			return nil, err
		case len(revoked) == 0 && c.personal:
			return nil, errUnexplained
		case len(revoked) == 0: // her revocation must not give others access
			return c.verdict(ctx, retained)
		}
		c.revoked = append(c.revoked, revoked...)
		clear(c.kept) // a revoked ban may have covered others, which are needed now
	}
}

func (c *comparison) verdict(ctx context.Context, retained *Gain) (_ *Verdict, err error) {
	v := &Verdict{Kept: c.keptList(), kept: c.kept, retained: retained}
	if len(c.revoked) > 0 {
		stored := *c
		stored.revoked = nil
		v.lifted, err = stored.firstGain(ctx)
	}
	if err == nil && v.lifted == nil && retained == nil {
		v.undeclared, err = c.findUndeclared(ctx)
	}
	switch {
	case err != nil || (len(v.Kept) == 0 && v.lifted == nil):
		return nil, err
	case len(v.Kept) == c.matches && namesPair(c.filters): // it revokes nothing, so it is meant to lift the ban
		ban := c.kept[v.Kept[0].Key()]
		return &Verdict{gain: &ban.prevents}, nil
	}
	return v, nil
}

// keepFewest prevents all gains with as few restrictions as it can.
func (c *comparison) keepFewest(ctx context.Context) error {
	for attempt := 0; ; attempt++ {
		if err := c.preventGains(ctx); err != nil || attempt == maxReleases {
			return err
		}
		// A ban that was kept for one resource may be covered by another's, such as its tenant's.
		released, err := c.release(ctx, c.keptList())
		if err != nil || !released {
			return err
		}
	}
}

// findGranting returns the keys of her own kept restrictions through which the person would retain access.
func (c *comparison) findGranting(ctx context.Context) (granting []engine.Relationship, _ error) {
	trial := c.restart()
	var memberships []engine.Relationship
	for _, r := range c.keptList() {
		if !c.Rules.grants(&r) {
			trial.kept[r.Key()] = c.kept[r.Key()]
		} else if c.isOwn(&r) {
			memberships = append(memberships, r)
		}
	}
	for _, r := range memberships {
		trial.kept[r.Key()] = c.kept[r.Key()]
		retained, err := trial.findRetained(ctx, []engine.Relationship{r})
		if err != nil {
			return nil, err
		}
		if retained != nil {
			delete(trial.kept, r.Key())
			granting = append(granting, r.Key())
		}
	}
	return granting, nil
}

// preventGains keeps restrictions until nobody gains. It ends, because each round keeps more.
func (c *comparison) preventGains(ctx context.Context) error {
	for {
		before := len(c.kept)
		found := false
		err := c.eachGain(ctx, func(g Gain) error {
			found = true
			err := c.prevent(ctx, g)
			if err == nil && len(c.kept)+len(c.revoked) == c.restrictions { // no other gain is possible
				return errStop
			}
			return err
		})
		switch {
		case errors.Is(err, errStop):
			return nil
		case err != nil || !found:
			return err
		case len(c.kept) == before:
			return errUnexplained
		case !c.keepsGrants(): // what only restricts cannot have caused a new gain
			return nil
		}
	}
}

// prevent keeps all restrictions on which a gain depends, and then releases those that it can.
func (c *comparison) prevent(ctx context.Context, g Gain) error {
	var added []engine.Relationship
	for {
		lifted, err := c.lifted(ctx, g)
		if err != nil {
			return err
		}
		if len(lifted) == 0 {
			break
		}
		for _, r := range lifted {
			c.kept[r.Key()] = keptBan{r, g}
		}
		added = append(added, lifted...)
	}
	slices.SortStableFunc(added, func(a, b engine.Relationship) int { return cmp.Compare(c.worth(&a), c.worth(&b)) })
	_, err := c.release(ctx, added)
	return err
}

// worth orders the restrictions that prevent the same gain. One that may end, or also grants, goes first.
func (c *comparison) worth(r *engine.Relationship) int {
	switch {
	case r.Trait != nil:
		return 0
	case c.Rules.grants(r):
		return 1
	}
	return 2
}

// release drops each kept restriction without which the gain that it prevents stays away. Other
// gains may return.
func (c *comparison) release(ctx context.Context, candidates []engine.Relationship) (released bool, _ error) {
	for _, r := range candidates {
		ban := c.kept[r.Key()]
		delete(c.kept, r.Key())
		lifted, err := c.lifted(ctx, ban.prevents)
		if err != nil {
			return false, err
		}
		if len(lifted) > 0 {
			c.kept[r.Key()] = ban
		} else {
			released = true
		}
	}
	return released, nil
}

func (c *comparison) keptNow() map[engine.Relationship]keptBan { return maps.Clone(c.kept) }

// keptList is sorted, because the bans that are kept decide the digest of a plan.
func (c *comparison) keptList() (all []engine.Relationship) {
	for _, ban := range c.kept {
		all = append(all, ban.relationship)
	}
	slices.SortFunc(all, func(a, b engine.Relationship) int { return cmp.Compare(a.String(), b.String()) })
	return all
}

// keepsGrants reports whether a kept restriction may also give access. That spares the comparisons for
// the usual membership of a group that is only banned.
func (c *comparison) keepsGrants() bool {
	for key := range c.kept {
		if c.Rules.grants(&key) && c.leadsToAccess(key.Resource) {
			return true
		}
	}
	return false
}

// leadsToAccess reports whether an object has permissions of its own, or a link that can grant refers to it.
func (c *comparison) leadsToAccess(o engine.Object) bool {
	for _, m := range c.Rules.models() {
		if m.hasAccess(o.Type) {
			return true
		}
		for _, k := range c.Rules.links().Kinds {
			if k.SubjectType != o.Type || !m.granting.kinds[k] {
				continue
			}
			links, _, err := c.Snap.Resources(engine.Subject{Object: o, Relation: k.SubjectRelation}, k.Type, k.Relation, "")
			if len(links) > 0 || err != nil { // the comparison then reports the error
				return true
			}
		}
	}
	return false
}

// findRetained returns access that the person has only through kept restrictions, such as the
// membership of a team that is banned from one document and views another. Those that are not among
// the suspects must be known to give none by themselves.
func (c *comparison) findRetained(ctx context.Context, suspects []engine.Relationship) (*Gain, error) {
	if !c.keepsGrants() {
		return nil, nil
	}
	suspects = slices.DeleteFunc(suspects, func(r engine.Relationship) bool { return !c.Rules.grants(&r) })
	retained, err := c.findRetainedNear(ctx, suspects)
	if !errors.Is(err, errTooMany) {
		return retained, err
	}
	for _, m := range c.Rules.models() {
		retained, err := c.findRetainedOn(ctx, m.schema, m.access, []engine.Object{{}})
		if retained != nil || err != nil {
			return retained, err
		}
	}
	return nil, nil
}

// findRetainedOn is findRetained for some permissions of one schema, and some resources. The zero object selects all.
func (c *comparison) findRetainedOn(ctx context.Context, s *schema.Schema, permissions []accessdiff.Name, resources []engine.Object) (retained *Gain, _ error) {
	diff := accessdiff.Comparison{
		Before: c.after(s, nil), After: c.after(s, c.kept), Changed: slices.Collect(maps.Keys(c.kept)),
		Permissions: permissions, Subject: c.Subject,
	}
	for _, o := range resources {
		diff.Resource = o
		err := c.run(ctx, diff, func(g Gain, certain bool) error {
			if !certain {
				return nil
			}
			retained = &g
			return errStop
		})
		if retained != nil {
			return retained, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}
