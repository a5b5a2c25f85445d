package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// graphRig is a store that keeps even a small graph in a file, and few versions of it.
type graphRig struct {
	*Store
	t      *testing.T
	setup  Config
	onStep atomic.Pointer[func(string)]
	full   atomic.Bool // only the database may use the disk
}

const rigVersions = 3

func graphThresholds(versions int) *thresholds.Set {
	t := thresholds.Default()
	t.GraphFileBytes = 1
	t.GraphVersions = versions
	return t
}

func newGraphRig(t *testing.T) *graphRig {
	r := &graphRig{t: t}
	r.setup = Config{
		Dir: t.TempDir(), MinFree: 1 << 20, CacheBytes: 16 << 20, memTable: 2 * smallMemTable, Thresholds: graphThresholds(rigVersions),
		graphStep: func(step string) {
			if f := r.onStep.Load(); f != nil {
				(*f)(step)
			}
		},
		Disk: func(string) (free, total uint64, _ error) {
			if r.full.Load() {
				return 1 << 20, 1 << 40, nil
			}
			return 1 << 40, 1 << 40, nil
		},
	}
	return r
}

// viewersRig has a merged graph in which anne views n documents.
func viewersRig(t *testing.T, n int) *graphRig {
	r := newGraphRig(t)
	r.Store = withSchema(t, openAt(t, r.setup, nil))
	apply(t, r.Store, large(t, n))
	r.merge()
	return r
}

func (r *graphRig) merge() {
	r.t.Helper()
	must(r.t, r.db().graph.Refresh())
}

func (r *graphRig) mergeWith(onStep func(string)) error {
	r.onStep.Store(&onStep)
	defer r.onStep.Store(nil)
	return r.db().graph.Refresh()
}

func (r *graphRig) write(op Op, texts ...string) {
	r.t.Helper()
	apply(r.t, r.Store, &Transaction{Updates: updates(r.t, op, texts...)})
}

func (r *graphRig) restart(meanwhile func()) {
	r.t.Helper()
	state := r.State()
	must(r.t, r.Close())
	meanwhile()
	r.Store = openAt(r.t, r.setup, state)
}

func (r *graphRig) files() []string {
	paths, err := filesMatching(filepath.Join(r.setup.Dir, graphDir), "*")
	must(r.t, err)
	return paths
}

// exact waits for the graph, and compares it with the database.
func (r *graphRig) exact() GraphStats {
	r.t.Helper()
	testenv.Eventually(r.t, "the graph is ready", func() bool { return r.Stats().Graph.Ready })
	sn := snapshot(r.t, r.Store, 0)
	defer sn.Close()
	must(r.t, graphOf(r.t, sn).Verify(sn.view.graphScan(func(int) error { return nil })))
	return r.Stats().Graph
}

func graphOf(t *testing.T, sn *Snapshot) *graph.View {
	t.Helper()
	v := sn.graph.View()
	if v == nil {
		t.Fatalf("revision %d has no graph", sn.rev)
	}
	return v
}

func (r *graphRig) expect(builds, failures uint64) {
	r.t.Helper()
	if g := r.exact(); g.Builds != builds || g.Failures != failures {
		r.t.Fatalf("%+v, want %d builds and %d failures", g, builds, failures)
	}
}

var anne = engine.Subject{Object: engine.Object{Type: "user", ID: "anne"}}

func anneViews(t *testing.T, e *engine.Engine, want int) {
	t.Helper()
	if n, err := countResources(e.LookupResources(t.Context(), "document", "view", anne, "")); n != want || err != nil {
		t.Errorf("anne views %d documents, want %d: %v", n, want, err)
	}
}

func (r *graphRig) views(want int) {
	r.t.Helper()
	e, sn := engineAt(r.t, r.Store, 0)
	defer sn.Close()
	anneViews(r.t, e, want)
}

// closeWithoutLeaks requires that at most one file and its checkpoint are left, and on Linux that
// none stays mapped.
func (r *graphRig) closeWithoutLeaks() {
	r.t.Helper()
	must(r.t, r.Close())
	if files := r.files(); len(files) > 1 && !slices.Equal(files[1:], []string{r.checkpointFile()}) {
		r.t.Errorf("files are left: %q", files)
	}
	if runtime.GOOS == "linux" {
		testenv.Eventually(r.t, "no graph file is mapped", func() bool {
			mapped, err := os.ReadFile("/proc/self/maps")
			must(r.t, err)
			return !bytes.Contains(mapped, []byte(filepath.Join(r.setup.Dir, graphDir)))
		})
	}
}

