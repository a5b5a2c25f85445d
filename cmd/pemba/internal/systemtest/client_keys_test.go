package systemtest

import (
	"context"
	"fmt"
	"sync"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// retryWindow is well within the time for which a cluster remembers any kind of key.
const retryWindow = time.Minute

// keyedWrite is a write with an idempotency key, and its first result.
type keyedWrite struct {
	key  string
	sent time.Time
	call func(context.Context, *node) (proto.Message, error)

	plannedWith deletePlanning

	response proto.Message
	err      error
}

// deletePlanning decides whether a delete by filter is valid, and which transactions it consists
// of. Its key is bound to those, so after a change a retry may be refused, but is never applied.
type deletePlanning struct {
	shape shape
	limit int
}

func (k *keyedWrite) send(ctx context.Context, n *node) (proto.Message, error) {
	return k.call(metadata.AppendToOutgoingContext(ctx, "idempotency-key", k.key), n)
}

// newKeyed registers a write, which the caller must then send.
func (w *world) newKeyed(call func(context.Context, *node) (proto.Message, error)) *keyedWrite {
	prefix := oneOf(w.random, "own", retry.AutomaticKeyPrefix)
	w.keysIssued++
	k := &keyedWrite{key: fmt.Sprint(prefix, w.keysIssued), sent: w.now(), call: call}
	w.keyed = append(w.keyed, k)
	return k
}

func (w *world) sendKeyed(n *node, call func(context.Context, *node) (proto.Message, error)) (proto.Message, error) {
	k := w.newKeyed(call)
	k.plannedWith = deletePlanning{w.shape, n.deleteLimit}
	k.response, k.err = k.send(w.ctx, n)
	return k.response, k.err
}

func writeCall(updates ...*v1.RelationshipUpdate) func(context.Context, *node) (proto.Message, error) {
	return func(ctx context.Context, n *node) (proto.Message, error) {
		return n.Permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: updates})
	}
}

func updateOf(operation v1.RelationshipUpdate_Operation, r engine.Relationship) *v1.RelationshipUpdate {
	return &v1.RelationshipUpdate{Operation: operation, Relationship: must(cli.WireRelationship(r))}
}

// refusedWrite removes the cause of a refusal, so that only the key keeps a retry from succeeding.
func (w *world) refusedWrite() {
	one := []engine.Relationship{w.drawRelationship()}
	w.update(one, nil)
	_, err := w.sendKeyed(w.primary, writeCall(updateOf(v1.RelationshipUpdate_OPERATION_CREATE, one[0])))
	if !cli.IsCode(err, codes.AlreadyExists) {
		failf("creating %s again: %v", one[0], err)
	}
	w.update(nil, one)
}

// writeConcurrently sends so many small writes at once that a follower forwards them in batches.
func (w *world) writeConcurrently(n *node) {
	first := len(w.keyed)
	var running sync.WaitGroup
	for _, r := range w.drawDistinct(16) {
		k := w.newKeyed(writeCall(updateOf(v1.RelationshipUpdate_OPERATION_TOUCH, r)))
		running.Go(func() { k.response, k.err = k.send(w.ctx, n) })
		w.put(r)
	}
	running.Wait()
	for _, k := range w.keyed[first:] {
		check(k.err)
	}
	w.undoable = nil
}

// retryWrites repeats the last writes and some earlier ones. Each must return its first result.
// That none is applied again shows in the reads that follow.
func (w *world) retryWrites(n *node) {
	const (
		last    = 3
		earlier = 6 // on average
	)
	for i, k := range w.keyed {
		chosen := i >= len(w.keyed)-last || w.random.IntN(len(w.keyed)) < earlier
		if !chosen || w.now().Sub(k.sent) > retryWindow {
			continue
		}
		response, err := k.send(w.ctx, n)
		first, isDelete := k.response.(*v1.DeleteRelationshipsResponse)
		replanned := isDelete && k.plannedWith != deletePlanning{w.shape, n.deleteLimit}
		if replanned && (cli.IsCode(err, codes.InvalidArgument) || cli.IsCode(err, codes.FailedPrecondition)) {
			continue
		}
		if isDelete && err == nil && k.err == nil && n.isBelowHistory(first.DeletedAt) {
			// Only the change record tells how many of the deleted relationships had expired.
			retried := response.(*v1.DeleteRelationshipsResponse)
			retried.RelationshipsDeletedCount = min(retried.RelationshipsDeletedCount, first.RelationshipsDeletedCount)
		}
		if status.Code(err) != status.Code(k.err) || !proto.Equal(response, k.response) {
			failf("the retry of %s returned (%v, %v) instead of (%v, %v)", k.key, response, err, k.response, k.err)
		}
	}
}

// isBelowHistory reports whether the change record of a revision has been discarded.
func (n *node) isBelowHistory(token *v1.ZedToken) bool {
	revision, err := n.replica.ParseToken(token.GetToken())
	return err == nil && revision <= n.replica.Status().Floor
}
