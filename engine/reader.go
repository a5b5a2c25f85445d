package engine

// Reader reads the stored relationships at one revision. It is safe for concurrent
// use, and its answers never change.
//
// It also returns expired relationships: the engine knows the time, the Reader does
// not.
type Reader interface {
	// Find returns whether resource#relation names exactly this subject, and with
	// which caveat and expiration. It takes neither wildcards nor usersets into
	// account.
	Find(resource Object, relation string, subject Subject) (*Trait, bool, error)

	// Subjects returns the subjects of resource#relation that have the given type
	// and relation ("" for objects and the wildcard), by ascending id, starting
	// after the id after. A page may have any length, but is only empty at the end.
	// more is whether there may be subjects after the last one of the page.
	Subjects(resource Object, relation, subjectType, subjectRelation, after string) (page []Entry, more bool, err error)

	// Resources returns the objects of resourceType whose relation names exactly
	// this subject, by ascending id, in pages like those of Subjects.
	Resources(subject Subject, resourceType, relation, after string) (page []Entry, more bool, err error)
}

// Entry is one id of a page, with the caveat and expiration of its relationship.
// Pages are shared and must not be changed.
type Entry struct {
	ID    string
	Trait *Trait // nil if there is neither
}

// Scanner is an optional interface of a Reader that can read many subjects or
// resources at once, which makes lookups faster.
type Scanner interface {
	// First returns the first subjects of a kind in resource#relation, like
	// Subjects: all of them if they are in memory, otherwise at most most.
	First(resource Object, relation, subjectType, subjectRelation string, most int) (page []Entry, more bool, err error)

	// Holders returns the resources of several subjects that differ only in their
	// ids, which must ascend. It returns the first page of each, like Resources,
	// for at least the first subject.
	Holders(subjectType, subjectRelation string, ids []string, resourceType, relation string) ([]Page, error)
}

// Enumerator is an optional interface of a Reader that can list the objects of a type, which
// makes pages of wide lookups faster.
type Enumerator interface {
	// IDs returns, in ascending order, the ids after the given one that relationships have as
	// their resource or, with asSubject, as their subject. It may include other ids. It returns
	// limit ids, and fewer only at the end. The caller may change the slice.
	IDs(objectType string, asSubject bool, after string, limit int) ([]string, error)
}

// Page is a page of a list.
type Page struct {
	Entries []Entry
	More    bool // there may be entries after the last one
}
