package replica

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
)

const (
	idFile = "id"
	// firstID is the id of nodes from before nodes had ids. Each was the only node
	// of its cluster.
	firstID    = "node"
	historyKey = "pemba history" // in raft's stable store
)

// localMember identifies this member and its cluster. All components share it.
type localMember struct {
	id             raft.ServerID // set when the directory is opened
	since          time.Time     // when that was
	timeline       atomic.Pointer[timeline.Timeline]
	clusterVersion atomic.Int64
}

// version returns the version of the cluster.
func (m *localMember) version() int { return int(m.clusterVersion.Load()) }

// validID reports whether an id has the right form.
func validID(id string) bool {
	return regexp.MustCompile(`^[0-9a-f]{16}$`).MatchString(id) || id == firstID
}

// identify finds the id of this node and the timeline that it belongs to.
func (r *Replica) identify(f *files) error {
	h, err := f.timeline()
	if err != nil {
		return err
	}
	r.timeline.Store(&h)
	if r.config.InMemory {
		r.id = newID()
		return nil
	}
	name := filepath.Join(r.config.Dir, raftDir, idFile)
	text, err := os.ReadFile(name)
	id := strings.TrimSpace(string(text))
	switch {
	case errors.Is(err, fs.ErrNotExist) && f.fresh:
		id = string(newID())
		err = durable.WriteFile(name, []byte(id+"\n"))
	case errors.Is(err, fs.ErrNotExist):
		id = firstID
		err = nil
	case err == nil && !validID(id):
		err = fmt.Errorf("%s contains %.80q, which is not a node id", name, text)
	}
	if err != nil {
		return fmt.Errorf("reading the node id: %w", err)
	}
	r.id = raft.ServerID(id)
	return nil
}

// founding returns the first commands of a new log.
func (c *Config) founding(version int) []*command {
	now := c.Now().UnixMilli()
	all := []*command{{kind: kindFound, cluster: cmp.Or(c.Cluster, randomID()), version: version, secret: secretFor(version), time: now}}
	if c.Epoch > 1 {
		// The first entry has the whole identity, so that no member ever takes itself for epoch 1.
		all[0].epoch = c.Epoch
		all[0].ancestry = cmp.Or(c.Ancestry, Ancestry{ID: randomID(), Supersedes: c.Epoch - 1})
		all[0].version = max(all[0].version, formatAncestry)
		all = append(all, &command{kind: kindEpoch, epoch: c.Epoch, time: now})
	}
	return all
}

func newID() raft.ServerID { return raft.ServerID(fmt.Sprintf("%016x", randomID())) }

// timeline returns what saveTimeline stored; zero if it stored nothing.
func (f *files) timeline() (h timeline.Timeline, err error) {
	data, err := f.stable.Get([]byte(historyKey))
	if err != nil && err.Error() != "not found" {
		return h, fmt.Errorf("reading the cluster id: %w", err)
	}
	if len(data) < 16 {
		return h, nil
	}
	d := newDecoder(data)
	h = (timeline.Timeline{Cluster: d.Uint64(), Epoch: d.Uint64()})
	if len(d.Rest) > 0 {
		h.Epoch, h.Ancestry = d.ancestry()
	}
	return h, d.Err
}

// saveTimeline stores the timeline that this node belongs to.
func (f *files) saveTimeline(h timeline.Timeline) error {
	e := newEncoder(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, h.Cluster), h.Epoch))
	e.ancestry(h.Epoch, h.Ancestry)
	return f.stable.Set([]byte(historyKey), e.Buf)
}
