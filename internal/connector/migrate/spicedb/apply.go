package spicedb

import (
	"context"
	"errors"
	"maps"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/schema"
)

const errSchemaUnknown = recopy("the source's schema at these changes cannot be read")

// chooseSchema makes f.schema the one that the source had at the end of the gathered
// changes. now was read after them; schemaAt is their last schema change, if they have one.
func (f *follower) chooseSchema(ctx context.Context, now *Source, schemaAt string) error {
	had := func(token string, candidate *schema.Schema) (yes bool) {
		err := f.backoff().Do(ctx, func() (err error) {
			yes, err = now.hadSchema(ctx, token, candidate)
			return err
		})
		return yes && err == nil
	}
	if schemaAt != "" {
		if latest, err := compile(RepairSchema(now.Schema)); err != nil || !had(schemaAt, latest) {
			return errSchemaUnknown
		}
		f.next.schema = digest(now.Schema)
		return f.adopt(ctx, now)
	}
	same := digest(now.Schema) == f.next.schema
	switch {
	case same && f.announces, had(f.next.position.exact(), f.schema):
		return nil
	case same && !had(now.revision.GetToken(), f.schema): // it cannot compare schemas, so the text is all there is
		return ctx.Err()
	}
	return errSchemaUnknown
}

// apply writes gathered changes, their schema and the position after them as one transaction.
func (f *follower) apply(ctx context.Context, changes batch, newSchema bool) (err error) {
	if newSchema && (len(f.held) > 0 || len(retypedCaveats(f.stored, f.schema)) > 0) {
		return recopy("the new schema affects stored contexts")
	}
	var updates []*v1.RelationshipUpdate
	found := f.newFindings(true)
	before := len(f.held)
	for _, u := range changes.updates {
		r := u.GetRelationship()
		delete(f.held, key(r))
		if u.GetOperation() != v1.RelationshipUpdate_OPERATION_DELETE {
			if allowed, _ := fits(f.schema, r); !allowed && !f.announces {
				return errSchemaUnknown
			}
			if admitted := f.admit(r, found); admitted != nil {
				updates = append(updates, touch(admitted))
				continue
			}
		}
		if _, storable := fits(f.stored, r); storable && checkIDs(r) == nil {
			updates = append(updates, remove(r))
		}
	}
	s := f.stored
	if newSchema || len(found.held) > 0 || len(f.held) != before {
		maps.Copy(f.held, found.held)
		if s, err = withPlaceholders(f.schema, f.held); err != nil {
			return err
		}
	}
	if err = f.commit(ctx, s, updates, f.next); errors.Is(err, errNotAtomic) {
		return recopy(errNotAtomic.Error())
	} else if err != nil {
		return err
	}
	if newSchema {
		f.told = -1
		f.Reporter.Note("the source's new schema was applied to %s", f.target())
	}
	if len(found.held) > 0 {
		f.Reporter.Note("%d quarantined: checks that depend on them fail until they are corrected at the source", len(f.held))
	}
	f.Reporter.Progress("changes applied", len(changes.updates))
	return nil
}
