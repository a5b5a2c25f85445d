package pgsource

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// shortLocks is below the default deadlock_timeout, so that setup yields to the application.
const shortLocks = "SET LOCAL lock_timeout = '200ms'"

// DownSQL drops the views and triggers, which block some migrations. token() keeps working.
// Views go first: waiting for a round must not keep the application's tables locked.
func (s *Source) DownSQL() string { return strings.Join(s.downSQL(), ";\n") }

func (s *Source) downSQL() []string {
	return []string{s.dropViewsSQL(), s.dropFunctionsSQL("find"), s.lockSQL(nil), s.dropFunctionsSQL("mark|key")}
}

func (s *Source) dropViewsSQL() string {
	return s.sql(`DO $$ DECLARE o text; BEGIN
  FOR o IN SELECT oid::regclass FROM pg_class WHERE relnamespace = to_regnamespace('@') AND relname ~ '^rule_[0-9]+$' LOOP
    EXECUTE 'DROP VIEW ' || o;
  END LOOP;
END $$`)
}

// dropFunctionsSQL also drops the triggers that call the functions.
func (s *Source) dropFunctionsSQL(prefixes string) string {
	return s.sql(`DO $$ DECLARE o text; BEGIN
  FOR o IN SELECT oid::regprocedure FROM pg_proc WHERE pronamespace = to_regnamespace('@') AND proname ~ '^(%s)_[0-9_]+$' LOOP
    EXECUTE 'DROP FUNCTION ' || o || CASE WHEN o LIKE '%%()' THEN ' CASCADE' ELSE '' END;
  END LOOP;
END $$`, prefixes)
}

// lockSQL locks the tables that lose or get triggers. The application queues behind a lock
// request, so none is made behind a long transaction. All waits share one limit, so that
// they end before a statement of the application looks for a deadlock.
func (s *Source) lockSQL(tables []*table) string {
	var names []string
	for _, t := range tables {
		names = append(names, strings.ReplaceAll(literal(t.name), "$", `\x24`))
	}
	return s.sql(`DO $$ DECLARE
  losing oid[] := ARRAY(SELECT tgrelid FROM pg_trigger WHERE starts_with(tgname, '@:'));
  tables oid[] := losing || ARRAY(SELECT coalesce(relid, n)::oid FROM unnest(ARRAY[%s]::regclass[]) n LEFT JOIN pg_partition_tree(n) ON true);
  holders text[] := ARRAY(SELECT virtualtransaction FROM pg_locks JOIN pg_database d ON d.oid = database
    WHERE datname = current_database() AND pid IS DISTINCT FROM pg_backend_pid() AND relation = ANY (tables) AND mode <> 'SIReadLock'
    AND (relation = ANY (losing) OR mode NOT IN ('AccessShareLock', 'RowShareLock')));
  saved text := current_setting('lock_timeout'); deadline timestamptz; t oid;
BEGIN
  PERFORM pg_sleep(0.2) WHERE holders <> '{}';
  IF EXISTS (SELECT FROM pg_locks WHERE virtualtransaction = ANY (holders) AND mode <> 'SIReadLock') THEN
    RAISE lock_not_available USING MESSAGE = 'a long transaction uses the tables';
  END IF;
  deadline := clock_timestamp() + interval '200ms';
  FOR t IN SELECT oid FROM pg_class WHERE oid = ANY (tables) AND relkind IN ('r', 'p') ORDER BY relispartition, random() LOOP
    PERFORM set_config('lock_timeout', greatest(1, 1000 * extract(epoch FROM deadline - clock_timestamp()))::int::text, true);
    EXECUTE 'LOCK ONLY ' || t::regclass || CASE WHEN t = ANY (losing) THEN '' ELSE ' IN SHARE ROW EXCLUSIVE MODE' END;
  END LOOP;
  PERFORM set_config('lock_timeout', saved, true);
END $$`, strings.Join(names, ", "))
}

