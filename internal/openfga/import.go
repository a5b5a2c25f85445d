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
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// MaxImportedChanges bounds the changes of one call, and the tuples that it inspects.
const MaxImportedChanges = 10_000

// Import creates a store with a given id and times, unless it exists.
func (s *Service) Import(ctx context.Context, from Info) (created bool, _ error) {
	for {
		v, err := s.openStore(ctx, from.ID)
		if err == nil {
			v.Close(ctx)
		}
		if !IsNotFound(err) {
			return false, err
		}
		if err = s.create(ctx, from.ID, storeDocument{Name: from.Name, Created: from.Created, Updated: from.Updated}, ""); !isConflict(err) {
			return true, err
		}
	}
}

// TimeOr returns a time that can be stored in nanoseconds, or another if it is not set.
func TimeOr(t *timestamppb.Timestamp, other time.Time) (time.Time, error) {
	if t == nil || t.AsTime().IsZero() {
		return other, nil
	}
	if year := t.AsTime().Year(); !t.IsValid() || year < 1970 || year > 2200 {
		return other, Invalid("the time %s is not between 1970 and 2200", t.AsTime().Format(time.RFC3339))
	}
	return t.AsTime(), nil
}

// ImportModel adds an encoded model with its id, unless the store has it. It keeps a model that is not
// valid today, as OpenFGA does, and returns its fault.
func (s *Service) ImportModel(ctx context.Context, storeID string, encoded []byte) (fault string, _ error) {
	m, err := decodeModel(encoded)
	if err != nil {
		return "", err
	}
	if _, err := s.compile(ctx, m); errtype.Is[invalidModel](err) {
		fault = err.Error()
	} else if err != nil {
		return "", err
	}
	var check ownedCheck
	return fault, s.update(ctx, storeID, func(v *View) error {
		if has, err := v.hasModel(ctx, m); has || err != nil {
			return err
		}
		return v.addModel(ctx, m, &check)
	})
}

func decodeModel(encoded []byte) (*fga.AuthorizationModel, error) {
	m := &fga.AuthorizationModel{}
	if err := proto.Unmarshal(encoded, m); err != nil || !IsID(m.GetId()) {
		return nil, Invalid("model is not an openfga.v1.AuthorizationModel with a ULID as its id")
	}
	return m, nil
}

func (v *View) hasModel(ctx context.Context, m *fga.AuthorizationModel) (bool, error) {
	stored, err := v.ReadModel(ctx, m.GetId())
	switch {
	case IsNotFound(err):
		return false, nil
	case err == nil && !proto.Equal(stored, m):
		return false, Invalid("store '%s' has a different model with the id '%s', and models are immutable", v.id, m.GetId())
	}
	return true, err
}

// ImportProgress returns what the last call of ImportChanges has noted.
func (v *View) ImportProgress() (progress string, _ error) {
	_, err := get(v.snap.Snapshot, v.Space.progress(), &progress)
	return progress, err
}

// ImportChanges applies changes and notes the progress of the import, in one transaction.
func (s *Service) ImportChanges(ctx context.Context, r *pembav1.ImportChangesRequest) error {
	checks := make([]ownedCheck, len(r.GetModels()))
	return s.update(ctx, r.GetStoreId(), func(v *View) error {
		var progress string
		version, err := get(v.snap.Snapshot, v.Space.progress(), &progress)
		if err != nil {
			return err
		}
		if progress != r.GetPreviousProgress() {
			return Refuse(codes.Aborted, "the import of store '%s' does not match previous_progress: read its progress again", v.id)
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

func (v *View) imported(changes []*pembav1.TupleChange) ([]store.TupleUpdate, error) {
	updates := make([]store.TupleUpdate, len(changes))
	for i, c := range changes {
		r, badTuple := v.prefix.Relationship(tupleKey(c.GetTuple()))
		at, badTime := TimeOr(c.GetTime(), time.Time{})
		if err := cmp.Or(badTuple, badTime); err != nil {
			return nil, Invalid("change %d: %v", i, err)
		}
		updates[i] = store.TupleUpdate{Op: store.Touch, Relationship: r, Time: at, Lenient: true}
		if c.GetDelete() {
			updates[i].Op = store.Delete
		}
	}
	return updates, nil
}
