package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"path/filepath"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/cpushare"
	"github.com/pemba-authz/pemba/internal/store/internal/graphindex"
)

// graphDir holds the graph's file. It may be deleted at any time.
const graphDir = "graph"

func (s *Store) newGraph(b *backend) *graphindex.Index {
	source := &graphStore{store: s}
	c := graphindex.Config{
		Store: source, Budget: s.config.CacheBytes, Logger: s.config.Logger,
		Thresholds: s.config.Thresholds, Step: s.config.graphStep, Loading: b.bulk.writing,
	}
	if s.dir != nil {
		c.Dir = filepath.Join(s.dir.path, graphDir)
	}
	source.index = graphindex.New(c)
	return source.index
}

// startGraph starts the graph of the current database, before its first transaction.
func (s *Store) startGraph() {
	s.db().graph.Start(graph.Stamp{Revision: uint64(s.state.head), Hash: s.state.hash}, s.state.relationships())
}

// MergeGraph rewrites the graph's file without the relationships that were deleted since it was written.
func (s *Store) MergeGraph(ctx context.Context) error { return s.db().graph.Merge(ctx) }

func graphChange(r *engine.Relationship, value []byte, deleted bool) graph.Change {
	return graph.Change{
		Kind:     graph.Kind{Type: r.Resource.Type, Relation: r.Relation, SubjectType: r.Subject.Type, SubjectRelation: r.Subject.Relation},
		Resource: r.Resource.ID, Subject: r.Subject.ID, Trait: graph.Trait(traitOf(value)), Deleted: deleted,
	}
}

func (v *validator) applyToGraph(x *graphindex.Index) {
	x.Apply(graph.Stamp{Revision: uint64(v.record.Revision), Hash: v.record.Hash}, uint64(v.record.Floor), len(v.changes), func() []graph.Change {
		return v.appendGraphChanges(make([]graph.Change, 0, len(v.changes)))
	})
}

func (v *validator) appendGraphChanges(changes []graph.Change) []graph.Change {
	for _, c := range v.changes {
		changes = append(changes, graphChange(&c.Relationship, c.after, !c.has))
	}
	return changes
}

// applyPendingToGraph makes one version of the graph for several small transactions. Large ones gain
// nothing from that, and the graph recognizes an import by their size.
func (s *Store) applyPendingToGraph(pendingWrites []*pendingWrite) {
	x := s.db().graph
	n := 0
	for _, f := range pendingWrites {
		n += len(f.validator.changes)
	}
	if len(pendingWrites) < 2 || n >= s.config.Thresholds.LoaderEntries || !x.Enabled() {
		for _, f := range pendingWrites {
			f.validator.applyToGraph(x)
		}
		return
	}
	steps := make([]graphindex.Step, len(pendingWrites))
	changes := make([]graph.Change, 0, n)
	for i, f := range pendingWrites {
		v := f.validator
		at := graph.Stamp{Revision: uint64(v.record.Revision), Hash: v.record.Hash}
		steps[i] = graphindex.Step{At: at, Floor: uint64(v.record.Floor), Changes: len(v.changes)}
		changes = v.appendGraphChanges(changes)
	}
	x.ApplySeries(steps, changes)
}

// graphStore implements graphindex.Store.
type graphStore struct {
	store *Store
	index *graphindex.Index
}

var errNoRecords = errors.New("the change records are incomplete or too large")

// pin is Store.Snapshot without the graph, whose locks the caller may hold.
func (g *graphStore) pin(rev Revision) (_ view, done func(), _ error) {
	for d := g.store.db(); d.graph == g.index; d = g.store.db() {
		err := d.readers.pin(rev, d.newest)
		if err == nil {
			return d.backend.view(rev), func() { d.readers.leave(rev, d.backend) }, nil
		}
		if g.store.db() == d { // otherwise Compact replaced it meanwhile
			return view{}, nil, err
		}
	}
	return view{}, nil, ErrReplaced
}

func (g *graphStore) Scan(ctx context.Context, rev uint64) (graph.Scan, func(), error) {
	for g.store.Head() < Revision(rev) && ctx.Err() == nil { // the graph learns of a revision while it is being written
		time.Sleep(time.Millisecond)
	}
	v, done, err := g.pin(Revision(rev))
	return v.checkedGraphScan(func(int) error {
		cpushare.Yield() // checks are slow until the graph is built
		return ctx.Err()
	}), done, err
}

// graphScan reads an index. It calls pause with the bytes read, while it keeps no file open.
func (v view) graphScan(pause func(bytes int) error) graph.Scan {
	return func(d graph.Direction) iter.Seq2[*graph.Change, error] {
		return func(yield func(*graph.Change, error) bool) {
			if err := v.yieldIndex(d, nil, pause, yield); err != nil && err != errStopped {
				yield(nil, err)
			}
		}
	}
}

