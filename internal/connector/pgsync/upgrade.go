package pgsync

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// The tables of an earlier release are upgraded in place. permission.sql and subjects.sql keep the
// functions that queries of 0.2.0 call.

// createCatalog creates the catalog as 0.2.0 did, unless it exists, and adds what came later.
func (t *Tables) createCatalog(ctx context.Context, tx pgx.Tx) error {
	var upgraded, keyed bool
	err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = to_regclass($1) AND attname = 'heartbeat'),
		EXISTS (SELECT FROM pg_index WHERE indrelid = to_regclass($1) AND indisprimary)`, t.name("sync")).Scan(&upgraded, &keyed)
	if err != nil {
		return err
	}
	b := &pgx.Batch{}
	b.Queue("SET LOCAL lock_timeout = '200ms'") // readers queue behind ALTER TABLE
	b.Queue("CREATE TABLE IF NOT EXISTS " + t.name(registry) + " (permission text PRIMARY KEY, name text NOT NULL UNIQUE)")
	b.Queue("CREATE TABLE IF NOT EXISTS " + t.name("sync") + " (format int, follow text, revision bigint, token text, at timestamptz)")
	if !upgraded {
		b.Queue("ALTER TABLE " + t.name("sync") + " ADD heartbeat timestamptz, ADD max_staleness interval, ADD missing text[], ADD cluster_list bool")
	}
	if !keyed { // a published table needs a replica identity
		b.Queue("ALTER TABLE " + t.name("sync") + " ADD PRIMARY KEY (format)")
	}
	return tx.SendBatch(ctx, b).Close()
}

// retiringStatements selects the statements of retireTextIDs. $1 is encode_id(text), and $2 and $3
// pair the names of the entries with those of the functions behind them.
const retiringStatements = `WITH encoders AS (SELECT classid, objid FROM pg_depend WHERE refclassid = 'pg_proc'::regclass AND refobjid = to_regprocedure($1))
	SELECT statement FROM (
		SELECT 1, format('ALTER FUNCTION %s RENAME TO %I', p.oid::regprocedure, n.behind)
		FROM pg_proc e JOIN pg_proc p USING (pronamespace) JOIN unnest($2::text[], $3::text[]) n (entry, behind) ON p.proname = n.entry
		WHERE e.oid = to_regprocedure($1) AND p.proargtypes[1] = 'text'::regtype
			AND NOT EXISTS (SELECT FROM pg_proc o WHERE o.pronamespace = p.pronamespace AND o.proname = n.behind AND o.proargtypes = p.proargtypes)
			AND (SELECT bool_and((classid, objid) IN (TABLE encoders)) FROM pg_depend WHERE refclassid = 'pg_proc'::regclass AND refobjid = p.oid)
		UNION SELECT 2, CASE WHEN EXISTS (TABLE encoders) THEN format('ALTER FUNCTION %s RENAME TO %I', oid::regprocedure, 'encode_id:' || oid)
			ELSE format('DROP FUNCTION %s', oid::regprocedure) END
		FROM pg_proc WHERE oid = to_regprocedure($1)
	) q (step, statement) ORDER BY step`

// retireTextIDs makes way for the encode_id that returns an encoded_id. Up to release 0.11.0 it
// returned text, and views and policies stay bound to that function, whatever its name. An entry that
// only such callers use therefore becomes the function behind the entry, which accepts an id as text.
// Any other entry is replaced in place, so that its callers cannot pass a login for an id.
func (t *Tables) retireTextIDs(ctx context.Context, tx pgx.Tx) error {
	if t.OfStore() {
		return nil
	}
	var names, behind []string
	for _, r := range t.Roots {
		for _, e := range entries {
			names = append(names, prefixOf(r.Set)+"_"+e.suffix)
			behind = append(behind, prefixOf(r.Set)+":"+e.suffix)
		}
	}
	rows, _ := tx.Query(ctx, retiringStatements, t.name("encode_id")+"(text)", names, behind) // CollectRows returns the error
	statements, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil || len(statements) == 0 {
		return err
	}
	_, err = tx.Exec(ctx, strings.Join(statements, "; "))
	return err
}

// registerFormerTables names the tables of what was followed before. Release 0.2.0 has no registry.
func (t *Tables) registerFormerTables(stored string) {
	for _, p := range setrows.Permissions(stored) {
		set, _, _ := strings.Cut(p, "@")
		if t.tables[set] == "" {
			t.tables[set] = TableOf(set)
		}
	}
}
