package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
)

// Verify checks what is stored: it recomputes from the relationships at the head
// what follows from them (the reverse index, the counts and counters, the state hash,
// the graph, and the hints in verify_hints.go), and
// checks the checksums of the files, that every value can be read, and that the
// records of changes are complete. It returns a *CorruptError that says what
// differs. Transactions continue meanwhile.
//
// progress, if not nil, is called at intervals with the number of keys that are
// done, and an estimate of their total.
func (s *Store) Verify(ctx context.Context, progress func(done, total int64)) error {
	_, err := s.VerifyWith(ctx, VerifyOptions{Progress: progress})
	return err
}

// VerifyOptions are the options of a verification. The zero value uses one
// processor and does not pause.
type VerifyOptions struct {
	Progress func(done, total int64) // as for Verify; may be nil

	// Rest is called every few milliseconds of work, with the bytes that were read
	// since the last call. It may take any time, because no scan keeps files open
	// then. Its error ends the verification. It may be nil.
	Rest func(ctx context.Context, read int64) error

	// Fault is called with the first fault as soon as it is certain. The error at
	// the end names more faults with examples, which may take minutes to find. It
	// may be nil.
	Fault func(string)
}

// Verified is the result of a successful verification.
type Verified struct {
	Revision      Revision
	Hash          Hash // recomputed
	Relationships int64
}

// ErrReplaced means that a Load replaced the database during its verification, so
// the result would be about data that no longer exists.
var ErrReplaced = errors.New("the database was replaced during verification")

// VerifyWith is Verify with options, so that it can run beside callers without
// their noticing. Its memory does not depend on how much is stored.
func (s *Store) VerifyWith(ctx context.Context, o VerifyOptions) (Verified, error) {
	v, err := s.newVerifier(ctx, o)
	if err != nil {
		return Verified{}, err
	}
	defer v.sn.Close()
	for _, step := range []func() error{v.blocks, v.documents, v.schema, v.forward, v.compare, v.reverse, v.chains, v.records, v.graph, v.hints} {
		if err := v.try(step); err != nil {
			return Verified{}, fmt.Errorf("verifying the store: %w", err)
		}
	}
	if err := v.sn.view.fault(); err != nil {
		return Verified{}, fmt.Errorf("verifying the store: %w", err)
	}
	if len(v.faults) > 0 {
		return Verified{}, s.corrupt(strings.Join(v.faults, "; "), nil)
	}
	return Verified{Revision: v.want.head, Hash: v.got.hash, Relationships: v.got.relationships()}, nil
}

// sums is the number of parts in which the two indexes are compared, so that a
// difference only has to be searched for in a few of them.
const sums = 1 << 12

type verifier struct {
	ctx     context.Context
	options VerifyOptions
	sn      *Snapshot
	floor   Revision // the oldest revision with a record
	want    state    // as kept by the transactions
	got     state    // as recomputed

	forwards, reverses [sums]Hash // of the two indexes, both with forward keys
	done, read         int64      // keys; bytes since the last rest
	faults             []string
}

func (s *Store) newVerifier(ctx context.Context, o VerifyOptions) (*verifier, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.finishWriting(); err != nil {
		return nil, err
	}
	sn, err := s.Snapshot(0)
	if err != nil {
		return nil, err
	}
	v := &verifier{ctx: ctx, options: o, sn: sn, floor: sn.db.readers.oldest(), want: *s.state, got: *newState()}
	v.want.counts = maps.Clone(s.state.counts)
	v.want.chains = maps.Clone(s.state.chains)
	v.want.counters = map[string]*Counter{}
	for name, c := range s.state.counters {
		known, anew := *c, *c
		anew.Count = 0
		v.want.counters[name] = &known
		v.got.counters[name] = &anew
	}
	return v, nil
}

// fault records a fault, unless there are many. If a compaction has failed, missing
// data will be restored at the next start, so it is not a fault.
func (v *verifier) fault(format string, args ...any) {
	if v.sn.view.fault() != nil {
		return // rest returns the error
	}
	if len(v.faults) == 0 && v.options.Fault != nil {
		v.options.Fault(fmt.Sprintf(format, args...))
	}
	if len(v.faults) < maxExamples {
		v.faults = append(v.faults, fmt.Sprintf(format, args...))
	}
}

