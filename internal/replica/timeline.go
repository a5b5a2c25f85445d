package replica

import "github.com/pemba-authz/pemba/internal/replica/internal/timeline"

// formatAncestry is the format that added the ancestry of a timeline.
const formatAncestry = 6

// Ancestry identifies the timeline that a restore or recovery began, and says which
// timelines it replaces. It is zero if there was none since 0.3.0.
type Ancestry = timeline.Ancestry

// Timeline is one line of revisions of a cluster. It is the same on all members.
type Timeline struct {
	Cluster, Epoch uint64 // 0 if the node has no cluster yet
	Ancestry
}

// Timeline returns the timeline of this node. It never blocks.
func (r *Replica) Timeline() Timeline {
	h := r.timeline.Load()
	return Timeline{h.Cluster, h.Epoch, h.Ancestry}
}

// Successor returns a new timeline for a restore or recovery of the directory. Its epoch
// is greater than after, and than any that the node has heard of. With supersede it
// replaces all earlier epochs, even if the directory is empty or holds a copy.
func (i *Inspection) Successor(after uint64, supersede bool) (epoch uint64, l Ancestry) {
	last := max(after, i.Epoch, i.Newest, i.Rival)
	l = Ancestry{ID: randomID(), Supersedes: last, Copy: i.Ancestry.Copy}
	switch {
	case supersede:
		l.Copy = 0
	case i.Cluster == 0 || i.possibleDrill():
		l.Supersedes = 0
		l.Copy = l.ID
	case last > i.Epoch || i.Rival > 0: // the operator has chosen among several timelines
	case i.unused: // repeating a command must not outrank the same command on another node
		l.Supersedes = i.Ancestry.Supersedes
		l.Parent = i.Ancestry.Parent
	default:
		l.Parent = i.Ancestry.ID
	}
	return last + 1, l
}

// ancestry encodes an epoch with its ancestry, and nothing if it has none.
func (e *encoder) ancestry(epoch uint64, l Ancestry) {
	if l.ID == 0 {
		return
	}
	for _, n := range []uint64{epoch, l.ID, l.Supersedes, l.Parent, l.Copy} {
		e.Uvarint(n)
	}
}

func (d *decoder) ancestry() (epoch uint64, l Ancestry) {
	epoch = d.Uvarint()
	l = Ancestry{ID: d.Uvarint(), Supersedes: d.Uvarint(), Parent: d.Uvarint(), Copy: d.Uvarint()}
	if l.ID == 0 {
		d.Fail("a history has no id")
	}
	return epoch, l
}

// timeline encodes the timeline of a state. Epoch 0 announces a ancestry.
func (e *encoder) timeline(h timeline.Timeline) {
	e.Uvarint(h.Cluster)
	if h.ID == 0 {
		e.Uvarint(h.Epoch)
		return
	}
	e.Uvarint(0)
	e.ancestry(h.Epoch, h.Ancestry)
}

func (d *decoder) timeline(format byte) timeline.Timeline {
	h := timeline.Timeline{Cluster: d.Uvarint(), Epoch: d.Uvarint()}
	if format >= formatAncestry && h.Cluster != 0 && h.Epoch == 0 {
		h.Epoch, h.Ancestry = d.ancestry()
	}
	return h
}

// founded returns the timeline that a command of kindFound begins.
func (c *command) founded() timeline.Timeline {
	return timeline.Timeline{Cluster: c.cluster, Epoch: max(c.epoch, 1), Ancestry: c.ancestry}
}

// beginEpoch applies a command of kindEpoch.
func (s *state) beginEpoch(c *command) {
	if c.epoch <= s.timeline.Epoch {
		return
	}
	s.timeline.Epoch = c.epoch
	s.timeline.Ancestry = c.ancestry
	if c.ancestry.ID != 0 { // an older program could not tell this history from its rivals
		s.version = max(s.version, formatAncestry)
	}
}
