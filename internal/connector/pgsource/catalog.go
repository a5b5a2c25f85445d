package pgsource

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// viewDependencies defines uses: what the nth view in $1 depends on, through other views too.
const viewDependencies = `WITH RECURSIVE uses (n, class, id, attnum) AS (
	SELECT n, 'pg_class'::regclass::oid, to_regclass(v)::oid, 0 FROM unnest($1::text[]) WITH ORDINALITY u (v, n)
	UNION SELECT n, d.* FROM uses u, LATERAL (SELECT d.refclassid, d.refobjid, d.refobjsubid FROM pg_rewrite w
		JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = w.oid
		WHERE w.ev_class = u.id AND w.ev_type = '1' OFFSET 0) d WHERE u.class = 'pg_class'::regclass) `

const qualifiedName = `relnamespace::regnamespace || '.' || quote_ident(relname)`

// typeFamily selects the widest type that the type t can be compared with.
const typeFamily = `CASE WHEN b.typname IN ('int2', 'int4', 'int8') THEN 'bigint' WHEN b.typname IN ('varchar', 'name') THEN 'text'
	WHEN b.typname = 'json' THEN 'jsonb' WHEN b.typname = 'citext' THEN b.typnamespace::regnamespace || '.citext'
	WHEN b.typtype = 'e' THEN 'enum' ELSE b.typname::text END FROM pg_type t JOIN pg_type b ON b.oid = coalesce(nullif(t.typbasetype, 0), t.oid)`

// columnTypesOf lacks the oid of a relation at its end.
const columnTypesOf = `SELECT coalesce(json_object_agg(attname, (SELECT ` + typeFamily + ` WHERE t.oid = atttypid)), '{}')
	FROM pg_attribute WHERE attnum > 0 AND NOT attisdropped AND attrelid = `

// dependency is a table, view or function that a rule reads.
type dependency struct {
	OID              uint32
	Name             string // quoted and qualified
	ShortName        string // qualified only if the search path requires it
	Unfit            string // why triggers cannot observe it
	Definition       string // of a view
	Named            bool   // by the rule's own query
	WholeRows        bool   // it reads columns that pg_depend omits
	Aliased          bool   // a plan may show its columns under aliases or, in partitions, former names
	Collated         bool   // some query has a COLLATE clause, which plans do not show
	Nondeterministic bool   // a column's collation equates different texts
	Columns          []string
	Types            map[string]string // of all columns
	Partitions       []string          // and itself, qualified but not quoted
}

func (d *dependency) checkObservable() error {
	if d.Unfit != "" {
		return fmt.Errorf("the query uses %s, which is %s: triggers cannot observe its changes", d.Name, d.Unfit)
	}
	return nil
}

const mutableFunction = "a function that is not immutable"

func dependencies(ctx context.Context, tx pgx.Tx, view string) ([]dependency, error) {
	return collect[dependency](ctx, tx, viewDependencies+`, actions AS (SELECT ev_action::text AS tree FROM pg_rewrite WHERE ev_class IN (SELECT id FROM uses))
		SELECT c.oid, `+qualifiedName+`, c.oid::regclass::text,
		CASE WHEN relkind = 'f' THEN 'a foreign table' WHEN relkind = 'm' THEN 'a materialized view'
			WHEN relkind NOT IN ('r', 'p', 'v') THEN 'not a table' WHEN relpersistence <> 'p' THEN 'an unlogged table'
			WHEN relkind = 'r' AND EXISTS (SELECT FROM pg_inherits WHERE inhparent = c.oid) THEN 'a table with inheritance children' ELSE '' END,
		coalesce(pg_get_viewdef(c.oid), ''),
		EXISTS (SELECT FROM pg_rewrite w JOIN pg_depend ON objid = w.oid WHERE ev_class = to_regclass($2) AND refobjid = c.oid AND c.oid <> ev_class),
		coalesce(a.virtual, false) OR EXISTS (SELECT FROM actions WHERE tree LIKE '%:varattno 0 %'),
		EXISTS (SELECT FROM actions WHERE tree ~ (':alias \{ALIAS [^}]*\)\} :eref \{[^}]*\} :rtekind 0 :relid ' || c.oid || ' '))
			OR relkind = 'p' AND EXISTS (SELECT FROM actions, regexp_matches(tree, ':colnames \("([^}]*)"\)\} :rtekind 0 :relid ' || c.oid || ' ', 'g') m, pg_attribute
				WHERE attrelid = c.oid AND attnum > 0 AND attname = ANY (a.names) AND attname <> split_part(replace(m[1], chr(92), ''), '" "', attnum)),
		EXISTS (SELECT FROM actions WHERE tree LIKE '%{COLLATE%'),
		coalesce(a.nondeterministic, false), coalesce(a.names, '{}'), (`+columnTypesOf+`c.oid),
		ARRAY(SELECT nspname || '.' || p.relname FROM pg_class p JOIN pg_namespace s ON s.oid = p.relnamespace
			WHERE p.oid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid))))
		FROM pg_class c, LATERAL (SELECT array_agg(attname::text ORDER BY attname), bool_or(attgenerated = 'v'), bool_or(NOT collisdeterministic)
			FROM pg_attribute a JOIN uses u ON u.id = attrelid AND u.attnum = a.attnum LEFT JOIN pg_collation l ON l.oid = attcollation
			WHERE attrelid = c.oid) a (names, virtual, nondeterministic)
		WHERE c.oid IN (SELECT id FROM uses WHERE class = 'pg_class'::regclass)
		UNION ALL SELECT oid, oid::regprocedure::text, '', '`+mutableFunction+`', '', false, false, false, false, false, '{}', '{}', '{}' FROM pg_proc
		WHERE provolatile <> 'i' AND pronamespace <> 'pg_catalog'::regnamespace AND oid IN (SELECT id FROM uses WHERE class = 'pg_proc'::regclass
			UNION SELECT oprcode::oid FROM pg_operator JOIN uses ON class = 'pg_operator'::regclass AND id = oid)
		ORDER BY 4 DESC, 2`, []string{view}, view)
}

