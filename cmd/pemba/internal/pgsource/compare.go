package pgsource

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/sourcestate"
)

// difference is a relationship as it is stored and as it should be. One may be nil.
type difference struct{ stored, wanted *engine.Relationship }

func (d difference) relationship() engine.Relationship {
	if d.wanted != nil {
		return *d.wanted
	}
	return *d.stored
}

// explains reports whether a mark or the passage of time accounts for a difference.
func (rd *round) explains(d difference) bool {
	r := d.relationship()
	_, marked := rd.marked[givesOf(r)].match(r)
	return marked || !r.Trait.Alive(time.Now())
}

// stored visits each stored relationship in a scope once.
func (s *Source) stored(ctx context.Context, at string, g sourcestate.Gives, sc scope, visit func(engine.Relationship)) error {
	reads, scan := sc, sc.whole() || len(sc) > sourcestate.MaxUpdates
	if scan {
		reads = scope{{}: {}}
	}
	for k := range reads {
		if k.check() != nil {
			continue
		}
		stream, err := s.Client.Permissions.ExportBulkRelationships(ctx, &v1.ExportBulkRelationshipsRequest{
			Consistency: cli.ConsistencyAt(at), OptionalRelationshipFilter: k.filter(g),
		})
		for err == nil {
			var page *v1.ExportBulkRelationshipsResponse
			page, err = stream.Recv()
			for _, wire := range page.GetRelationships() {
				r := cli.RelationshipFrom(wire)
				if widest, ok := sc.match(r); ok && givesOf(r) == g && (scan || widest == k) {
					visit(r)
				}
			}
		}
		if !errors.Is(err, io.EOF) {
			return err
		}
	}
	return nil
}

// compare visits the differences in the round's scope, and counts what is stored there.
func (s *Source) compare(ctx context.Context, at string, rd *round, visit func(difference)) (map[sourcestate.Gives]int, error) {
	var stored spool
	defer stored.close()
	counts, inventory := map[sourcestate.Gives]int{}, migrate.NewInventory()
	for _, r := range s.rules {
		before := stored.lines
		err := s.stored(ctx, at, r.Gives, rd.scope(r), func(found engine.Relationship) {
			line := found.String()
			inventory.Add(line)
			if stored.add(line); stored.lines%sourcestate.MaxUpdates == 0 {
				s.Reporter.Progress("relationships compared", sourcestate.MaxUpdates)
			}
		})
		if err != nil {
			return nil, err
		}
		counts[r.Gives] = stored.lines - before
	}
	inventory.Seal()
	return counts, differences(&stored, &rd.rows, inventory, visit)
}

// differences keeps in memory only hashes, and the relationships whose traits change.
func differences(stored, wanted *spool, inventory *migrate.Inventory, visit func(difference)) error {
	keyOf := func(line string) string {
		k, _, _ := strings.Cut(line, "[")
		return k
	}
	written, changed := migrate.NewInventory(), map[string]*engine.Relationship{}
	err := wanted.each(func(line string) error {
		if stored.lines > 0 && !inventory.Tick(line) {
			written.Add(keyOf(line))
		}
		return nil
	})
	if err != nil {
		return err
	}
	written.Seal()
	err = stored.each(func(line string) error {
		if !inventory.Left(line) {
			return nil
		}
		r, err := engine.ParseRelationship(line)
		if written.Tick(keyOf(line)) {
			changed[keyOf(line)] = &r
		} else if err == nil {
			visit(difference{stored: &r})
		}
		return err
	})
	if err != nil {
		return err
	}
	return wanted.each(func(line string) error {
		if inventory.Tick(line) {
			return nil
		}
		r, err := engine.ParseRelationship(line)
		if err == nil {
			visit(difference{changed[keyOf(line)], &r})
		}
		return err
	})
}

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
		err = s.snapshot(ctx, rd, func(tx pgx.Tx) error {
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
