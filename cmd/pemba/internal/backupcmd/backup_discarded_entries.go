package backupcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/change/discarded"
	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

var operationNames = map[store.Op]string{store.Create: discarded.OpCreate, store.Touch: discarded.OpTouch, store.Delete: discarded.OpDelete}

// describer turns the revisions after the target of a restore into entries.
type describer struct {
	target *store.Snapshot
	emit   func(*discarded.Entry) error

	stores  openfga.ArchivedStores
	rules   map[*openfga.Archived]*discarded.Rules // nil is the main schema
	deleted map[*openfga.Archived]bool

	last       store.Revision
	schemaText string            // as of last
	unfinished map[author]uint64 // the first revision of a command with more parts
}

type author struct {
	actor string
	claim attribution.Claim
}

func newDescriber(ctx context.Context, target *store.Snapshot, emit func(*discarded.Entry) error) (*describer, error) {
	s, err := target.Schema()
	if errors.Is(err, store.ErrNoSchema) {
		s = &schema.Schema{}
	} else if err != nil {
		return nil, err
	}
	d := &describer{
		target: target, emit: emit, last: target.Revision(), schemaText: s.Source(),
		rules:   map[*openfga.Archived]*discarded.Rules{nil: discarded.NewRules(s)},
		deleted: map[*openfga.Archived]bool{}, unfinished: map[author]uint64{},
	}
	d.stores, err = openfga.ReadArchivedStores(ctx, target)
	return d, err
}

func (d *describer) gap(fault error) error {
	return d.emit(&discarded.Entry{Revision: uint64(d.last + 1), Kind: discarded.Gap, Description: fault.Error()})
}

func (d *describer) describe(ctx context.Context, delta *store.Delta) error {
	d.last = delta.Revision
	if delta.Expiry { // the restored data expires by itself
		return nil
	}
	head := discarded.Entry{
		Revision: uint64(delta.Revision), PartOf: d.partOf(delta),
		Time: delta.Time.UTC(), Actor: delta.Actor, Claim: attribution.FromMetadata(delta.Metadata),
	}
	var actions []portal.AuditedAction
	for _, doc := range delta.Documents {
		if action, ok := portal.ActionOf(doc); ok {
			actions = append(actions, action)
		}
	}
	changesSchema := delta.Schema && delta.SchemaText != d.schemaText
	moves := undo.Moved(delta.Metadata)
	// A rename or a move deletes what it writes under another name, and only the portal may write its types.
	implied := changesSchema || moves || len(actions) > 0
	revokes, err := d.relationships(ctx, head, delta, implied)

	event := func(kind discarded.Kind, storeID, description string) {
		e := head
		e.Kind = kind
		e.Store = storeID
		e.Description = description
		if err == nil {
			err = d.emit(&e)
		}
	}
	if changesSchema {
		d.schemaText = delta.SchemaText
		event(discarded.Schema, "", "the schema was changed")
	}
	if moves && head.PartOf == 0 {
		event(discarded.Move, "", "relationships were moved to another relation")
	}
	for _, a := range actions {
		description := fmt.Sprintf("%s of %s in the company %s", a.Action, a.Target, a.Company)
		if a.Deactivates() {
			event(discarded.Deactivation, "", description)
		} else if revokes || a.MayRevoke() {
			event(discarded.Portal, "", description)
		}
	}
	for _, doc := range delta.Documents {
		if s, deleted := d.stores.OfDocument(doc); s != nil && deleted {
			d.deleted[s] = true
			event(discarded.StoreDeleted, s.ID, "the store was deleted")
		} else if s != nil {
			event(discarded.Schema, s.ID, "a model was written")
		}
	}
	return err
}

// partOf finds the command of a transaction by its author, because a backup has no IDs of labels.
// The parts of a delete by filter have no label at all, so package discarded presumes them.
func (d *describer) partOf(delta *store.Delta) (first uint64) {
	if !delta.Labeled {
		return 0
	}
	by := author{delta.Actor, attribution.FromMetadata(delta.Metadata)}
	if !delta.Label.First {
		first = d.unfinished[by]
	}
	switch {
	case delta.Label.More && first == 0:
		d.unfinished[by] = uint64(delta.Revision)
	case !delta.Label.More && first != 0:
		delete(d.unfinished, by)
	}
	return first
}

// relationships emits the changes of a revision, and reports whether one of them may revoke.
func (d *describer) relationships(ctx context.Context, head discarded.Entry, delta *store.Delta, implied bool) (revokes bool, _ error) {
	for c := range delta.Changes {
		s, isTuple := d.stores.OfType(c.Relationship.Resource.Type)
		if isTuple && (s == nil || d.deleted[s]) { // the restore lacks the store, or this only clears its data away
			continue
		}
		rules, err := d.rulesOf(ctx, s)
		if err != nil {
			return false, err
		}
		e := head
		e.Operation = operationNames[c.Op]
		r := c.Relationship
		if isTuple {
			e.Store = s.ID
			r = s.Prefix.Plain(r)
		}
		trait := c.Relationship.Trait // as stored, like the one before
		c.Relationship = r.Key()
		c.Relationship.Trait = trait
		e.Kind = rules.KindOf(c)
		revokes = revokes || e.Kind.MayRevoke()
		if implied {
			e.Kind = discarded.Implied
		}
		if e.Relationship, err = humanize.JSON(backup.RelationshipData(r)); err != nil {
			return false, err
		}
		if err := d.emit(&e); err != nil {
			return false, err
		}
	}
	return revokes, nil
}

func (d *describer) rulesOf(ctx context.Context, s *openfga.Archived) (*discarded.Rules, error) {
	if d.rules[s] == nil {
		model, err := s.Schema(ctx, d.target)
		if err != nil {
			return nil, fmt.Errorf("the model of store %s: %w", s.ID, err)
		}
		d.rules[s] = discarded.NewRules(model)
	}
	return d.rules[s], nil
}
