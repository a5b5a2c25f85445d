package openfga

import (
	"cmp"
	"context"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/store"
)

// maxContext is the largest stored context of a condition, in bytes as protobuf.
const maxContext = 32 << 10

// WriteTuples commits deletes followed by writes in one transaction, without a review, as OpenFGA does.
func (v *View) WriteTuples(ctx context.Context, updates []store.TupleUpdate) error {
	_, err := v.propose(ctx, &store.Transaction{Tuples: updates})
	if err != nil && CodeOf(err) == Code(fga.ErrorCode_write_failed_due_to_invalid_input) {
		return cmp.Or(v.recordRefusedDeletes(ctx, updates), err)
	}
	return err
}

// recordRefusedDeletes commits an empty revision for the deletes of missing tuples in a refused write.
// Callers take the refusal for "already revoked", so an undo must not restore these tuples.
func (v *View) recordRefusedDeletes(ctx context.Context, updates []store.TupleUpdate) error {
	if updates[0].Op != store.Delete {
		return nil
	}
	latest, err := v.service.openStore(ctx, v.id)
	if err != nil {
		return err
	}
	defer latest.snap.Close()
	var record store.Transaction
	for _, u := range updates {
		if u.Op != store.Delete {
			break
		}
		r := u.Relationship
		_, stored, err := latest.snap.Find(r.Resource, r.Relation, r.Subject)
		if err != nil {
			return err
		}
		if !stored {
			record.PartOf = append(record.PartOf, store.Deletion{Filter: store.FilterFor(v.Space.namespace(), r)})
		}
	}
	if len(record.PartOf) == 0 {
		return nil
	}
	_, err = latest.commit(ctx, &record)
	return err
}

// Writable validates a tuple against the model, and returns it as it is stored.
func (v *View) Writable(key *fga.TupleKey) (engine.Relationship, error) {
	r, err := v.model.Tuple(key)
	if err != nil {
		return r, Invalid("%v", err)
	}
	if n := proto.Size(key.GetCondition().GetContext()); n > maxContext {
		return r, reason.MarkOversize(Invalid("Invalid tuple '%s'. Reason: its context has %d bytes; at most %d are allowed", fgamodel.KeyText(key), n, maxContext))
	}
	return v.storedNames(r), nil
}

// ImpossibleUser is the error for a filter whose user has a type, but is in no tuple because
// it is malformed. Read finds nothing, as in OpenFGA; a delete is refused.
type ImpossibleUser struct{ *Refusal }

// Filter reads a filter in which each part may be empty, and object and user may be "type:".
func (v *View) Filter(key fgamodel.Key) (f store.Filter, err error) {
	if strings.ContainsRune(fgamodel.KeyText(key), 0) {
		return f, Invalid("the filter has a zero byte, which no tuple contains")
	}
	f.Namespace = v.Space.namespace()
	if text := key.GetObject(); text != "" {
		typeName, id, ok := strings.Cut(text, ":")
		if !ok || typeName == "" {
			return f, Invalid("the object of the filter is %.300q; write type:id, or type: for all of a type", text)
		}
		f.ResourceType = string(v.prefix) + typeName
		f.ResourceID = id
	}
	if text := key.GetRelation(); text != "" {
		if f.Relation, err = fgamodel.ParseRelation(text); err != nil {
			return f, Invalid("%v", err)
		}
	}
	if typeName, id, ok := strings.Cut(key.GetUser(), ":"); ok && id == "" {
		f.Subject = &store.SubjectFilter{Type: string(v.prefix) + typeName}
	} else if key.GetUser() != "" {
		user, err := fgamodel.ParseUser(key.GetUser())
		if err != nil && ok {
			return f, ImpossibleUser{&Refusal{code: Code(fga.ErrorCode_validation_error), message: err.Error()}}
		}
		if err != nil {
			return f, Invalid("%v", err)
		}
		f.Subject = &store.SubjectFilter{Type: string(v.prefix) + user.Type, ID: user.ID, Relation: &user.Relation}
	}
	return f, nil
}
