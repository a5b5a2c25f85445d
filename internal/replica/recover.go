package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/replica/internal/raftfix"
	"github.com/pemba-authz/pemba/internal/replica/internal/replicaerr"
	"github.com/pemba-authz/pemba/internal/replica/internal/timeline"
)

// recoverFile marks an unfinished recovery. It may have applied entries that were
// never committed, so the directory cannot be used until the recovery is complete.
const recoverFile = "recovering"

// Recover makes the member of a directory, which must not be in use, the only one
// of its cluster, and starts a new timeline: earlier tokens are refused, and the
// other members must join again with empty directories. It is for a cluster that
// has permanently lost most of its voters. Writes that only they had are lost.
//
// Of the configuration it uses the directory, the network's address, the logger,
// Supersede and Cluster. If Cluster is set, the directory becomes the first node of a new cluster
// with that id, and the members of the old one are not affected.
//
// If confirm does not name the cluster and node of the directory, the error is a
// *RecoverError with the right names. Other errors are those of Inspect,
// store.Open, the file system and ctx. Recover may be repeated.
func Recover(ctx context.Context, c Config, confirm RecoverPlan) error {
	found, err := Inspect(c.Dir)
	if err != nil {
		return fmt.Errorf("recovering the node: %w", err)
	}
	plan := RecoverPlan{Cluster: found.Cluster, Node: found.Node}
	switch {
	case plan.Cluster == 0:
		return replicaerr.Refuse(ClusterState, "the directory %s does not belong to a cluster member", c.Dir)
	case plan != confirm:
		return &RecoverError{Plan: plan}
	}
	if c.Network == nil {
		for _, m := range found.Members {
			if m.ID == found.Node {
				c.RaftAddr = m.Address
			}
		}
	}
	if c, err = c.withDefaults(); err != nil {
		return fmt.Errorf("recovering the node: %w", err)
	}
	r := newReplica(c)
	defer r.cancel()
	if err := r.recover(ctx, found); err != nil {
		return fmt.Errorf("recovering the node: %w", err)
	}
	return nil
}

// recover applies the whole log, starts a new timeline, and makes a snapshot from
// which the node starts alone.
func (r *Replica) recover(ctx context.Context, found *Inspection) error {
	marker := filepath.Join(r.config.Dir, raftDir, recoverFile)
	f, err := r.boot(ctx)
	if err != nil {
		return err
	}
	if err = durable.WriteFile(marker, []byte("a recovery was begun\n")); err == nil {
		err = r.rewrite(ctx, f, found)
	}
	if err == nil && r.config.Cluster == 0 {
		_, err = recordsOf(r.config.Dir).AddFormer(found.Others())
	}
	if err := errors.Join(err, f.close(), r.store.Close()); err != nil {
		return err
	}
	if err := recordsOf(r.config.Dir).BeginTimeline(r.config.Supersede); err != nil {
		return err
	}
	return os.Remove(marker)
}

// Others returns the addresses of the other members, and of nodes that the timeline has
// left behind or is in conflict with.
func (i *Inspection) Others() []string {
	all := slices.Clone(i.former)
	for _, m := range i.Members {
		if m.ID != i.Node {
			all = append(all, m.Address)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// applyRest applies all entries of the log, committed or not, and returns the last index.
func (r *Replica) applyRest(ctx context.Context, f *files) (uint64, error) {
	last, err := f.logs.LastIndex()
	if err != nil {
		return 0, err
	}
	for next := r.machine.index.Load() + 1; next <= last; next++ {
		entry := &raft.Log{}
		if err := f.logs.GetLog(next, entry); err != nil {
			return 0, fmt.Errorf("reading entry %d of the log: %w", next, err)
		}
		r.machine.ApplyBatch([]*raft.Log{entry})
		if err := errors.Join(ctx.Err(), r.up()); err != nil {
			return 0, err
		}
	}
	return max(last, f.snapshots.newest.Load(), r.machine.index.Load()), nil
}

func (r *Replica) rewrite(ctx context.Context, f *files, found *Inspection) error {
	last, err := r.applyRest(ctx, f)
	if err != nil {
		return err
	}
	index := last + 1 // the first entry of the new history is only in the snapshot, not in a log
	c := &command{kind: kindEpoch, time: r.config.Now().UnixMilli()}
	c.epoch, c.ancestry = found.Successor(r.machine.state.timeline.Epoch, r.config.Supersede)
	if r.config.Cluster != 0 {
		c.ancestry = Ancestry{} // the id of the new cluster is random already
	}
	data, err := c.encode()
	if err != nil {
		return err
	}
	r.machine.ApplyBatch([]*raft.Log{{Index: index, Type: raft.LogCommand, Data: data}})
	if err := r.up(); err != nil {
		return err
	}
	if r.config.Cluster != 0 {
		r.machine.state.timeline = timeline.Timeline{Cluster: r.config.Cluster, Epoch: 1}
		r.machine.moved()
	}
	return r.replaceLog(f, index, found.LastTerm)
}

// replaceLog replaces all entries of the log by a snapshot with an index after them.
func (r *Replica) replaceLog(f *files, index, lastTerm uint64) error {
	current, err := f.stable.GetUint64([]byte(raftfix.KeyTerm))
	if err != nil {
		return err
	}
	if err := r.begin(f, index, max(lastTerm, current)); err != nil {
		return err
	}
	return f.logs.DeleteRange(0, index)
}

// begin makes a snapshot of the state with this node as the only member.
func (r *Replica) begin(f *files, index, term uint64) error {
	s, err := r.machine.Snapshot()
	if err != nil {
		return err
	}
	sink, err := f.snapshots.Create(raft.SnapshotVersionMax, index, term, only(r.id, r.config.Network.Address()), 1, r.config.Network.Transport())
	if err != nil {
		return err
	}
	if err := s.Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// unrecovered returns an error if the directory has an unfinished recovery.
func (c *Config) unrecovered() error {
	if c.InMemory {
		return nil
	}
	_, err := os.Stat(filepath.Join(c.Dir, raftDir, recoverFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = replicaerr.Refuse(ClusterState, "a recovery of %s was interrupted; run it again", c.Dir)
	}
	return err
}
