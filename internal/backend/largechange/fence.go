package largechange

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// fenceKey is the document whose version is the fencing token. Like a journal, only the server writes it.
const fenceKey = cascade.JournalPrefix + "fence"

// fence lets one delete in the cluster commit at a time, after it has seen all that the others have
// committed. Within a node, that takes a lock. Between nodes, the one that has last written a document
// holds the token, and each of its commits is conditional on that version. So nobody waits for a
// member that has failed, and a node that deletes alone writes the document once.
type fence struct {
	lock *semaphore.Weighted // guards the other fields

	token     store.Revision // 0 if this node may not hold it
	writeTime time.Duration  // what it took to get the token
	usedAt    time.Time      // the end of the last commit
}

// maxTurn bounds how long a node leaves the token to the others.
const maxTurn = time.Second

// awaitTurn leaves the token to another node for several of its commits, if this one has only just lost
// it. Otherwise busy nodes would take it from each other before any could commit.
func (f *fence) awaitTurn(ctx context.Context) error {
	turn := min(4*f.writeTime+rand.N(8*f.writeTime+1), maxTurn)
	return retry.Sleep(ctx, time.Until(f.usedAt.Add(turn)))
}

// withFence calls commit with the precondition that its transaction must have, if any. This node has
// applied every earlier fenced transaction by then.
func (s *Runner) withFence(ctx context.Context, commit func(...store.DocumentPrecondition) error) error {
	if err := s.Access.AwaitRate(ctx); err != nil { // a key's debt must not delay the others
		return err
	}
	f := &s.fence
	if err := f.lock.Acquire(ctx, 1); err != nil {
		return err
	}
	defer f.lock.Release(1)
	if s.Replica.Alone() {
		f.token = 0
		return commit()
	}
	if !s.holdsToken() {
		if err := f.awaitTurn(ctx); err != nil {
			return err
		}
		began := time.Now()
		value := strconv.AppendQuote(nil, backend.RequestID(ctx)+" "+s.Replica.Token(s.Replica.Head()))
		result, err := s.changeJournal(ctx, store.DocumentUpdate{Key: fenceKey, Class: store.ClassOpen, Value: value})
		if errtype.Is[*store.DiskFullError](err) { // deletes are what frees it
			return commit()
		}
		if err != nil {
			return err
		}
		f.token = result.Revision
		f.writeTime = time.Since(began)
	}
	err := commit(store.DocumentPrecondition{Key: fenceKey, Version: f.token})
	f.usedAt = time.Now()
	if e, ok := errors.AsType[*replica.UnavailableError](err); lostFence(err) || (ok && e.MayApply) {
		f.token = 0 // a new token also keeps a transaction with an unknown outcome from being applied later
	}
	return err
}

func (s *Runner) holdsToken() bool {
	snap, err := s.localSnapshot()
	if err != nil {
		return false
	}
	defer snap.Close()
	doc, found, err := snap.Document(fenceKey)
	return found && err == nil && doc.Version == s.fence.token
}

func lostFence(err error) bool {
	conflict, ok := errors.AsType[*store.DocumentVersionError](err)
	return ok && conflict.Key == fenceKey
}
