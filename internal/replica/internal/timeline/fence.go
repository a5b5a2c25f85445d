package timeline

import (
	"cmp"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// FenceConfig is what a Fence needs of its member.
type FenceConfig struct {
	Records Records // "" in memory
	Current func() Timeline
	Logger  *slog.Logger

	Closed func() bool
	Failed func() bool
	Fail   func(error) // stops the member
	Cancel func()      // ends the requests that wait for further revisions
}

// Fence stops a member whose timeline is superseded, or in conflict with a rival.
type Fence struct {
	config FenceConfig

	mu       sync.Mutex // held while a record is written
	conflict atomic.Pointer[peerv1.Conflict]
	unused   atomic.Bool
	opened   atomic.Bool
	checkDue atomic.Bool
}

// NewFence returns the fence of a member that knows of no other timeline.
func NewFence(c FenceConfig) *Fence { return &Fence{config: c} }

// Load reads the records of a member that is about to serve.
func (f *Fence) Load() error {
	conflict, unused, err := f.config.Records.Conflict()
	if err != nil {
		return err
	}
	f.unused.Store(unused)
	if conflict != nil {
		f.enter(conflict)
	}
	return nil
}

// LoadOffline is Load for a member without a network, which refuses a directory in conflict. A restore,
// or its verification, is no use of a timeline, so it reports whether the timeline stays unused.
func (f *Fence) LoadOffline(restored, fresh, supersede bool) (staysUnused bool, _ error) {
	conflict, unused, err := f.config.Records.Conflict()
	switch {
	case err != nil:
		return false, err
	case conflict != nil:
		f.conflict.Store(conflict)
		return false, fmt.Errorf("%w; to read this directory, run `pemba cluster recover --new-cluster` on a copy of it", f.Err())
	case restored && fresh:
		return true, f.config.Records.markUnused(supersede) // f.unused is false, so that Open keeps the file
	case restored && unused:
		return true, nil
	}
	f.unused.Store(unused)
	return false, f.config.Records.keepTentative()
}

// Open records that callers can reach the member, unless up says that it has stopped.
func (f *Fence) Open(up func() error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if up() != nil {
		return nil // the node reports it
	}
	f.opened.Store(true)
	if !f.unused.Swap(false) {
		return nil
	}
	return f.config.Records.remove(unusedFile)
}

// Opened reports whether callers can reach the member.
func (f *Fence) Opened() bool { return f.opened.Load() }

// Unused reports whether no member has served since the timeline began.
func (f *Fence) Unused() bool { return f.unused.Load() }

// Conflict returns the conflict that has stopped the member, or nil.
func (f *Fence) Conflict() *peerv1.Conflict { return f.conflict.Load() }

// RequestCheck makes the node ask all known nodes for their timeline soon. It is
// for hints that prove nothing: a client's token is not a reason to stop.
func (f *Fence) RequestCheck() { f.checkDue.Store(true) }

// TakeCheck reports whether a check was requested since the last call.
func (f *Fence) TakeCheck() bool { return f.checkDue.Swap(false) }

// Wait returns once no record is being written. After the member is closed, none will be.
func (f *Fence) Wait() {
	f.mu.Lock()
	defer f.mu.Unlock()
}

// StopIfSuperseded stops this node if the timeline of another node supersedes its
// own, and reports whether it does.
func (f *Fence) StopIfSuperseded(theirs Timeline) bool {
	c := &f.config
	ours := c.Current()
	if !theirs.Replaces(ours) {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if c.Closed() || c.Failed() {
		return true
	}
	c.Fail(errSuperseded(ours.Epoch, theirs.Epoch))
	c.Cancel() // otherwise requests that wait for more of this timeline would get it
	if c.Records == "" {
		return true
	}
	if err := durable.WriteFile(c.Records.path(SupersededFile), fmt.Appendf(nil, "%d\n", theirs.Epoch)); err != nil {
		c.Logger.Error("the newer history of the cluster could not be recorded; after a restart the node must rediscover it", "error", err)
	}
	return true
}

// MeetRival stops this node if another timeline of its cluster supersedes its own, or if it must yield
// to it. For arriving, see Side.Yields.
func (f *Fence) MeetRival(ours, rival Side, arriving bool) {
	if f.StopIfSuperseded(rival.Timeline) || ours.Replaces(rival.Timeline) || !ours.Yields(rival, arriving) {
		return
	}
	// Members that are told of the conflict must decide alike.
	seen := proto.CloneOf(cmp.Or(rival.Standing, &peerv1.Standing{}))
	seen.Conflict = nil
	seen.Stopped = false
	f.record(&peerv1.Conflict{History: cmp.Or(rival.Message(), &peerv1.History{Epoch: rival.Epoch}), Standing: seen})
}

// NoteFork stops this node, whose log differs at an index from that of the node at an address.
func (f *Fence) NoteFork(index uint64, address string) {
	f.record(&peerv1.Conflict{
		Fork: index, History: &peerv1.History{Epoch: f.config.Current().Epoch},
		Standing: &peerv1.Standing{Address: address, Serving: f.Opened()},
	})
}

// NoteEmptied stops this node, because the cluster of the node at an address has a member at the
// address of this one. That is recorded as a conflict with epoch 0, which no rival has.
func (f *Fence) NoteEmptied(address string) {
	f.record(&peerv1.Conflict{History: &peerv1.History{}, Standing: &peerv1.Standing{Address: address}})
}

// record permanently stops this node from serving. Of several rivals it records the one
// with the greatest epoch, which a recovery has to exceed.
func (f *Fence) record(c *peerv1.Conflict) {
	f.mu.Lock()
	defer f.mu.Unlock()
	old := f.conflict.Load()
	if f.config.Closed() || (old != nil && old.GetHistory().GetEpoch() >= c.GetHistory().GetEpoch()) {
		return
	}
	f.enter(c)
	f.RequestCheck() // to tell the others
	if f.config.Records == "" {
		return
	}
	text, err := protojson.Marshal(c)
	if err == nil {
		err = durable.WriteFile(f.config.Records.path(conflictFile), text)
	}
	if err != nil {
		f.config.Logger.Error("the conflict could not be recorded; after a restart the node must rediscover it", "error", err)
	}
}

func (f *Fence) enter(c *peerv1.Conflict) {
	f.conflict.Store(c)
	f.config.Cancel()
	f.config.Logger.Error("the node serves no requests", "error", f.Err())
}

// Err returns an error if the node has met a rival. It never blocks.
func (f *Fence) Err() error {
	c := f.conflict.Load()
	if c == nil {
		return nil
	}
	ours := f.config.Current()
	where := cmp.Or(c.GetStanding().GetAddress(), "another address")
	var cause string
	switch {
	case c.GetFork() != 0:
		cause = fmt.Sprintf("the logs of this node and of the node at %s differ at committed entry %d, so a member was started with an outdated data directory", where, c.GetFork())
	case c.GetHistory().GetEpoch() == 0:
		cause = fmt.Sprintf("this node started empty and founded a cluster, but the cluster of %s has a member at its address, which has probably lost its data directory: it needs --join %[1]s, and no --bootstrap-expect 1", where)
	case ours.Copy != 0 && c.GetHistory().GetCopy() == 0:
		cause = fmt.Sprintf("this node is a restored copy, and the original cluster runs at %s (for a drill, restore with --new-cluster)", where)
	default:
		cause = fmt.Sprintf("this node (%v) and the node at %s (%v) were restored or recovered separately", ours, where, In(ours.Cluster, c.GetHistory()))
	}
	return &replicaerr.UnavailableError{RetryAfter: time.Second, Msg: "history conflict: " + cause + ". Keep every data directory: each may hold the only copy of some writes. " +
		"To join a cluster that still serves, move this node's directory aside. " +
		"If none serves, stop all nodes and run `pemba cluster recover --supersede` on the one whose data is to be kept"}
}
