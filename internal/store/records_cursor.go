package store

import (
	"bytes"
	"fmt"
	"slices"
	"sort"
	"sync"
)

// recordCursor reads the fields of a record across its chunks. It holds one chunk and no
// iterator. Errors are kept in the reader.
type recordCursor struct {
	decoder
	reader *RecordReader
	loaded int // the offset in the record at which Rest ends
	buffer []byte
}

func (r *RecordReader) cursor(offset int) *recordCursor {
	c := &recordCursor{reader: r}
	c.seek(offset)
	return c
}

func (c *recordCursor) offset() int { return c.loaded - len(c.Rest) }

func (c *recordCursor) seek(offset int) {
	if first := c.reader.first; offset <= len(first) {
		c.Rest = first[offset:]
		c.loaded = len(first)
		return
	}
	c.Rest = nil
	c.loaded = offset - offset%maxChunk
	c.read(func() { c.Take(uint64(offset % maxChunk)) })
}

// load appends the next chunk to the unread bytes, and reports whether there was one.
func (c *recordCursor) load() bool {
	r := c.reader
	if c.loaded == 0 || c.loaded%maxChunk != 0 || !r.proceed() { // only the last chunk is not full
		return false
	}
	unread := len(c.Rest)
	c.buffer = append(c.buffer[:0], c.Rest...)
	next, ok, err := r.view.getAppend(c.buffer, chunkKey(tableChanges, r.Revision, c.loaded/maxChunk))
	r.fail(err)
	if ok {
		c.buffer = next.value
	}
	c.Rest = c.buffer
	c.loaded += len(c.buffer) - unread
	return len(c.Rest) > unread
}

// read calls decode, and repeats it with another chunk if it runs out of bytes. The slices
// that decode takes are valid until the cursor is used again.
func (c *recordCursor) read(decode func()) bool {
	for c.reader.err == nil {
		start := c.decoder
		decode()
		if c.Err == nil {
			return true
		}
		c.decoder = start
		if !c.load() {
			c.reader.malformed()
		}
	}
	return false
}

func (c *recordCursor) more() bool { return len(c.Rest) > 0 || c.load() }

// length reads the length of a list.
func (c *recordCursor) length() (n int) {
	c.read(func() {
		n = int(c.Uvarint())
		c.require(n >= 0)
	})
	return n
}

func (r *RecordReader) malformed() {
	r.fail(fmt.Errorf("record of revision %d is truncated or too long", r.Revision))
}

// recordIndex locates the changes of a record with several chunks. Chunks are split at arbitrary
// bytes, so one reader must pass over all of them before the others can seek.
type recordIndex struct {
	revision Revision
	hash     Hash

	mu    sync.Mutex
	marks []recordMark // the first change that starts in each chunk, then the end of the changes
}

type recordMark struct {
	key            []byte
	number, offset int
}

// recordIndexes caches the indexes that were requested last.
type recordIndexes struct {
	mu     sync.Mutex
	recent []*recordIndex
}

// maxRecordIndexes covers a change of ten million relationships, which an undo reads several times.
// An index has one key for each chunk, so it takes about a kilobyte for 10,000 changes.
const maxRecordIndexes = 1024

func (x *recordIndexes) of(r *RecordReader) *recordIndex {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, index := range x.recent {
		if index.revision == r.Revision && index.hash == r.Hash {
			return index
		}
	}
	x.recent = slices.Insert(x.recent[:min(len(x.recent), maxRecordIndexes-1)], 0, &recordIndex{revision: r.Revision, hash: r.Hash})
	return x.recent[0]
}

// markBefore returns a position from which all changes at or after a key follow.
func (r *RecordReader) markBefore(key []byte) recordMark {
	start := recordMark{offset: r.changesAt}
	if len(r.first) < maxChunk {
		return start
	}
	index := r.view.backend.records.of(r)
	index.mu.Lock()
	defer index.mu.Unlock()
	if index.marks == nil {
		builder := *r
		builder.pause = nil // other readers wait for the lock while they hold their turns
		index.marks, r.err = builder.findMarks()
	}
	if i := sort.Search(len(index.marks), func(i int) bool { return bytes.Compare(index.marks[i].key, key) > 0 }); i > 0 {
		return index.marks[i-1]
	}
	return start
}

func (r *RecordReader) findMarks() (marks []recordMark, _ error) {
	c := r.cursor(r.changesAt)
	chunk := 0
	var change encodedChange
	for n := range r.Len {
		offset := c.offset()
		if !c.read(func() { change = c.change() }) {
			break
		}
		if offset/maxChunk > chunk {
			marks = append(marks, recordMark{bytes.Clone(change.key), n, offset})
			chunk = offset / maxChunk
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	return append(marks, recordMark{afterKey(bytes.Clone(change.key)), r.Len, c.offset()}), nil
}
