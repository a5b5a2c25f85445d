package replica

import (
	"context"
	"time"
)

const (
	holdUndecided  = "the node is checking whether it may bootstrap a cluster"
	holdCheckEvery = 2 * time.Second
	firstHoldCheck = 5 * time.Second // how long Open waits for it on a single node
)

// bootstrapHold returns why this node must not bootstrap a cluster, "" if it may.
func (r *Replica) bootstrapHold() string {
	if reason := r.held.Load(); reason != nil {
		return *reason
	}
	return ""
}

// holdBootstrap holds an empty node until Config.MayBootstrap agrees.
func (r *Replica) holdBootstrap(ctx context.Context, fresh bool) {
	c := &r.config
	if !fresh || c.MayBootstrap == nil || c.Expect == 0 || c.NonVoter {
		return
	}
	if c.Expect == 1 {
		ctx, cancel := context.WithTimeout(ctx, firstHoldCheck)
		defer cancel()
		if c.MayBootstrap(ctx) == nil {
			return
		}
	}
	r.held.Store(new(holdUndecided))
}

// reviewHold runs beside maintainMembership, so that a slow check never delays a join.
func (r *Replica) reviewHold() {
	for r.bootstrapHold() != "" && len(r.node.servers()) == 0 {
		err := r.config.MayBootstrap(r.ctx)
		if err == nil {
			break
		}
		r.held.Store(new(err.Error()))
		select {
		case <-time.After(holdCheckEvery):
		case <-r.stop:
			return
		}
	}
	r.held.Store(nil)
}
