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

// registerFormerTables names the tables of what was followed before. Release 0.2.0 has no registry.
func (t *Tables) registerFormerTables(stored string) {
	for _, p := range setrows.Permissions(stored) {
		set, _, _ := strings.Cut(p, "@")
		if t.tables[set] == "" {
			t.tables[set] = TableOf(set)
		}
	}
}
