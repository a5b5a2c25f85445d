package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/pgsource"
	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const appTables = `CREATE TABLE orgs (id int PRIMARY KEY, paid bool DEFAULT true);
CREATE TABLE users (id int PRIMARY KEY, login text, active bool DEFAULT true, bio json);
CREATE TABLE docs (id int PRIMARY KEY, org int REFERENCES orgs ON DELETE CASCADE);
CREATE TABLE shares (doc int REFERENCES docs ON DELETE CASCADE ON UPDATE CASCADE, usr int REFERENCES users ON DELETE CASCADE);
CREATE TABLE bans (doc int, login text);
CREATE INDEX ON users (login); CREATE INDEX ON shares (doc); CREATE INDEX ON bans (doc, login);
INSERT INTO orgs VALUES (0), (1);
INSERT INTO users SELECT n, 'u' || n FROM generate_series(0, 7) n;
INSERT INTO docs SELECT n, n % 2 FROM generate_series(0, 7) n;
INSERT INTO shares VALUES (1, 1)`

const appRules = `name: app
rules:
  - gives: document#viewer@user
    query: |
      SELECT s.doc AS resource, u.login AS subject
      FROM shares s JOIN users u ON u.id = s.usr
      JOIN docs d ON d.id = s.doc JOIN orgs o ON o.id = d.org
      WHERE u.active AND o.paid
    tables:
      shares: {resource: doc}
      users: {subject: login}
      docs: {resource: id}
      orgs: {key: id, resources: "SELECT id FROM docs WHERE org = ANY($1)"}
  - {gives: document#banned@user, table: bans, resource: doc, subject: login}
`

// grantRules reads viewers from a table that the test creates.
const grantRules = `name: app
rules:
  - {gives: document#viewer@user, table: grants, resource: doc, subject: login}
  - {gives: document#banned@user, table: bans, resource: doc, subject: login}
`

// appViews is what either set of rules gives, in the form of appWorld.stored.
const appViews = `SELECT coalesce(string_agg(x, ' ' ORDER BY x COLLATE "C"), '') FROM (
	SELECT resource || '#viewer@' || pemba_app.id(nullif(subject, '')) FROM pemba_app.rule_1 UNION
	SELECT resource || '#banned@' || pemba_app.id(nullif(subject, '')) FROM pemba_app.rule_2) v (x)`

// appWorld is an application's database, used by a role that is no superuser.
type appWorld struct {
	*pgWorld
	admin *pgWorld
}

func newAppWorld(pg *pgWorld) *appWorld {
	w, name := &appWorld{pg, pg.session()}, pg.db.Config().Database
	w.exec(fmt.Sprintf("CREATE ROLE %[1]s_app LOGIN; GRANT CREATE ON DATABASE %[1]s TO %[1]s_app; GRANT ALL ON SCHEMA public TO %[1]s_app; SET ROLE %[1]s_app", name))
	w.url += " user=" + name + "_app"
	w.exec(appTables)
	w.define(" | user:*", "")
	return w
}

func appCases(t *testing.T, cases map[string]func(*appWorld)) {
	wrapped := map[string]func(*pgWorld){}
	for name, run := range cases {
		wrapped[name] = func(w *pgWorld) { run(newAppWorld(w)) }
	}
	pgCases(t, wrapped)
}

func appSize(usual, soak int) int {
	if os.Getenv("PEMBA_SOAK") != "" {
		return soak
	}
	return usual
}

func (w *appWorld) command(verb string, args ...string) []string {
	return append([]string{"source", verb, "--url", w.url}, args...)
}

// prints runs a command that must succeed and print a text.
func (w *appWorld) prints(text string, args ...string) string {
	w.Helper()
	out, err := w.pemba(args...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), text) {
		w.Fatalf("%v: %v, want %q:\n%s", args, err, text, out)
	}
	return string(out)
}

func (w *appWorld) install(rules string) {
	w.Helper()
	w.run(w.command("setup", w.file(rules))...)
	w.ok(w.once())
}

func (w *appWorld) Note(string, ...any)  {}
func (w *appWorld) Progress(string, int) {}

// follower runs one round in this process.
func (w *appWorld) follower() *pgsource.Follower {
	return &pgsource.Follower{Source: &pgsource.Source{Name: "app", URL: w.url, Client: w.cl, Reporter: w}, Metrics: pgsource.NewMetrics(), Once: true}
}

func (w *appWorld) once() error { return w.follower().Run(w.Context()) }

// aroundRounds intercepts the transactions that write a source's document.
type aroundRounds struct {
	grpc.ClientConnInterface
	around func(send func() error) error
}

func (c aroundRounds) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	send := func() error { return c.ClientConnInterface.Invoke(ctx, method, request, reply, options...) }
	if r, ok := request.(*pembav1.WriteTransactionRequest); ok && len(r.DocumentUpdates) > 0 {
		return c.around(send)
	}
	return send()
}

func (c aroundRounds) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := c.ClientConnInterface.NewStream(ctx, desc, method, options...)
	return afterParts{stream, c.around}, err
}

// afterParts intercepts the transactions of a bulk write, once the server has committed them.
type afterParts struct {
	grpc.ClientStream
	around func(send func() error) error
}

func (s afterParts) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if r, ok := m.(*pembav1.WriteBulkResponse); ok && err == nil && r.Written > 0 && !r.Complete {
		return s.around(func() error { return nil })
	}
	return err
}

func (w *appWorld) intercepted(around func(send func() error) error) *pgsource.Follower {
	f := w.follower()
	f.Client = cli.NewClient(aroundRounds{w.cl.Conn, around})
	return f
}

func (w *appWorld) stored() string {
	var all []string
	short := strings.NewReplacer("document:", "", "user:", "")
	for r, err := range w.cl.Exported(w.Context(), "") {
		w.ok(err)
		all = append(all, short.Replace(r.String()))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// gives runs statements and a round, and requires the relationships.
func (w *appWorld) gives(want, statements string) {
	w.Helper()
	w.exec(statements)
	w.ok(w.once())
	if got := w.stored(); got != want {
		w.Fatalf("after %s\n got %.500s\nwant %.500s", statements, got, want)
	}
}

// blocks requires that statements block the source, that nothing is granted, and that status says why.
func (w *appWorld) blocks(reason, statements string) {
	w.Helper()
	before := w.stored()
	w.exec(statements)
	if err := w.once(); err == nil || strings.Count(w.stored(), "viewer") > strings.Count(before, "viewer") {
		w.Fatalf("a round was applied after %s: %v", statements, err)
	}
	w.refused(reason, "source", "status")
}

// arrives waits for a running follower to apply statements.
func (w *appWorld) arrives(statements string) {
	w.Helper()
	w.exec(statements)
	want := w.answer(appViews)
	testenv.Eventually(w, "Pemba has "+want, func() bool { return w.stored() == want })
}

func (w *appWorld) viewAt(document, user, token string) (bool, error) {
	r := pgUpdate("document:" + document + "#view@user:" + user).Relationship
	answer, err := w.cl.Permissions.CheckPermission(w.Context(), &v1.CheckPermissionRequest{
		Resource: r.Resource, Permission: r.Relation, Subject: r.Subject,
		Consistency: &v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: &v1.ZedToken{Token: token}}},
	})
	return answer.GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION, err
}