func TestGraphKilledDuringMerge(t *testing.T) {
	r := viewersRig(t, 100)
	r.write(Delete, "document:d1#viewer@user:anne")
	dir := filepath.Join(r.setup.Dir, graphDir)
	var copies []string
	must(t, r.mergeWith(func(step string) {
		r.write(Create, fmt.Sprintf("document:new%d#viewer@user:anne", len(copies)))
		copies = append(copies, filepath.Join(t.TempDir(), step))
		must(t, os.CopyFS(copies[len(copies)-1], os.DirFS(dir)))
	}))
	if r.expect(0, 0); len(copies) < 4 {
		t.Fatalf("too few steps: %q", copies)
	}
	for _, left := range copies {
		r.restart(func() { must(t, errors.Join(os.RemoveAll(dir), os.Rename(left, dir))) })
		r.views(99 + len(copies))
		if r.expect(0, 0); len(r.files()) != 1 {
			t.Errorf("after %s: %q", left, r.files())
		}
	}
	r.closeWithoutLeaks()
}

func TestGraphRejectsFiles(t *testing.T) {
	foreign, err := os.ReadFile(viewersRig(t, 99).files()[0]) // of the same revision
	must(t, err)
	r := viewersRig(t, 100)
	for name, spoil := range map[string]func([]byte) []byte{
		"damaged":   func(b []byte) []byte { return flip(b, 1) },
		"truncated": func(b []byte) []byte { return b[:len(b)/2] },
		"empty":     func([]byte) []byte { return nil },
		"foreign":   func([]byte) []byte { return foreign },
	} {
		t.Log(name)
		r.restart(func() {
			data, err := os.ReadFile(r.files()[0])
			must(t, err)
			must(t, os.WriteFile(r.files()[0], spoil(data), 0o600))
		})
		r.views(100)
		if name == "foreign" {
			r.expect(1, 0)
		} else {
			r.expect(1, 1)
		}
	}
	r.closeWithoutLeaks()
}

func TestGraphFileChangesWhileMapped(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows refuses to truncate a mapped file")
	}
	for name, notice := range map[string]func(*graphRig, *engine.Engine){
		"lookup": func(r *graphRig, e *engine.Engine) { anneViews(r.t, e, 100) },
		"write":  func(r *graphRig, _ *engine.Engine) { r.write(Create, "document:d1#viewer@user:bob") },
		"check": func(r *graphRig, e *engine.Engine) {
			if a, err := e.Check(r.t.Context(), engine.Object{Type: "document", ID: "d1"}, "view", anne); a.State != engine.Yes {
				r.t.Error(a, err)
			}
		},
		"page": func(r *graphRig, e *engine.Engine) {
			if page, _, err := e.Reader.Resources(anne, "document", "viewer", ""); len(page) != 100 {
				r.t.Error(page, err)
			}
		},
		"merge": func(r *graphRig, _ *engine.Engine) {
			if r.db().graph.Refresh() == nil {
				r.t.Error("a truncated base was merged")
			}
		},
		"open snapshot": func(r *graphRig, e *engine.Engine) {
			must(r.t, os.Truncate(r.files()[0], 1<<20))
			testenv.Eventually(r.t, "the change is noticed", func() bool {
				graph.SourceOf(e.Reader).Count(100)
				return r.Stats().Graph.Failures > 0
			})
		},
		"new snapshot": func(r *graphRig, _ *engine.Engine) {
			must(r.t, os.Truncate(r.files()[0], 1<<20)) // zeros cause no fault
			testenv.Eventually(r.t, "the change is noticed", func() bool {
				snapshot(r.t, r.Store, 0).Close()
				return r.Stats().Graph.Failures > 0
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := viewersRig(t, 100)
			e, sn := engineAt(t, r.Store, 0)
			must(t, os.Truncate(r.files()[0], 0))
			if notice(r, e); r.Stats().Graph.Failures == 0 {
				t.Error("no failure was counted")
			}
			anneViews(t, e, 100)
			sn.Close()
			r.exact()
			r.closeWithoutLeaks()
		})
	}
}

// A release without the graph ignores its file, and may prune the records that follow it.
// hiding overrides a read of the snapshot that it embeds.
type hiding struct{ *Snapshot }

func (hiding) Resources(engine.Subject, string, string, string) ([]engine.Entry, bool, error) {
	return nil, false, nil
}

