package server_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func firstKey(s *servertest.ScopeServer) *pembav1.ApiKey {
	return s.Must("root", "/ListKeys", "")[0].(*pembav1.ListKeysResponse).Keys[0]
}

// endOfStream discards messages and returns the stream's error.
func endOfStream(stream grpc.ClientStream) (err error) {
	for err == nil {
		err = stream.RecvMsg(&emptypb.Empty{})
	}
	return err
}

func TestKeyRate(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "busy rate=100", "calm rate=100")
	check := servertest.ParseRequest(t, s.Method("/CheckPermission").Input(), ownCheck).(*v1.CheckPermissionRequest)
	passed := uint64(0)
	for i := range 10_000 {
		s.KeyTime.Move(time.Millisecond)
		if _, err := s.Permissions.CheckPermission(servertest.As(s.Ctx, "busy"), check); err == nil {
			passed++
		} else if status.Code(err) != codes.ResourceExhausted || servertest.RetryDelay(err) <= 0 {
			t.Fatal(err)
		}
		if i%50 == 0 {
			s.Must("calm", "/CheckPermission", ownCheck)
		}
	}
	if k := firstKey(s); passed < 1000 || passed > 1100 || k.Allowed != passed || k.Limited != 10_000-passed || k.LastUsed == nil {
		t.Errorf("%d calls passed: %v", passed, k)
	}

	s.KeyTime.Move(time.Second)
	session := s.Must("root", "/SignInWithKey", "key: 'busy'")[0].(*portalv1.SignInResponse).Token
	s.Must("busy", "/WriteRelationships", servertest.TouchMany("d", 500))
	s.SetKeys(t, "busy rate=100")
	for _, token := range []string{"busy", session} {
		if _, err := s.Ask(token, "/CheckPermission", ownCheck); servertest.RetryDelay(err).Round(time.Second) != 3*time.Second {
			t.Errorf("the debt after a reload: %v", err)
		}
	}
	began, done := s.KeyTime.Now(), make(chan error, 1)
	go func() {
		_, err := s.Ask("busy", "/ImportBulkRelationships", "relationships `one/doc:slow#viewer@user:ana`")
		done <- err
	}()
	testenv.Eventually(t, "the import ends", func() bool {
		s.KeyTime.Move(100 * time.Millisecond)
		return len(done) > 0
	})
	if err, took := <-done, s.KeyTime.Now().Sub(began); err != nil || took < 3*time.Second {
		t.Errorf("the import took %s: %v", took, err)
	}
	s.SetKeys(t, "busy types=one/*,user")
	testenv.Eventually(t, "a scope ends the key's session", func() bool {
		_, err := s.Ask(session, "/CheckPermission", otherCheck)
		return status.Code(err) == codes.Unauthenticated
	})
}

func TestScopeEndsStreams(t *testing.T) {
	s := servertest.StartScopeServer(t, nil)
	s.Must("root", "/WriteRelationships", servertest.TouchMany(strings.Repeat("x", 900), 300))
	conn := s.Dial(grpc.WithStaticStreamWindowSize(64 << 10)) // blocks the export
	for _, c := range []struct {
		key, after          string
		refused, unaffected codes.Code
	}{
		{"removed types=one/*,user", "another", codes.Unauthenticated, codes.Unauthenticated}, // an in-process connection gets the codes of HTTP
		{"narrowed types=one/*,user", "narrowed types=user", codes.PermissionDenied, codes.Unavailable},
		{"full", "full types=user", codes.PermissionDenied, codes.Unavailable},
	} {
		name := strings.Fields(c.key)[0]
		s.SetKeys(t, c.key, "wider types=one/*")
		testenv.Eventually(t, "the key is loaded", func() bool { return firstKey(s).Name == name })
		importing := openStream(s, conn, name, "/ImportBulkRelationships", "relationships `one/doc:imported#viewer@user:ana`")
		export := openStream(s, conn, name, "/ExportBulkRelationships", "optional_limit: 1 optional_relationship_filter { resource_type: 'one/doc' }")
		watch, users := openStream(s, conn, name, "/Watch", "optional_object_types: 'one/doc'"), openStream(s, conn, name, "/Watch", "optional_object_types: 'user'")
		wider := openStream(s, conn, "wider", "/Watch", "optional_object_types: 'one/doc'")
		for _, stream := range []grpc.ClientStream{export, watch, users, wider} {
			if md, err := stream.Header(); md == nil {
				t.Fatalf("a stream was refused: %v", err)
			}
		}
		testenv.Eventually(t, "all streams are open", func() bool { return firstKey(s).Allowed == 4 })
		exportEnded := "ExportBulkRelationships code=" + c.refused.String()
		ended := strings.Count(s.Logs.Text(), exportEnded)
		s.SetKeys(t, c.after, "wider types=one/*,user")
		testenv.Eventually(t, "the export ends unread", func() bool { return strings.Count(s.Logs.Text(), exportEnded) > ended })
		for stream, want := range map[grpc.ClientStream]codes.Code{importing: c.refused, export: c.refused, watch: c.refused, users: c.unaffected} {
			if err := endOfStream(stream); status.Code(err) != want {
				t.Errorf("%s: %v, want %s", name, err, want)
			}
		}
		s.Must("root", "/WriteRelationships", servertest.TouchMany(name, 1))
		var next v1.WatchResponse
		if err := wider.RecvMsg(&next); err != nil || next.Updates[0].Relationship.Resource.ObjectId != name+"0" {
			t.Errorf("%s: the watch of a widened key got %v, %v", name, &next, err)
		}
	}
}

