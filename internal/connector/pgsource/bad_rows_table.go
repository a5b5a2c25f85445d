package pgsource

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/jackc/pgx/v5"
)

// The table bad_rows of an earlier release may lack the column decision for good, so the statements
// here reach it through JSON.

// maxBadRows is how many omitted rows a round records, and likewise how many others.
const maxBadRows = 10_000

// badRowRecord is a row of the table bad_rows.
type badRowRecord struct {
	Gives    string   `json:"gives"`
	Resource string   `json:"resource"`
	Subject  string   `json:"subject"`
	Reason   string   `json:"reason"`
	Decision decision `json:"decision"`
}

// addDecisionColumn upgrades the table. It leaves a published one alone, because a subscriber that
// lacks the column would stop. If the table is in use or another role's, the next session tries again.
func (f *Follower) addDecisionColumn(ctx context.Context) error {
	statement := f.sql(`DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = '@.bad_rows'::regclass AND attname = 'decision')
    AND NOT EXISTS (SELECT FROM pg_publication_tables WHERE schemaname = '@') THEN
    LOCK @.bad_rows NOWAIT;
    ALTER TABLE @.bad_rows ADD decision text;
  END IF;
EXCEPTION WHEN insufficient_privilege OR lock_not_available THEN NULL;
END $$`)
	return f.watched(ctx, "PostgreSQL", func(ctx context.Context) error {
		return f.db.Write(ctx, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, statement)
			return err
		})
	})
}

// badRowsSQL counts all bad rows and those that may have a stand-in, and selects an example.
func (s *Source) badRowsSQL() string {
	return s.sql(`SELECT count(*), count(*) FILTER (WHERE stored), coalesce(min(example) FILTER (WHERE stored), min(example), '')
		FROM (SELECT gives || ' ' || reason, to_jsonb(r) ->> 'decision' IS DISTINCT FROM %s FROM @.bad_rows r) b (example, stored)`, literal(string(omitted)))
}

// recordBadRows replaces the bad rows in the round's scope.
func (s *Source) recordBadRows(ctx context.Context, tx pgx.Tx, rd *round) error {
	if rd.next.BadRows+len(rd.bad) == 0 {
		return nil
	}
	b := &pgx.Batch{}
	if rd.all { // including those of former rules
		b.Queue(s.sql("DELETE FROM @.bad_rows"))
	}
	for _, r := range rd.rules {
		if conditions, args := rd.scope(r).conditions("text", "text"); conditions != nil {
			b.Queue(s.sql("DELETE FROM @.bad_rows WHERE gives = %s AND (%s)", literal(r.Gives.String()), strings.Join(conditions, " OR ")), args...)
		}
	}
	if len(rd.bad) > 0 {
		records, _ := json.Marshal(rd.bad) // they have only texts
		b.Queue(s.sql("INSERT INTO @.bad_rows SELECT * FROM jsonb_populate_recordset(NULL::@.bad_rows, $1::text::jsonb)"), string(records))
	}
	b.Queue(s.badRowsSQL()).QueryRow(func(r pgx.Row) error { return r.Scan(&rd.next.BadRows, &rd.next.Kept, &rd.next.BadRow) })
	return tx.SendBatch(ctx, b).Close()
}
