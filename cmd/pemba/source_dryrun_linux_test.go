package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/connector/pgsource"
	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestSourceDryRun(t *testing.T) {
	appCases(t, map[string]func(*appWorld){
		"report": (*appWorld).dryReport, "refusals": (*appWorld).dryRefusals, "standby": (*appWorld).dryOnStandby,
	})
}

// reader returns the world of a role that has only SELECT on the present tables, in read-only transactions.
func (w *appWorld) reader() *appWorld {
	name := w.db.Config().Database
	w.admin.exec(fmt.Sprintf(`CREATE ROLE %[1]s_reader LOGIN; ALTER ROLE %[1]s_reader SET default_transaction_read_only = on;
		REVOKE TEMP ON DATABASE %[1]s FROM PUBLIC; GRANT SELECT ON ALL TABLES IN SCHEMA public TO %[1]s_reader`, name))
	return w.at(w.url + " user=" + name + "_reader")
}

// exits requires the exit status of a command and some texts in its output, and returns its standard output.
func (w *appWorld) exits(status int, args []string, texts ...string) string {
	w.Helper()
	var stdout, stderr strings.Builder
	c := w.pemba(args...)
	c.Stdout = &stdout
	c.Stderr = &stderr
	if err := c.Run(); c.ProcessState.ExitCode() != status {
		w.Fatalf("%v: %v, want the status %d:\n%.3000s%s", args, err, status, &stdout, &stderr)
	}
	for _, text := range texts {
		if !strings.Contains(stdout.String()+stderr.String(), text) {
			w.Errorf("%v lacks %q:\n%.3000s%s", args, text, &stdout, &stderr)
		}
	}
	return stdout.String()
}

func (w *appWorld) dryRun(rules string, flags ...string) []string {
	return w.command("setup", append([]string{w.file(rules), "--dry-run"}, flags...)...)
}

const levelRules = `name: app
rules:
  - {gives: document#viewer@user, query: "SELECT doc AS resource, login AS subject, caveat, context FROM grants -- all of them"}
  - {gives: document#banned@user, table: bans, resource: doc, subject: login}
`

// withLevels creates the table of levelRules.
func (w *appWorld) withLevels() {
	w.define("definition user", "caveat low(n int) { n < 5 }\ndefinition user", "user:*", "user with low")
	w.exec("CREATE TABLE grants (doc int, login text, caveat text, context jsonb); CREATE INDEX ON grants (doc)")
}

// viewers stores the viewer a of the documents from first to last.
func (w *appWorld) viewers(first, last int) {
	for ; first <= last; first += 1000 {
		var lines []string
		for doc := first; doc <= min(last, first+999); doc++ {
			lines = append(lines, fmt.Sprintf("document:%d#viewer@user:a", doc))
		}
		w.change(lines...)
	}
}

