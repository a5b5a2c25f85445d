// Package permsets follows permissions: it computes their permission sets at one
// revision, and then what each later revision changes. engine/permsets.go explains
// permission sets.
//
// A View is one revision, and a Follower goes from one revision to the next. The list of
// followed permissions is a document that the cluster stores. The package does not handle
// requests.
package permsets

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Key is the key of the document with the list of the cluster.
const Key = "pemba/permission-sets"

// Permission is a permission that is followed for subjects of one type.
type Permission struct {
	ResourceType string
	Permission   string // the name of a permission or relation
	SubjectType  string

	// Wildcards says that the queries that join the rows handle the member "*", which
	// stands for all subjects of the type.
	Wildcards bool
}

// String returns the permission as "document#view@user".
func (p Permission) String() string {
	return p.ResourceType + "#" + p.Permission + "@" + p.SubjectType
}

// Compare orders permissions by their names.
func (p Permission) Compare(q Permission) int { return strings.Compare(p.String(), q.String()) }

// ParsePermission reads "document#view@user".
func ParsePermission(text string) (Permission, error) {
	set, subject, ok := strings.Cut(text, "@")
	resource, permission, ok2 := strings.Cut(set, "#")
	p := Permission{ResourceType: resource, Permission: permission, SubjectType: subject}
	switch {
	case !ok || !ok2 || resource == "" || permission == "" || subject == "":
		return p, fmt.Errorf("%q is not a valid permission to materialize; expected a form such as document#view@user", text)
	case strings.Contains(subject, "#"):
		return p, fmt.Errorf("%q has subjects with a relation, which cannot be materialized; specify only the type", text)
	}
	return p, nil
}

// List is a list of followed permissions. A stored list is sorted by name and has no
// duplicates.
type List []Permission

// entry is the stored form of a Permission.
type entry struct {
	Permission string `json:"permission"`
	Wildcards  bool   `json:"wildcards,omitempty"`
}

type document struct {
	Follow []entry `json:"follow"`
}

// Encode returns the JSON of the document.
func (l List) Encode() ([]byte, error) {
	d := document{Follow: make([]entry, len(l))}
	for i, p := range l {
		d.Follow[i] = entry{p.String(), p.Wildcards}
	}
	return json.Marshal(d)
}

// Sorted returns the list sorted by name. If a permission is there twice, the last entry
// counts.
func (l List) Sorted() List {
	sorted := slices.Clone(l)
	slices.Reverse(sorted)
	slices.SortStableFunc(sorted, Permission.Compare)
	return slices.CompactFunc(sorted, func(a, b Permission) bool { return a.Compare(b) == 0 })
}

// Listed returns the list of the cluster as of a snapshot.
func Listed(snap *replica.Snapshot) (List, error) {
	list, _, err := Stored(snap)
	return list, err
}

// Stored returns the same as Listed, and the version of the document, which is 0 if there
// is none.
func Stored(snap *replica.Snapshot) (List, store.Revision, error) { return StoredIn(snap, Key) }

// StoredIn is Stored for the list in any document.
func StoredIn(snap *replica.Snapshot, key string) (List, store.Revision, error) {
	doc, ok, err := snap.Document(key)
	if !ok || err != nil {
		return nil, 0, err
	}
	var d document
	if err := json.Unmarshal(doc.Value, &d); err != nil {
		return nil, 0, fmt.Errorf("the document %q: %w", key, err)
	}
	list := make(List, len(d.Follow))
	for i, e := range d.Follow {
		if list[i], err = ParsePermission(e.Permission); err != nil {
			return nil, 0, fmt.Errorf("the document %q: %w", key, err)
		}
		list[i].Wildcards = e.Wildcards
	}
	return list.Sorted(), doc.Version, nil
}

// ErrNothing says that no permission is followed.
var ErrNothing = errors.New("no permission is materialized; add one with `pemba sets follow document#view@user`")

// WildcardError says that a permission can hold a wildcard, but its entry does not have
// Wildcards set.
type WildcardError struct {
	Permission Permission
	Relation   string // that allows the wildcard, as "document#viewer"
}

func (e *WildcardError) Error() string {
	return fmt.Sprintf("%s can contain a wildcard, because %s allows %s:*; if your query handles the member *, confirm with `pemba sets follow %s --wildcards`",
		e.Permission, e.Relation, e.Permission.SubjectType, e.Permission)
}

// relation returns the permission's relation in a schema and the type of its subjects, or
// why it has no rows.
func (p Permission) relation(s *schema.Schema) (*schema.Relation, *schema.Type, error) {
	r, t, err := ResolveFollowed(s, p.ResourceType, p.Permission, p.SubjectType)
	if err != nil && !IsEmpty(err) {
		err = fmt.Errorf("%s: %w", p, err)
	}
	return r, t, err
}

// Check returns an error if the entries of the list cannot be selected for the first time with
// a schema. An entry must have Wildcards set if its permission can hold a wildcard.
func (l List) Check(s *schema.Schema) error {
	var faults []error
	for _, p := range l {
		r, t, err := p.relation(s)
		if err == nil && !p.Wildcards {
			if from := engine.WildcardSource(r, t); from != nil {
				err = &WildcardError{p, from.String()}
			}
		}
		faults = append(faults, FollowRefusal(s, err))
	}
	return errors.Join(faults...)
}

// Known returns an error if a schema does not have all permissions in the list. It accepts
// one that nobody can have.
func (l List) Known(s *schema.Schema) error {
	var faults []error
	for _, p := range l {
		if _, _, err := p.relation(s); !IsEmpty(err) {
			faults = append(faults, err)
		}
	}
	return errors.Join(faults...)
}

// Resolved returns the permissions that this one depends on, and that use an
// intersection, an exclusion or an "all" arrow. The members of such a permission may have
// to be listed one by one. The result is sorted, and looks like "document#view".
func (p Permission) Resolved(s *schema.Schema) ([]string, error) {
	r, _, err := p.relation(s)
	if err != nil {
		return nil, FollowRefusal(s, err)
	}
	var out []string
	for _, below := range engine.MadeOf(r) {
		if below.IsPermission() && narrows(below.Plan) {
			out = append(out, below.String())
		}
	}
	slices.Sort(out)
	return out, nil
}

func narrows(x schema.Expr) bool {
	switch x := x.(type) {
	case *schema.Union:
		return slices.ContainsFunc(x.Of, narrows)
	case *schema.Intersection, *schema.Exclusion:
		return true
	case *schema.ArrowExpr:
		return x.All
	}
	return false
}
