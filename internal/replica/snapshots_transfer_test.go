package replica

import (
	"errors"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

// delayedLink takes a snapshot at once, and calls during for each request with entries.
type delayedLink struct {
	raft.Transport
	during func() error
}

func (l delayedLink) InstallSnapshot(_ raft.ServerID, _ raft.ServerAddress, _ *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, _ io.Reader) error {
	resp.Success = true
	return nil
}

func (l delayedLink) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, _ *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := l.during()
	resp.Success = err == nil
	return err
}

// Otherwise a member behind a slow link would receive one snapshot after another.
func TestEntriesAreKeptWhileTheyAreSent(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var sender *transfers
		var failure error
		var needed uint64
		_, inner := raft.NewInmemTransport("")
		link := newRaftTransport(delayedLink{inner, func() error {
			time.Sleep(3 * receiverIdle)
			needed = sender.oldestNeeded()
			return failure
		}}, "leader", func() timeline.Timeline { return timeline.Timeline{} })
		defer link.close()
		sender = newTransfers(link)
		send := func(after uint64) error {
			request := &raft.AppendEntriesRequest{PrevLogEntry: after, Entries: []*raft.Log{{Index: after + 1}}}
			return sender.AppendEntries("slow", "slow:1", request, &raft.AppendEntriesResponse{})
		}

		snapshot := &raft.InstallSnapshotRequest{LastLogIndex: 100}
		if err := sender.InstallSnapshot("slow", "slow:1", snapshot, &raft.InstallSnapshotResponse{}, strings.NewReader("")); err != nil {
			t.Fatal(err)
		}
		for _, after := range []uint64{100, 101} {
			if err := send(after); err != nil || needed != after {
				t.Errorf("while the entry after %d was sent, those from %d were kept: %v", after, needed, err)
			}
		}
		failure = errors.New("no progress")
		for range 2 {
			if err := send(102); err == nil {
				t.Fatal("the failure was lost")
			}
		}
		if needed != math.MaxUint64 {
			t.Errorf("entries from %d are kept for a member that takes none", needed)
		}
	})
}
