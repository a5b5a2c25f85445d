package gain

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
)

// keptBan is a restriction that stays, with its trait.
type keptBan struct {
	relationship engine.Relationship
	prevents     modelGain
}

// errUnexplained means that a comparison has found a gain that a check does not confirm.
var errUnexplained = errors.New("no deleted restriction explains a gain")

// maxReleases bounds the attempts to keep fewer bans. Keeping too many gives nobody access.
const maxReleases = 3

// keepBans finds the restrictions that a person's delete must keep.
func (c *comparison) keepBans(ctx context.Context) (*Verdict, error) {
	for attempt := 0; ; attempt++ {
		if err := c.preventGains(ctx); err != nil || len(c.kept) == 0 {
			return nil, err
		}
		if attempt == maxReleases {
			break
		}
		// A ban that was kept for one resource may be covered by another's, such as its tenant's.
		released, err := c.release(ctx, c.keptList())
		if err != nil {
			return nil, err
		}
		if !released {
			break
		}
	}
	retained, err := c.findRetained(ctx)
	return &Verdict{Kept: c.keptList(), kept: c.kept, retained: retained}, err
}

// preventGains keeps restrictions until nobody gains. It ends, because each round keeps more.
func (c *comparison) preventGains(ctx context.Context) error {
	for {
		before := len(c.kept)
		found := false
		err := c.eachGain(ctx, func(g modelGain) error {
			found = true
			return c.prevent(ctx, g)
		})
		switch {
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
func (c *comparison) prevent(ctx context.Context, g modelGain) error {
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

func (c *comparison) keepsGrants() bool {
	for key := range c.kept {
		if c.Rules.grants(&key) {
			return true
		}
	}
	return false
}

// findRetained returns access that the person has only through kept restrictions, such as the
// membership of a team that is banned from one document and views another.
func (c *comparison) findRetained(ctx context.Context) (retained *Gain, _ error) {
	if !c.keepsGrants() {
		return nil, nil
	}
	for _, m := range c.Rules.models() {
		diff := accessdiff.Comparison{
			Before: c.after(m.schema, nil), After: c.after(m.schema, c.kept), Changed: slices.Collect(maps.Keys(c.kept)),
			Permissions: m.access, Subject: c.Subject,
		}
		err := c.run(ctx, diff, func(g modelGain, certain bool) error {
			if !certain {
				return nil
			}
			retained = &g.Gain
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
