package schema

import (
	"fmt"
	"slices"
	"strings"
)

// Demands are the conditions on the stored relationships under which one schema may
// replace another. The store checks whether they hold.
type Demands struct {
	// Absent are kinds of relationships of which none may be stored, in the order
	// of the old schema.
	Absent []Demand

	// Unused are the caveats that no stored relationship may use.
	Unused []CaveatDemand

	// Unguaranteed are the constraints that the old schema does not guarantee, so that
	// the stored relationships must be checked against them.
	Unguaranteed []*Constraint
}

// Demand is a kind of relationship that must not be stored, and why.
type Demand struct {
	Type            string
	Relation        string
	SubjectType     string
	SubjectRelation string // "" for subjects without a relation and for wildcards
	Wildcard        bool
	Caveat          string // "" for none
	Expiration      bool

	Reason string // for people: `relation "viewer" of "document" no longer allows "user:*"`
}

// CaveatDemand is a caveat that must be unused, and why.
type CaveatDemand struct {
	Caveat string
	Param  string // the parameter that is removed or changes its type; "" when the caveat is removed
	Reason string // for people: `caveat "limit" no longer has parameter "max"`
}

// Compat returns the conditions that the relationships stored under old must meet
// before new may replace it.
func Compat(old, new *Schema) Demands {
	var d Demands
	for _, t := range old.sorted {
		for _, r := range t.Members {
			d.absent(r, new)
		}
	}
	for _, c := range old.caveatSet {
		d.unused(c, new.caveats[c.Name])
	}
	for _, t := range new.sorted {
		kept := map[string]bool{}
		if before := old.types[t.Name]; before != nil {
			for _, c := range before.Constraints {
				kept[c.demand()] = true
			}
		}
		for _, c := range t.Constraints {
			if !kept[c.demand()] {
				d.Unguaranteed = append(d.Unguaranteed, c)
			}
		}
	}
	return d
}

// absent demands that no relationship is stored that r allows and new does not.
func (d *Demands) absent(r *Relation, new *Schema) {
	now := new.Relation(r.Type.Name, r.Name)
	kept := map[string]bool{}
	if now != nil {
		for _, a := range now.Allowed {
			kept[a.String()] = true
		}
	}
	for _, a := range r.Allowed {
		demand := Demand{
			Type:            r.Type.Name,
			Relation:        r.Name,
			SubjectType:     a.Type.Name,
			SubjectRelation: a.relationName(),
			Wildcard:        a.Wildcard,
			Caveat:          a.caveatName(),
			Expiration:      a.Expiration,
		}
		switch {
		case new.types[r.Type.Name] == nil:
			demand.Reason = fmt.Sprintf("definition %q is removed", r.Type.Name)
		case now == nil:
			demand.Reason = fmt.Sprintf("relation %q of %q is removed", r.Name, r.Type.Name)
		case now.IsPermission():
			demand.Reason = fmt.Sprintf("relation %q of %q becomes a permission", r.Name, r.Type.Name)
		case kept[a.String()]:
			continue
		case new.types[a.Type.Name] == nil:
			demand.Reason = fmt.Sprintf("definition %q is removed, and %q of %q allowed %q", a.Type.Name, r.Name, r.Type.Name, a)
		case a.Relation != nil && new.Relation(a.Type.Name, a.Relation.Name) == nil:
			demand.Reason = fmt.Sprintf("%s %q of %q is removed, and %q of %q allowed %q", a.Relation.kind(), a.Relation.Name, a.Type.Name, r.Name, r.Type.Name, a)
		default:
			demand.Reason = fmt.Sprintf("relation %q of %q no longer allows %q", r.Name, r.Type.Name, a)
		}
		d.Absent = append(d.Absent, demand)
	}
}

// unused demands that no relationship uses c, if contexts stored for c may not fit
// now.
func (d *Demands) unused(c, now *Caveat) {
	if now == nil {
		d.Unused = append(d.Unused, CaveatDemand{c.Name, "", fmt.Sprintf("caveat %q is removed", c.Name)})
		return
	}
	for _, p := range c.Params {
		other := now.Param(p.Name)
		switch {
		case other == nil:
			d.Unused = append(d.Unused, CaveatDemand{c.Name, p.Name, fmt.Sprintf("caveat %q no longer has parameter %q", c.Name, p.Name)})
		case other.Type.String() != p.Type.String():
			d.Unused = append(d.Unused, CaveatDemand{c.Name, p.Name, fmt.Sprintf("parameter %q of caveat %q changes from %s to %s", p.Name, c.Name, p.Type, other.Type)})
		}
	}
}

// demand is the same string for constraints of one type that demand the same.
func (c *Constraint) demand() string {
	names := make([]string, len(c.Relations))
	for i, r := range c.Relations {
		names[i] = r.Name
	}
	slices.Sort(names)
	return c.Kind.String() + " " + strings.Join(names, " ")
}
