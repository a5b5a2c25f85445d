package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// shapeTables have the same columns, so that any statement applies to each.
const shapeTables = `CREATE EXTENSION citext; CREATE TYPE level AS ENUM ('l0', 'l1', 'l2', 'l3');
CREATE COLLATION folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE a (id serial, doc int, usr bigint, org int, login varchar(20), email citext, code char(26), level level, tags text[], ref text,
	active bool, ends timestamptz, data jsonb, stored text GENERATED ALWAYS AS ('s' || doc::text) STORED);
CREATE TABLE b (LIKE a INCLUDING ALL); CREATE TABLE c (LIKE a INCLUDING ALL); CREATE TABLE d (LIKE a INCLUDING ALL);
CREATE TABLE p (LIKE a INCLUDING ALL) PARTITION BY LIST (org);
CREATE TABLE p0 PARTITION OF p FOR VALUES IN (0, 1); CREATE TABLE p1 PARTITION OF p DEFAULT;
CREATE VIEW enabled AS SELECT usr AS who, login FROM b WHERE active;
CREATE VIEW swapped AS SELECT doc, login FROM p;
ALTER TABLE p RENAME doc TO x; ALTER TABLE p RENAME usr TO doc; ALTER TABLE p RENAME x TO usr`

var shapeValues = map[string]string{
	"doc": "0 1 2 3 4 NULL", "usr": "0 1 2 3 NULL", "org": "0 1 2 3", "login": "'ana' 'Ana' 'bo@x' 'É' '*' '' NULL",
	"email": "'ana' 'Ana' 'ANA' 'bo'", "code": "'ana' 'Ana' 'c' NULL", "level": "'l0' 'l1' 'l2' 'l3'", "tags": "'{}' '{ana}' '{ana,c}' NULL",
	"ref": "'1' '2' '3' 'x'", "active": "true true false", "ends": "'2000-01-01Z' '2200-01-01Z' '2300-01-01Z' NULL", "data": `'{}' '{"k":1}' '{"k":"x"}'`,
}

// queryShape is a query of resources and subjects, with the tables whose keys setup cannot prove.
type queryShape struct{ name, unproved, query string }

