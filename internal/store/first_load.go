package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/schema"
)

// A first load has three steps, and none keeps the input in memory:
//
//  1. Add validates the input, and sorts its forward keys into runs.
//  2. Index merges them. Repeated keys meet there, so only now are the counts and the state hash
//     known, with which a dump begins. It sorts the reverse keys, and writes the log of tuples.
//  3. Fill merges each index into tables, and frees its runs before it begins the next.

// FirstLoadConfig describes what a FirstLoad takes.
type FirstLoadConfig struct {
	Dir   string // for temporary files, on the disk of the store
	Store Config

	// Either Schema is set, for its relationships, or TupleLog and Time, for tuples.
	Schema   *schema.Schema
	TupleLog string
	Time     time.Time

	// Convert is applied to each relationship first, in several goroutines. It may be nil.
	Convert func(engine.Relationship) (engine.Relationship, error)

	Create bool // a repetition is an *AlreadyExistsError; otherwise the last one counts
}

// FirstLoad is Sorted for the input of an import, which may repeat itself or consist of tuples.
// The caller must call Add, Index, Fill and Close, in this order.
type FirstLoad struct {
	FirstLoadConfig
	forward, reverse *spool.Sorter
	pages            spool.Spool // of the log of tuples, as records of appendSorted
	pagesHash        Hash

	batch  []engine.Relationship // being collected, while the one before it is added
	adding background
	lines  int64
	added  *state // has the counts and the hash of the distinct relationships
}

// firstLoadBatch is the number of relationships that all cores validate together.
const firstLoadBatch = 8 * sectionWorth

// NewFirstLoad returns an empty load.
func NewFirstLoad(c FirstLoadConfig) *FirstLoad {
	l := &FirstLoad{FirstLoadConfig: c, forward: newSorter(c.Dir), reverse: newSorter(c.Dir), added: newState()}
	l.forward.CheckSpace = l.checkSpace
	l.reverse.CheckSpace = l.checkSpace
	l.pages.Config = spool.Config{Dir: c.Dir, CheckSpace: l.checkSpace}
	return l
}

// Space returns how many bytes can still be written to the disk, and its size. Both are 0 if unknown.
func (l *FirstLoad) Space() (free, total uint64, err error) {
	if l.Store.Disk != nil {
		return l.Store.Disk(l.Dir)
	}
	return diskOf(l.Dir)
}

// checkSpace leaves as much free as Load does.
func (l *FirstLoad) checkSpace() error {
	need := cmp.Or(l.Store.MinFree, DefaultMinFree) / deletingNeeds
	free, total, err := l.Space()
	if err == nil && total > 0 && free < need {
		return &DiskFullError{Dir: l.Dir, Free: free, Need: need, Inodes: FewInodes(l.Dir, need)}
	}
	return err
}

// Add works in the background, so its error comes from a later Add or from Index: an *UpdateError,
// a *TupleError, a *DiskFullError, or that of Convert or the file system.
func (l *FirstLoad) Add(r engine.Relationship) error {
	l.lines++
	l.batch = append(l.batch, r)
	if len(l.batch) < firstLoadBatch {
		return nil
	}
	return l.endBatch()
}

// encodedSection has the forward records of a part of a batch.
type encodedSection struct {
	data []byte
	ends []int
	err  error
}

func (l *FirstLoad) endBatch() error {
	batch := l.batch
	l.batch = make([]engine.Relationship, 0, len(batch))
	return l.adding.start(func() error {
		for _, s := range sections(len(batch), func(from, to int) encodedSection { return l.encode(batch[from:to]) }) {
			if s.err != nil {
				return s.err
			}
			start := 0
			for _, end := range s.ends {
				if err := l.forward.Add(s.data[start:end]); err != nil {
					return err
				}
				start = end
			}
		}
		return nil
	})
}

func (l *FirstLoad) encode(all []engine.Relationship) encodedSection {
	size := 0
	for i := range all {
		size += 2 + keyLength(&all[i])
	}
	s := encodedSection{data: make([]byte, 0, size), ends: make([]int, len(all))}
	var key []byte
	for i := range all {
		value, err := l.validate(&all[i])
		if err != nil {
			return encodedSection{err: err}
		}
		key = forwardKey(key[:0], &all[i])
		s.data = appendSorted(s.data, key, value)
		s.ends[i] = len(s.data)
	}
	return s
}

// validate converts r in place, applies the rules of a transaction, and returns the stored value.
func (l *FirstLoad) validate(r *engine.Relationship) (value []byte, err error) {
	if l.Convert != nil {
		if *r, err = l.Convert(*r); err != nil {
			return nil, err
		}
	}
	if l.Schema != nil {
		u := Update{Op: Create, Relationship: *r}
		if value, err = checkUpdate(l.Schema, l.Schema, &u, updateRules{}); err != nil {
			return nil, &UpdateError{Update: u, Err: err}
		}
		return value, nil
	}
	u := TupleUpdate{Op: Create, Relationship: *r}
	if !u.wellFormed() {
		return nil, u.refuse(TupleMalformed)
	}
	var c change
	_, err = u.applyTo(&c, l.Time)
	return c.after, err
}

