package openfga

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const consistent = fga.ConsistencyPreference_HIGHER_CONSISTENCY

// triple is any of the API's messages for the key of a tuple.
type triple interface {
	GetUser() string
	GetRelation() string
	GetObject() string
}

func key(k triple) string { return k.GetObject() + "#" + k.GetRelation() + "@" + k.GetUser() }

// text returns all of a tuple. Equal tuples have equal texts.
func text(k *fga.TupleKey) string {
	c := k.GetCondition()
	if c.GetName() == "" {
		return key(k)
	}
	values, _ := json.Marshal(c.GetContext().AsMap()) // AsMap returns only what JSON allows
	return key(k) + " with " + c.GetName() + " " + string(values)
}

func (s *store) eachTuple(ctx context.Context, api fga.OpenFGAServiceClient, side string, f func(*fga.Tuple) error) error {
	return pages(func(token string) (string, error) {
		page, err := api.Read(ctx, &fga.ReadRequest{StoreId: s.ID, PageSize: wrapperspb.Int32(pageSize), ContinuationToken: token, Consistency: consistent})
		for _, t := range page.GetTuples() {
			if s.untyped(t.GetKey()) {
				continue
			}
			if err := f(t); err != nil {
				return "", err
			}
		}
		s.Reporter.Progress("tuples read from "+side, len(page.GetTuples()))
		return page.GetContinuationToken(), err
	})
}

// eachMissing calls f for the source's tuples that Pemba does not have just so.
func (s *store) eachMissing(ctx context.Context, sample *migrate.Sample[*fga.TupleKey], f func(*fga.Tuple) error) (*migrate.Inventory, error) {
	stored := migrate.NewInventory()
	if err := s.eachTuple(ctx, s.to, "Pemba", func(t *fga.Tuple) error { stored.Add(text(t.GetKey())); return nil }); err != nil {
		return nil, err
	}
	stored.Seal()
	return stored, s.eachTuple(ctx, s.from, "the source", func(t *fga.Tuple) error {
		if sample.Add(t.GetKey()); stored.Tick(text(t.GetKey())) {
			return nil
		}
		return f(t)
	})
}

// eachSurplus calls f for Pemba's tuples that eachMissing did not find at the source.
func (s *store) eachSurplus(ctx context.Context, stored *migrate.Inventory, f func(*fga.Tuple) error) error {
	if !stored.AnyLeft() {
		return nil
	}
	return s.eachTuple(ctx, s.to, "Pemba", func(t *fga.Tuple) error {
		if stored.Left(text(t.GetKey())) {
			return f(t)
		}
		return nil
	})
}

// verify compares all tuples, the stored assertions and a sample of checks. The source has
// no snapshots, so a tuple that changes meanwhile is not a difference.
func (s *store) verify(ctx context.Context) error {
	missing, surplus, sample := map[string]string{}, map[string]string{}, &migrate.Sample[*fga.TupleKey]{Size: s.Checks}
	into := func(found map[string]string) func(*fga.Tuple) error {
		return func(t *fga.Tuple) error { found[key(t.GetKey())] = text(t.GetKey()); return nil }
	}
	stored, err := s.eachMissing(ctx, sample, into(missing))
	if err == nil {
		err = s.eachSurplus(ctx, stored, into(surplus))
	}
	if err == nil {
		err = s.replay(ctx, func(key string) { delete(missing, key); delete(surplus, key) })
	}
	if err != nil {
		return err
	}
	s.Verification = &migrate.Verdict{}
	for _, t := range slices.Sorted(maps.Values(missing)) {
		s.Verification.AddMissing(t)
	}
	for _, t := range slices.Sorted(maps.Values(surplus)) {
		s.Verification.AddSurplus(t)
	}
	checks, err := s.draw(ctx, sample.Items)
	if err != nil {
		return err
	}
	for _, m := range s.models {
		for _, a := range m.assertions {
			checks = append(checks, s.check(m.id, a))
		}
	}
	return s.Verification.Ask(ctx, s.Reporter, checks, func() error { return s.replay(ctx, func(string) {}) })
}