func TestGraphDoesNotBypassWrappers(t *testing.T) {
	e, sn := engineAt(t, viewersRig(t, 10).Store, 0)
	anneViews(t, e, 10)
	e.Reader = hiding{sn}
	anneViews(t, e, 0)
}

func TestRepeatedReadsFollowWrites(t *testing.T) {
	r := viewersRig(t, 10)
	for deleted, want := range []engine.State{engine.Yes, engine.No} {
		e, sn := engineAt(t, r.Store, 0)
		for i := range 3 {
			a, err := e.Check(t.Context(), engine.Object{Type: "document", ID: "d1"}, "view", anne)
			if err != nil || a.State != want || i == 2 && a.Recalls == 0 {
				t.Errorf("check %d: %+v (%v), want %s", i, a, err, want)
			}
			for typ, want := range map[string]int{"document": 10 - deleted, "other": 0} { // their keys collide
				if page, _, err := sn.Resources(anne, typ, "viewer", ""); err != nil || len(page) != want {
					t.Errorf("page %d of %s: %v, %v", i, typ, page, err)
				}
			}
		}
		r.write(Delete, "document:d1#viewer@user:anne")
	}
}

func TestGraphAfterRollback(t *testing.T) {
	r := viewersRig(t, 100)
	for builds, prune := range []bool{false, true} {
		r.restart(func() { r.setup.CacheBytes = -1 })
		r.write(Delete, fmt.Sprintf("document:d%d#viewer@user:anne", builds))
		if prune {
			apply(t, r.Store, &Transaction{Floor: r.Head() + 1})
			must(t, errors.Join(r.Settle(r.Head()), r.Compact(t.Context())))
		}
		r.restart(func() { r.setup.CacheBytes = 0 })
		r.views(99 - builds)
		r.expect(uint64(builds), 0)
	}
}

func TestGraphCatchesUpAfterStart(t *testing.T) {
	r := viewersRig(t, 100)
	r.restart(func() { r.setup.CacheBytes = -1 })
	r.write(Delete, "document:d0#viewer@user:anne")
	r.writeMegabytes(2)
	reached, proceed := make(chan struct{}), make(chan struct{})
	pause := sync.OnceFunc(func() { close(reached); <-proceed })
	r.onStep.Store(new(func(string) { pause() }))
	r.restart(func() { r.setup.CacheBytes = 0 })
	if <-reached; r.Stats().Graph.Ready {
		t.Error("the start waited for the records")
	}
	r.write(Delete, "document:d1#viewer@user:anne")
	close(proceed)
	r.views(98)
	r.expect(0, 0)
	r.closeWithoutLeaks()
}

func TestGraphAheadOfAnotherLog(t *testing.T) {
	r := viewersRig(t, 10)
	state := r.State()
	r.write(Create, "document:a#viewer@user:anne")
	r.merge()
	must(t, r.Close())
	r.Store = openAt(t, r.setup, state)
	r.views(10)
	r.write(Create, "document:a#viewer@user:anne", "document:b#viewer@user:anne")
	r.views(12)
	r.expect(1, 0)
}

// writeMegabytes writes relationships with large, distinct contexts, one megabyte at a time.
func (r *graphRig) writeMegabytes(n int) {
	for range n {
		tx := &Transaction{}
		for i := range 64 {
			id := fmt.Sprint(r.Head(), "-", i)
			big := parse(r.t, "document:big#viewer@user:"+id)
			big.Trait = &engine.Trait{Caveat: "on_day", Context: map[string]any{"day": id + strings.Repeat("x", 16<<10)}}
			tx.Updates = append(tx.Updates, Update{Create, big})
		}
		apply(r.t, r.Store, tx)
	}
}

