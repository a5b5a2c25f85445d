package migratecmd

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/migrate/openfga"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/pembatest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// openFGAMove is a move from an oldOpenFGA, which begins with one store of two models.
type openFGAMove struct {
	*oldOpenFGA
	t     *testing.T
	store *oldStore
	to    *pembatest.Server
	ca    string
}

func newOpenFGAMove(t *testing.T, tuples int) *openFGAMove {
	s := &oldStore{id: oldID(1), models: []string{oldID(12), oldID(11)}, generated: tuples}
	m := &openFGAMove{newOldOpenFGA(t, s), t, s, pembatest.New(t), filepath.Join(t.TempDir(), "ca.pem")}
	if err := os.WriteFile(m.ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: m.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return m
}

func (m *openFGAMove) start(args ...string) *importRun { return m.startUntil(m.t.Context(), args...) }

func (m *openFGAMove) startUntil(ctx context.Context, args ...string) *importRun {
	return startImport(ctx, m.t, m.to.Address, append([]string{"import", "openfga", "--api-url", m.URL, "--source-ca", m.ca, "--interval=5ms", "--settle=1ms", "--verify=50"}, args...)...)
}

// interrupt runs an import until its nth call of a path.
func (m *openFGAMove) interrupt(path string, nth int, args ...string) {
	ctx, cancel := context.WithCancel(m.t.Context())
	defer cancel()
	m.intercept(path, func(n int, _ http.ResponseWriter, _ *http.Request) bool {
		if n == nth {
			cancel()
		}
		return false
	})
	m.startUntil(ctx, args...).ends(cli.ExitFailure, "the same command continues")
}

// serves demands that Pemba's answer at a path below /stores has some texts, in their order.
func (m *openFGAMove) serves(path string, texts ...string) {
	m.t.Helper()
	answer, err := http.Get(m.to.URL + "/stores/" + path)
	if err != nil {
		m.t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	var compact bytes.Buffer
	body, err := io.ReadAll(answer.Body)
	if err != nil || json.Compact(&compact, body) != nil || !regexp.MustCompile(strings.Join(texts, ".*")).Match(compact.Bytes()) {
		m.t.Fatalf("%s: %v, want %q in %.2000s", path, err, texts, body)
	}
}

// TestImportOpenFGAMillion resumes a long copy.
func TestImportOpenFGAMillion(t *testing.T) {
	testenv.Long(t, "imports a million tuples")
	t.Parallel()
	m := newOpenFGAMove(t, 1_000_000)
	m.interrupt("/changes", 6_000)
	m.change(func() { m.store.write(oldChange{object: "page:late", user: "user:ana"}) })
	_, printed, _ := strings.Cut(m.start("--verify=0", "-o", "jsonl").ends(cli.ExitOK), "{")
	var resumed openfga.Result
	if err := json.Unmarshal([]byte("{"+printed), &resumed); err != nil || resumed.Tuples != 1_000_001 || resumed.Changes < 400_000 || resumed.Changes > 430_000 {
		t.Errorf("%+v, %v; want all tuples, and only the rest of the changes", resumed, err)
	}
}

func TestImportOpenFGAFollows(t *testing.T) {
	m := newOpenFGAMove(t, 1)
	m.store.write(oldChange{object: "page:ä.b", user: "user:a@b.example"})
	m.store.write(oldChange{object: "page:ä.b", user: "user:a@b.example", remove: true})
	m.store.write(oldChange{object: "page:ä.b", user: "user:a@b.example", context: `{"note":"x","dropped":[1e30,1152921504606846976,0.1,-0,null]}`})
	m.store.write(oldChange{object: "page:old", user: "ana"})
	m.store.write(oldChange{object: "dropped:1", user: "user:*"})
	m.store.write(oldChange{object: "page:gone", user: "user:bo"})
	m.intercept("/read", func(n int, _ http.ResponseWriter, _ *http.Request) bool {
		if n == 1 { // writers go on during the verification
			m.store.write(oldChange{object: "page:gone", user: "user:bo", remove: true})
			m.store.write(oldChange{object: "page:new", user: "user:bo"})
		}
		return false
	})
	run := m.start("--follow")
	run.prints("0 behind; 0 applied")
	m.serves(oldID(1), `"name":"wiki"`, oldTime, oldTime)
	m.serves(oldID(1)+"/assertions/"+oldID(11), "page:0000000", `"expectation":true`)
	m.serves(oldID(1)+"/changes", "ä.b", "WRITE", oldTime, "ä.b", "DELETE", oldTime, "ä.b", `"note":"x"`, "dropped:1")

	// A write that began before another one is committed after that one was read.
	shown := 0
	m.intercept("/changes", func(int, http.ResponseWriter, *http.Request) bool {
		switch young := time.Now().Add(30 * time.Second); shown {
		case 0:
			m.store.write(oldChange{number: 1001, object: "page:quick", user: "user:bo", at: young})
		case 1:
			m.store.write(oldChange{number: 1000, object: "page:slow", user: "user:bo", at: young})
			m.store.models = append([]string{oldID(14), oldID(13)}, m.store.models...)
			m.stores = append(m.stores, &oldStore{id: oldID(2), generated: 3})
		}
		shown++
		return false
	})
	run.prints("0 behind; 5 applied")
	m.serves(oldID(1)+"/authorization-models", oldID(14), oldID(13), oldID(12), oldID(11))
	m.intercept(oldID(2)+"/changes", func(int, http.ResponseWriter, *http.Request) bool {
		m.stores = m.stores[:1] // after the store was listed, and before it is read
		return false
	})
	run.prints("was deleted at the source")
	run.interrupt()
	run.ends(cli.ExitOK, "2 models, 8 changes applied\nverified: 4 tuples", "the source had no answer", `"page:old#reader@ana": its user has no type`, "ignored by the newest model: 2")

	m.intercept("/check", func(n int, _ http.ResponseWriter, _ *http.Request) bool {
		if n == 1 { // the source is ahead when the checks are asked
			m.store.write(oldChange{number: 1002, object: "page:slow", user: "user:bo", remove: true})
		}
		return false
	})
	m.start().ends(cli.ExitOK, "4 models, 1 change applied\nverified: 5 tuples")
}

func TestImportOpenFGADiffers(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	m.store.write(oldChange{object: "page:a", user: "user:ana"})
	m.store.write(oldChange{object: "page:b", user: "user:ana"})
	m.start().ends(cli.ExitOK)
	m.post("/write", `{"writes":{"tuple_keys":[{"object":"page:own","relation":"reader","user":"user:ana"}]}}`, "{}")
	m.change(func() {
		m.store.write(oldChange{object: "page:a", user: "user:ana", remove: true})
		m.store.write(oldChange{object: "page:b", user: "user:ana", context: "{}"})
		m.store.write(oldChange{object: "page:c", user: "user:ana"})
		m.store.changes = nil // pruned
	})
	m.start().ends(cli.ExitNegative, "only in Pemba: page:a#reader@user:ana", "only at the source: page:b#reader@user:ana with open {}",
		"the source says allow, Pemba says deny", "no relationship page:c#reader@user:ana", "only in Pemba: page:own", "--replace")
	m.start("--from-tuples").ends(cli.ExitConflict, "would undo", "--replace")
	m.answers("page:own", "true")
	m.start("--from-tuples", "--replace", m.start("--replace").consent()).ends(cli.ExitOK, "4 changes applied\nverified: 2 tuples")

	m.change(func() {
		m.store.generated = 9_500
		for i := range m.store.tuples {
			m.store.tuples[i].number += m.store.generated
		}
	})
	m.interrupt("/read", 93, "--replace")
	m.answers("page:c", "is suspended")
	m.change(func() { m.store.write(oldChange{object: "page:d", user: "user:ana", at: time.Now()}) })
	m.start().ends(cli.ExitOK, " 501 changes applied\nverified: 9503 tuples")
}

func TestImportOpenFGALargeContexts(t *testing.T) {
	m := newOpenFGAMove(t, 0)
	for i := range 100 {
		m.store.write(oldChange{object: fmt.Sprint("page:p", i), user: "user:ana", context: `{"note":"` + strings.Repeat(`abc\"`, 8_000) + `"}`})
	}
	m.start("--verify=1").ends(cli.ExitOK, "verified: 100 tuples")
}

func TestImportOpenFGAAccess(t *testing.T) {
	m := newOpenFGAMove(t, 150)
	m.start("--store", oldID(9)).ends(cli.ExitRefused, "store ID not found")
	m.start("--source-ca=").ends(cli.ExitUnavailable, "--source-ca FILE")
	failures := []int{http.StatusTooManyRequests, http.StatusBadGateway}
	m.intercept("", func(_ int, w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Path == "/oauth/token" && r.FormValue("client_secret") == "secret" && r.FormValue("audience") == "fga":
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"access_token":"key","token_type":"Bearer"}`)
		case r.URL.Path == "/playground/stores":
			_, _ = io.WriteString(w, "<html>")
		case r.Header.Get("Authorization") != "Bearer key", strings.Count(r.URL.Path, "/") < 3:
			http.Error(w, `{"code":"forbidden","message":"not allowed"}`, http.StatusForbidden)
		case strings.HasSuffix(r.URL.Path, "/changes") && len(failures) > 0:
			w.WriteHeader(failures[0])
			failures = failures[1:]
		default:
			return false
		}
		return true
	})
	m.start("--api-url", m.URL+"/playground/").ends(cli.ExitFailure, "did not return an OpenFGA")
	m.start("--api-token=key").ends(cli.ExitRefused, "name it with --store")
	m.start("--api-token=key", "--store", oldID(1)).ends(cli.ExitOK, "429", "502", "verified: 150 tuples")
	client := []string{"--store", oldID(1), "--client-id=app", "--audience=fga", "--token-issuer", strings.TrimPrefix(m.URL, "https://")}
	m.start(append(client, "--client-secret=wrong")...).ends(cli.ExitRefused, "the token issuer answers 403")
	m.start(append(client, "--client-secret=secret")...).ends(cli.ExitOK, "verified: 150 tuples")

	m.intercept("/changes", func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		r.URL.RawQuery = "page_size=100"
		return false
	})
	m.start().ends(cli.ExitFailure, "the same page again")
}

// losingConn loses the answer to every batch that Pemba writes.
type losingConn struct{ grpc.ClientConnInterface }

func (c losingConn) Invoke(ctx context.Context, method string, request, reply any, _ ...grpc.CallOption) error {
	err := c.ClientConnInterface.Invoke(ctx, method, request, reply)
	if err == nil && method == pembav1.StoreService_ImportChanges_FullMethodName {
		return status.Error(codes.Unavailable, "the answer is lost")
	}
	return err
}

// through returns an import whose calls to Pemba go through a changed connection.
func (m *openFGAMove) through(change func(grpc.ClientConnInterface) grpc.ClientConnInterface) *openfga.Import {
	conn, err := cli.DialOne(cli.Access{Endpoint: m.to.Address, Insecure: true})
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { _ = conn.Close() })
	source, err := openfga.NewSource(m.t.Context(), openfga.Access{URL: m.URL}, m.Client().Transport)
	if err != nil {
		m.t.Fatal(err)
	}
	return openfga.New(openfga.Config{Source: source, Pemba: change(conn), Reporter: newMigrationReporter(&cli.App{Stderr: io.Discard})})
}

// TestImportOpenFGAOnce tells a lost answer from a second import.
func TestImportOpenFGAOnce(t *testing.T) {
	m := newOpenFGAMove(t, 5)
	first := m.through(func(conn grpc.ClientConnInterface) grpc.ClientConnInterface { return losingConn{conn} })
	if results, err := first.Copy(t.Context()); err != nil || results[0].Changes != 5 || results[0].Tuples != 5 {
		t.Fatalf("%+v, %v; want 5 changes and tuples", results, err)
	}
	m.change(func() { m.store.write(oldChange{object: "page:a", user: "user:ana"}) })
	m.start().ends(cli.ExitOK)
	if _, err := first.Copy(t.Context()); cli.ExitCode(migrationError(err)) != cli.ExitConflict {
		t.Errorf("after another import: %v, want a conflict", err)
	}
}

// interruptingConn interrupts the import while it sends its first changes.
type interruptingConn struct {
	grpc.ClientConnInterface
	interrupt context.CancelFunc
}

func (c interruptingConn) Invoke(ctx context.Context, method string, request, reply any, _ ...grpc.CallOption) error {
	if r, ok := request.(*pembav1.ImportChangesRequest); ok && len(r.Changes) > 0 {
		c.interrupt()
	}
	return c.ClientConnInterface.Invoke(ctx, method, request, reply)
}

// TestImportOpenFGAFinishesItsWrite: a write that was given up could be applied after the next
// run has begun, which would take it for that of another import.
func TestImportOpenFGAFinishesItsWrite(t *testing.T) {
	m := newOpenFGAMove(t, 5)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	interrupted := m.through(func(conn grpc.ClientConnInterface) grpc.ClientConnInterface { return interruptingConn{conn, cancel} })
	if _, err := interrupted.Copy(ctx); err == nil {
		t.Fatal("the import was not interrupted")
	}
	next := m.through(func(conn grpc.ClientConnInterface) grpc.ClientConnInterface { return conn })
	if results, err := next.Copy(t.Context()); err != nil || results[0].Changes != 0 || results[0].Tuples != 5 {
		t.Errorf("%+v, %v; want 5 tuples that were there already", results, err)
	}
}
