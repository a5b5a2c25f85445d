package main

import (
	"fmt"
	"strings"
)

func expiringRules(query string) string {
	return fmt.Sprintf("name: app\nrules: [{gives: document#viewer@user, query: %q}]", "SELECT 1 AS resource, 'ana' AS subject, e AS expires FROM ("+query+") q (e)")
}

// inZone has one moment in columns of several types, in a database that is not on UTC.
func (w *appWorld) inZone() {
	w.run("schema", "write", w.file("use expiration\ndefinition user {}\ndefinition document { relation viewer: user | user with expiration }"))
	w.admin.exec("ALTER DATABASE " + w.db.Config().Database + " SET timezone = 'America/Los_Angeles'")
	w.exec(`CREATE TABLE ends (zoned timestamptz(3), plain timestamp, day date, other timestamp);
		INSERT INTO ends VALUES ('2099-01-01Z', '2099-01-01', '2099-01-01');
		CREATE VIEW converted AS SELECT zoned, zoned::timestamp AS plain FROM ends`)
}

// zones requires that setup accepts exactly the queries whose result PostgreSQL does not shift.
func (w *appWorld) zones() {
	w.inZone()
	for _, query := range []string{
		"SELECT zoned::timestamptz FROM converted WHERE zoned::date > '2000-01-01'",
		"SELECT coalesce(plain AT TIME ZONE 'UTC', day::timestamp AT TIME ZONE 'UTC', NULL::timestamp) FROM ends UNION SELECT zoned FROM ends",
		"SELECT CASE WHEN zoned::date > '2000-01-01' THEN zoned END FROM ends",
		"SELECT zoned::timestamp AT TIME ZONE 'UTC' FROM ends",
		"SELECT zoned::date::timestamp AT TIME ZONE 'UTC' FROM ends",
		"SELECT plain::text::timestamptz FROM ends",
		"SELECT to_timestamp(plain::text, 'YYYY-MM-DD HH24:MI:SS') FROM ends",
		"SELECT to_timestamp(plain::text || '+00', 'YYYY-MM-DD HH24:MI:SSTZH') FROM ends",
		"SELECT make_timestamptz(extract(year FROM day)::int, 1, 1, 0, 0, 0) FROM ends",
		"SELECT coalesce(day, zoned) FROM ends",
		"SELECT plain AT TIME ZONE 'UTC' FROM converted",
		"SELECT zoned AT TIME ZONE 'UTC' FROM ends UNION SELECT zoned FROM ends",
		"WITH x AS (SELECT plain::timestamptz AS e FROM ends) SELECT (SELECT max(e) FROM x FULL JOIN x y USING (e))",
		"SELECT e FROM ends, unnest(ARRAY[plain::timestamptz]) e",
	} {
		results := map[string]bool{}
		for _, zone := range []string{"UTC", "America/Los_Angeles"} {
			w.exec("SET timezone = '" + zone + "'")
			results[w.answer("SELECT extract(epoch FROM e)::text FROM ("+query+") q (e)")] = true
		}
		setup := w.command("setup", w.file(expiringRules(query)), "--print-sql")
		if len(results) == 1 {
			w.run(setup...)
		} else {
			w.refused("assumes the database's time zone", setup...)
		}
	}
}

// resumed runs a migration between suspend and resume, and requires its error unless that is "".
func (w *appWorld) resumed(want, migration string) {
	w.Helper()
	_, err := w.db.Exec(w.Context(), "SELECT pemba_app.suspend();"+migration+"; SELECT pemba_app.resume()")
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		w.Fatalf("%s: %v, want %q", migration, err, want)
	}
}

func (w *appWorld) retyped() {
	const retype = "ALTER TABLE ends ALTER plain TYPE timestamptz USING plain AT TIME ZONE 'UTC'"
	w.inZone()
	w.install(expiringRules("SELECT plain AT TIME ZONE 'UTC' FROM ends"))
	want := w.stored()
	if !strings.Contains(want, "2099-01-01T00:00:00Z") {
		w.Fatalf("stored %s", want)
	}
	w.resumed("expires has type timestamp", retype)
	w.install(expiringRules("SELECT plain::timestamp AT TIME ZONE 'UTC' FROM ends WHERE other IS NULL"))
	w.resumed("ends.plain has changed from timestamp to timestamptz", retype)
	w.resumed("", "ALTER TABLE ends ALTER other TYPE timestamptz")
	w.gives(want, "-- no expiration depends on that column")
	w.blocks("assumes the database's time zone", "ALTER TABLE ends RENAME plain TO old; ALTER TABLE ends RENAME zoned TO plain")

	// An earlier release stored no format, and accepted this rule.
	w.exec("UPDATE pemba_app.state SET rules = rules::jsonb - 'format'")
	w.ok(w.once())
	w.prints("current", "source", "status")
}