// objectIDs maps the names of the relations, columns, enum labels and functions that a view uses to their ids.
func objectIDs(ctx context.Context, tx pgx.Tx, view string) (ids map[string]string, err error) {
	err = tx.QueryRow(ctx, `SELECT coalesce(json_object_agg(name, id::text), '{}')
		FROM pg_rewrite w JOIN pg_depend d ON classid = 'pg_rewrite'::regclass AND objid = w.oid AND refobjid <> ev_class
		LEFT JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid, LATERAL (
			SELECT identity, refobjid FROM pg_identify_object(refclassid, refobjid, 0)
			UNION ALL SELECT attrelid || '.' || attname, attnum::oid WHERE attnum > 0
			UNION ALL SELECT enumtypid || ':' || enumlabel, e.oid FROM pg_enum e WHERE enumtypid = coalesce(atttypid, refobjid)) o (name, id)
		WHERE ev_class = to_regclass($1)`, view).Scan(&ids)
	return ids, err
}

// columnTypes returns the type families of the columns of a table or view.
func columnTypes(ctx context.Context, tx pgx.Tx, table string) (types map[string]string, err error) {
	err = tx.QueryRow(ctx, columnTypesOf+"$1::text::regclass", table).Scan(&types)
	return types, err
}

// calledFunctions is a version of all that a user's function may call, which the catalog does not record.
const calledFunctions = `(SELECT sum(xmin::text::bigint) FROM pg_proc WHERE oid >= 16384 AND provolatile = 'i' AND probin IS NULL
				AND NOT starts_with(pronamespace::regnamespace::text, 'pemba'))`

