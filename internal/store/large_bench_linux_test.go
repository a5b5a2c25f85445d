package store

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

var largeDir = flag.String("keep", "", "a directory in which BenchmarkLarge keeps its stores for the next run")

// BenchmarkLarge measures how long a store takes to open, to check and to import at sizes
// that would take an hour to import. So its indexes are written directly as tables, as for a
// member that is sent all data, and it has no history. The graph index is disabled: the store's
// metadata does not count these relationships, so the index would start empty.
func BenchmarkLarge(b *testing.B) {
	for size := range strings.SplitSeq(*benchSizes, ",") {
		n, err := strconv.Atoi(size)
		if err != nil || n < 100 {
			b.Fatalf("-sizes: %q is not a number of at least 100", size)
		}
		n *= *scale
		size = strconv.Itoa(n)
		b.Run(size, func(b *testing.B) {
			l := largeStore{b, Config{Dir: b.TempDir() + "/store", CacheBytes: -1}, n / 100}
			if *largeDir != "" {
				l.config.Dir = *largeDir + "/" + size
			}
			if _, err := os.Stat(l.config.Dir); err != nil {
				l.fill()
			}
			for b.Loop() {
				l.measure()
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

// largeStore is a store in which each document has ten viewers, and each user views ten
// documents: those whose numbers are equal modulo stride.
type largeStore struct {
	*testing.B
	config Config
	stride int
}

func (l *largeStore) must(err error) {
	if err != nil {
		l.Helper()
		l.Fatal(err)
	}
}

func (l *largeStore) open() *Store {
	s, err := OpenAt(l.config, emptyState)
	l.must(err)
	return s
}

// numbered returns a relationship whose ids sort like their numbers.
func numbered(document, user int) engine.Relationship {
	const digits = 1_000_000_000
	return engine.Relationship{
		Resource: engine.Object{Type: "document", ID: strconv.Itoa(digits + document)}, Relation: "viewer",
		Subject: engine.Subject{Object: engine.Object{Type: "user", ID: strconv.Itoa(digits + user)}},
	}
}

func (l *largeStore) fill() {
	s := l.open()
	dir := s.db().backend.dir
	l.must(errors.Join(s.Close(), os.RemoveAll(dir)))
	w, err := newBulk(dir, &s.config)
	l.must(err)
	v := version{rev: 1}
	for _, reverse := range []bool{false, true} {
		for i := range 100 * l.stride {
			r := numbered(i/10, i/10%l.stride+i%10*l.stride)
			if reverse {
				r.Resource.ID, r.Subject.ID = r.Subject.ID, r.Resource.ID
				v.key = reverseKey(v.key[:0], &r)
			} else {
				v.key = forwardKey(v.key[:0], &r)
			}
			l.must(w.add(&v))
		}
	}
	filled, err := w.finish()
	l.must(err)
	l.must(filled.close())
}

// spent returns the time and the processor time that f takes, in seconds.
func (l *largeStore) spent(f func()) (took, worked float64) {
	var before, after syscall.Rusage
	l.must(syscall.Getrusage(syscall.RUSAGE_SELF, &before))
	began := time.Now()
	f()
	l.must(syscall.Getrusage(syscall.RUSAGE_SELF, &after))
	return time.Since(began).Seconds(), float64(after.Utime.Nano()+after.Stime.Nano()-before.Utime.Nano()-before.Stime.Nano()) / 1e9
}

func (l *largeStore) measure() {
	var s *Store
	took, worked := l.spent(func() { s = l.open() })
	l.ReportMetric(took, "open-s")
	l.ReportMetric(worked, "open-cpu-s")
	l.ReportMetric(float64(s.db().backend.size()>>20), "tables-MB")
	written, err := s.Written()
	l.must(err)
	text := "definition user {}\ndefinition document {\nrelation viewer: user\npermission view = viewer\n}"
	_, err = s.Apply(written+1, &Transaction{Schema: &text})
	l.must(err)
	l.ReportMetric(l.check(s), "check-cold-µs")
	l.ReportMetric(l.check(s), "check-warm-µs")
	l.grow(s)
	l.reportProcess()
	l.must(s.Close())
}

// grow imports up to 10^7 relationships, enough for many compactions. The transactions are
// small, so the slowest shows how long the database can hold up a write.
func (l *largeStore) grow(s *Store) {
	const part = 1000
	each := make([]float64, min(max(100*l.stride/part, 10), 10_000)) // milliseconds
	took, worked := l.spent(func() {
		for n := range each {
			tx, near := &Transaction{Updates: make([]Update, part)}, 0
			for i := range tx.Updates { // new documents all over both indexes
				if i%10 == 0 {
					near = rand.IntN(10 * l.stride)
				}
				r := numbered(near, rand.IntN(l.stride)+i%10*l.stride)
				r.Resource.ID += "-" + strconv.Itoa(int(s.Head())*part+i/10)
				tx.Updates[i] = Update{Op: Create, Relationship: r}
			}
			began := time.Now()
			_, err := s.Apply(s.Head()+1, tx)
			each[n] = time.Since(began).Seconds() * 1000
			l.must(err)
		}
	})
	l.ReportMetric(float64(len(each)*part)/took, "imported/s")
	l.ReportMetric(worked*1e6/float64(len(each)*part), "import-cpu-µs")
	slices.Sort(each)
	l.ReportMetric(each[len(each)/2], "write-p50-ms")
	l.ReportMetric(each[len(each)*999/1000], "write-p99.9-ms")
	l.ReportMetric(each[len(each)-1], "write-max-ms")
}

// check returns the median of 1,000 checks all over the store, in microseconds.
func (l *largeStore) check(s *Store) float64 {
	sn, err := s.Snapshot(0)
	l.must(err)
	defer sn.Close()
	e, took := engine.Engine{Reader: sn, Now: time.Now()}, make([]time.Duration, 1000)
	e.Schema, err = sn.Schema()
	l.must(err)
	for i := range took {
		n := i * l.stride / 100
		r, began := numbered(n, n), time.Now()
		answer, err := e.Check(l.Context(), r.Resource, "view", r.Subject)
		if took[i] = time.Since(began); err != nil || answer.State != engine.Yes {
			l.Fatalf("%s: %v, %v", r, answer, err)
		}
	}
	slices.Sort(took)
	return float64(took[len(took)/2]) / float64(time.Microsecond)
}

func (l *largeStore) reportProcess() {
	pages, err := os.ReadFile("/proc/self/statm")
	l.must(err)
	var all, resident, mapped int
	_, err = fmt.Sscan(string(pages), &all, &resident, &mapped)
	l.must(err)
	l.ReportMetric(float64((resident-mapped)*os.Getpagesize()>>20), "anonymous-MB")
	maps, err := os.ReadFile("/proc/self/maps")
	l.must(err)
	l.ReportMetric(float64(bytes.Count(maps, []byte("\n"))), "maps")
	files, err := os.ReadDir("/proc/self/fd")
	l.must(err)
	l.ReportMetric(float64(len(files)), "files")
}
