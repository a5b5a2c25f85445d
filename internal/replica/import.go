package replica

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// The limits of one part of an import, so that no part delays other writes for
// long.
const (
	partUpdates = 8_000
	partBytes   = 1 << 20
)

// Import is a transaction that may be larger than a command. Its relationships go
// through the log in parts, one while the next is being read, and readers do not
// see them. Commit creates all of them at one revision, or none. It must not be
// used concurrently.
type Import struct {
	replica *Replica
	id      uint64
	parts   int
	total   int
	bytes   int // rough size of pending
	pending []engine.Relationship
	sent    chan error // receives the result of the part that is being sent; nil if there is none
	done    bool
	deletes bool // it frees space
}

// MaxImport returns the largest number of relationships in one import.
func (r *Replica) MaxImport() int { return r.config.MaxImport }

// Import starts an import. The caller must call Commit or Abort; otherwise it is
// dropped after ten minutes.
func (r *Replica) Import() *Import {
	return &Import{replica: r, id: randomID()}
}

// randomID returns a number that is not 0.
func randomID() uint64 {
	var b [8]byte
	for {
		_, _ = rand.Read(b[:]) // documented never to fail
		if id := binary.BigEndian.Uint64(b[:]); id != 0 {
			return id
		}
	}
}

// Add adds relationships to create. It returns an *ImportTooLargeError,
// *ImportLostError, *TooLargeError, *UnavailableError or the error of ctx. After an
// error, nothing of the import will be written.
func (i *Import) Add(ctx context.Context, relationships ...engine.Relationship) error {
	if i.total+len(relationships) > i.replica.config.MaxImport {
		return &ImportTooLargeError{Limit: i.replica.config.MaxImport}
	}
	i.total += len(relationships)
	for _, r := range relationships {
		i.pending = append(i.pending, r)
		i.bytes += relationshipSize(&r)
		if len(i.pending) == partUpdates || i.bytes >= partBytes {
			if err := i.send(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// relationshipSize returns roughly the size of a relationship in a command, and
// never less.
func relationshipSize(r *engine.Relationship) int {
	n := 16 + len(r.Resource.Type) + len(r.Resource.ID) + len(r.Relation) +
		len(r.Subject.Type) + len(r.Subject.ID) + len(r.Subject.Relation)
	if r.Trait != nil {
		e := &encoder{}
		e.relationship(r)
		n += len(e.Buf)
	}
	return n
}

// send proposes the pending relationships as one part, once the previous part is in
// the log.
func (i *Import) send(ctx context.Context) error {
	if err := i.arrive(); err != nil || len(i.pending) == 0 {
		return err
	}
	c := &command{kind: kindStage, stage: i.id, part: i.parts, updates: i.pending}
	tx := growing()
	if i.deletes {
		tx = &store.Transaction{}
	}
	if err := i.replica.space.checkTransaction(tx); err != nil {
		return err
	}
	i.parts++
	i.pending = make([]engine.Relationship, 0, len(i.pending))
	i.bytes = 0
	sent := make(chan error, 1)
	i.sent = sent
	go func() {
		a, err := i.replica.propose(ctx, c)
		if err == nil {
			err = a.refusal
		}
		sent <- err
	}()
	return nil
}

// arrive waits for the part that is being sent.
func (i *Import) arrive() error {
	if i.sent == nil {
		return nil
	}
	err := <-i.sent
	i.sent = nil
	return err
}

// Commit creates all relationships that were added at one revision, or none. Of the
// proposal's transaction, only Actor, Metadata and NamesChecked are used. The results are
// those of Propose, and *ImportLostError.
func (i *Import) Commit(ctx context.Context, p Proposal) (Result, error) {
	if i.total == 0 {
		p.Tx = store.Transaction{Actor: p.Tx.Actor, Metadata: p.Tx.Metadata}
		return i.replica.AnyClock().Propose(ctx, p)
	}
	ctx = withRequestID(ctx, p.RequestID)
	c := &command{kind: kindImport, key: newIdempotencyKey(p.Identity, p.IdempotencyKey)}
	c.tx.Actor = p.Tx.Actor
	c.tx.Metadata = p.Tx.Metadata
	c.validated = p.Tx.NamesChecked
	a, err := i.commit(ctx, c)
	if err != nil {
		return Result{}, err
	}
	return i.replica.result(a, p.IdempotencyKey)
}

// commit sends the last part, and then the command that takes all parts.
func (i *Import) commit(ctx context.Context, c *command) (*applied, error) {
	if err := cmp.Or(i.send(ctx), i.arrive()); err != nil {
		return nil, err
	}
	c.stage = i.id
	c.part = i.parts
	a, err := i.replica.propose(ctx, c)
	i.done = err == nil
	return a, err
}

// Abort drops an import. After Commit it does nothing.
func (i *Import) Abort(ctx context.Context) error {
	if i.done || i.parts == 0 {
		return nil
	}
	i.done = true
	_ = i.arrive() // the import is dropped in any case
	_, err := i.replica.propose(ctx, &command{kind: kindDrop, drops: []uint64{i.id}})
	return err
}
