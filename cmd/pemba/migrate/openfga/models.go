package openfga

import (
	"context"
	"fmt"
	"slices"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// model is a model that Pemba has got.
type model struct {
	id         string
	assertions []*fga.Assertion
}

// assertionsEvery is how often a follower reads the assertions of old models. They are not
// among the changes, and take a call for each model.
const assertionsEvery = 5 * time.Minute

// syncModels copies the new models, oldest first, and assertions.
func (s *store) syncModels(ctx context.Context) error {
	added, err := s.newModels(ctx)
	if err != nil {
		return err
	}
	from := len(s.models)
	for _, m := range slices.Backward(added) {
		encoded, err := proto.Marshal(m)
		if err != nil {
			return err
		}
		imported, err := s.imports.ImportModel(ctx, &pembav1.ImportModelRequest{StoreId: s.ID, Model: encoded})
		if err != nil {
			return fmt.Errorf("model %s: %w", m.GetId(), err)
		}
		if why := imported.GetInvalid(); why != "" {
			s.Reporter.Note("warning: model %s of store %s is kept, but cannot answer questions: %s", m.GetId(), s.ID, why)
		}
		s.models = append(s.models, &model{id: m.GetId()})
		s.Reporter.Progress("models copied", 1)
	}
	if s.Models = len(s.models); time.Since(s.assertedAt) >= assertionsEvery {
		from, s.assertedAt = 0, time.Now()
	}
	for _, m := range s.models[from:] {
		if err := s.syncAssertions(ctx, m); err != nil {
			return fmt.Errorf("assertions of model %s: %w", m.id, err)
		}
	}
	return nil
}

// newModels returns the models that this run has not copied yet, newest first.
func (s *store) newModels(ctx context.Context) (added []*fga.AuthorizationModel, err error) {
	size, newest := int32(20), ""
	if len(s.models) > 0 { // usually there is no new one, and models are large
		size, newest = 1, s.models[len(s.models)-1].id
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

func (s *store) syncAssertions(ctx context.Context, m *model) error {
	request := &fga.ReadAssertionsRequest{StoreId: s.ID, AuthorizationModelId: m.id}
	theirs, err := s.from.ReadAssertions(ctx, request)
	if err != nil {
		return err
	}
	m.assertions = theirs.GetAssertions()
	ours, err := s.to.ReadAssertions(ctx, request)
	if err == nil && !slices.EqualFunc(ours.GetAssertions(), m.assertions, func(a, b *fga.Assertion) bool { return proto.Equal(a, b) }) {
		_, err = s.to.WriteAssertions(ctx, &fga.WriteAssertionsRequest{StoreId: s.ID, AuthorizationModelId: m.id, Assertions: m.assertions})
	}
	if invalid(err) { // an old model must not hold up the move: assertions decide nothing
		s.Reporter.Note("warning: the assertions of model %s of store %s are not copied: %v", m.id, s.ID, err)
		return nil
	}
	return err
}
