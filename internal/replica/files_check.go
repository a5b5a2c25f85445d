package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
	"github.com/pemba-authz/pemba/internal/replica/internal/raftlog"
	"github.com/pemba-authz/pemba/internal/store"
)

// checkFiles reads everything in raftDir that can refuse a start, and returns the last index of the
// log. It runs under the directory's lock, before the store or the log has changed a file.
func (r *Replica) checkFiles(at *base, found *standing) (last uint64, err error) {
	c := &r.config
	if c.InMemory {
		return 0, nil
	}
	if at.meta.ID != "" {
		if err := c.checkDescription(&at.meta); err != nil {
			return 0, c.unreadable("raft snapshot "+at.meta.ID, err)
		}
	}
	members := at.meta.Configuration.Clone().Servers
	found.members = at.meta.Configuration.Servers
	visit := func(entry *raft.Log) {
		if entry.Type == raft.LogConfiguration {
			found.members = raft.DecodeConfiguration(entry.Data).Servers
			members = append(members, found.members...)
		}
	}
	checkStable := func(stable raft.StableStore) error {
		_, voteErr := raftfix.ReadVote(stable)
		h, err := (&files{stable: stable}).timeline()
		found.epoch = h.Epoch
		return cmp.Or(voteErr, err)
	}
	last, err = raftlog.Check(c.Dir, at.meta.Index, visit, checkStable)
	if remedy := store.Remedy(c.Dir, err); remedy != "" {
		return 0, fmt.Errorf("reading the log: %w; %s, then restart", err, remedy)
	}
	if err != nil && (at.meta.ID != "" || !c.logUnused(err)) {
		return 0, err
	}
	if found.id, err = c.checkID(members); err != nil {
		return 0, c.unreadable("the node id", err)
	}
	return last, c.unreadable("a file in "+raftDir, r.checkNotes())
}

// standing is what the files say about the node's place in its cluster.
type standing struct {
	id      raft.ServerID
	epoch   uint64
	members []raft.Server // of the latest configuration
}

// checkStanding refuses an intact directory whose node must not serve. A single node that is to
// join others is checked later, because it may first give up its own cluster (shouldReset).
func (c *Config) checkStanding(s standing) error {
	if c.InMemory || (len(s.members) <= 1 && len(c.Join) > 0) {
		return nil
	}
	if err := recordsOf(c.Dir).CheckEpoch(s.epoch); err != nil {
		return err
	}
	otherVoter := func(m raft.Server) bool { return m.Suffrage == raft.Voter && m.ID != s.id }
	if _, offline := c.Network.(*noNetwork); offline && slices.ContainsFunc(s.members, otherVoter) {
		return &MemberError{Dir: c.Dir, Members: len(s.members)}
	}
	return nil
}

// checkNotes reads the small files, and keeps the pledge.
func (r *Replica) checkNotes() error {
	c := &r.config
	_, historyErr := recordsOf(c.Dir).NewerEpoch()
	_, _, rivalryErr := recordsOf(c.Dir).Conflict()
	if _, err := c.recordedVersionLimit(); err != nil && c.MaxVersion == 0 && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the cluster version limit in %s, which --max-cluster-version replaces: %w", versionLimitFile, err)
	}
	return cmp.Or(historyErr, rivalryErr, r.discovery.pledge.Load())
}

// checkID compares the node's id, which has no checksum, with those of the members. A node that
// joins or was removed is not among them. But ids are random, so one that nearly matches is damaged.
func (c *Config) checkID(members []raft.Server) (raft.ServerID, error) {
	name := filepath.Join(c.Dir, raftDir, idFile)
	text, err := os.ReadFile(name)
	id := strings.TrimSpace(string(text))
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case missing:
		id = firstID
	case err != nil:
		return "", err
	case !validID(id):
		return "", fmt.Errorf("%s contains %.80q, which is not a node id", name, text)
	}
	var fault error
	for _, m := range members {
		switch other := string(m.ID); {
		case other == id:
			return m.ID, nil
		case missing:
			fault = fmt.Errorf("%s is missing", name)
		case differInOneByte(id, other):
			fault = fmt.Errorf("%s contains %s, but the cluster's members include %q", name, id, other)
		}
	}
	return raft.ServerID(id), fault
}

func differInOneByte(a, b string) bool {
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}
	return len(a) == len(b) && same < len(a) && a[same+1:] == b[same+1:]
}

// checkEnd checks that the log contains everything that was applied from it.
// Entries are in the log before they are in the store. The log may only end earlier
// if a snapshot replaced the rest, or if a recovery was interrupted.
func (c *Config) checkEnd(at *base, last uint64, written store.Revision) error {
	if uint64(written) <= max(last, at.index) || at.rest != nil || c.unrecovered() != nil {
		return nil
	}
	return &DamagedLogError{File: filepath.Join(c.Dir, raftDir, logFile), Msg: fmt.Sprintf("it ends with entry %d, but entry %d was applied from it", last, written)}
}

// unreadable adds the remedy to an error, unless that is nil.
func (c *Config) unreadable(what string, err error) error {
	if err == nil {
		return nil
	}
	if remedy := store.Remedy(c.Dir, err); remedy != "" {
		return fmt.Errorf("reading %s: %w; %s, then restart", what, err, remedy)
	}
	return &store.CorruptError{Dir: c.Dir, Msg: what + " cannot be read", Err: err}
}
