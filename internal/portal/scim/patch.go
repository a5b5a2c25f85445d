package scim

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// operation is one operation of a PATCH request (RFC 7644, 3.5.2).
type operation struct {
	name  string // "add", "replace" or "remove"
	path  string
	value any

	critical string // the attribute of the resource that controls access
	err      error  // why the operation is malformed
}

func operationsOf(body attributes, critical string) ([]operation, error) {
	list, ok := body["operations"].([]any)
	if !ok || len(list) == 0 {
		return nil, &fault{http.StatusBadRequest, "invalidSyntax", "Operations: at least one is required"}
	}
	out := make([]operation, len(list))
	for i, item := range list {
		out[i].critical = critical
		out[i].err = out[i].read(item)
	}
	return out, nil
}

func (step *operation) read(item any) error {
	fields, ok := item.(attributes)
	if !ok {
		return &fault{http.StatusBadRequest, "invalidSyntax", "Operations: each operation must be an object"}
	}
	name, err := fields.text("op")
	if err != nil {
		return err
	}
	step.name = strings.ToLower(name)
	if step.name != "add" && step.name != "replace" && step.name != "remove" {
		return &fault{http.StatusBadRequest, "invalidSyntax", "op: must be add, replace or remove"}
	}
	if step.path, err = fields.text("path"); err != nil {
		return err
	}
	if step.value, ok = fields["value"]; !ok && step.name != "remove" && step.path != "" {
		return invalidValue("value: " + step.name + " requires one")
	}
	if step.name == "remove" {
		return fields.checkNames("value") // without it, all values would be removed
	}
	return nil
}

// patch applies the valid operations to a resource, and returns the first error of the
// others.
func (a attributes) patch(steps []operation) error {
	var first error
	for _, step := range steps {
		if step.err == nil {
			step.value = clone(step.value) // because a later operation may modify it
			step.err = a.apply(step)
		}
		first = cmp.Or(first, step.err)
	}
	// A new primary address demotes the previous one (RFC 7644, 3.5.2).
	var primary attributes
	for _, v := range a.values("emails") {
		address, _ := v.(attributes)
		if is, _ := truth(address["primary"]); is {
			delete(primary, "primary")
			primary = address
		}
	}
	return first
}

func clone(value any) any {
	switch v := value.(type) {
	case attributes:
		out := make(attributes, len(v))
		for name, value := range v {
			out[name] = clone(value)
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = clone(v[i])
		}
		return out
	}
	return value
}

func (a attributes) apply(step operation) error {
	if step.path != "" {
		p, err := parsePath(step.path)
		if err != nil {
			return err
		}
		if p.attribute != "" {
			if err := step.check(p); err != nil {
				return err
			}
			return a.change(step.name, p, step.value)
		}
	}
	// Without a path, the value is an object with attributes. Its names can be paths too:
	// Entra ID sends {"name.givenName": "Ada"}. The same applies to a path that names
	// only a schema.
	fields, ok := step.value.(attributes)
	if !ok {
		return &fault{http.StatusBadRequest, "noTarget", "path: required unless value is an object with attributes"}
	}
	var first error
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		part := step
		part.path = strings.TrimPrefix(step.path+":"+name, ":")
		part.value = fields[name]
		first = cmp.Or(first, a.apply(part))
	}
	return first
}

// change adds, replaces or removes the attribute of a path.
func (a attributes) change(name string, p path, value any) error {
	if p.extension {
		inner, _ := a[enterprise].(attributes)
		if inner == nil {
			inner = attributes{}
			a[enterprise] = inner
		}
		a = inner
		p.extension = false
	}
	switch {
	case p.where != nil:
		return a.changeWhere(name, p, value)
	case p.sub == "":
		a.set(name, p.attribute, value)
		if p.attribute == "members" {
			return checkMembers(value) // after the readable ones were removed
		}
		return nil
	}
	for _, v := range a.values(p.attribute) {
		if inner, ok := v.(attributes); ok {
			inner.set(name, p.sub, value)
		} else {
			a[p.attribute] = nil
		}
	}
	if a[p.attribute] == nil && name != "remove" {
		a[p.attribute] = attributes{p.sub: value}
	}
	return nil
}

// several has the attributes that are always lists, even with a single value.
var several = map[string]bool{"emails": true, "members": true}

// set adds, replaces or removes an attribute. Replacing it with null removes it.
func (a attributes) set(name, attribute string, value any) {
	old := a[attribute]
	if value == nil && name == "replace" {
		name = "remove"
	}
	switch {
	case name == "add" && value == nil:
	case name == "remove" && value != nil && several[attribute]: // Entra ID sends the members to remove as a value
		gone := valuesIn(attributes{attribute: value}, attribute)
		a[attribute] = slices.DeleteFunc(slices.Clone(a.values(attribute)), func(v any) bool { return gone[valueIn(v)] })
	case name == "remove" && several[attribute]:
		a[attribute] = []any{}
	case name == "remove":
		delete(a, attribute)
	case name == "add" && several[attribute]:
		given := valuesIn(attributes{attribute: value}, attribute)
		kept := slices.DeleteFunc(slices.Clone(a.values(attribute)), func(v any) bool { return given[valueIn(v)] })
		a[attribute] = append(kept, attributes{attribute: value}.values(attribute)...)
	default:
		now, complex := value.(attributes)
		before, had := old.(attributes)
		if complex && had && !several[attribute] { // keep the subattributes that are not in the new value
			maps.Copy(before, now)
			return
		}
		a[attribute] = value
	}
}

// valueIn returns the value that identifies an item of a list.
func valueIn(v any) any {
	if inner, ok := v.(attributes); ok {
		v = inner["value"]
	}
	if _, ok := v.(string); !ok {
		return nil
	}
	return v
}

func valuesIn(a attributes, attribute string) map[any]bool {
	out := map[any]bool{}
	for _, v := range a.values(attribute) {
		if v := valueIn(v); v != nil {
			out[v] = true
		}
	}
	return out
}

// changeWhere changes the items of a list that match the filter of a path. If none does,
// it adds an item that matches, because directories set emails[type eq "work"].value even
// for users without such an address.
func (a attributes) changeWhere(name string, p path, value any) error {
	all := slices.Clone(a.values(p.attribute))
	met := false
	meets := func(v any) bool {
		inner, ok := v.(attributes)
		return ok && p.where.holds(inner)
	}
	if name == "remove" && p.sub == "" {
		a[p.attribute] = slices.DeleteFunc(all, meets)
		return nil
	}
	for _, v := range all {
		if meets(v) {
			met = true
			changeOne(v.(attributes), name, p.sub, value)
		}
	}
	if met || name == "remove" {
		return nil
	}
	fresh := attributes{}
	if !p.where.describe(fresh) {
		return &fault{http.StatusBadRequest, "noTarget", "path: no value of " + p.attribute + " matches the filter"}
	}
	changeOne(fresh, name, p.sub, value)
	a[p.attribute] = append(all, fresh)
	return nil
}

func changeOne(v attributes, name, sub string, value any) {
	if sub != "" {
		v.set(name, sub, value)
	} else if fields, ok := value.(attributes); ok {
		maps.Copy(v, fields)
	}
}

// describe sets the attributes of v so that v matches the filter. It returns false if
// that is not possible, because the filter has more than "eq" and "and".
func (f *filter) describe(v attributes) bool {
	switch f.operator {
	case "eq":
		v[f.path.attribute] = f.value
		return f.path.sub == ""
	case "and":
		return !slices.ContainsFunc(f.parts, func(p *filter) bool { return !p.describe(v) })
	}
	return false
}