// eachDistinct visits the last entry of each key.
func (l *FirstLoad) eachDistinct(visit func(entry) error) error {
	var held []byte
	err := l.forward.Each(func(record []byte) (err error) {
		switch key := sortedEntry(record).key; {
		case held == nil:
		case !bytes.Equal(key, sortedEntry(held).key):
			err = visit(sortedEntry(held))
		case l.Create:
			r, err := splitForward(key)
			return cmp.Or[error](err, &AlreadyExistsError{Relationship: r})
		}
		held = append(held[:0], record...)
		return err
	})
	if err != nil || held == nil {
		return err
	}
	return visit(sortedEntry(held))
}

// Index ends the input. Its errors are an *AlreadyExistsError, a *ConstraintError, and those of Add and ctx.
func (l *FirstLoad) Index(ctx context.Context, progress func(done, total int64)) error {
	if err := cmp.Or(l.endBatch(), l.adding.wait()); err != nil {
		return err
	}
	l.batch = nil
	x := &indexer{FirstLoad: l, tally: tally{state: l.added}}
	x.constraints.Constraints = func(t *schema.Type) []*schema.Constraint { return t.Constraints }
	x.constraints.Violated = func(v engine.Violation) {
		x.violated = newConstraintError(v.Constraint, v.Resource, v.Subjects[:min(len(v.Subjects), maxExampleSubjects)])
	}
	x.pager.Page = x.addPage
	var done int64
	err := l.eachDistinct(func(e entry) error {
		done++
		if done%contextEvery == 0 {
			progress(done, l.lines)
			if err := ctx.Err(); err != nil {
				return err
			}
		}
		return x.add(e)
	})
	if err != nil {
		return err
	}
	x.tally.done()
	x.constraints.Done()
	return cmp.Or(x.violated, x.pager.Flush())
}

// Distinct returns the number of relationships without repetitions. It must follow Index.
func (l *FirstLoad) Distinct() int64 { return l.added.relationships() }

// indexer derives everything else from the forward index.
type indexer struct {
	*FirstLoad
	tally       tally
	constraints engine.ConstraintValidator
	violated    error
	pager       TuplePager
	lastPage    uint64
	key, record []byte // buffers
}

func (x *indexer) add(e entry) error {
	r, err := splitForward(e.key)
	if err == nil {
		r.Trait, err = decodeTrait(e.value)
	}
	if err != nil {
		return fmt.Errorf("reading sorted relationships: %w", err)
	}
	x.tally.count(KindOf(&r), 1)
	x.added.hash.add(e.key, e.value, 0)
	x.key = reverseKey(x.key[:0], &r)
	x.record = appendSorted(x.record[:0], x.key, e.value)
	if err := x.reverse.Add(x.record); err != nil {
		return err
	}
	if x.Schema == nil {
		return x.pager.Add(TupleUpdate{Op: Touch, Relationship: r, Time: x.Time})
	}
	if t := x.Schema.Type(r.Resource.Type); len(t.Constraints) > 0 {
		x.constraints.Add(t, r)
	}
	return x.violated
}

func (x *indexer) addPage(value []byte) error {
	x.lastPage++
	key := documentKey(recordKey(x.TupleLog, x.lastPage))
	x.pagesHash.add(key, value, byte(ClassOpen))
	return x.pages.Add(appendSorted(nil, key, value))
}

// Fill is Store.Fill for a store that has the schema, and no relationships, tuples or counters.
// It frees the temporary files, so it cannot be repeated.
func (l *FirstLoad) Fill(ctx context.Context, s *Store, progress func(done, total int64)) error {
	after, err := l.stateAfter(s)
	if err != nil {
		return err
	}
	var done int64
	total := 2 * after.relationships()
	counted := func(write func(entry) error, e entry) error {
		done++
		if done%contextEvery == 0 {
			progress(done, total)
		}
		return write(e)
	}
	writePages := func(write func(entry) error) error {
		defer func() { _ = l.pages.Close() }() // its content is no longer needed
		return l.pages.Each(func(record []byte) error {
			e := sortedEntry(record)
			e.mark = byte(ClassOpen)
			return write(e)
		})
	}
	writeForward := func(write func(entry) error) error {
		defer func() { _ = l.forward.Close() }() // its content is no longer needed
		return l.eachDistinct(func(e entry) error { return counted(write, e) })
	}
	writeReverse := func(write func(entry) error) error {
		return l.reverse.Each(func(record []byte) error { return counted(write, sortedEntry(record)) })
	}
	return s.rewriteHead(ctx, after, &l.added.hash, []insertion{
		{documentKey(l.TupleLog + "/"), writePages},
		{[]byte{tableForward}, writeForward},
		{[]byte{tableReverse}, writeReverse},
	})
}

func (l *FirstLoad) stateAfter(s *Store) (*state, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.finishWriting(); err != nil {
		return nil, err
	}
	if len(s.state.counts)+len(s.state.counters) > 0 {
		return nil, errors.New("a first load requires a store without relationships, tuples and counters")
	}
	if l.Schema != nil {
		stored, _, err := s.db().schemas.at(s.state.head)
		if err != nil {
			return nil, err
		}
		if stored.Source() != l.Schema.Source() {
			return nil, errors.New("a first load requires a store with the schema that has validated it")
		}
	}
	after := *s.state
	after.floor = after.head
	after.counts = maps.Clone(l.added.counts)
	after.hash.join(l.added.hash)
	after.hash.join(l.pagesHash)
	return &after, nil
}

// Close removes the temporary files.
func (l *FirstLoad) Close() error {
	_ = l.adding.wait() // Add or Index returns that error
	return errors.Join(l.forward.Close(), l.reverse.Close(), l.pages.Close())
}
