package openfga

import (
	"context"
	"iter"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// purgeEvery is how often the leader looks for a purge that a restart or a failure interrupted,
// and every node for deleted stores in its caches.
const purgeEvery = time.Minute

const maxQueuedPurges = 4096

// queuePurge has the data of a deleted store removed without a search through all stores.
func (s *Service) queuePurge(dead space) {
	select {
	case s.deleted <- dead:
	default: // the leader's next search finds it
	}
}

// keepPurging removes the data of deleted stores. Nodes that do so at the same time only
// repeat each other's deletes.
func (s *Service) keepPurging(ctx context.Context) {
	tick := time.NewTicker(purgeEvery)
	defer tick.Stop()
	var evicted store.Revision
	for {
		var spaces string // a prefix of the spaces to examine
		select {
		case <-ctx.Done():
			return
		case dead := <-s.deleted:
			spaces = string(dead)
		case <-tick.C:
			evicted = s.evictSince(evicted)
			if !s.config.Replica.Status().Leader {
				continue
			}
		}
		if err := s.purgeDeleted(ctx, spaces); err != nil && ctx.Err() == nil {
			s.config.Logger.Warn("the data of a deleted store could not be removed; retrying in a minute", "error", err)
		}
	}
}

// evictSince evicts deleted stores from the caches, unless nothing was written since the revision
// that the last call returned.
func (s *Service) evictSince(last store.Revision) store.Revision {
	head := s.config.Replica.Head()
	if head == last {
		return last
	}
	snap, err := s.config.Replica.AnyClock().SnapshotAt(head)
	if err != nil {
		return last // the node has no state to read, which its health reports
	}
	defer snap.Close()
	s.evictDeleted(snap.Snapshot)
	return head
}

// purgeDeleted purges the deleted stores among those whose space begins with prefix.
func (s *Service) purgeDeleted(ctx context.Context, prefix string) error {
	snap, err := s.config.Replica.AnyClock().SnapshotAt(s.config.Replica.Head())
	if err != nil {
		return nil // the node has no state to read, which its health reports
	}
	defer snap.Close()
	return forEach(snap.Documents(ctx, spacesPrefix+prefix, ""), func(doc store.Document) error {
		found := space(strings.TrimPrefix(doc.Key, spacesPrefix))
		if _, alive, err := snap.Document(found.alive()); alive || err != nil || !Reserves(doc.Key) {
			return err
		}
		return s.purge(ctx, snap, found)
	})
}

// purge removes the data of one store. Nothing is written to a deleted store, so the snapshot
// has all of it.
func (s *Service) purge(ctx context.Context, snap *replica.Snapshot, dead space) error {
	propose := func(tx store.Transaction) error {
		_, err := s.config.Replica.AnyClock().Propose(ctx, replica.Proposal{Tx: tx})
		return err
	}
	err := inBatches(snap.Tuples(ctx, store.Filter{Namespace: dead.namespace()}, nil), deletion, func(batch []store.TupleUpdate) error {
		return propose(store.Transaction{Tuples: batch})
	})
	if err != nil {
		return err
	}
	removal := func(doc store.Document) store.DocumentUpdate { return store.DocumentUpdate{Key: doc.Key} }
	for _, prefix := range []string{dead.journals(), dead.key("")} {
		err = inBatches(snap.Documents(ctx, prefix, ""), removal, func(batch []store.DocumentUpdate) error {
			return propose(store.Transaction{Documents: batch})
		})
		if err != nil {
			return err
		}
	}
	return propose(store.Transaction{Documents: []store.DocumentUpdate{{Key: dead.listed()}}})
}

// deletion returns the update that deletes a tuple, if it still exists.
func deletion(stored store.TupleUpdate) store.TupleUpdate {
	return store.TupleUpdate{Op: store.Delete, Relationship: stored.Relationship.Key(), Lenient: true}
}

// deleteBatch is small enough that other writes hardly wait for it.
const deleteBatch = 1000

// inBatches makes an update of each item, and writes them a batch at a time.
func inBatches[T, U any](items iter.Seq2[T, error], update func(T) U, write func([]U) error) error {
	var batch []U
	for item, err := range items {
		if err != nil {
			return err
		}
		batch = append(batch, update(item))
		if len(batch) == deleteBatch {
			if err := write(batch); err != nil {
				return err
			}
			batch = nil
		}
	}
	if batch == nil {
		return nil
	}
	return write(batch)
}