var queryShapes = []queryShape{
	{"computed", "", "SELECT org || '/' || doc, usr + 1 FROM a"},
	{"prefixed", "", "SELECT 'd_' || a.doc, lower(a.login) FROM a JOIN b USING (org) WHERE b.active"},
	{"conditional", "", "SELECT CASE WHEN active AND org = 1 THEN doc ELSE org END, coalesce(data->>'k', ' = ) AND a.doc') FROM a"},
	{"chain", "", "SELECT a.doc, a.login FROM a JOIN b ON b.usr = a.usr JOIN c ON c.org = b.org JOIN d ON d.doc = c.doc WHERE d.active"},
	{"two_columns", "", "SELECT a.doc, a.usr FROM a JOIN b USING (org, login)"},
	{"self_join", "", "SELECT x.doc, y.login FROM a x JOIN a y ON x.usr = y.org"},
	{"left_join", "", "SELECT a.doc, coalesce(b.login, 'nobody') FROM a LEFT JOIN b ON b.usr = a.usr AND b.active"},
	{"full_join", "a b", "SELECT coalesce(a.doc, b.doc), coalesce(a.login, b.login) FROM a FULL JOIN b USING (usr)"},
	{"anti_join", "", "SELECT doc, login FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.usr = a.usr AND b.active)"},
	{"semi_join", "", "SELECT doc, login FROM a WHERE usr IN (SELECT usr FROM b WHERE active)"},
	{"not_in", "b", "SELECT doc, login FROM a WHERE usr NOT IN (SELECT usr FROM b WHERE org = 1)"},
	{"inequality", "b", "SELECT a.doc, a.login FROM a JOIN b ON a.usr > b.usr AND b.active"},
	{"exists_or", "b", "SELECT doc, login FROM a WHERE active OR EXISTS (SELECT FROM b WHERE b.usr = a.usr)"},
	{"united", "", "SELECT doc, login FROM a UNION SELECT org, login FROM a UNION SELECT doc, login FROM b"},
	{"excepted", "a b", "SELECT doc, org FROM a EXCEPT SELECT doc, org FROM b"},
	{"grouped", "", "SELECT doc, min(login) FROM a GROUP BY doc HAVING count(*) > 1"},
	{"joined_group", "", "SELECT doc, login FROM a JOIN (SELECT org FROM b GROUP BY org HAVING count(*) > 1) g USING (org)"},
	{"distinct_on", "", "SELECT DISTINCT ON (doc) doc, login FROM a ORDER BY doc, usr, id"},
	{"ranked", "", "SELECT doc, login FROM (SELECT *, rank() OVER (PARTITION BY doc ORDER BY usr) FROM a) r WHERE rank = 1"},
	{"ranked_across", "a", "SELECT doc, login FROM (SELECT *, rank() OVER (PARTITION BY org ORDER BY usr) FROM a) r WHERE rank = 1"},
	{"limited", "a", "SELECT doc, login FROM a ORDER BY usr, id LIMIT 3"},
	{"cte", "", "WITH x AS (SELECT * FROM a WHERE active) SELECT doc, e.login FROM x JOIN enabled e ON who = usr"},
	{"materialized", "a", "WITH x AS MATERIALIZED (SELECT doc, login FROM a) TABLE x"},
	{"recursion", "a b", "WITH RECURSIVE x AS (SELECT doc, login FROM a UNION SELECT b.doc, x.login FROM x JOIN b ON b.org = x.doc) TABLE x"},
	{"unnested", "", "SELECT doc, tag FROM a, unnest(tags) tag"},
	{"aliases", "a", "SELECT doc, login FROM a x (id, usr, doc)"},
	{"joined_aliases", "a b", "SELECT x.doc, x.login FROM a x (id, usr, doc) JOIN b USING (org) WHERE b.active"},
	{"partitioned", "", "SELECT doc, login FROM p"},
	{"joined_partitions", "", "SELECT a.doc, a.login FROM a JOIN p USING (usr) WHERE p.active"},
	{"united_partitions", "p", "SELECT doc, login FROM a JOIN (SELECT usr AS n FROM p UNION ALL SELECT org FROM p) u ON n = a.org"},
	{"reused_alias", "p", "SELECT doc, login FROM a, generate_series(1, 2) p (usr) WHERE EXISTS (SELECT FROM (SELECT org FROM p) x WHERE x.org > a.org + p.usr - 2) AND a.usr = p.usr"},
	{"renamed_partitions", "p", "TABLE swapped"},
	{"citext", "", "SELECT doc, email FROM a"},
	{"citext_join", "b", "SELECT a.doc, a.email FROM a JOIN b USING (email) WHERE b.active"},
	{"citext_group", "", "SELECT doc, email FROM a GROUP BY doc, email HAVING count(*) > 1"},
	{"collated", "a", `SELECT doc || lower(login COLLATE "C"), lower(login COLLATE "und-x-icu") FROM a`},
	{"collated_join", "b", "SELECT a.doc, a.usr FROM a JOIN b ON a.login = b.login COLLATE folded"},
	{"padded", "", "SELECT a.code, b.usr FROM a JOIN b ON a.code = b.login"},
	{"enums", "", "SELECT level, login FROM a WHERE level > 'l0'"},
	{"generated", "", "SELECT stored, login FROM a"},
	{"partial_cast", "d", "SELECT c.ref::int, c.login FROM c JOIN d USING (org) WHERE c.ref <> 'x' AND d.active"},
}

// shapeScript has changes that random statements rarely isolate.
var shapeScript = []string{
	"INSERT INTO a (doc, usr, org, login, email) VALUES (1, 1, 1, 'ana', 'Ana'), (1, 2, 2, 'É', 'ana')",
	"INSERT INTO b (login) VALUES ('Ana')",
	"INSERT INTO p (doc, usr, org, login) VALUES (4, 3, 1, 'ana')",
	"DELETE FROM a WHERE usr = 2",
	"INSERT INTO c (org, ref) VALUES (1, 'x'); INSERT INTO d (org) VALUES (1)",
}

func TestSourceProvedKeys(t *testing.T) {
	appCases(t, map[string]func(*appWorld){"shapes": (*appWorld).provedKeys, "declared": (*appWorld).declaredKeys})
}

