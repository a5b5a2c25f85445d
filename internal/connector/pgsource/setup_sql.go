package pgsource

import (
	"strings"

	"github.com/pemba-authz/pemba/internal/protocol/objectid"
)

// The statements in this file are also printed for migration tools, some of which replace question
// marks and percent signs. They leave no setting changed.

// shortLocks is below the default deadlock_timeout, so that setup yields to the application.
const shortLocks = "SET LOCAL lock_timeout = '200ms'"

// scriptPatience is how long a migration waits for other transactions.
const scriptPatience = "'1 minute'"

// bindingLock is the key of the advisory lock of whoever changes the views or triggers.
const bindingLock = "hashtext('@ binding')"

// DownSQL drops the views and triggers, which block some migrations. token() keeps working.
func (s *Source) DownSQL() string {
	return strings.Join([]string{s.dropViewsSQL(), s.lockSQL(s.triggeredTables(), nil, scriptPatience), s.dropFunctionsSQL("mark|key|find")}, ";\n")
}

// dropViewsSQL precedes the locks on tables: waiting for a round must not block the application.
func (s *Source) dropViewsSQL() string {
	return s.sql(`DO $$ DECLARE o text; BEGIN
  PERFORM pg_advisory_xact_lock(` + bindingLock + `);
  FOR o IN SELECT oid::regclass FROM pg_class WHERE relnamespace = to_regnamespace('@') AND relname ~ '^(rule_[0-9]+|suspended)$' LOOP
    EXECUTE 'DROP VIEW ' || o;
  END LOOP;
END $$`)
}

// dropFunctionsSQL drops the numbered functions with some prefixes, and the triggers that call them.
func (s *Source) dropFunctionsSQL(prefixes string) string {
	return s.sql(`DO $$ DECLARE o text; BEGIN
  FOR o IN SELECT oid::regprocedure FROM pg_proc WHERE pronamespace = to_regnamespace('@') AND proname ~ '^(%s)(_[0-9]+)*$' LOOP
    EXECUTE 'DROP FUNCTION ' || o || CASE right(o, 2) WHEN '()' THEN ' CASCADE' ELSE '' END;
  END LOOP;
END $$`, prefixes)
}

func (s *Source) triggeredTables() string {
	return s.sql("ARRAY(SELECT tgrelid FROM pg_trigger WHERE starts_with(tgname, '@:'))")
}

func (s *Source) lockSQL(losing string, getting []string, patience string) string {
	return "DO $$ " + lockBlock(losing, getting, patience) + " $$"
}

// lockBlock locks the tables that lose or get triggers. The application queues behind a lock
// request, so none is made behind a long transaction. The waits of an attempt share one limit, so
// that they end before a statement of the application looks for a deadlock.
func lockBlock(losing string, getting []string, patience string) string {
	var names []string
	for _, name := range getting {
		names = append(names, literal(name))
	}
	return `DECLARE
  losing oid[] := ` + losing + `;
  locked oid[] := losing || ARRAY(SELECT coalesce(relid, n)::oid FROM unnest(ARRAY[` + strings.Join(names, ", ") + `]::regclass[]) n LEFT JOIN pg_partition_tree(n) ON true);
  ending timestamptz := clock_timestamp() + ` + patience + `;
  saved text := current_setting('lock_timeout'); holders text[]; deadline timestamptz; t oid;
BEGIN LOOP BEGIN
  holders := ARRAY(SELECT virtualtransaction FROM pg_locks JOIN pg_database d ON d.oid = database
    WHERE datname = current_database() AND pid IS DISTINCT FROM pg_backend_pid() AND relation = ANY (locked) AND mode <> 'SIReadLock' AND granted
    AND (relation = ANY (losing) OR mode NOT IN ('AccessShareLock', 'RowShareLock')));
  PERFORM pg_sleep(0.2) WHERE holders <> '{}';
  IF EXISTS (SELECT FROM pg_locks WHERE virtualtransaction = ANY (holders) AND mode <> 'SIReadLock') THEN
    RAISE lock_not_available USING MESSAGE = 'a long transaction uses the tables';
  END IF;
  deadline := clock_timestamp() + interval '200ms';
  FOR t IN SELECT oid FROM pg_class WHERE oid = ANY (locked) AND relkind IN ('r', 'p') ORDER BY relispartition, random() LOOP
    PERFORM set_config('lock_timeout', greatest(1, 1000 * extract(epoch FROM deadline - clock_timestamp()))::int::text, true);
    EXECUTE 'LOCK ONLY ' || t::regclass || CASE WHEN t = ANY (losing) THEN '' ELSE ' IN SHARE ROW EXCLUSIVE MODE' END;
  END LOOP;
  PERFORM set_config('lock_timeout', saved, true);
  EXIT;
EXCEPTION WHEN lock_not_available THEN
  IF clock_timestamp() >= ending THEN RAISE; END IF;
  PERFORM pg_sleep(0.3);
END; END LOOP; END`
}

