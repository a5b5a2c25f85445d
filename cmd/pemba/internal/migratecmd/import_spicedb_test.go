package migratecmd

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/pembatest"
)

const movedSchema = `use expiration
caveat below(n int, most int) { n < most }
definition user {}
definition team { relation member: user }
definition page {
	relation reader: user | user:* | team#member | user with below | user with expiration
	relation guest: user with below
	permission read = reader + guest
}`

// spiceDBMove is a move from a server that has only the reading calls of an older SpiceDB:
// its export is experimental, and it cannot compare schemas. A
// Pemba behind it keeps the data.
type spiceDBMove struct {
	v1.UnimplementedSchemaServiceServer
	v1.UnimplementedPermissionsServiceServer
	v1.UnimplementedWatchServiceServer

	t        *testing.T
	from, to *pembatest.Server
	address  string
	sending  atomic.Value // func(proto.Message) error: changes or fails each answer
}

func newSpiceDBMove(t *testing.T) *spiceDBMove {
	m := &spiceDBMove{t: t, from: pembatest.New(t), to: pembatest.New(t)}
	m.from.Load(movedSchema, "team:a#member@user:ana", "page:1#reader@team:a#member", "page:2#reader@user:*",
		`page:3#guest@user:bo[below:{"most":9007199254740993}]`, "page:4#reader@user:cy[expiration:2999-01-02T03:04:05.678Z]")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := grpc.NewServer(grpc.UnknownServiceHandler(m.export))
	v1.RegisterSchemaServiceServer(g, m)
	v1.RegisterPermissionsServiceServer(g, m)
	v1.RegisterWatchServiceServer(g, m)
	go func() { _ = g.Serve(listener) }() // until Stop
	t.Cleanup(g.Stop)
	m.address = listener.Addr().String()
	return m
}

func (m *spiceDBMove) send(answer proto.Message, err error) error {
	if f, ok := m.sending.Load().(func(proto.Message) error); ok && err == nil {
		return f(answer)
	}
	return err
}

func (m *spiceDBMove) ReadSchema(ctx context.Context, r *v1.ReadSchemaRequest) (*v1.ReadSchemaResponse, error) {
	return m.from.Client().ReadSchema(ctx, r)
}

func (m *spiceDBMove) CheckPermission(ctx context.Context, r *v1.CheckPermissionRequest) (*v1.CheckPermissionResponse, error) {
	answer, err := m.from.Client().CheckPermission(ctx, r)
	return answer, m.send(answer, err)
}

func (m *spiceDBMove) Watch(r *v1.WatchRequest, out grpc.ServerStreamingServer[v1.WatchResponse]) error {
	in, err := m.from.Client().Watch(out.Context(), r)
	return m.relay(in, err, out, &v1.WatchResponse{})
}

func (m *spiceDBMove) export(_ any, out grpc.ServerStream) error {
	var r v1.BulkExportRelationshipsRequest
	if method, _ := grpc.MethodFromServerStream(out); method != v1.ExperimentalService_BulkExportRelationships_FullMethodName || out.RecvMsg(&r) != nil {
		return status.Error(codes.Unimplemented, method)
	}
	in, err := m.from.Client().ExportBulkRelationships(out.Context(), &v1.ExportBulkRelationshipsRequest{Consistency: r.Consistency, OptionalCursor: r.OptionalCursor})
	return m.relay(in, err, out, &v1.BulkExportRelationshipsResponse{})
}