func TestScopeEndsSetsAfterSchemaChange(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "one types=one/*,user")
	rows := openStream(s, s.Conn, "one", "/WatchRows", "follow { resource_type: 'one/doc' permission: 'view' subject_type: 'user' }")
	if md, _ := rows.Header(); md == nil {
		t.Fatal(endOfStream(rows))
	}
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", strings.Replace(servertest.ScopeSchema, "editor: user", "editor: marker/doc#marker_viewer", 1)))
	if err := endOfStream(rows); status.Code(err) != codes.PermissionDenied {
		t.Error(err)
	}
}

func keyFileWith(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestScopeOfJWT(t *testing.T) {
	issuer, file := servertest.NewIssuer(t), keyFileWith(t, "reports check oidc:ana types=user\nold admin oidc:ben until=2001-01-01")
	for _, roles := range []map[string]server.Role{nil, {"admins": server.RoleAdmin}} {
		h := servertest.Start(t, func(c *server.Config) {
			c.Auth = servertest.MustAuth(t, server.AuthConfig{KeyFile: file, OIDC: &server.OIDCConfig{Issuer: issuer.URL, Audience: "pemba", Roles: roles}})
		})
		for sub, want := range map[string]string{"ana": `the key "reports" may access user`, "ben": "expired", "eve": []string{"no role", "FailedPrecondition"}[len(roles)]} {
			token := servertest.SignJWT(t, issuer.Key, map[string]any{"iss": issuer.URL, "aud": "pemba", "sub": sub, "exp": time.Now().Add(time.Hour).Unix(), "roles": "admins"})
			if _, err := h.Permissions.CheckPermission(servertest.As(t.Context(), token), servertest.ViewRequest("plan", "ana")); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", sub, err, want)
			}
		}
	}
}