// try runs a step. Badger panics at some kinds of damage. A panic is a fault only
// if a checksum confirms it; otherwise it is an error, because it may be a bug of
// ours.
func (v *verifier) try(step func() error) (err error) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		err = fmt.Errorf("reading panicked: %.300v", p)
		if damage := (*badgerguard.DamagedError)(nil); errors.As(v.sn.db.backend.checkBlocks(v.steps), &damage) {
			v.fault("a checksum is wrong: %v", damage)
			err = nil
		}
	}()
	return step()
}

// rest lets others work. After a fault it does not, so that the result comes soon, nor after
// Compact, because it keeps the old database on the disk.
func (v *verifier) rest() error {
	if v.options.Progress != nil {
		v.options.Progress(v.done, max(v.done, 2*v.want.relationships()))
	}
	if err := v.sn.view.fault(); err != nil {
		return err
	}
	if v.sn.db.store.db().loads != v.sn.db.loads {
		return ErrReplaced
	}
	read := v.read
	v.read = 0
	if v.options.Rest == nil || len(v.faults) > 0 || v.sn.db.store.db() != v.sn.db {
		return v.ctx.Err()
	}
	return errors.Join(v.options.Rest(v.ctx, read), v.ctx.Err())
}

// The work between two rests: a number of keys, or of bytes from the files.
const (
	stretchKeys  = 2_000
	stretchBytes = 1 << 20
)

// steps counts bytes that were read from a file.
func (v *verifier) steps(read int) error {
	v.read += int64(read)
	if v.read < stretchBytes {
		return nil
	}
	return v.rest()
}

func (v *verifier) blocks() error {
	err := v.sn.db.backend.checkBlocks(v.steps)
	if damage := (*badgerguard.DamagedError)(nil); errors.As(err, &damage) {
		v.fault("a checksum is wrong: %v", err)
		return nil
	}
	return err
}

// each visits every key with a prefix, until visit returns false.
func (v *verifier) each(prefix []byte, visit func(key, value []byte, s *scan) bool) error {
	var from []byte
	for {
		next := v.stretch(prefix, from, visit)
		if err := v.rest(); err != nil || next == nil {
			return err
		}
		from = next
	}
}

// stretch visits some keys, starting at from, and returns the next one, nil if
// there is none.
func (v *verifier) stretch(prefix, from []byte, visit func(key, value []byte, s *scan) bool) []byte {
	s, err := v.sn.view.scan(prefix)
	if err != nil {
		return nil // the database has stopped, which the verification reports
	}
	defer s.close()
	s.seek(from)
	for n := 0; s.valid(); s.next() {
		n++
		if n > stretchKeys || v.read > stretchBytes {
			return bytes.Clone(s.key())
		}
		value, err := s.value()
		if err != nil {
			v.fault("the value of %q cannot be read: %v", s.key(), err)
			continue
		}
		v.done++
		v.read += int64(len(s.key()) + len(value))
		if !visit(s.key(), value, s) {
			return nil
		}
	}
	return nil
}

func (v *verifier) forward() error {
	return v.each([]byte{tableForward}, func(key, value []byte, _ *scan) bool {
		r, err := splitForward(key)
		if err != nil {
			v.fault("relationship key %q is malformed", key)
			return true
		}
		if r.Trait, err = decodeTrait(value); err != nil {
			v.fault("relationship %s has a malformed trait", r)
			return true
		}
		v.got.hash.add(key, value, 0)
		addPart(&v.forwards, key, value)
		v.got.count(KindOf(&r), 1)
		for _, c := range v.got.counters {
			if c.Filter.Matches(&r) {
				c.Count++
			}
		}
		return true
	})
}

// addPart adds a relationship to its part.
func addPart(parts *[sums]Hash, key, value []byte) {
	d := digest(key, value, 0)
	parts[d[0]%sums].join(d)
}

func (v *verifier) reverse() error {
	var buf []byte
	n := int64(0)
	err := v.each([]byte{tableReverse}, func(key, value []byte, _ *scan) bool {
		r, err := splitReverse(key)
		if err != nil {
			v.fault("reverse key %q is malformed", key)
			return true
		}
		n++
		buf = forwardKey(buf[:0], &r)
		addPart(&v.reverses, buf, value)
		return true
	})
	if err != nil {
		return err
	}
	if n != v.got.relationships() || v.reverses != v.forwards {
		v.fault("the reverse index holds %d relationships and the forward index %d, or they differ", n, v.got.relationships())
		return v.difference()
	}
	return nil
}

