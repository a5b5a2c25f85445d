package pgsource

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
)

// Verification is the result of Verify.
type Verification struct {
	Relationships int      `json:"relationships"`
	Missing       int      `json:"missing"`
	Surplus       int      `json:"surplus"`
	Pending       int      `json:"pending"` // differences that the next round applies
	BadRows       int      `json:"bad_rows"`
	Examples      []string `json:"examples,omitempty"`
}

// Verify compares the views with Pemba, and writes nothing.
func (s *Source) Verify(ctx context.Context) (Verification, error) {
	var at string
	rd := &round{}
	defer rd.rows.close()
	err := s.connected(ctx, func() (err error) {
		if err := cmp.Or(s.load(ctx), s.readSchema(ctx)); err != nil {
			return err
		}
		at, err = s.readAll(ctx, rd)
		return err
	})
	if err != nil {
		return Verification{}, err
	}
	var verdict migrate.Verdict
	pending := 0
	_, err = s.compare(ctx, at, rd, func(d difference) {
		if rd.explains(d) {
			pending++
			return
		}
		if d.wanted != nil {
			verdict.AddMissing(d.wanted.String())
		}
		if d.stored != nil {
			verdict.AddSurplus(d.stored.String())
		}
	})
	return Verification{rd.rows.lines, verdict.Missing, verdict.Surplus, pending, len(rd.bad), verdict.Examples}, err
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
			if !rd.altered {
				if err := s.readMarks(ctx, tx, rd); err != nil {
					return err
				}
			}
			rd.all = true
			return s.readRows(ctx, tx, rd)
		})
	}
	return at, err
}
