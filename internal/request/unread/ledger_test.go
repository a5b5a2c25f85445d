package unread

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

const mib = 1 << 20

// fake is a response that End frees at once, unless its connection is blocked.
type fake struct {
	state State
	entry Entry
	ended bool
}

func (f *fake) State() State { return f.state }

func (f *fake) End() {
	f.ended = true
	f.state.Ending = true
	if f.state.Conn == nil {
		f.state.Bytes = 0
	}
}

// node has 160 MiB: an allowance of 112 MiB with an empty heap, and of at least 10 MiB.
type node struct {
	*Ledger
	heap int64
}

func newNode() *node {
	n := &node{}
	n.Ledger = New(Config{
		Memory: 160 * mib, IdleTimeout: 30 * time.Second, Lifetime: 2 * time.Minute, Log: slog.New(slog.DiscardHandler),
		Heap: func() (int64, bool) { return n.heap, n.heap > 120*mib },
	})
	n.schedule = func() {} // pass sweeps
	return n
}

func (n *node) add(count int, s State) (all []*fake) {
	s.Waiting = true
	for range count {
		f := &fake{state: s}
		f.entry.Response = f
		n.Add(&f.entry)
		all = append(all, f)
	}
	return all
}

// pass lets time pass, in which the clients of moving read.
func (n *node) pass(d time.Duration, moving ...*fake) {
	for range d / sweepInterval {
		for _, f := range moving {
			f.state.Moves++
		}
		n.sweep()
	}
}

func wantEnded(t *testing.T, what string, responses []*fake, want int) {
	t.Helper()
	ended := 0
	for _, f := range responses {
		if f.ended {
			ended++
		}
	}
	if ended != want {
		t.Errorf("%s: %d of %d were ended, want %d", what, ended, len(responses), want)
	}
}

func TestAbandonedResponses(t *testing.T) {
	n := newNode()
	job := n.add(20, State{Key: "job", Bytes: mib})
	other := n.add(1, State{Key: "other", Bytes: mib})
	n.pass(29 * time.Second)
	wantEnded(t, "before the timeout", job, 0)
	n.pass(2 * time.Second)
	wantEnded(t, "after the timeout", job, 11)
	wantEnded(t, "the smaller key", other, 0)
	n.pass(2 * time.Minute)
	wantEnded(t, "after their lifetime", append(job, other...), 21)
	if len(n.entries) != 0 || n.sweeping {
		t.Errorf("%d entries remain; sweeping: %v", len(n.entries), n.sweeping)
	}
}

func TestShortageEndsAllAbandonedResponses(t *testing.T) {
	n := newNode()
	abandoned := n.add(1, State{Bytes: mib})
	n.pass(time.Minute)
	paused := n.add(1, State{Bytes: 8 * mib})
	n.heap = 130 * mib
	n.pass(5 * time.Second)
	wantEnded(t, "abandoned", abandoned, 1)
	wantEnded(t, "paused within the minimum allowance", paused, 0)
}

func TestLargestKeyPays(t *testing.T) {
	n := newNode()
	n.heap = 56 * mib
	other := n.add(1, State{Key: "other", Bytes: 8 * mib})
	n.heap += 8 * mib
	n.pass(5 * time.Second)
	job := n.add(13, State{Key: "job", Bytes: 4 * mib}) // 4 MiB too many
	n.pass(patience)
	wantEnded(t, "within their patience", job, 0)
	n.pass(patience)
	wantEnded(t, "the largest key", job, 1)
	wantEnded(t, "the key that has paused for longer", other, 0)
	if !n.Relieving() {
		t.Error("no relief is expected")
	}
}

func TestReadersAreSpared(t *testing.T) {
	n := newNode()
	bursty := n.add(1, State{Key: "job", Bytes: 8 * mib})
	n.pass(3 * time.Second)
	n.pass(sweepInterval, bursty...)
	steady := n.add(20, State{Key: "job", Bytes: 8 * mib})
	forgotten := n.add(2, State{Key: "job", Bytes: 8 * mib})
	small := n.add(1, State{Key: "other", Bytes: 2 * mib})
	negligible := n.add(1, State{Key: "watcher", Bytes: mib})
	exports := n.add(4, State{Key: "exporter", Bytes: 8 * mib, Reserved: 8 * mib})
	n.pass(patience/2, steady...)
	wantEnded(t, "exports within their reservation", exports, 0)
	wantEnded(t, "forgotten, far above the allowance", forgotten, 2)
	n.pass(4*time.Second, steady...)
	wantEnded(t, "steady", steady, 0)
	wantEnded(t, "pausing as before", bursty, 0)
	wantEnded(t, "unread, beside a larger key that reads", small, 1)
	wantEnded(t, "too small to matter", negligible, 0)
}