// draw makes checks under the newest model, each of some relation of the object of a tuple.
func (s *store) draw(ctx context.Context, sample []*fga.TupleKey) (checks []migrate.Check, err error) {
	if len(s.models) == 0 {
		return nil, nil
	}
	id := s.models[len(s.models)-1].id
	newest, err := s.to.ReadAuthorizationModel(ctx, &fga.ReadAuthorizationModelRequest{StoreId: s.ID, Id: id})
	if err != nil {
		return nil, err
	}
	relations := map[string][]string{}
	for _, t := range newest.GetAuthorizationModel().GetTypeDefinitions() {
		relations[t.GetType()] = slices.Collect(maps.Keys(t.GetRelations()))
	}
	sample = slices.DeleteFunc(sample, func(k *fga.TupleKey) bool { return len(relations[typeOf(k.GetObject())]) == 0 })
	users := make([]string, len(sample))
	for i, k := range sample {
		users[i] = s.descend(ctx, k.GetUser(), relations)
	}
	return migrate.Draw(s.Checks, users, func(i int, user string) migrate.Check {
		object := sample[i].GetObject()
		return s.check(id, &fga.Assertion{TupleKey: &fga.AssertionTupleKey{User: user, Relation: migrate.Pick(relations[typeOf(object)]), Object: object}})
	}), nil
}

func typeOf(object string) string {
	name, _, _ := strings.Cut(object, ":")
	return name
}

// descend follows random tuples from a group or a folder towards a user, so that checks
// cross several objects. After an error it stays where it is: any user will do.
func (s *store) descend(ctx context.Context, user string, relations map[string][]string) string {
	const hops = 4
	for hop := 0; hop < hops && len(relations[typeOf(user)]) > 0; hop++ {
		object, _, _ := strings.Cut(user, "#")
		page, err := s.to.Read(ctx, &fga.ReadRequest{StoreId: s.ID, TupleKey: &fga.ReadRequestTupleKey{Object: object}})
		if err != nil || len(page.Tuples) == 0 {
			break
		}
		user = migrate.Pick(page.Tuples).GetKey().GetUser()
	}
	return user
}

// check compares Pemba's answer with the source's, or for a file with the expected one.
func (s *store) check(model string, a *fga.Assertion) migrate.Check {
	k := a.GetTupleKey()
	request := &fga.CheckRequest{
		StoreId: s.ID, AuthorizationModelId: model, Consistency: consistent, Context: a.GetContext(),
		TupleKey:         &fga.CheckRequestTupleKey{User: k.GetUser(), Relation: k.GetRelation(), Object: k.GetObject()},
		ContextualTuples: &fga.ContextualTupleKeys{TupleKeys: a.GetContextualTuples()},
	}
	ask := func(ctx context.Context) (source, pemba string, err error) {
		theirs := &fga.CheckResponse{Allowed: a.GetExpectation()}
		if s.Source != nil {
			if theirs, err = s.from.Check(ctx, request); unanswerable(err) {
				return "", "", nil
			} else if err != nil {
				return "", "", err
			}
		}
		ours, err := s.to.Check(ctx, request)
		switch {
		case invalid(err) && s.Source != nil && !theirs.Allowed && len(a.GetContext().GetFields()) == 0 && s.conditional(ctx, request):
			return "", "", nil // OpenFGA may deny where a condition lacks values, although it cannot know
		case invalid(err):
			return word(theirs), err.Error(), nil
		}
		return word(theirs), word(ours), err
	}
	return migrate.Check{Text: key(k), Ask: ask, Explain: func(ctx context.Context) string { return s.Explain(s.explain(ctx, request)) }}
}

func (s *store) explain(ctx context.Context, r *fga.CheckRequest) (*pembav1.ExplainResponse, error) {
	request := &pembav1.ExplainCheckRequest{
		StoreId: s.ID, ModelId: r.AuthorizationModelId, User: r.TupleKey.User, Relation: r.TupleKey.Relation, Object: r.TupleKey.Object, Context: r.Context,
	}
	for _, k := range r.ContextualTuples.TupleKeys {
		request.ContextualTuples = append(request.ContextualTuples, wireTuple(k))
	}
	return s.imports.ExplainCheck(ctx, request)
}

// conditional reports whether Pemba's answer depends on values that a check does not have.
func (s *store) conditional(ctx context.Context, r *fga.CheckRequest) bool {
	explained, err := s.explain(ctx, r)
	return err == nil && len(explained.GetPartialCaveatInfo().GetMissingRequiredContext()) > 0
}

func word(answer *fga.CheckResponse) string {
	if answer.GetAllowed() {
		return migrate.Allow
	}
	return migrate.Deny
}

// invalid reports whether a server refuses a request for what it says.
func invalid(err error) bool {
	return status.Code(err) == codes.InvalidArgument
}

// unanswerable reports whether the source cannot answer a check, however often it is asked.
func unanswerable(err error) bool {
	refused, ok := errors.AsType[*SourceError](err)
	return ok && (invalid(err) || refused.name == "deadline_exceeded" || refused.name == "internal_error")
}
