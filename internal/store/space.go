package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"
)

// Space returns how many bytes can still be written to the disk, and its size. Both
// are 0 for a store in memory.
func (s *Store) Space() (free, total uint64, err error) {
	if s.dir == nil {
		return 0, 0, nil
	}
	return s.config.Disk(s.dir.path)
}

// RequiredSpace returns how many bytes must be free for writes other than deletes: MinFree, and
// room for the next compaction.
func (s *Store) RequiredSpace() uint64 {
	return s.db().backend.spaceForWrites()
}

// RequiredSpaceForDeletes returns how many bytes must be free for any write: a quarter of MinFree,
// and room for a compaction that is running or cannot be postponed any longer.
func (s *Store) RequiredSpaceForDeletes() uint64 { return s.db().backend.spaceForDeletes() }

// CompactionSpace is what compactions need of the disk.
type CompactionSpace struct {
	Copy    uint64 // bytes of all tables, which is about the most that Compact writes
	Awaited uint64 // free bytes for which one of Badger's compactions waits; 0 if none does
	Running bool   // one of them has begun to write, and frees its inputs at the end
}

// CompactionSpace waits neither for the disk nor for a write. It is zero for a store in memory.
func (s *Store) CompactionSpace() CompactionSpace {
	if s.dir == nil {
		return CompactionSpace{}
	}
	b := s.db().backend
	room := b.room.state()
	return CompactionSpace{Copy: uint64(b.size()), Awaited: room.awaited, Running: room.running}
}

// deletingNeeds is the fraction of MinFree that deletes leave free: a quarter.
const deletingNeeds = 4

// roomyDisks asks the system for free space, but not again at once where there is plenty.
// Otherwise each write would ask twice.
type roomyDisks struct {
	ask    func(dir string) (free, total uint64, err error)
	needed uint64
	known  sync.Map // of *roomyDisk, by directory
}

type roomyDisk struct {
	free, total uint64
	asked       time.Time
}

// No disk can write that many bytes in that time.
const (
	plenty   = 1 << 30
	roomyFor = 10 * time.Millisecond
)

func (r *roomyDisks) space(dir string) (free, total uint64, err error) {
	if known, ok := r.known.Load(dir); ok {
		if d := known.(*roomyDisk); time.Since(d.asked) < roomyFor {
			return d.free, d.total, nil
		}
	}
	asked := time.Now()
	if free, total, err = r.ask(dir); err == nil && free > r.needed && free-r.needed > plenty {
		r.known.Store(dir, &roomyDisk{free, total, asked})
	}
	return free, total, err
}

// hasAmpleSpace reports whether the free space far exceeded RequiredSpace a moment ago. It saves most
// writes a walk over Badger's levels.
func (s *Store) hasAmpleSpace() bool {
	known := s.recentNeed.Load()
	if known == nil || time.Since(known.at) >= roomyFor {
		known = &measuredNeed{bytes: s.RequiredSpace(), at: time.Now()}
		s.recentNeed.Store(known)
	}
	free, _, err := s.Space()
	need := max(known.bytes, s.config.MinFree)
	return err == nil && free > need && free-need > plenty
}

type measuredNeed struct {
	bytes uint64
	at    time.Time
}

// checkSpace returns a *DiskFullError if less than need is free.
func (s *Store) checkSpace(need uint64) error {
	free, total, err := s.Space()
	if err != nil {
		return err
	}
	if total > 0 && free < need {
		return &DiskFullError{Dir: s.dir.path, Free: free, Need: need, Inodes: FewInodes(s.dir.path, need)}
	}
	return nil
}

// RunningNeeds is the fraction of MinFree that the database needs to go on writing:
// an eighth. Badger writes through memory maps of sparse files. If the disk has no
// blocks left for them, the system kills the process.
const RunningNeeds = 8

// NoRoomError means that the disk is too full for the database to go on.
type NoRoomError struct {
	Dir        string
	Free, Need uint64 // bytes
	Inodes     bool   // inodes are short: the bytes are those of as many files
}

func (e *NoRoomError) Error() string {
	return fmt.Sprintf("the disk of %s has %s for the node to run: free disk space and restart it", e.Dir, roomText(e.Free, e.Need, e.Inodes))
}

// bytesPerFile is roughly the size of the database's many files. With few inodes
// left, only as many files can be written.
const bytesPerFile = 2 << 20

// roomText says how much is free and how much must stay free.
func roomText(free, need uint64, inodes bool) string {
	if inodes {
		return fmt.Sprintf("%d inodes free, and %d must stay free", free/bytesPerFile, max(need/bytesPerFile, 1))
	}
	return fmt.Sprintf("%d MiB free, and %d MiB must stay free", free>>20, need>>20)
}

// flushingNeeds replaces RunningNeeds while a memory table is on the disk twice, as a write-ahead
// log and as a table. That takes more than deletes leave above an eighth, but only for a moment.
const flushingNeeds = 32

// requireSpace returns a *NoRoomError if Badger must not write anything.
func (b *backend) requireSpace() error {
	if b.dir == "" || b.roomFor(b.config.MinFree/RunningNeeds) == nil {
		return nil
	}
	if countMemtables(b.dir) > 1 {
		return b.roomFor(b.config.MinFree / flushingNeeds)
	}
	return b.roomFor(b.config.MinFree / RunningNeeds) // a flush may have just ended
}

// awaitSpace is requireSpace for a transaction. One that is in a log cannot be refused any longer,
// and its failure would stop the node. Reads continue while it waits.
func (b *backend) awaitSpace() error {
	for {
		err := b.requireSpace()
		if err == nil || b.config.AwaitSpace == nil || !b.config.AwaitSpace() {
			return err
		}
	}
}

func (b *backend) roomFor(need uint64) error {
	free, total, err := b.config.Disk(b.dir)
	if err == nil && total > 0 && free < need {
		err = &NoRoomError{Dir: b.config.Dir, Free: free, Need: need, Inodes: FewInodes(b.dir, need)}
	}
	return err
}

// closingNeeds is what Badger may write when it closes, besides the memory tables.
const closingNeeds = 1 << 20

// roomToClose returns a *NoRoomError if the database must not be closed properly,
// because Badger would write its memory tables. Their contents are also in the
// write-ahead logs, which have about the same size.
func (b *backend) roomToClose() error {
	if b.roomFor(b.config.MinFree/RunningNeeds) == nil {
		return nil
	}
	names, err := filesMatching(b.dir, walPattern)
	if err != nil {
		return err
	}
	need := uint64(closingNeeds)
	for _, name := range names {
		info, err := os.Stat(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		need += blocks(info)
	}
	return b.roomFor(need)
}
