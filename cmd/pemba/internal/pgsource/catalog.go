package pgsource

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// viewDependencies defines uses: what the views in $1 depend on, through other views too.
const viewDependencies = `WITH RECURSIVE uses (class, id, attnum) AS (
	SELECT 'pg_class'::regclass::oid, unnest($1::text[])::regclass::oid, 0
	UNION SELECT d.* FROM uses u, LATERAL (SELECT d.refclassid, d.refobjid, d.refobjsubid FROM pg_rewrite w
		JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = w.oid
		WHERE w.ev_class = u.id AND w.ev_type = '1' OFFSET 0) d WHERE u.class = 'pg_class'::regclass) `

// dependency is a table, view or function that a rule reads.
type dependency struct {
	OID        uint32
	Name       string   // quoted and qualified
	Unfit      string   // why triggers cannot observe it
	Definition string   // of a view
	WholeRows  bool     // the view refers to entire rows, whose columns pg_depend omits
	Columns    []string // those that are read
}

func dependencies(ctx context.Context, tx pgx.Tx, view string) ([]dependency, error) {
	return collect[dependency](ctx, tx, viewDependencies+`SELECT c.oid, format('%s.%I', relnamespace::regnamespace, relname),
		CASE WHEN relkind = 'f' THEN 'a foreign table' WHEN relkind = 'm' THEN 'a materialized view'
			WHEN relkind NOT IN ('r', 'p', 'v') THEN 'not a table' WHEN relpersistence <> 'p' THEN 'an unlogged table'
			WHEN relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = c.oid) THEN 'a table with inheritance children' ELSE '' END,
		coalesce(pg_get_viewdef(c.oid), ''),
		EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid AND ev_action::text LIKE '%:varattno 0 %'),
		ARRAY(SELECT attname::text FROM pg_attribute a JOIN uses u ON u.id = attrelid AND u.attnum = a.attnum WHERE attrelid = c.oid)
		FROM pg_class c WHERE oid IN (SELECT id FROM uses WHERE class = 'pg_class'::regclass)
		UNION ALL SELECT oid, oid::regprocedure::text, 'a function that is not immutable', '', false, '{}' FROM pg_proc
		WHERE provolatile <> 'i' AND pronamespace <> 'pg_catalog'::regnamespace AND oid IN (SELECT id FROM uses WHERE class = 'pg_proc'::regclass
			UNION SELECT oprcode::oid FROM pg_operator JOIN uses ON class = 'pg_operator'::regclass AND id = oid)
		ORDER BY 3 DESC, 2`, []string{view})
}

// columnTypes returns the columns of a table or view, each with the widest type of its family.
func columnTypes(ctx context.Context, tx pgx.Tx, table string) (types map[string]string, err error) {
	err = tx.QueryRow(ctx, `SELECT coalesce(json_object_agg(attname, CASE WHEN b.typname IN ('int2', 'int4', 'int8') THEN 'bigint'
		WHEN b.typname IN ('varchar', 'citext', 'name') THEN 'text' WHEN b.typname = 'json' THEN 'jsonb' ELSE b.typname::text END), '{}')
		FROM pg_attribute JOIN pg_type t ON t.oid = atttypid JOIN pg_type b ON b.oid = coalesce(nullif(t.typbasetype, 0), t.oid)
		WHERE attrelid = $1::text::regclass AND attnum > 0`, table).Scan(&types)
	return types, err
}

// fingerprint changes with whatever alters the views' rows without firing a trigger: TRUNCATE,
// changes of partitions or definitions, and triggers that were disabled for a while.
func (s *Source) fingerprint(ctx context.Context, tx pgx.Tx) (sum, warning string, err error) {
	objects, err := collect[struct {
		Name, Version   string
		Table, Durable  bool
		Enabled, Always int
	}](ctx, tx, viewDependencies+`, tree (id) AS (SELECT id FROM uses WHERE class = 'pg_class'::regclass
		UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id WHERE NOT inhdetachpending)
		SELECT c.oid::regclass::text, concat_ws(' ', c.oid, relfilenode, t.versions, (SELECT xmin FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '1')),
			relkind <> 'v', relkind IN ('r', 'p') AND relpersistence = 'p', t.enabled, t.always
		FROM pg_class c, LATERAL (SELECT string_agg(concat(xmin, tgenabled), ' ' ORDER BY oid), count(*) FILTER (WHERE tgenabled IN ('A', 'O')),
			count(*) FILTER (WHERE tgenabled = 'A') FROM pg_trigger WHERE tgrelid = c.oid AND starts_with(tgname, $2)) t (versions, enabled, always)
		WHERE c.oid = ANY (ARRAY(SELECT id FROM tree))
		UNION ALL SELECT '', concat_ws(' ', oid, xmin), false, false, 0, 0 FROM pg_proc
		WHERE oid = ANY (ARRAY(SELECT id FROM uses WHERE class = 'pg_proc'::regclass)) ORDER BY 2`, s.views(), s.namespace()+":")
	var versions []byte
	for _, o := range objects {
		versions = fmt.Appendln(versions, o.Version)
		switch {
		case !o.Table:
		case !o.Durable:
			return "", "", fmt.Errorf("%s can change without firing a trigger: rules may read only ordinary, logged tables", o.Name)
		case o.Enabled < 2:
			return "", "", fmt.Errorf("a trigger on %s is missing or disabled: run pemba source setup again", o.Name)
		case o.Always < 2:
			warning = fmt.Sprintf("the triggers on %s are no longer ENABLE ALWAYS and miss replicated writes: run pemba source setup again", o.Name)
		}
	}
	return fmt.Sprintf("%x", sha256.Sum256(versions)), warning, err
}

func collect[T any](ctx context.Context, tx pgx.Tx, query string, args ...any) ([]T, error) {
	rows, err := tx.Query(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[T])
}
