package embedded

import (
	"cmp"
	"context"
	"slices"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/engine"
)

// Values is the caveat context of a request; it may be nil. Values are converted as by
// encoding/json. Give a duration as a string, such as "90m".
type Values map[string]any

// ErrMissingContext means that a result depends on a caveat parameter that was not supplied.
var ErrMissingContext = client.ErrMissingContext

// Check reports whether subject ("user:ana") has permission on resource ("document:plan").
// The result is false whenever there is an error.
func (db *DB) Check(ctx context.Context, resource, permission, subject string, values Values) (bool, error) {
	r, resourceErr := parseResource(resource)
	s, subjectErr := parseSubject(subject)
	if err := cmp.Or(resourceErr, subjectErr); err != nil {
		return false, err
	}
	return db.client.Allowed(ctx, client.Query{Resource: r, Permission: permission, Subject: s, Context: client.Values(values)})
}

// LookupResources returns the sorted IDs of all resources of a type on which subject has
// permission. It never returns a partial result.
func (db *DB) LookupResources(ctx context.Context, resourceType, permission, subject string, values Values) ([]string, error) {
	return db.lookupResources(ctx, resourceType, permission, subject, nil, values)
}

// LookupResourcesWhere is LookupResources for the resources that also match a filter. For example,
// "parent@folder:plans" selects those on which folder:plans has the relation or permission parent.
func (db *DB) LookupResourcesWhere(ctx context.Context, resourceType, permission, subject, where string, values Values) ([]string, error) {
	f, err := engine.ParseResourceFilter(where)
	if err != nil {
		return nil, invalid("filter", where, err)
	}
	filter := &client.Lookup[string]{Permission: f.Relation, Subject: subjectOf(f.Subject)}
	return db.lookupResources(ctx, resourceType, permission, subject, filter, values)
}

func (db *DB) lookupResources(ctx context.Context, resourceType, permission, subject string, filter *client.Lookup[string], values Values) ([]string, error) {
	s, err := parseSubject(subject)
	if err != nil {
		return nil, err
	}
	var ids []string
	lookup := client.Lookup[string]{Type: resourceType, Permission: permission, Subject: s, Context: client.Values(values), Filter: filter}
	for id, err := range client.All(ctx, db.client, lookup) {
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids, nil
}

// Subjects is the result of LookupSubjects. Its lists are sorted.
type Subjects struct {
	IDs      []string // subjects that have the permission individually
	Wildcard bool     // every subject of the type has it, unless it is in Excluded
	Excluded []string
}

// LookupSubjects returns all subjects of a type ("user" or "group#member") that have
// permission on resource. It never returns a partial result.
func (db *DB) LookupSubjects(ctx context.Context, resource, permission, subjectType string, values Values) (Subjects, error) {
	r, err := parseResource(resource)
	if err != nil {
		return Subjects{}, err
	}
	all, err := db.client.Subjects(ctx, r, permission, subjectType, client.Values(values))
	return Subjects(all), err
}
