package store

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// Counter is a registered counter of the relationships that match a filter, expired
// ones included.
type Counter struct {
	Name     string
	Filter   Filter
	Count    int64
	Revision Revision // of the count
}

// counters applies the counter updates. A new counter counts the state after the
// transaction.
func (v *validator) counters() error {
	for i := range v.tx.Counters {
		u := &v.tx.Counters[i]
		known, named := v.registered[u.Name]
		if !named {
			known = v.store.state.counters[u.Name]
		}
		switch {
		case u.Filter == nil && known == nil:
			return &CounterUnknownError{Name: u.Name}
		case u.Filter != nil && known != nil:
			return &CounterExistsError{Name: u.Name}
		}
		var registered *Counter
		if u.Filter != nil {
			registered = &Counter{Name: u.Name, Filter: *u.Filter}
			if err := v.countAll(registered); err != nil {
				return err
			}
		}
		if v.registered == nil {
			v.registered = map[string]*Counter{}
		}
		v.registered[u.Name] = registered
	}
	return nil
}

// countAll counts the relationships of a new counter.
func (v *validator) countAll(c *Counter) error {
	if err := c.Filter.validate(); err != nil {
		return err
	}
	if f := &c.Filter; f.ResourceID+f.ResourceIDPrefix == "" && (f.Subject == nil || f.Subject.ID == "") {
		c.Count = f.countKinds(v.countsAfter())
		return nil
	}
	err := v.walk(&c.Filter, nil, func(engine.Relationship, *scan) (bool, error) {
		c.Count++
		return true, nil
	})
	for _, ch := range v.changes {
		c.change(&ch.Change)
	}
	return err
}

// change adds one change to the count.
func (c *Counter) change(ch *Change) {
	if ch.Op == Touch || !c.Filter.Matches(&ch.Relationship) {
		return
	}
	if ch.Op == Create {
		c.Count++
	} else {
		c.Count--
	}
}

// updateCounters applies the counters that a transaction registered or
// unregistered.
func (s *state) updateCounters(registered map[string]*Counter) {
	for name, c := range registered {
		s.noteCounter(name)
		if c == nil {
			delete(s.counters, name)
		} else {
			s.counters[name] = c
		}
	}
}

// Counter returns a registered counter at the newest revision; ok is false if there
// is none with that name.
func (s *Store) Counter(name string) (c Counter, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.state.counters[name]
	if found == nil {
		return Counter{}, false
	}
	c = *found
	c.Revision = s.state.head
	return c, true
}

// RegisteredCounters returns all counters at the newest revision, ordered by name.
func (sn *Snapshot) RegisteredCounters() []Counter {
	s := sn.db.store
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Counter
	for _, name := range slices.Sorted(maps.Keys(s.state.counters)) {
		c := *s.state.counters[name]
		c.Revision = s.state.head
		all = append(all, c)
	}
	return all
}

func (c *Counter) append(buf []byte) []byte {
	return binary.AppendVarint(c.Filter.append(appendString(buf, c.Name)), c.Count)
}

func (f *Filter) append(buf []byte) []byte {
	for _, part := range []string{f.ResourceType, f.ResourceID, f.ResourceIDPrefix, f.Relation} {
		buf = appendString(buf, part)
	}
	s := f.Subject
	relation := ""
	if s == nil {
		s = &SubjectFilter{}
	}
	if s.Relation != nil {
		relation = *s.Relation
	}
	buf = append(buf, flags(f.Subject != nil, s.Relation != nil))
	return appendString(appendString(appendString(buf, s.Type), s.ID), relation)
}

func (d *decoder) counter() *Counter {
	return &Counter{Name: d.String(), Filter: d.filter(), Count: d.Varint()}
}

func (d *decoder) filter() Filter {
	filter := Filter{ResourceType: d.String(), ResourceID: d.String(), ResourceIDPrefix: d.String(), Relation: d.String()}
	f := d.Byte()
	s := SubjectFilter{Type: d.String(), ID: d.String()}
	relation := d.String()
	if f&2 != 0 {
		s.Relation = &relation
	}
	if f&1 != 0 {
		filter.Subject = &s
	}
	return filter
}
