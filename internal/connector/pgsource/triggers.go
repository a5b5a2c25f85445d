package pgsource

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// table is what all rules need from the triggers of a table.
type table struct {
	name      string
	watches   []watch  // with distinct entries
	columns   []string // whose updates matter
	wholeRows bool     // all updates matter
}

func tablesOf(rules []*rule) map[string]*table {
	tables := map[string]*table{}
	for _, r := range rules {
		for _, w := range r.Watches {
			t := tables[w.Table]
			if t == nil {
				t = &table{name: w.Table}
				tables[w.Table] = t
			}
			if !slices.ContainsFunc(t.watches, func(o watch) bool { return o.Keys == w.Keys }) {
				t.watches = append(t.watches, w)
			}
			t.columns = append(t.columns, r.Reads[w.Table]...)
			t.wholeRows = t.wholeRows || r.WholeRows
		}
	}
	return tables
}

// installedTriggers describes a function mark_N and the triggers that call it.
type installedTriggers struct {
	N      int
	Tables []string
	Label  string // of the statements that made them; empty if they have been altered
}

// updateTriggers gives the tables of some rules the triggers that all rules need, and with prune
// drops all others. It locks only what it changes, unless lockAll is set.
func (in *installer) updateTriggers(ctx context.Context, rules []*rule, prune, lockAll bool) error {
	found, err := collect[installedTriggers](ctx, in.tx, in.sql(`SELECT n, ARRAY(SELECT DISTINCT `+qualifiedName+`
		FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid WHERE tgfoid = p.oid AND tgparentid = 0),
		CASE split_part(note, ' ', 2) WHEN @.trigger_digest(n) THEN split_part(note, ' ', 1) ELSE '' END
		FROM (SELECT oid, substr(proname, 6)::int AS n, obj_description(oid, 'pg_proc') AS note FROM pg_proc
			WHERE pronamespace = '@'::regnamespace AND proname ~ '^mark_[0-9]+$' OFFSET 0) p ORDER BY n`))
	if err != nil {
		return err
	}
	var statements, getting, losing []string
	needed := tablesOf(in.Rules)
	kept := map[string]installedTriggers{}
	last := 0
	for _, t := range found {
		last = t.N
		if len(t.Tables) == 1 && needed[t.Tables[0]] != nil && kept[t.Tables[0]].N == 0 {
			kept[t.Tables[0]] = t
		} else if prune {
			statements = append(statements, in.dropFunctionsSQL(fmt.Sprintf("(mark|key)_%d", t.N)))
			losing = append(losing, in.sql("@.mark_%d", t.N))
		}
	}
	if in.legacy { // its functions are numbered differently
		statements = append(statements, in.dropFunctionsSQL("key|find"), in.marksKeySQL())
	}
	for _, name := range slices.Sorted(maps.Keys(tablesOf(rules))) {
		t := kept[name]
		if t.N == 0 {
			last++
			t.N = last
		}
		if create, label := in.triggerSQL(t.N, needed[name]); label != t.Label || lockAll {
			statements = slices.Concat(statements, []string{in.dropFunctionsSQL(fmt.Sprint("key_", t.N))}, create)
			getting = append(getting, name)
		}
	}
	if statements == nil {
		return nil
	}
	lock := in.lockSQL(fmt.Sprintf("ARRAY(SELECT tgrelid FROM pg_trigger WHERE tgfoid = ANY ('{%s}'::regproc[]))", strings.Join(losing, ",")), getting, "'0'")
	return in.exec(ctx, append([]string{lock}, statements...)...)
}

// triggerSQL creates the triggers of the nth table. They read keys through functions with
// parsed bodies, which survive the renaming of a column.
func (s *Source) triggerSQL(n int, t *table) (statements []string, label string) {
	var keys, calls, rows []string
	for _, w := range t.watches {
		values := [2]string{"NULL", "NULL"}
		for i, key := range w.Keys {
			if key == "" {
				continue
			} else if !slices.Contains(keys, key) {
				name := s.sql("@.key_%d_%d", n, len(keys))
				body, _ := tokenize(key).requalify(rowAlias, "($1)")
				statements = append(statements, fmt.Sprintf("CREATE FUNCTION %s(%s) RETURNS text LANGUAGE sql STABLE RETURN (%s)::text", name, t.name, body))
				keys = append(keys, key)
				calls = append(calls, name)
			}
			values[i] = fmt.Sprint("new_", slices.Index(keys, key))
		}
		rows = append(rows, fmt.Sprintf("(%d, %s, %s, xid)", w.entry(), values[0], values[1]))
	}
	mark := s.sql("@.mark_%d()", n)
	onRows := s.sql(`"@:%d:rows"`, n)
	onUpdate := s.sql(`"@:%d:update"`, n)
	statements = append(statements,
		"CREATE OR REPLACE FUNCTION "+mark+s.markBody(t, calls, strings.Join(rows, ", ")),
		// Only the table's owner may attach the function, as creating a partition does.
		"REVOKE ALL ON FUNCTION "+mark+" FROM PUBLIC",
		fmt.Sprintf("CREATE OR REPLACE TRIGGER %s AFTER INSERT OR DELETE ON %s FOR EACH ROW EXECUTE FUNCTION %s", onRows, t.name, mark),
		fmt.Sprintf("CREATE OR REPLACE TRIGGER %s AFTER UPDATE ON %s FOR EACH ROW%s EXECUTE FUNCTION %s", onUpdate, t.name, t.changed(), mark),
		fmt.Sprintf("ALTER TABLE %s ENABLE ALWAYS TRIGGER %s, ENABLE ALWAYS TRIGGER %s", t.name, onRows, onUpdate),
	)
	if !slices.ContainsFunc(keys, func(key string) bool { return !plainColumn.MatchString(key) }) {
		statements = append(statements, s.resetPathSQL(n))
	}
	label = fmt.Sprintf("%.16x", sha256.Sum256([]byte(strings.Join(statements, ";"))))
	return append(statements, s.sql(`DO $$ BEGIN
  EXECUTE 'GRANT EXECUTE ON FUNCTION %[1]s TO ' || (SELECT string_agg(DISTINCT relowner::regrole::text, ', ')
    FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid WHERE tgfoid = '%[1]s'::regprocedure);
  EXECUTE 'COMMENT ON FUNCTION %[1]s IS ' || quote_literal('%[2]s ' || @.trigger_digest(%[3]d));
END $$`, mark, label, n)), label
}

