package server_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// wantedRoles is the contract: the lowest role for each method.
var wantedRoles = map[string]string{
	"check": `CheckPermission CheckBulkPermissions LookupResources LookupResourcesWhere LookupSubjects BulkCheckPermission ResolveRevision Evaluate Search`,
	"read": `ExpandPermissionTree ReadRelationships ExportBulkRelationships BulkExportRelationships Watch
		CompareAccess ReadSchema ReflectSchema ComputablePermissions DependentRelations DiffSchema ReadSchemaText
		ExperimentalReflectSchema ExperimentalComputablePermissions ExperimentalDependentRelations ExperimentalDiffSchema
		ExperimentalCountRelationships GetDocument ListDocuments Explain Expand Status GetAutopilot StateHash
		DiagnoseModel ParseStoreFile DiagnoseSchema ReviewSchema ListSchemas DiffSchemas DescribeRelation ListAssertions RunAssertions ReadHistory ListChanges FindChange PlanUndo
		StartSandbox RunSandbox CheckSandbox ImportSandbox ExportSandbox ReadSeries ReadFollowed ListRows WatchRows
		DescribeStore ExplainCheck WatchAll WatchStore ListSuspensions PlanReplacement PlanWrite ReadCascade ReadTuplesCascade`,
	"write": `WriteRelationships DeleteRelationships ImportBulkRelationships BulkImportRelationships
		Undo EndChange ExperimentalRegisterRelationshipCounter ExperimentalUnregisterRelationshipCounter
		WriteDocument DeleteDocument WriteTransaction DeleteObject DeleteMatching DeleteCascade DeleteWithin WriteBulk ReplaceRelationships ImportUpdates SaveAssertions DeleteAssertions ReplaceTuples DeleteTuples StreamDeleteTuples WriteTuples MoveRelationships
		DeleteTuplesCascade StreamDeleteTuplesCascade DeleteTuplesWithin WriteSourceRound WriteSourceBulk`,
	"admin": `WriteFollowed WriteSchema WriteSchemaText RenameRelations Remove Promote Demote TransferLeader Drain Join SetAutopilot
		ExportDocuments RestoreDocuments ImportTransaction ImportStore ImportModel ImportChanges EndSuspension
		ListKeys ListBackups TakeBackup VerifyBackup DescribeNode ReadSettings ReadLog Profile Verify Compact`,
}

func wantedRole(method string) string {
	for role, methods := range wantedRoles {
		for _, m := range strings.Fields(methods) {
			if m == method {
				return role
			}
		}
	}
	return ""
}

// TestRoles calls every method with a key of every role, with a wrong key, and
// without a key.
func TestRoles(t *testing.T) {
	roles := []string{"check", "read", "write", "admin"}
	var keys []string
	for _, role := range roles {
		keys = append(keys, role+"=key-of-role-"+role)
	}
	p := servertest.Listen(t, servertest.WithKeys(t, keys...))
	conn := p.Dial(t)
	seen := 0
	for _, m := range servertest.Methods() {
		least := wantedRole(string(m.Name()))
		if least == "" {
			t.Errorf("%s stands in no line of the table: who may call it?", m.FullName())
			continue
		}
		seen++
		if err := servertest.InvokeEmpty(t.Context(), conn, m); status.Code(err) != codes.Unauthenticated {
			t.Errorf("%s without a token: %v", m.Name(), err)
		}
		may := false
		for _, role := range roles {
			may = may || role == least
			err := servertest.InvokeEmpty(servertest.As(t.Context(), "key-of-role-"+role), conn, m)
			if denied := status.Code(err) == codes.PermissionDenied; denied == may {
				t.Errorf("%s with role %s: %v, want allowed %t", m.Name(), role, err, may)
			}
			if status.Code(err) == codes.Internal || status.Code(err) == codes.Unknown {
				t.Errorf("%s: %v", m.Name(), err)
			}
		}
	}
	if seen < 30 {
		t.Errorf("only %d methods were found", seen)
	}
	if _, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{}); err != nil {
		t.Errorf("health takes no token: %v", err)
	}
	if strings.Contains(p.Logs.Text(), "key-of-role") {
		t.Error("the log holds a key")
	}
}