func TestScopeFileFaults(t *testing.T) {
	line := fmt.Sprintf("app write sha256:%x ", sha256.Sum256([]byte("plain")))
	for words, want := range map[string]string{
		"type=user": "keys:1: field 4", "types=": "empty", "types=doc,": "entry 2", "types=doc, user": "field 5", "rate=1 rate=2": "repeated",
		"types=one*": "PREFIX/*", "types=doc#viewer": "PREFIX/*", "types='doc'": "PREFIX/*", "writes=one/*#viewer": "TYPE#RELATION",
		"types=one/eu/* writes=one/*": "within types", "stores=acme": "not its name", "rate=0": "integer", "rate=1.5": "integer",
		"documents=p": "overlaps", "documents=fga/stores/": "overlaps", "documents=one/*": "without *",
		"types=doc" + strings.Repeat(",doc", 100): "at most 100",
		"types=doc\n" + line:                      "keys:2: line 1 has the same",
		"types=doc":                               "--grpc-preshared-key", "\nci read oidc:ci": "--oidc-issuer", "\nci read oidc:": "third field",
	} {
		_, err := server.NewAuth(server.AuthConfig{Keys: []server.Key{servertest.MustKey(t, "plain")}, KeyFile: keyFileWith(t, line+words)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", words, err, want)
		}
	}
}

// Deleting a bootstrap record would load its revoked tuples again at the next start.
func TestScopeExcludesBootstrapRecords(t *testing.T) {
	err := server.CheckKeyLine("app write oidc:app documents=pemba-bootstrap/")
	if err == nil || !strings.Contains(err.Error(), "overlaps") {
		t.Errorf("got %v, want a refusal of the prefix", err)
	}
}

// TestKeyRateCountsChanges changes 50 relationships in each call, at 10 per second.
func TestKeyRateCountsChanges(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "team rate=10")
	in := "store_id: '" + s.AddTenant("marker", "marker_viewer") + "' "
	for i := range 50 {
		s.Must("root", "/Write", in+fmt.Sprintf("writes { tuple_keys { object: 'doc:%d' relation: 'viewer' user: 'user:bo' } }", i))
	}
	for _, c := range [][2]string{
		{"/WriteRelationships", servertest.TouchMany("d", 50)},
		{"/DeleteRelationships", "relationship_filter { resource_type: 'one/doc' }"},
		{"/Undo", "selection { revisions { first: HEAD } }"},
		{"/MoveRelationships", "resource_type: 'one/doc' from_relation: 'viewer' to_relation: 'editor'"},
		{"/RenameRelations", fmt.Sprintf("renames: 'one/doc#editor=writer' schema_text: %q", strings.ReplaceAll(servertest.ScopeSchema, "editor", "writer"))},
		{"/WriteTransaction", "deletes { resource_type: 'one/doc' }"},
		{"/DeleteTuples", in + "user: 'user:bo'"},
	} {
		s.KeyTime.Move(time.Minute)
		s.Must("team", c[0], strings.Replace(c[1], "HEAD", fmt.Sprint(uint64(s.Replica.Head())), 1))
		if _, err := s.Ask("team", "/CheckPermission", ownCheck); servertest.RetryDelay(err).Round(time.Second) != 4*time.Second {
			t.Errorf("after %s: %v, want a debt of 4 s", c[0], err)
		}
	}
}

func TestKeyRatePacesParts(t *testing.T) {
	s := servertest.StartScopeServer(t, func(c *server.Config) { c.Limits.Delete = 1_000 }, "team rate=900")
	s.Must("root", "/WriteRelationships", servertest.TouchMany("a", 1_000))
	s.Must("root", "/WriteRelationships", servertest.TouchMany("b", 500))
	done := make(chan error, 1)
	go func() {
		_, err := s.Ask("team", "/DeleteRelationships", "relationship_filter { resource_type: 'one/doc' }")
		done <- err
	}()
	left := func() int {
		return len(s.Must("root", "/ReadRelationships", "relationship_filter { resource_type: 'one/doc' }"))
	}
	testenv.Eventually(t, "the first part is deleted", func() bool { return left() <= 500 })
	for range 10 {
		if n := left(); n != 500 {
			t.Fatalf("%d relationships are left while the key has a debt, want 500", n)
		}
	}
	s.KeyTime.Move(time.Second)
	if err := <-done; err != nil || left() > 0 {
		t.Errorf("%d relationships are left: %v", left(), err)
	}
}

