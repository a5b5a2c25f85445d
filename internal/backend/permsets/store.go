package permsets

import (
	"slices"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Store is an OpenFGA store at one revision.
type Store struct {
	Namespace store.Namespace
	Schema    *schema.Schema // of its newest model
	Key       string         // of the document with its list
}

// In returns the list with the type names that a namespace stores.
func (l List) In(n store.Namespace) List {
	l = slices.Clone(l)
	for i := range l {
		l[i].ResourceType = string(n) + l[i].ResourceType
		l[i].SubjectType = string(n) + l[i].SubjectType
	}
	return l
}

// Namespace returns the prefix of the types in the view's list, schema and rows. It is empty
// for the main schema.
func (v *View) Namespace() store.Namespace { return v.snap.namespace }
