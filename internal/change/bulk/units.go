package bulk

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
)

// unitOrder writes a change unit by unit (objects.go). A small unit is one transaction. A large
// one is a change of its own, which is ordered by kinds, but knows more: which links lead to each
// resource and, if that is not enough, which kinds its objects can reach (reachable.go).
type unitOrder struct {
	*objectGraph
	sorted *sorter
	sizes  []size               // by unit
	large  map[int32]largeUnit  // how each is ordered
	during map[effect.Kind]bool // the kinds that are stored at any time; nil if unknown

	// For concurrent writes (validity.go).
	current      int32                  // earlier units are complete
	watched      map[engine.Object]bool // the order assumes that they have no other relationships
	watchedUntil int32                  // the last unit that assumes it
}

type largeUnit struct {
	model     effect.Model
	maxAtomic int
}

// orderByUnit is called when the kinds require a transaction above the preferred size.
func (p *Plan) orderByUnit(ctx context.Context, byKind *IndivisibleError) error {
	maxObjects := math.MaxInt32
	fits := p.Paged && p.orderByKind(p.MaxAtomic) == nil
	if fits { // a long page is better than an analysis that costs far more than the change
		maxObjects = min(objectsPerCheck+16*p.updates.Len(), maxObjects)
	}
	err := p.sortByUnit(ctx, maxObjects)
	if err == nil {
		err = p.orderLargeUnits(ctx)
	}
	if !errors.Is(err, errTooManyObjects) {
		return err
	}
	p.closeUnits()
	if fits {
		return nil
	}
	byKind.Unanalyzed = true
	return byKind
}

func (p *Plan) sortByUnit(ctx context.Context, maxObjects int) error {
	during := maps.Clone(p.Stored)
	for _, c := range p.classes {
		if during != nil && c.Action&effect.Add != 0 {
			during[c.Kind] = true
		}
	}
	g, err := p.newObjectGraph(ctx, during, maxObjects)
	if err != nil {
		return err
	}
	const keySize = 4
	keys := make([]byte, 0, keySize*int(g.units))
	for unit := range g.units {
		keys = binary.BigEndian.AppendUint32(keys, uint32(unit))
	}
	u := &unitOrder{objectGraph: g, sizes: make([]size, g.units), large: map[int32]largeUnit{}, during: during, watched: map[engine.Object]bool{}}
	u.sorted = p.newSorter(func(r record) []byte { return keys[keySize*int(g.resourceOf(r).unit):][:keySize] })
	p.units = u
	return p.updates.each(func(r record) error {
		unit := g.resourceOf(r).unit
		u.sizes[unit] = u.sizes[unit].plus(size{1, len(r)})
		return u.sorted.add(r)
	})
}

func (p *Plan) isLarge(unit int32) bool { return !p.fitsPart(p.units.sizes[unit]) }

func (p *Plan) orderLargeUnits(ctx context.Context) error {
	skip := func(record, bool) error { return ctx.Err() }
	return p.eachUnit(skip, func(unit int32, part *Plan) error {
		part.Stored = p.units.during
		maxAtomic := p.preferredAtomic()
		err := part.orderByKind(maxAtomic)
		if isIndivisible(err) && p.Stored != nil {
			part.Model, err = p.reachableModel(ctx, unit, part)
			if err == nil {
				err = part.orderByKind(maxAtomic)
			}
		}
		if isIndivisible(err) && maxAtomic < p.MaxAtomic {
			maxAtomic = p.MaxAtomic
			err = part.orderByKind(maxAtomic)
		}
		p.units.large[unit] = largeUnit{part.Model, maxAtomic}
		return err
	})
}

// scanUnits visits all records, and says after which a transaction may end.
func (p *Plan) scanUnits(visit func(r record, mayEnd bool) error) error {
	return p.eachUnit(visit, func(unit int32, part *Plan) error {
		how := p.units.large[unit]
		part.Model = how.model
		if err := part.orderByKind(how.maxAtomic); err != nil {
			return err
		}
		return part.scanPhases(visit)
	})
}

// eachUnit visits the records of small units, and an unordered plan for each large one. Only one
// such plan exists at a time, because each may buffer as much as the whole change.
func (p *Plan) eachUnit(small func(r record, last bool) error, large func(unit int32, part *Plan) error) error {
	part := newPlan(p.Config, p.updates.Scratch)
	defer func() { part.Close() }()
	return p.units.sorted.each(func(r record, last bool) error {
		resource := p.units.resourceOf(r)
		if !p.isLarge(resource.unit) {
			return small(r, last)
		}
		class := p.classes[r.class()]
		class.Apart = ^resource.via
		if err := part.addAs(class, r); err != nil || !last {
			return err
		}
		err := large(resource.unit, part)
		part.Close()
		part = newPlan(p.Config, p.updates.Scratch)
		return err
	})
}

func (p *Plan) closeUnits() {
	if p.units != nil {
		p.units.sorted.close()
		p.units = nil
	}
}