func (m *spiceDBMove) relay(in grpc.ClientStream, err error, out grpc.ServerStream, answer proto.Message) error {
	for err == nil {
		if err = m.send(answer, in.RecvMsg(answer)); err == nil {
			err = out.SendMsg(proto.Clone(answer))
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// fail makes the nth answer of a stream from now on an error.
func (m *spiceDBMove) fail(nth int32, code codes.Code) {
	var sent atomic.Int32
	m.sending.Store(func(proto.Message) error {
		if sent.Add(1) == nth {
			return status.Error(code, "planned failure")
		}
		return nil
	})
}

func (m *spiceDBMove) at(s *pembatest.Server, args ...string) *importRun {
	return startImport(m.t.Context(), m.t, s.Address, args...)
}

func (m *spiceDBMove) start(args ...string) *importRun {
	return m.at(m.to, append([]string{"import", "spicedb", "--source", m.address, "--source-insecure", "--interval=5ms", "--verify=50"}, args...)...)
}

// same compares both sides without the import's own verification.
func (m *spiceDBMove) same() {
	m.t.Helper()
	for _, args := range [][]string{{"schema", "read"}, {"relationship", "read", "page"}, {"relationship", "read", "team"}} {
		if want, got := m.at(m.from, args...).ends(cli.ExitOK), m.at(m.to, args...).ends(cli.ExitOK); got != want {
			m.t.Fatalf("%v: got\n%.1000s\nwant\n%.1000s", args, got, want)
		}
	}
}

func (m *spiceDBMove) addReaders(n int) {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf("page:p%d#reader@user:u%d", i, i%100)
	}
	m.from.Load("", all...)
}

func TestImportSpiceDBResumes(t *testing.T) {
	m := newSpiceDBMove(t)
	m.addReaders(12_000)
	m.fail(12, codes.PermissionDenied)
	m.start().ends(cli.ExitRefused, "the copy is not complete")

	// Nothing was written. The source changes before the next run, and then its stream breaks.
	m.at(m.from, "relationship", "delete", "page:2", "reader", "user:*").ends(cli.ExitOK)
	m.from.Load("", "page:4#reader@user:cy")
	m.fail(12, codes.Internal)
	m.start().ends(cli.ExitOK, "retrying", "12004 relationships written, 0 deleted", "verified: 12004 relationships, 50 checks")
	m.same()

	ofSpiceDB := &v1.ZedToken{Token: base64.StdEncoding.EncodeToString([]byte("\x1a\x06\x0a\x041234"))}
	answer, err := m.to.Client().CheckPermission(t.Context(), &v1.CheckPermissionRequest{
		Consistency: &v1.Consistency{Requirement: &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: ofSpiceDB}},
		Resource:    &v1.ObjectReference{ObjectType: "page", ObjectId: "1"}, Permission: "read",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}},
	})
	if answer.GetPermissionship() != v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION {
		t.Errorf("with a token of SpiceDB: %v, %v", answer, err)
	}
}

func TestImportSpiceDBFollows(t *testing.T) {
	m := newSpiceDBMove(t)
	run := m.start("--follow")
	run.prints("; 0 applied")
	m.fail(2, codes.ResourceExhausted) // in the middle of a revision, whose first part is then repeated
	m.addReaders(1500)
	m.from.Load("", "page:5#guest@user:di[below]")
	m.at(m.from, "relationship", "delete", "page:3", "guest", "user:bo").ends(cli.ExitOK)
	run.prints("; 1502 applied")
	run.interrupt()
	run.ends(cli.ExitOK)
	m.same()

	// Nobody follows while a relation is used, emptied and replaced by another.
	m.from.Load("", "page:6#guest@user:di[below]")
	m.at(m.from, "relationship", "bulk-delete", "page", "guest", "--force").ends(cli.ExitOK)
	m.from.Load(strings.ReplaceAll(movedSchema, "guest", "visitor"), "page:6#visitor@user:di[below]")
	run = m.start("--follow")
	run.prints("waiting for changes")
	m.same()

	m.start("--replace").ends(cli.ExitOK)
	m.from.Load("", "page:7#reader@user:ed")
	run.ends(cli.ExitConflict, "run one at a time")

	m.fail(1, codes.FailedPrecondition)
	m.start("--follow").ends(cli.ExitRefused, "--replace catches up without a watch")
}

func TestExportSpiceDBEndsTheImport(t *testing.T) {
	m := newSpiceDBMove(t)
	forth := func(flags ...string) *importRun {
		return m.at(m.to, append([]string{"import", "spicedb", "--source", m.from.Address, "--source-insecure", "--interval=5ms", "--verify=0"}, flags...)...)
	}
	back := func(to *pembatest.Server) *importRun {
		return m.at(m.to, "export", "spicedb", "--target", to.Address, "--target-insecure", "--verify=0", "--replace")
	}
	run := forth("--follow")
	run.prints("waiting for changes")
	back(pembatest.New(t)).ends(cli.ExitOK, "if that is the same SpiceDB")
	m.from.Load("", "page:7#reader@user:ed")
	run.prints("; 1 applied")

	m.to.Load("", "page:8#reader@user:ed")
	back(m.from).ends(cli.ExitOK)
	run.ends(cli.ExitConflict, "has ended this import")
	forth("--follow").ends(cli.ExitConflict, "has ended this import")
	forth("--replace", forth("--replace").consent()).ends(cli.ExitOK)
	forth("--follow=false").ends(cli.ExitOK, "imported before")
}

