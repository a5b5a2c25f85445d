package pgsource

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pemba-authz/pemba/internal/pgwriter"
	"github.com/pemba-authz/pemba/internal/sourcestate"
)

// Values of marks.entry other than the numbers of entries.
const (
	markToken = 0  // only starts a round
	markAll   = -1 // anything may have changed
	markAudit = -2 // the periodic comparison, which expects no unmarked difference
)

// maxMarks is the number of keys above which a round compares the marked rules in full.
const maxMarks = 100_000

// indexesOnly precedes queries of marks. The table keeps the size of its largest backlog,
// and its statistics are always out of date.
const indexesOnly = "SELECT set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true), set_config('jit', 'off', true)"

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
	nonce, base             string // of the last round, and of the round in Pemba that it continued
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
func (s *Source) snapshot(ctx context.Context, rd *round, f func(context.Context, pgx.Tx) error) error {
	prelude := "SET LOCAL synchronous_commit = on; SET LOCAL jit = off; SET LOCAL DateStyle = ISO; SET LOCAL client_encoding = UTF8; " +
		"LOCK " + strings.Join(s.views(), ", ") + " IN ACCESS SHARE MODE NOWAIT"
	err := s.watched(ctx, "PostgreSQL", func(ctx context.Context) error {
		return s.db.Snapshot(ctx, prelude, func(tx pgx.Tx) error {
			if err := s.readState(ctx, tx, rd); err != nil {
				return err
			}
			return f(ctx, tx)
		})
	})
	if pgwriter.Code(err) == undefinedTable {
		return fmt.Errorf("%w: run pemba source setup again", err)
	}
	return err
}

func (s *Source) readState(ctx context.Context, tx pgx.Tx, rd *round) error {
	var id, rules, snapshot, fingerprint, warning string
	var backlog int
	rd.next = s.doc
	at := &rd.next.Position
	err := tx.QueryRow(ctx, s.sql(`SELECT id, rules, round, cleared, nonce, base, fingerprint, schema_hash, compared,
		pg_current_snapshot()::text, pg_postmaster_start_time(), now(), pg_relation_size('@.marks') >> 25, b.* FROM @.state, (%s) b`, s.badRowsSQL())).
		Scan(&id, &rules, &rd.number, &rd.cleared, &rd.nonce, &rd.base, &fingerprint, &rd.schemaHash, &rd.compared,
			&snapshot, &at.Start, &at.Time, &backlog, &rd.next.BadRows, &rd.next.BadRow)
	if err != nil {
		return err
	}
	s.allow(min(1+backlog, longStep)) // for each 32 MB of marks
	if id != s.id || rules != s.rulesJSON {
		return errNewRules
	}
	if at.Snapshot, err = sourcestate.ParseSnapshot(snapshot); err != nil {
		return err
	}
	rd.fingerprint, warning, err = s.fingerprint(ctx, tx)
	rd.altered, rd.next.Warning = fingerprint != rd.fingerprint, cmp.Or(rd.next.cloneWarning(), warning)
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
	case s.doc.Nonce != rd.nonce && s.doc.Nonce != rd.base:
		return "the last round came from a displaced follower or a copy of the database"
	case rd.altered:
		return "a table, view or trigger was altered"
	case rd.next.BadRows > 0 && rd.schemaHash != s.schemaHash:
		return "the schema has changed and there are bad rows"
	}
	return ""
}

// stamp deletes the marks that Pemba has applied, and assigns new ones to this round.
// The need for a full comparison is itself a mark, so it survives an interruption.
func (f *Follower) stamp(ctx context.Context, tx pgx.Tx, rd *round) error {
	b := &pgx.Batch{}
	b.Queue(indexesOnly)
	b.Queue(f.sql("DELETE FROM @.marks WHERE round <= $1"), f.doc.Done).Exec(func(tag pgconn.CommandTag) error {
		f.deleted += tag.RowsAffected()
		return nil
	})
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
	rd.next.Begun, rd.next.Done, rd.next.Nonce, rd.next.Problem = n, n, rand.Text(), ""
	b.Queue(f.sql("UPDATE @.marks SET round = $1 WHERE round IS NULL"), n)
	b.Queue(f.sql("UPDATE @.state SET round = $1, cleared = $2, fingerprint = $3, schema_hash = $4, nonce = $5, base = $6"),
		n, f.doc.Done, rd.fingerprint, f.schemaHash, rd.next.Nonce, f.doc.Nonce)
	return tx.SendBatch(ctx, b).Close()
}

// pendingMarks returns the keys that Pemba has not applied, by entry. If there are too many,
// only the set of entries is complete.
func (s *Source) pendingMarks(ctx context.Context, tx pgx.Tx) (keys map[int][]key, n int, err error) {
	pending := s.sql("(SELECT * FROM @.marks WHERE round IS NULL UNION ALL SELECT * FROM @.marks WHERE round > %d) m WHERE entry <> %d", s.doc.Done, markToken)
	keys = map[int][]key{}
	read := func(query string) error {
		b := &pgx.Batch{}
		b.Queue(query).Query(func(rows pgx.Rows) error {
			var entry int
			var k key
			_, err := pgx.ForEachRow(rows, []any{&entry, &k.resource, &k.subject}, func() error {
				keys[entry], n = append(keys[entry], k), n+1
				return nil
			})
			return err
		})
		b.Queue("SET LOCAL enable_seqscan TO DEFAULT") // ends indexesOnly
		b.Queue("SET LOCAL enable_bitmapscan TO DEFAULT")
		return tx.SendBatch(ctx, b).Close()
	}
	err = read(fmt.Sprintf(`SELECT DISTINCT entry, coalesce(key, '') COLLATE "C", coalesce(subject, '') COLLATE "C" FROM %s LIMIT %d`, pending, maxMarks+1))
	if err == nil && n > maxMarks {
		err = read("SELECT DISTINCT entry, '', '' FROM " + pending)
	}
	return keys, n, err
}

// readMarks converts the pending marks to scopes.
func (s *Source) readMarks(ctx context.Context, tx pgx.Tx, rd *round) error {
	keys, n, err := s.pendingMarks(ctx, tx)
	if err != nil {
		return err
	}
	if rd.all, rd.audit = keys[markAll] != nil, keys[markAudit] != nil; rd.all {
		return nil // the other marks may be of earlier rules
	}
	rd.marked = map[sourcestate.Gives]scope{}
	for _, r := range s.rules {
		rd.marked[r.Gives] = scope{}
		for _, e := range r.Entries {
			if n > maxMarks && keys[e.Number] != nil {
				rd.marked[r.Gives].add(key{})
			} else if err := s.resolve(ctx, tx, e, keys[e.Number], rd.marked[r.Gives]); err != nil {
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
