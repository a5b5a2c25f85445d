package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestSourceRulesAreIndependent(t *testing.T) {
	appCases(t, map[string]func(*appWorld){
		"search_path": (*appWorld).writersPath, "moved_type": (*appWorld).movedType,
		"held": (*appWorld).held, "slow": (*appWorld).slow, "subscriber": (*appWorld).replicatedCopy,
		"nested": (*appWorld).nestedFunction, "joined": (*appWorld).naturalJoin,
	})
}

func (w *appWorld) has(want string) {
	w.Helper()
	testenv.Eventually(w, "Pemba has "+want, func() bool { return w.stored() == want })
}

// held blocks one rule in several ways, while another revokes and grants.
func (w *appWorld) held() {
	w.serve("--in-memory", "--max-token-wait", "200ms")
	w.dial()
	w.run("schema", "write", w.file(`definition user {}
		definition group { relation member: user }
		definition document {
			relation viewer: user
			relation banned: user | group#member
			permission view = viewer - banned
		}`))
	w.exec("CREATE TABLE grants (LIKE bans); CREATE TABLE teams (LIKE bans)")
	w.install(grantRules + "  - {gives: document#banned@group#member, table: teams, resource: doc, subject: login}")
	w.start(w.command("follow", "app")...)
	for _, c := range [][2]string{
		{"INSERT INTO teams VALUES (1, repeat('x', 1025))", "DELETE FROM teams"},
		{"SELECT pemba_app.suspend('teams')", "ALTER TABLE teams ALTER doc TYPE bigint; SELECT pemba_app.resume()"},
		{"ALTER TABLE teams DROP login CASCADE; INSERT INTO teams VALUES (1)", "ALTER TABLE teams ADD login text"},
		{"BEGIN; TRUNCATE teams", "COMMIT"},
	} {
		w.exec("DELETE FROM grants; DELETE FROM bans; INSERT INTO grants VALUES (1, 'u1'); INSERT INTO bans VALUES (2, 'u2')")
		w.has("1#viewer@u1 2#banned@u2")
		w.admin.exec(c[0])
		token := w.commit("WITH b AS (UPDATE bans SET doc = 4) UPDATE grants SET doc = 3")
		w.has("2#banned@u2 4#banned@u2")
		if _, err := w.viewAt("1", "u1", token); err == nil {
			w.Errorf("a token was confirmed after %s", c[0])
		}
		w.admin.exec(c[1])
		w.sees(false, "1", token)
		w.has("3#viewer@u1 4#banned@u2")
	}
}

// slow revokes a relationship that a paused full comparison has in its snapshot.
func (w *appWorld) slow() {
	w.exec(`CREATE TABLE grants (LIKE bans); INSERT INTO grants VALUES (1, 'a'); INSERT INTO bans VALUES (2, 'b');
		CREATE FUNCTION pause(int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN true; END'`)
	w.install(strings.Replace(grantRules, "table: bans", "table: bans, where: pause(doc)", 1))
	w.exec("VACUUM FULL grants, bans")
	w.exec("SELECT pg_advisory_lock(1)")
	done := make(chan error, 1)
	go func() { done <- w.once() }()
	w.await("advisory", "SELECT DISTINCT locktype FROM pg_locks JOIN pg_database d ON d.oid = database WHERE NOT granted AND datname = current_database()")
	w.exec("DELETE FROM grants")
	w.has("2#banned@b")
	w.exec("SELECT pg_advisory_unlock(1)")
	if err := <-done; err != nil || w.stored() != "2#banned@b" {
		w.Errorf("the slow round left %q: %v", w.stored(), err)
	}
}

// replicatedCopy has the objects of a source, as a subscriber does, but nobody follows it.
func (w *appWorld) replicatedCopy() {
	script := w.prints("TRIGGER", w.command("setup", w.file(strings.Replace(appRules, "o.paid", "u.login NOT LIKE '%?'", 1)), "--print-sql")...)
	w.exec(strings.NewReplacer("?", "$1", "%", "").Replace(script) + "DELETE FROM pemba_app.state")
	w.admin.exec("SET session_replication_role = replica; INSERT INTO shares VALUES (2, 2)")
	w.expect("0", "SELECT count(*) FROM pemba_app.marks")
	w.refused("run pemba source setup", w.command("follow", "app")...)
	w.exec(script)
	w.gives("1#viewer@u1 2#viewer@u2", "-- it becomes the source")
	w.admin.exec("DELETE FROM shares")
	w.gives("", "-- a replicated write")
}

