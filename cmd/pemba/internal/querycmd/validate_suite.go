package querycmd

import (
	"context"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
)

// runValidationFile answers every claim of a suite without errors, and explains those that
// do not hold.
func runValidationFile(ctx context.Context, s *validationfile.ValidationFile, now time.Time) ([]outcome, error) {
	e := suiteEngine(s, now)
	outcomes := make([]outcome, 0, len(s.Claims)+len(s.Sets))
	for o, err := range s.Run(ctx, e) {
		if err != nil {
			return nil, err
		}
		outcomes = append(outcomes, outcome{at: o.At, name: o.Name, failure: o.Failure})
		last := &outcomes[len(outcomes)-1]
		switch {
		case o.Failure == "":
		case o.Answered:
			q := Question{o.Claim.Resource, o.Claim.Permission, o.Claim.Subject}
			e.Context = o.Claim.Context
			if r, err := q.explain(ctx, e); err == nil {
				_, last.detail, _ = strings.Cut(r.text(cli.Palette{}), "\n")
			}
		default:
			last.detail = strings.Join(append(marked("- ", o.Absent), marked("+ ", o.Surplus)...), "\n")
		}
	}
	return outcomes, nil
}

func suiteEngine(s *validationfile.ValidationFile, now time.Time) engine.Engine {
	e := s.Engine(now)
	e.Limits.CaveatCost = backend.DefaultCaveatCost
	return e
}

func marked(mark string, lines []string) []string {
	out := make([]string, len(lines))
	for i, l := range lines {
		out[i] = mark + l
	}
	return out
}

// outcome is what became of one claim or property.
type outcome struct {
	at      validationfile.Place
	name    string
	failure string // empty when it holds
	detail  string // lines that explain the failure
	verdict string // of a property, as a sentence that names it; empty for an expectation
}

// explain answers a question here, as a server does.
func (q Question) explain(ctx context.Context, e engine.Engine) (r result, err error) {
	r.answer, r.steps, err = e.Explain(ctx, q.Resource, q.Permission, q.Subject)
	if err == nil && r.answer.State == engine.No {
		r.nearest, err = e.Remedies(ctx, q.Resource, q.Permission, q.Subject, r.steps, NearestShown)
	}
	return r, err
}
