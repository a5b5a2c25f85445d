package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/diskwatch"
	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
	"github.com/pemba-authz/pemba/internal/store"
)

// A snapshot of the log starts with a frame: the state that the machine keeps in
// memory. Only snapshots from other members also contain the stored data. This
// node's own snapshots do not need it, because the store still has it. When another
// member needs it, it is read from the store at exactly the revision of the
// snapshot. So the cost of a snapshot does not depend on how much is stored.
//
// Old snapshots have no frame and consist only of a state. They start with the
// format of the state, which differs from frameMark.
const (
	frameMark   = 0xf1
	frameHeader = 1 + 1 + 8 + 8 + 8
)

// frame is the start of a snapshot.
type frame struct {
	whole bool           // the stored data follows
	head  store.Revision // of the store
	index uint64         // the last applied entry; raft's index may be lower
	state []byte
}

func (f *frame) encode() []byte {
	buf := append(make([]byte, 0, frameHeader+len(f.state)), frameMark, 0)
	if f.whole {
		buf[1] = 1
	}
	for _, n := range []uint64{uint64(f.head), f.index, uint64(len(f.state))} {
		buf = binary.BigEndian.AppendUint64(buf, n)
	}
	return append(buf, f.state...)
}

// maxState is the largest state in a frame that is read, in bytes.
const maxState = 4 << 30

// readFrame reads the frame of a snapshot, after which r is at the stored data. For
// an old snapshot without a frame, head and index are 0.
func readFrame(r io.Reader) (*frame, error) {
	var header [frameHeader]byte
	n, err := io.ReadFull(r, header[:])
	if n > 0 && header[0] != frameMark {
		rest, err := io.ReadAll(r)
		return &frame{state: append(header[:n:n], rest...)}, err
	}
	if err != nil {
		return nil, fmt.Errorf("it is truncated: %w", err)
	}
	size := binary.BigEndian.Uint64(header[18:])
	if header[1] > 1 || size > maxState {
		return nil, fmt.Errorf("it is malformed: flags %#x, %d bytes of state", header[1], size)
	}
	f := &frame{whole: header[1] == 1, head: store.Revision(binary.BigEndian.Uint64(header[2:])), index: binary.BigEndian.Uint64(header[10:])}
	var state bytes.Buffer
	if _, err := io.CopyN(&state, r, int64(size)); err != nil {
		return nil, fmt.Errorf("it is truncated: %w", err)
	}
	f.state = state.Bytes()
	return f, nil
}

// snapshots are raft's snapshots. Only one is kept, because the store no longer has
// the data for older ones.
type snapshots struct {
	raft.SnapshotStore
	settle func(store.Revision) error
	newest atomic.Uint64    // index of the newest one; 0 for none
	loop   *raftfix.Loop    // it waits while snapshots of other members are written; nil until raft starts
	disk   *diskwatch.Watch // nil until raft starts
	dir    string           // of the files; "" in memory

	flushTerm func() error // must precede a snapshot; nil until raft starts

	damaged func(fault string) // nil until the log is open

	dump  func(io.Writer, store.Revision) error // writes the stored data at a revision
	whole func() (scratch, error)               // creates the file for a complete snapshot
	first store.Revision                        // the revision at which the store was opened, for a snapshot without a frame
}

func (c *Config) snapshotsDir() string { return filepath.Join(c.Dir, raftDir, "snapshots") }

