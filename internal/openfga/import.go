package openfga

import (
	"cmp"
	"context"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Limits of an import. A name may be one that CreateStore refuses today.
const (
	maxImportedName    = 1024 // bytes
	maxImportedChanges = 10_000
	maxProgress        = 7_000 // bytes
)

// ImportStore creates a store with a given id and times, unless it exists.
func (s *Service) ImportStore(ctx context.Context, r *pembav1.ImportStoreRequest) (*pembav1.ImportStoreResponse, error) {
	now := s.config.Now().UTC()
	created, badCreated := timeOr(r.GetCreatedAt(), now)
	updated, badUpdated := timeOr(r.GetUpdatedAt(), now)
	if err := cmp.Or(badCreated, badUpdated); err != nil {
		return nil, err
	}
	if n := len(r.GetName()); n == 0 || n > maxImportedName {
		return nil, invalid("the store name has %d bytes; it must have 1 to %d", n, maxImportedName)
	}
	for {
		v, err := s.openStore(ctx, r.GetStoreId())
		if err == nil {
			v.close(ctx)
		}
		if !isNotFound(err) {
			return &pembav1.ImportStoreResponse{}, err
		}
		if err = s.create(ctx, r.GetStoreId(), storeDocument{Name: r.GetName(), Created: created, Updated: updated}, ""); !isConflict(err) {
			return &pembav1.ImportStoreResponse{Created: true}, err
		}
	}
}

// timeOr returns a time that can be stored in nanoseconds, or another if it is not set.
func timeOr(t *timestamppb.Timestamp, other time.Time) (time.Time, error) {
	if t == nil || t.AsTime().IsZero() {
		return other, nil
	}
	if year := t.AsTime().Year(); !t.IsValid() || year < 1970 || year > 2200 {
		return other, invalid("the time %s is not between 1970 and 2200", t.AsTime().Format(time.RFC3339))
	}
	return t.AsTime(), nil
}

// ImportModel adds a model with its id, unless the store has it. It keeps a model that is not
// valid today, as OpenFGA does.
func (s *Service) ImportModel(ctx context.Context, r *pembav1.ImportModelRequest) (*pembav1.ImportModelResponse, error) {
	m, err := decodeModel(r.GetModel())
	if err != nil {
		return nil, err
	}
	resp := &pembav1.ImportModelResponse{}
	if _, err := s.compile(ctx, m); errtype.Is[invalidModel](err) {
		resp.Invalid = err.Error()
	} else if err != nil {
		return nil, err
	}
	var check ownedCheck
	return resp, s.update(ctx, r.GetStoreId(), func(v *view) error {
		if has, err := v.hasModel(ctx, m); has || err != nil {
			return err
		}
		return v.addModel(ctx, m, &check)
	})
}

func decodeModel(encoded []byte) (*fga.AuthorizationModel, error) {
	m := &fga.AuthorizationModel{}
	if err := proto.Unmarshal(encoded, m); err != nil || !IsID(m.GetId()) {
		return nil, invalid("model is not an openfga.v1.AuthorizationModel with a ULID as its id")
	}
	return m, nil
}

func (v *view) hasModel(ctx context.Context, m *fga.AuthorizationModel) (bool, error) {
	stored, err := v.readModel(ctx, m.GetId())
	switch {
	case isNotFound(err):
		return false, nil
	case err == nil && !proto.Equal(stored, m):
		return false, invalid("store '%s' has a different model with the id '%s', and models are immutable", v.id, m.GetId())
	}
	return true, err
}

// ImportChanges applies changes and notes the progress of the import, in one transaction.
func (s *Service) ImportChanges(ctx context.Context, r *pembav1.ImportChangesRequest) (*pembav1.ImportChangesResponse, error) {
	if n := len(r.GetChanges()); n > maxImportedChanges {
		return nil, reason.MarkOversize(invalid("the request has %d changes; at most %d are allowed", n, maxImportedChanges))
	}
	if n := len(r.GetProgress()); n > maxProgress {
		return nil, reason.MarkOversize(invalid("progress has %d bytes; at most %d are allowed", n, maxProgress))
	}
	checks := make([]ownedCheck, len(r.GetModels()))
	return &pembav1.ImportChangesResponse{}, s.update(ctx, r.GetStoreId(), func(v *view) error {
		var progress string
		version, err := get(v.snap.Snapshot, v.Space.progress(), &progress)
		if err != nil {
			return err
		}
		if progress != r.GetPreviousProgress() {
			return refuse(codes.Aborted, "the import of store '%s' does not match previous_progress: read its progress again", v.id)
		}
		tuples, badChange := v.imported(r.GetChanges())
		note, err := put(v.Space.progress(), r.GetProgress(), version)
		tx := &store.Transaction{Tuples: tuples}
		badState := v.addImportedDocuments(ctx, tx, r, checks)
		if err := cmp.Or(badChange, badState, err); err != nil {
			return err
		}
		tx.Documents = append(tx.Documents, note)
		_, err = v.commit(ctx, tx)
		return err
	})
}

func (v *view) imported(changes []*pembav1.TupleChange) ([]store.TupleUpdate, error) {
	updates := make([]store.TupleUpdate, len(changes))
	for i, c := range changes {
		r, badTuple := v.prefix.Relationship(tupleKey(c.GetTuple()))
		at, badTime := timeOr(c.GetTime(), time.Time{})
		if err := cmp.Or(badTuple, badTime); err != nil {
			return nil, invalid("change %d: %v", i, err)
		}
		updates[i] = store.TupleUpdate{Op: store.Touch, Relationship: r, Time: at, Lenient: true}
		if c.GetDelete() {
			updates[i].Op = store.Delete
		}
	}
	return updates, nil
}
