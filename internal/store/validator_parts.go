package store

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// conflicts collects the refusals of a move on a snapshot, where Apply stops at the first.
type conflicts struct {
	count    int
	examples []error
}

// add returns the error unless it was collected.
func (c *conflicts) add(err error) error {
	if c == nil || !IsRefusal(err) {
		return err
	}
	c.count++
	if c.count <= maxExamples {
		c.examples = append(c.examples, err)
	}
	return nil
}

func (c *conflicts) err() error {
	if c == nil || c.count == 0 {
		return nil
	} else if c.count == 1 {
		return c.examples[0]
	}
	var others strings.Builder
	for _, err := range c.examples[1:] {
		others.WriteString("\n" + err.Error())
	}
	return fmt.Errorf("%d conflicts, including:\n%w%s", c.count, c.examples[0], &others)
}

// ValidateInParts is Validate for the Preconditions, Deletes and Moves of a change that takes several
// transactions. It holds partSize relationships at a time, or all of one resource if they depend
// on each other, and calls pause for each that it reads.
func (sn *Snapshot) ValidateInParts(ctx context.Context, tx Transaction, partSize int, pause func(context.Context) error) error {
	v, err := sn.newValidator(ctx, &tx)
	if err == nil {
		err = runSteps(ctx, v.readSchema, v.preconditions, v.filterAliases, v.checkMoves, v.recordMoves)
	}
	if err != nil || v.schema == nil {
		return err
	}
	for _, t := range v.schema.Types() {
		affected := len(t.Constraints) > 0 && slices.ContainsFunc(tx.Deletes, func(d FilterDelete) bool { return cmp.Or(d.Filter.ResourceType, t.Name) == t.Name })
		for k := range v.counts {
			affected = affected || (k.Type == t.Name && tx.moveOf(k) >= 0)
		}
		if affected && err == nil {
			err = v.typeInParts(ctx, t, partSize, pause)
		}
	}
	return cmp.Or(err, v.sweptTargets(ctx, sn), v.conflicts.err())
}

// moveOf returns the index of the first move that rewrites a kind, or -1.
func (tx *Transaction) moveOf(k Kind) int {
	return slices.IndexFunc(tx.Moves, func(m Move) bool { return m.Rewrites(k) })
}

func (v *validator) typeInParts(ctx context.Context, t *schema.Type, partSize int, pause func(context.Context) error) error {
	var part []*change
	flush := func() error {
		for _, c := range part {
			if !v.tx.deletes(&c.Relationship) {
				if err := v.conflicts.add(v.writeTarget(v.tx.Moves[v.tx.moveOf(KindOf(&c.Relationship))], c)); err != nil {
					return err
				}
			}
		}
		defer clear(v.byKey)
		part = nil
		return runSteps(ctx, v.updates, v.settle, v.constraints)
	}
	independent := len(t.Constraints)+len(v.tx.Deletes) == 0 && len(v.tx.Moves) == 1
	var err error
	fault := v.matching(&Filter{ResourceType: t.Name}, true, func(r engine.Relationship, value []byte) bool {
		if err = pause(ctx); err != nil || (!v.tx.deletes(&r) && v.tx.moveOf(KindOf(&r)) < 0) {
			return err == nil
		}
		// With subjects of the same type, two sources can have one target.
		if len(part) >= partSize && (part[len(part)-1].Relationship.Resource != r.Resource || (independent && (!v.tx.Moves[0].Subjects || v.tx.Moves[0].Type != t.Name))) {
			err = flush()
		}
		part = append(part, v.removeSource(r, value))
		return err == nil
	})
	if err = cmp.Or(fault, err); err != nil {
		return err
	}
	return flush()
}

func (v *validator) removeSource(r engine.Relationship, value []byte) *change {
	c := &change{Change: Change{Op: Delete, Relationship: r, Before: r.Trait}, key: forwardKey(nil, &r), before: bytes.Clone(value), had: true}
	v.byKey[string(c.key)] = c
	return c
}

// sweptTargets finds targets that expired and were removed while their source was stored. Only
// the retained history has them, and reading it would take too long for Apply.
func (v *validator) sweptTargets(ctx context.Context, sn *Snapshot) error {
	expires := func(r *schema.Relation) bool {
		return slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Expiration })
	}
	hadTarget := func(m Move) bool { return v.previous.Relation(m.Type, m.To) != nil }
	if !slices.ContainsFunc(v.tx.Moves, hadTarget) || !slices.ContainsFunc(v.previous.Relations(), expires) {
		return nil
	}
	for r, err := range v.view.records(sn.db.readers.oldest(), sn.rev) {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if !r.Expiry {
			continue
		}
		for c := range r.Changes(AllRelationships) {
			if err := v.conflicts.add(v.sweptTarget(sn, c.Relationship, r.Revision)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *validator) sweptTarget(sn *Snapshot, target engine.Relationship, swept Revision) error {
	for _, alias := range Moves(v.tx.Moves).Aliases(target) {
		source, written, stored, err := sn.Written(alias)
		_, _, renewed, fault := sn.Written(target)
		if err := cmp.Or(err, fault); err != nil {
			return err
		}
		if stored && written < swept && !renewed && source.Trait.Alive(v.now) && moved(alias, v.tx.Moves) == target.Key() {
			return v.tx.Moves[v.tx.moveOf(KindOf(&source))].refuse("%s would renew %s, which has expired; delete the first, or write the second again", source, target)
		}
	}
	return nil
}