func openSnapshots(c *Config) (*snapshots, error) {
	dir := filepath.Join(c.Dir, raftDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	s, err := raft.NewFileSnapshotStore(dir, 1, raftfix.NewLogWriter(c.Logger))
	if err != nil {
		return nil, fmt.Errorf("opening raft snapshots: %w", err)
	}
	return &snapshots{SnapshotStore: s, dir: c.snapshotsDir()}, nil
}

// removeLeftovers removes the snapshots that a killed process was writing or removing, which
// raft never would. One without its description is kept if it is the newest, because then it
// was damaged, not replaced.
func removeLeftovers(dir string) error {
	all, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var newest uint64
	undescribed := map[string]uint64{}
	for _, e := range all {
		var term, index uint64
		name := filepath.Join(dir, e.Name())
		if _, err := fmt.Sscanf(e.Name(), "%d-%d-", &term, &index); err != nil {
			continue // not raft's
		}
		if filepath.Ext(name) == ".tmp" {
			if err := os.RemoveAll(name); err != nil {
				return err
			}
		} else if _, err := os.ReadFile(filepath.Join(name, "meta.json")); errors.Is(err, os.ErrNotExist) {
			undescribed[name] = index
		} else if err != nil {
			return err
		} else {
			newest = max(newest, index)
		}
	}
	for name, index := range undescribed {
		if index < newest {
			if err := os.RemoveAll(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// Create implements raft.SnapshotStore.
func (s *snapshots) Create(v raft.SnapshotVersion, index, term uint64, servers raft.Configuration, serversIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	if s.flushTerm != nil {
		if err := s.flushTerm(); err != nil {
			return nil, err
		}
	}
	k, err := s.SnapshotStore.Create(v, index, term, servers, serversIndex, t)
	if err != nil {
		return nil, err
	}
	return &sink{SnapshotSink: k, snapshots: s, index: index}, nil
}

// sink is a snapshot that is being written.
type sink struct {
	raft.SnapshotSink
	snapshots *snapshots
	index     uint64
	own       bool // made by this member: raft's main loop does not wait for it
	unsynced  int  // bytes
}

// Write implements raft.SnapshotSink.
func (k *sink) Write(p []byte) (n int, err error) {
	for len(p) > n && err == nil {
		piece := p[n:min(len(p), n+diskwatch.MaxWrite)]
		k.waiting(func() { err = k.writePiece(piece) })
		if err == nil {
			n += len(piece)
		}
	}
	return n, err
}

// writePiece syncs as the snapshot grows. Otherwise Close would write all of it at once, and a large
// one would look like a stalled disk.
func (k *sink) writePiece(p []byte) error {
	if _, err := k.SnapshotSink.Write(p); err != nil {
		return err
	}
	k.unsynced += len(p)
	s := k.snapshots
	if k.unsynced < diskwatch.MaxWrite || s.dir == "" || s.disk == nil {
		return nil
	}
	k.unsynced = 0
	defer s.disk.Begin(snapshotWrites)()
	// Raft does not offer its file, but a sync through any descriptor writes it.
	f, err := os.OpenFile(filepath.Join(s.dir, k.ID()+".tmp", "state.bin"), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

const snapshotWrites = "a raft snapshot"

func (k *sink) waiting(f func()) {
	if k.own || k.snapshots.loop == nil {
		f()
		return
	}
	k.snapshots.loop.Waiting(f)
}

// Close implements raft.SnapshotSink. It makes the snapshot durable.
func (k *sink) Close() error {
	if err := k.closeFile(); err != nil {
		return err
	}
	k.snapshots.newest.Store(k.index)
	return k.snapshots.settle(store.Revision(k.index)) // it waits for a long write, which is no stalled disk
}

func (k *sink) closeFile() (err error) {
	if d := k.snapshots.disk; d != nil {
		defer d.Begin(snapshotWrites)()
	}
	k.waiting(func() { err = k.SnapshotSink.Close() })
	return err
}

// snapshotMismatch is raft's error for a damaged snapshot, which has no type.
const snapshotMismatch = "CRC mismatch"

// Open implements raft.SnapshotStore. The snapshot that it returns includes the
// stored data, or is a pendingDump.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		if s.damaged != nil && err.Error() == snapshotMismatch {
			s.damaged(fmt.Sprintf("the checksum of raft snapshot %s is wrong", id))
		}
		return nil, nil, err
	}
	f, err := readFrame(r)
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("reading raft snapshot %s: %w", id, err), r.Close())
	}
	if f.whole {
		return meta, &prefixed{Reader: io.MultiReader(bytes.NewReader(f.encode()), r), Closer: r}, nil
	}
	if err := r.Close(); err != nil {
		return nil, nil, err
	}
	if f.index == 0 {
		f.head = s.first
		f.index = meta.Index
	}
	return meta, pendingDump(func() (io.ReadCloser, int64, error) { return s.complete(f) }), nil
}

type prefixed struct {
	io.Reader
	io.Closer
}

// complete writes a snapshot that includes the stored data.
func (s *snapshots) complete(f *frame) (io.ReadCloser, int64, error) {
	f.whole = true
	to, err := s.whole()
	if err != nil {
		return nil, 0, err
	}
	if _, err = to.Write(f.encode()); err == nil {
		err = s.dump(to, f.head)
	}
	size := int64(0)
	if err == nil {
		size, err = to.Seek(0, io.SeekEnd)
	}
	if err == nil {
		_, err = to.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, 0, errors.Join(err, to.Close())
	}
	return to, size, nil
}

// scratch is a temporary file without a name.
type scratch interface {
	io.ReadWriteSeeker
	io.Closer
}

// newScratch creates a temporary file in the data directory.
func (r *Replica) newScratch() (scratch, error) {
	dir := r.config.Dir
	if !r.config.InMemory {
		dir = filepath.Join(dir, raftDir)
	}
	f, err := os.CreateTemp(dir, "dump-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// dump writes the stored data at a revision for another member.
func (r *Replica) dump(w io.Writer, rev store.Revision) error {
	if err := r.Damaged(); err != nil {
		return err
	}
	began := time.Now()
	err := r.store.Dump(r.ctx, rev, &roomy{w: w, r: r})
	if err == nil {
		r.dumps.Add(1)
		r.dumped.Store(int64(time.Since(began)))
	}
	return err
}

// roomy is a writer that stops before the disk is full.
type roomy struct {
	w    io.Writer
	r    *Replica
	next int // bytes until the next check of the free space
}

const roomyEvery = 16 << 20

func (w *roomy) Write(p []byte) (int, error) {
	w.next -= len(p)
	if w.next < 0 {
		w.next = roomyEvery
		need := w.r.config.minFree() / 4
		if s := w.r.space.own(); s.below(need + roomyEvery) {
			return 0, &store.DiskFullError{Dir: w.r.config.Dir, Free: s.free, Need: need, Inodes: store.FewInodes(w.r.config.Dir, need)}
		}
	}
	return w.w.Write(p)
}

// restore loads the state of another member.
func (m *machine) restore(ctx context.Context, r io.Reader) error {
	f, err := readFrame(r)
	if err != nil {
		return fmt.Errorf("the snapshot cannot be read: %w", err)
	}
	s, stored, err := decodeState(f.state)
	if err != nil {
		return err
	}
	if !f.whole {
		return errors.New("the snapshot has metadata but no data")
	}
	m.publish(s)
	s.allowFormat(m.store)
	if err := m.store.Load(ctx, stored, r); err != nil {
		return err
	}
	m.mu.Lock()
	m.state = s
	m.index.Store(f.index)
	m.mu.Unlock()
	m.moved()
	return nil
}
