package pgsync

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// longestName is how long a table's name may be, with room for what is appended to it.
// PostgreSQL would truncate a longer one.
const longestName = 55

// comment marks the tables that were created here.
const comment = "rows of permission sets, made by pemba sync"

// registry is the table that assigns tables to permissions. A name is never reassigned, or
// a view would silently begin to read another permission.
const registry = "pemba:tables"

// name returns the quoted name of an object in the schema.
func (t *Tables) name(object string) string { return pgx.Identifier{t.schema, object}.Sanitize() }

// TableOf returns the name of the table of a followed set: document_view for
// document#view. If that name is taken, the table gets a suffix.
func TableOf(set string) string {
	name := strings.NewReplacer("#", "_", "/", "_").Replace(set)
	if len(name) > longestName || slices.Contains([]string{"sets", "members", "sync"}, name) {
		return hashed(name, set)
	}
	return name
}

func hashed(name, set string) string {
	sum := sha256.Sum256([]byte(set))
	return fmt.Sprintf("%s_%x", name[:min(len(name), longestName-9)], sum[:4])
}

// prefixOf returns the prefix of a permission's functions. It keeps the # where an
// underscore would be ambiguous, so that it does not depend on what else is followed.
func prefixOf(set string) string {
	if object, _, _ := strings.Cut(set, "#"); len(set) <= longestName && strings.ContainsAny(object, "_/") {
		return set
	}
	return TableOf(set)
}

// names returns the names of all tables that have rows.
func (t *Tables) names() []string {
	names := []string{"sets", "members"}
	for _, r := range t.Roots {
		names = append(names, t.tables[r.Set])
	}
	return names
}

// retired returns the existing tables of permissions that are no longer followed.
func (t *Tables) retired() []string {
	names := t.names()
	return slices.DeleteFunc(slices.Sorted(maps.Values(t.tables)), func(n string) bool { return !t.exists[n] || slices.Contains(names, n) })
}

func (t *Tables) prepareOnce(ctx context.Context) (err error) {
	if t.kept == nil {
		_, err = t.prepare(ctx)
	}
	return err
}

// prepare finds the tables, and upgrades those of an earlier release in place.
func (t *Tables) prepare(ctx context.Context) (state, error) {
	s, err := t.readState(ctx)
	if err != nil {
		return s, err
	}
	if err := t.conn.Write(ctx, func(tx pgx.Tx) error { return t.createCatalog(ctx, tx) }); err != nil {
		return s, fmt.Errorf("creating or upgrading %s.sync: %w", t.schema, err)
	}
	err = t.conn.Write(ctx, func(tx pgx.Tx) error {
		if err := t.assignTables(ctx, tx, s.Follow); err != nil || !t.current(&s) {
			return err
		}
		return t.install(ctx, tx, 0)
	})
	if err != nil {
		return s, err
	}
	t.token = s.Token
	t.kept = map[[2]string]kept{}
	for set, linked := range t.Linked {
		object, relation, _ := strings.Cut(set, "#")
		t.kept[[2]string{object, relation}] = kept{linked: linked}
	}
	for _, r := range t.Roots {
		object, relation, _ := strings.Cut(r.Set, "#")
		t.kept[[2]string{object, relation}] = kept{t.tables[r.Set], t.Linked[r.Set]}
	}
	return s, nil
}

// textPairs returns a result of two columns as a map.
func textPairs(ctx context.Context, tx pgx.Tx, query string, args ...any) (map[string]string, error) {
	rows, err := tx.Query(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	var key, value string
	_, err = pgx.ForEachRow(rows, []any{&key, &value}, func() error { all[key] = value; return nil })
	return all, err
}

// assignTables chooses a table for each permission. stored is what was followed before.
func (t *Tables) assignTables(ctx context.Context, tx pgx.Tx, stored string) error {
	comments, err := textPairs(ctx, tx, `SELECT c.relname::text, coalesce(obj_description(c.oid, 'pg_class'), '')
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = $1`, t.schema)
	if err != nil {
		return err
	}
	if t.tables, err = textPairs(ctx, tx, "SELECT permission, name FROM "+t.name(registry)); err != nil {
		return err
	}
	t.exists = map[string]bool{}
	taken := map[string]bool{}
	for name, text := range comments {
		t.exists[name] = true
		taken[name] = text != comment
	}
	for _, name := range []string{"sets", "members"} {
		if taken[name] && stored == "" {
			return fmt.Errorf("%s.%s was not created by pemba sync: choose another --schema", t.schema, name)
		}
	}
	t.registerFormerTables(stored)
	for _, name := range t.tables {
		taken[name] = true
	}
	for _, r := range t.Roots {
		if t.tables[r.Set] == "" {
			name := TableOf(r.Set)
			for taken[name] {
				name = hashed(name, r.Set+name)
			}
			t.tables[r.Set] = name
			taken[name] = true
		}
	}
	return nil
}

// install stores the names, settings and functions of complete tables.
func (t *Tables) install(ctx context.Context, tx pgx.Tx, load time.Duration) error {
	if err := t.installLimit(ctx, tx, load); err != nil {
		return err
	}
	b := &pgx.Batch{}
	for set, name := range t.tables {
		b.Queue("INSERT INTO "+t.name(registry)+" VALUES ($1, $2) ON CONFLICT (permission) DO NOTHING", set, name)
	}
	b.Queue("UPDATE "+t.name("sync")+" SET cluster_list = $1", t.options.ClusterList)
	sizes := map[string]int{}
	for _, r := range t.Roots {
		var size int
		var predicates []string
		table := t.name(t.tables[r.Set])
		err := tx.QueryRow(ctx, `SELECT greatest(reltuples, 0)::bigint, ARRAY (SELECT pg_get_expr(indpred, indrelid) FROM pg_index WHERE indrelid = c.oid AND indpred IS NOT NULL)
			FROM pg_class c WHERE oid = to_regclass($1)`, table).Scan(&size, &predicates)
		if err != nil {
			return err
		}
		sizes[r.Set] = size
		for _, predicate := range []string{"(state < 2)", "(ascii(id) = 61)"} { // exceptions to wildcards, and encoded ids
			if !slices.Contains(predicates, predicate) {
				b.Queue("CREATE INDEX ON " + table + " (set_id, id) WHERE " + predicate)
			}
		}
	}
	if err := tx.SendBatch(ctx, b).Close(); err != nil {
		return err
	}
	if err := t.retireTextIDs(ctx, tx); err != nil {
		return fmt.Errorf("upgrading the functions in %s: %w", t.schema, err)
	}
	_, err := tx.Exec(ctx, t.functions(sizes))
	return err
}
