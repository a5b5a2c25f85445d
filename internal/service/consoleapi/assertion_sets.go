package consoleapi

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/store"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// Limits of a set of assertions.
const (
	maxSetName        = 64 // bytes
	maxSetDescription = 1_000
	maxAssertions     = 1_000 // of one set
	maxAssertionText  = 3_000 // bytes
	maxNote           = 500
)

// storedSet is a set in the form in which its document stores it.
type storedSet struct {
	Description string            `json:"description,omitempty"`
	Assertions  []storedAssertion `json:"assertions"`
}

type storedAssertion struct {
	Text    string         `json:"text"`
	Expect  string         `json:"expect"` // "yes", "no" or "conditional"
	Context map[string]any `json:"context,omitempty"`
	Note    string         `json:"note,omitempty"`
}

// checkSetName returns an error if name cannot be the name of a set.
func checkSetName(name string) error {
	ok := name != "" && len(name) <= maxSetName
	for i := 0; ok && i < len(name); i++ {
		c := name[i]
		ok = ('a' <= c && c <= 'z') || ('0' <= c && c <= '9') || (i > 0 && (c == '-' || c == '_' || c == '.'))
	}
	if !ok {
		return apiconv.Invalid("%.80q is not a valid assertion set name: 1 to %d of a to z, 0 to 9, -, _ and ., starting with a letter or digit", name, maxSetName)
	}
	return nil
}

// toSet checks a set and returns its document.
func (s *API) toSet(set *consolev1.AssertionSet) ([]byte, error) {
	if set == nil {
		return nil, apiconv.Invalid("set is missing")
	}
	if err := checkSetName(set.Name); err != nil {
		return nil, err
	}
	switch {
	case len(set.Description) > maxSetDescription:
		return nil, apiconv.Oversized("the description has %d bytes; at most %d are allowed", len(set.Description), maxSetDescription)
	case len(set.Assertions) > maxAssertions:
		return nil, apiconv.Oversized("the set has %d assertions; at most %d are allowed: split the set", len(set.Assertions), maxAssertions)
	}
	stored := storedSet{Description: set.Description, Assertions: make([]storedAssertion, len(set.Assertions))}
	for i, one := range set.Assertions {
		to, err := s.toAssertion(one)
		if err != nil {
			return nil, fmt.Errorf("assertions[%d]: %w", i, err)
		}
		stored.Assertions[i] = to
	}
	value, err := json.Marshal(stored)
	if err != nil {
		return nil, apiconv.Invalid("the set: %w", err)
	}
	if len(value) > store.MaxDocument {
		return nil, apiconv.Oversized("the set has %d bytes as JSON; at most %d are allowed: split the set", len(value), store.MaxDocument)
	}
	return value, nil
}

func (s *API) toAssertion(one *consolev1.Assertion) (storedAssertion, error) {
	if one == nil {
		return storedAssertion{}, apiconv.Invalid("it is missing")
	}
	if _, err := parseAssertion(one.Text); err != nil {
		return storedAssertion{}, err
	}
	if one.Expected < consolev1.Answer_ANSWER_NO || one.Expected > consolev1.Answer_ANSWER_YES {
		return storedAssertion{}, apiconv.Invalid("expected: %d is not one of ANSWER_NO, ANSWER_CONDITIONAL, ANSWER_YES", one.Expected)
	}
	if len(one.Note) > maxNote {
		return storedAssertion{}, apiconv.Oversized("the note has %d bytes; at most %d are allowed", len(one.Note), maxNote)
	}
	values, err := apiconv.ToContext(one.Context, s.Limits.Context)
	if err != nil {
		return storedAssertion{}, err
	}
	return storedAssertion{Text: one.Text, Expect: toAnswer(one.Expected).String(), Context: values, Note: one.Note}, nil
}

// assertions converts the assertions of a stored set.
func (s *storedSet) assertions() ([]*consolev1.Assertion, error) {
	out := make([]*consolev1.Assertion, len(s.Assertions))
	for i, a := range s.Assertions {
		out[i] = &consolev1.Assertion{Text: a.Text, Note: a.Note}
		for state := engine.No; state <= engine.Yes; state++ {
			if state.String() == a.Expect {
				out[i].Expected = fromAnswer(state)
			}
		}
		var err error
		if out[i].Context, err = apiconv.FromMap(a.Context); err != nil {
			return nil, fmt.Errorf("assertions[%d]: context: %w", i, err)
		}
	}
	return out, nil
}

func fromAnswer(s engine.State) consolev1.Answer {
	return consolev1.Answer(s) + consolev1.Answer_ANSWER_NO
}

func toAnswer(a consolev1.Answer) engine.State {
	return engine.State(a - consolev1.Answer_ANSWER_NO)
}

// parseAssertion parses a text such as "document:readme#view@user:anne".
func parseAssertion(text string) (apiconv.CheckQuestion, error) {
	if len(text) > maxAssertionText {
		return apiconv.CheckQuestion{}, apiconv.Oversized("the text has %d bytes; at most %d are allowed", len(text), maxAssertionText)
	}
	r, err := engine.ParseRelationship(strings.TrimSpace(text))
	switch {
	case err != nil:
		return apiconv.CheckQuestion{}, apiconv.Invalid("%w", err)
	case r.Trait != nil:
		return apiconv.CheckQuestion{}, apiconv.Invalid("%.200q: an assertion cannot have a caveat or an expiration: specify values in context", text)
	case r.Resource.ID == engine.Wildcard || r.Subject.IsWildcard():
		return apiconv.CheckQuestion{}, apiconv.Invalid("%.200q: %w", text, engine.ErrWildcardSubject)
	}
	return apiconv.CheckQuestion{Resource: r.Resource, Permission: r.Relation, Subject: r.Subject}, nil
}

// judgeAssertion runs an assertion. A check that fails is part of the outcome. The
// error that judgeAssertion returns is that of an ended context, or of the store.
func judgeAssertion(ctx context.Context, e engine.Engine, a *consolev1.Assertion) (*consolev1.AssertionOutcome, error) {
	out := &consolev1.AssertionOutcome{}
	q, err := parseAssertion(a.Text)
	if err == nil {
		e.Context, err = apiconv.ToMap(a.Context)
	}
	if err == nil {
		var answer engine.Answer
		if answer, err = e.Check(ctx, q.Resource, q.Permission, q.Subject); err == nil {
			out.Answer = fromAnswer(answer.State)
			out.Missing = answer.Missing
			out.Passed = out.Answer == a.Expected
			return out, nil
		}
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if _, known := apiconv.Classify(err); !known {
		return nil, err // from the store
	}
	out.Error = backend.ErrorText(ctx, err)
	return out, nil
}