func TestTokenForms(t *testing.T) {
	conn := servertest.Listen(t, servertest.WithKeys(t, "first-key-of-two", "second-key-of-two")).Dial(t)
	for _, c := range []struct {
		header string
		want   codes.Code
	}{
		{"", codes.Unauthenticated},
		{"first-key-of-two", codes.Unauthenticated},
		{"Basic first-key-of-two", codes.Unauthenticated},
		{"Bearer ", codes.Unauthenticated},
		{"Bearer first-key-of-two", codes.NotFound}, // the call is allowed, but there is no schema
		{"bearer second-key-of-two", codes.NotFound},
		{"Bearer first-key-of-tw", codes.PermissionDenied},
		{"Bearer first-key-of-two2", codes.PermissionDenied},
		{"Bearer a.b.c", codes.PermissionDenied},
	} {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", c.header)
		_, err := v1.NewSchemaServiceClient(conn).ReadSchema(ctx, &v1.ReadSchemaRequest{})
		if status.Code(err) != c.want {
			t.Errorf("%q: %v, want %v", c.header, err, c.want)
		}
	}
}

// TestKeyFile changes the keys in a file while the server runs. If the file becomes
// invalid, the old keys must stay valid.
func TestKeyFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	newKey := func(name string) (string, string) {
		t.Helper()
		key, line, err := server.NewKey(name, server.RoleRead)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(line, key) {
			t.Fatal("the line holds the key itself")
		}
		return key, line
	}
	key1, line1 := newKey("one")
	key2, line2 := newKey("two")
	write("# keys\n\n" + line1 + "\n")
	clock := &servertest.ManualClock{At: time.Now()}
	var logged servertest.PortLog
	auth := servertest.MustAuth(t, server.AuthConfig{KeyFile: file, Now: clock.Now, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	client := v1.NewSchemaServiceClient(servertest.Listen(t, func(c *server.Config) { c.Auth = auth }).Dial(t))
	expect := func(when, key string, want codes.Code) {
		t.Helper()
		_, err := client.ReadSchema(servertest.As(t.Context(), key), &v1.ReadSchemaRequest{})
		if status.Code(err) != want {
			t.Errorf("%s: %v, want %v", when, err, want)
		}
	}
	expect("before", key1, codes.NotFound)
	expect("before", key2, codes.PermissionDenied)
	write(line1 + "\n" + line2 + "\n")
	clock.Move(2 * time.Second)
	expect("both", key1, codes.NotFound)
	expect("both", key2, codes.NotFound)
	write("rubbish that is longer\n")
	clock.Move(2 * time.Second)
	expect("unusable file", key1, codes.NotFound)
	if !strings.Contains(logged.Text(), "could not reload") {
		t.Errorf("the log says nothing of the file: %s", logged.Text())
	}
	write(line2 + "\n")
	clock.Move(2 * time.Second)
	expect("after", key1, codes.PermissionDenied)
	expect("after", key2, codes.NotFound)
}

func TestKeyFileFaults(t *testing.T) {
	_, line, err := server.NewKey("good", server.RoleCheck)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ text, want string }{
		{"", "contains no key"},
		{"just-a-key", "keys:1: 1 field"},
		{line + "\nci boss sha256:00\n", "keys:2: \"boss\" is not a role"},
		{"ci check secret-key-by-mistake", "never keys"},
		{"ci check sha256:0011", "64 hexadecimal digits"},
		{"c/i check " + strings.Fields(line)[2], "not a valid key name"},
		{"a b\nc d", "keys:2: 2 fields"},
	} {
		file := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := server.NewAuth(server.AuthConfig{KeyFile: file})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %q", c.text, err, c.want)
		}
		if err != nil && strings.Contains(err.Error(), "by-mistake") {
			t.Errorf("the fault repeats what may be a key: %v", err)
		}
	}
}

func TestAuthConfigFaults(t *testing.T) {
	_, err := server.NewAuth(server.AuthConfig{KeyFile: "nowhere", OIDC: &server.OIDCConfig{Issuer: "login"}})
	if err == nil {
		t.Fatal("no fault")
	}
	for _, want := range []string{"nowhere", "is not a URL", "audience is missing", "roles are missing"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %q is missing", err, want)
		}
	}
	if _, err := server.NewAuth(server.AuthConfig{}); err == nil {
		t.Error("nobody can be let in, and that is not a fault")
	}
}
