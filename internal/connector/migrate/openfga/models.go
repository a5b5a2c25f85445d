package openfga

import (
	"context"
	"fmt"
	"slices"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// model is a model that Pemba has got.
type model struct {
	id         string
	assertions []*fga.Assertion
	assertedAt time.Time
	invalid    string // why Pemba cannot use it
	refused    bool   // the source cannot use it
}

// assertionsEvery is how often a follower reads the assertions of old models. They are not
// among the changes, and take a call for each model.
const assertionsEvery = 5 * time.Minute

// findModels adds the source's new models to the pending ones, and reports whether Pemba
// lacks any of them.
func (s *store) findModels(ctx context.Context) (bool, error) {
	added, err := s.newModels(ctx)
	if err != nil {
		return false, err
	}
	for _, m := range slices.Backward(added) {
		s.pending = append(s.pending, m)
		s.roles.add(m)
	}
	return len(added) > 0 && added[0].GetId() > s.newest, nil
}

// addedModels returns the pending models that are newer than Pemba's.
func (s *store) addedModels() []*fga.AuthorizationModel {
	return slices.DeleteFunc(slices.Clone(s.pending), func(m *fga.AuthorizationModel) bool { return m.GetId() <= s.newest })
}

// importModels makes sure that Pemba has the pending models, and learns which it cannot use.
func (s *store) importModels(ctx context.Context) error {
	for ; len(s.pending) > 0; s.pending = s.pending[1:] {
		id := s.pending[0].GetId()
		encoded, err := proto.Marshal(s.pending[0])
		if err != nil {
			return err
		}
		imported, err := s.imports.ImportModel(ctx, &pembav1.ImportModelRequest{StoreId: s.ID, Model: encoded})
		if invalid(err) && len(s.pending) > 1 { // without the newest, an older one would answer
			s.leaveOut("model "+id, err.Error())
			continue
		} else if err != nil {
			return fmt.Errorf("model %s: %w", id, err)
		}
		if why := imported.GetInvalid(); why != "" {
			s.Reporter.Note("warning: model %s of store %s is kept, but cannot be evaluated: %s", id, s.ID, why)
		}
		s.models = append(s.models, &model{id: id, invalid: imported.GetInvalid()})
		s.Models = len(s.models)
		s.newest = max(s.newest, id)
		s.Reporter.Progress("models copied", 1)
	}
	s.pending = nil
	return nil
}

// syncAssertions copies the assertions that are due.
func (s *store) syncAssertions(ctx context.Context) error {
	for i := 0; i < len(s.models); i++ { // keepUp may add models
		m := s.models[i]
		if time.Since(m.assertedAt) < assertionsEvery {
			continue
		}
		if err := s.copyAssertions(ctx, m); err != nil {
			return fmt.Errorf("assertions of model %s: %w", m.id, err)
		}
		m.assertedAt = time.Now()
		if err := s.keepUp(ctx); err != nil {
			return err
		}
	}
	return nil
}

// newModels returns the models that this run has not copied yet, newest first.
func (s *store) newModels(ctx context.Context) (added []*fga.AuthorizationModel, err error) {
	size := int32(20)
	newest := ""
	if n := len(s.pending); n > 0 {
		size = 1
		newest = s.pending[n-1].GetId()
	} else if len(s.models) > 0 { // usually there is no new one, and models are large
		size = 1
		newest = s.models[len(s.models)-1].id
	}
	err = pages(func(token string) (string, error) {
		page, err := s.from.ReadAuthorizationModels(ctx, &fga.ReadAuthorizationModelsRequest{StoreId: s.ID, PageSize: wrapperspb.Int32(size), ContinuationToken: token})
		for _, m := range page.GetAuthorizationModels() {
			if m.GetId() <= newest {
				return "", nil
			}
			added = append(added, m)
		}
		return page.GetContinuationToken(), err
	})
	return added, err
}

func (s *store) copyAssertions(ctx context.Context, m *model) error {
	request := &fga.ReadAssertionsRequest{StoreId: s.ID, AuthorizationModelId: m.id}
	theirs, err := s.from.ReadAssertions(ctx, request)
	if code := status.Code(err); unanswerable(err) || code == codes.NotFound || code == codes.PermissionDenied {
		m.refused = invalid(err)
		s.leaveOut("the assertions of model "+m.id, err.Error())
		return nil
	} else if err != nil {
		return err
	}
	m.assertions = theirs.GetAssertions()
	ours, err := s.to.ReadAssertions(ctx, request)
	if err == nil && !slices.EqualFunc(ours.GetAssertions(), m.assertions, func(a, b *fga.Assertion) bool { return proto.Equal(a, b) }) {
		_, err = s.to.WriteAssertions(ctx, &fga.WriteAssertionsRequest{StoreId: s.ID, AuthorizationModelId: m.id, Assertions: m.assertions})
	}
	if invalid(err) { // an old model must not hold up the move: assertions decide nothing
		if len(m.assertions) > 0 {
			s.leaveOut("the assertions of model "+m.id, err.Error())
		}
		return nil
	}
	return err
}
