package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// pgWorld is a server and a database with the documents d0 to d8.
type pgWorld struct {
	*synced
	cl *cli.Client
}

// pgCases runs each case in a database of its own.
func pgCases(t *testing.T, cases map[string]func(*pgWorld)) {
	admin := &pgWorld{synced: newSynced(t, startPostgres(t))}
	admin.connect()
	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			admin.exec("CREATE DATABASE " + name)
			w := &pgWorld{synced: startSynced(t, admin.url+" dbname="+name)}
			w.dial()
			run(w)
		})
	}
}

func (w *pgWorld) ok(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *pgWorld) dial() {
	conn, err := grpc.NewClient(w.endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
	w.ok(err)
	w.Cleanup(func() { _ = conn.Close() })
	w.cl = cli.NewClient(conn)
}

// session opens another connection to the database.
func (w *pgWorld) session() *pgWorld {
	other := &pgWorld{newSynced(w.TB, w.url), w.cl}
	other.connect()
	return other
}

func (w *pgWorld) sync(flags ...string) []string {
	return append([]string{"sync", "postgres", "--url", w.url, "--follow", "document#view@user", "--every", "1ms"}, flags...)
}

func (w *pgWorld) exec(statements string) {
	w.Helper()
	_, err := w.db.Exec(w.Context(), statements)
	w.ok(err)
}

// answer returns the sorted first column of a result, or the SQLSTATE.
func (w *pgWorld) answer(query string, args ...any) (result string) {
	w.Helper()
	err := w.db.QueryRow(w.Context(), "SELECT coalesce(string_agg(x::text, ' ' ORDER BY x::text), '') FROM ("+strings.TrimRight(query, ";\n")+") q (x)", args...).Scan(&result)
	if code := pgwriter.Code(err); code != "" {
		return code
	}
	w.ok(err)
	return result
}

func (w *pgWorld) expect(want, query string, args ...any) {
	w.Helper()
	if got := w.answer(query, args...); got != want {
		w.Errorf("%s %v: got %q, want %q", query, args, got, want)
	}
}

func (w *pgWorld) await(want, query string, args ...any) {
	w.Helper()
	testenv.Eventually(w, fmt.Sprintf("%s %v is %q", query, args, want), func() bool { return w.answer(query, args...) == want })
}

func (w *pgWorld) logs(b *background, text string) {
	w.Helper()
	defer func() {
		if w.Failed() {
			w.Log(&b.stderr)
		}
	}()
	testenv.Eventually(w, "the log says "+text, func() bool { return strings.Contains(b.stderr.String(), text) })
}

func (w *pgWorld) refused(reason string, args ...string) {
	w.Helper()
	if out, err := w.pemba(args...).CombinedOutput(); err == nil || !strings.Contains(string(out), reason) {
		w.Errorf("%v: %v, want %q:\n%s", args, err, reason, out)
	}
}

// pgUpdate touches a relationship, or deletes it after a minus sign.
func pgUpdate(line string) *v1.RelationshipUpdate {
	operation := v1.RelationshipUpdate_OPERATION_TOUCH
	if line[0] == '-' {
		operation, line = v1.RelationshipUpdate_OPERATION_DELETE, line[1:]
	}
	p := append(strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(":#@", r) }), "")
	return &v1.RelationshipUpdate{Operation: operation, Relationship: &v1.Relationship{
		Resource: &v1.ObjectReference{ObjectType: p[0], ObjectId: p[1]}, Relation: p[2],
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: p[3], ObjectId: p[4]}, OptionalRelation: p[5]},
	}}
}

// change writes one transaction and returns its token.
func (w *pgWorld) change(lines ...string) string {
	w.Helper()
	request := &v1.WriteRelationshipsRequest{}
	for _, line := range lines {
		request.Updates = append(request.Updates, pgUpdate(line))
	}
	r, err := w.cl.Permissions.WriteRelationships(w.Context(), request)
	w.ok(err)
	return r.GetWrittenAt().GetToken()
}

// define writes syncedSchema with replacements, and returns the token.
func (w *pgWorld) define(pairs ...string) string {
	w.Helper()
	r, err := w.cl.Schemas.WriteSchema(w.Context(), &v1.WriteSchemaRequest{Schema: strings.NewReplacer(pairs...).Replace(syncedSchema)})
	w.ok(err)
	return r.GetWrittenAt().GetToken()
}

// defineGuarded adds folders with members and inherited bans to syncedSchema, and redefines view.
func (w *pgWorld) defineGuarded(view string) string {
	w.Helper()
	return w.define("viewer - banned", view, "definition document {", `definition folder {
		relation parent: folder
		relation member: user | group#member
		relation banned: user
		permission blocked = banned + parent->blocked
	}
	definition document {
		relation folder: folder`)
}

const (
	pgIDs  = "SELECT pemba.document_view_ids('user', $1)"
	pgWait = "SELECT pemba.wait_for($1, '1 minute')"
)

// follows requires that a grant and its revocation arrive.
func (w *pgWorld) follows() {
	w.Helper()
	w.change("document:d8#viewer@user:probe")
	w.await("d8", pgIDs, "probe")
	w.expect("", pgWait, w.change("-document:d8#viewer@user:probe"))
	w.expect("", pgIDs, "probe")
}

func pgFixture(t testing.TB, name string) string {
	text, err := os.ReadFile("../../internal/connector/pgsync/testdata/" + name + "-0.2.0.sql")
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// pooler starts PgBouncer and returns the address of the database behind it.
func (w *pgWorld) pooler(mode string) string {
	testenv.Tool(w, "pgbouncer", "PgBouncer")
	dir, port := w.db.Config().Host, 6000+len(mode) // the port only names a socket in dir
	file := filepath.Join(dir, mode+".ini")
	w.ok(os.WriteFile(file, fmt.Appendf(nil, `[databases]
app = host=%s dbname=%s user=pemba
[pgbouncer]
unix_socket_dir = %[1]s
listen_port = %[3]d
auth_type = any
pool_mode = %s
default_pool_size = 2
server_round_robin = 1
`, dir, w.db.Config().Database, port, mode), 0o644))
	b := &background{cmd: exec.Command("pgbouncer", file)}
	if os.Getuid() == 0 {
		b.cmd = exec.Command("pgbouncer", "-u", "postgres", file)
	}
	b.cmd.Stderr = &b.stderr
	testenv.Bind(b.cmd)
	w.ok(b.cmd.Start())
	w.Cleanup(b.kill)
	w.logs(b, "process up")
	return fmt.Sprintf("host=%s port=%d user=pemba dbname=app", dir, port)
}
