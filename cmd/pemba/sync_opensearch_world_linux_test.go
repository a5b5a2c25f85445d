package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/pembatest"
)

// searchWorld is a Pemba server, and indexes of its own in OpenSearch or the stand-in.
type searchWorld struct {
	*testing.T
	pemba  *pembatest.Server
	url    string
	index  string // also the prefix; written as DOCS in requests
	filter string
}

func startSearchStandIn(t *testing.T) string {
	web := httptest.NewServer(newSearchServer())
	t.Cleanup(web.Close)
	return strings.Replace(web.URL, "://", "://app:secret@", 1)
}

// searchSchema returns a schema with an expression for document#view.
func searchSchema(view string) string {
	return `definition user {}
caveat office(inside bool) { inside }
definition group { relation member: user | user with office | group#member }
definition folder {
	relation viewer: user | user:* | group#member
	relation banned: user
	permission view = viewer - banned
}
definition document {
	relation folder: folder
	relation viewer: user | user with office | user:* | group#member
	relation banned: user
	permission view = ` + view + "\n}"
}

func newSearchWorld(t *testing.T, url string) *searchWorld {
	w := &searchWorld{T: t, pemba: pembatest.New(t), url: url, index: "test-" + strings.ToLower(rand.Text()[:8])}
	t.Cleanup(func() { w.request("DELETE /DOCS*", "") })
	// The filter is printed before the schema has wildcards, and must keep working.
	w.pemba.Load("definition user {}\ndefinition document { relation viewer: user\n permission view = viewer }")
	w.filter = w.printFilter()
	w.pemba.Load(searchSchema("(viewer + folder->view) - banned"))
	return w
}

func (w *searchWorld) printFilter(flags ...string) string {
	out := w.sync(0, append([]string{"--print-query", "--max-staleness=0"}, flags...)...)
	return out[strings.Index(out, "{"):]
}

func (w *searchWorld) command(ctx context.Context, out io.Writer, flags []string) int {
	a := &cli.App{Stdout: out, Stderr: out}
	root := newRoot(a)
	if !slices.Contains(flags, "--follow") {
		flags = append(flags, "--follow", "document#view@user")
	}
	root.SetArgs(append([]string{
		"sync", "opensearch", "--endpoint", w.pemba.Address, "--insecure", "--url", w.url,
		"--prefix", w.index, "--index", "document=" + w.index, "--every", "1ms", "--check-every", "0",
	}, flags...))
	return a.Report(root.ExecuteContext(ctx))
}

// sync runs the command to its end, and returns its output.
func (w *searchWorld) sync(wantCode int, flags ...string) string {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), untilTime)
	defer cancel()
	var b background
	if code := w.command(ctx, &b.stderr, flags); code != wantCode || ctx.Err() != nil {
		w.Fatalf("%v: exit code %d, want %d (%v):\n%s", flags, code, wantCode, ctx.Err(), &b.stderr)
	}
	return b.stderr.String()
}

func (w *searchWorld) start(flags ...string) (log fmt.Stringer, stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	var b background
	var running sync.WaitGroup
	running.Go(func() {
		if code := w.command(ctx, &b.stderr, flags); ctx.Err() == nil || w.Failed() {
			w.Errorf("sync ended with exit code %d:\n%s", code, &b.stderr)
		}
	})
	stop = func() { cancel(); running.Wait() }
	w.Cleanup(stop)
	return &b.stderr, stop
}

func (w *searchWorld) logs(log fmt.Stringer, text string) {
	w.Helper()
	testenv.Eventually(w, "sync logs "+text, func() bool { return strings.Contains(log.String(), text) })
}

func (w *searchWorld) contains(output, text string) {
	w.Helper()
	if !strings.Contains(output, text) {
		w.Errorf("the output lacks %q:\n%s", text, output)
	}
}

// write commits one transaction. A leading - deletes a relationship, and a trailing ? adds a caveat.
func (w *searchWorld) write(lines ...string) {
	w.Helper()
	request := &v1.WriteRelationshipsRequest{}
	for _, line := range lines {
		p := append(strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune("-:#@?", r) }), "")
		u := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: &v1.Relationship{
			Resource: &v1.ObjectReference{ObjectType: p[0], ObjectId: p[1]}, Relation: p[2],
			Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: p[3], ObjectId: p[4]}, OptionalRelation: p[5]},
		}}
		if line[0] == '-' {
			u.Operation = v1.RelationshipUpdate_OPERATION_DELETE
		} else if strings.HasSuffix(line, "?") {
			u.Relationship.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: "office"}
		}
		request.Updates = append(request.Updates, u)
	}
	if _, err := w.pemba.Client().WriteRelationships(w.Context(), request); err != nil {
		w.Fatal(err)
	}
}

// request sends a call such as "GET /DOCS/_doc/1" to OpenSearch.
func (w *searchWorld) request(call, body string) (status int, response object) {
	method, path, _ := strings.Cut(call, " ")
	r, err := http.NewRequest(method, w.url+strings.ReplaceAll(path, "DOCS", w.index), strings.NewReader(strings.ReplaceAll(body, `"DOCS`, `"`+w.index)))
	if err == nil {
		r.Header.Set("Content-Type", "application/json")
		var resp *http.Response
		if resp, err = http.DefaultClient.Do(r); err == nil {
			status, err = resp.StatusCode, errors.Join(json.NewDecoder(resp.Body).Decode(&response), resp.Body.Close())
		}
	}
	if err != nil {
		w.Errorf("%s: %v", call, err)
	}
	return status, response
}

func (w *searchWorld) do(call, body string) object {
	w.Helper()
	status, response := w.request(call, body)
	if status >= http.StatusMultipleChoices {
		w.Errorf("%s: %v", call, response)
	}
	return response
}

// found searches as a user, without a refresh.
func (w *searchWorld) found(user string) (ids []string) {
	hits, _ := w.do("POST /DOCS/_search", `{"size":5000,"query":`+strings.ReplaceAll(w.filter, "user:ID", "user:"+user)+"}")["hits"].(object)
	list, _ := hits["hits"].([]any)
	for _, hit := range list {
		ids = append(ids, hit.(object)["_id"].(string))
	}
	slices.Sort(ids)
	return ids
}

func (w *searchWorld) finds(user string, want ...string) {
	w.Helper()
	if got := w.found(user); !slices.Equal(got, want) {
		w.Fatalf("%.20s finds %v, want %v", user, got, want)
	}
}

func (w *searchWorld) soonFinds(user string, want ...string) {
	w.Helper()
	testenv.Eventually(w, fmt.Sprint(user, " finds ", want), func() bool { return slices.Equal(w.found(user), want) })
}

// epoch returns what readers compare before and after a search.
func (w *searchWorld) epoch() string {
	_, doc := w.request("GET /DOCS-subjects/_doc/position", "")
	source, _ := doc["_source"].(object)
	kept, _ := source["kept"].(object)
	epoch, _ := kept["epoch"].(string)
	return epoch
}
