package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/cpushare"
	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
)

// Badger verifies a table's checksums only when it opens the table, and a compaction gives damaged
// data new ones. So whatever reads all data sums it up, and compares the result with the state hash.
//
// Invariants:
//
//   - A backup, a dump, an image, a graph or a copy of damaged data is never completed.
//   - Only a mismatch, a malformed entry or a wrong checksum counts as damage. A full disk, a
//     cancellation, a failed writer or a stopped database does not, because damage takes the node
//     out of service.

// contents sums up the entries of one revision.
type contents struct {
	hash Hash // without the schema

	// The state hash does not cover the reverse index, so that is compared with the forward one.
	// These sums use a faster hash function.
	forward, reverse indexSum
	withoutReverse   bool // the reverse index is not read
	forwardHashed    bool // hash already includes the forward index

	schema   []byte   // the newest
	schemaAt Revision // the revision that wrote it
	last     []byte   // the key of the last version
	buf      []byte
}

type indexSum struct {
	entries int64
	sum     uint64
}

var indexSeed = maphash.MakeSeed()

func (s *indexSum) add(entry []byte) {
	s.entries++
	s.sum += maphash.Bytes(indexSeed, entry)
}

// add takes the entries of each table in ascending order.
func (c *contents) add(key, value []byte, mark byte) error {
	switch key[0] {
	case tableForward:
		if !c.forwardHashed {
			c.hash.add(key, value, 0)
		}
		c.buf = append(append(c.buf[:0], key...), value...)
		c.forward.add(c.buf)
	case tableReverse:
		var ok bool
		if c.buf, ok = forwardKeyOf(c.buf[:0], key); !ok {
			return errKey
		}
		c.buf = append(c.buf, value...)
		c.reverse.add(c.buf)
	case tableDocuments:
		c.hash.add(key, value, mark)
	case tableSchemas:
		_, rev, _, err := splitChunk(key)
		if err != nil {
			return err
		}
		if rev != c.schemaAt {
			c.schema = c.schema[:0]
			c.schemaAt = rev
		}
		c.schema = append(c.schema, value...)
	}
	return nil
}

// addVersion takes versions in the order of view.versions, and adds the newest of each key.
func (c *contents) addVersion(v *version) error {
	if bytes.Equal(v.key, c.last) {
		return nil
	}
	c.last = append(c.last[:0], v.key...)
	if v.remove {
		return nil
	}
	return c.add(v.key, v.value, v.mark)
}

func (c *contents) stateHash() Hash {
	hash := c.hash
	if c.schemaAt > 0 {
		hash.add([]byte{tableSchemas}, c.schema, 0)
	}
	return hash
}

// compare returns a *CorruptError unless the view's revision has these contents.
func (v view) compare(c *contents) error {
	want, recorded, err := v.recordedHash()
	switch got := c.stateHash(); {
	case err != nil:
		return v.diagnose(err)
	case recorded && got != want:
		return v.damaged(fmt.Sprintf("the state hash of revision %d is %s, recomputed it is %s", v.revision(), want, got))
	case !c.withoutReverse && c.forward != c.reverse:
		return v.damaged(fmt.Sprintf("the reverse index holds %d relationships and the forward index %d, or they differ", c.reverse.entries, c.forward.entries))
	}
	return v.fault()
}

// recordedHash returns the state hash of the view's revision. A store that was loaded from an image
// has no record of it.
func (v view) recordedHash() (_ Hash, recorded bool, err error) {
	defer recoverRead(&err)
	rev, err := v.newest(tableChanges)
	if err != nil || rev == 0 {
		return Hash{}, false, err
	}
	first, _, err := v.get(chunkKey(tableChanges, rev, 0))
	if err != nil {
		return Hash{}, false, err
	}
	d := newDecoder(first.value)
	point, _, _ := d.recordStart(rev)
	return point.Hash, true, d.Err
}

// damaged reports damage, and returns it as a *CorruptError. What a stopped database lacks is
// restored at the next start, and a replaced one no longer matters.
func (v view) damaged(fault string) error {
	if err := v.fault(); err != nil {
		return err
	}
	c := v.backend.config
	if c.Damaged != nil && !v.backend.retired.Load() {
		c.Damaged(fault)
	}
	return &CorruptError{Dir: c.Dir, Msg: fault}
}

// diagnose handles an error or panic of a read. It may be a bug of ours, so it is damage only if
// a checksum confirms that.
func (v view) diagnose(err error) error {
	if err == nil || v.fault() != nil {
		return cmp.Or(v.fault(), err)
	}
	return cmp.Or(v.checkBlocks(func(int) error { return nil }), err)
}

// checkBlocks verifies the checksums of all tables, which also cover the history.
func (v view) checkBlocks(rest func(read int) error) error {
	err := v.backend.checkBlocks(rest)
	if damage, ok := errors.AsType[*badgerguard.DamagedError](err); ok {
		return v.damaged("a checksum is wrong: " + damage.Error())
	}
	return err
}

