package backend

import (
	"log/slog"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/request/unread"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// unreadResponse holds memory until it is ended.
type unreadResponse struct{ bytes atomic.Int64 }

func (r *unreadResponse) End() { r.bytes.Store(0) }

func (r *unreadResponse) State() unread.State {
	return unread.State{Bytes: r.bytes.Load(), Waiting: true}
}

func TestNobodyIsRefusedWhileUnreadResponsesEnd(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		g := newGates(Limits{Memory: 100, SlowReader: time.Minute}, slog.New(slog.DiscardHandler))
		g.Memory.next.Store(math.MaxInt64) // it keeps the figure below
		g.Memory.collect.Store(math.MaxInt64)
		g.Memory.live.Store(95)
		shed := func() {
			r := &unreadResponse{}
			r.bytes.Store(80)
			g.Unread.Add(&unread.Entry{Response: r})
			for r.bytes.Load() > 0 {
				time.Sleep(time.Millisecond)
			}
			time.Sleep(time.Millisecond)
		}
		shed()
		if err := g.AdmitMemory(false); err != nil {
			t.Errorf("a write during the relief: %v", err)
		}
		if g.AwaitMemory(t.Context()) == nil {
			t.Error("a stream is admitted although the shortage lasts")
		}
		time.Sleep(unread.MaxRelief)
		if g.AdmitMemory(false) == nil {
			t.Error("a write is admitted after the relief")
		}
		shed()
		time.AfterFunc(time.Second, func() { g.Memory.live.Store(15) })
		if err := g.AwaitMemory(t.Context()); err != nil {
			t.Errorf("a stream during the relief: %v", err)
		}
	})
}
