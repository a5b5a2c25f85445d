package pgsource

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/pgwriter"
	"github.com/pemba-authz/pemba/internal/sourcestate"
)

// Values of marks.entry other than the numbers of entries.
const (
	markToken = 0  // only starts a round
	markAll   = -1 // anything may have changed
	markAudit = -2 // the periodic comparison, which expects no unmarked difference
)

// maxMarks is the number of keys above which a round compares everything.
const maxMarks = 100_000

var errNewRules = errors.New("the rules have changed")

// round is what one snapshot of the database says.
type round struct {
	next       Document // to be stored when the round is complete
	marked     map[sourcestate.Gives]scope
	all, audit bool
	rows       spool // the relationships in scope
	bad        []badRow

	// The row of the table state.
	number, cleared         int64
	fingerprint, schemaHash string
	compared                time.Time

	altered bool // the fingerprint has changed
}

// scope returns the part of a rule that the round replaces.
func (rd *round) scope(r *rule) scope {
	if rd.all || rd.audit || rd.marked[r.Gives].whole() {
		return scope{{}: {}}
	}
	return rd.marked[r.Gives]
}

// snapshot reads the state and runs f. It locks the views before it takes the snapshot,
// because a table that is truncated later would appear empty.
func (s *Source) snapshot(ctx context.Context, rd *round, f func(pgx.Tx) error) error {
	prelude := "SET LOCAL synchronous_commit = on; SET LOCAL jit = off; SET LOCAL DateStyle = ISO; SET LOCAL client_encoding = UTF8; " +
		"LOCK " + strings.Join(s.views(), ", ") + " IN ACCESS SHARE MODE NOWAIT"
	err := s.db.Snapshot(ctx, prelude, func(tx pgx.Tx) error {
		var id, rules, snapshot, fingerprint string
		rd.next = s.doc
		at := &rd.next.Position
		err := tx.QueryRow(ctx, s.sql(`SELECT id, rules, round, cleared, fingerprint, schema_hash, compared,
			pg_current_snapshot()::text, pg_postmaster_start_time(), now(), b.* FROM @.state, (%s) b`, s.badRowsSQL())).
			Scan(&id, &rules, &rd.number, &rd.cleared, &fingerprint, &rd.schemaHash, &rd.compared, &snapshot, &at.Start, &at.Time, &rd.next.BadRows, &rd.next.BadRow)
		if err != nil {
			return err
		}
		if id != s.id || rules != s.rulesJSON {
			return errNewRules
		}
		if at.Snapshot, err = sourcestate.ParseSnapshot(snapshot); err != nil {
			return err
		}
		if rd.fingerprint, rd.next.Warning, err = s.fingerprint(ctx, tx); err != nil {
			return err
		}
		rd.altered = fingerprint != rd.fingerprint
		return f(tx)
	})
	if pgwriter.Code(err) == undefinedTable {
		return fmt.Errorf("%w: run pemba source setup again", err)
	}
	return err
}

// unmarked returns why the marks may not cover all differences, or "".
func (s *Source) unmarked(rd *round) string {
	switch {
	case s.doc.Done == 0:
		return "first load"
	case rd.number < s.doc.Begun:
		return "the database was restored or has failed over"
	case rd.cleared > s.doc.Done:
		return "Pemba was restored"
	case rd.altered:
		return "a table, view or trigger was altered"
	case rd.next.BadRows > 0 && rd.schemaHash != s.schemaHash:
		return "the schema has changed and there are bad rows"
	}
	return ""
}

// stamp deletes the marks that Pemba has applied, and assigns the others to this round.
// The need for a full comparison is itself a mark, so it survives an interruption.
func (f *Follower) stamp(ctx context.Context, tx pgx.Tx, rd *round) error {
	b := &pgx.Batch{}
	b.Queue(f.sql("DELETE FROM @.marks WHERE round <= $1"), f.doc.Done)
	mark, why := markAll, f.unmarked(rd)
	if why == "" && f.VerifyEvery > 0 && rd.next.Position.Time.Sub(rd.compared) >= f.VerifyEvery {
		mark, why = markAudit, "--verify-every"
	}
	if why != "" {
		f.Reporter.Note("comparing all relationships: %s", why)
		b.Queue(f.sql("INSERT INTO @.marks (entry) VALUES ($1)"), mark)
		b.Queue(f.sql("UPDATE @.state SET compared = now()"))
	}
	n := max(rd.number, f.doc.Begun) + 1
	rd.next.Begun, rd.next.Done, rd.next.Problem = n, n, ""
	b.Queue(f.sql("UPDATE @.marks SET round = $1"), n)
	b.Queue(f.sql("UPDATE @.state SET round = $1, cleared = $2, fingerprint = $3, schema_hash = $4"), n, f.doc.Done, rd.fingerprint, f.schemaHash)
	return tx.SendBatch(ctx, b).Close()
}

// readMarks converts the marks that Pemba has not applied to scopes.
func (s *Source) readMarks(ctx context.Context, tx pgx.Tx, rd *round) error {
	marks, err := collect[struct {
		Entry        int
		Key, Subject string
	}](ctx, tx, s.sql("SELECT DISTINCT entry, coalesce(key, ''), coalesce(subject, '') FROM @.marks WHERE entry <> $1 AND (round IS NULL OR round > $2) LIMIT $3"),
		markToken, s.doc.Done, maxMarks+1)
	if err != nil {
		return err
	}
	keys := map[int][]key{}
	for _, m := range marks {
		keys[m.Entry] = append(keys[m.Entry], key{m.Key, m.Subject})
	}
	if rd.all, rd.audit = len(marks) > maxMarks || keys[markAll] != nil, keys[markAudit] != nil; rd.all {
		return nil // the other marks may be of earlier rules
	}
	rd.marked = map[sourcestate.Gives]scope{}
	for _, r := range s.rules {
		rd.marked[r.Gives] = scope{}
		for _, e := range r.Entries {
			if err := s.resolve(ctx, tx, e, keys[e.Number], rd.marked[r.Gives]); err != nil {
				return fmt.Errorf("a resources query of %s: %w", r.Gives, err)
			}
		}
	}
	return nil
}

// resolve adds the marks of an entry to a scope.
func (s *Source) resolve(ctx context.Context, tx pgx.Tx, e *entry, marks []key, sc scope) error {
	var keys []string
	for _, k := range marks {
		switch {
		case e.Key != "":
			if k.resource != "" || e.KeyType == "text" {
				keys = append(keys, k.resource)
			}
		case (e.Resource == "" || k.resource != "") && (e.Subject == "" || k.subject != ""):
			sc.add(k)
		}
	}
	if keys == nil {
		return nil
	}
	found, err := collect[struct{ ID string }](ctx, tx, s.sql("SELECT DISTINCT id FROM unnest(@.find_%d($1)) id WHERE id <> '' LIMIT $2", e.Number), keys, maxMarks+1)
	for _, resource := range found {
		sc.add(key{resource: resource.ID})
	}
	if len(found) > maxMarks {
		sc.add(key{})
	}
	return err
}
