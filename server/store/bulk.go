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
		last.key, last.rev = append(last.key[:0], s.key()...), rev
		last.value, last.mark, last.remove = value, s.mark(), s.removed()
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
	w := &bulk{backend: b, stream: b.db.NewStreamWriter()}
	w.buffer, w.other = z.NewBuffer(bulkBuffer, "bulk"), z.NewBuffer(bulkBuffer, "bulk")
	if err := w.stream.Prepare(); err != nil {
		return nil, w.cancel(err)
	}
	return w, nil
}

// add writes the next version. They must be in order, because otherwise Badger ends
// the process.
func (w *bulk) add(v *version) error {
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
	const key, value, userMeta, revision, meta = 1, 2, 3, 4, 6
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
	return protowire.AppendVarint(protowire.AppendTag(buf, revision, protowire.VarintType), uint64(v.rev))
}

// send starts to write the buffer, once the one before it is written.
func (w *bulk) send() error {
	if err := w.writing.wait(); err != nil {
		return err
	}
	full := w.buffer
	w.buffer, w.other = w.other, full
	w.buffer.Reset()
	return w.writing.start(func() error { return w.stream.Write(full) })
}

func (w *bulk) release() error { return errors.Join(w.buffer.Release(), w.other.Release()) }

// finish makes the database durable and returns it.
func (w *bulk) finish() (*backend, error) {
	err := cmp.Or(w.send(), w.writing.wait())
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
