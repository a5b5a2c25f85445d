package pgsource

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

var errNewRules = errors.New("the rules have changed")

// discontinued precedes a nonce in the table state if the marks since its round are incomplete.
const discontinued = "!"

func (s *Source) discontinueSQL() string {
	return s.sql("UPDATE @.state SET nonce = %[1]s || ltrim(nonce, %[1]s), base = %[1]s || ltrim(base, %[1]s)", literal(discontinued))
}

// round is what one snapshot of the database says about some rules.
type round struct {
	rules []*rule
	next  Document // to be stored when the round is complete

	marked  map[sourcestate.Kind]scope
	altered map[sourcestate.Kind]bool // the marks may not cover its differences
	all     bool                      // that applies to every rule
	rows    spool                     // the relationships and bad rows in scope
	valid   map[sourcestate.Kind]int  // the number of those relationships
	unbound error                     // why the triggers may have missed changes

	// The bad rows in scope; see bad_rows.go.
	bad               []badRowRecord
	omitted, standIns int              // their numbers, which bad may not reach
	unsafe            badRowTallies    // those that need a placeholder, and have none
	spoiled           badRowTallies    // those for which compare deletes or replaces a relationship
	visitsBad         func(difference) // if set, compare passes it every one

	// The row of the table state.
	number, cleared int64
	schemaHash      string
	nonce, base     string // of the last round, and of the round in Pemba that it continued
	compared        time.Time
}

// scope returns the part of a rule that the round replaces.
func (rd *round) scope(r *rule) scope {
	if rd.all || rd.altered[r.Gives] || rd.marked[r.Gives].whole() {
		return scope{{}: {}}
	}
	return rd.marked[r.Gives]
}

// rowSettings apply wherever the rows of rules are read.
const rowSettings = "SET LOCAL jit = off; SET LOCAL DateStyle = ISO"

// snapshot reads the state and runs f. It locks the views before it takes the snapshot,
// because a table that is truncated later would appear empty.
func (s *Source) snapshot(ctx context.Context, rd *round, f func(context.Context, pgx.Tx) error) error {
	prelude := "SET LOCAL synchronous_commit = on; " + rowSettings + s.zoneSetting() + "; LOCK " + strings.Join(s.views(rd.rules), ", ") + " IN ACCESS SHARE MODE NOWAIT"
	err := s.watched(ctx, "PostgreSQL", func(ctx context.Context) error {
		return s.db.Snapshot(ctx, prelude, func(tx pgx.Tx) error {
			if err := s.readState(ctx, tx, rd); err != nil {
				return err
			}
			return f(ctx, tx)
		})
	})
	if pgwriter.Code(err) == undefinedTable {
		return fmt.Errorf("%w: %w", errAltered, err)
	}
	return err
}

func (s *Source) readState(ctx context.Context, tx pgx.Tx, rd *round) error {
	var id, rules, snapshot, zone string
	var backlog int
	rd.next = s.doc
	at := &rd.next.Position
	err := tx.QueryRow(ctx, s.sql(`SELECT id, rules, round, cleared, nonce, base, schema_hash, compared, pg_current_snapshot()::text, pg_postmaster_start_time(),
		now(), pg_relation_size('@.marks') >> 25, %s, b.*, set_config('search_path', $1, true) FROM @.state, (%s) b`, localZone, s.badRowsSQL()), s.Path).
		Scan(&id, &rules, &rd.number, &rd.cleared, &rd.nonce, &rd.base, &rd.schemaHash, &rd.compared,
			&snapshot, &at.Start, &at.Time, &backlog, &zone, &rd.next.BadRows, &rd.next.Kept, &rd.next.BadRow, nil)
	if err != nil {
		return err
	}
	if at.Since.IsZero() || !at.Start.Equal(s.doc.Position.Start) {
		at.Since = at.Time
	}
	s.allow(min(1+backlog, longStep)) // for each 32 MB of marks
	if id != s.id || rules != s.rulesJSON {
		return errNewRules
	}
	at.Snapshot, err = sourcestate.ParseSnapshot(snapshot)
	if err != nil || s.legacy {
		rd.unbound = errAltered
		return err
	}
	found, err := s.inspect(ctx, tx, rd.rules)
	rd.judge(found, zone)
	return err
}

