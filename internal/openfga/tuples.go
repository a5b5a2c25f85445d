package openfga

import (
	"cmp"
	"context"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// maxContext is the largest stored context of a condition, in bytes as protobuf.
const maxContext = 32 << 10

// Write deletes and writes tuples in one transaction.
func (s *Service) Write(ctx context.Context, r *fga.WriteRequest) (*fga.WriteResponse, error) {
	// A model never changes, so only the search for the newest has to be consistent. So has the search
	// for an attempt with another model, which the log would not recognize.
	keyed := keyedWrite(ctx, r)
	mode := replica.MinimizeLatency
	if r.GetAuthorizationModelId() == "" || keyed != nil {
		mode = replica.FullyConsistent
	}
	v, err := s.openCurrent(ctx, scope{r.GetStoreId(), true, r.GetAuthorizationModelId(), mode})
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	key, err := v.keyInUse(ctx, keyed, "")
	if err != nil {
		return nil, err
	}
	_, err = v.once(ctx, key, func() error { return v.writeTuples(ctx, r) })
	if errtype.Is[*replica.RetryMismatchError](err) { // the refused attempt had the same tuples in another order
		err = refuse(fga.ErrorCode_write_failed_due_to_invalid_input, "%v", retry.ErrNoDetails)
	}
	return &fga.WriteResponse{}, err
}

func (v *view) writeTuples(ctx context.Context, r *fga.WriteRequest) error {
	updates, err := v.requestedUpdates(r)
	if err != nil {
		return err
	}
	_, err = v.propose(ctx, &store.Transaction{Tuples: updates})
	if err != nil && codeOf(err) == code(fga.ErrorCode_write_failed_due_to_invalid_input) {
		return cmp.Or(v.recordRefusedDeletes(ctx, updates), err)
	}
	return err
}

// recordRefusedDeletes commits an empty revision for the deletes of missing tuples in a refused write.
// Callers take the refusal for "already revoked", so an undo must not restore these tuples.
func (v *view) recordRefusedDeletes(ctx context.Context, updates []store.TupleUpdate) error {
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

// requestedUpdates validates a request, and returns its deletes followed by its writes.
func (v *view) requestedUpdates(r *fga.WriteRequest) ([]store.TupleUpdate, error) {
	writes, badWrite := v.writes(r.GetWrites())
	deletes, badDelete := v.deletes(r.GetDeletes())
	if err := cmp.Or(badWrite, badDelete); err != nil {
		return nil, err
	}
	updates := append(deletes, writes...)
	seen := make(map[engine.Relationship]bool, len(updates))
	for i := range updates {
		key := updates[i].Relationship.Key()
		if seen[key] {
			return nil, refuse(fga.ErrorCode_cannot_allow_duplicate_tuples_in_one_request, "duplicate tuple in write: %s", tupleFields(v.keyOf(key)))
		}
		seen[key] = true
	}
	switch n := len(writes) + len(r.GetDeletes().GetTupleKeys()); {
	case n == 0:
		return nil, refuse(fga.ErrorCode_invalid_write_input, "Invalid input. Make sure you provide at least one write, or at least one delete")
	case n > v.service.limits.TuplesPerWrite:
		return nil, reason.MarkOversize(refuse(fga.ErrorCode_exceeded_entity_limit, "The number of write operations exceeds the allowed limit of %d: the request has %d tuples (--openfga-max-tuples-per-write)", v.service.limits.TuplesPerWrite, n))
	}
	return updates, nil
}

// ignores reads on_duplicate or on_missing.
func ignores(field, word string) (bool, error) {
	if word != "" && word != "error" && word != "ignore" {
		return false, invalid(`%s is %.40q; it must be "error" or "ignore"`, field, word)
	}
	return word == "ignore", nil
}

func (v *view) writes(w *fga.WriteRequestWrites) (updates []store.TupleUpdate, err error) {
	lenient, err := ignores("on_duplicate", w.GetOnDuplicate())
	if err != nil {
		return nil, err
	}
	for _, key := range w.GetTupleKeys() {
		r, err := v.writable(key)
		if err != nil {
			return nil, err
		}
		updates = append(updates, store.TupleUpdate{Op: store.Create, Relationship: r, Lenient: lenient})
	}
	return updates, nil
}

// writable validates a tuple against the model, and returns it as it is stored.
func (v *view) writable(key *fga.TupleKey) (engine.Relationship, error) {
	r, err := v.model.Tuple(key)
	if err != nil {
		return r, invalid("%v", err)
	}
	if n := proto.Size(key.GetCondition().GetContext()); n > maxContext {
		return r, reason.MarkOversize(invalid("Invalid tuple '%s'. Reason: its context has %d bytes; at most %d are allowed", fgamodel.KeyText(key), n, maxContext))
	}
	return v.storedNames(r), nil
}

// deletes does not ask the model, so that the tuples of older models can be deleted.
func (v *view) deletes(d *fga.WriteRequestDeletes) (updates []store.TupleUpdate, err error) {
	lenient, err := ignores("on_missing", d.GetOnMissing())
	if err != nil {
		return nil, err
	}
	for _, key := range d.GetTupleKeys() {
		r, err := v.prefix.Relationship(&fga.TupleKey{Object: key.GetObject(), Relation: key.GetRelation(), User: key.GetUser()})
		switch {
		case err == nil:
			updates = append(updates, store.TupleUpdate{Op: store.Delete, Relationship: r, Lenient: lenient})
		case !couldBeUser(key.GetUser()):
			return nil, invalid("%v", err)
		case !lenient: // a malformed tuple cannot exist
			return nil, refusedTuple(key, store.TupleMissing)
		}
	}
	return updates, nil
}

// couldBeUser reports whether a text is a user, or a bare word as models of schema 1.0 had them.
func couldBeUser(text string) bool {
	_, err := fgamodel.ParseUser(text)
	return err == nil || (text != "" && !strings.ContainsAny(text, ":# \t\r\n"))
}

// Read lists the stored tuples that match a filter.
func (s *Service) Read(ctx context.Context, r *fga.ReadRequest) (*fga.ReadResponse, error) {
	v, err := s.openAt(ctx, scope{store: r.GetStoreId(), mode: s.readMode(ctx, r.GetConsistency())}, "", s.openCurrent)
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	filter, err := v.filter(r.GetTupleKey())
	if errtype.Is[impossibleUser](err) {
		return &fga.ReadResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	after, err := v.lastRead(r.GetContinuationToken(), &filter)
	if err != nil {
		return nil, err
	}
	resp := &fga.ReadResponse{}
	for found, err := range v.snap.Tuples(ctx, filter, after) {
		if err != nil {
			return nil, err
		}
		if n := len(resp.Tuples); n == pageSize(r.GetPageSize()) {
			last := resp.Tuples[n-1].Key
			resp.ContinuationToken = newToken("tuples", last.Object, last.Relation, last.User)
			break
		}
		key, err := v.prefix.TupleKey(found.Relationship)
		if err != nil {
			return nil, err
		}
		resp.Tuples = append(resp.Tuples, &fga.Tuple{Key: key, Timestamp: timestamppb.New(found.Time)})
	}
	return resp, nil
}

// lastRead returns the tuple in a token of Read, nil if there is no token.
func (v *view) lastRead(token string, f *store.Filter) (*engine.Relationship, error) {
	parts, err := parseToken(token, "tuples", 3)
	if err != nil || token == "" {
		return nil, err
	}
	last, err := v.prefix.Relationship(&fga.TupleKey{Object: parts[0], Relation: parts[1], User: parts[2]})
	if err != nil || !f.Matches(&last) {
		return nil, errToken
	}
	return &last, nil
}

// impossibleUser is the error for a filter whose user has a type, but is in no tuple because
// it is malformed. Read finds nothing, as in OpenFGA; a delete is refused.
type impossibleUser struct{ *refusal }

// filter reads a filter in which each part may be empty, and object and user may be "type:".
func (v *view) filter(key fgamodel.Key) (f store.Filter, err error) {
	if strings.ContainsRune(fgamodel.KeyText(key), 0) {
		return f, invalid("the filter has a zero byte, which no tuple contains")
	}
	f.Namespace = v.Space.namespace()
	if text := key.GetObject(); text != "" {
		typeName, id, ok := strings.Cut(text, ":")
		if !ok || typeName == "" {
			return f, invalid("the object of the filter is %.300q; write type:id, or type: for all of a type", text)
		}
		f.ResourceType = string(v.prefix) + typeName
		f.ResourceID = id
	}
	if text := key.GetRelation(); text != "" {
		if f.Relation, err = fgamodel.ParseRelation(text); err != nil {
			return f, invalid("%v", err)
		}
	}
	if typeName, id, ok := strings.Cut(key.GetUser(), ":"); ok && id == "" {
		f.Subject = &store.SubjectFilter{Type: string(v.prefix) + typeName}
	} else if key.GetUser() != "" {
		user, err := fgamodel.ParseUser(key.GetUser())
		if err != nil && ok {
			return f, impossibleUser{&refusal{code: code(fga.ErrorCode_validation_error), message: err.Error()}}
		}
		if err != nil {
			return f, invalid("%v", err)
		}
		f.Subject = &store.SubjectFilter{Type: string(v.prefix) + user.Type, ID: user.ID, Relation: &user.Relation}
	}
	return f, nil
}
