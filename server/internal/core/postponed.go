package core

import (
	"context"
	"sync"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
	"github.com/pemba-authz/pemba/server/turns"
)

// mostPostponed is how many lists may wait to be made, which bounds the work that their
// budget has not counted yet. Calls make further ones themselves.
const mostPostponed = 16

// postponed makes member lists in the background, so that short calls can answer without
// waiting for them; see engine.Engine.Postpone.
type postponed struct {
	replica *replica.Replica
	turns   *turns.Queue
	waiting chan postponedWork
	stop    context.CancelFunc
	running sync.WaitGroup
}

type postponedWork struct {
	revision store.Revision
	do       func(context.Context, engine.Reader)
}

// startPostponed starts the background work. The caller must call close.
func startPostponed(r *replica.Replica, q *turns.Queue) *postponed {
	ctx, stop := context.WithCancel(context.Background())
	p := &postponed{replica: r, turns: q, waiting: make(chan postponedWork, mostPostponed), stop: stop}
	p.running.Go(func() { p.run(ctx) })
	return p
}

// close drops the work that is left, and returns when no snapshot is open for it.
func (p *postponed) close() {
	p.stop()
	p.running.Wait()
}

func (p *postponed) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case w := <-p.waiting:
			p.do(ctx, w)
		}
	}
}

// do works as a long call of a caller of its own. Without a turn or a snapshot, no list is made.
func (p *postponed) do(ctx context.Context, w postponedWork) {
	c := &CallContext{Context: ctx}
	if p.turns.Enter(ctx, &c.Call.Turn, turns.Caller{Key: "(member lists)"}, LongWork) != nil {
		return
	}
	defer c.Call.Turn.Leave()
	if snap, err := p.replica.SnapshotAt(w.revision); err == nil {
		defer snap.Close()
		w.do(c, snap)
	}
}

// take accepts work from a short call. Long calls keep theirs, because it adds little to
// their time and should count towards their caller's share.
func (p *postponed) take(ctx context.Context, from engine.Reader, do func(context.Context, engine.Reader)) bool {
	c := CallOf(ctx)
	snap, ok := from.(*replica.Snapshot)
	if !ok || c == nil || !c.Turn.Short() {
		return false
	}
	select {
	case p.waiting <- postponedWork{snap.Revision(), do}:
		return true
	default:
		return false
	}
}
