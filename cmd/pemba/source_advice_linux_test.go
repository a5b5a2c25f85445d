package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestSourceAdvice(t *testing.T) {
	appCases(t, map[string]func(*appWorld){
		"calculations": (*appWorld).advisedCalculations, "renewed_share": (*appWorld).renewedShare, "spellings": (*appWorld).spellings,
		"keywords": (*appWorld).keywords, "zoned_expires": (*appWorld).zonedExpires,
	})
}

// inStore turns rules for the main schema into those of a source fed.
var inStore = strings.NewReplacer("name: app", "name: fed\nstore: docs", "document#", "doc#")

func (w *appWorld) installBoth(rules string) {
	w.Helper()
	w.install(rules)
	w.run(w.command("setup", w.file(inStore.Replace(rules)))...)
	w.run(w.command("follow", "fed", "--once")...)
}

// advisedCalculations fills in the advice for expressions that all mean the start of 2040.
func (w *appWorld) advisedCalculations() {
	w.withDeadlines()
	w.exec(`ALTER TABLE acl ADD "end" timestamp DEFAULT '2040-01-01', ADD later timestamptz DEFAULT '2040-01-02 01:00Z'`)
	const sum = "(%s AT TIME ZONE 'UTC' %s) AT TIME ZONE 'UTC'"
	for _, c := range []struct{ written, advised, placeholder, value string }{
		{"starts + interval '1 day 1 hour'", fmt.Sprintf(sum, "starts", "+ (YOUR_INTERVAL)"), "YOUR_INTERVAL", "interval '1 day 1 hour'"},
		{"later - span", fmt.Sprintf(sum, "later", "- span"), "", ""},
		{"span + starts", fmt.Sprintf(sum, "starts", "+ span"), "", ""},
		{"zoned + 0 * span", fmt.Sprintf(sum, "zoned", "+ (YOUR_INTERVAL)"), "YOUR_INTERVAL", "0 * span"},
		{"least(starts, later) + span", fmt.Sprintf(sum, "(YOUR_TIME)", "+ span"), "YOUR_TIME", "least(starts, later)"},
		{"date_trunc('month', later)", "(YOUR_CALCULATION)::timestamp AT TIME ZONE 'UTC'", "YOUR_CALCULATION", "date_trunc('month', (later AT TIME ZONE 'UTC'))"},
		{"plain + 0 * span", "(x) AT TIME ZONE 'UTC'", "x", "plain + 0 * span"},
		{`"end"`, `"end" AT TIME ZONE 'UTC'`, "", ""},
	} {
		w.refused("write "+c.advised, w.command("setup", w.file(endsRules(c.written)))...)
		if c.placeholder != "" {
			w.refused("does not exist", w.command("setup", w.file(endsRules(c.advised)))...)
		}
		w.installBoth(endsRules(strings.Replace(c.advised, c.placeholder, c.value, 1)))
		w.decides(true, "now", "2039-12-31T23:59:59Z")
		w.decides(false, "now", "2040-01-01T00:00:00Z")
	}
}

// renewedShare runs the manual's recipe for deadlines.
func (w *appWorld) renewedShare() {
	page, err := os.ReadFile("../../docs/build/source-from-postgresql.md")
	w.ok(err)
	recipe := regexp.MustCompile("(?s)### Deadlines in a context.*?```text\n(.*?)```").FindSubmatch(page)[1]
	w.withDeadlines()
	w.exec("DROP TABLE shares; CREATE TABLE shares (doc int, usr text, ends_at timestamp); INSERT INTO shares VALUES (1, 'ana', '2040-01-01')")
	w.installBoth("name: app\nrules:\n" + string(recipe))
	for _, c := range []struct {
		statement string
		allowed   bool
	}{
		{"INSERT INTO shares VALUES (1, 'ana', '2041-01-01')", true},
		{"DELETE FROM shares WHERE ends_at = '2041-01-01'", false},
		{"INSERT INTO shares VALUES (1, 'ana', NULL)", true},
	} {
		w.exec(c.statement)
		w.ok(w.once())
		w.run(w.command("follow", "fed", "--once")...)
		w.decides(c.allowed, "now", "2040-06-01T00:00:00Z")
	}
}

func (w *appWorld) spellings() {
	const parameters = "at timestamp, times list<timestamp>, named map<timestamp>, lasts duration, label string"
	const body = `{ at in times && at == named["a"] && lasts > duration("1s") && label != "" }`
	w.define("definition user", "caveat timed("+parameters+") "+body+"\ndefinition user", "user:*", "user with timed")
	colons := regexp.MustCompile(`(\w) `).ReplaceAllString(parameters, "$1: ")
	w.createFedStore("user:*", "user with timed", "condition ", "condition timed("+colons+") "+body+"\ncondition ")
	w.exec("CREATE TABLE acl (doc int PRIMARY KEY, zoned timestamptz); INSERT INTO acl VALUES (1, '2040-01-01Z')")
	const context = `jsonb_build_object('at', zoned, 'times', ARRAY[zoned], 'named', jsonb_build_object('a', zoned), 'lasts', '1h', 'label', '2040-01-01T00:00:00Z')`
	w.installBoth(contextRules("timed", context))
	before := w.stored()
	w.admin.exec("ALTER DATABASE " + w.db.Config().Database + " SET timezone = 'Asia/Kolkata'")
	w.run(w.command("verify", "app")...)
	w.run(w.command("verify", "fed")...)
	const other = "zoned + interval '1 microsecond'"
	for _, c := range []struct {
		old, new string
		status   int
	}{
		{"'1h'", "'3600.000s'", 0},
		{"'1h'", "'3601s'", 3},
		{"00Z", "00+00:00", 3},
		{"'at', zoned", "'at', " + other, 3},
		{"[zoned]", "[" + other + "]", 3},
		{"[zoned]", "[zoned, zoned]", 3},
		{"'a', zoned", "'b', zoned", 3},
	} {
		rules := contextRules("timed", strings.Replace(context, c.old, c.new, 1))
		w.exits(c.status, w.dryRun(rules))
		w.exits(c.status, w.dryRun(inStore.Replace(rules)))
	}
	w.install(contextRules("timed", "("+context+")"))
	if got := w.stored(); got != before {
		w.Errorf("a full comparison has rewritten %s as %s", before, got)
	}
}

