package main

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const ddlTables = `CREATE TYPE team AS ENUM ('red', 'green', 'blue');
CREATE TABLE grants (doc int, login text, alias text, team team);
CREATE TABLE people (LIKE grants); CREATE TABLE members (LIKE grants);
CREATE TABLE blocks (LIKE grants) PARTITION BY LIST (doc);
CREATE TABLE part0 PARTITION OF blocks FOR VALUES IN (0, 1); CREATE TABLE part1 PARTITION OF blocks FOR VALUES IN (2, 3);
CREATE VIEW staff AS SELECT login AS name FROM people`

const (
	ddlViewers = "SELECT grants.doc AS resource, grants.login AS subject FROM grants JOIN staff ON name = grants.alias WHERE team <> 'red'"
	ddlBanned  = "SELECT blocks.doc AS resource, blocks.login AS subject FROM blocks"
	ddlMembers = "SELECT team AS resource, members.login AS subject FROM members"
	ddlRules   = "name: app\nrules:\n- gives: document#viewer@user\n  query: " + ddlViewers +
		"\n- gives: document#banned@user\n  query: " + ddlBanned + "\n- gives: group#member@user\n  query: " + ddlMembers
	ddlRelationships = "SELECT 'viewer', resource::text, subject, 0 FROM (" + ddlViewers + ") q UNION SELECT 'banned', resource::text, subject, 0 FROM (" +
		ddlBanned + ") q UNION SELECT 'member', resource::text, subject, 0 FROM (" + ddlMembers + ") q"
)

var ddlLogins = []string{"ana", "bo@example.com", "cy", "é", "di"}

// ddlStep is one transaction of a migration. $any is a table that a rule names, and $plain is one without partitions.
type ddlStep struct {
	sql     string
	renamed string // pairs of a name in the rules and the application's name for it after this step
	blocked bool
}

const (
	ddlCopy     = "CREATE TABLE fresh (team team, alias text, login text, doc int); INSERT INTO fresh SELECT team, login, alias, doc FROM $plain;"
	ddlRetype   = "ALTER TABLE $any ALTER login TYPE varchar(10$n) USING alias;"
	ddlExchange = "ALTER TABLE $any RENAME alias TO login; ALTER TABLE $any RENAME handle TO alias"
)

var ddlRenameColumn = ddlStep{sql: "ALTER TABLE $any RENAME login TO handle", renamed: "$any.login $any.handle $any(login $any(handle"}

// ddlMigrations each end with the original names, so that any can follow any other.
var ddlMigrations = map[string][]ddlStep{
	"rename a table":  {{sql: "ALTER TABLE $any RENAME TO moved", renamed: "$any moved"}, {sql: "ALTER TABLE moved RENAME TO $any"}},
	"rename a column": {ddlRenameColumn, {sql: "ALTER TABLE $any RENAME handle TO login"}},
	"swap a table":    {{sql: ddlCopy + "ALTER TABLE $plain RENAME TO moved; ALTER TABLE fresh RENAME TO $plain"}, {sql: "DROP TABLE moved CASCADE"}},
	"swap a table in steps": {
		{sql: ddlCopy + "ALTER TABLE $plain RENAME TO moved", renamed: "$plain moved"}, {sql: "ALTER TABLE fresh RENAME TO $plain"}, {sql: "DROP TABLE moved CASCADE"},
	},
	"exchange tables":       {{sql: "ALTER TABLE grants RENAME TO moved; ALTER TABLE members RENAME TO grants; ALTER TABLE moved RENAME TO members"}},
	"swap columns":          {{sql: ddlRenameColumn.sql + ";" + ddlExchange}},
	"swap columns in steps": {ddlRenameColumn, {sql: ddlExchange}},
	"swap columns of a renamed table": {
		{sql: "ALTER TABLE grants RENAME TO moved", renamed: "grants moved"},
		{sql: strings.ReplaceAll(ddlRenameColumn.sql+";"+ddlExchange, "$any", "moved"), renamed: "grants moved", blocked: true},
		{sql: "ALTER TABLE moved RENAME TO grants"},
	},
	"drop a table":    {{sql: ddlCopy + "DROP TABLE $plain CASCADE", blocked: true}, {sql: "ALTER TABLE fresh RENAME TO $plain"}},
	"drop a column":   {{sql: "ALTER TABLE $any DROP login CASCADE", blocked: true}, {sql: "ALTER TABLE $any ADD login text DEFAULT 'ana'"}},
	"retype":          {{sql: "SELECT pemba_app.suspend();" + ddlRetype + "ALTER TABLE $plain ALTER doc TYPE bigint; SELECT pemba_app.resume()"}},
	"retype in steps": {{sql: "SELECT pemba_app.suspend('$any')", blocked: true}, {sql: ddlRetype, blocked: true}, {sql: "SELECT pemba_app.resume()"}},
	"replace a view": {
		{sql: "CREATE OR REPLACE VIEW staff AS SELECT alias AS name FROM people JOIN orgs ON id = doc WHERE paid"},
		{sql: "CREATE OR REPLACE VIEW staff AS SELECT login AS name FROM people WHERE doc <> $n"},
	},
	"drop a view":                   {{sql: "DROP VIEW staff CASCADE; CREATE VIEW staff AS SELECT alias AS name FROM people"}},
	"detach and attach a partition": {{sql: "ALTER TABLE blocks DETACH PARTITION part1"}, {sql: "UPDATE part1 SET doc = 5 - doc; ALTER TABLE blocks ATTACH PARTITION part1 FOR VALUES IN (2, 3)"}},
	"drop and create a partition":   {{sql: "DROP TABLE part0"}, {sql: "CREATE TABLE part0 PARTITION OF blocks FOR VALUES IN (0, 1)"}},
	"truncate":                      {{sql: "TRUNCATE $any"}, {sql: "TRUNCATE part1"}},
	"rename labels": {
		{sql: "ALTER TYPE team RENAME VALUE 'red' TO 'pink'", renamed: "'red' 'pink'"},
		{sql: "ALTER TYPE team RENAME VALUE 'blue' TO 'red'; ALTER TYPE team RENAME VALUE 'pink' TO 'blue'"},
	},
	"rename a label and back": {
		{sql: "INSERT INTO members (team, login) VALUES ('red', 'ed')"},
		{sql: "ALTER TYPE team RENAME VALUE 'red' TO 'pink'; DELETE FROM members WHERE login = 'ed'; ALTER TYPE team RENAME VALUE 'pink' TO 'red'"},
	},
	"shadow a table": {
		{sql: "CREATE SCHEMA $user; CREATE TABLE $user.$any AS SELECT * FROM public.$any WHERE doc <> $n"}, {sql: "DROP SCHEMA $user CASCADE"},
	},
	"shadow with other columns": {
		{sql: "CREATE SCHEMA $user; CREATE TABLE $user.$any (doc int)", blocked: true}, {sql: "DROP SCHEMA $user CASCADE"},
	},
}

