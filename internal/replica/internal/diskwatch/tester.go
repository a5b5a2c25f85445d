package diskwatch

import (
	"context"

	"github.com/hashicorp/raft"
)

// Tester makes test writes, one at a time. Without them, a member that receives no entries
// would not know that its disk is stalled.
type Tester struct {
	disk     *Watch
	stable   raft.StableStore
	requests chan chan<- error
}

const testWriteKey = "pemba disk test" // in raft's stable store

// NewTester returns a tester that writes to stable once it runs.
func NewTester(disk *Watch, stable raft.StableStore) *Tester {
	return &Tester{disk: disk, stable: stable, requests: make(chan chan<- error)}
}

// Run serves requests until stop is closed.
func (t *Tester) Run(stop <-chan struct{}) {
	for {
		select {
		case result := <-t.requests:
			result <- t.write()
		case <-stop:
			return
		}
	}
}

func (t *Tester) write() error {
	defer t.disk.Begin(LogWrites)()
	return t.stable.SetUint64([]byte(testWriteKey), uint64(t.disk.ran()))
}

// Test returns the result of a write that begins after the call.
func (t *Tester) Test(ctx context.Context) error {
	result := make(chan error, 1)
	select {
	case t.requests <- result:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Start begins a write unless one is pending. The Watch shows how long it takes.
func (t *Tester) Start() {
	select {
	case t.requests <- make(chan error, 1):
	default:
	}
}
