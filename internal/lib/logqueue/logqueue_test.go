package logqueue

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// destination accepts writes once open is closed.
type destination struct {
	open    chan struct{}
	latency time.Duration
	broken  atomic.Bool
	text    bytes.Buffer
}

func (d *destination) Write(p []byte) (int, error) {
	<-d.open
	time.Sleep(d.latency)
	if d.broken.Load() {
		return 0, errors.New("broken")
	}
	return d.text.Write(p)
}

func newDestination() (*destination, *Writer) {
	d := &destination{open: make(chan struct{})}
	return d, NewWriter(d, func(dropped uint64) error {
		_, err := fmt.Fprintf(d, "dropped %d\n", dropped)
		return err
	})
}

func writeLine(w io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(w, format+"\n", args...) }

func TestNothingIsLostWhileTheReaderKeepsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w := newDestination()
		d.latency = time.Millisecond
		close(d.open)
		const writers, lines = 8, 500
		var writing sync.WaitGroup
		for writer := range writers {
			writing.Go(func() {
				for i := range lines {
					writeLine(w, "%d %d %s", writer, i, strings.Repeat("x", i*i%(2*atomicWrite)))
					time.Sleep(10 * time.Millisecond)
				}
			})
		}
		writing.Wait()
		writeLine(w, "0 %d last", lines)
		w.Flush()
		var next [writers]int
		for line := range strings.Lines(d.text.String()) {
			var writer, i int
			if _, err := fmt.Sscan(line, &writer, &i); err != nil || i != next[writer] {
				t.Fatalf("%.40q is out of order: %v", line, err)
			}
			next[writer]++
		}
		if got := strings.Count(d.text.String(), "\n"); got != writers*lines+1 || w.Dropped() != 0 {
			t.Errorf("%d lines arrived, and %d were dropped", got, w.Dropped())
		}
	})
}

func TestStalledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w := newDestination()
		writeLine(w, "first")
		synctest.Wait()
		const size, fitting, excess = 1024, maxWaiting / 1024, 100
		line := strings.Repeat("x", size-1)
		start := time.Now()
		for range fitting + excess {
			writeLine(w, "%s", line)
		}
		if waited := time.Since(start); waited != 0 || w.Dropped() != excess {
			t.Errorf("writes waited %v, and %d were dropped", waited, w.Dropped())
		}
		w.Flush()
		if waited := time.Since(start); waited != stallTimeout {
			t.Errorf("Flush waited %v", waited)
		}
		close(d.open)
		synctest.Wait()
		writeLine(w, "resumed")
		w.Flush()
		if got := d.text.String(); got != "first\n"+strings.Repeat(line+"\n", fitting)+"dropped 100\nresumed\n" {
			t.Errorf("%d bytes arrived, ending with %q", len(got), got[max(len(got)-40, 0):])
		}
	})
}

func TestFlushIsBoundedForASlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, w := newDestination()
		d.latency = stallTimeout / 2
		close(d.open)
		for range 100 {
			writeLine(w, "%s", strings.Repeat("x", atomicWrite))
		}
		start := time.Now()
		w.Flush()
		if waited := time.Since(start); waited != flushTimeout {
			t.Errorf("Flush waited %v", waited)
		}
		time.Sleep(time.Hour) // the bubble must be idle at its end
	})
}

func TestFailedWritesAreReportedLater(t *testing.T) {
	d, w := newDestination()
	close(d.open)
	d.broken.Store(true)
	synctest.Test(t, func(t *testing.T) {
		for range 3 {
			writeLine(w, "lost")
			w.Flush()
		}
		d.broken.Store(false)
		writeLine(w, "repaired")
		w.Flush()
		if got := d.text.String(); got != "repaired\ndropped 3\n" || w.Dropped() != 3 {
			t.Errorf("%q arrived, and %d lines were dropped", got, w.Dropped())
		}
	})
}

func TestStalledHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{open: make(chan struct{})}
		h := NewHandler(slog.NewTextHandler(d, nil))
		log := slog.New(h).With("node", "a").WithGroup("g")
		log.Info("first")
		synctest.Wait()
		names, counts := []string{"before"}, map[string]int{"n": 1}
		log.Info("mutable", "names", names, slog.Group("inner", "counts", counts), "error", io.EOF)
		names[0] = "after"
		counts["n"] = 2
		for range 10 {
			log.Info("large", "text", strings.Repeat("x", maxWaiting/4))
		}
		close(d.open)
		h.Flush()
		for _, want := range []string{"node=a g.names=[before] g.inner.counts=map[n:1] g.error=EOF\n", DroppedMessage + "\" dropped=6\n"} {
			if !strings.Contains(d.text.String(), want) {
				t.Errorf("the log lacks %q", want)
			}
		}
	})
}
