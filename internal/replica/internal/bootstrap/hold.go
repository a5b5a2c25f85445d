package bootstrap

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// Undecided is the reason of a hold until its check has ended once.
	Undecided = "the node is checking whether it may bootstrap a cluster"

	checkEvery = 2 * time.Second
	firstCheck = 5 * time.Second // how long a single node waits for it before it starts
)

// Hold keeps an empty node from founding a cluster until a check agrees. The zero value holds nothing.
type Hold struct {
	check  func(context.Context) error
	reason atomic.Pointer[string]
}

// Reason returns why this node must not found a cluster, "" if it may.
func (h *Hold) Reason() string {
	if reason := h.reason.Load(); reason != nil {
		return *reason
	}
	return ""
}

// Begin holds the node until check returns nil. A single node tries that at once. It precedes Run.
func (h *Hold) Begin(ctx context.Context, check func(context.Context) error, single bool) {
	h.check = check
	if single {
		ctx, cancel := context.WithTimeout(ctx, firstCheck)
		defer cancel()
		if check(ctx) == nil {
			return
		}
	}
	h.reason.Store(new(Undecided))
}

// Run repeats the check until it agrees, the node has members, or ctx ends. It has a goroutine of its
// own, so that a slow check never delays a join.
func (h *Hold) Run(ctx context.Context, hasMembers func() bool) {
	for h.Reason() != "" && !hasMembers() {
		err := h.check(ctx)
		if err == nil {
			break
		}
		h.reason.Store(new(err.Error()))
		select {
		case <-time.After(checkEvery):
		case <-ctx.Done():
			return
		}
	}
	h.reason.Store(nil)
}