func TestGraphOnFullDisk(t *testing.T) {
	r := viewersRig(t, 100)
	r.write(Delete, "document:d1#viewer@user:anne")
	must(t, r.mergeWith(func(string) { r.full.CompareAndSwap(false, len(r.files()) > 1) }))
	if r.expect(0, 0); r.Stats().Graph.Mapped || len(r.files()) > 0 || r.Stats().Graph.Problem == "" {
		t.Fatalf("the base is not in memory, or that is not reported: %q", r.files())
	}

	r.writeMegabytes(5) // twice in the base, which then exceeds half of the budget
	var full *DiskFullError
	if err := r.db().graph.Refresh(); !errors.As(err, &full) || r.exact().Problem == "" {
		t.Fatalf("%v, %+v", err, r.Stats().Graph)
	}
	// A compaction that waits for room would keep the directory locked.
	freeSpace := func() {
		r.full.Store(false)
		testenv.Eventually(t, "no compaction waits", func() bool { return r.CompactionSpace().Awaited == 0 })
	}
	r.db().graph.Close()
	freeSpace()
	r.restart(func() { r.full.Store(true) })
	testenv.Eventually(t, "the build fails", func() bool { return r.Stats().Graph.Failures > 0 })
	r.write(Delete, "document:d2#viewer@user:anne")
	if r.views(98); r.Stats().Graph.Ready {
		t.Error("the graph exceeds its memory")
	}

	freeSpace()
	if g := r.exact(); !g.Mapped || g.Problem != "" {
		t.Errorf("with free space: %+v", g)
	}
	r.closeWithoutLeaks()
}

func TestGraphOverflows(t *testing.T) {
	r := viewersRig(t, 100)
	overflow := sync.OnceFunc(func() {
		r.writeMegabytes(17)
		r.write(Delete, "document:d1#viewer@user:anne")
		if g := r.Stats().Graph; g.Ready || !strings.Contains(g.Problem, "--cache-size") {
			t.Errorf("beyond the budget: %+v", g)
		}
		r.views(99)
	})
	if r.mergeWith(func(step string) {
		if step == "caught up" {
			overflow()
		}
	}) == nil {
		t.Error("a merge succeeded without its backlog")
	}
	r.expect(1, 1)
	r.closeWithoutLeaks()
}

func TestGraphMergesByItself(t *testing.T) {
	r := viewersRig(t, 1)
	apply(t, r.Store, large(t, 1000))
	testenv.Eventually(t, "the delta is merged", func() bool { return r.Stats().Graph.DeltaBytes == 0 })
	if g := r.exact(); g.Merges != 2 || g.Builds+g.Failures > 0 {
		t.Errorf("%+v", g)
	}
}

func TestGraphIsVerified(t *testing.T) {
	r := viewersRig(t, 100)
	must(t, r.Verify(t.Context(), nil))
	r.expect(0, 0)
	wrong := parse(t, "document:secret#viewer@user:anne")
	r.db().graph.Apply(graph.Stamp{Revision: uint64(r.Head()), Hash: r.Stats().Hash}, 0, 1, func() []graph.Change {
		return []graph.Change{graphChange(&wrong, nil, false)}
	})
	r.merge()
	r.views(101)
	must(t, r.Verify(t.Context(), nil))
	r.views(100)
	r.expect(1, 1)
	r.closeWithoutLeaks()
}

func TestGraphAfterReplay(t *testing.T) {
	from, to := viewersRig(t, 10), viewersRig(t, 10)
	point, err := from.Shipping(false).Point(from.Head())
	must(t, err)
	from.write(Delete, "document:d1#viewer@user:anne")
	deltas, _, err := deltasOf(from.Shipping(false), point, 1<<20)
	must(t, err)
	_, err = replayDeltas(to.Store, deltas, func(Point) bool { return true })
	must(t, err)
	to.views(9)
}

// Random worlds are mostly too small for the engine to pause.
func TestGraphMergesDuringPauses(t *testing.T) {
	const n = 1000
	r, tx := viewersRig(t, 0), &Transaction{}
	for i := range n {
		tx.Updates = append(tx.Updates, updates(t, Create, fmt.Sprintf("group:g%d#member@user:anne", i), fmt.Sprintf("document:d%d#viewer@group:g%[1]d#member", i))...)
	}
	apply(t, r.Store, tx)
	r.merge()
	e, sn := engineAt(t, r.Store, 0)
	deleted := 0
	e.Pause = func(context.Context) error {
		for range rigVersions {
			r.write(Delete, fmt.Sprintf("group:g%d#member@user:anne", deleted))
			deleted++
		}
		return r.db().graph.Refresh()
	}
	anneViews(t, e, n)
	sn.Close()
	if r.views(n - deleted); deleted == 0 || r.Stats().Cache.Misses > 0 {
		t.Errorf("%d deletions during pauses, %+v", deleted, r.Stats().Cache)
	}
	r.expect(0, 0)
	r.closeWithoutLeaks()
}

