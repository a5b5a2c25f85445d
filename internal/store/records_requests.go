package store

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
)

// Requests is what a transaction asked for besides its changes. An undo must not reverse a
// revocation just because it had no effect at the time.
type Requests struct {
	Recorded  bool // false without Transaction.KeepRevocations
	Deletions []Deletion

	unchanged []byte // forward keys with prefix compression; only an undo decodes them
}

// Deletion is a request to delete all that a filter matches.
type Deletion struct {
	Filter Filter // with its Namespace
	More   bool   // a later transaction continues it
}

// recordedRequests is the flag of a record whose requests, if any, follow its documents.
const recordedRequests = 4

// onlyWrites is the flag of a record without deletes and without ineffective requests, which the
// request index need not read. It is a hint, which older releases neither set nor read.
const onlyWrites = 8

func (r *Requests) onlyWrites(changes []*change) bool {
	deletes := slices.ContainsFunc(changes, func(c *change) bool { return !c.has })
	return r.Recorded && !deletes && len(r.Deletions) == 0 && len(r.unchanged) == 0
}

// compressedKey reads the key that follows last, and reuses its memory.
func (d *decoder) compressedKey(last []byte) []byte {
	shared := d.Uvarint()
	suffix := d.Bytes()
	d.require(shared <= uint64(len(last)))
	if d.Err != nil {
		return last
	}
	return append(last[:shared], suffix...)
}

func (r *Requests) append(buf []byte) []byte {
	if len(r.Deletions)+len(r.unchanged) == 0 {
		return buf
	}
	buf = binary.AppendUvarint(buf, uint64(len(r.Deletions)))
	for _, d := range r.Deletions {
		buf = append(appendString(d.Filter.append(buf), string(d.Filter.Namespace)), flags(d.More))
	}
	return append(buf, r.unchanged...)
}

func (d *decoder) deletion() Deletion {
	f := d.filter()
	f.Namespace = Namespace(d.String())
	return Deletion{f, d.Byte() != 0}
}

func (v *validator) recordRequests() error {
	r := &v.record.Requests
	r.Recorded = v.tx.KeepRevocations
	if !r.Recorded {
		return nil
	}
	for _, d := range v.tx.Deletes {
		r.Deletions = append(r.Deletions, Deletion{d.Filter, d.Partial && v.outcome.More})
	}
	r.Deletions = append(r.Deletions, v.tx.PartOf...)
	for _, d := range r.Deletions { // a revocation counts under both names of a move
		for _, alias := range v.recorded.FilterAliases(d.Filter) {
			r.Deletions = append(r.Deletions, Deletion{alias, d.More})
		}
	}
	var last []byte
	add := func(key []byte) {
		shared := sharedLength(last, key)
		r.unchanged = appendBytes(binary.AppendUvarint(r.unchanged, uint64(shared)), key[shared:])
		last = key
	}
	changes := v.changes // a subsequence of v.named
	for _, c := range v.named {
		if len(changes) > 0 && changes[0] == c {
			changes = changes[1:]
		} else {
			add(c.key)
		}
		for _, alias := range v.recorded.Aliases(c.Relationship) {
			if key := forwardKey(nil, &alias); v.change(key) == nil {
				add(key)
			}
		}
	}
	return nil
}

// The work that Transaction.UnnamedSince may take, in keys. All members must agree on these
// values, so they must not change.
const (
	maxUnnamedWork = 2_000_000
	workPerRecord  = 40
)

// OvertakenError refuses a transaction with UnnamedSince. It may be planned again.
type OvertakenError struct{ Since Revision }

func (e *OvertakenError) Error() string {
	return fmt.Sprintf("writes after revision %d may have named the same relationships; try again", e.Since)
}

// unnamed reads only records above the floor of the log, which no member has pruned.
func (v *validator) unnamed() error {
	since := v.tx.UnnamedSince
	if since == 0 || since >= v.record.Previous {
		return nil
	}
	overtaken := error(&OvertakenError{since})
	if floor, err := v.view.floor(); err != nil || since < floor {
		return cmp.Or(err, overtaken)
	}
	search := newNameSearch(v.tx)
	for r, err := range v.view.records(since, v.record.Previous) {
		if err == nil {
			search.read(r)
			err = r.err
		}
		if err != nil || r.Previous > since { // a refusal would let this member diverge
			return &StorageError{Op: "reading", Err: cmp.Or(err, fmt.Errorf("the record after revision %d is missing", since))}
		}
		since = r.Revision
		if search.ended() {
			return overtaken
		}
	}
	return v.view.fault()
}

// nameSearch looks for the relationships of a transaction in records.
type nameSearch struct {
	keys    map[string]bool
	index   FilterIndex
	matches Selector // of Transaction.UnchangedMatches
	work    int
	found   bool
}

func newNameSearch(tx *Transaction) *nameSearch {
	s := &nameSearch{keys: make(map[string]bool, len(tx.Updates)+len(tx.Tuples)), matches: Select(tx.UnchangedMatches...)}
	for i := range tx.Updates {
		s.index.Add(&tx.Updates[i].Relationship)
	}
	for i := range tx.Tuples {
		s.index.Add(&tx.Tuples[i].Relationship)
	}
	var key []byte
	for _, r := range s.index.all {
		key = forwardKey(key[:0], r)
		s.keys[string(key)] = true
	}
	return s
}

func (s *nameSearch) ended() bool { return s.found || s.work > maxUnnamedWork }

func (s *nameSearch) read(record *RecordReader) {
	visit := func(key []byte) {
		s.work++
		s.found = s.found || s.keys[string(key)]
	}
	s.work += workPerRecord
	for c := range record.encoded(allChanges) {
		visit(c.key)
		s.found = s.found || (!record.Expiry && s.matches.matches(c.key))
	}
	for range record.Documents("") {
		s.work++
	}
	deletions, rest := record.requests()
	for key := range rest.unchanged {
		visit(key)
	}
	for _, d := range deletions {
		s.work++
		if s.ended() {
			return
		}
		for _, r := range s.index.Candidates(&d.Filter) {
			s.work++
			s.found = s.found || d.Filter.Matches(r)
		}
	}
}

// FilterIndex matches many filters against relationships in memory. It is built on first use.
type FilterIndex struct {
	all     []*engine.Relationship
	indexed int
	byName  map[string][]*engine.Relationship
}

// Add adds a relationship, which must not change afterwards.
func (x *FilterIndex) Add(r *engine.Relationship) { x.all = append(x.all, r) }

// Candidates returns a superset of what a filter matches, possibly with duplicates.
func (x *FilterIndex) Candidates(f *Filter) []*engine.Relationship {
	if x.byName == nil {
		x.byName = map[string][]*engine.Relationship{}
	}
	for ; x.indexed < len(x.all); x.indexed++ {
		r := x.all[x.indexed]
		for _, name := range []string{r.Resource.Type, r.Resource.ID, r.Relation, r.Subject.ID} {
			x.byName[name] = append(x.byName[name], r)
		}
	}
	fewest := x.all
	for _, name := range []string{f.ResourceType, f.ResourceID, f.Relation, cmp.Or(f.Subject, &SubjectFilter{}).ID} {
		if list := x.byName[name]; name != "" && len(list) < len(fewest) {
			fewest = list
		}
	}
	return fewest
}