// checkedGraphScan is graphScan for a build, which begins with one complete scan in each direction.
// The later of these two fails unless all data matches the state hash.
func (v view) checkedGraphScan(pause func(bytes int) error) graph.Scan {
	var sum contents
	started := map[graph.Direction]bool{}
	completed := 0
	return func(d graph.Direction) iter.Seq2[*graph.Change, error] {
		if started[d] {
			return v.graphScan(pause)(d)
		}
		started[d] = true
		return func(yield func(*graph.Change, error) bool) {
			err := v.yieldIndex(d, &sum, pause, yield)
			if err == nil {
				completed++
			}
			if err == nil && completed == 2 {
				err = v.finishContents(&sum, pause)
			}
			if err != nil && err != errStopped {
				yield(nil, err)
			}
		}
	}
}

// yieldIndex yields the relationships of an index, and adds them to sum unless that is nil.
func (v view) yieldIndex(d graph.Direction, sum *contents, pause func(bytes int) error, yield func(*graph.Change, error) bool) error {
	var c graph.Change
	table := tableForward
	parts := [...]*string{&c.Type, &c.Resource, &c.Relation, &c.SubjectType, &c.SubjectRelation, &c.Subject}
	if d == graph.Up {
		table = tableReverse
		parts = [...]*string{&c.SubjectType, &c.Subject, &c.SubjectRelation, &c.Type, &c.Relation, &c.Resource}
	}
	// The keys of a stretch become one string, which saves an allocation for each. All their parts
	// end with a separator.
	var keys []byte
	var traits []graph.Trait
	collect := func(key, value []byte, mark byte) error {
		if bytes.Count(key, []byte{separator}) != len(parts)-1 {
			return errKey
		}
		keys = append(append(keys, key[1:]...), separator)
		traits = append(traits, graph.Trait(traitOf(value)))
		if sum == nil {
			return nil
		}
		return sum.add(key, value, mark)
	}
	return v.scanTable(table, collect, func(bytes int) error {
		if err := pause(bytes); err != nil {
			return err
		}
		rest := string(keys)
		for _, trait := range traits {
			for _, part := range parts {
				end := strings.IndexByte(rest, separator)
				*part = rest[:end]
				rest = rest[end+1:]
			}
			c.Trait = trait
			if !yield(&c, nil) {
				return errStopped
			}
		}
		keys = keys[:0]
		traits = traits[:0]
		return nil
	})
}

func (g *graphStore) Changes(after, to uint64, undo bool, maxBytes int64) iter.Seq2[[]graph.Change, error] {
	return func(yield func([]graph.Change, error) bool) {
		if after >= to {
			return
		}
		err := g.eachRecord(Revision(after), Revision(to), maxBytes, func(r *RecordReader) bool { return yieldGraphChanges(r, undo, yield) })
		if err != nil {
			yield(nil, err)
		}
	}
}

func (g *graphStore) eachRecord(after, to Revision, maxBytes int64, visit func(*RecordReader) bool) (err error) {
	defer recoverRead(&err)
	v, done, err := g.pin(to)
	if err != nil {
		return err
	}
	defer done()
	s, err := v.scan([]byte{tableChanges})
	if err != nil {
		return err
	}
	for s.seek(revisionPrefix(tableChanges, after+1)); s.valid() && maxBytes >= 0; s.next() {
		maxBytes -= s.size()
	}
	s.close()
	if maxBytes < 0 {
		return errNoRecords
	}
	for r, err := range v.records(after, to) {
		if err != nil || r.Previous > after {
			return cmp.Or(err, errNoRecords)
		}
		after = r.Revision
		if !visit(r) {
			return nil
		}
	}
	if after != to {
		return errNoRecords
	}
	return v.fault()
}

// graphBatch is the number of changes that are passed to the graph at once.
const graphBatch = 16_384

func yieldGraphChanges(r *RecordReader, undo bool, yield func([]graph.Change, error) bool) bool {
	var batch []graph.Change
	for c := range r.encoded(allChanges) {
		relationship, err := splitForward(c.key)
		if !r.decoded(err) {
			break
		}
		value := c.after
		deleted := c.op == Delete
		if undo {
			value = c.before
			deleted = c.op == Create
		}
		batch = append(batch, graphChange(&relationship, value, deleted))
		if len(batch) == graphBatch {
			if !yield(batch, nil) {
				return false
			}
			batch = nil
		}
	}
	return yield(batch, r.err) && r.err == nil
}

func (g *graphStore) Recorded(at graph.Stamp) bool {
	defer recoverRead(new(error))
	rev := Revision(at.Revision)
	first, _, err := g.store.db().backend.view(rev).get(chunkKey(tableChanges, rev, 0))
	d := newDecoder(first.value)
	format := d.Byte()
	_ = d.Byte()    // flags
	_ = d.Uvarint() // previous revision
	_ = d.Varint()  // time
	_ = d.Uvarint() // floor
	hash := d.hash()
	return err == nil && d.Err == nil && format == recordFormat && hash == at.Hash
}

// CheckSpace leaves a margin, so that the graph is never the reason why a write is refused.
func (g *graphStore) CheckSpace() error {
	return g.store.checkSpace(g.store.RequiredSpace() + g.store.config.MinFree)
}

// graph compares the graph with the database. A difference is no corruption: the graph is rebuilt.
func (v *verifier) graph() error {
	if len(v.faults) > 0 {
		return nil
	}
	return v.sn.graph.Verify(v.sn.view.graphScan(v.steps))
}
