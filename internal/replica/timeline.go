package replica

import "github.com/pemba-authz/pemba/internal/replica/internal/timeline"

// formatLineage is the format that added the lineage of a history.
const formatLineage = 6

// Lineage identifies the history that a restore or recovery began, and says which
// histories it replaces. It is zero if there was none since 0.3.0.
type Lineage = timeline.Lineage

// History identifies one history of a cluster. It is the same on all members.
type History struct {
	Cluster, Epoch uint64 // 0 if the node has no cluster yet
	Lineage
}

// History returns the history of this node. It never blocks.
func (r *Replica) History() History {
	h := r.timeline.Load()
	return History{h.Cluster, h.Epoch, h.Lineage}
}

// Successor returns a new history for a restore or recovery of the directory. Its epoch
// is greater than after, and than any that the node has heard of. With supersede it
// replaces all earlier epochs, even if the directory is empty or holds a copy.
func (i *Inspection) Successor(after uint64, supersede bool) (epoch uint64, l Lineage) {
	last := max(after, i.Epoch, i.Newest, i.Rival)
	l = Lineage{ID: randomID(), Supersedes: last, Copy: i.Lineage.Copy}
	switch {
	case supersede:
		l.Copy = 0
	case i.Cluster == 0 || i.possibleDrill():
		l.Supersedes = 0
		l.Copy = l.ID
	case last > i.Epoch || i.Rival > 0: // the operator has chosen among several histories
	case i.unused: // repeating a command must not outrank the same command on another node
		l.Supersedes = i.Lineage.Supersedes
		l.Parent = i.Lineage.Parent
	default:
		l.Parent = i.Lineage.ID
	}
	return last + 1, l
}

// possibleDrill reports whether a version before 0.3.0 restored the directory, and it has
// known no other node since.
func (i *Inspection) possibleDrill() bool {
	return i.Epoch > 1 && i.Lineage.ID == 0 && i.Newest == 0 && len(i.Others()) == 0
}

// lineage encodes an epoch with its lineage, and nothing if it has none.
func (e *encoder) lineage(epoch uint64, l Lineage) {
	if l.ID == 0 {
		return
	}
	for _, n := range []uint64{epoch, l.ID, l.Supersedes, l.Parent, l.Copy} {
		e.Uvarint(n)
	}
}

func (d *decoder) lineage() (epoch uint64, l Lineage) {
	epoch = d.Uvarint()
	l = Lineage{ID: d.Uvarint(), Supersedes: d.Uvarint(), Parent: d.Uvarint(), Copy: d.Uvarint()}
	if l.ID == 0 {
		d.Fail("a history has no id")
	}
	return epoch, l
}

// timeline encodes the history of a state. Epoch 0 announces a lineage.
func (e *encoder) timeline(h timeline.Timeline) {
	e.Uvarint(h.Cluster)
	if h.ID == 0 {
		e.Uvarint(h.Epoch)
		return
	}
	e.Uvarint(0)
	e.lineage(h.Epoch, h.Lineage)
}

func (d *decoder) timeline(format byte) timeline.Timeline {
	h := timeline.Timeline{Cluster: d.Uvarint(), Epoch: d.Uvarint()}
	if format >= formatLineage && h.Cluster != 0 && h.Epoch == 0 {
		h.Epoch, h.Lineage = d.lineage()
	}
	return h
}

// founded returns the history that a command of kindFound begins.
func (c *command) founded() timeline.Timeline {
	return timeline.Timeline{Cluster: c.cluster, Epoch: max(c.epoch, 1), Lineage: c.lineage}
}

// beginEpoch applies a command of kindEpoch.
func (s *state) beginEpoch(c *command) {
	if c.epoch <= s.timeline.Epoch {
		return
	}
	s.timeline.Epoch = c.epoch
	s.timeline.Lineage = c.lineage
	if c.lineage.ID != 0 { // an older program could not tell this history from its rivals
		s.version = max(s.version, formatLineage)
	}
}
