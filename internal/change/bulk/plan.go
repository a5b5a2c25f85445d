// Package bulk splits a change of any size into transactions. It first orders the kinds of the
// updates (package effect). If too many of them must then be written together, it also looks at
// which objects the stored links connect (objects.go, units.go).
//
// # Invariants
//
//   - After any number of parts, no check allows what neither the start nor the end allows. Each
//     such state is a valid start, so an interrupted change is simply planned again.
//   - A concurrent write makes a new start (validity.go).
//   - A change that cannot be split this way fails before its first part, unless it is Exact.
//   - A plan depends only on its input, so a repeated call can reuse its idempotency keys.
//   - The order of kinds holds one part in memory, and spools the rest. That of objects also
//     needs memory for each object that the change affects.
package bulk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Limits of a transaction, in encoded bytes.
const (
	PartBytes      = 2 << 20
	maxAtomicBytes = 128 << 20
)

// Config describes the state before a change, and the size of its transactions.
type Config struct {
	effect.Model
	Reader    engine.Reader // used only by NewPlan and Order
	Now       time.Time
	Check     func(u *store.Update, exists, identical bool) error // refuses an update; may be nil
	PartSize  int                                                 // updates per transaction
	MaxAtomic int                                                 // the same, for updates that must be written together

	Paged       bool        // the caller has asked for PartSize, so exceeding it is a last resort
	Exact       bool        // with Paged: every part but the last has PartSize updates, even if that is not safe
	LacksMemory func() bool // may be nil
}

func (c *Config) lacksMemory() bool { return c.LacksMemory != nil && c.LacksMemory() }

func (c *Config) fitsPart(s size) bool { return !s.exceeds(min(c.PartSize, c.MaxAtomic), PartBytes) }

// preferredAtomic returns the size of a transaction above which a finer order is worth its cost.
func (c *Config) preferredAtomic() int {
	if c.Paged {
		return min(c.PartSize, c.MaxAtomic)
	}
	return c.MaxAtomic
}

// IndivisibleError means that more updates must be written together than a transaction holds.
type IndivisibleError struct {
	Updates, Limit int
	Permissions    []string // that they both grant and revoke; none if only constraints connect them
	Unanalyzed     bool     // memory was too short to look for a finer order
}

func (e *IndivisibleError) Error() string {
	why := "writing only some could grant access that neither the old nor the new state grants"
	if len(e.Permissions) == 0 {
		why = "constraints connect them"
	}
	text := fmt.Sprintf("%d updates must be written atomically because %s, but the limit is %d updates and %d MiB", e.Updates, why, e.Limit, maxAtomicBytes>>20)
	if e.Unanalyzed {
		text += " (with more memory, the node could look for a finer order)"
	}
	return text
}

func isIndivisible(err error) bool {
	_, is := errors.AsType[*IndivisibleError](err)
	return is
}

// Plan is a classified change. Call Order, then Next until nothing remains, and Close.
type Plan struct {
	Config
	Remaining int

	updates Spool
	classes []effect.Class
	index   map[effect.Class]int
	sizes   []size // by class
	phases  []effect.Phase
	sorted  map[int]*sorter // for phases that are split by subject or resource
	units   *unitOrder      // replaces phases unless it is nil

	stored     map[effect.Kind]bool // Stored without the contextual kinds
	contextual []effect.Kind        // count as stored for every object of their type

	next             func() ([]store.Update, error, bool)
	stop             func()
	written, writing additions // of the parts before the latest, and of the latest
}

func newPlan(c Config, scratch Scratch) *Plan {
	p := &Plan{Config: c, updates: Spool{Scratch: scratch}, index: map[effect.Class]int{}, sorted: map[int]*sorter{}}
	p.written = p.newAdditions()
	return p
}

type size struct{ updates, bytes int }

func (s size) plus(t size) size { return size{s.updates + t.updates, s.bytes + t.bytes} }

func (s size) exceeds(updates, bytes int) bool { return s.updates > updates || s.bytes > bytes }

