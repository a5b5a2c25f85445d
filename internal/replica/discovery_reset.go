package replica

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/pemba-authz/pemba/internal/lib/durable"
	"github.com/pemba-authz/pemba/internal/store"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// A package starts each node as a cluster of one. If such a node is restarted with the settings
// of a larger cluster and is still unwritten, it resets its directory and starts as an empty node.
//
// Invariants:
//   - The reset is decided before raft starts, and committed under the same directory lock, by
//     renaming FORMAT. No write can come between the two.
//   - No release opens a directory that has raftDir but no FORMAT. FORMAT returns last, so after
//     a crash the directory is untouched, or empty, or closed until Open completes the reset.
//   - Only the store's files and the contents of raftDir are removed.

const (
	formatFile    = "FORMAT"
	resettingFile = "RESETTING" // FORMAT, during a reset
	resetFile     = "reset"     // in raftDir of a directory that was reset

	// storeFiles matches the store's entries in the data directory, except for FORMAT and LOCK.
	storeFiles = `^(db|db-\d+|graph|aside|trial|CURRENT|CHECKPOINT)$`
)

// errReset means that a reset is committed, and the directory must be opened again.
var errReset = errors.New("the data directory is being reset")

// bootOrReset is boot, except that it returns errReset after it has committed a reset.
func (r *Replica) bootOrReset(ctx context.Context) (*files, error) {
	if err := r.config.completeReset(); err != nil {
		return nil, err
	}
	f, err := r.boot(ctx) // it fails if the store has revisions that the log lacks
	if err != nil {
		return nil, err
	}
	reset, err := r.shouldReset(ctx, f)
	if err != nil {
		return nil, errors.Join(err, f.close(), r.store.Close())
	}
	if !reset {
		return f, nil
	}
	if err := r.commitReset(f); err != nil {
		return nil, err
	}
	return nil, errReset
}

// shouldReset reports whether this node should give up its cluster of one.
func (r *Replica) shouldReset(ctx context.Context, f *files) (bool, error) {
	c := &r.config
	if f.fresh || len(c.Join) == 0 || c.Expect == 1 || len(c.checkFounding()) > 0 {
		return false, nil
	}
	unwritten, err := r.unwritten(f.logs)
	if err != nil || !unwritten {
		return false, err
	}
	ours := r.timeline.Load().Cluster
	joinable := false
	resolving, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	addresses, _ := r.discovery.addresses(resolving)
	for _, other := range r.discovery.peerStates(ctx, addresses) {
		if ours != 0 && other.GetPledge().GetCluster() == ours {
			return false, nil // that node would wait for this cluster forever
		}
		if other.GetCluster() != 0 && other.GetCluster() != ours {
			joinable = true
		}
	}
	// Without Expect, empty nodes bootstrap nothing, so the last cluster must remain.
	return c.Expect > 1 || joinable, ctx.Err()
}

// peerStates returns the states of the nodes at the addresses, nil for those that do not answer.
// Unlike ask, it works before raft has started, and tells them nothing about this node.
func (d *discovery) peerStates(ctx context.Context, addresses []string) []*peerv1.StateResponse {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	states := make([]*peerv1.StateResponse, len(addresses))
	var asked sync.WaitGroup
	for i, address := range addresses {
		if address == d.config.Network.Address() {
			continue
		}
		asked.Go(func() {
			if peer, err := d.config.Network.Peer(address); err == nil {
				states[i], _ = peer.State(ctx, &peerv1.StateRequest{}) // findCluster reports unreachable nodes
			}
		})
	}
	asked.Wait()
	return states
}

// commitReset closes the log and the store, and commits the reset.
func (r *Replica) commitReset(f *files) error {
	dir := r.config.Dir
	r.config.Logger.Info("this single-node cluster was never written to; the node starts empty, to form a cluster with the nodes named by --join",
		"cluster", fmt.Sprintf("%016x", r.timeline.Load().Cluster))
	err := f.close()
	if err == nil {
		err = os.Rename(filepath.Join(dir, formatFile), filepath.Join(dir, resettingFile))
	}
	return errors.Join(err, r.store.Close())
}

// completeReset empties the directory if a reset is committed.
func (c *Config) completeReset() (err error) {
	if c.InMemory || !resetting(c.Dir) {
		return nil
	}
	lock, err := store.Lock(c.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if !resetting(c.Dir) { // another process held the lock first
		return nil
	}
	steps, err := resetSteps(c.Dir)
	if err != nil {
		return err
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return fmt.Errorf("resetting the unused data directory %s: %w", c.Dir, err)
		}
	}
	return nil
}

func resetting(dir string) bool {
	if _, err := os.Stat(filepath.Join(dir, resettingFile)); err != nil {
		return false
	}
	_, err := os.Stat(filepath.Join(dir, formatFile))
	return errors.Is(err, fs.ErrNotExist)
}

// resetSteps returns what remains of a committed reset. A crash may follow any step.
func resetSteps(dir string) ([]func() error, error) {
	syncDir := func() error { return durable.SyncDir(dir) }
	steps := []func() error{syncDir}
	logDir := filepath.Join(dir, raftDir)
	ofStore := regexp.MustCompile(storeFiles)
	for _, parent := range []string{dir, logDir} {
		entries, err := os.ReadDir(parent)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			if parent == logDir || ofStore.MatchString(entry.Name()) {
				steps = append(steps, func() error { return os.RemoveAll(filepath.Join(parent, entry.Name())) })
			}
		}
	}
	return append(steps,
		func() error { return durable.WriteFile(filepath.Join(logDir, resetFile), nil) }, // also syncs logDir
		syncDir,
		func() error { return os.Rename(filepath.Join(dir, resettingFile), filepath.Join(dir, formatFile)) },
		syncDir,
	), nil
}

// joinHold returns why a node that was reset must not ask member for admission yet, "" if it may.
// Its peers may have been started alone too. Joining one of them ends that one's chance of a
// reset, which would split the nodes if another has data. missing describes the silent addresses.
func (d *discovery) joinHold(member *peerv1.StateResponse, others []*peerv1.StateResponse, missing []string) string {
	c := d.config
	if c.InMemory || d.pledge.Current() != nil {
		return ""
	}
	if _, err := os.Stat(filepath.Join(c.Dir, raftDir, resetFile)); err != nil {
		return ""
	}
	const choose = "to choose a cluster now, run `pemba cluster join ADDRESS` on this node"
	foreign := slices.IndexFunc(others, func(o *peerv1.StateResponse) bool {
		return o.GetCluster() != 0 && o.GetCluster() != member.GetCluster()
	})
	if foreign >= 0 {
		return fmt.Sprintf("the node is waiting to join, because %s and %s belong to different clusters: restart them with --join, and run `pemba cluster status` on them if both keep their data; %s",
			member.GetAddress(), others[foreign].GetAddress(), choose)
	}
	allAnswered := len(missing) == 0 || (c.Expect > 1 && len(others)+1 >= c.Expect)
	if len(member.GetServers()) == 1 && !allAnswered {
		return fmt.Sprintf("the node is waiting to join %s until the other nodes answer, because one of them may have data (%s); %s",
			member.GetAddress(), strings.Join(missing, "; "), choose)
	}
	return ""
}
