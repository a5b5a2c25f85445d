package pgsource

import (
	"time"

	"github.com/pemba-authz/pemba/schema"
)

// keepSpellings gives the wanted context the stored spelling of each time and duration that has
// not changed, and reports whether a difference remains. PostgreSQL spells a time in the zone of the
// connection, and an application usually in UTC. If something else has changed, the revoker can
// then still tell that the context has not.
func (s *Source) keepSpellings(d *difference) bool {
	if d.stored == nil || d.wanted == nil || d.stored.Trait == nil || d.wanted.Trait == nil {
		return true
	}
	stored := d.stored.Trait
	wanted := d.wanted.Trait
	if stored.Caveat != wanted.Caveat {
		return true
	}
	for name, value := range wanted.Context {
		if t := s.parameterType(wanted.Caveat, name); t != nil {
			wanted.Context[name] = respell(t, value, stored.Context[name])
		}
	}
	d.line = d.wanted.String()
	return d.line != d.stored.String()
}

// parameterType returns nil if a parameter is unknown, or has another type in a model that an application may pin.
func (u usage) parameterType(caveat, name string) *schema.ParamType {
	find := func(in *schema.Schema) *schema.Param {
		if c := in.Caveat(caveat); c != nil {
			return c.Param(name)
		}
		return nil
	}
	newest := find(u.schema)
	if newest == nil {
		return nil
	}
	for _, other := range u.others {
		if p := find(other.schema); p != nil && p.Type.String() != newest.Type.String() {
			return nil
		}
	}
	return &newest.Type
}

// respell returns wanted, with the spellings of stored where they have the same value. It changes lists and maps in place.
func respell(t *schema.ParamType, wanted, stored any) any {
	switch wanted := wanted.(type) {
	case string:
		if text, ok := stored.(string); ok && sameValue(t.Name, wanted, text) {
			return text
		}
	case []any:
		if items, ok := stored.([]any); ok && t.Name == "list" {
			for i := range min(len(wanted), len(items)) {
				wanted[i] = respell(t.Arg, wanted[i], items[i])
			}
		}
	case map[string]any:
		if entries, ok := stored.(map[string]any); ok && t.Name == "map" {
			for k, value := range wanted {
				wanted[k] = respell(t.Arg, value, entries[k])
			}
		}
	}
	return wanted
}

func sameValue(typeName, a, b string) bool {
	switch typeName {
	case "timestamp":
		x, errA := time.Parse(time.RFC3339, a)
		y, errB := time.Parse(time.RFC3339, b)
		return errA == nil && errB == nil && x.Equal(y)
	case "duration":
		x, errA := time.ParseDuration(a)
		y, errB := time.ParseDuration(b)
		return errA == nil && errB == nil && x == y
	}
	return false
}
