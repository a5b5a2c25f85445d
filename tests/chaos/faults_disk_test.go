//go:build linux

package chaos

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"
)

// stallArgs have a node notice soon that its disk hangs, and never end for it: the tests
// let the disk go on.
var stallArgs = []string{"--disk-stall-timeout", "2s", "--disk-stall-exit", "off"}

// stallLimit is how long the others may take to go on without a node whose disk hangs,
// on a machine that has other things to do.
const stallLimit = 30 * time.Second

// stall is what became of the writes of others while the disk of a node hung.
type stall struct {
	Node     int
	From, To time.Duration
	WentOn   bool
}

// stallDisk blocks the node's disk writes until the file is closed.
func (n *node) stallDisk() (*os.File, error) {
	lock, err := os.Create(n.hangs())
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// hung has the disk of a node hang until the others have taken writes without it.
func hung(ctx context.Context, n *nemesis, victim int) error {
	node := n.cluster.nodes[victim]
	s := stall{Node: victim, From: time.Since(n.recorder.began)}
	lock, err := node.stallDisk()
	if err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, stallLimit)
	defer cancel()
	// What was on its way to the disk may be acknowledged yet; more is not, unless
	// another leads.
	err = n.writes(bounded, 50)
	s.To, s.WentOn = time.Since(n.recorder.began), err == nil
	if bounded.Err() != nil && ctx.Err() == nil {
		err = nil // the checker objects
	}
	n.recorder.stalled(s)
	if err := errors.Join(err, lock.Close()); err != nil {
		return err
	}
	ready, end := context.WithTimeout(ctx, readyTimeout)
	defer end()
	return node.ready(ready)
}

// hangLeader hangs the disk of the leader once.
func hangLeader(ctx context.Context, n *nemesis) error {
	leader, err := n.cluster.leader(ctx)
	if err != nil {
		return err
	}
	return hung(ctx, n, leader)
}

// checkStalls objects to a cluster that stops because the disk of one of its nodes hangs.
func (h *history) checkStalls(o *objections) {
	for _, s := range h.Stalls {
		if !s.WentOn {
			o.add("stalls", "the disk of node %d hung from %.3fs to %.3fs, and the others took no writes", s.Node+1, s.From.Seconds(), s.To.Seconds())
		}
	}
}
