package store

import (
	"errors"
	"sync"
	"time"
)

// A compaction frees its inputs only after it has written all of its output. So it waits before its
// first table until the disk has room for all, and before each further one while another program has
// taken that room. Reads continue meanwhile, and writes go to level 0.
//
// Invariants:
//
//   - The space that an admitted compaction has yet to write is reserved: even deletes leave it free.
//   - While a compaction waits, all writes are refused before level 0 would stall them, because
//     consistent reads would wait for a stalled write.

const (
	// deeperTables estimates the output of a compaction below level 0: one table, the ten of the
	// next level that it overlaps on average, and one more at each end.
	deeperTables = 13

	// parallelTables are written at once by one compaction.
	parallelTables = 5

	roomPoll = 100 * time.Millisecond
)

// compactionRoom has what the compactions of a database need of the disk.
type compactionRoom struct {
	mu        sync.Mutex
	admitted  map[int]*admission // by compactor
	waiting   map[int]uint64     // by compactor: the free bytes for which it waits
	discarded bool               // the database is about to be removed
}

type admission struct {
	outstanding uint64 // estimated bytes that it has yet to write
	ofLevelZero bool   // it was admitted with room for level 0
}

// awaitRoom is called for each table of a compaction. It returns false if the table is not needed.
func (b *backend) awaitRoom(id int) bool {
	for b.fault() == nil {
		if admitted, discarded := b.admitTable(id); admitted || discarded {
			return admitted
		}
		time.Sleep(roomPoll)
	}
	return true // the watch stops the compaction
}

func (b *backend) admitTable(id int) (admitted, discarded bool) {
	top := b.topLevels()
	r := &b.room
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.admitted[id]
	var need uint64
	if a != nil {
		need = b.config.MinFree/RunningNeeds + max(min(a.outstanding, parallelTables*top.tableBytes), top.tableBytes)
	} else {
		// Badger does not tell which level it compacts, so a full level 0 is assumed to be the one.
		a = &admission{outstanding: min(deeperTables*top.tableBytes, top.totalBytes)}
		if top.tables >= b.levelZeroLimit() && !r.compactsLevelZero() {
			a = &admission{outstanding: uint64(top.bytes), ofLevelZero: true}
		}
		need = b.config.MinFree/deletingNeeds + r.outstanding() + a.outstanding
	}
	if _, full := errors.AsType[*NoRoomError](b.roomFor(need)); full {
		if r.waiting[id] == 0 && b.config.Logger != nil && !r.discarded {
			b.config.Logger.Warn("a compaction waits for disk space; reads continue", "dir", b.config.Dir, "need_bytes", need)
		}
		r.waiting[id] = need
		return false, r.discarded
	}
	delete(r.waiting, id)
	a.outstanding -= min(a.outstanding, top.tableBytes)
	r.admitted[id] = a
	return true, false
}

// compactsLevelZero and outstanding need mu.
func (r *compactionRoom) compactsLevelZero() bool {
	for _, a := range r.admitted {
		if a.ofLevelZero {
			return true
		}
	}
	return false
}

func (r *compactionRoom) outstanding() (bytes uint64) {
	for _, a := range r.admitted {
		bytes += a.outstanding
	}
	return bytes
}

func (r *compactionRoom) ended(id int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.admitted, id)
	delete(r.waiting, id)
}

// discard lets compactions end without their output, so that the database can be closed.
func (r *compactionRoom) discard() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.discarded = true
}

// roomState is a copy of what a compactionRoom knows.
type roomState struct {
	outstanding       uint64
	awaited           uint64 // the most free bytes for which a compaction waits; 0 if none does
	running           bool
	compactsLevelZero bool
	discarded         bool
}

func (r *compactionRoom) state() roomState {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := roomState{outstanding: r.outstanding(), running: len(r.admitted) > 0, compactsLevelZero: r.compactsLevelZero(), discarded: r.discarded}
	for _, need := range r.waiting {
		s.awaited = max(s.awaited, need)
	}
	return s
}

// levelZeroLimit returns the number of tables at which level 0 is compacted.
func (b *backend) levelZeroLimit() int {
	if b.wideLevels {
		return b.bulk.levelZeroLimit()
	}
	return b.levelZeroTables
}

// spaceForDeletes returns how many bytes must be free for any write.
func (b *backend) spaceForDeletes() uint64 {
	room := b.room.state()
	need := b.config.MinFree/deletingNeeds + room.outstanding
	if room.awaited > 0 && b.topLevels().tables >= b.stallTables-queuedTables {
		return max(need, room.awaited)
	}
	return need
}

// spaceForWrites returns how many bytes must be free for writes other than deletes. They leave room
// for the next compaction of level 0, unless that is already using its space.
func (b *backend) spaceForWrites() uint64 {
	need := b.config.MinFree
	if b.wideLevels && !b.room.state().compactsLevelZero {
		need += uint64(max(b.topLevels().bytes-unreservedTables*b.config.memTable, 0))
	}
	return max(need, b.spaceForDeletes())
}
