package consoleapi

import (
	"encoding/json"
	"fmt"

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
	maxNote           = 500
)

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
	stored := backend.StoredSet{Description: set.Description, Assertions: make([]backend.StoredAssertion, len(set.Assertions))}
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

func (s *API) toAssertion(one *consolev1.Assertion) (backend.StoredAssertion, error) {
	if one == nil {
		return backend.StoredAssertion{}, apiconv.Invalid("it is missing")
	}
	if _, err := backend.ParseAssertion(one.Text); err != nil {
		return backend.StoredAssertion{}, err
	}
	if one.Expected < consolev1.Answer_ANSWER_NO || one.Expected > consolev1.Answer_ANSWER_YES {
		return backend.StoredAssertion{}, apiconv.Invalid("expected: %d is not one of ANSWER_NO, ANSWER_CONDITIONAL, ANSWER_YES", one.Expected)
	}
	if len(one.Note) > maxNote {
		return backend.StoredAssertion{}, apiconv.Oversized("the note has %d bytes; at most %d are allowed", len(one.Note), maxNote)
	}
	values, err := apiconv.ToContext(one.Context, s.Limits.Context)
	if err != nil {
		return backend.StoredAssertion{}, err
	}
	return backend.StoredAssertion{Text: one.Text, Expect: backend.ToAnswer(one.Expected).String(), Context: values, Note: one.Note}, nil
}