const publicationAdvice = "and a subscriber that lacks them stops: " +
	"run the output of setup --print-sql --allow-publication on each subscriber, and then setup with --allow-publication"

// tablesSQL creates the tables. Each has a replica identity, which a publication requires, and
// none changes while it is published. Vacuum must not truncate marks: its exclusive lock would
// fail writes that have a short lock_timeout. Their key is no UUID, which is slow, and no sequence,
// which would change the application's lastval().
func (s *Source) tablesSQL() string {
	return s.sql(`DO $$ DECLARE created bool := to_regclass('@.state') IS NULL; publication text; BEGIN
  IF to_regnamespace('@') IS NULL THEN
    CREATE SCHEMA @;
    COMMENT ON SCHEMA @ IS 'created by pemba source';
  END IF;
  IF created THEN
    CREATE TABLE @.state (id text PRIMARY KEY DEFAULT gen_random_uuid(), rules text, round bigint DEFAULT 0, cleared bigint DEFAULT 0,
      nonce text DEFAULT '', base text DEFAULT '', fingerprint text DEFAULT '', schema_hash text DEFAULT '', compared timestamptz DEFAULT now());
    CREATE TABLE @.bad_rows (gives text, resource text, subject text, reason text, decision text);
    ALTER TABLE @.bad_rows REPLICA IDENTITY FULL;
  END IF;
  INSERT INTO @.state SELECT WHERE NOT EXISTS (TABLE @.state);
  SELECT pubname INTO publication FROM pg_publication_tables WHERE schemaname = '@';
  IF created AND publication IS NOT NULL AND NOT %t THEN
    RAISE USING MESSAGE = 'the publication ' || publication || ' would include the tables of @, `+publicationAdvice+`';
  END IF;
  IF to_regclass('@.marks') IS NULL THEN
    CREATE TABLE @.marks (entry int NOT NULL, key text, subject text, round bigint DEFAULT %[2]d,
      at timestamptz DEFAULT clock_timestamp(), salt float8 DEFAULT random(), PRIMARY KEY (round, at, salt)) WITH (vacuum_truncate = false);
  END IF;
END $$`, s.AllowPublication, alwaysPending)
}

// marksKeySQL gives the marks of release 0.3 their key, which only a subscriber needs. It must be
// followed by a full comparison.
func (s *Source) marksKeySQL() string {
	return s.sql(`DO $$ BEGIN
  IF to_regclass('@.marks_pkey') IS NULL AND NOT EXISTS (SELECT FROM pg_publication_tables WHERE schemaname = '@') THEN
    LOCK @.marks NOWAIT;
    TRUNCATE @.marks;
    DROP INDEX IF EXISTS @.marks_round_idx;
    ALTER TABLE @.marks ALTER round SET DEFAULT %d, ADD at timestamptz DEFAULT clock_timestamp(), ADD salt float8 DEFAULT random(),
      ADD PRIMARY KEY (round, at, salt), REPLICA IDENTITY DEFAULT;
  END IF;
EXCEPTION WHEN lock_not_available THEN NULL;
END $$`, alwaysPending)
}

const definer = "LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp"