func TestOversizedRequestCostsNoRate(t *testing.T) {
	s := servertest.StartScopeServer(t, func(c *server.Config) {
		c.Limits = server.Limits{Checks: 5, Updates: 5, Import: 5, Preconditions: 1, Contextual: 1}
		c.OpenFGA.Limits.ChecksPerBatch = 5
		c.OpenFGA.Limits.TuplesPerWrite = 5
	}, "team rate=1")
	id := s.AddTenant("marker", "marker_viewer")
	in := "store_id: '" + id + "' "
	six := func(text string) (all string) {
		for i := range 6 {
			all += strings.ReplaceAll(text, "$", fmt.Sprint(i)) + " "
		}
		return all
	}
	expectFullBucket := func(after string) {
		t.Helper()
		if _, err := s.Ask("team", "/CheckPermission", ownCheck); err != nil {
			t.Errorf("after %s: %v", after, err)
		}
		if _, err := s.Ask("team", "/CheckPermission", ownCheck); err == nil {
			t.Errorf("after %s, the key has more than its rate", after)
		}
		s.KeyTime.Move(time.Hour)
	}
	const tuple = "{ object: 'doc:$' relation: 'viewer' user: 'user:bo' }"
	item := "items {" + ownCheck + "} "
	large := "{ fields { key: 'num' value { string_value: '" + strings.Repeat("1", 100_000) + "' } } }"
	for _, c := range [][2]string{
		{"/CheckBulkPermissions", six(item)},
		{"/BulkCheckPermission", six(item)},
		{"ContextualService/CheckBulkPermissions", six(item)},
		{"ContextualService/CheckBulkPermissions", item + six("contextual_relationships `one/doc:$#viewer@user:ana`")},
		{"/CheckPermission", ownCheck + " context " + large},
		{"/WriteRelationships", servertest.TouchMany("d", 6)},
		{"/WriteRelationships", servertest.TouchMany("d", 5) + "optional_transaction_metadata " + large},
		{"/WriteRelationships", servertest.TouchMany("d", 5) + six("optional_preconditions { operation: OPERATION_MUST_MATCH filter { resource_type: 'one/doc' } }")},
		{"/WriteTransaction", servertest.TouchMany("d", 6)},
		{"/WriteTransaction", six("deletes { resource_type: 'one/doc' }")},
		{"/WriteTransaction", servertest.TouchMany("d", 1) + strings.Repeat("guards { requirement: REQUIREMENT_MUST_HOLD "+ownCheck+"} ", 1001)},
		{"/ImportBulkRelationships", six("relationships `one/doc:$#viewer@user:bo`")},
		{"/BatchCheck", in + six("checks { correlation_id: '$' tuple_key "+tuple+" }")},
		{"/Write", in + "writes {" + six("tuple_keys "+tuple) + "}"},
	} {
		if _, err := s.Ask("team", c[0], c[1]); err == nil {
			t.Errorf("%s accepted %.100s", c[0], c[1])
		} else {
			expectFullBucket(fmt.Sprint(c[0], " ", err))
		}
	}
	for prefix, resource := range map[string]string{"": "one/doc", "/stores/" + id: "doc"} {
		body := `{"subject": {"type": "user", "id": "ana"}, "action": {"name": "viewer"}, "resource": {"type": "` + resource + `", "id": "1"}, "evaluations": [{}, {}, {}, {}, {}, {}]}`
		_, text := s.Do(t, http.MethodPost, prefix+"/access/v1/evaluations", body, http.Header{"Authorization": {"Bearer team"}, "Content-Type": {"application/json"}})
		if !strings.Contains(text, "at most 5") {
			t.Errorf("AuthZEN at %q: %s", prefix, text)
		}
		expectFullBucket(text)
	}

	// The store's refusal costs one unit, which empties the bucket.
	caveated := servertest.TouchText(`marker/doc:a#marker_viewer@user:ana[marker/above:{"num":"` + strings.Repeat("0", 100_000) + `"}]`)
	_, refusal := s.Ask("team", "/WriteRelationships", servertest.TouchMany("d", 4)+caveated)
	if _, err := s.Ask("team", "/CheckPermission", ownCheck); servertest.RetryDelay(err).Round(time.Second) != time.Second {
		t.Errorf("after %.300v: %v, want a delay of 1 s", refusal, err)
	}
	// Too many items need no units, not even until a refund.
	if _, err := s.Ask("team", "/CheckBulkPermissions", six(item)); status.Code(err) != codes.InvalidArgument {
		t.Errorf("with an empty bucket: %v", err)
	}
	s.KeyTime.Move(time.Hour)

	// Any other refusal is charged, also if the request has too many items.
	_, refusal = s.Ask("team", "/Write", in+"writes {"+strings.Repeat("tuple_keys "+tuple, 6)+"}")
	if _, err := s.Ask("team", "/CheckPermission", ownCheck); servertest.RetryDelay(err).Round(time.Second) != 6*time.Second {
		t.Errorf("after %v: %v, want a debt of 6 s", refusal, err)
	}
}

func TestOpenStreamCountsAsUseOfItsKey(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "app")
	watch := openStream(s, s.Conn, "app", "/Watch", "")
	if md, _ := watch.Header(); md == nil {
		t.Fatal(endOfStream(watch))
	}
	opened := firstKey(s).LastUsed.AsTime()
	testenv.Eventually(t, "the last use advances", func() bool { return firstKey(s).LastUsed.AsTime().After(opened) })
}