// resetPathSQL spares a trigger the change of the search path, which is a third of its cost. That
// is safe only if nothing resolves a name at run time: keys must be columns with built-in casts.
func (s *Source) resetPathSQL(n int) string {
	return s.sql(`DO $$ BEGIN
  IF NOT EXISTS (SELECT FROM pg_proc p JOIN pg_depend ON classid = 'pg_proc'::regclass AND objid = p.oid
      WHERE pronamespace = '@'::regnamespace AND starts_with(proname, 'key_%[1]d_')
      AND refclassid NOT IN ('pg_namespace'::regclass, 'pg_class'::regclass) AND (refclassid, refobjid) <> ('pg_type'::regclass, proargtypes[0])) THEN
    ALTER FUNCTION @.mark_%[1]d() RESET search_path;
  END IF;
END $$`, n)
}

// markBody catches the errors of everything that DDL can break. That block writes nothing, so it
// uses no subtransaction id. A subscriber that nobody follows gets no marks, as nothing would delete them.
//
// The body may run with the owner's rights under the writer's search path, so every name and operator
// must be qualified. IS DISTINCT FROM, IN, NULLIF and a simple CASE would look up an operator.
func (s *Source) markBody(t *table, keyFunctions []string, rows string) string {
	var declare, readOld, readNew, same string // an array of keys is measurably slower
	for i, name := range keyFunctions {
		declare += fmt.Sprintf(" old_%[1]d pg_catalog.text; new_%[1]d pg_catalog.text;", i)
		readOld += fmt.Sprintf(" old_%d := %s(OLD);", i, name)
		readNew += fmt.Sprintf(" new_%d := %s(NEW);", i, name)
		same += fmt.Sprintf(" AND coalesce(pg_catalog.texteq(old_%[1]d, new_%[1]d), old_%[1]d IS NULL AND new_%[1]d IS NULL)", i)
	}
	return s.sql(` RETURNS trigger %s AS $$
DECLARE xid bigint := pg_catalog.%s;%s
BEGIN
  BEGIN
    IF '@.marks'::pg_catalog.regclass IS NULL OR pg_catalog.texteq(pg_catalog.current_setting('session_replication_role'), 'replica') THEN
      IF NOT EXISTS (SELECT FROM @.state WHERE pg_catalog.texteq(fingerprint, pg_catalog.concat(tableoid))) THEN RETURN NULL; END IF;
    END IF;
    IF pg_catalog.textne(TG_OP, 'INSERT') THEN%s END IF;
    IF pg_catalog.textne(TG_OP, 'DELETE') THEN%s END IF;
  EXCEPTION WHEN OTHERS THEN
    IF pg_catalog.to_regclass('@.marks') IS NOT NULL THEN INSERT INTO @.marks (entry, round) VALUES ('%d', xid); END IF;
    RETURN NULL;
  END;
  IF pg_catalog.textne(TG_OP, 'INSERT') THEN
    INSERT INTO @.marks (entry, key, subject, round) VALUES %s;
    IF pg_catalog.texteq(TG_OP, 'DELETE') OR true%s THEN RETURN NULL; END IF;
  END IF;
  INSERT INTO @.marks (entry, key, subject, round) VALUES %s;
  RETURN NULL;
END $$`, definer, currentXID, declare, readOld, readNew, unkeyed(t.name), strings.ReplaceAll(rows, "new_", "old_"), same, rows)
}

// followedHere tests, or sets, that the row of state was not copied from another database.
const followedHere = "fingerprint = tableoid::text"

// changed returns a WHEN clause. It compares bytes: json has no equality, and citext ignores case.
func (t *table) changed() string {
	if t.wholeRows || len(t.columns) == 0 {
		return ""
	}
	var columns []string
	for _, c := range slices.Compact(slices.Sorted(slices.Values(t.columns))) {
		columns = append(columns, identifier(c))
	}
	return fmt.Sprintf("\n  WHEN (pg_catalog.record_image_ne(ROW(OLD.%s), ROW(NEW.%s)))", strings.Join(columns, ", OLD."), strings.Join(columns, ", NEW."))
}
