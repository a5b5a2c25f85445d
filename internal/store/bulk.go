package store

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/ristretto/v2/z"
	"google.golang.org/protobuf/encoding/protowire"
)

// version is a version of a key.
type version struct {
	entry
	rev Revision
}

// versions visits every version of every key that readers can see at revisions from
// floor to the view's: keys in order, the newest version of each first. The
// argument of visit is valid until it returns.
func (v view) versions(floor func() Revision, visit func(*version) error) error {
	s, err := v.scanVersions(nil)
	if err != nil {
		return err
	}
	defer s.close()
	// From here on the scan sees a fixed set of versions, so a floor that rises
	// later does not matter.
	oldest := floor()
	var last version // the last version that was visited, or skipped because no reader can see it
	for s.seek(nil); s.valid(); s.next() {
		rev := s.version()
		if bytes.Equal(s.key(), last.key) && (last.rev <= oldest || last.rev == rev) {
			continue
		}
		value, err := s.value()
		if err != nil {
			return err
		}
		last.key = append(last.key[:0], s.key()...)
		last.rev = rev
		last.value = value
		last.mark = s.mark()
		last.remove = s.removed()
		if last.remove && rev <= oldest {
			continue
		}
		if err := visit(&last); err != nil {
			return err
		}
	}
	return v.fault()
}

// Tables of the last level are 32 times this size, and up to 16 of them are in
// memory while they are written.
const bulkTableSize = 512 << 10

// bulk fills a new database with versions, in the order of view.versions.
type bulk struct {
	backend *backend
	stream  *badger.StreamWriter
	buffer  *z.Buffer  // being filled
	other   *z.Buffer  // being written meanwhile
	writing background // writes other
	kv      []byte

	mayOverflow bool
	history     keyHistory
}

const bulkBuffer = 1 << 20

// badgerDeleted is Badger's mark of a version that removes its key.
const badgerDeleted = 1

// newBulk creates a database that openBackend can open afterwards.
func newBulk(dir string, c *Config) (*bulk, error) {
	tableSize := int64(bulkTableSize)
	if c.MemoryLimit > 0 {
		tableSize = tableSize * c.memTable / memTableSize
	}
	b, err := openWith(backendOptions(dir, c.memTable).WithBaseTableSize(tableSize), c)
	if err != nil {
		return nil, err
	}
	w := &bulk{backend: b, stream: b.db.NewStreamWriter(), mayOverflow: c.upgrade.isAllowed()}
	w.buffer = z.NewBuffer(bulkBuffer, "bulk")
	w.other = z.NewBuffer(bulkBuffer, "bulk")
	if err := w.stream.Prepare(); err != nil {
		return nil, w.cancel(err)
	}
	return w, nil
}

// add writes the next version. They must be in order, because otherwise Badger ends
// the process.
func (w *bulk) add(v *version) error {
	if !w.mayOverflow {
		return w.write(v)
	}
	h := &w.history
	if !bytes.Equal(v.key, h.key) {
		if err := w.endKey(); err != nil {
			return err
		}
		h.key = append(h.key[:0], v.key...)
		h.size = 0
	}
	if !isRewritable(v.key) {
		return w.write(v)
	}
	h.add(v)
	if !w.overflows() {
		return nil
	}
	return w.writeHistory()
}

// keyHistory holds back the versions of a key until it is known whether they overflow.
type keyHistory struct {
	key     []byte
	size    int64 // of all versions so far
	oldest  Revision
	pending []version
	values  []byte // of pending
}

func (h *keyHistory) add(v *version) {
	h.size += v.size()
	h.oldest = v.rev
	h.values = append(h.values, v.value...)
	held := *v
	held.key = h.key
	held.value = h.values[len(h.values)-len(v.value):]
	h.pending = append(h.pending, held)
}

func (w *bulk) overflows() bool { return w.history.size > w.backend.config.Thresholds.KeyHistoryBytes }

func (w *bulk) writeHistory() error {
	h := &w.history
	for i := range h.pending {
		v := &h.pending[i]
		if w.overflows() {
			v.entry = overflowEntry(v.entry, v.rev)
		}
		if err := w.write(v); err != nil {
			return err
		}
	}
	h.pending = h.pending[:0]
	h.values = h.values[:0]
	return nil
}

// endKey follows the last version of a key.
func (w *bulk) endKey() error {
	if !w.overflows() {
		return w.writeHistory()
	}
	h := &w.history
	for _, e := range markerEntries(h.key) {
		if err := w.write(&version{entry: e, rev: h.oldest}); err != nil {
			return err
		}
	}
	w.backend.overflows.add(h.key, h.oldest)
	return w.backend.config.upgrade.record()
}

// write writes a version as it is stored.
func (w *bulk) write(v *version) error {
	w.kv = appendKV(w.kv[:0], v)
	w.buffer.WriteSlice(w.kv)
	if w.buffer.LenNoPadding() < bulkBuffer {
		return nil
	}
	return w.send()
}

// appendKV encodes a version as Badger's message pb.KV. badger.KVToBuffer, which does the
// same, took a third of the time of a load.
func appendKV(buf []byte, v *version) []byte {
	const key, value, userMeta, revision, meta, stream = 1, 2, 3, 4, 6, 10
	field := func(number protowire.Number, data ...byte) {
		buf = protowire.AppendBytes(protowire.AppendTag(buf, number, protowire.BytesType), data)
	}
	field(key, v.key...)
	if len(v.value) > 0 {
		field(value, v.value...)
	}
	if v.mark != 0 {
		field(userMeta, v.mark)
	}
	if v.remove {
		field(meta, badgerDeleted)
	}
	if table := v.key[0]; table >= tableOverflowed { // only the keys of one stream must be in order
		buf = protowire.AppendVarint(protowire.AppendTag(buf, stream, protowire.VarintType), uint64(table))
	}
	return protowire.AppendVarint(protowire.AppendTag(buf, revision, protowire.VarintType), uint64(v.rev))
}

// send starts to write the buffer, once the one before it is written.
func (w *bulk) send() error {
	if err := w.writing.wait(); err != nil {
		return err
	}
	full := w.buffer
	w.buffer = w.other
	w.other = full
	w.buffer.Reset()
	return w.writing.start(func() error { return w.stream.Write(full) })
}

func (w *bulk) release() error { return errors.Join(w.buffer.Release(), w.other.Release()) }

// finish makes the database durable and returns it.
func (w *bulk) finish() (*backend, error) {
	err := cmp.Or(w.endKey(), w.send(), w.writing.wait())
	if err == nil {
		err = w.stream.Flush()
	}
	if err != nil {
		return nil, w.cancel(err)
	}
	if err := w.release(); err != nil {
		return nil, err
	}
	b := w.backend
	if b.dir == "" {
		return b, nil
	}
	if err := b.close(); err != nil {
		return nil, err
	}
	if b, err = openBackend(b.dir, b.config); err != nil {
		return nil, err
	}
	return b, b.barrier()
}

// cancel closes the database after an error.
func (w *bulk) cancel(err error) error {
	err = cmp.Or(err, w.writing.wait())
	w.stream.Cancel()
	err = cmp.Or(err, w.release())
	_ = w.backend.close() // it is incomplete and will be removed
	return err
}