// writersPath writes under a search path that shadows the built-in names, which would run with the
// rights of the triggers' owner. A sequence records that even if the error is caught.
func (w *appWorld) writersPath() {
	w.exec(`CREATE FUNCTION folded(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN lower($1); END';
		CREATE TYPE who AS ENUM ('ana');
		CREATE FUNCTION spelled(who) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN lower('ANA'); END $$;
		CREATE CAST (who AS text) WITH FUNCTION spelled;
		CREATE TABLE plain (LIKE bans); CREATE TABLE casts (doc int, login who)`)
	w.install(`name: app
rules:
  - {gives: document#viewer@user, table: plain, resource: doc, subject: login}
  - {gives: document#banned@user, table: bans, resource: doc, subject: folded(login)}
  - {gives: group#member@user, table: casts, resource: doc, subject: login}`)
	w.expect("plain", "SELECT DISTINCT tgrelid::regclass::text FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid WHERE prosecdef AND proconfig IS NULL")
	w.admin.exec(`CREATE SCHEMA shadow; CREATE SEQUENCE shadow.calls; GRANT ALL ON SCHEMA shadow TO PUBLIC; GRANT ALL ON shadow.calls TO PUBLIC;
		DO $$ DECLARE r record; BEGIN
		FOR r IN SELECT proname, oidvectortypes(proargtypes) args, prorettype::regtype result FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace
				AND proname IN (SELECT regexp_split_to_table(prosrc, '\W+') FROM pg_proc WHERE proname ~ '^(mark_|folded)') LOOP
			EXECUTE format('CREATE FUNCTION shadow.%I(%s) RETURNS %s LANGUAGE plpgsql AS %L', r.proname, replace(r.args, '"any"', 'oid'), r.result,
				'BEGIN RAISE USING MESSAGE = pg_catalog.nextval(''shadow.calls''); END');
		END LOOP; END $$;
		CREATE OPERATOR shadow.= (FUNCTION = shadow.texteq, LEFTARG = text, RIGHTARG = text);
		CREATE OPERATOR shadow.<> (FUNCTION = shadow.texteq, LEFTARG = text, RIGHTARG = text);
		CREATE DOMAIN shadow.text AS text CHECK (nextval('shadow.calls') < 0);
		CREATE DOMAIN shadow.regclass AS regclass CHECK (nextval('shadow.calls') < 0);
		SET search_path = shadow, pg_catalog, public; SET session_replication_role = replica`)
	for _, table := range []string{"bans", "casts", "plain"} {
		w.admin.exec(fmt.Sprintf("INSERT INTO %s VALUES (1, 'ana'); UPDATE %[1]s SET doc = 2; DELETE FROM %[1]s", table))
	}
	w.expect("0", "SELECT count(*) FROM pemba_app.marks WHERE entry < -1")
	w.admin.exec("ALTER SCHEMA pemba_app RENAME TO gone; INSERT INTO plain VALUES (3, 'bo'); ALTER SCHEMA gone RENAME TO pemba_app")
	w.expect("false", "SELECT is_called FROM shadow.calls")
	w.gives("3#viewer@bo", "-- the rule is compared")
}

func (w *appWorld) movedType() {
	w.admin.exec("CREATE EXTENSION citext; ALTER TABLE bans ALTER login TYPE citext; CREATE SCHEMA types; GRANT USAGE ON SCHEMA types TO PUBLIC")
	w.install("name: app\nrules: [{gives: document#viewer@user, table: bans, resource: doc, subject: login}]")
	w.gives("1#viewer@ana", "INSERT INTO bans VALUES (1, 'ana')")
	w.admin.exec("ALTER EXTENSION citext SET SCHEMA types")
	w.gives("", "DELETE FROM bans")
}

func (w *appWorld) nestedFunction() {
	const inner = "CREATE OR REPLACE FUNCTION valid(int) RETURNS bool IMMUTABLE LANGUAGE sql RETURN "
	w.exec(inner + "true; CREATE FUNCTION open(int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN valid($1); END'")
	w.install(strings.Replace(appRules, "o.paid", "open(o.id)", 1))
	w.gives("", inner+"false")
}

func (w *appWorld) naturalJoin() {
	w.exec("CREATE TABLE a AS SELECT 1 AS doc, 'x' AS team; CREATE TABLE b AS SELECT 1 AS doc, 'ana' AS login")
	w.install("name: app\nrules:\n- gives: document#viewer@user\n  query: SELECT doc AS resource, login AS subject FROM a NATURAL JOIN b")
	w.gives("1#viewer@ana", "-- loaded")
	w.gives("", "ALTER TABLE b ADD team text")
	w.gives("1#viewer@ana", "UPDATE b SET team = 'x'")
}
