package backend

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/schema"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

const maxNamedAssertions = 10

// checkAssertions refuses a schema that would break a stored assertion that passes in v. A scoped
// key is held only to its own, because a refusal would tell it the answers to other teams' checks.
func (s *Backend) checkAssertions(ctx context.Context, v *ReadView, p SchemaPlan) error {
	if p.unchanged || v.suspended != nil { // no assertion passes on incomplete data
		return nil
	}
	broken, err := s.brokenAssertions(ctx, v, p)
	if err != nil || len(broken) == 0 {
		return err
	}
	// Any other refusal comes first, because skipping the assertions would not help.
	if err := s.ValidateSchema(ctx, v.Snap, p); err != nil {
		return err
	}
	named := strings.Join(broken[:min(len(broken), maxNamedAssertions)], "\n  ")
	if rest := len(broken) - maxNamedAssertions; rest > 0 {
		named += fmt.Sprintf("\n  and %d more", rest)
	}
	return reason.BreaksAssertions.Errorf(codes.FailedPrecondition, "the schema was not written, because it would break %s:\n  %s\n"+
		"if that is intended, first update the set with `pemba assertion save`, or run `pemba schema write --force` of 0.13.0 or later (WriteSchemaText with skip_assertions)",
		humanize.Count(len(broken), "stored assertion"), named)
}

// brokenAssertions describes the caller's assertions that pass in v, but not after the plan.
func (s *Backend) brokenAssertions(ctx context.Context, v *ReadView, p SchemaPlan) (broken []string, _ error) {
	key := scope.Of(ctx)
	compile := sync.OnceValues(func() (*schema.Schema, error) { return compileSchema(*p.Tx.Schema) })
	defer Rest(ctx)
	err := eachStoredAssertion(ctx, v.Snap, func(set string, a *consolev1.Assertion) error {
		if !ConcernsKey(key, a) {
			return nil
		}
		if err := s.Resume(ctx, LongWork); err != nil {
			return err
		}
		next, err := compile()
		if err != nil {
			return nil // the write reports it
		}
		then, err := JudgeAssertion(ctx, v.Under(next, p.Tx.Moves), a)
		if err != nil || then.Passed {
			return err
		}
		now, err := JudgeAssertion(ctx, v.Engine, a)
		if err != nil || !now.Passed {
			return err
		}
		line := fmt.Sprintf("assertion would fail: %.300s", a.Text)
		if key == nil { // the name may be another team's
			line += " (set " + set + ")"
		}
		outcome := then.Error
		if outcome == "" {
			outcome = "the answer would be " + ToAnswer(then.Answer).String()
		}
		broken = append(broken, fmt.Sprintf("%s: %.300s", line, outcome))
		return nil
	})
	return broken, err
}
