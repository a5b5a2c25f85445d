package replica

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/store"
)

// readSnapshot returns the state of the newest snapshot and the store's part of it,
// or the empty state.
func readSnapshot(c *Config) (*state, []byte, error) {
	b, err := openBase(c)
	if err != nil {
		return nil, nil, err
	}
	return b.state, b.stored, b.close()
}

// base is the state from which a node starts: the newest snapshot of its log, or
// nothing.
type base struct {
	state  *state
	stored []byte            // the store's part of the state; nil for none
	index  uint64            // the last entry that is part of it
	meta   raft.SnapshotMeta // zero for nothing
	rest   io.Reader         // the stored data, if the store still has to load it; else nil
	file   io.Closer         // may be nil
}

func (b *base) close() error {
	if b.file == nil {
		return nil
	}
	return b.file.Close()
}

// openBase reads the newest snapshot, and changes no file. If that came from another member, and the
// node stopped before the store had loaded it, rest is set to complete that.
func openBase(c *Config) (*base, error) {
	if c.InMemory {
		return &base{state: newState()}, nil
	}
	meta, r, err := openNewestSnapshot(c)
	if err != nil {
		return nil, err
	}
	if meta == nil {
		return &base{state: newState()}, nil
	}
	b := &base{file: r, index: meta.Index, meta: *meta}
	f, err := readFrame(r)
	if err == nil {
		b.index = max(b.index, f.index)
		b.state, b.stored, err = decodeState(f.state)
	}
	has := store.Revision(0)
	if err == nil && f.whole {
		has, err = store.BaseOf(c.Dir)
	}
	if err != nil { // its checksum is right, so a newer version may have written it
		return nil, errors.Join(fmt.Errorf("reading raft snapshot %s: %w", meta.ID, err), r.Close())
	}
	if f.whole && has != f.head {
		b.rest = r
	}
	return b, nil
}

// openNewestSnapshot opens the snapshot that raft will use, if there is one. Raft skips those whose
// description is unreadable. That is harmless only if the log reaches back far enough: see checkFiles.
func openNewestSnapshot(c *Config) (*raft.SnapshotMeta, io.ReadCloser, error) {
	entries, err := os.ReadDir(c.snapshotsDir())
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(entries) == 0) {
		return nil, nil, nil
	}
	for _, e := range entries {
		_, fault := os.ReadFile(filepath.Join(c.snapshotsDir(), e.Name(), "meta.json"))
		if store.Remedy(c.Dir, fault) != "" {
			err = fault
		}
	}
	if err != nil {
		return nil, nil, c.unreadable("the raft snapshots", err)
	}
	s, err := openSnapshots(&Config{Dir: c.Dir, Logger: slog.New(slog.DiscardHandler)})
	var all []*raft.SnapshotMeta
	if err == nil {
		all, err = s.List()
	}
	if err != nil || len(all) == 0 {
		return nil, nil, c.unreadable("the raft snapshots", err)
	}
	meta, r, err := s.SnapshotStore.Open(all[0].ID)
	if err != nil && err.Error() == snapshotMismatch {
		err = errors.New("its checksum is wrong")
	}
	return meta, r, c.unreadable("raft snapshot "+all[0].ID, err)
}

// checkDescription checks what it can of a snapshot's description, which has no checksum.
func (c *Config) checkDescription(meta *raft.SnapshotMeta) error {
	info, err := os.Stat(filepath.Join(c.snapshotsDir(), meta.ID, "state.bin"))
	if err != nil {
		return err
	}
	named := strings.HasPrefix(meta.ID, fmt.Sprintf("%d-%d-", meta.Term, meta.Index))
	hasVoter := slices.ContainsFunc(meta.Configuration.Servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter })
	malformed := slices.ContainsFunc(meta.Configuration.Servers, func(s raft.Server) bool {
		return s.ID == "" || strings.ContainsRune(string(s.ID), utf8.RuneError) || s.Address == "" || s.Suffrage > raft.Staging
	})
	if !named || !hasVoter || malformed || meta.Size != info.Size() || meta.Version != raft.SnapshotVersionMax {
		return errors.New("its meta.json is damaged")
	}
	return nil
}
