package pgsource

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

// Verification is the result of Verify. A changed relationship counts as both missing and surplus,
// except in Rules.
type Verification struct {
	Relationships int      `json:"relationships"`
	Missing       int      `json:"missing"`
	Surplus       int      `json:"surplus"`
	Pending       int      `json:"pending"` // differences that the next round applies
	BadRows       int      `json:"bad_rows"`
	Kept          int      `json:"kept"` // bad rows that are not omitted
	Examples      []string `json:"examples,omitempty"`
	Blocked       []string `json:"blocked,omitempty"` // rules whose changes do not arrive

	Rules []*RuleReport `json:"rules"`

	// The differences that no alteration accounts for.
	unexplained int
	differing   []*rule
}

// Verify compares the views with Pemba, and writes nothing.
func (s *Source) Verify(ctx context.Context) (v Verification, err error) {
	loop := retry.Loop{MaxAttempts: onceAttempts, Retryable: func(err error) bool { // a follower may be binding the rules
		return errors.Is(err, errNewRules) || errors.Is(err, errMigrating) || pgwriter.Code(err) == lockNotAvailable
	}}
	err = loop.Run(ctx, func() error {
		v = Verification{}
		return s.verify(ctx, &v)
	})
	return v, err
}

func (s *Source) verify(ctx context.Context, v *Verification) error {
	var at string
	rd := &round{}
	defer rd.rows.close()
	report := s.newReport(rd)
	err := s.connected(ctx, func() (err error) {
		if err := cmp.Or(s.loadBoth(ctx), s.identify(ctx), s.readSchema(ctx), s.checkID()); err != nil {
			return err
		}
		if s.isMovedCopy() {
			return s.errMoved()
		}
		if err := s.findContextFaults(ctx); err != nil {
			return err
		}
		rd.rules, v.Blocked, err = s.boundRules(ctx)
		if err == nil && len(rd.rules) > 0 {
			at, err = s.readAll(ctx, rd)
		}
		return err
	})
	if err != nil {
		return err
	}
	if e, ok := errors.AsType[*ruleError](rd.unbound); ok {
		v.Blocked = append(v.Blocked, e.Error())
	}
	report.begin(rd)
	var verdict migrate.Verdict
	differs := map[sourcestate.Kind]bool{}
	_, err = s.compare(ctx, at, rd, func(d difference) {
		if rd.explains(d) {
			v.Pending++
			return
		}
		f := s.finding(d)
		report.add(f)
		if f.Wanted != "" {
			verdict.AddMissing(f.Wanted)
		}
		if f.Stored != "" {
			verdict.AddSurplus(f.Stored)
		}
		if rd.unbound == nil && !rd.altered[f.Gives] {
			differs[f.Gives] = true
			v.unexplained++
		}
	})
	for _, r := range rd.rules {
		if differs[r.Gives] {
			v.differing = append(v.differing, r)
		}
	}
	v.Relationships = report.Relationships
	v.Missing = verdict.Missing
	v.Surplus = verdict.Surplus
	v.BadRows = report.BadRows
	v.Kept = rd.standIns
	v.Rules = report.Rules
	for _, r := range rd.rules {
		if err := rd.checkSafe(r); err != nil {
			v.Blocked = append(v.Blocked, err.Error())
		}
	}
	v.Examples = verdict.Examples
	return err
}

// boundRules returns the rules whose views still mean what their queries say, and describes the others.
func (s *Source) boundRules(ctx context.Context) (bound []*rule, blocked []string, _ error) {
	err := s.db.Read(ctx, func(tx pgx.Tx) error {
		in := &installer{Source: s, tx: tx}
		found, err := in.survey(ctx)
		for i := 0; i < len(s.Rules) && err == nil; i++ {
			r := s.Rules[i]
			var problem error
			var replace bool
			if slices.Contains(found.altered, r) {
				replace, problem = in.resolve(ctx, new(*r))
			}
			if found.suspended && replace {
				problem = s.errSuspended()
			} else if problem == nil && (replace || r.Columns == nil) {
				problem = errors.New("a migration has replaced what it reads, and no source connector has bound it since; see pemba source status")
			}
			if problem == nil {
				bound = append(bound, r)
			} else {
				blocked = append(blocked, (&ruleError{r, problem}).Error())
			}
		}
		return err
	})
	return bound, blocked, err
}

// readAll reads the views, and returns a revision of Pemba whose later marks still exist.
// It starts again if a running follower deletes them first.
func (s *Source) readAll(ctx context.Context, rd *round) (at string, err error) {
	const attempts = 50 // after these, Pemba is behind because it was restored
	for attempt := 1; err == nil && !rd.all; attempt++ {
		at, err = s.readDocument(ctx)
		if err := cmp.Or(err, s.checkID()); err != nil {
			return "", err
		}
		err = s.snapshot(ctx, rd, func(ctx context.Context, tx pgx.Tx) error {
			if rd.cleared > s.doc.Done && attempt < attempts {
				return nil
			}
			if rd.unbound == nil {
				if err := s.readMarks(ctx, tx, rd, s.doc.Position.Snapshot); err != nil {
					return err
				}
			}
			rd.all = true
			return s.readRows(ctx, tx, rd)
		})
	}
	return at, err
}