// TestSourceUnderDDL checks that no migration makes a write fail in Pemba's triggers, and that a
// token is confirmed only when Pemba, and then sync's tables, agree with the text of the rules.
func TestSourceUnderDDL(t *testing.T) {
	appCases(t, map[string]func(*appWorld){"random": (*appWorld).randomDDL, "binding": (*appWorld).migrationWhileBinding})
}

type ddlWorld struct {
	*appWorld
	r      *rand.Rand
	writer *pgWorld
	held   []string // tokens that were taken while the source was blocked
	census map[string]int
}

func (w *appWorld) randomDDL() {
	w.serve("--in-memory", "--max-token-wait", "200ms")
	w.dial()
	w.define(" | user:*", "")
	w.exec(ddlTables)
	d := &ddlWorld{appWorld: w, r: rand.New(rand.NewPCG(testenv.Seed(w), 0)), writer: w.session(), census: map[string]int{}}
	d.write(strings.NewReplacer(), 10, false)
	w.install(ddlRules)
	w.run(w.admin.sync("--once")...)
	w.startLogged(w.command("follow", "app")...)
	w.startLogged(w.admin.sync()...)
	kinds := slices.Sorted(maps.Keys(ddlMigrations))
	for pass := range appSize(2, 16) {
		for _, i := range d.r.Perm(len(kinds)) {
			d.migrate(kinds[i], pass%2 == 1)
		}
	}
	w.Log(d.census)
	for _, event := range append(kinds, "rows written", "confirmed", "blocked", "recovered", "visible in sync") {
		if d.census[event] == 0 {
			w.Errorf("the run had no case of %q", event)
		}
	}
}

// migrate checks after each step, unless it is hurried: then its steps race with the follower.
func (w *ddlWorld) migrate(kind string, hurried bool) {
	drawn := strings.NewReplacer("$any", drawOne(w.r, "grants", "members", "blocks"), "$plain", drawOne(w.r, "grants", "members"),
		"$n", fmt.Sprint(w.r.IntN(4)), "$user", w.answer("SELECT current_user"))
	for i, step := range ddlMigrations[kind] {
		sql, names := drawn.Replace(step.sql), strings.NewReplacer(strings.Fields(drawn.Replace(step.renamed))...)
		w.Log(sql)
		var concurrent sync.WaitGroup
		concurrent.Go(func() { w.write(names, 1, true) })
		_, err := w.db.Exec(w.Context(), sql)
		concurrent.Wait()
		w.ok(err)
		switch w.write(names, 1, step.blocked); {
		case hurried && i < len(ddlMigrations[kind])-1:
		case step.blocked:
			w.checkBlocked()
			w.write(names, 1, true)
		default:
			w.check(names, sql)
			w.write(names, 1, false) // only the new triggers can report these
			w.check(names, "the writes that followed "+sql)
		}
	}
	w.census[kind]++
}