// functionsSQL creates the functions that do not depend on the rules.
func (s *Source) functionsSQL() []string {
	const unknown = "(anyelement) RETURNS anyelement LANGUAGE plpgsql STABLE AS 'BEGIN RETURN $1; END'"
	storedID := objectid.EncodeSQL
	if s.feedsStore() {
		storedID = "$1"
	}
	return []string{
		s.sql(`CREATE OR REPLACE FUNCTION @.token() RETURNS text %s AS $$
DECLARE here text; followed text;
BEGIN
  SELECT `+databaseID+`, description INTO here, followed FROM pg_description
    WHERE objoid = '@.state'::regclass AND classoid = 'pg_class'::regclass AND objsubid = 0;
  INSERT INTO @.marks (entry, round) VALUES (%d, %s);
  RETURN concat_ws('.', 'pg.%s', (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint,
    (extract(epoch FROM clock_timestamp()) * 1000000)::bigint, pg_current_xact_id(),
    CASE WHEN followed <> here THEN here END);
END $$`, definer, markToken, currentXID, s.Name),
		s.sql("CREATE OR REPLACE FUNCTION @.id(text) RETURNS text LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE\nRETURN %s", storedID),
		s.suspendSQL(), s.resumeSQL(),
		s.sql("CREATE OR REPLACE FUNCTION @.any_resource" + unknown), s.sql("CREATE OR REPLACE FUNCTION @.any_subject" + unknown),
		// A function keeps its plan, which takes longer to make than to run.
		s.sql(`CREATE OR REPLACE FUNCTION @.objects(text[], bool[]) RETURNS TABLE (o1 bigint, o2 text, o3 text, o4 bool, o5 bool, o6 text)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET jit = off AS $$ BEGIN RETURN QUERY ` + objectsQuery + "; END $$"),
		s.sql(`CREATE OR REPLACE FUNCTION @.trigger_digest(int) RETURNS text LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
  SELECT encode(sha256(convert_to(ARRAY(SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE starts_with(tgname, '@:' || $1 || ':') AND tgparentid = 0
    UNION SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = '@'::regnamespace AND starts_with(proname, 'key_' || $1 || '_')
    ORDER BY 1)::text, 'UTF8')), 'hex') $$`),
		s.sql("GRANT USAGE ON SCHEMA @ TO PUBLIC"),
		s.sql("GRANT EXECUTE ON FUNCTION @.token, @.id TO PUBLIC"),
		s.sql("REVOKE ALL ON FUNCTION @.suspend, @.resume FROM PUBLIC"),
	}
}

// suspendSQL defines a function that frees some or all tables of the source's objects. The view
// suspended keeps the follower from restoring them.
func (s *Source) suspendSQL() string {
	return s.sql(`CREATE OR REPLACE FUNCTION @.suspend(VARIADIC tables regclass[] DEFAULT NULL) RETURNS void %s AS $$ DECLARE o text; BEGIN
  PERFORM pg_advisory_xact_lock(`+bindingLock+`);
  CREATE OR REPLACE VIEW @.suspended AS SELECT true AS suspended;
  FOR o IN SELECT oid::regclass FROM pg_class WHERE CASE WHEN relnamespace = '@'::regnamespace AND relname ~ '^rule_[0-9]+$' THEN
      tables IS NULL OR EXISTS (SELECT FROM @.objects(ARRAY[oid::regclass::text], '{f}') WHERE o2 = ANY (tables::text[])) END LOOP
    EXECUTE 'DROP VIEW ' || o;
  END LOOP;
  tables := ARRAY(SELECT tgrelid FROM pg_trigger WHERE starts_with(tgname, '@:') AND (tables IS NULL OR tgfoid IN
    (SELECT tgfoid FROM pg_trigger WHERE tgrelid = ANY (tables))));
  %s;
  FOR o IN SELECT 'TRIGGER ' || quote_ident(tgname) || ' ON ' || tgrelid::regclass FROM pg_trigger
      WHERE starts_with(tgname, '@:') AND tgrelid = ANY (tables) AND tgparentid = 0
    UNION SELECT 'FUNCTION ' || p.oid::regprocedure FROM pg_proc p JOIN pg_type y ON y.oid = proargtypes[0]
      WHERE pronamespace = '@'::regnamespace AND starts_with(proname, 'key_') AND typrelid = ANY (tables) LOOP
    EXECUTE 'DROP ' || o;
  END LOOP;
END $$`, definer, lockBlock("tables", nil, scriptPatience))
}