// objectsQuery describes what the views in $1 depend on. $2 tells for each whether all columns
// matter. Its format has @ for the source's schema. In a version, what binding itself changes
// precedes a slash.
const objectsQuery = viewDependencies + `, tree (n, id) AS (SELECT n, id FROM uses WHERE class = 'pg_class'::regclass
		UNION SELECT n, child FROM tree, LATERAL (SELECT inhrelid FROM pg_inherits WHERE inhparent = id AND NOT inhdetachpending OFFSET 0) i (child))
	SELECT n, c.oid::regclass::text, concat_ws(' ', t.versions, '/', c.oid, relnamespace::regnamespace, relfilenode,
			(SELECT xmin FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '1'),
			CASE WHEN $2[n] THEN ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid ORDER BY attnum) END),
		relkind <> 'v', relkind IN ('r', 'p') AND relpersistence = 'p', coalesce(t.states, '')
	FROM tree, LATERAL (SELECT * FROM pg_class WHERE oid = id OFFSET 0) c, LATERAL (SELECT string_agg(xmin::text, ' ' ORDER BY oid), string_agg(tgenabled::text, '')
		FROM pg_trigger WHERE tgrelid = c.oid AND starts_with(tgname, '@:')) t (versions, states)
	UNION ALL SELECT n, '', concat_ws(' ', '/', id, attnum, CASE WHEN class = 'pg_proc'::regclass THEN (SELECT concat(oid::regprocedure, xmin,
			CASE WHEN probin IS NULL THEN ` + calledFunctions + ` END) FROM pg_proc WHERE oid = id)
		ELSE (SELECT concat_ws(' ', attname, attnotnull, (SELECT oid FROM pg_attrdef WHERE attgenerated <> '' AND adrelid = id AND adnum = a.attnum),
			(SELECT ` + typeFamily + ` WHERE t.oid = atttypid),
			ARRAY(SELECT concat(enumlabel, xmin) FROM pg_enum WHERE enumtypid = (SELECT coalesce(nullif(typbasetype, 0), nullif(typelem, 0), oid) FROM pg_type WHERE oid = atttypid) ORDER BY oid))
			FROM pg_attribute a WHERE attrelid = id AND a.attnum = u.attnum) END), false, false, '' FROM uses u
	UNION ALL SELECT generate_subscripts($1, 1), '', concat_ws(' ', c.xmin, s.xmin, '/'), false, false, '' FROM pg_class c JOIN pg_namespace s ON s.oid = relnamespace
	WHERE c.oid = to_regclass('@.marks') ORDER BY 3`

// inspection is the state of a rule's objects in the catalog.
type inspection struct {
	// The fingerprint changes with whatever can alter the meaning of the query, or its rows
	// without firing a trigger: renames, TRUNCATE, changes of partitions or definitions, and
	// triggers that were disabled for a while.
	fingerprint string
	definitions []string // the fingerprint's input without the source's own triggers and tables
	problem     error    // that binding cannot fix
	warning     string
}

// implicitColumns matches a query whose meaning a new column can change.
var implicitColumns = regexp.MustCompile(`(?i)\b(natural|table)\b|\*\s*(,|from\b)|\.\s*\*`)

// inspect requires the search path of the installation.
func (s *Source) inspect(ctx context.Context, tx pgx.Tx, rules []*rule) ([]inspection, error) {
	all := make([]inspection, len(rules))
	versions := make([][]byte, len(rules))
	allColumns := make([]bool, len(rules))
	for i, r := range rules {
		allColumns[i] = r.Renamed || r.WholeRows || implicitColumns.MatchString(r.Query)
		if !r.Renamed {
			continue
		}
		all[i].warning = fmt.Sprintf("the rule for %s follows objects that were renamed: update the rules file, and run pemba source setup", r.Gives)
		if err := tx.QueryRow(ctx, "SELECT ARRAY(SELECT to_regclass(unnest($1::text[]))::oid)::text", slices.Sorted(maps.Keys(r.Names))).Scan(&versions[i]); err != nil {
			return nil, err
		}
		all[i].definitions = []string{string(versions[i])}
	}
	objects, err := collect[struct {
		N              int
		Name, Version  string
		Table, Durable bool
		Triggers       string
	}](ctx, tx, s.sql("SELECT * FROM @.objects($1, $2)"), s.views(rules), allColumns)
	for _, o := range objects {
		versions[o.N-1] = fmt.Appendln(versions[o.N-1], o.Name, o.Version)
		_, definition, _ := strings.Cut(o.Version, "/")
		all[o.N-1].definitions = append(all[o.N-1].definitions, o.Name+definition)
		switch x := &all[o.N-1]; {
		case !o.Table:
		case !o.Durable:
			x.problem = fmt.Errorf("%s can change without firing a trigger: rules may read only ordinary, logged tables", o.Name)
		case len(o.Triggers) < 2 || strings.Trim(o.Triggers, "AO") != "":
			x.problem = fmt.Errorf("a trigger on %s is missing or disabled: enable it, or run pemba source setup again", o.Name)
		case strings.Contains(o.Triggers, "O"):
			x.warning = fmt.Sprintf("the triggers on %s are no longer ENABLE ALWAYS and miss replicated writes: run pemba source setup again", o.Name)
		}
	}
	for i := range all {
		slices.Sort(all[i].definitions)
		all[i].fingerprint = fmt.Sprintf("%.16x", sha256.Sum256(versions[i]))
	}
	return all, err
}

func collect[T any](ctx context.Context, tx pgx.Tx, query string, args ...any) ([]T, error) {
	rows, err := tx.Query(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[T])
}