func (w *appWorld) dryReport() {
	w.withLevels()
	reader := w.reader()
	w.viewers(1, 801)
	w.change("document:1#viewer@user:admin", "document:1#banned@user:eve")
	w.exec(`INSERT INTO grants SELECT n, 'a', 'low', '{"n": 1}' FROM generate_series(1, 800) n;
		INSERT INTO grants VALUES (801, 'a', 'unknown'), (1, 'new', NULL); INSERT INTO bans VALUES (2, 'eve')`)
	before := w.stored()
	w.admin.exec("BEGIN; INSERT INTO grants VALUES (1, 'uncommitted')")
	reader.exits(3, reader.dryRun(levelRules),
		"relationships: 802, missing: 2, surplus: 2, changed: 800, bad rows: 1\n",
		"document#viewer@user: relationships: 801, missing: 1, surplus: 1, changed: 800, bad rows: 1\n",
		"surplus: document:1#viewer@user:admin", "missing: document:1#viewer@user:new", "surplus: document:1#banned@user:eve",
		`changed: document:1#viewer@user:a becomes document:1#viewer@user:a[low:{"n":1}]`,
		`bad row: ("801", "a")`, "blocked: the first round cannot update 1 relationships")
	w.admin.exec("ROLLBACK")
	reader.exits(3, reader.dryRun(levelRules, "-o", "csv"), "document#banned@user,1,1,1,0,0\n")
	for _, format := range []string{"json", "jsonl"} {
		var report struct {
			pgsource.Report
			Differences []pgsource.Finding
		}
		w.ok(json.Unmarshal([]byte(reader.exits(3, reader.dryRun(levelRules, "-o", format))), &report))
		if len(report.Differences) != 805 || report.Findings() != 805 || len(report.Rules[0].Samples) != 8 {
			w.Errorf("%s has %d differences, and %+v", format, len(report.Differences), report.Counts)
		}
	}
	w.expect("", "SELECT to_regnamespace('pemba_app')")
	w.prints("no sources", "source", "status")
	if w.stored() != before {
		w.Error("the dry run has changed relationships")
	}

	// The rules of a source that exists, unchanged and changed.
	w.exec("DELETE FROM grants WHERE doc = 801; INSERT INTO grants SELECT generate_series(1000, 1300), 'a'")
	w.run(w.command("setup", w.file(levelRules), "--allow-gain")...) // one ban has no row
	w.ok(w.once())
	reader.exits(0, reader.dryRun(levelRules, "-o", "json"), `"differences":[`)
	reader.exits(3, reader.dryRun(strings.Replace(levelRules, "--", "WHERE doc = 1 --", 1)), "blocked: the round would delete 1100 of 1102")
	w.exec("INSERT INTO bans VALUES (1, 'x')")
	reader.exits(3, reader.dryRun(strings.Replace(levelRules, "table: bans, resource: doc, subject: login",
		`query: "SELECT doc AS resource, login AS subject, 'unknown' AS caveat FROM bans"`, 1)), "missing: document:1#banned@user:x")
	reader.exits(4, reader.dryRun(strings.Replace(levelRules, "name: app", "name: other", 1)), `already owned by source "app"`)
	elsewhere := w.at(w.admin.url + " dbname=postgres")
	elsewhere.exits(4, elsewhere.dryRun(levelRules), "follows another database")
}

// dryRefusals requires the same messages as from setup.
func (w *appWorld) dryRefusals() {
	w.admin.exec("ALTER DATABASE refusals SET timezone = 'Asia/Tokyo'")
	w.exec(`CREATE MATERIALIZED VIEW frozen AS TABLE bans; CREATE VIEW nested AS TABLE bans; CREATE VIEW thawed AS TABLE frozen;
		CREATE VIEW timed AS SELECT now() AS at; CREATE TABLE ends (plain timestamp); CREATE VIEW converted AS SELECT plain::timestamptz FROM ends;
		CREATE FUNCTION lucky() RETURNS bool LANGUAGE sql AS 'SELECT true'`)
	reader := w.reader()
	for _, c := range [][2]string{
		{"o.paid", "EXISTS (TABLE nested)"}, {"o.paid", "NOW () IS NOT NULL"}, {"o.paid", "current_date IS NOT NULL"}, {"o.paid", "EXISTS (TABLE timed)"},
		{"o.paid", "lucky()"}, {"AS subject", "AS subject, (TABLE ends) AS expires"}, {"AS subject", "AS subject, (TABLE converted) AS expires"},
		{"AS subject", "AS subject, 1 AS expiry"}, {"table: bans", "table: thawed"}, {"table: bans", "table: absent"},
		{"{subject: login}", "{subject: name}"}, {"#banned", "#view"},
	} {
		rules := w.file(strings.Replace(appRules, c[0], c[1], 1))
		want, err := w.pemba(w.command("setup", rules)...).CombinedOutput()
		if err == nil {
			w.Fatalf("setup accepts %s", c[1])
		}
		reader.exits(1, reader.command("setup", rules, "--dry-run"), string(want))
	}
	w.exec("ALTER TABLE users ENABLE ROW LEVEL SECURITY")
	reader.exits(1, reader.dryRun(appRules), "exempt from their row security")
	w.admin.exec("CREATE PUBLICATION everything FOR ALL TABLES")
	reader.exits(4, reader.dryRun(appRules), "--allow-publication")
}

func (w *appWorld) dryOnStandby() {
	w.change("document:1#viewer@user:u1")
	standby := w.at(testenv.PostgresFrom(w, "pg_basebackup", "-d", w.admin.url, "-R", "-N", "-c", "fast") + " dbname=standby")
	standby.exits(0, standby.dryRun(appRules), "relationships: 1, missing: 0, surplus: 0, changed: 0, bad rows: 0")
}