// judge sets the round's warning, and why it cannot complete. zone is the value of localZone.
func (rd *round) judge(found []inspection, zone string) {
	var unbound error
	var misread string
	warning := rd.next.warning()
	for i, x := range found {
		r := rd.rules[i]
		warning = cmp.Or(warning, x.warning)
		if r.Unstable != "" {
			warning = cmp.Or(warning, fmt.Sprintf("every round compares the whole rule for %s: %s", r.Gives, unstableAdvice(r.Unstable)))
		}
		if r.Expiration.Zoned && zone != "" && !r.ZoneAccepted {
			x.problem = cmp.Or(x.problem, fmt.Errorf("%w; correct the rules file, and run pemba source setup again", errZone(zone)))
		}
		if r.contextFault != "" {
			misread = cmp.Or(misread, (&ruleError{r, errors.New(r.contextFault)}).Error())
		}
		if x.fingerprint != r.Fingerprint {
			unbound = errAltered
		} else if x.problem != nil && unbound == nil {
			unbound = &ruleError{r, x.problem}
		}
	}
	warnings := []string{warning, misread, toleratedWarning(rd.rules), unkeyedWarning(rd.rules)}
	rd.next.Warning = strings.Join(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), "; ")
	rd.unbound = unbound
}

// unmarked returns why the marks after Pemba's position may not cover all differences, or "".
func (s *Source) unmarked(rd *round) string {
	switch d := &s.doc; {
	case d.Done == 0:
		return "first load"
	case rd.number < d.Begun, d.Ahead && !d.Position.Start.Equal(rd.next.Position.Start):
		return "the database was restored or has failed over"
	case rd.cleared > d.Done:
		return "Pemba was restored"
	case rd.nonce == discontinued+d.Nonce:
		return "the source was upgraded or copied"
	case rd.base == discontinued+d.Nonce, d.Begun > d.Done && strings.HasPrefix(rd.base, discontinued):
		return "the last comparison did not complete"
	case d.Nonce != rd.nonce && d.Nonce != rd.base:
		return "the last round came from a displaced source connector or a copy of the database"
	case rd.next.BadRows > 0 && rd.schemaHash != s.badRowBasis():
		return "the schema or the release has changed, and there are bad rows"
	}
	return ""
}

// badRowBasis identifies what bad rows were decided by. Release 0.11 stored the bare hash, and kept
// their relationships, so the first round after it decides them again.
func (s *Source) badRowBasis() string { return "stand-ins " + s.schemaHash }

// stamp records the round, and deletes the marks that Pemba has applied.
func (f *Follower) stamp(ctx context.Context, tx pgx.Tx, rd *round) error {
	applied := after(f.swept) + " AND NOT " + after(f.doc.Position.Snapshot)
	base := f.doc.Nonce
	f.swept = f.doc.Position.Snapshot
	if reason := f.unmarked(rd); reason != "" {
		f.Reporter.Note("comparing all relationships: %s", reason)
		rd.all = true
		rd.compared = rd.next.Position.Time
		applied = "true"
		base = discontinued + base
		f.swept = sourcestate.Snapshot{}
	}
	f.stamped = max(rd.number, f.doc.Begun) + 1
	next := &rd.next
	next.Begun = f.stamped
	next.Done = f.stamped
	next.Nonce = rand.Text()
	next.Queries = queryDigests(rd.rules)
	next.Problem = ""
	next.Ahead = false
	next.Revoked = time.Time{}
	next.Database = f.database
	next.Position.Copy = f.database.id()
	next.Addresses = f.server.addresses
	next.ServerStart = next.Position.Start
	f.audit.conclude(f, rd)
	b := &pgx.Batch{}
	b.Queue(indexesOnly)
	b.Queue(f.sql("DELETE FROM @.marks WHERE %s", applied)).Exec(func(tag pgconn.CommandTag) error {
		f.deleted += tag.RowsAffected()
		return nil
	})
	b.Queue(f.sql("UPDATE @.state SET round = $1, cleared = $2, compared = $3, schema_hash = $4, nonce = $5, base = $6"),
		f.stamped, f.doc.Done, rd.compared, f.badRowBasis(), next.Nonce, base)
	return tx.SendBatch(ctx, b).Close()
}
