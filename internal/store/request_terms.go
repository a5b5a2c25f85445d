package store

import (
	"hash/maphash"
	"iter"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// The terms of a record name what its deletes and its requests without effect refer to. They hash
// only ids, so both names of a moved relation have the same terms. Each kind has its own seed.
var (
	resourceSeed = maphash.MakeSeed() // of an update without effect, or of a filter
	subjectSeed  = maphash.MakeSeed() // of a deleted relationship, or of a filter without a resource
	prefixSeed   = maphash.MakeSeed() // the id prefix of any other filter, which may be empty
)

const (
	maxPrefixTerm  = 24      // bytes of an id prefix that its term includes
	maxWantedTerms = 1 << 16 // of one search; with more, collisions would select most large records
)

func termOf(seed maphash.Seed, id string) term { return term(maphash.String(seed, id)) &^ positionMask }

func filterTerm(f *Filter) term {
	switch {
	case f.ResourceID != "":
		return termOf(resourceSeed, f.ResourceID)
	case f.Subject != nil && f.Subject.ID != "":
		return termOf(subjectSeed, f.Subject.ID)
	}
	return termOf(prefixSeed, f.ResourceIDPrefix[:min(len(f.ResourceIDPrefix), maxPrefixTerm)])
}

// recordTerms collects the terms of one record.
type recordTerms []term

func (t *recordTerms) add(seed maphash.Seed, id []byte) {
	next := term(maphash.Bytes(seed, id)) &^ positionMask
	if len(*t) == 0 || (*t)[len(*t)-1] != next {
		*t = append(*t, next)
	}
}

func (t *recordTerms) addDeleted(key []byte) {
	if id := forwardSubjectID(key); string(id) != engine.Wildcard {
		t.add(subjectSeed, id)
	}
}

func (t *recordTerms) addUnchanged(key []byte) { t.add(resourceSeed, forwardResourceID(key)) }

func (t *recordTerms) addDeletions(deletions []Deletion, unrecorded bool) {
	for i := range deletions {
		*t = append(*t, filterTerm(&deletions[i].Filter))
	}
	if unrecorded { // it may have requested anything
		*t = append(*t, filterTerm(&Filter{}))
	}
}

// terms must agree with RecordReader.terms.
func (v *validator) terms() (terms recordTerms) {
	requests := &v.record.Requests
	terms.addLabel(v.record.Label)
	for _, c := range v.changes {
		if !c.has && !v.record.Expiry {
			terms.addDeleted(c.key)
		}
	}
	terms.addDeletions(requests.Deletions, !requests.Recorded && !v.record.Expiry)
	var key []byte
	for d := newDecoder(requests.unchanged); len(d.Rest) > 0 && d.Err == nil; {
		key = d.compressedKey(key)
		terms.addUnchanged(key)
	}
	return terms
}

func (r *RecordReader) terms() (terms recordTerms) {
	terms.addLabel(r.Label)
	if r.onlyWrites {
		return terms
	}
	for c := range r.encoded(allChanges) {
		if c.op == Delete && !r.Expiry {
			terms.addDeleted(c.key)
		}
	}
	deletions, rest := r.requests()
	terms.addDeletions(deletions, !r.HasRequests && !r.Expiry)
	for key := range rest.unchanged {
		terms.addUnchanged(key)
	}
	return terms
}

// RequestsFor complements RevisionsOf with what leaves no trace in the history of some
// relationships. It returns, in ascending order, at least the revisions after known that:
//
//   - named one of their resources without effect,
//   - deleted by a filter that can match one of them, or by one of filters,
//   - deleted any relationship of one of their subjects other than a wildcard, unless by expiry, or
//   - did not record their requests.
//
// It reads no records. The caller must read those in (after, known], which is usually empty.
func (sn *Snapshot) RequestsFor(after Revision, relationships iter.Seq[engine.Relationship], filters []Filter) (revisions []Revision, known Revision) {
	wanted := map[term]bool{filterTerm(&Filter{}): true}
	for i := range filters {
		wanted[filterTerm(&filters[i])] = true
	}
	resource := ""
	for r := range relationships {
		if len(wanted) > maxWantedTerms {
			return nil, sn.rev
		}
		wanted[termOf(subjectSeed, r.Subject.ID)] = true
		if r.Resource.ID == resource {
			continue
		}
		resource = r.Resource.ID
		wanted[termOf(resourceSeed, resource)] = true
		for n := range min(len(resource), maxPrefixTerm) {
			wanted[termOf(prefixSeed, resource[:n+1])] = true
		}
	}
	return sn.db.requests.find(after, sn.rev, slices.Sorted(maps.Keys(wanted)))
}
