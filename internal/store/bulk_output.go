package store

import (
	"bytes"
	"errors"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/pemba-authz/pemba/internal/store/internal/badgerguard"
)

// bulkOutput receives the versions of a new database, as they are stored. The caller must call
// either finish or cancel.
type bulkOutput interface {
	write(*version) error
	// finish makes the database durable and opens it.
	finish() (*backend, error)
	// cancel leaves an incomplete database, which the caller removes.
	cancel()
}

// badgerDeleted is Badger's mark of a version that removes its key.
const badgerDeleted = 1

// bulkTableSize is the size of the tables of a new database. Writing them takes five times as much memory.
const bulkTableSize = 16 << 20

// tableOutput writes table files.
type tableOutput struct {
	dir    string
	config *Config
	tables *badgerguard.TableWriter
}

func newTableOutput(dir string, c *Config) (bulkOutput, error) {
	tableSize := int64(bulkTableSize)
	if c.MemoryLimit > 0 {
		tableSize = tableSize * c.memTable / memTableSize
	}
	tables, err := badgerguard.NewTableWriter(servingOptions(dir, c), tableSize)
	if err != nil {
		return nil, err
	}
	return &tableOutput{dir: dir, config: c, tables: tables}, nil
}

func (o *tableOutput) write(v *version) error {
	value := y.ValueStruct{Value: v.value, UserMeta: v.mark}
	if v.remove {
		value.Value = nil
		value.Meta = badgerDeleted
	}
	var stream byte
	if table := v.key[0]; table >= tableOverflowed { // its keys arrive between those of other tables
		stream = table
	}
	return o.tables.Add(stream, v.key, uint64(v.rev), value)
}

func (o *tableOutput) finish() (*backend, error) {
	err := o.tables.Finish()
	o.tables.Close()
	if err != nil {
		return nil, err
	}
	b, err := openBackend(o.dir, o.config) // verifies the checksums of all tables
	if err != nil {
		return nil, err
	}
	if err := b.barrier(); err != nil {
		return nil, errors.Join(err, b.close())
	}
	return b, nil
}

func (o *tableOutput) cancel() { o.tables.Close() }

// memoryOutput fills a database in memory, which cannot be given tables.
type memoryOutput struct {
	backend *backend
	loader  *badger.KVLoader
}

func newMemoryOutput(c *Config) (bulkOutput, error) {
	b, err := openBackend("", c)
	if err != nil {
		return nil, err
	}
	return &memoryOutput{backend: b, loader: b.db.NewKVLoader(partsAhead)}, nil
}

func (o *memoryOutput) write(v *version) error {
	e := v.entry
	e.value = bytes.Clone(e.value)
	return loadEntries(o.loader, v.rev, []entry{e})
}

func (o *memoryOutput) finish() (*backend, error) {
	if err := errors.Join(o.loader.Finish(), o.backend.loadOverflows()); err != nil {
		return nil, errors.Join(err, o.backend.close())
	}
	return o.backend, nil
}

func (o *memoryOutput) cancel() {
	_ = o.loader.Finish() // only waits for its writes
	_ = o.backend.close()
}