// declaredKeys uses a rule of which nothing is proved. An unmarked row shows whether a round
// has compared the whole rule.
func (w *appWorld) declaredKeys() {
	const stray = "INSERT INTO shares VALUES (7, 7); DELETE FROM pemba_app.marks;"
	rules := strings.NewReplacer("o.paid", "o.paid OFFSET 0", "{subject: login}", "{subject: lower(login)}", "FROM docs WHERE", "FROM owned WHERE").Replace(appRules)
	w.exec("CREATE VIEW owned AS TABLE docs")
	w.install(rules)
	w.gives("1#viewer@u1 2#viewer@u2", stray+"INSERT INTO shares VALUES (2, 2)")
	w.gives("1#viewer@u1 2#viewer@x", "UPDATE users SET login = 'x' WHERE id = 2")
	w.gives("1#viewer@u1", "UPDATE orgs SET paid = false WHERE id = 0")
	w.refused("missing: 1", w.command("verify", "app")...)
	if status := w.prints("current", "source", "status"); strings.Contains(status, "warning") {
		w.Error(status)
	}
	w.gives("1#viewer@u1 2#viewer@x 7#viewer@u7", "DROP VIEW owned; UPDATE orgs SET paid = true")

	rules = strings.NewReplacer("{resource: doc}", "[{resource: doc}, all]", "{resource: id}", "{resource: id::text}", "lower(login)", "login || random()").Replace(rules)
	w.prints("the keys declared for public.orgs are not used", w.command("setup", w.file(rules))...)
	w.ok(w.once())
	w.prints("every change to public.docs or public.orgs or public.shares or public.users compares the whole rule", "source", "status")
}

func (w *appWorld) provedKeys() {
	w.exec(shapeTables)
	shapes := slices.Clone(queryShapes)
	if w.answer("SELECT current_setting('server_version_num')::int >= 180000") == "true" {
		w.exec("ALTER TABLE d ADD computed int GENERATED ALWAYS AS (doc + usr) VIRTUAL")
		shapes = append(shapes, queryShape{"virtual", "", "SELECT computed, login FROM d"})
	}
	query := w.installShapes(shapes)
	w.startLogged(w.command("follow", "app")...)
	r, script := rand.New(rand.NewPCG(testenv.Seed(w), 0)), append([]string{"-- the first load"}, shapeScript...)
	for range appSize(150, 3000) {
		script = append(script, shapeStatement(r))
	}
	revoked, before := map[string]bool{}, map[string]bool{}
	for _, statement := range script {
		w.exec(statement)
		w.awaitToken(w.answer("SELECT pemba_app.token()"))
		want := w.equalsQuery(query, statement)
		for line := range before {
			if !want[line] {
				revoked[strings.Fields(line)[0]] = true
			}
		}
		before = want
	}
	for _, s := range append(shapes, queryShape{name: "short"}) {
		if !revoked[s.name] {
			w.Errorf("no statement revoked a relationship of %s", s.name)
		}
	}
}

// installShapes checks setup's warnings, and returns a query for equalsQuery.
func (w *appWorld) installShapes(shapes []queryShape) string {
	schema, rules := "use expiration\ndefinition user {}\ndefinition document {\nrelation short: user | user with expiration\npermission view = short\n", "name: app\nrules:\n"
	query := `SELECT 'short', org || '/' || doc, lower(login), extract(epoch FROM nullif(max(coalesce(ends, 'infinity')), 'infinity'))::bigint
		FROM a WHERE active AND (ends > now()) IS NOT FALSE GROUP BY 2, 3`
	for _, s := range shapes {
		schema += "relation " + s.name + ": user\n"
		rules += fmt.Sprintf("- {gives: document#%s@user, query: %q}\n", s.name, "SELECT * FROM ("+s.query+") q (resource, subject)")
		query += fmt.Sprintf(` UNION ALL SELECT '%s', r::text, s::text COLLATE "C", 0 FROM (%s) q (r, s)`, s.name, s.query)
	}
	rules += "- {gives: document#short@user, table: a, resource: org || '/' || doc, subject: lower(login), expires: ends, where: active}"
	w.run("schema", "write", w.file(schema+"}"))
	out, unproved := w.prints("", w.command("setup", w.file(rules))...), map[string][]string{}
	for _, m := range regexp.MustCompile(`:(\d+): warning: setup cannot prove .* of public\.(\w+)`).FindAllStringSubmatch(out, -1) {
		unproved[m[1]] = append(unproved[m[1]], m[2])
	}
	for i, s := range append(shapes, queryShape{name: "short"}) {
		if got := strings.Join(unproved[fmt.Sprint(i+3)], " "); got != s.unproved {
			w.Errorf("%s: the tables without keys are %q, want %q", s.name, got, s.unproved)
		}
	}
	return query
}

