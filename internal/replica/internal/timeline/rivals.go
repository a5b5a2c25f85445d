package timeline

import peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"

// Side is one of two timelines that meet.
type Side struct {
	Timeline
	Standing *peerv1.Standing
}

// Yields reports whether s must stop serving because of a rival. arriving means that its
// node has just started, and found the rival at an address of its own cluster.
func (s Side) Yields(rival Side, arriving bool) bool {
	ours := s.Standing
	theirs := rival.Standing
	running := !theirs.GetStopped()
	switch {
	case theirs.GetUnused(): // it has no writes to lose, and looks for rivals before it serves
		return ours.GetUnused() && running && (s.Copy != 0 || rival.Copy == 0)
	case !running && rival.Epoch < s.Epoch && In(s.Cluster, theirs.GetConflict().GetHistory()) != s.Timeline:
		return false // left over from an earlier conflict
	case s.Copy == rival.Copy:
		return true
	case arriving && running && rival.Copy != 0 && rival.displaced(s):
		return true
	case s.Copy == 0:
		return false
	case ours.GetUnused() && running:
		return true
	case rival.Copy == 0:
		return theirs.GetServing()
	// Both are copies. The smaller one, or else the later one, is more likely a drill.
	case ours.GetReplicated() != theirs.GetReplicated():
		return theirs.GetReplicated() && theirs.GetServing()
	case s.Epoch != rival.Epoch:
		return s.Epoch > rival.Epoch && theirs.GetServing()
	}
	return true
}

// displaced reports whether the copy s has become the cluster while the other was down.
func (s Side) displaced(other Side) bool {
	return s.Standing.GetReplicated() || (!other.Standing.GetReplicated() && !other.Standing.GetUnused() && s.Epoch > other.Epoch)
}
