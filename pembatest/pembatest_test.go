package pembatest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/pembatest"
)

const schema = `
definition user {}

definition document {
	relation viewer: user
	permission view = viewer
}`

// mayView asks as the code under test would.
func mayView(ctx context.Context, client v1.PermissionsServiceClient, user, document string) (bool, error) {
	answer, err := client.CheckPermission(ctx, &v1.CheckPermissionRequest{
		Consistency: &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}},
		Resource:    &v1.ObjectReference{ObjectType: "document", ObjectId: document}, Permission: "view",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: user}},
	})
	return answer.GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION, err
}

func TestServer(t *testing.T) {
	pemba := pembatest.New(t)
	pemba.Load(schema, "document:plan#viewer@user:ana")
	pemba.Load("", "document:plan#viewer@user:ana", "document:plan#viewer@user:bo") // to what is there
	for user, want := range map[string]bool{"ana": true, "bo": true, "eve": false} {
		if got, err := mayView(t.Context(), pemba.Client(), user, "plan"); err != nil || got != want {
			t.Errorf("%s: %t, %v; want %t", user, got, err, want)
		}
	}
}

// TestApart has two servers at the same time, which know nothing of each other.
func TestApart(t *testing.T) {
	one, other := pembatest.New(t), pembatest.New(t)
	one.Load(schema, "document:plan#viewer@user:ana")
	other.Load(schema)
	if got, err := mayView(t.Context(), other.Client(), "ana", "plan"); err != nil || got {
		t.Errorf("the other server: %t, %v", got, err)
	}
}

func TestHTTP(t *testing.T) {
	pemba := pembatest.New(t)
	pemba.Load(schema, "document:plan#viewer@user:ana")
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, pemba.URL+"/access/v1/evaluation",
		strings.NewReader(`{"subject":{"type":"user","id":"ana"},"action":{"name":"view"},"resource":{"type":"document","id":"plan"}}`))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	if err := response.Body.Close(); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(body), `"decision":true`) {
		t.Errorf("%s: %s", response.Status, body)
	}
}

// TestWrongInput has the server's helper fail its test, and say what is wrong.
func TestWrongInput(t *testing.T) {
	for name, c := range map[string]struct {
		schema, relationship, want string
	}{
		"schema":       {"definition document { relation viewer: nobody }", "", "nobody"},
		"property":     {"definition user {}\ndefinition page {\nrelation reader: user:*\n// property closed = private(reader)\n}", "", "property closed is refuted"},
		"relationship": {schema, "document:plan viewer user:ana", "document:plan viewer"},
		"type":         {schema, "document:plan#viewer@group:staff", "group"},
	} {
		t.Run(name, func(t *testing.T) {
			seen := &failing{TB: t}
			done := make(chan struct{})
			go func() { // Fatalf ends the goroutine
				defer close(done)
				pembatest.New(seen).Load(c.schema, c.relationship)
			}()
			<-done
			if !strings.Contains(seen.text, c.want) {
				t.Errorf("it says %q, which should name %q", seen.text, c.want)
			}
		})
	}
}

// failing is a test that is expected to fail.
type failing struct {
	testing.TB
	text string
}

func (f *failing) Fatalf(format string, args ...any) {
	f.text = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// BenchmarkNew measures what a test pays for a server with a schema and a relationship.
func BenchmarkNew(b *testing.B) {
	for b.Loop() {
		one := &ending{TB: b}
		pembatest.New(one).Load(schema, "document:plan#viewer@user:ana")
		one.end()
	}
}

// ending is a test that ends when it is told to.
type ending struct {
	testing.TB
	cleanups []func()
}

func (e *ending) Cleanup(f func()) { e.cleanups = append(e.cleanups, f) }

func (e *ending) end() {
	for _, f := range slices.Backward(e.cleanups) {
		f()
	}
}

func ExampleNew() {
	_ = func(t *testing.T) {
		pemba := pembatest.New(t)
		pemba.Load(schema, "document:plan#viewer@user:ana")

		// The code under test gets the client, or pemba.Address to connect by itself.
		if may, err := mayView(t.Context(), pemba.Client(), "ana", "plan"); err != nil || !may {
			t.Errorf("ana: %t, %v", may, err)
		}
	}
}