func TestShortageEndsSearchesOfOneKey(t *testing.T) {
	n := newNode()
	job := n.add(minSearches, State{Key: "job", Bytes: 100, Evaluating: true})
	other := n.add(1, State{Key: "other", Bytes: 100, Evaluating: true})
	n.pass(5 * time.Second)
	wantEnded(t, "without a shortage", job, 0)
	n.heap = 130 * mib
	n.pass(time.Second)
	wantEnded(t, "the key with most searches", job, minSearches)
	n.pass(3 * MaxRelief)
	wantEnded(t, "a single search", other, 0)
}

type closer struct{ closed chan struct{} }

func (c closer) Close() error {
	select {
	case c.closed <- struct{}{}:
	default:
	}
	return nil
}

func TestBlockedConnections(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		n := newNode()
		large := closer{make(chan struct{}, 1)}
		small := closer{make(chan struct{}, 1)}
		want := func(when string, conn closer, closed int) {
			t.Helper()
			time.Sleep(time.Second) // for the goroutines that close
			if len(conn.closed) != closed {
				t.Errorf("%s: closed %d times", when, len(conn.closed))
			}
		}
		n.add(2, State{Bytes: closeBytes / 2, Ending: true, Conn: large})
		n.add(1, State{Bytes: closeBytes / 2, Ending: true, Conn: small})
		n.pass(closeGrace / 2)
		want("much memory, within the grace", large, 0)
		n.pass(closeGrace)
		want("much memory", large, 1)
		want("little memory", small, 0)
		n.pass(30 * time.Second)
		want("little memory, after the timeout", small, 1)
	})
}

func TestReserve(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		n := newNode()
		reserve := func(key string) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			f := &fake{}
			f.entry.Response = f
			return n.Reserve(ctx, &f.entry, key, 8*mib, func() { f.state = State{Key: key, Bytes: 8 * mib} })
		}
		job := n.add(12, State{Key: "job", Bytes: 8 * mib})
		if err := reserve("job"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a key that has filled the allowance: %v", err)
		}
		time.AfterFunc(time.Millisecond, func() { n.pass(10 * patience) })
		if err := reserve("job"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("while its responses pause: %v", err)
		}
		wantEnded(t, "paused beside a waiting export", job, 0)
		time.AfterFunc(time.Millisecond, func() { n.pass(30 * time.Second) })
		if err := reserve("job"); err != nil {
			t.Errorf("once its responses are abandoned: %v", err)
		}
		wantEnded(t, "abandoned beside a waiting export", job, len(job))
		n.add(6, State{Key: "reader", Bytes: mib, Reserved: 16 * mib})
		if err := reserve("reader"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("beside exports that are between two pages: %v", err)
		}
		if err := reserve("other"); err != nil || len(n.lines) != 0 {
			t.Errorf("another key: %v; %d lines remain", err, len(n.lines))
		}
	})
}

type discard struct{ http.ResponseWriter }

func (discard) Write(p []byte) (int, error) { return len(p), nil }

func TestSmallResponsesAreNotRecorded(t *testing.T) {
	n := newNode()
	var w Writer
	w.Begin(n.Ledger, discard{}, httptest.NewRequest(http.MethodGet, "/", nil))
	if _, err := w.Write(make([]byte, Small)); err != nil || len(n.entries) != 0 {
		t.Errorf("a small response: %v; %d entries", err, len(n.entries))
	}
	if _, err := w.Write(make([]byte, 3*pieceSize)); err != nil || len(n.entries) != 1 || w.Moves() != 3 {
		t.Errorf("a large response: %v; %d entries, %d moves", err, len(n.entries), w.Moves())
	}
}
