package replica

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A write to a disk that hangs does not fail, it just does not end. Raft's main
// loop waits for it, but heartbeats continue beside that loop. So the others would
// follow a leader that can commit nothing. That is why every write to the disk is
// watched from outside.
//
// A write that takes longer than Config.DiskStall is a stall. It cannot be cancelled, so the node
// can only wait or withdraw; stallGuard decides which.

// diskWatch knows the unfinished writes to this node's disk. Its times come from
// clocks.RunTime, because no write can end while the process is paused.
type diskWatch struct {
	ran  func() time.Duration
	hold func() // Config.hold

	mu      sync.Mutex
	writes  map[*diskWrite]struct{}
	stall   *DiskStallError // the current stall; nil if there is none
	stalled chan struct{}   // closed during a stall, and after the end
	ended   bool
}

// diskWrite is an unfinished write.
type diskWrite struct {
	what  string
	began time.Duration
}

func newDiskWatch(ran func() time.Duration, hold func()) *diskWatch {
	return &diskWatch{ran: ran, hold: hold, writes: map[*diskWrite]struct{}{}, stalled: make(chan struct{})}
}

// begin records the start of a write, and returns the function to call at its end.
func (d *diskWatch) begin(what string) (end func()) {
	w := &diskWrite{what: what, began: d.ran()}
	d.mu.Lock()
	d.writes[w] = struct{}{}
	d.mu.Unlock()
	if d.hold != nil {
		d.hold()
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.writes, w)
	}
}

// pending returns the oldest unfinished write, and how long it has taken; 0 if
// there is none.
func (d *diskWatch) pending() (what string, took time.Duration) {
	now := d.ran()
	d.mu.Lock()
	defer d.mu.Unlock()
	for w := range d.writes {
		if age := now - w.began; age > took {
			what, took = w.what, age
		}
	}
	return what, took
}

// slowerThan reports whether a write has been pending for longer than limit.
func (d *diskWatch) slowerThan(limit time.Duration) bool {
	_, took := d.pending()
	return took > limit
}

// look records a stall if a write has taken longer than limit, and otherwise ends the stall.
func (d *diskWatch) look(limit time.Duration) {
	what, took := d.pending()
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.stall != nil
	d.stall = nil
	if took > limit {
		d.stall = &DiskStallError{What: what, Took: took}
	}
	switch {
	case d.ended:
	case d.stall != nil && !before:
		close(d.stalled)
	case d.stall == nil && before:
		d.stalled = make(chan struct{})
	}
}

// fault returns the current stall, nil if the disk works.
func (d *diskWatch) fault() *DiskStallError {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stall
}

// stalledFor returns how long the current stall has lasted; 0 if the disk works.
func (d *diskWatch) stalledFor() time.Duration {
	if stall := d.fault(); stall != nil {
		return stall.Took
	}
	return 0
}

// end says that raft has stopped, so nobody must wait for its writes any more.
func (d *diskWatch) end() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stall == nil && !d.ended {
		close(d.stalled)
	}
	d.ended = true
}

// hangs returns a channel that is closed when a write stalls, or at the end.
func (d *diskWatch) hangs() chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stalled
}

// DiskStallError means that a write to the disk does not end.
type DiskStallError struct {
	What string // where it writes to
	Took time.Duration
}

func (e *DiskStallError) Error() string {
	return fmt.Sprintf("this node's disk is stalled: a write to %s has been pending for %v", e.What, e.Took.Round(100*time.Millisecond))
}

// errDiskHangs is the error for callers that wait for the log when the disk starts
// to hang.
var errDiskHangs = errors.New("this node's disk is stalled")

// DiskStalled returns an error if a write to the disk has taken too long. Close would wait for that
// write. It never blocks.
func (r *Replica) DiskStalled() error { return stallError(r.disk.fault()) }

// DiskHangs is DiskStalled for readiness: it returns nil while the other voters cannot work without
// this node. It never blocks.
func (r *Replica) DiskHangs() error {
	if stall := r.DiskStalled(); stall == nil || r.node.alone() {
		return stall
	}
	return r.node.stalls.withdrawn()
}

func stallError(stall *DiskStallError) error {
	if stall == nil {
		return nil
	}
	return &UnavailableError{Msg: stall.Error(), RetryAfter: time.Second}
}

// stuck returns an error if this node leads but cannot write, because its disk
// hangs.
func (r *Replica) stuck() error {
	if !r.node.established.Load() {
		return nil
	}
	return r.DiskStalled()
}

// watchedLog watches the appends to the log. Removing entries may take long if
// there are many. If it hangs, appends wait for it and are noticed.
type watchedLog struct {
	raft.LogStore
	disk *diskWatch
}

const logWrites = "the log"

// StoreLog implements raft.LogStore.
func (l *watchedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// maxDiskWrite bounds the bytes of one watched write, so that a disk that makes progress is not
// taken for a stalled one.
const maxDiskWrite = 4 << 20

// StoreLogs implements raft.LogStore. After a crash between two pieces, the log only ends earlier.
func (l *watchedLog) StoreLogs(entries []*raft.Log) error {
	first, bytes := 0, 0
	for i, e := range entries {
		bytes += len(e.Data)
		if bytes < maxDiskWrite && i < len(entries)-1 {
			continue
		}
		if err := l.storePiece(entries[first : i+1]); err != nil {
			return err
		}
		first = i + 1
		bytes = 0
	}
	return nil
}

func (l *watchedLog) storePiece(entries []*raft.Log) error {
	defer l.disk.begin(logWrites)()
	return l.LogStore.StoreLogs(entries)
}
