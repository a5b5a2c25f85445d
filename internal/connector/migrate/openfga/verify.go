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

	"github.com/pemba-authz/pemba/internal/cli/refusal"
	"github.com/pemba-authz/pemba/internal/connector/migrate"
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

// verify adds the stored assertions and a sample of checks to a comparison of the tuples.
func (s *store) verify(ctx context.Context, c *comparison) error {
	v := c.verdict(&s.roles)
	var checks []migrate.Check
	if n := len(s.models); n > 0 {
		switch newest := s.models[n-1]; {
		case newest.invalid == "":
			var err error
			if checks, err = s.draw(ctx, newest.id, c); err != nil {
				return err
			}
		case !newest.refused:
			v.Checks = 1
			v.Different = 1
			v.Examples = append(v.Examples, "only the source can use the newest model, "+newest.id+": "+newest.invalid)
		}
	}
	for _, m := range s.models {
		for _, a := range m.assertions {
			checks = append(checks, s.check(m.id, a))
		}
	}
	for i := range checks {
		checks[i] = s.whileFollowing(checks[i])
	}
	if err := v.Ask(ctx, s.Reporter, checks, nil); err != nil {
		return err
	}
	s.Verification = v
	return nil
}

// whileFollowing keeps the store up to date during a check, and repeats a check that differs
// for as long as new changes may be the reason.
func (s *store) whileFollowing(c migrate.Check) migrate.Check {
	ask := c.Ask
	c.Ask = func(ctx context.Context) (source, pemba string, err error) {
		if err := s.keepUp(ctx); err != nil {
			return "", "", err
		}
		source, pemba, err = ask(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		for try := 0; try < mostTries && err == nil && source != pemba; try++ {
			before := s.Changes
			if err = s.advance(ctx); err != nil || s.Changes == before {
				break
			}
			source, pemba, err = ask(ctx)
		}
		return source, pemba, err
	}
	return c
}

// draw makes checks under a model: of the tuples that are most likely to be evaluated
// differently, and of some relation of the object of each tuple in the sample.
func (s *store) draw(ctx context.Context, id string, c *comparison) (checks []migrate.Check, err error) {
	newest, err := s.to.ReadAuthorizationModel(ctx, &fga.ReadAuthorizationModelRequest{StoreId: s.ID, Id: id})
	if err != nil {
		return nil, err
	}
	relations := map[string][]string{}
	for _, t := range newest.GetAuthorizationModel().GetTypeDefinitions() {
		relations[t.GetType()] = slices.Collect(maps.Keys(t.GetRelations()))
	}
	contexts := newContexts(newest.GetAuthorizationModel())
	about := func(k *fga.TupleKey, relation, user string) migrate.Check {
		a := &fga.Assertion{TupleKey: &fga.AssertionTupleKey{User: user, Relation: relation, Object: k.GetObject()}, Context: contexts.draw(k.GetCondition())}
		return s.compareCheck(id, a, true)
	}
	for _, k := range slices.AppendSeq(c.ignored.Items, maps.Values(c.largest)) {
		if slices.Contains(relations[typeOf(k.GetObject())], k.GetRelation()) {
			checks = append(checks, about(k, k.GetRelation(), k.GetUser()))
			if k.GetCondition().GetName() != "" { // values that match nothing make it search whole lists
				bare := &fga.TupleKey{Object: k.GetObject(), Condition: &fga.RelationshipCondition{Name: k.GetCondition().GetName()}}
				checks = append(checks, about(bare, k.GetRelation(), k.GetUser()))
			}
		}
	}
	sample := slices.DeleteFunc(c.sample.Items, func(k *fga.TupleKey) bool { return len(relations[typeOf(k.GetObject())]) == 0 })
	users := make([]string, len(sample))
	for i, k := range sample {
		if err := s.keepUp(ctx); err != nil {
			return nil, err
		}
		users[i] = s.descend(ctx, k.GetUser(), relations)
	}
	return append(checks, migrate.Draw(s.Checks, users, func(i int, user string) migrate.Check {
		return about(sample[i], migrate.Pick(relations[typeOf(sample[i].GetObject())]), user)
	})...), nil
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
	return s.compareCheck(model, a, false)
}

// compareCheck is check for a context that may have been drawn, and so may not suit a condition.
func (s *store) compareCheck(model string, a *fga.Assertion, drawn bool) migrate.Check {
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
		case invalid(err) && drawn && !theirs.Allowed && a.Context != nil && unsuitable(err):
			return "", "", nil // or where its evaluation fails
		case invalid(err):
			return word(theirs), err.Error(), nil
		}
		return word(theirs), word(ours), err
	}
	return migrate.Check{Text: key(k), Ask: ask, Explain: func(ctx context.Context) string {
		explanation := s.Explain(s.explain(ctx, request))
		if drawn && a.Context != nil {
			values, _ := json.Marshal(a.Context.AsMap()) // AsMap returns only what JSON allows
			return "  with the context " + string(values) + "\n" + explanation
		}
		return explanation
	}}
}

// unsuitable reports whether a condition failed because of its values, and not of a limit.
func unsuitable(err error) bool {
	return refusal.Condition.Matches(err) && !refusal.CostLimit.Matches(err)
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
