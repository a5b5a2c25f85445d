package pgsync

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

type sourceReader interface {
	// PositionsAt returns the positions of the cluster's sources at a token, by name. If ok is
	// false, it is called again later.
	PositionsAt(ctx context.Context, token string) (positions map[string]sourcestate.Position, ok bool)
}

// sourcesTable has the positions of sources that the rows include, for wait_for.
const sourcesTable = "pemba:sources"

// recordSources stores the positions at the stored revision. It runs after the rows have been
// committed, so that it neither delays a revocation nor confirms a token early.
func (t *Tables) recordSources(ctx context.Context) error {
	if t.options.Sources == nil || t.recorded == t.token || t.OfStore() {
		return nil
	}
	positions, ok := t.options.Sources.PositionsAt(ctx, t.token)
	if !ok {
		return nil
	}
	if len(positions) == 0 && !t.exists[sourcesTable] {
		t.recorded = t.token
		return nil
	}
	b := &pgx.Batch{}
	table := t.name(sourcesTable)
	b.Queue("DELETE FROM " + table)
	for name, p := range positions {
		snapshot, err := p.Snapshot.MarshalText()
		if err != nil {
			return err
		}
		b.Queue("INSERT INTO "+table+" VALUES ($1, $2, $3, $4)", name, p.Start.UnixMicro(), p.Cutoff().UnixMicro(), string(snapshot))
	}
	err := t.conn.Write(ctx, func(tx pgx.Tx) error {
		if err := t.updateState(ctx, tx, "token = token"); err != nil {
			return err
		}
		if !t.exists[sourcesTable] {
			if err := t.createSources(ctx, tx); err != nil {
				return err
			}
		}
		return tx.SendBatch(ctx, b).Close()
	})
	if err == nil {
		t.recorded = t.token
		t.exists[sourcesTable] = true
	}
	return err
}

// createSources keeps the table out of publications, because it would stop subscribers that lack it.
func (t *Tables) createSources(ctx context.Context, tx pgx.Tx) error {
	var kind string
	err := tx.QueryRow(ctx, `SELECT CASE WHEN EXISTS (SELECT FROM pg_publication_tables
		WHERE format('%I.%I', schemaname, tablename) = (pg_identify_object('pg_class'::regclass, to_regclass($1), 0)).identity) THEN 'UNLOGGED' ELSE '' END`, t.name("sync")).Scan(&kind)
	if err == nil {
		_, err = tx.Exec(ctx, "CREATE "+kind+" TABLE "+t.name(sourcesTable)+" (name text PRIMARY KEY, start bigint, at bigint, snapshot text) WITH (vacuum_truncate = false)")
	}
	return err
}
