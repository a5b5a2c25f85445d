package searchsync

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// maxID is OpenSearch's limit for a document ID, in bytes.
const maxID = 512

// collection is an index or alias, with the values that its documents must have.
type collection struct {
	name    string
	own     bool     // the index of subjects
	fields  []string // of followed permissions
	retired []string // of permissions that are no longer followed, until they are emptied
	layout

	rows     map[string]entries         // by document ID
	excepted map[string]map[string]bool // in the index of subjects, those with an exception, by set
	oversize map[string]bool            // IDs in rows that exceed maxID
	dirty    map[string]bool            // documents that may differ from rows
	create   map[string]bool            // new objects, whose documents may be created
	refused  map[string]bool            // documents that rejected a grant
	retried  time.Time                  // when those were last marked dirty

	unrefreshed bool  // searches may not see all writes
	refreshErr  error // of this step
}

func newCollection(name string) *collection {
	return &collection{
		name: name, rows: map[string]entries{}, excepted: map[string]map[string]bool{},
		oversize: map[string]bool{}, dirty: map[string]bool{}, create: map[string]bool{}, refused: map[string]bool{},
	}
}

type collections []*collection

func (all collections) named(name string) *collection {
	for _, c := range all {
		if c.name == name {
			return c
		}
	}
	return nil
}

func (all *collections) add(name string) *collection {
	if all.named(name) == nil {
		*all = append(*all, newCollection(name))
	}
	return all.named(name)
}

// record applies a row in memory.
func (x *Indexes) record(all collections, r *setrows.Row) {
	// A placeholder in the spelling that the application does not use would be found by searches.
	creatable := len(x.spellings(r.Set.Object.ID)) == 1
	x.places(&r.Key, func(index, id string, member entry) {
		c := all.named(index)
		values, known := c.rows[id]
		if !known {
			values = entries{}
		}
		exception := entry{member.field, member.name, true}
		delete(values, member)
		delete(values, exception)
		switch {
		case r.Gone:
		case r.State == engine.Yes:
			values[member] = true
		case r.Subject.Relation == "":
			values[exception] = true
		}
		c.rows[id] = values
		if c.own {
			c.trackException(id, member.name, values[exception])
		}
		if len(id) > maxID {
			x.recordOversize(c, id, exception)
		} else {
			c.dirty[id] = true
			if !known && !c.own && creatable {
				c.create[id] = true
			}
		}
		if len(values) == 0 {
			delete(c.rows, id)
			delete(c.oversize, id)
			delete(c.create, id)
		}
	})
}

// trackException marks the subjects whose exceptions begin or cease to matter with a wildcard.
func (c *collection) trackException(subject, set string, excepted bool) {
	if excepted && len(subject) <= maxID {
		if c.excepted[set] == nil {
			c.excepted[set] = map[string]bool{}
		}
		c.excepted[set][subject] = true
	} else {
		delete(c.excepted[set], subject)
		if len(c.excepted[set]) == 0 {
			delete(c.excepted, set)
		}
	}
	if subject == wildcardOf(subject) {
		maps.Copy(c.dirty, c.excepted[set])
	}
}

func (x *Indexes) recordOversize(c *collection, id string, exception entry) {
	what := fmt.Sprintf("%.60s… in %s: the ID has %d bytes, and OpenSearch allows %d", id, c.name, len(id), maxID)
	if c.own && c.rows[id][exception] {
		x.skip(fmt.Sprintf("%s; as it cannot be excepted from %s, that set is stored without %s", what, exception.name, wildcardOf(id)))
	} else if !c.oversize[id] && len(c.rows[id]) > 0 {
		x.skip(what)
	}
	c.oversize[id] = true
	if c.own {
		c.dirty[wildcardOf(id)] = true
	}
}

func wildcardOf(subject string) string {
	typ, _, _ := strings.Cut(subject, ":")
	return typ + ":*"
}

// want returns the values that a document must have.
func (c *collection) want(id string) entries {
	if !c.own {
		return c.rows[id]
	}
	// An exception to a set without a wildcard would hide documents that are public through another set.
	want := maps.Clone(c.rows[id])
	everybody := c.rows[wildcardOf(id)]
	maps.DeleteFunc(want, func(e entry, _ bool) bool { return e.except && !everybody[entry{field: e.field, name: e.name}] })
	if id != wildcardOf(id) {
		return want
	}
	// Skipping an ID must not lift a ban, so the wildcard is left out of such sets.
	for subject := range c.oversize {
		for e := range c.rows[subject] {
			if e.except && wildcardOf(subject) == id {
				delete(want, entry{field: e.field, name: e.name})
			}
		}
	}
	return want
}

// sourceFields returns all fields that this process writes.
func (c *collection) sourceFields() (all []string) {
	for _, f := range slices.Concat(c.fields, c.retired) {
		all = append(all, f, notField(f))
	}
	return all
}

// decode reads the permission fields. Like OpenSearch, it accepts single values and nested arrays.
func (c *collection) decode(source object) entries {
	values := entries{}
	var add func(field string, except bool, value any)
	add = func(field string, except bool, value any) {
		if list, ok := value.([]any); ok {
			for _, v := range list {
				add(field, except, v)
			}
		} else if value != nil {
			values[entry{field, fmt.Sprint(value), except}] = true
		}
	}
	for _, f := range slices.Concat(c.fields, c.retired) {
		add(f, false, source[f])
		add(f, true, source[notField(f)])
	}
	return values
}

// encode returns all permission fields, so that members and exceptions are written together.
func (c *collection) encode(values entries) map[string][]string {
	fields := map[string][]string{}
	for _, f := range c.sourceFields() {
		fields[f] = []string{}
	}
	for e := range values {
		if e.except {
			e.field = notField(e.field)
		}
		fields[e.field] = append(fields[e.field], e.name)
	}
	for _, names := range fields {
		slices.Sort(names)
	}
	return fields
}