// difference finds a relationship that is not the same in both indexes.
func (v *verifier) difference() error {
	for _, index := range []struct {
		table       byte
		split       func([]byte) (engine.Relationship, error)
		other       func([]byte, *engine.Relationship) []byte
		here, there string
	}{
		{tableForward, splitForward, reverseKey, "forward", "reverse"},
		{tableReverse, splitReverse, forwardKey, "reverse", "forward"},
	} {
		found := false
		err := v.each([]byte{index.table}, func(key, value []byte, _ *scan) bool {
			r, err := index.split(key)
			if err != nil {
				return true
			}
			if at := digest(forwardKey(nil, &r), value, 0)[0] % sums; v.forwards[at] == v.reverses[at] {
				return true
			}
			there, ok, err := v.sn.view.get(index.other(nil, &r))
			if err == nil && (!ok || !bytes.Equal(there.value, value)) {
				v.fault("%s is in the %s index, but missing or different in the %s one", r, index.here, index.there)
				found = true
			}
			return !found
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (v *verifier) documents() error {
	return v.each([]byte{tableDocuments}, func(key, value []byte, s *scan) bool {
		v.got.hash.add(key, value, s.mark())
		if _, chained := splitMark(s.mark()); chained {
			name, err := splitDocument(key)
			if _, known := v.want.chains[chainOf(name)]; err != nil || !known {
				v.fault("document %q is a record of a chain that does not exist", name)
			}
		}
		return true
	})
}

// schema compares the newest schema in memory, which checks use, with the stored
// one. Older ones are compiled when they are read.
func (v *verifier) schema() error {
	current, written, err := v.sn.SchemaRevision()
	if errors.Is(err, ErrNoSchema) {
		return nil
	}
	if err != nil {
		v.fault("%v", err)
		return nil
	}
	text, ok, err := v.sn.SchemaText(written)
	if err != nil || !ok || text != current.Source() {
		v.fault("the stored schema of revision %d differs from the active schema", written)
	}
	v.got.hash.add([]byte{tableSchemas}, []byte(text), 0)
	return nil
}

// stretchRecords is the number of records between two rests. It is small because a
// record may have many relationships.
const stretchRecords = 64

func (v *verifier) records() error {
	var last *RecordReader
	n := 0
	for r, err := range v.sn.view.records(v.floor, v.want.head) {
		if err == nil {
			err = r.verify()
		}
		if err != nil {
			v.fault("%v", err)
			return nil
		}
		if last != nil && r.Previous != last.Revision {
			v.fault("the record of revision %d follows %d, but the one before it is %d", r.Revision, r.Previous, last.Revision)
		}
		last = r
		v.read += int64(recordSize * (1 + r.Len))
		n++
		if n%stretchRecords == 0 || r.Revision == v.want.head {
			if err := v.rest(); err != nil {
				return err
			}
		}
	}
	if last != nil && (last.Revision != v.want.head || last.Hash != v.want.hash || last.Time.UnixMilli() != v.want.time) {
		v.fault("the newest record is of revision %d with state hash %s, and the head is %d with %s", last.Revision, last.Hash, v.want.head, v.want.hash)
	}
	return nil
}

// recordSize is roughly the size of a record, and of each change in it, in bytes.
const recordSize = 100

// compare compares the recomputed state with the one that the transactions kept.
func (v *verifier) compare() error {
	if v.got.hash != v.want.hash {
		v.fault("the state hash of revision %d is %s, recomputed it is %s", v.want.head, v.want.hash, v.got.hash)
	}
	for _, k := range slices.SortedFunc(maps.Keys(v.want.counts), Kind.Compare) {
		if v.got.counts[k] != v.want.counts[k] {
			v.fault("%s is counted %d times and stored %d times", k, v.want.counts[k], v.got.counts[k])
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(v.got.counts), Kind.Compare) {
		if _, ok := v.want.counts[k]; !ok {
			v.fault("%s is not counted and stored %d times", k, v.got.counts[k])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(v.want.counters)) {
		if want, got := v.want.counters[name].Count, v.got.counters[name].Count; want != got {
			v.fault("the counter %q has the value %d, but matches %d relationships", name, want, got)
		}
	}
	return nil
}