// KindsWithTraits returns the kinds whose relationships a touch can modify.
func KindsWithTraits(schemas ...*schema.Schema) map[effect.Kind]bool {
	kinds := map[effect.Kind]bool{}
	for _, s := range schemas {
		for _, r := range s.Relations() {
			for _, a := range r.Allowed {
				if a.Caveat != nil || a.Expiration {
					kinds[effect.AllowedKind(r, a)] = true
				}
			}
		}
	}
	return kinds
}

// NewPlan compares updates with the stored state. Of several updates to one relationship the
// last counts, unless they are creates.
func NewPlan(ctx context.Context, input *Spool, c Config) (*Plan, error) {
	p := newPlan(c, input.Scratch)
	p.stored = c.Stored
	// Only updates that can contradict an earlier one pay for sorting.
	variable := KindsWithTraits(c.Schemas...)
	byKey := p.newSorter(record.key)
	defer byKey.close()
	var u store.Update
	err := input.each(func(r record) error {
		if err := cmp.Or(ctx.Err(), r.decode(&u)); err != nil {
			return err
		}
		if input.mixed || (u.Op == store.Touch && variable[effect.KindOf(&u.Relationship)]) {
			return byKey.add(r)
		}
		return p.add(r, &u)
	})
	if err == nil {
		err = byKey.each(func(r record, last bool) error {
			if err := cmp.Or(ctx.Err(), r.decode(&u)); err != nil || !last {
				return err
			}
			return p.add(r, &u)
		})
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	p.Remaining = p.updates.Len()
	return p, nil
}

func (p *Plan) newSorter(key func(record) []byte) *sorter {
	return newSorter(p.updates.Scratch, key)
}

func (p *Plan) add(r record, u *store.Update) error {
	c, err := p.classify(u)
	if err != nil {
		return err
	}
	return p.addAs(c, r)
}

func (p *Plan) addAs(c effect.Class, r record) error {
	i, known := p.index[c]
	if !known {
		i = len(p.classes)
		p.index[c] = i
		p.classes = append(p.classes, c)
		p.sizes = append(p.sizes, size{})
	}
	p.sizes[i] = p.sizes[i].plus(size{1, len(r)})
	r.setClass(i)
	return p.updates.add(r)
}

func (p *Plan) classify(u *store.Update) (c effect.Class, err error) {
	r := &u.Relationship
	c = effect.Class{Kind: effect.KindOf(r), Action: effect.Add}
	var before *engine.Trait
	var stored bool
	if u.Op == store.Delete {
		c.Action = effect.Remove
	} else if p.Stored == nil || p.Stored[c.Kind] {
		before, stored, err = p.Reader.Find(r.Resource, r.Relation, r.Subject)
	}
	exists := stored && before.Alive(p.Now)
	if exists {
		c.Action = effect.Replacing(before, r.Trait)
	}
	if err == nil && p.Check != nil {
		err = p.Check(u, exists, c.Action == 0)
	}
	return c, err
}

// Order divides the change. After an *IndivisibleError, it may be called again with more
// permissions in Suspended.
func (p *Plan) Order(ctx context.Context) error {
	if p.stored == nil { // all kinds count as stored
		return p.orderAssuming(ctx, nil)
	}
	all := p.Contextual()
	err := p.orderAssuming(ctx, all)
	if !isIndivisible(err) {
		return err
	}
	// The guarantee covers memberships. Other contextual relationships are no reason to refuse a change.
	required := p.WithoutRoles(all, p.phases)
	if len(required) == len(all) {
		return err
	}
	return p.orderAssuming(ctx, required)
}

// orderAssuming finds an order that is also safe for checks that supply the contextual kinds.
func (p *Plan) orderAssuming(ctx context.Context, contextual []effect.Kind) error {
	p.contextual = contextual
	p.Stored = maps.Clone(p.stored)
	for _, k := range contextual {
		p.Stored[k] = true
	}
	p.closeUnits()
	err := p.orderByKind(p.preferredAtomic())
	if byKind, ok := errors.AsType[*IndivisibleError](err); ok {
		err = p.orderByUnit(ctx, byKind)
	}
	return err
}

// orderByKind sets the phases, and fails if a transaction would exceed maxAtomic.
func (p *Plan) orderByKind(maxAtomic int) error {
	p.closeSorters()
	p.phases = p.Model.Order(p.classes)
	for i, phase := range p.phases {
		var largest size
		for _, c := range phase.Classes {
			largest = largest.plus(p.sizes[p.index[c]])
		}
		if phase.Free || p.fitsPart(largest) {
			continue
		}
		var err error
		if phase.ByResource {
			largest, err = p.group(i, record.resource)
		}
		if err == nil && phase.BySubject && (!phase.ByResource || largest.exceeds(maxAtomic, maxAtomicBytes)) {
			largest, err = p.group(i, record.subject)
		}
		if err != nil {
			return err
		}
		if largest.exceeds(maxAtomic, maxAtomicBytes) {
			return &IndivisibleError{Updates: largest.updates, Limit: p.MaxAtomic, Permissions: phase.Permissions}
		}
	}
	return nil
}

// group sorts a phase, and returns the size of its largest group.
func (p *Plan) group(phase int, key func(record) []byte) (largest size, _ error) {
	if s := p.sorted[phase]; s != nil {
		s.close()
	}
	p.sorted[phase] = p.newSorter(key)
	if err := p.scan(phase, func(r record, _ bool) error { return p.sorted[phase].add(r) }); err != nil {
		return largest, err
	}
	var group size
	err := p.sorted[phase].each(func(r record, last bool) error {
		group = group.plus(size{1, len(r)})
		if last {
			largest = size{max(largest.updates, group.updates), max(largest.bytes, group.bytes)}
			group = size{}
		}
		return nil
	})
	return largest, err
}

// scan visits the records of a phase, and says after which a transaction may end.
func (p *Plan) scan(phase int, visit func(r record, mayEnd bool) error) error {
	selected := make([]bool, len(p.classes))
	remaining := 0
	for _, c := range p.phases[phase].Classes {
		selected[p.index[c]] = true
		remaining += p.sizes[p.index[c]].updates
	}
	return p.updates.each(func(r record) error {
		if !selected[r.class()] {
			return nil
		}
		remaining--
		return visit(r, p.phases[phase].Free || remaining == 0)
	})
}

// scanPhases visits all records, and says after which a transaction may end.
func (p *Plan) scanPhases(visit func(r record, mayEnd bool) error) error {
	var err error
	for i := 0; i < len(p.phases) && err == nil; i++ {
		if s := p.sorted[i]; s != nil {
			err = s.each(visit)
		} else {
			err = p.scan(i, visit)
		}
	}
	return err
}

// Next returns the updates of the next transaction.
func (p *Plan) Next() ([]store.Update, error) {
	if p.next == nil {
		p.next, p.stop = iter.Pull2(p.parts)
	}
	part, err, _ := p.next()
	p.Remaining -= len(part)
	p.handOut(part)
	return part, err
}

var errStopped = errors.New("the plan was closed")

func (p *Plan) parts(yield func([]store.Update, error) bool) {
	var part []store.Update
	var complete, group size // of part
	visit := func(r record, mayEnd bool) error {
		group = group.plus(size{1, len(r)})
		if complete.updates > 0 && complete.plus(group).exceeds(p.PartSize, PartBytes) {
			rest := append(make([]store.Update, 0, min(len(part), p.PartSize)), part[complete.updates:]...)
			if !yield(part[:complete.updates], nil) {
				return errStopped
			}
			part = rest
			complete = size{}
		}
		part = append(part, store.Update{})
		if mayEnd || p.Exact {
			complete = complete.plus(group)
			group = size{}
		}
		return r.decode(&part[len(part)-1])
	}
	scan := p.scanPhases
	if p.units != nil {
		scan = p.scanUnits
	}
	if err := scan(visit); !errors.Is(err, errStopped) {
		yield(part, err)
	}
}

// Close removes the temporary files.
func (p *Plan) Close() {
	if p.stop != nil {
		p.stop()
	}
	p.updates.Close()
	p.closeSorters()
	p.closeUnits()
}

func (p *Plan) closeSorters() {
	for _, s := range p.sorted {
		s.close()
	}
	clear(p.sorted)
}