// readPanic is a panic of Badger, which some kinds of damage cause.
type readPanic struct{ value any }

func (p *readPanic) Error() string {
	return fmt.Sprintf("reading panicked: %.300v; run `pemba node verify`", p.value)
}

// recoverRead keeps background work from ending the process.
func recoverRead(err *error) {
	if p := recover(); p != nil {
		*err = &readPanic{p}
	}
}

// checkedVersions is versions, but fails at the end unless the newest versions match the state hash.
func (v view) checkedVersions(floor func() Revision, visit func(*version) error) error {
	var sum contents
	var stopped error // not by the read
	n := 0
	err := func() (err error) {
		defer recoverRead(&err)
		return v.versions(floor, func(next *version) error {
			n++
			if n%contextEvery == 0 {
				cpushare.Yield()
			}
			if err := sum.addVersion(next); err != nil {
				stopped = v.damaged(fmt.Sprintf("the entry %.200q is malformed", next.key))
			} else {
				stopped = visit(next)
			}
			return stopped
		})
	}()
	if stopped != nil {
		return stopped
	}
	if err != nil {
		return v.diagnose(err)
	}
	return v.compare(&sum)
}

// entryVisitor is called with an entry that is valid until it returns. Its error means that the
// entry is malformed.
type entryVisitor func(key, value []byte, mark byte) error

// scanTable visits the entries of a table in stretches. After each, it calls pause with the bytes
// read, while it keeps no file open.
func (v view) scanTable(table byte, visit entryVisitor, pause func(bytes int) error) error {
	for from := []byte{table}; from != nil; {
		next, read, err := v.scanStretch(from, visit)
		if _, corrupt := errors.AsType[*CorruptError](err); !corrupt {
			err = v.diagnose(err)
		}
		if err != nil {
			return err
		}
		if err := pause(read); err != nil {
			return err
		}
		from = next
	}
	return nil
}

// scanStretch returns the key at which the next stretch begins, or nil.
func (v view) scanStretch(from []byte, visit entryVisitor) (next []byte, read int, err error) {
	defer recoverRead(&err)
	s, err := v.scan(from[:1])
	if err != nil {
		return nil, 0, err
	}
	defer s.close()
	keys := 0
	for s.seek(from); s.valid(); s.next() {
		if keys == stretchKeys || read > stretchBytes {
			return bytes.Clone(s.key()), read, nil
		}
		value, err := s.value()
		if err != nil {
			return nil, read, err
		}
		if err := visit(s.key(), value, s.mark()); err != nil {
			return nil, read, v.damaged(fmt.Sprintf("the entry %.200q is malformed: %v", s.key(), err))
		}
		keys++
		read += len(s.key()) + len(value)
	}
	return nil, read, nil
}

// finishContents adds the documents and the schema to the relationships of a scan, and compares all.
func (v view) finishContents(sum *contents, pause func(bytes int) error) error {
	for _, table := range []byte{tableDocuments, tableSchemas} {
		if err := v.scanTable(table, sum.add, pause); err != nil {
			return err
		}
	}
	return v.compare(sum)
}

// checkContents reads everything at the view's revision, and returns a *CorruptError unless it
// matches the state hash.
func (v view) checkContents(pause func(bytes int) error) error {
	var sum contents
	for _, table := range []byte{tableForward, tableReverse} {
		if err := v.scanTable(table, sum.add, pause); err != nil {
			return err
		}
	}
	return v.finishContents(&sum, pause)
}

// errStopped ends a scan whose caller has left its loop.
var errStopped = errors.New("the caller has stopped reading")

// CheckedRelationships yields what Relationships yields without a filter. It also reads everything
// else that a backup contains, and ends with a *CorruptError unless all matches the state hash.
func (sn *Snapshot) CheckedRelationships(ctx context.Context) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		sum := contents{withoutReverse: true}
		var batch []engine.Relationship
		collect := func(key, value []byte, mark byte) error {
			r, err := splitForward(key)
			if err == nil && !inNamespace(r.Resource.Type) {
				r.Trait, err = decodeTrait(value)
				batch = append(batch, r)
			}
			return cmp.Or(err, sum.add(key, value, mark))
		}
		flush := func(int) error {
			for _, r := range batch {
				if !yield(r, nil) {
					return errStopped
				}
			}
			batch = batch[:0]
			return ctx.Err()
		}
		err := sn.usable()
		if err == nil {
			err = sn.view.scanTable(tableForward, collect, flush)
		}
		if err == nil {
			err = sn.view.finishContents(&sum, flush)
		}
		if err != nil && err != errStopped {
			yield(engine.Relationship{}, err)
		}
	}
}
