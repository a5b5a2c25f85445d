package scim

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// The attributes that filters can use. A filter on any other would match nothing, which
// a directory takes for an answer.
var (
	userFilters = []string{
		"id", "externalId", "userName", "displayName", "name.givenName", "name.familyName", "name.formatted", "title", "active",
		"emails", "emails.value", "emails.type", "emails.primary", "manager", "manager.value", "manager.displayName", "meta.created", "meta.resourceType",
	}
	groupFilters = []string{"id", "externalId", "displayName", "members", "members.value", "members.type", "meta.created", "meta.resourceType"}
)

func invalidFilter(format string, args ...any) error {
	return &fault{http.StatusBadRequest, "invalidFilter", "filter: " + fmt.Sprintf(format, args...)}
}

// filterOf returns the filter of a query; nil: it has none.
func filterOf(r *http.Request, supported []string) (*filter, error) {
	text := r.URL.Query().Get("filter")
	if text == "" {
		return nil, nil
	}
	f, err := parseFilter(text)
	if err != nil {
		return nil, err
	}
	return f, f.check(supported, "")
}

// check refuses a filter that cannot be evaluated. Inside brackets, prefix is the
// enclosing attribute and a dot.
func (f *filter) check(supported []string, prefix string) error {
	for _, part := range f.parts {
		if err := part.check(supported, prefix); err != nil {
			return err
		}
	}
	if len(f.parts) > 0 {
		return nil
	}
	name := strings.TrimSuffix(prefix+f.path.attribute+"."+f.path.sub, ".")
	if f.path.extension && f.path.attribute != "manager" {
		name = enterpriseSchema + ":" + name
	}
	i := slices.IndexFunc(supported, func(s string) bool { return strings.EqualFold(s, name) })
	if i < 0 {
		return invalidFilter("%.100q is not supported; use %s", name, strings.Join(supported, ", "))
	}
	if f.path.where != nil {
		if err := f.path.where.check(supported, f.path.attribute+"."); err != nil {
			return err
		}
	}
	return f.checkOperand(supported[i])
}

// checkOperand refuses a comparison that does not fit the type of its attribute.
func (f *filter) checkOperand(name string) error {
	text, isText := f.value.(string)
	switch {
	case f.operator == "pr":
	case name == "active" || name == "emails.primary":
		if _, ok := truth(f.value); !ok || (f.operator != "eq" && f.operator != "ne") {
			return invalidFilter("%s is a boolean; use eq or ne with true or false", name)
		}
	case !isText:
		return invalidFilter("%s is a string; compare it with a quoted value, or use pr", name)
	case name == "meta.created":
		if _, err := time.Parse(time.DateOnly, text[:min(len(text), len(time.DateOnly))]); err != nil {
			return invalidFilter(`%s is a timestamp, such as "2026-01-31T12:00:00Z"`, name)
		}
	}
	return nil
}

// checkMembers refuses a list of members in which one has no id.
func checkMembers(value any) error {
	for _, v := range (attributes{"members": value}).values("members") {
		if id, _ := valueIn(v).(string); id == "" {
			return invalidValue("members: each member requires a value, the id of a user or group")
		}
	}
	return nil
}

// checkNames refuses a resource that has a misspelling in place of the attribute that
// controls access. Other unknown attributes are ignored.
func (a attributes) checkNames(critical string) error {
	if _, given := a[critical]; given {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if resembles(name, critical) {
			return invalidValue(fmt.Sprintf("%q is not an attribute; use %s", name, critical))
		}
	}
	return nil
}

// resembles reports whether two names differ by at most two adjacent characters.
func resembles(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a = a[1:]
		b = b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a = a[:len(a)-1]
		b = b[:len(b)-1]
	}
	return len(a) <= 2 && len(b) <= 2
}

// check refuses an operation that is meant to change access, but would be ignored or do
// something else.
func (step operation) check(p path) error {
	switch {
	case step.name == "add" && step.value == nil && several[p.attribute] && p.sub == "":
		return invalidValue(p.attribute + ": add requires a value")
	case p.attribute == "groups" && step.name == "remove":
		return &fault{http.StatusBadRequest, "mutability", "groups: the attribute is read-only; remove the user from the members of the group"}
	case !resembles(p.attribute, step.critical):
		return nil
	case p.attribute != step.critical || p.extension:
		return &fault{http.StatusBadRequest, "invalidPath", fmt.Sprintf("path: %.200q is not an attribute; use %s", step.path, step.critical)}
	case p.attribute == "active":
		if _, ok := truth(single(step.value)); !ok || step.name == "remove" {
			return invalidValue("active: replace it with true or false")
		}
	case p.sub != "" && (p.where == nil || step.name == "remove"):
		return &fault{http.StatusBadRequest, "invalidPath", `path: use members or members[value eq "ID"]`}
	case p.where != nil:
		if _, object := step.value.(attributes); step.name != "remove" && p.sub == "" && !object {
			return invalidValue("members: the value for a filtered path must be one member")
		}
		return p.where.check(groupFilters, "members.")
	case step.name != "remove":
		return checkMembers(step.value)
	}
	return nil
}