// resumeSQL defines a function that fails a migration which has broken a rule, and otherwise lets
// the follower bind the rules again. A rule is broken if it does not compile, if checkColumns would
// refuse its types, or if a new type of an input may shift its expirations or change its contexts.
// JSON spells all types of numbers alike, and likewise those of strings.
func (s *Source) resumeSQL() string {
	return s.sql(`CREATE OR REPLACE FUNCTION @.resume() RETURNS void %s AS $$ DECLARE r record; fault text; BEGIN
  FOR r IN SELECT rules::json->>'search_path' AS path, x.* FROM @.state,
      json_to_recordset(rules::json->'rules') x (number int, gives text, query text, fallback text, expiration json, context_inputs json)
      WHERE to_regclass('@.rule_' || number) IS NULL LOOP BEGIN
    PERFORM pg_catalog.set_config('search_path', r.path || ', pg_temp', true);
    EXECUTE 'CREATE VIEW @.resumed AS ' || coalesce(r.fallback, r.query);
    EXECUTE 'SELECT FROM @.resumed LIMIT 0';
    PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
    SELECT 'its column ' || key || ' has type ' || value INTO fault FROM json_each_text((`+columnTypesOf+`to_regclass('@.resumed')))
      WHERE NOT CASE key WHEN 'expires' THEN value = 'timestamptz' WHEN 'context' THEN value = 'jsonb'
        ELSE key IN ('resource', 'subject', 'caveat', 'condition') AND (value = ANY ('{%s}') OR right(value, 7) = '.citext') END;
    DROP VIEW @.resumed;
    IF fault IS NULL THEN
      SELECT concat(i.table, '.', i.column, ' has changed from ', i.type, ' to ', family, ', which can shift its expirations') INTO fault
        FROM json_to_recordset(r.expiration->'inputs') i ("table" text, "column" text, type text),
          json_extract_path_text((`+columnTypesOf+`to_regclass(i.table)), i.column) family
        WHERE family <> i.type AND ARRAY[family, i.type] && '{timestamptz,timestamp,date}';
    END IF;
    IF fault IS NULL THEN
      SELECT concat(i.table, '.', i.column, ' has changed from ', i.type, ' to ', family, ', which can change its contexts') INTO fault
        FROM json_to_recordset(r.context_inputs) i ("table" text, "column" text, type text),
          json_extract_path_text((`+columnTypesOf+`to_regclass(i.table)), i.column) family
        WHERE family <> i.type AND (SELECT count(DISTINCT CASE WHEN t IN ('bigint', 'numeric', 'float4', 'float8') THEN 'numeric'
          WHEN t IN ('enum', 'uuid') OR right(t, 7) = '.citext' THEN 'text' ELSE t END) FROM unnest(ARRAY[family, i.type]) t) > 1;
    END IF;
    IF fault IS NOT NULL THEN RAISE datatype_mismatch USING MESSAGE = fault; END IF;
  EXCEPTION WHEN syntax_error_or_access_rule_violation OR data_exception THEN
    RAISE USING ERRCODE = SQLSTATE, MESSAGE = 'the rule for ' || r.gives || ' no longer works: ' || SQLERRM,
      HINT = 'Instead of resume(), run pemba source setup with the new rules, or the output of its --print-sql.';
  END; END LOOP;
  DROP VIEW IF EXISTS @.suspended;
END $$`, definer, strings.Join(idTypes, ","))
}

// removeSQL fails rather than drop an object of the application that depends on the source.
func (s *Source) removeSQL() string {
	return s.sql(`DO $$ BEGIN
  DROP FUNCTION IF EXISTS @.token(), @.id(text), @.suspend, @.resume, @.any_resource, @.any_subject, @.objects, @.trigger_digest;
  DROP TABLE IF EXISTS @."pemba:writers", @.marks, @.bad_rows, @.state;
  REVOKE USAGE ON SCHEMA @ FROM PUBLIC;
  IF obj_description('@'::regnamespace, 'pg_namespace') = 'created by pemba source' THEN DROP SCHEMA @; END IF;
END $$`)
}
