package bulk

import (
	"maps"
	"reflect"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// An order rests on what is not stored, so only relationships that others add can invalidate it.
// The caller asks before each part, and plans the rest again if the answer is no. A write that
// arrives between that question and the part's commit yields the same state as if it had arrived
// just after the commit, where the next question sees it.

// additions tells the plan's own additions from those of others.
type additions struct {
	kinds map[effect.Kind]bool
	keys  map[digest]bool // only if the plan has units
}

func (p *Plan) newAdditions() additions {
	a := additions{kinds: map[effect.Kind]bool{}}
	if p.units != nil {
		a.keys = map[digest]bool{}
	}
	return a
}

func (a additions) add(u *store.Update) {
	if u.Op == store.Delete {
		return
	}
	a.kinds[effect.KindOf(&u.Relationship)] = true
	if a.keys != nil {
		a.keys[digestOf(&u.Relationship)] = true
	}
}

// handOut notes that a part is next, and that the one before has been written.
func (p *Plan) handOut(part []store.Update) {
	if p.units != nil && len(part) > 0 {
		p.units.current = p.units.changedNode(part[0].Relationship.Resource).unit
	}
	maps.Copy(p.written.kinds, p.writing.kinds)
	p.written.keys = p.writing.keys // the caller has seen those of earlier parts
	p.writing = p.newAdditions()
	for i := range part {
		p.writing.add(&part[i])
	}
}

// ValidFor reports whether the order is still right for the schema and the kinds that are stored now.
func (p *Plan) ValidFor(now effect.Model) bool {
	next := effect.Model{Schemas: now.Schemas, Stored: maps.Clone(p.Stored), Suspended: p.Suspended}
	for k := range now.Stored {
		expected := p.written.kinds[k] || (p.units != nil && p.units.during[k])
		if !expected {
			next.Stored[k] = true
		}
	}
	if slices.EqualFunc(next.Schemas, p.Schemas, sameSchema) && len(next.Stored) == len(p.Stored) {
		return true
	}
	if p.units != nil {
		return false
	}
	p.Model = next
	return reflect.DeepEqual(next.Order(p.classes), p.phases)
}

// sameSchema compares texts, because a suspension compiles the original schema again.
func sameSchema(a, b *schema.Schema) bool { return a == b || a.Source() == b.Source() }

// HasUnits reports whether the order depends on single objects. The caller must then also pass
// to Tolerates every stored relationship that has been written since the plan was made, even
// without a change: the caller may then leave out its deletion, as an undo does.
func (p *Plan) HasUnits() bool { return p.units != nil }

// Tolerates reports whether the order is still right after a relationship was written. The Reader
// must include that write.
func (p *Plan) Tolerates(now engine.Reader, written *engine.Relationship) (bool, error) {
	u := p.units
	if p.written.keys[digestOf(written)] {
		return true, nil
	}
	if u.current <= u.watchedUntil && u.watched[written.Resource] {
		return false, nil
	}
	to, known := u.index[written.Subject.Object]
	if !known || u.links.Bit(effect.KindOf(written)) == 0 {
		return true, nil
	}
	unit := u.nodes[to].unit
	if unit == constantUnit || unit < u.current {
		return true, nil
	}
	// The link's resource joins the unit, as do all objects that lead to it.
	pending := []engine.Relationship{*written}
	for len(pending) > 0 {
		link := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		from, known := u.index[link.Resource]
		if (known && u.nodes[from].unit != unit) || (u.current <= u.watchedUntil && u.watched[link.Resource]) {
			return false, nil
		}
		if !known {
			from = u.add(link.Resource)
			u.nodes[from].unit = unit
			err := u.eachReferrer(now, link.Resource, func(referrer *engine.Relationship) error {
				pending = append(pending, *referrer)
				return nil
			})
			if err != nil {
				return false, err
			}
		}
		u.connect(from, u.index[link.Subject.Object], &link)
		if u.spreadFrom(from) && p.isLarge(unit) {
			return false, nil
		}
	}
	return true, nil
}
