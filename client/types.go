package client

import (
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// Object is a resource. An empty ID and "*" are refused.
type Object struct{ Type, ID string }

// Subject is an object, a userset (with Relation), or all objects of a type (with Wildcard and no ID).
type Subject struct {
	Type, ID, Relation string
	Wildcard           bool
}

// Values holds caveat parameters. They are converted as by encoding/json; give a duration as
// a string, such as "90m".
type Values map[string]any

// Relationship relates a subject to a resource.
type Relationship struct {
	Resource Object
	Relation string
	Subject  Subject
	Caveat   string
	Context  Values     // stored with the caveat
	Expires  *time.Time // nil for never
}

// With returns r with a caveat.
func (r Relationship) With(caveat string, values Values) Relationship {
	r.Caveat = caveat
	r.Context = values
	if values == nil {
		r.Context = Values{} // so that an empty name is refused, rather than unconditional
	}
	return r
}

// Until returns r with an expiration.
func (r Relationship) Until(t time.Time) Relationship {
	r.Expires = &t
	return r
}

// Query asks whether a subject has a permission or relation on a resource.
type Query struct {
	Resource   Object
	Permission string
	Subject    Subject
	Context    Values
}

// With returns q with caveat parameters.
func (q Query) With(values Values) Query {
	q.Context = values
	return q
}

// Lookup selects the resources of a type on which a subject has a permission. T is the type of their IDs.
type Lookup[T ~string] struct {
	Type, Permission string
	Subject          Subject
	Prefix           string // ID characters with which an ID or its decoded text starts
	Context          Values
	Filter           *Lookup[T] // see Where
}

// With returns l with caveat parameters.
func (l Lookup[T]) With(values Values) Lookup[T] {
	l.Context = values
	return l
}

// WithPrefix returns l limited to the IDs that start with prefix.
func (l Lookup[T]) WithPrefix(prefix string) Lookup[T] {
	l.Prefix = prefix
	return l
}

// Filter selects relationships. An omitted field matches everything, but one must be set.
// SubjectType is a type, which includes its usersets, or one userset such as "group#member".
type Filter struct {
	ResourceType, Relation, SubjectType string
	// The IDs are pointers, as from new(id), so that an empty one is refused instead of matching all.
	ResourceID, SubjectID *string
}

// EncodeID returns the object ID for arbitrary text, in the encoding of AuthZEN, sources and
// sync. The result is never the wildcard, but it can exceed the maximum length of an ID.
// Empty text stays empty, so that a missing name is refused rather than treated as a subject.
func EncodeID(text string) string {
	if text == "" {
		return ""
	}
	return objectid.ID.Encode(text)
}

// DecodeID reverses EncodeID. It returns an ID that is not encoded unchanged.
func DecodeID(id string) string { return objectid.ID.Decode(id) }
