package gain

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/replica"
)

// A person's grants and memberships go whatever the comparison finds: it only chooses the bans that
// stay. So if it is slow, they go first, and if it is too large, they go without it.

// maxSearch bounds the search for the memberships that give access, if there is no comparison.
const maxSearch = 200 * time.Millisecond

// reviewUrgently postpones a slow comparison, unless nothing can be deleted before it.
func (c *comparison) reviewUrgently(ctx context.Context) (*Verdict, error) {
	delay := graph.ThresholdsOf(graph.SourceOf(c.Snap)).RevocationDelay
	var verdict *Verdict
	var err error
	if c.Contended {
		verdict, err = c.withoutComparison(ctx)
	} else {
		verdict, err = c.review(ctx, min(delay, patience(ctx)))
	}
	if !verdict.Uncompared() {
		return verdict, err
	}
	if c.matches == c.restrictions && len(verdict.revoked) == 0 {
		return c.review(ctx, patience(ctx))
	}
	verdict.postponed = c
	return verdict, nil
}

// Complete makes the comparison that was postponed. snap must have the revision of the review. The
// result is the verdict on the whole delete, including the part that has been written.
func (v *Verdict) Complete(ctx context.Context, snap *replica.Snapshot) (*Verdict, error) {
	c := *v.postponed
	keys := make(map[engine.Relationship]bool, len(c.listed))
	for _, key := range c.listed {
		keys[key] = true
	}
	whole := *c.Delete // the caller's functions may by now describe only the part
	whole.Snap = snap
	whole.Has = func(r engine.Relationship) bool { return keys[r.Key()] }
	c.Delete = &whole
	for _, key := range c.listed {
		if v.revoked[key] {
			c.revoked = append(c.revoked, key)
		}
	}
	done, err := c.Work(ctx, false)
	if err != nil {
		return nil, err
	}
	defer done()
	return c.review(ctx, patience(ctx))
}

// withoutComparison keeps every restriction, except for those that give the Subject access.
func (c *comparison) withoutComparison(ctx context.Context) (*Verdict, error) {
	v := &Verdict{uncompared: c.Rules, revoked: map[engine.Relationship]bool{}}
	for _, key := range c.revoked {
		v.revoked[key] = true
	}
	if !c.Rules.isPerson(c.Subject) || len(c.revoked) > 0 {
		return v, nil
	}
	c = c.restart()
	var memberships []engine.Relationship
	err := each(c.All, func(r engine.Relationship) error {
		switch {
		case !r.Trait.Alive(c.Engine.Now) || !c.Rules.Restricts(&r):
		case !c.Rules.grants(&r):
			c.kept[r.Key()] = keptBan{relationship: r}
		case c.isOwn(&r):
			memberships = append(memberships, r)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, min(maxSearch, patience(ctx)))
	defer cancel()
	for _, r := range memberships {
		c.kept[r.Key()] = keptBan{relationship: r}
		if c.mayRetainBy(limited, r) {
			delete(c.kept, r.Key())
			v.revoked[r.Key()] = true
		}
	}
	return v, ctx.Err()
}

// mayRetainBy reports whether a kept restriction gives the Subject access. In doubt, the revocation wins.
func (c *comparison) mayRetainBy(ctx context.Context, r engine.Relationship) bool {
	if !c.leadsToAccess(r.Resource) {
		return false
	}
	retained, err := c.findRetainedNear(ctx, []engine.Relationship{r})
	return retained != nil || err != nil
}

// isOwn reports whether a relationship affects nobody but the Subject.
func (c *comparison) isOwn(r *engine.Relationship) bool {
	return r.Subject.Object == c.Subject && !c.Rules.isLink(effect.KindOf(r))
}

// findRetainedNear is findRetained for the first objects to which some kept restrictions lead. If
// those show no access and there are more, it returns errTooMany.
func (c *comparison) findRetainedNear(ctx context.Context, from []engine.Relationship) (_ *Gain, unsure error) {
	for _, m := range c.Rules.models() {
		above := c.newAscent(m.granting.links, maxChecked)
		for _, r := range from {
			above.add(r.Resource.Type, []engine.Entry{{ID: r.Resource.ID}})
		}
		err := above.finish(ctx)
		if errors.Is(err, errTooMany) {
			unsure = err
		} else if err != nil {
			return nil, err
		}
		near := slices.DeleteFunc(above.objects(), func(o engine.Object) bool { return !m.hasAccess(o.Type) })
		if len(near) > maxChecked {
			near = near[:maxChecked]
		}
		retained, err := c.findRetainedOn(ctx, m.schema, m.access, near)
		if retained != nil || err != nil {
			return retained, err
		}
	}
	return nil, unsure
}