func (w *appWorld) refusedRules(reason, rules string) {
	w.Helper()
	w.refused(reason, w.command("setup", w.file(rules))...)
	w.refused(reason, w.dryRun(rules)...)
}

// tolerates requires that installed rules keep running, and that each command warns of them.
func (w *appWorld) tolerates(warning, rules string) {
	w.Helper()
	w.prints(warning, w.command("follow", "app", "--once")...)
	w.exits(0, w.dryRun(rules), warning)
	w.prints(warning, w.command("setup", w.file(rules))...)
	w.ok(w.once())
	w.prints(warning, "source", "status")
}

func (w *appWorld) keywords() {
	rules := func(subject, table string) string {
		return fmt.Sprintf("name: app\nrules: [{gives: document#viewer@user, query: %q}]", "SELECT 1 AS resource, "+subject+"::text AS subject FROM "+table)
	}
	w.exec("CREATE TABLE acl (); INSERT INTO acl DEFAULT VALUES")
	for _, word := range []string{"user", "current_user", "session_user", "current_role", "current_schema", "current_catalog", "current_date", "localtime"} {
		quoted := `"` + word + `"`
		w.exec("ALTER TABLE acl ADD " + quoted + " text DEFAULT 'bo'")
		w.refusedRules("write "+quoted, rules(word, "acl"))
		w.exits(3, w.dryRun(rules("("+quoted+" || acl."+word+" || 'USER')", "acl")), "user:boboUSER")
	}
	w.exec(`ALTER TABLE docs ADD "user" text`)
	declared := func(column string) string {
		return strings.Replace(appRules, "org = ANY($1)", "org = ANY($1) OR "+column+" = 'user' -- any user", 1)
	}
	w.refusedRules(`write "user"`, declared("user"))
	w.run(w.command("setup", w.file(declared("docs.user")), "--print-sql")...)
	w.exec(`CREATE VIEW named AS SELECT "user" AS login FROM acl`)
	w.install(rules("login", "named"))
	w.exec(`CREATE OR REPLACE VIEW named AS SELECT "user" AS login FROM acl WHERE current_catalog <> ''`)
	w.tolerates(`write "current_catalog"`, rules("login", "named"))
	w.gives("1#viewer@cy", `UPDATE acl SET "user" = 'cy'`)
	w.refusedRules(`write "current_catalog"`, rules("lower(login)", "named"))
}

func (w *appWorld) zonedExpires() {
	const fault = "assumes the database's time zone"
	rules := func(expires string) string {
		return fmt.Sprintf("name: app\nrules: [{gives: document#viewer@user, table: ends, resource: \"(1)\", subject: \"'ana'::text\", expires: %q}]", expires)
	}
	w.inZone()
	const nested = "coalesce(zoned, plain::text::timestamptz)"
	for _, expires := range []string{nested, "date_trunc('day', zoned)", "zoned + interval '7 days'"} {
		w.refusedRules(fault, rules(expires))
	}
	for _, expires := range []string{"interval '2 hours' + zoned", "date_trunc('day', zoned, 'UTC')", "(zoned AT TIME ZONE 'UTC' + interval '7 days') AT TIME ZONE 'UTC'"} {
		w.run(w.command("setup", w.file(rules(expires)), "--print-sql")...)
	}
	w.refused(fault, w.command("setup", w.file(rules(nested)), "--url", w.url+" timezone=UTC")...)

	// An earlier release accepted such a rule, and recorded no zone.
	w.install(rules("zoned"))
	w.exec("UPDATE ends SET zoned = NULL")
	query := "SELECT ((1)\n) AS resource, ('ana'::text\n) AS subject, (" + nested + "\n) AS expires FROM \"ends\""
	w.exec("CREATE OR REPLACE VIEW pemba_app.rule_1 AS " + strings.Replace(query, nested, nested+"::timestamptz(3)", 1))
	w.exec("UPDATE pemba_app.state SET rules = jsonb_set(rules::jsonb - 'time_zone', '{rules,0,query}', to_jsonb($$" + query + "$$::text))")
	w.ok(w.once())
	want := w.stored()
	if !strings.Contains(want, "2099-01-01T08:00:00Z") {
		w.Fatalf("stored %s", want)
	}
	w.admin.exec("ALTER DATABASE " + w.db.Config().Database + " SET timezone = 'Asia/Tokyo'")
	w.gives(want, "UPDATE ends SET plain = plain + '1 day'; UPDATE ends SET plain = plain - interval '1 day'")
	w.exits(0, w.dryRun(rules(nested)))
	w.install(rules(nested))
	w.gives(want, "-- setup keeps the zone")
	w.gives("", "DELETE FROM ends")
	w.refusedRules(fault, rules("least(zoned, plain::text::timestamptz)"))
}
