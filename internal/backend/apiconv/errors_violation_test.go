package apiconv

import (
	"fmt"
	"testing"

	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/store"
)

func TestViolationSurvivesOmittedDetails(t *testing.T) {
	for want, refusal := range map[string]error{
		"guard":      &store.GuardError{},
		"constraint": &store.ConstraintError{Relations: []string{"owner"}},
		"":           &store.ConstraintsError{Examples: []*store.ConstraintError{{Relations: []string{"owner"}}}},
	} {
		for _, err := range []error{refusal, fmt.Errorf("%w: %w", retry.ErrNoDetails, refusal)} {
			v, _ := Classify(err)
			if got := v.metadata["violation"]; got != want {
				t.Errorf("%T: the violation is %q, want %q", refusal, got, want)
			}
		}
	}
}
