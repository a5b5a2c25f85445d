package core

import (
	"context"
	"errors"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/internal/sourcestate"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// ToDelete converts a request to a transaction with one filter delete.
func (s *Backend) ToDelete(r *v1.DeleteRelationshipsRequest) (tx store.Transaction, err error) {
	if tx.Preconditions, err = wire.ToPreconditions(r.OptionalPreconditions, s.Limits.Preconditions); err != nil {
		return tx, err
	}
	if tx.Metadata, err = wire.ToMetadata(r.OptionalTransactionMetadata, s.Limits.Metadata); err != nil {
		return tx, err
	}
	tx.Deletes = []store.FilterDelete{{Limit: int(r.OptionalLimit), Partial: r.OptionalAllowPartialDeletions}}
	tx.Deletes[0].Filter, err = wire.ToFilter(r.RelationshipFilter)
	return tx, err
}

type deleter struct {
	sequence
	filter store.Filter
	next   store.Transaction // what the next transaction has besides its deletes
}

func (s *Backend) newDeleter(tx store.Transaction, progress func(Written) error) *deleter {
	done := Written{What: "deleted", Next: "repeat the call to delete the rest"}
	d := &deleter{sequence{Backend: s, done: done, progress: progress}, tx.Deletes[0].Filter, tx}
	d.next.Deletes = nil
	return d
}

// DeleteAll deletes all that the filter of tx matches, including concurrent writes. Up to
// Limits.Delete relationships are deleted atomically. Only the first transaction has the
// preconditions, and the last always has the filter.
func (s *Backend) DeleteAll(ctx context.Context, tx store.Transaction, progress func(Written) error) (Written, error) {
	d := s.newDeleter(tx, progress)
	c := d.change()
	more, err := d.deleteMatching(ctx, s.Limits.Delete, false)
	for more && err == nil {
		more, err = d.deleteMore(ctx, c)
	}
	if err == nil {
		err = s.EndSuspension(ctx, c.Operation)
	}
	return d.done, err
}

func (d *deleter) change() Change {
	return Change{Operation: Operation{Name: "delete", Input: d.filter.String()}, PartSize: min(d.Limits.Delete, DefaultPartSize), Write: d.deletePart}
}

func (d *deleter) deleteMore(ctx context.Context, c Change) (more bool, _ error) {
	if free, err := d.allowsAnyOrder(ctx); err != nil {
		return false, err
	} else if free {
		return d.deleteMatching(ctx, c.PartSize, true)
	}
	if err := d.list(ctx, &c); err != nil {
		return false, err
	}
	if err := d.WriteChange(ctx, c); err != nil {
		return false, err
	}
	return d.deleteMatching(ctx, d.Limits.Delete, false)
}

// deleteMatching reports whether more than limit match. Unless partial is set, it then deletes nothing.
func (d *deleter) deleteMatching(ctx context.Context, limit int, partial bool) (more bool, _ error) {
	tx := d.next
	tx.Deletes = []store.FilterDelete{{Filter: d.filter, Limit: limit, Partial: partial}}
	result, err := d.propose(ctx, tx)
	if _, tooMany := errors.AsType[*store.DeleteLimitError](err); tooMany {
		return true, nil
	} else if err != nil {
		return false, err
	}
	d.next.Preconditions = nil
	return result.More, d.committed(ctx, result, result.Deleted)
}

func (d *deleter) deletePart(ctx context.Context, part []store.Update) error {
	tx, expired, now := d.next, 0, d.Now()
	for i := range part {
		if !part[i].Relationship.Trait.Alive(now) {
			expired++
		}
		part[i].Relationship.Trait = nil
	}
	tx.Updates, tx.Bulk, tx.PartOf = part, true, []store.Deletion{{Filter: d.filter, More: true}}
	result, err := d.propose(ctx, tx)
	if err != nil {
		return err
	}
	d.next.Preconditions = nil
	return d.committed(ctx, result, max(result.Deleted-expired, 0))
}

// allowsAnyOrder reports whether every possible match only grants, and no constraint requires it.
func (d *deleter) allowsAnyOrder(ctx context.Context) (bool, error) {
	state, err := d.newestSuspension(ctx)
	if err != nil {
		return false, err
	}
	excluding := effect.Model{Schemas: []*schema.Schema{state.original}}.Excluding()
	return !slices.ContainsFunc(state.original.Relations(), func(r *schema.Relation) bool {
		return slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool {
			k := effect.AllowedKind(r, a)
			return reaches(&d.filter, sourcestate.Gives(k)) && (excluding[k] || d.filter.Relation == "" && requiresRelationship(r.Type))
		})
	}), nil
}

// list sets the updates and the revision of a change.
func (d *deleter) list(ctx context.Context, c *Change) error {
	if err := d.anchor(ctx, c); err != nil {
		return err
	}
	snap, err := d.snapshotAt(ctx, c.At)
	if err != nil {
		return err
	}
	defer snap.Close()
	return d.listAt(ctx, snap, c)
}

func (d *deleter) listAt(ctx context.Context, snap *replica.Snapshot, c *Change) error {
	c.At, c.Updates = snap.Revision(), d.NewSpool(store.Delete)
	for r, err := range snap.Relationships(ctx, d.filter, nil) {
		if err == nil {
			err = c.Updates.Add(store.Update{Op: store.Delete, Relationship: r})
		}
		if err != nil {
			c.Updates.Close()
			return err
		}
	}
	return nil
}
