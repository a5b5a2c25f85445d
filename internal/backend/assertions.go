package backend

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

const (
	// AssertionsPrefix precedes the name of an assertion set in the key of its document.
	AssertionsPrefix = "pemba/console/assertions/"

	maxAssertionText = 3_000 // bytes
)

// StoredSet is a set of assertions in the form in which its document stores it.
type StoredSet struct {
	Description string            `json:"description,omitempty"`
	Assertions  []StoredAssertion `json:"assertions"`
}

// StoredAssertion is a check and its expected answer.
type StoredAssertion struct {
	Text    string         `json:"text"`
	Expect  string         `json:"expect"` // "yes", "no" or "conditional"
	Context map[string]any `json:"context,omitempty"`
	Note    string         `json:"note,omitempty"`
}

// Messages converts the assertions of a stored set.
func (s *StoredSet) Messages() ([]*consolev1.Assertion, error) {
	out := make([]*consolev1.Assertion, len(s.Assertions))
	for i, a := range s.Assertions {
		out[i] = &consolev1.Assertion{Text: a.Text, Note: a.Note}
		for state := engine.No; state <= engine.Yes; state++ {
			if state.String() == a.Expect {
				out[i].Expected = FromAnswer(state)
			}
		}
		var err error
		if out[i].Context, err = apiconv.FromMap(a.Context); err != nil {
			return nil, fmt.Errorf("assertions[%d]: context: %w", i, err)
		}
	}
	return out, nil
}

// FromAnswer converts the result of a check to its form in assertions.
func FromAnswer(s engine.State) consolev1.Answer {
	return consolev1.Answer(s) + consolev1.Answer_ANSWER_NO
}

// ToAnswer is the inverse of FromAnswer.
func ToAnswer(a consolev1.Answer) engine.State {
	return engine.State(a - consolev1.Answer_ANSWER_NO)
}

// ParseAssertion parses a text such as "document:readme#view@user:anne".
func ParseAssertion(text string) (apiconv.CheckQuestion, error) {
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

// JudgeAssertion runs an assertion. A check that fails is part of the outcome. The
// error that JudgeAssertion returns is that of an ended context, or of the store.
func JudgeAssertion(ctx context.Context, e engine.Engine, a *consolev1.Assertion) (*consolev1.AssertionOutcome, error) {
	out := &consolev1.AssertionOutcome{}
	q, err := ParseAssertion(a.Text)
	if err == nil {
		e.Context, err = apiconv.ToMap(a.Context)
	}
	if err == nil {
		var answer engine.Answer
		if answer, err = e.Check(ctx, q.Resource, q.Permission, q.Subject); err == nil {
			out.Answer = FromAnswer(answer.State)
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
	out.Error = ErrorText(ctx, err)
	return out, nil
}

// ConcernsKey reports whether an assertion checks a definition that a key may write, and only names
// types that it may read. key is nil if it has no scope.
func ConcernsKey(key *scope.Scope, a *consolev1.Assertion) bool {
	q, err := ParseAssertion(a.Text)
	return err == nil && key.Writes(q.Resource.Type, "") && key.Type(q.Subject.Type)
}

// eachStoredAssertion visits the assertions of all sets that can be read, until visit fails.
func eachStoredAssertion(ctx context.Context, snap *replica.Snapshot, visit func(set string, a *consolev1.Assertion) error) error {
	for doc, err := range snap.Documents(ctx, AssertionsPrefix, "") {
		if err != nil {
			return err
		}
		var set StoredSet
		if doc.Class != store.ClassOpen || json.Unmarshal(doc.Value, &set) != nil {
			continue // it cannot be run either
		}
		all, _ := set.Messages() // likewise
		for _, a := range all {
			if err := visit(strings.TrimPrefix(doc.Key, AssertionsPrefix), a); err != nil {
				return err
			}
		}
	}
	return nil
}

// EachAssertion visits the checks of all stored assertions.
func EachAssertion(ctx context.Context, snap *replica.Snapshot, visit func(set string, check engine.Relationship)) error {
	return eachStoredAssertion(ctx, snap, func(set string, a *consolev1.Assertion) error {
		if r, err := engine.ParseRelationship(strings.TrimSpace(a.Text)); err == nil {
			visit(set, r)
		}
		return nil
	})
}