// baseSQL creates what does not depend on the rules. Every table has a replica identity,
// which a publication FOR ALL TABLES requires. Vacuum must not truncate marks: its exclusive
// lock would fail writes that have a short lock_timeout.
func (s *Source) baseSQL() []string {
	return []string{s.sql(`DO $$ BEGIN
  IF to_regnamespace('@') IS NULL THEN
    CREATE SCHEMA @;
    COMMENT ON SCHEMA @ IS 'created by pemba source';
  END IF;
  IF to_regclass('@.marks') IS NULL THEN
    CREATE TABLE @.state (id text PRIMARY KEY DEFAULT gen_random_uuid(), rules text, round bigint DEFAULT 0, cleared bigint DEFAULT 0,
      nonce text DEFAULT '', base text DEFAULT '', fingerprint text DEFAULT '', schema_hash text DEFAULT '', compared timestamptz DEFAULT now());
    INSERT INTO @.state DEFAULT VALUES;
    CREATE TABLE @.marks (entry int NOT NULL, key text, subject text, round bigint) WITH (vacuum_truncate = false);
    CREATE INDEX ON @.marks (round);
    ALTER TABLE @.marks REPLICA IDENTITY FULL;
    CREATE TABLE @.bad_rows (gives text, resource text, subject text, reason text);
    ALTER TABLE @.bad_rows REPLICA IDENTITY FULL;
  END IF;
END $$`),
		s.sql(`CREATE OR REPLACE FUNCTION @.token() RETURNS text %s AS $$ BEGIN
  INSERT INTO @.marks (entry) VALUES (%d);
  RETURN concat_ws('.', 'pg.%s', (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint,
    (extract(epoch FROM clock_timestamp()) * 1000000)::bigint, pg_current_xact_id());
END $$`, definer, markToken, s.Name),
		s.sql(`CREATE OR REPLACE FUNCTION @.id(text) RETURNS text LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
RETURN CASE WHEN $1 COLLATE "C" ~ '^(?!=_)[a-zA-Z0-9/_|=+-]*$' THEN $1 ELSE '=_' || (
  SELECT string_agg(CASE WHEN c ~ '[a-zA-Z0-9/_|+-]' THEN c
    ELSE regexp_replace(encode(convert_to(c, 'UTF8'), 'hex'), '(..)', E'=\\1', 'g') END, '' ORDER BY n)
  FROM unnest(string_to_array($1 COLLATE "C", NULL)) WITH ORDINALITY u (c, n)) END`),
		s.sql("GRANT USAGE ON SCHEMA @ TO PUBLIC"),
		s.sql("GRANT EXECUTE ON FUNCTION @.token, @.id TO PUBLIC"),
	}
}

const definer = "LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp"

// removeSQL fails rather than drop an object of the application that depends on the source.
func (s *Source) removeSQL() string {
	return s.sql(`DO $$ BEGIN
  DROP FUNCTION IF EXISTS @.token(), @.id(text);
  DROP TABLE IF EXISTS @."pemba:writers", @.marks, @.bad_rows, @.state;
  REVOKE USAGE ON SCHEMA @ FROM PUBLIC;
  IF obj_description('@'::regnamespace, 'pg_namespace') = 'created by pemba source' THEN DROP SCHEMA @; END IF;
END $$`)
}

// table is a table that gets triggers.
type table struct {
	name      string
	entries   []*entry
	columns   []string // whose updates matter
	wholeRows bool     // all updates matter
}

// triggerSQL creates the triggers of the nth table. They read keys through functions with
// parsed bodies, which survive the renaming of a column.
func (s *Source) triggerSQL(n int, t *table) (statements []string) {
	var rows []string
	for _, e := range t.entries {
		values := [2]string{"NULL", "NULL"}
		for i, column := range []string{cmp.Or(e.Resource, e.Key), e.Subject} {
			if column != "" {
				name := s.sql("@.key_%d_%d", e.Number, i)
				values[i] = name + "(NEW)"
				statements = append(statements, fmt.Sprintf("CREATE FUNCTION %s(%s) RETURNS text LANGUAGE sql IMMUTABLE RETURN ($1).%s::text", name, t.name, identifier(column)))
			}
		}
		rows = append(rows, fmt.Sprintf("(%d, %s, %s)", e.Number, values[0], values[1]))
	}
	mark, insert := s.sql("@.mark_%d()", n), s.sql("INSERT INTO @.marks (entry, key, subject) VALUES %s", strings.Join(rows, ", "))
	onRows, onUpdate := s.sql(`"@:%d:rows"`, n), s.sql(`"@:%d:update"`, n)
	return append(statements,
		fmt.Sprintf(`CREATE FUNCTION %s RETURNS trigger %s AS $$ BEGIN
  IF TG_OP <> 'INSERT' THEN %s; END IF;
  IF TG_OP <> 'DELETE' THEN %s; END IF;
  RETURN NULL;
END $$`, mark, definer, strings.ReplaceAll(insert, "(NEW)", "(OLD)"), insert),
		// Only the table's owner may attach the function, as creating a partition does.
		"REVOKE ALL ON FUNCTION "+mark+" FROM PUBLIC",
		fmt.Sprintf("CREATE TRIGGER %s AFTER INSERT OR DELETE ON %s FOR EACH ROW EXECUTE FUNCTION %s", onRows, t.name, mark),
		fmt.Sprintf("CREATE TRIGGER %s AFTER UPDATE ON %s FOR EACH ROW%s EXECUTE FUNCTION %s", onUpdate, t.name, t.changed(), mark),
		fmt.Sprintf("ALTER TABLE %s ENABLE ALWAYS TRIGGER %s, ENABLE ALWAYS TRIGGER %s", t.name, onRows, onUpdate),
		fmt.Sprintf(`DO $$ BEGIN EXECUTE 'GRANT EXECUTE ON FUNCTION %[1]s TO ' || (SELECT string_agg(DISTINCT relowner::regrole::text, ', ')
  FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid WHERE tgfoid = '%[1]s'::regprocedure); END $$`, mark),
	)
}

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
