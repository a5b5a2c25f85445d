package accessdiff

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
)

// cache keeps the final cells that other objects have used. Resources arrive in the order of
// their ids, so those that share a parent may be far apart, and the cache has to be compact.
type cache struct {
	byType  map[string]map[string]*record
	records []*record
	bytes   int
	epoch   uint32 // marks the sets that bytes includes

	overflow overflow
}

// record has the cached cells of an object.
type record struct {
	// Each cell is its slot, its height, a count and that many allowed subjects. Other values
	// have an index into values with the bit byReference, instead of the count.
	packed []uint32
	values []*value

	bytes int     // without the sets in values, which may be shared
	cost  float32 // the work of evaluating the cells, per byte
	uses  float32 // earlier ones count less

	stored  bool
	cyclic  bool
	evicted bool
}

const (
	cellHeader  = 3
	byReference = 1 << 31
	recordBytes = 152 // with its places in byType and records
)

// use returns the record of an object, or nil.
func (c *cache) use(name engine.Object) *record {
	rec := c.byType[name.Type][name.ID]
	if rec == nil {
		return c.overflow.get(name)
	}
	rec.uses++
	return rec
}

// packedCell returns the cell in a slot, or nil. The record may be nil.
func (rec *record) packedCell(slot int) []uint32 {
	if rec == nil {
		return nil
	}
	for rest := rec.packed; len(rest) > 0; {
		end := cellHeader
		if count := rest[2]; count < byReference {
			end += int(count)
		}
		if int(rest[0]) == slot {
			return rest[:end:end]
		}
		rest = rest[end:]
	}
	return nil
}

func (rec *record) unpack(packed []uint32) cell {
	c := cell{height: int32(packed[1]), place: final}
	if count := packed[2]; count >= byReference {
		c.value = rec.values[count-byReference]
	} else if count > 0 {
		s := set{listed: &members{toggled: packed[cellHeader:], size: int(count)}}
		c.value = &value{allowed: s, possible: s}
	}
	return c
}

// fewAllowed returns the allowed subjects if they are few, and all others are denied. Larger sets
// must not be copied, because the algebra recognizes them by their identity.
func (v *value) fewAllowed() ([]uint32, bool) {
	if v == nil {
		return nil, true
	}
	m := v.allowed.listed
	s := set{listed: m}
	if m == nil || m.base != nil || m.size >= minMemoized || *v != (value{allowed: s, possible: s}) {
		return nil, false
	}
	return m.toggled, true
}

// pack encodes the cached and reusable cells of an object, and returns the values to append to its record.
func (o *object) pack(packed []uint32) (_ []uint32, values []*value) {
	earlier := cmp.Or(o.record, &record{})
	for _, slot := range o.reusable {
		v := o.cells[slot].value
		packed = append(packed, slot, uint32(o.cells[slot].height))
		numbers, few := v.fewAllowed()
		if few && 4*len(packed) < o.bytes/2 { // copies of a shared set must not outgrow the object
			packed = append(packed, uint32(len(numbers)))
			packed = append(packed, numbers...)
			continue
		}
		packed = append(packed, byReference+uint32(len(earlier.values)+len(values)))
		values = append(values, v)
	}
	return append(packed, earlier.packed...), values
}

// add records the reusable cells of an object, which must be final.
func (c *cache) add(o *object) {
	had := c.bytes
	packed, values := o.pack(make([]uint32, 0, 64))
	rec := o.record
	if rec == nil || rec.evicted {
		// Once the cache has been full, a new record would soon be evicted.
		if c.overflow.put(o.Object, &record{packed: packed, values: values, cyclic: o.cyclic}) {
			c.bytes += offsetBytes
			return
		}
		rec = c.newRecord(o.Object)
	}
	for _, v := range values {
		rec.values = append(rec.values, v)
		c.grow(rec, entryBytes)
		c.chargeSets(v)
	}
	c.grow(rec, -4*cap(rec.packed))
	rec.packed = append([]uint32(nil), packed...)
	c.grow(rec, 4*cap(rec.packed))
	rec.cost += float32(o.work) / float32(max(c.bytes-had, rec.bytes))
	rec.stored = o.stored
	rec.cyclic = rec.cyclic || o.cyclic
}

func (c *cache) newRecord(name engine.Object) *record {
	if c.byType[name.Type] == nil {
		c.byType[name.Type] = map[string]*record{}
	}
	rec := &record{uses: 1}
	c.byType[name.Type][strings.Clone(name.ID)] = rec // the id may be part of a whole page
	c.records = append(c.records, rec)
	c.grow(rec, recordBytes+len(name.ID))
	return rec
}

func (c *cache) grow(rec *record, bytes int) {
	rec.bytes += bytes
	c.bytes += bytes
}

// chargeSets counts each set once, however many records share it.
func (c *cache) chargeSets(v *value) {
	sets := v.get()
	for _, m := range [...]*members{sets.allowed.listed, sets.possible.listed, sets.unknown.listed} {
		if m == nil || m.epoch == c.epoch {
			continue
		}
		m.epoch = c.epoch
		c.bytes += entryBytes + 4*cap(m.toggled)
		if m.base != nil && m.base.epoch != c.epoch {
			m.base.epoch = c.epoch
			c.bytes += 8 * cap(m.base.words)
		}
	}
}

// shrink keeps the records that have saved the most work per byte, up to a size.
func (c *cache) shrink(limit int) {
	slices.SortFunc(c.records, func(a, b *record) int { return cmp.Compare(b.uses*b.cost, a.uses*a.cost) })
	c.recount()
	c.overflow.maxBytes = limit - limit/4
	reserved := c.overflow.bytesWith(len(c.records))
	brokenCycle := false
	for _, rec := range c.records {
		c.chargeRecord(rec)
		rec.evicted = c.bytes > limit-reserved
		brokenCycle = brokenCycle || (rec.evicted && rec.cyclic)
	}
	// Evaluating part of a cycle again would add its length to the heights of the other part.
	evicted := func(rec *record) bool { return rec.evicted || (rec.cyclic && brokenCycle) }
	c.records = slices.DeleteFunc(c.records, evicted)
	for typeName, byID := range c.byType {
		kept := map[string]*record{} // deleting from a map frees no memory
		for id, rec := range byID {
			if !evicted(rec) {
				kept[id] = rec
			} else {
				c.overflow.put(engine.Object{Type: typeName, ID: id}, rec)
			}
		}
		c.byType[typeName] = kept
	}
	c.recount()
	for _, rec := range c.records {
		c.chargeRecord(rec)
		rec.uses *= decay
	}
	c.bytes += c.overflow.bytes()
}

// decay lets records that are no longer used give way, as when the next type of resources begins.
const decay = 0.75

func (c *cache) recount() {
	c.epoch++
	c.bytes = 0
}

func (c *cache) chargeRecord(rec *record) {
	c.bytes += rec.bytes
	for _, v := range rec.values {
		c.chargeSets(v)
	}
}
