package undo

import (
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/schema"
)

// The limits of one transaction. Preconditions can double its bytes.
const (
	partUpdates = 1_000
	partBytes   = 1 << 20
)

// unit is a group of updates that are written in the same transaction.
type unit []*entry

func (u unit) bytes() (n int) {
	for _, e := range u {
		n += len(e.update(Restored).Relationship.String())
	}
	return n
}

// phases has units by their effect.
type phases [effect.Mixed + 1][]unit

// ordered puts revocations first, so that an unfinished undo grants nothing that neither the
// state before it nor the state after it grants.
func (p *phases) ordered() []unit {
	return slices.Concat(p[effect.Narrows], p[effect.Mixed], p[effect.Widens])
}

// divider divides the updates of a plan into units.
type divider struct {
	schema  *schema.Schema
	effects *effect.Table
	now     time.Time
	phases  phases
}

// parts returns the transactions of the plan, in order.
func (p *Plan) parts() (parts []unit) {
	d := divider{schema: p.config.Schema, effects: effect.Analyze(p.config.Schema), now: p.config.Now()}
	for resource := range p.resources(d.now) {
		d.add(resource)
	}
	bytes := 0
	for _, u := range d.phases.ordered() {
		last, size := len(parts)-1, u.bytes()
		if last < 0 || len(parts[last])+len(u) > partUpdates || bytes+size > partBytes {
			parts, last, bytes = append(parts, nil), last+1, 0
		}
		parts[last], bytes = append(parts[last], u...), bytes+size
	}
	return parts
}

func (d *divider) relation(e *entry) *schema.Relation {
	return d.schema.Relation(e.key.Resource.Type, e.key.Relation)
}

func (d *divider) effect(entries ...*entry) (sum effect.Direction) {
	for _, e := range entries {
		switch adding, o := d.effects.Of[d.relation(e)], e.next(d.now); {
		case adding == 0 || o == Reverted:
			return effect.Mixed
		case o == Deleted:
			sum |= adding.Inverse()
		default:
			sum |= adding
		}
	}
	return sum
}

// add keeps the updates of a resource together, unless they are too many, or both grant and
// revoke access to other resources. Constraints take precedence over the latter.
func (d *divider) add(resource unit) {
	t, sum := d.schema.Type(resource[0].key.Resource.Type), d.effect(resource...)
	constrained := t != nil && len(t.Constraints) > 0
	fits := len(resource) == 1 || len(resource) <= partUpdates && resource.bytes() <= partBytes
	remote := func(e *entry) bool { return d.effects.Remote[d.relation(e)] }
	switch {
	case fits && (constrained || sum != effect.Mixed || !slices.ContainsFunc(resource, remote)):
		d.phases[sum] = append(d.phases[sum], resource)
	case constrained:
		d.phases[sum] = append(d.phases[sum], d.split(t, resource)...)
	default:
		for i, e := range resource {
			own := d.effect(e)
			d.phases[own] = append(d.phases[own], resource[i:i+1])
		}
	}
}

// split divides a large resource so that its constraints hold after each unit. The updates
// of one subject stay together, for exclusive.
func (d *divider) split(t *schema.Type, resource unit) []unit {
	anchors, first := d.anchors(t, resource)
	var anchor unit
	bySubject := map[engine.Subject]unit{}
	for _, e := range resource {
		if s := e.key.Subject; anchors[s] {
			anchor = append(anchor, e)
		} else {
			bySubject[s] = append(bySubject[s], e)
		}
	}
	var rest phases
	for _, e := range resource {
		if u := bySubject[e.key.Subject]; len(u) > 0 && u[0] == e {
			own := d.effect(u...)
			rest[own] = append(rest[own], u)
		}
	}
	if first {
		return append([]unit{anchor}, rest.ordered()...)
	}
	return append(rest.ordered(), anchor)
}

// anchors returns one written and one deleted subject for each at_least_one and at_most_one.
// They are updated together: first if one is written, otherwise last.
func (d *divider) anchors(t *schema.Type, resource unit) (anchors map[engine.Subject]bool, first bool) {
	anchors = map[engine.Subject]bool{}
	for _, c := range t.Constraints {
		if c.Kind == schema.Exclusive {
			continue
		}
		for _, written := range []bool{true, false} {
			i := slices.IndexFunc(resource, func(e *entry) bool {
				return e.key.Relation == c.Relations[0].Name && written == (e.next(d.now) != Deleted)
			})
			if i >= 0 {
				anchors[resource[i].key.Subject], first = true, first || written
			}
		}
	}
	return anchors, first
}
