package store

import (
	"bytes"
	"errors"

	"github.com/dgraph-io/badger/v4"
)

// copySince writes the versions after a revision that a view of another database has, and
// returns their number. An error of step, which is told the size of each, ends it.
func (b *backend) copySince(from view, since Revision, step func(int) error) (int, error) {
	it, err := from.iterator(badger.IteratorOptions{SinceTs: uint64(since)})
	if err != nil {
		return 0, err
	}
	c := &versionCopy{
		loader: b.db.NewKVLoader(partsAhead),
		source: from.backend.overflows.all(),
		target: &b.overflows,
		oldest: map[string]Revision{},
	}
	n := 0
	ended := make(chan error, 1)
	go func() {
		var err error
		for it.Rewind(); it.Valid() && err == nil; it.Next() {
			err = errors.Join(c.add(it.Item()), step(int(itemSize(it.Item()))))
			n++
		}
		it.Close()
		ended <- errors.Join(err, c.addMarkers(), c.loader.Finish(), from.fault())
	}()
	if err := b.await(ended); err != nil {
		return 0, err
	}
	return n, nil
}

// versionCopy copies versions between databases in which different keys may have overflowed. A
// version goes to tableOverflow if either has it there. The target is not in use yet, so its
// markers need not be written atomically.
type versionCopy struct {
	loader *badger.KVLoader
	source map[string]Revision
	target *overflows
	oldest map[string]Revision // of each key's versions from the source's tableOverflow
}

func (c *versionCopy) add(item *badger.Item) error {
	table := item.Key()[0]
	if table == tableOverflowed || item.UserMeta() == overflowMark {
		return nil
	}
	found, present, err := readItem(item)
	if err != nil {
		return err
	}
	rev := Revision(item.Version())
	e := entry{key: item.Key(), value: bytes.Clone(found.value), mark: found.mark, remove: !present}
	if table != tableOverflow {
		return loadEntries(c.loader, rev, c.target.route(rev, []entry{e}))
	}
	e.key = splitOverflow(e.key)
	if since, marked := c.source[string(e.key)]; !marked || rev < since {
		return nil
	}
	c.oldest[string(e.key)] = rev
	return loadEntries(c.loader, rev, []entry{overflowEntry(e, rev)})
}

func (c *versionCopy) addMarkers() error {
	marked := c.target.all()
	for key, rev := range c.oldest {
		if marked[key] != 0 {
			continue
		}
		if err := loadEntries(c.loader, rev, markerEntries([]byte(key))); err != nil {
			return err
		}
		c.target.add([]byte(key), rev)
	}
	return nil
}
