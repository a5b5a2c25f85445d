package portal

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// A loss is the difference between a user's highest roles before and after a change. So a deleted
// role is no loss if another path gives as much; report_remaining.go reports that path instead.
//
// The cost must not be the users times their workspaces. So only the objects that the change
// reaches are compared (report_losses_reach.go), and only once for each cohort.

const roleAdministrator = "administrator"

// The indexes of the two states of a comparison.
const (
	beforeChange = iota
	afterChange
)

// cohort is a set of users who have the same roles on the compared objects, from the same groups.
type cohort struct {
	users   []string
	active  bool         // before the change
	holders [2][]*holder // by state: the first user, and their groups that have roles
}

// losses describes what some users lose if the updates of an action are applied to the view.
func (v *view) losses(ctx context.Context, change *action, users []string) ([]*portalv1.Effect, error) {
	c, err := v.comparison(ctx, change)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(users))) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := c.addUser(id); err != nil {
			return nil, err
		}
	}
	for _, k := range c.cohorts {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		c.compare(k)
	}
	return c.lines.effects(v), nil
}

// addUser reports a deactivation, or puts the user into their cohort.
func (c *comparison) addUser(id string) error {
	active, staysActive, err := c.activity(id)
	if err != nil {
		return err
	}
	if active && !staysActive {
		c.lines.add(lossKind{scope: "company", role: roleUser}, id, c.company())
		return nil
	}
	if len(c.reached) == 0 {
		return nil
	}
	self := &holder{}
	if err := c.readHolder(self, subject(user(id), "")); err != nil {
		return err
	}
	k := &cohort{active: active}
	for state := range k.holders {
		k.holders[state] = c.withGroups(self, state)
	}
	key := k.key()
	if known := c.cohorts[key]; known != nil {
		k = known
	} else {
		c.cohorts[key] = k
	}
	k.users = append(k.users, id)
	return nil
}

// activity reports whether a user can sign in before the change, and is active after it.
func (c *comparison) activity(id string) (active, staysActive bool, err error) {
	who := subject(user(id), "")
	registered, err := c.has(c.company(), "pool_user", who)
	if err != nil {
		return false, false, err
	}
	deactivated, err := c.has(c.company(), "deactivated", who)
	if err != nil {
		return false, false, err
	}
	staysActive = !deactivated
	if plannedStatus, ok := c.plannedStatus[id]; ok {
		staysActive = plannedStatus
	} else if op, ok := c.pending[engine.Relationship{Resource: c.company(), Relation: "deactivated", Subject: who}]; ok {
		staysActive = op == store.Delete
	}
	return registered && !deactivated, staysActive, nil
}

// withGroups returns a user, and then the groups with roles that contain them in a state, sorted.
func (c *comparison) withGroups(self *holder, state int) []*holder {
	c.walks++
	found := []*holder{self}
	for i := 0; i < len(found); i++ {
		for _, parent := range found[i].parents[state] {
			if parent.walk != c.walks {
				parent.walk = c.walks
				found = append(found, parent)
			}
		}
	}
	groups := slices.DeleteFunc(found[1:], func(h *holder) bool { return len(h.grants[state]) == 0 })
	slices.SortFunc(groups, func(a, b *holder) int { return a.number - b.number })
	return found[:1+len(groups)]
}

// key is equal for cohorts that lose the same. Each list in it is preceded by its length.
func (k *cohort) key() string {
	key := make([]byte, 1, 64)
	if k.active {
		key[0] = 1
	}
	for state, holders := range k.holders {
		own := holders[0].grants[state]
		key = binary.AppendUvarint(key, uint64(len(own)))
		for _, g := range own {
			key = binary.AppendUvarint(key, uint64(g.place.number))
			key = append(key, byte(g.rank))
		}
		groups := holders[1:]
		key = binary.AppendUvarint(key, uint64(len(groups)))
		for _, h := range groups {
			key = binary.AppendUvarint(key, uint64(h.number))
		}
	}
	return string(key)
}

// compare reports the losses of a cohort.
func (c *comparison) compare(k *cohort) {
	var lines []*loss
	count := func(l *loss) {
		l.pairs += len(k.users)
		if !slices.Contains(lines, l) {
			lines = append(lines, l)
		}
	}
	places := c.markHighest(k)
	for _, p := range places {
		had := p.role(beforeChange)
		if had.rank == 0 {
			continue
		}
		if p.on.Type == "subscription" && p.role(afterChange).rank == 0 {
			count(c.lineOf(p, roleUser, ""))
		}
		keeps := c.effective(p)
		if k.active && had.name != roleUser && keeps.rank < had.rank {
			count(c.lineOf(p, had.name, keeps.name))
		}
	}
	for _, p := range places {
		p.highest = [2]rankedRole{}
	}
	for _, l := range lines {
		for _, id := range k.users {
			l.users[id] = true
		}
	}
}

// markHighest sets place.highest for a cohort, and returns the places on which it has a role.
// The result is valid until the next call.
func (c *comparison) markHighest(k *cohort) []*place {
	c.marked = c.marked[:0]
	for state, holders := range k.holders {
		for _, h := range holders {
			for _, g := range h.grants[state] {
				highest := &g.place.highest
				if highest[beforeChange].rank+highest[afterChange].rank == 0 {
					c.marked = append(c.marked, g.place)
				}
				if g.rank > highest[state].rank {
					highest[state] = g.rankedRole
				}
			}
		}
	}
	return c.marked
}

// role omits a workspace role outside the cohort's subscriptions, which grants nothing.
func (p *place) role(state int) rankedRole {
	if p.sub != nil && p.sub.highest[state].rank == 0 {
		return rankedRole{}
	}
	return p.highest[state]
}

// effective returns the role on a place after the change, including what is inherited from the
// subscription and the company. Plain inclusion counts as none.
func (c *comparison) effective(p *place) rankedRole {
	var highest rankedRole
	for _, from := range [...]*place{p, p.sub, c.top} {
		if from == nil {
			continue
		}
		role := from.role(afterChange)
		if role.rank > highest.rank && role.name != roleUser {
			highest = role
		}
	}
	return highest
}

// lineOf returns the line for a loss on a place, which it adds to the line's objects. Most cohorts
// lose the same on a place, so it remembers the last line.
func (c *comparison) lineOf(p *place, role, keeps string) *loss {
	kind := roleLoss(p.on, role, keeps)
	if p.line == nil || p.lineKind != kind {
		p.lineKind = kind
		p.line = c.lines.line(kind)
		p.line.objects[p.on] = true
	}
	return p.line
}