func drawOne[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// shapeStatement changes few rows, because the marks of one could hide that another has none.
// The tables stay small, so that a row is often the only match in a join.
func shapeStatement(r *rand.Rand) string {
	var columns, values []string
	kind := r.IntN(3)
	for _, c := range slices.Sorted(maps.Keys(shapeValues)) {
		if kind > 0 || r.IntN(3) == 0 {
			columns, values = append(columns, c), append(values, drawOne(r, strings.Fields(shapeValues[c])...))
		}
	}
	format := "INSERT INTO %[1]s (%[2]s) VALUES (%[3]s); DELETE FROM %[1]s WHERE id IN (SELECT id FROM %[1]s ORDER BY id DESC OFFSET 4 + %[4]d)"
	if columns == nil {
		format = "DELETE FROM %[1]s WHERE org = %[4]d"
	} else if kind == 0 {
		format = "UPDATE %[1]s SET (%[2]s) = ROW(%[3]s) WHERE id = (SELECT id FROM %[1]s ORDER BY id OFFSET %[4]d LIMIT 1)"
	}
	return fmt.Sprintf(format, drawOne(r, "a", "a", "b", "b", "c", "d", "p"), strings.Join(columns, ", "), strings.Join(values, ", "), r.IntN(4))
}

// startLogged starts a command whose log is shown if the test fails.
func (w *appWorld) startLogged(args ...string) {
	b := w.start(args...)
	w.Cleanup(func() {
		if text := b.stderr.String(); w.Failed() {
			w.Logf("the log of %s ends with:\n%s", args[0], text[max(0, len(text)-1500):])
		}
	})
}

func (w *appWorld) confirms(token string) bool {
	_, err := w.viewAt("0", "nobody", token)
	if status.Code(err) != codes.Unavailable {
		w.ok(err)
	}
	return err == nil
}

func (w *appWorld) awaitToken(token string) {
	w.Helper()
	testenv.Eventually(w, "the token is confirmed", func() bool { return w.confirms(token) })
}

// equalsQuery compares Pemba with rows of relation, resource, subject and expiration, and returns these.
func (w *appWorld) equalsQuery(query, after string) map[string]bool {
	w.Helper()
	line := func(relation, resource, subject string, expires int64) string {
		if relation == "citext_group" { // any spelling may represent a group
			subject = strings.ToLower(subject)
		}
		return fmt.Sprintln(relation, resource, subject, expires)
	}
	got, want := map[string]bool{}, map[string]bool{}
	for r, err := range w.cl.Exported(w.Context(), "") {
		w.ok(err)
		var expires int64
		if r.Trait != nil {
			expires = r.Trait.Expires.Unix()
		}
		got[line(r.Relation, r.Resource.ID, r.Subject.ID, expires)] = true
	}
	// A prepared statement would not notice every change in the meaning of a name.
	rows, err := w.db.Query(w.Context(), "WITH q (n, r, s, e) AS MATERIALIZED ("+query+") SELECT n, r, s, coalesce(e, 0) FROM q WHERE r <> '' AND s <> ''", pgx.QueryExecModeExec)
	w.ok(err)
	var relation, resource, subject, differences string
	var expires int64
	_, err = pgx.ForEachRow(rows, []any{&relation, &resource, &subject, &expires}, func() error {
		l := line(relation, objectid.ID.Encode(resource), objectid.ID.Encode(subject), expires)
		if want[l] = true; !got[l] {
			differences += "missing: " + l
		}
		return nil
	})
	w.ok(err)
	for l := range got {
		if !want[l] {
			differences += "not revoked: " + l
		}
	}
	if differences != "" {
		w.Fatalf("a token was confirmed after %s\n%s", after, differences)
	}
	return want
}
