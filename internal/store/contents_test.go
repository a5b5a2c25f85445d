package store

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"

	"github.com/pemba-authz/pemba/internal/graph"
)

// fullScans are the ways to read all data of a store.
var fullScans = map[string]func(context.Context, *Store, io.Writer) error{
	"backup": func(ctx context.Context, s *Store, _ io.Writer) error {
		sn, err := s.Snapshot(0)
		if err != nil {
			return err
		}
		defer sn.Close()
		for _, err := range sn.CheckedRelationships(ctx) {
			if err != nil {
				return err
			}
		}
		return nil
	},
	"dump": func(ctx context.Context, s *Store, w io.Writer) error { return s.Dump(ctx, s.Head(), w) },
	"image": func(ctx context.Context, s *Store, w io.Writer) error {
		image, err := s.Shipping(true).Image(ctx)
		if err != nil {
			return err
		}
		defer image.Close()
		return image.Write(ctx, w)
	},
	"graph": func(ctx context.Context, s *Store, _ io.Writer) error {
		source := &graphStore{store: s, index: s.db().graph}
		scan, done, err := source.Scan(ctx, uint64(s.Head()))
		if err != nil {
			return err
		}
		defer done()
		for _, d := range []graph.Direction{graph.Up, graph.Down} {
			for _, err := range scan(d) {
				if err != nil {
					return err
				}
			}
		}
		return nil
	},
	"compaction": func(ctx context.Context, s *Store, _ io.Writer) error { return s.Compact(ctx) },
	"start": func(ctx context.Context, s *Store, _ io.Writer) error {
		return s.db().backend.view(s.Head()).checkContents(func(int) error { return ctx.Err() })
	},
}

// watchedStore has relationships, a document and a schema, and counts the reports of damage.
func watchedStore(t *testing.T) (*Store, *atomic.Int32) {
	var reports atomic.Int32
	s, err := OpenAt(Config{Dir: t.TempDir(), MinFree: 1, memTable: smallMemTable, Damaged: func(string) { reports.Add(1) }}, emptyState)
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	apply(t, s, &Transaction{Schema: new(testSchema)})
	apply(t, s, large(t, 300))
	apply(t, s, &Transaction{Documents: []DocumentUpdate{{Key: "x", Class: ClassOpen, Value: []byte("1")}}})
	return s, &reports
}

// A compaction gives damaged data valid checksums, so these entries are written through Badger.
func TestFullScansFindDamage(t *testing.T) {
	stored := parse(t, "document:d7#viewer@user:anne")
	other := parse(t, "document:d7#viewer@user:annf")
	for kind, damage := range map[string][]entry{
		"changed key":      {{key: forwardKey(nil, &stored), remove: true}, {key: forwardKey(nil, &other)}},
		"lost table":       {{key: forwardKey(nil, &stored), remove: true}, {key: reverseKey(nil, &stored), remove: true}},
		"reverse index":    {{key: reverseKey(nil, &stored), remove: true}, {key: reverseKey(nil, &other)}},
		"malformed key":    {{key: []byte("fdocument")}},
		"changed document": {{key: documentKey("x"), value: []byte("0"), mark: byte(ClassOpen)}},
		"changed schema":   {{key: chunkKey(tableSchemas, 1, 0), value: []byte("definition user {}")}},
	} {
		s, reports := watchedStore(t)
		must(t, s.db().backend.apply(s.Head(), damage))
		for name, scan := range fullScans {
			reports.Store(0)
			err := scan(t.Context(), s, io.Discard)
			if kind == "reverse index" && name == "backup" { // which does not contain it
				must(t, err)
			} else if !errors.As(err, new(*CorruptError)) || reports.Load() == 0 {
				t.Errorf("%s, %s: %v, with %d reports", kind, name, err, reports.Load())
			}
		}
	}
}

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

func TestInterruptedScansFindNoDamage(t *testing.T) {
	s, reports := watchedStore(t)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for name, scan := range fullScans {
		must(t, scan(t.Context(), s, io.Discard))
		for _, err := range []error{scan(cancelled, s, io.Discard), scan(t.Context(), s, failingWriter{})} {
			if errors.As(err, new(*CorruptError)) || reports.Load() > 0 {
				t.Errorf("%s: %v, with %d reports", name, err, reports.Load())
			}
		}
	}
}

func TestDumpFindsDamagedHistory(t *testing.T) {
	s := tabled(t)
	for _, p := range places(t, s, "u007") {
		rot(t, p.name, p.at, 1)
		if err := s.Dump(t.Context(), s.Head(), io.Discard); !errors.As(err, new(*CorruptError)) {
			t.Errorf("%+v: %v", p, err)
		}
		rot(t, p.name, p.at, 1)
	}
}