// write changes every table. With missing, a statement may itself name something that does not exist.
func (w *ddlWorld) write(names *strings.Replacer, times int, missing bool) {
	for _, table := range slices.Repeat([]string{"grants", "people", "members", "blocks"}, times) {
		const insert = "INSERT INTO $t(login, alias, doc, team) VALUES ('$a', '$b', $n, '$e'), ('$b', '$a', 3 - $n, 'green')"
		for _, form := range []string{insert, drawOne(w.r, "DELETE FROM $t WHERE doc = $n", "DELETE FROM $t WHERE $t.login = '$a' OR team = '$e'",
			"UPDATE $t SET doc = $n WHERE alias = '$a'", "UPDATE $t SET alias = '$a', team = '$e' WHERE doc = $n", "UPDATE orgs SET paid = NOT paid WHERE id = $n / 2")} {
			sql := names.Replace(strings.NewReplacer("$t", table, "$a", drawOne(w.r, ddlLogins...), "$b", drawOne(w.r, ddlLogins...),
				"$n", fmt.Sprint(w.r.IntN(4)), "$e", drawOne(w.r, "red", "green", "blue")).Replace(form))
			tag, err := w.writer.db.Exec(w.Context(), sql)
			w.census["rows written"] += int(tag.RowsAffected())
			const noPartition, undefined = "23514", "42P01 42703 22P02"
			e, ok := errors.AsType[*pgconn.PgError](err)
			if err != nil && (!ok || e.Where != "" || e.Code != noPartition && (!missing || !strings.Contains(undefined, e.Code))) {
				w.Errorf("%s: %#v", sql, err)
			}
		}
	}
}

func (w *ddlWorld) checkBlocked() {
	token := w.writer.answer("SELECT pemba_app.token()")
	testenv.Eventually(w, "status says which rule is blocked", func() bool {
		out, err := w.pemba("source", "status").CombinedOutput()
		if w.confirms(token) {
			w.Fatalf("a token was confirmed although a rule cannot be evaluated:\n%s", out)
		}
		return err != nil && strings.Contains(string(out), "blocked") && strings.Contains(string(out), "the rule for")
	})
	w.admin.expect("PM003", "SELECT pemba.wait_for($1, '0')", token)
	w.held = append(w.held, token)
	w.census["blocked"]++
}

func (w *ddlWorld) check(names *strings.Replacer, after string) {
	token := w.writer.answer("SELECT pemba_app.token()")
	w.awaitToken(token)
	w.equalsQuery(names.Replace(ddlRelationships), after)
	w.admin.expect("", pgWait, token)
	w.ok(w.db.DeallocateAll(w.Context()))
	want := w.answer(names.Replace("SELECT resource || ':' || subject FROM (" + ddlViewers + " EXCEPT " + ddlBanned + ") v"))
	w.admin.expect(want, "SELECT d || ':' || u FROM unnest($1::text[]) u, pemba.document_view_ids('user', u) d", append([]string{"ed"}, ddlLogins...))
	w.census["visible in sync"] += len(strings.Fields(want))
	w.census["confirmed"]++
	for _, held := range w.held {
		w.awaitToken(held)
		w.run("source", "status")
		w.census["recovered"]++
	}
	w.held = nil
}

// migrationWhileBinding changes the meaning of a name after the follower has compiled the rule.
// The planner calls pause while the keys are proved.
func (w *appWorld) migrationWhileBinding() {
	w.exec(`CREATE TABLE grants (LIKE bans); INSERT INTO grants VALUES (1, 'old'); CREATE SCHEMA AUTHORIZATION CURRENT_USER;
		CREATE FUNCTION pause() RETURNS bool IMMUTABLE LANGUAGE plpgsql SET lock_timeout = 0 AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN true; END'`)
	w.install(strings.Replace(grantRules, "table: grants", "table: grants, where: pause()", 1))
	w.exec("VACUUM FULL grants")
	w.exec("SELECT pg_advisory_lock(1)")
	done := make(chan error, 1)
	go func() { done <- w.once() }()
	w.await("advisory", "SELECT DISTINCT locktype FROM pg_locks JOIN pg_database d ON d.oid = database WHERE NOT granted AND datname = current_database()")
	w.exec("CREATE TABLE grants AS SELECT 1 AS doc, 'new' AS login")
	w.exec("SELECT pg_advisory_unlock(1)")
	w.ok(<-done)
	w.gives("1#viewer@new", "-- the rule reads the table that shadows the first")
}
