package backend

import (
	"context"

	"github.com/pemba-authz/pemba/internal/store"
)

// The tests of admission are in package core_test, because their fixture imports this package.

const ByClient = byClient

var AdmissionRuleCount = len(admissionRules)

// AdmitsConsistently reports whether the admission of tx takes a fully consistent snapshot.
func (s *Backend) AdmitsConsistently(ctx context.Context, tx store.Transaction) (bool, error) {
	a, err := s.admit(ctx, tx)
	return err == nil && a.consistent, err
}