func TestExportSpiceDB(t *testing.T) {
	m := newSpiceDBMove(t)
	back := func(to *pembatest.Server, args ...string) *importRun {
		return m.at(m.from, append([]string{"export", "spicedb", "--target", to.Address, "--target-insecure", "--interval=5ms", "--verify=20"}, args...)...)
	}
	m.from.Load("", `page:3#guest@user:bo[below:{"most":9}]`)
	m.to.Load(movedSchema, "page:9#reader@user:eve")
	back(m.from, "--replace").ends(cli.ExitConflict, "--target names the Pemba")
	back(m.to).ends(cli.ExitConflict, "SpiceDB has a schema already")
	run := back(m.to, "--replace", "--follow")
	run.prints("5 relationships written, 1 deleted\nverified")
	m.at(m.from, "relationship", "delete", "page:2", "reader", "user:*").ends(cli.ExitOK)
	run.prints("; 1 applied")
	run.interrupt()
	run.ends(cli.ExitOK)
	m.same()
}

func TestImportSpiceDBVerifies(t *testing.T) {
	m := newSpiceDBMove(t)
	m.start().ends(cli.ExitOK)
	m.to.Load(movedSchema+"\ndefinition own { relation owner: user }", "page:4#reader@user:cy", "own:1#owner@user:ana")
	m.start().ends(cli.ExitNegative, "nothing is written", "only at the source: its schema", "only in Pemba: own:1#owner@user:ana",
		"only at the source: page:4#reader@user:cy[expiration:2999-01-02T03:04:05.678Z]")
	m.start("--replace", m.start("--replace").consent()).ends(cli.ExitOK, "1 relationship written, 1 deleted")
	m.same()

	m.sending.Store(func(answer proto.Message) error {
		if check, ok := answer.(*v1.CheckPermissionResponse); ok {
			if check.PartialCaveatInfo != nil {
				return status.Error(codes.FailedPrecondition, "too deep")
			}
			check.Permissionship = v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION
		}
		return nil
	})
	m.start().ends(cli.ExitNegative, "@user:ana: the source says deny, Pemba says allow", "✓", "the source had no answer to")
}

func zedBackup(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile("../../../../internal/connector/migrate/zedbackup/testdata/" + name + ".avro")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// uniformBackup returns a backup of one block, which has the schema and n relationships.
func uniformBackup(n int) []byte {
	const (
		marker = "ends every block"
		fields = "object_type object_id relation subject_object_type subject_object_id subject_relation caveat_name caveat_context"
	)
	number := func(n int) string { return string(binary.AppendVarint(nil, int64(n))) }
	texts := func(all ...string) (encoded string) {
		for _, text := range all {
			encoded += number(len(text)) + text
		}
		return encoded
	}
	union := `[{"fields":[{"name":"schema_text"}]},{"fields":[{"name":"` + strings.ReplaceAll(fields, " ", `"},{"name":"`) + `"}]}]`
	block := number(0) + texts("definition user { relation friend: user }")
	block += strings.Repeat(number(1)+texts("user", "a", "friend", "user", "b", "", "", ""), n)
	return []byte("Obj\x01" + number(1) + texts("avro.schema", union) + number(0) + marker + number(n+1) + texts(block) + marker)
}

func TestImportZedBackup(t *testing.T) {
	to, name := pembatest.New(t), filepath.Join(t.TempDir(), "backup")
	start := func(data []byte, args ...string) *importRun {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return startImport(t.Context(), t, to.Address, append([]string{"import", "spicedb", name}, args...)...)
	}
	whole := zedBackup(t, "current")
	start(whole[:len(whole)-20]).ends(cli.ExitFailure, "damaged after 4 relationships: it is truncated")
	start(uniformBackup(99)).ends(cli.ExitFailure, "may be truncated", "--count")
	start(uniformBackup(99), "--count", "250").ends(cli.ExitFailure, "has 99 relationships, but --count is 250")
	start(zedBackup(t, "old")).ends(cli.ExitFailure, "page#reader would never expire")
	start(zedBackup(t, "unknown-field")).ends(cli.ExitFailure, "valid_from", "does not know")
	startImport(t.Context(), t, to.Address, "schema", "read").ends(cli.ExitRefused)

	start(whole).ends(cli.ExitOK, "3 relationships written", "verified: 3 relationships")
	startImport(t.Context(), t, to.Address, "relationship", "read", "page").ends(cli.ExitOK,
		"page:0#reader@user:ana\n", `"most":1152921504606846976`, "page:2#reader@user:ana[expiration:2999-01-02T03:04:05Z]")
	start(zedBackup(t, "lasting-old"), "--replace").ends(cli.ExitOK, "verified: 4 relationships")
	start(zedBackup(t, "lasting-current"), "--replace").ends(cli.ExitRefused, "page:2#reader@user:ana is refused")
	start(uniformBackup(99), "--replace", "--count", "99").ends(cli.ExitOK)
	if err := os.WriteFile(name+".lock", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	start(whole).ends(cli.ExitFailure, "is not complete")
}
