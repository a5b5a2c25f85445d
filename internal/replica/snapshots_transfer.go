package replica

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// transfers is the transport that sends snapshots. It remembers which entries their receivers
// need next: if those were truncated meanwhile, a member would get one snapshot after another.
type transfers struct {
	*raftTransport

	mu          sync.Mutex
	unreachable map[raft.ServerID]error
	receivers   map[raft.ServerID]receiver
}

// receiver is a member that is catching up from a snapshot.
type receiver struct {
	index uint64    // it needs the entries from this one on
	moved time.Time // its last progress; zero while the snapshot is being sent
	busy  bool      // entries are being sent, which fails as soon as they stop moving
}

// receiverIdle is how long entries are kept for a receiver after its last progress. One that has
// caught up shows none here, because raft then uses a pipeline.
const receiverIdle = 10 * time.Second

func (r receiver) idle() bool {
	return !r.busy && !r.moved.IsZero() && time.Since(r.moved) >= receiverIdle
}

func newTransfers(t *raftTransport) *transfers {
	return &transfers{raftTransport: t, unreachable: map[raft.ServerID]error{}, receivers: map[raft.ServerID]receiver{}}
}

// AppendEntries implements raft.Transport.
func (t *transfers) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if len(args.Entries) > 0 {
		t.setBusy(id, true)
		defer t.setBusy(id, false)
	}
	err := t.raftTransport.AppendEntries(id, target, args, resp)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.unreachable[id] = err
		return err
	}
	delete(t.unreachable, id)
	if _, ok := t.receivers[id]; ok && resp.Success && len(args.Entries) > 0 {
		t.receivers[id] = receiver{index: args.PrevLogEntry + uint64(len(args.Entries)), moved: time.Now()}
	}
	return nil
}

// setBusy marks a member, if it is a receiver. A request that fails leaves it as idle as it was.
func (t *transfers) setBusy(id raft.ServerID, busy bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, ok := t.receivers[id]
	if !ok {
		return
	}
	r.busy = busy
	t.receivers[id] = r
	if r.idle() {
		delete(t.receivers, id)
	}
}

// InstallSnapshot implements raft.Transport. Raft retries it for as long as a member is down,
// so the data is dumped only for one that answers heartbeats.
func (t *transfers) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) (err error) {
	t.mu.Lock()
	err = t.unreachable[id]
	if err == nil {
		t.receivers[id] = receiver{index: args.LastLogIndex}
	}
	t.mu.Unlock()
	if err != nil {
		return err
	}
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.receivers, id)
		if err == nil && resp.Success {
			t.receivers[id] = receiver{index: args.LastLogIndex, moved: time.Now()}
		}
	}()
	request := *args
	if dump, ok := data.(pendingDump); ok {
		whole, size, err := dump()
		if err != nil {
			return fmt.Errorf("writing a full snapshot for another member: %w", err)
		}
		defer func() { _ = whole.Close() }() // a temporary file
		data = whole
		request.Size = size
	}
	return t.raftTransport.InstallSnapshot(id, target, &request, resp, data)
}

// oldestNeeded returns the oldest index that a receiver needs, or the largest number.
func (t *transfers) oldestNeeded() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	oldest := uint64(math.MaxUint64)
	for id, r := range t.receivers {
		if r.idle() {
			delete(t.receivers, id)
		} else {
			oldest = min(oldest, r.index)
		}
	}
	return oldest
}

// pendingDump is a snapshot whose data has not been dumped yet. Calling it returns the complete
// snapshot and its size.
type pendingDump func() (io.ReadCloser, int64, error)

func (pendingDump) Read([]byte) (int, error) {
	return 0, errors.New("a snapshot without the stored data can only be sent to another member")
}

func (pendingDump) Close() error { return nil }
