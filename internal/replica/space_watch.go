package replica

import (
	"time"

	"github.com/pemba-authz/pemba/internal/store"
)

// If a disk is full, the system kills the process when Badger writes to a mapped
// file, and again at every start until there is space. So writes are refused while
// any voter has little free space, which each member reports with its state. Other
// programs may fill the disk as well. A member that runs out of space then stops itself if
// the others can continue without it. Otherwise it serves reads, and nothing is written.
const (
	deletingNeeds = 4                  // the fraction of minFree that must be free for deletes: a quarter
	runningNeeds  = store.RunningNeeds // the fraction below which a node writes nothing

	spaceEvery = 250 * time.Millisecond // time between two checks of the disk

	// spaceGrace is how long a member may be out of space before it stops. The flush of a memory
	// table ends sooner, and equal volumes that fill together do so within it.
	spaceGrace = 5 * time.Second
)

// space is the free space and the size of a disk, in bytes; zero if there is no
// disk.
type space struct{ free, total uint64 }

// below reports whether less than need is free.
func (s space) below(need uint64) bool { return s.total > 0 && s.free < need }

// spaceWatch follows the free space of this node's disk. Its state belongs to the goroutine of run.
type spaceWatch struct {
	config *Config
	life   *lifecycle
	node   *node
	disk   *diskSpace
	survey *survey
	halt   func(error) // stops the machine

	full      bool      // there is too little space for writes
	exhausted time.Time // since when there is too little to run; zero if there is enough
}

// run checks the disk until the replica is closed.
func (w *spaceWatch) run() {
	if w.config.InMemory {
		return
	}
	tick := time.NewTicker(spaceEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			w.review(w.disk.own())
		case <-w.life.stop:
			return
		}
	}
}

// review stops the node if it has too little space and the others can continue, and logs when
// there is too little for writes and when there is enough again.
func (w *spaceWatch) review(s space) {
	need := w.disk.store.RequiredSpace()
	toRun := w.config.minFree() / runningNeeds
	log := w.config.Logger.With("dir", w.config.Dir, "free_bytes", s.free, "min_free_bytes", need)
	if s.below(need) && store.FewInodes(w.config.Dir, need) {
		log = log.With("short_of", "inodes")
	}
	if !s.below(toRun) {
		w.exhausted = time.Time{}
	} else if w.exhausted.IsZero() {
		w.exhausted = time.Now()
		log.Warn("the disk is full: this node writes nothing, and writes that were accepted wait for space")
	}
	switch {
	case s.below(toRun) && time.Since(w.exhausted) >= spaceGrace && w.othersHaveRoom():
		err := &store.NoRoomError{Dir: w.config.Dir, Free: s.free, Need: toRun, Inodes: store.FewInodes(w.config.Dir, toRun)}
		w.life.fail(err) // first, because an entry that waits for space holds the machine
		w.halt(err)
	case s.below(need) && !w.full:
		log.Warn("the disk is nearly full: the cluster accepts only deletes until space is freed, or this node no longer votes")
		w.full = true
	case w.full && !s.below(need+toRun):
		log.Info("disk space is available again")
		w.full = false
	}
}

// awaitSpaceToApply lets a committed entry wait for space that another program has taken. A start does not
// wait, because it has no reads to serve, and its error names the remedy. Nor does a shutdown.
func (w *spaceWatch) awaitSpaceToApply() bool {
	if !w.life.opened.Load() || w.life.draining.Load() {
		return false
	}
	select {
	case <-time.After(spaceEvery):
		return true
	case <-w.life.stop:
	case <-w.life.failed:
	}
	return false
}

// othersHaveRoom reports whether a majority of the voters could accept deletes without this node.
func (w *spaceWatch) othersHaveRoom() bool {
	if w.node.alone() {
		return false
	}
	c := w.survey.askMembers(w.life.ctx, nil)
	able := 0
	for _, m := range c.Members {
		if m.Voter && !m.Self && m.Reachable && !m.Stopped && !m.veryFull {
			able++
		}
	}
	return c.Quorum > 0 && able >= c.Quorum
}
