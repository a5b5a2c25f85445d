// Package timeline identifies the timelines of a cluster, and keeps a member of the wrong one from
// serving requests. Messages, tokens and the manual call a timeline a history.
//
// A cluster has one timeline at a time. A recovery, or the restore of a backup, starts a new one on a
// single node. That node cannot ask the earlier members, which may be gone, cut off, or about to start.
// So every node tells its timeline to all nodes that it knows of, including those that were left behind.
//
// Invariants:
//
//   - A node that learns that its timeline was superseded stops at once, and stays stopped.
//   - A new timeline supersedes none that it finds alive at its first start, unless the operator has
//     said so (tentative.go).
//   - Two timelines are rivals if neither supersedes the other. When they meet, one or both stop serving
//     until an operator chooses one. Such a node keeps running, so that its members, further rivals and
//     the monitoring hear of the conflict.
//   - Either is recorded in the directory, and nothing is recorded once the member is closed.
//
// The only lock is that of Fence. It is held while a record is written, and during the callbacks.
package timeline

import (
	"fmt"

	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// Ancestry identifies the timeline that a restore or recovery began, and says which
// timelines it replaces. It is zero if there was none since 0.3.0.
type Ancestry struct {
	ID         uint64 // random
	Supersedes uint64 // the last epoch that it replaces
	Parent     uint64 // the only ID that it replaces in that epoch; 0 for any

	// Copy is the ID of the restore into an empty directory that the timeline descends
	// from; 0 for none. That may have been a drill, so the timeline replaces only
	// timelines with the same Copy.
	Copy uint64
}

// Timeline is one line of revisions of a cluster. Revisions of different
// timelines cannot be compared.
type Timeline struct {
	Cluster uint64 // a random number from when the cluster was founded; never 0
	Epoch   uint64 // counts restores and recoveries, from 1
	Ancestry
}

func (h Timeline) String() string {
	if h.ID == 0 {
		return fmt.Sprintf("cluster %016x, epoch %d", h.Cluster, h.Epoch)
	}
	return fmt.Sprintf("cluster %016x, epoch %d, history %016x", h.Cluster, h.Epoch, h.ID)
}

// Replaces reports whether an operator began h to replace the other timeline.
func (h Timeline) Replaces(other Timeline) bool {
	switch {
	case h.Cluster == 0 || h.Cluster != other.Cluster:
		return false
	case h.ID == 0:
		return other.Epoch < h.Epoch
	case h.Copy != 0 && h.Copy != other.Copy:
		return false
	}
	return other.Epoch < h.Supersedes || (other.Epoch == h.Supersedes && (h.Parent == 0 || h.Parent == other.ID))
}

// LegacyEpoch is the epoch for versions before 0.3.0, which stop for any greater one.
func (h Timeline) LegacyEpoch() uint64 {
	switch {
	case h.ID == 0:
		return h.Epoch
	case h.Copy != 0:
		return 0
	}
	return h.Supersedes + 1
}

// Message returns what a message carries besides the cluster and LegacyEpoch.
func (h Timeline) Message() *peerv1.History {
	if h.ID == 0 {
		return nil
	}
	return &peerv1.History{Epoch: h.Epoch, Id: h.ID, Supersedes: h.Supersedes, Parent: h.Parent, Copy: h.Copy}
}

// Sender is a message that names the timeline of its sender.
type Sender interface {
	GetCluster() uint64
	GetEpoch() uint64
	GetHistory() *peerv1.History
}

// Of returns the timeline of a message's sender.
func Of(m Sender) Timeline {
	if h := m.GetHistory(); h != nil {
		return In(m.GetCluster(), h)
	}
	return Timeline{Cluster: m.GetCluster(), Epoch: m.GetEpoch()}
}

// In returns the timeline of a cluster that h describes.
func In(cluster uint64, h *peerv1.History) Timeline {
	return Timeline{cluster, h.GetEpoch(), Ancestry{h.GetId(), h.GetSupersedes(), h.GetParent(), h.GetCopy()}}
}
