package replica

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftlog"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
)

// Server is a member in the membership of the log.
type Server struct {
	ID, Address string
	Voter       bool
}

// Inspection describes the directory of a stopped node.
type Inspection struct {
	Node           string // id; "" if it has none yet
	Cluster, Epoch uint64 // 0 if it has no cluster yet
	Newest         uint64 // number of the newer history that it has learned of; 0 for none
	Members        []Server
	First, Last    uint64 // entries of its log; 0 for none
	LastTerm       uint64
	LastTime       time.Time // when the last entry was appended here
	Snapshot       uint64    // index of its newest snapshot of the log; 0 for none

	Ancestry Ancestry
	Rival    uint64 // epoch of the history that it is in conflict with; 0 for none

	unused bool
	former []string
}

// Inspect reads the directory of a stopped node without changing it. Without a log, it
// returns the zero Inspection.
//
// It returns a *store.DirectoryInUseError, or one of the file system.
func Inspect(dir string) (*Inspection, error) {
	l, err := raftlog.OpenStopped(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return &Inspection{}, nil
	}
	if err != nil {
		return nil, err
	}
	i := &Inspection{}
	err = errors.Join(i.read(dir, l), l.Close())
	if err != nil {
		return nil, fmt.Errorf("reading the log in %s: %w", dir, err)
	}
	return i, nil
}

func (i *Inspection) read(dir string, l *raftlog.Log) error {
	text, err := os.ReadFile(filepath.Join(dir, raftDir, idFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	i.Node = strings.TrimSpace(string(text))
	h, err := (&files{stable: l.Stable}).timeline()
	if err != nil {
		return err
	}
	if err := i.readSnapshot(dir, &h); err != nil {
		return err
	}
	for e, err := range raftlog.Entries(l, 0) {
		if err != nil {
			return err
		}
		if i.First == 0 {
			i.First = e.Index
		}
		i.Last = e.Index
		i.LastTerm = e.Term
		i.LastTime = e.AppendedAt
		switch e.Type {
		case raft.LogConfiguration:
			i.Members = servers(raft.DecodeConfiguration(e.Data))
		case raft.LogCommand:
			if h.Cluster != 0 {
				continue
			}
			if c, err := decodeCommand(e.Data); err == nil && c.kind == kindFound { // written by a version that did not store the history
				h = c.founded()
			}
		}
	}
	i.Cluster = h.Cluster
	i.Epoch = h.Epoch
	i.Ancestry = h.Ancestry
	if err := i.readRivals(dir); err != nil {
		return err
	}
	if i.Newest, err = recordsOf(dir).NewerEpoch(); err != nil {
		return err
	}
	if i.Node == "" && (i.Last > 0 || i.Snapshot > 0) {
		i.Node = firstID
	}
	return nil
}

// readRivals reads what the node knows of other timelines.
func (i *Inspection) readRivals(dir string) error {
	conflict, unused, err := recordsOf(dir).Conflict()
	if err != nil {
		return err
	}
	i.Rival = conflict.GetHistory().GetEpoch()
	i.unused = unused
	i.former, err = recordsOf(dir).Former()
	if address := conflict.GetStanding().GetAddress(); address != "" {
		i.former = append(i.former, address)
	}
	return err
}

// readSnapshot reads the newest snapshot of the log.
func (i *Inspection) readSnapshot(dir string, h *timeline.Timeline) error {
	if _, err := os.Stat(filepath.Join(dir, raftDir, "snapshots")); err != nil {
		return nil // there is no snapshot
	}
	s, err := raft.NewFileSnapshotStore(filepath.Join(dir, raftDir), 1, io.Discard)
	if err != nil {
		return err
	}
	all, err := s.List()
	if err != nil || len(all) == 0 {
		return err
	}
	i.Snapshot = all[0].Index
	i.Last = all[0].Index
	i.LastTerm = all[0].Term
	i.Members = servers(all[0].Configuration)
	if h.Cluster == 0 {
		st, _, err := readSnapshot(&Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			return err
		}
		*h = st.timeline
	}
	return nil
}

func servers(c raft.Configuration) []Server {
	var all []Server
	for _, s := range c.Servers {
		all = append(all, Server{ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return all
}
