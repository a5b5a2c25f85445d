//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faulty"
)

// staleLimit is --max-staleness where nodes are made to lag.
const staleLimit = 2 * time.Second

// lagged has a node miss for a while what the others write: it is cut off, or paused.
func lagged(ctx context.Context, n *nemesis, victim int) error {
	if n.intn(2) == 0 {
		return cutOff(ctx, n, victim)
	}
	node := n.cluster.nodes[victim]
	return n.lag(ctx, victim,
		func() error { return node.signal(syscall.SIGSTOP) },
		func() error { return node.signal(syscall.SIGCONT) })
}

func cutOff(ctx context.Context, n *nemesis, victim int) error {
	return n.lag(ctx, victim,
		func() error { return n.cluster.apart(victim, cut) },
		func() error { return n.cluster.apart(victim, faulty.Rules{}) })
}

// lag keeps a node behind for longer than an answer may be old. All the while, and until
// it has caught up, it is asked by clients who do not say how fresh the answer must be.
func (n *nemesis) lag(ctx context.Context, victim int, begin, end func() error) error {
	asking, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for i, m := range []mode{modeDefault, modeLatency} {
		k := newWorkload(n.cluster, n.recorder, 0).worker(i)
		clients.Go(func() {
			for asking.Err() == nil {
				o := k.recorder.begin(0, actCheck, fmt.Sprint("flag:", i))
				o.New, o.Mode = "p", m
				k.ask(asking, o, victim)
			}
		})
	}
	err := begin()
	if err == nil {
		err = wait(ctx, staleLimit+500*time.Millisecond+n.upTo(3*time.Second))
	}
	if err := errors.Join(err, end()); err != nil {
		return err
	}
	ready, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return n.cluster.nodes[victim].ready(ready)
}

// checkStale objects to answers that lack what had been acknowledged longer before the
// question than they may be old. Only writes count: a follower may show a committed entry that the
// leader cannot apply, and has therefore not acknowledged.
func (h *history) checkStale(o *objections) {
	h.knowing(h.StaleLimit, (*operation).write, func(op, newest *operation) {
		switch op.Mode {
		case modeDefault, modeLatency, modeLeast:
			if op.at < newest.at {
				o.add("stale", "%v: more than %v before it began, there was %v", op, h.StaleLimit, newest)
			}
		}
	})
}

// cutOffFollower cuts a node off once that does not lead.
func cutOffFollower(ctx context.Context, n *nemesis) error {
	leader, err := n.cluster.leader(ctx)
	if err != nil {
		return err
	}
	return cutOff(ctx, n, (leader+1)%len(n.cluster.nodes))
}