func TestGraphRace(t *testing.T) {
	const n = 20
	r := viewersRig(t, n)
	first := r.Head()
	ctx, stop := context.WithCancel(t.Context())
	var others sync.WaitGroup
	defer others.Wait()
	defer stop()
	repeat := func(f func() error) {
		others.Go(func() {
			for ; ctx.Err() == nil; runtime.Gosched() {
				if err := f(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	repeat(r.db().graph.Refresh)
	for _, ago := range []Revision{0, 1, 2 * rigVersions} {
		repeat(func() error {
			sn, err := r.Snapshot(max(r.Head(), first+ago) - ago)
			if err != nil {
				return err
			}
			defer sn.Close()
			compiled, err := sn.Schema()
			sn.graph.Missed(1 << 12)
			anneViews(t, &engine.Engine{Schema: compiled, Reader: sn, Now: testTime}, n+int(sn.rev-first))
			return err
		})
	}
	for i := range 400 { // also in short form, which is the one that gets the race detector
		apply(t, r.Store, &Transaction{Updates: append(
			updates(t, Delete, fmt.Sprintf("document:d%d#viewer@user:anne", i)),
			updates(t, Create, fmt.Sprintf("document:d%d#viewer@user:anne", n+i), fmt.Sprintf("document:a%d#editor@user:anne", i))...)})
		if i%100 == 30 {
			must(t, r.Compact(ctx))
		}
	}
	stop()
	others.Wait()
	r.expect(0, 0)
	r.closeWithoutLeaks()
}

// BenchmarkCheckDuringMerge compares the p99 of checks during a merge with that of as many after it.
func BenchmarkCheckDuringMerge(b *testing.B) {
	n := 200_000 * *scale
	s, all := benchStore(b, n, 0), slices.Collect(viewers(n))
	e, sn := engineAt(b, s, 0)
	sn.Close()
	check := func(times []time.Duration) []time.Duration {
		r, began := &all[len(times)*7919%n], time.Now()
		sn, err := s.Snapshot(0)
		if err != nil {
			b.Fatal(err)
		}
		defer sn.Close()
		e.Reader = sn
		if a, err := e.Check(context.Background(), r.Resource, "view", r.Subject); a.State != engine.Yes {
			b.Fatal(a, err)
		}
		return append(times, time.Since(began))
	}
	var merging, idle []time.Duration
	for b.Loop() {
		done := make(chan error, 1)
		go func() { done <- s.db().graph.Refresh() }()
		for len(done) == 0 {
			merging = check(merging)
		}
		must(b, <-done)
		for len(idle) < len(merging) {
			idle = check(idle)
		}
	}
	p99 := func(times []time.Duration) float64 {
		slices.Sort(times)
		return float64(times[len(times)*99/100])
	}
	b.ReportMetric(p99(merging), "p99-ns")
	b.ReportMetric(p99(merging)/p99(idle), "p99/idle")
}

// A bug in one query must not remove the graph for the others.
func TestProgrammingErrorKeepsTheGraph(t *testing.T) {
	const n = 2000
	var logged bytes.Buffer
	r := newGraphRig(t)
	r.setup.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	r.Store = withSchema(t, openAt(t, r.setup, nil))
	apply(t, r.Store, large(t, n))
	r.merge()
	before := r.exact()
	outOfRange := func(v *graph.View) { _ = v.ID(graph.Node(v.Len() + 1<<20)) }

	e, sn := engineAt(t, r.Store, 0)
	defer sn.Close()
	if sn.graph.Read(outOfRange) {
		t.Fatal("the failed read counts as intact")
	}
	anneViews(t, e, n)
	r.expect(before.Builds, before.Failures)
	if len(r.files()) != 1 || !strings.Contains(logged.String(), t.Name()) {
		t.Errorf("the graph has the files %v, and the log lacks the stack:\n%s", r.files(), &logged)
	}
}

// Wrong bytes can cause the same runtime errors as a bug.
func TestRuntimeErrorOnCorruptGraphDiscardsIt(t *testing.T) {
	r := viewersRig(t, 2000)
	before := r.exact()
	name := r.files()[0]
	info, err := os.Stat(name)
	must(t, err)
	sn := snapshot(t, r.Store, 0)
	defer sn.Close()
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("corrupt"), info.Size()/2)
	must(t, errors.Join(err, f.Close(), os.Chtimes(name, time.Time{}, info.ModTime()))) // as a failing disk would

	sn.graph.Read(func(v *graph.View) { _ = v.ID(graph.Node(v.Len() + 1<<20)) })
	if failures := r.Stats().Graph.Failures; failures != before.Failures+1 {
		t.Errorf("%d failures, want %d", failures, before.Failures+1)
	}
	r.views(2000)
}
