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

// Enumerator is an optional interface of a Reader that can list the objects of a type.
type Enumerator interface {
	// IDs returns, in ascending order, the ids after the given one that relationships have as
	// their resource or, with asSubject, as their subject. It may include other ids. It returns
	// limit ids, and fewer only at the end. The caller may change the slice.
	IDs(objectType string, asSubject bool, after string, limit int) ([]string, error)
}
