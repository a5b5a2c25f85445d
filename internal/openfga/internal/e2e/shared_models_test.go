package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// tenant is a store, and the tuples that it should have.
type tenant struct {
	id     string
	tuples map[string]*fga.TupleKey
}

// tenants have the same model and the same ids, but different tuples.
type tenants struct {
	model string
	all   []*tenant
}

func drawTenants(t *testing.T, n *node, r *rand.Rand) *tenants {
	s := &script{node: n, t: t}
	s.run("store")
	w := &tenants{model: drawModel(r)}
	for s.run("model "+w.model) != "ok" {
		w.model = drawModel(r)
	}
	for range 3 {
		one := &tenant{n.newStore(t, w.model), map[string]*fga.TupleKey{}}
		one.change(t, n, r, 25)
		w.all = append(w.all, one)
	}
	return w
}

func (one *tenant) change(t *testing.T, n *node, r *rand.Rand, count int) {
	var changes []string
	for range count {
		line := drawTuple(r)
		key := fgamodel.KeyText(tuple(t, line))
		if one.tuples[key] != nil {
			delete(one.tuples, key)
			line = "-" + key
		} else {
			one.tuples[key] = tuple(t, line)
		}
		changes = append(changes, line)
	}
	n.load(t, one.id, changes...)
}

// reference returns the reference for a store with contextual tuples.
func (w *tenants) reference(t *testing.T, one *tenant, given string, contextual ...string) *reference {
	f := &reference{node: parseModel(t, w.model).GetTypeDefinitions()[1], tuples: maps.Clone(one.tuples), given: given}
	for _, line := range contextual {
		f.tuples[fgamodel.KeyText(tuple(t, line))] = tuple(t, line)
	}
	return f
}

// drawContextual returns up to two tuples without conditions, which replace stored ones.
func (w *tenants) drawContextual(t *testing.T, r *rand.Rand) (lines []string) {
	f := w.reference(t, w.all[0], "{}")
	for range 6 {
		k := tuple(t, drawTuple(r))
		if len(lines) < 2 && k.GetCondition() == nil && f.allows(k) && k.GetUser() != k.GetObject()+"#"+k.GetRelation() {
			lines = append(lines, fgamodel.KeyText(k))
		}
	}
	return lines
}

// compare asks every store the same questions at one revision. It does so three times, because a
// result is cached when it is repeated.
func (w *tenants) compare(t *testing.T, n *node, r *rand.Rand) {
	t.Helper()
	user := pick(r, users...)
	given := pick(r, "{}", "{}", `{"x":true}`)
	for _, contextual := range [][]string{nil, nil, nil, w.drawContextual(t, r)} {
		extra := " " + given
		for _, line := range contextual {
			extra += " +" + line
		}
		for _, one := range w.all {
			s := &script{node: n, t: t, store: one.id}
			if fault := w.reference(t, one, given, contextual...).compare(s, user, extra, map[string]int{}); fault != "" {
				t.Fatalf("%s with%s: %s\n%s\n%s", user, extra, fault, w.model, s.run("read"))
			}
		}
	}
	for _, one := range w.all {
		w.compareBatch(t, n, r, one)
	}
}

// compareBatch mixes a few users, contexts and sets of contextual tuples.
func (w *tenants) compareBatch(t *testing.T, n *node, r *rand.Rand, one *tenant) {
	t.Helper()
	settings := [][]string{nil, w.drawContextual(t, r), w.drawContextual(t, r)}
	askers := []string{pick(r, users...), pick(r, users...)}
	batch := &fga.BatchCheckRequest{StoreId: one.id}
	var want []bool
	for i := range 30 {
		contextual := settings[r.IntN(len(settings))]
		user := pick(r, askers...)
		given := pick(r, `{"x":true}`, `{"x":true}`, `{"x":false}`)
		set := pick(r, nodes...) + "#" + pick(r, relations...)
		item := &fga.BatchCheckItem{CorrelationId: strconv.Itoa(i), TupleKey: checkKey(t, set+"@"+user), Context: values(t, given), ContextualTuples: &fga.ContextualTupleKeys{}}
		for _, line := range contextual {
			item.ContextualTuples.TupleKeys = append(item.ContextualTuples.TupleKeys, tuple(t, line))
		}
		batch.Checks = append(batch.Checks, item)
		sure, _ := w.reference(t, one, given, contextual...).bounds(user)
		want = append(want, sure[set])
	}
	resp, err := n.BatchCheck(t.Context(), batch)
	must(t, err)
	for i, item := range batch.Checks {
		if got := resp.GetResult()[item.CorrelationId]; got.GetError() != nil || got.GetAllowed() != want[i] {
			t.Fatalf("%v in a batch: %v, want %t\n%s", item, got, want[i], w.model)
		}
	}
}

// compareOtherCalls asks about the stores as they were at a revision.
func (w *tenants) compareOtherCalls(t *testing.T, n *node, at string) {
	t.Helper()
	const given = `{"x":true}`
	past := metadata.AppendToOutgoingContext(t.Context(), "pemba-at", at)
	for _, relation := range relations {
		for _, one := range w.all {
			f := w.reference(t, one, given)
			sure, _ := f.bounds("user:jo")
			want := sure["node:1#"+relation]
			checked, err := n.Check(past, &fga.CheckRequest{StoreId: one.id, TupleKey: checkKey(t, "node:1#"+relation+"@user:jo"), Context: values(t, given)})
			must(t, err)
			_, evaluated := n.request(t, "POST", "/stores/"+one.id+"/access/v1/evaluation",
				`{"subject":{"type":"user","id":"jo"},"action":{"name":"`+relation+`"},"resource":{"type":"node","id":"1"},"context":`+given+`}`,
				"Content-Type", "application/json", "Pemba-At", at)
			explained, err := n.ExplainCheck(t.Context(), &pembav1.ExplainCheckRequest{
				StoreId: one.id, Object: "node:1", Relation: relation, User: "user:jo", Context: values(t, given), Remedies: 2, At: at,
			})
			must(t, err)
			explainedYes := strings.HasSuffix(explained.GetPermissionship().String(), "HAS_PERMISSION")
			if checked.GetAllowed() != want || strings.Contains(evaluated, `"decision":true`) != want || explainedYes != want {
				t.Fatalf("node:1#%s at %s: %v, %s and %v, want %t\n%s", relation, at, checked, evaluated, explained, want, w.model)
			}
			if strings.Contains(explained.String(), "~") {
				t.Fatalf("an explanation has a prefix: %v", explained)
			}
		}
	}
	for _, one := range w.all {
		_, tree := n.request(t, "POST", "/stores/"+one.id+"/expand", `{"tuple_key":{"object":"node:1","relation":"up"}}`, "Pemba-At", at)
		for _, parent := range nodes {
			k := one.tuples["node:1#up@"+parent]
			if want := k != nil && w.reference(t, one, given).allows(k); strings.Contains(tree, `"`+parent+`"`) != want {
				t.Fatalf("the parents of node:1 are %s; is %s one: %t", tree, parent, want)
			}
		}
	}
}

// TestStoresShareNoAnswers interleaves the calls on stores with one model, and compares each with the
// reference, also after a restart and a restore.
func TestStoresShareNoAnswers(t *testing.T) {
	r := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	dir := t.TempDir()
	var all []*tenants
	t.Run("new", func(t *testing.T) {
		n := startIn(t, dir, server.Config{})
		for range testenv.Size(5, 40) {
			w := drawTenants(t, n, r)
			all = append(all, w)
			w.compare(t, n, r)
			at := fmt.Sprint(n.replica.Head())
			past := &tenants{model: w.model}
			for _, one := range w.all {
				past.all = append(past.all, &tenant{one.id, maps.Clone(one.tuples)})
				one.change(t, n, r, 6)
			}
			w.compare(t, n, r)
			w.compareOtherCalls(t, n, fmt.Sprint(n.replica.Head()))
			past.compareOtherCalls(t, n, at)
		}
		if n.replica.StoreStats().Cache.Answers.Hits == 0 {
			t.Error("no answer came from the cache")
		}
	})
	restarted := startIn(t, dir, server.Config{})
	restored := start(t, server.Config{})
	restore(t, restarted, restored)
	for _, w := range all[:min(len(all), 3)] {
		w.compare(t, restarted, r)
		w.compare(t, restored, r)
	}
}

func (n *node) metric(t *testing.T, name string) float64 {
	t.Helper()
	scrape := httptest.NewRecorder()
	n.metrics.ServeHTTP(scrape, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	match := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindStringSubmatch(scrape.Body.String())
	if match == nil {
		t.Fatalf("there is no metric %s", name)
	}
	value, err := strconv.ParseFloat(match[1], 64)
	must(t, err)
	return value
}

func TestEqualModelsAreCompiledOnce(t *testing.T) {
	n := start(t, server.Config{})
	const key = `{"object":"page:1","relation":"reader","user":"user:jo"}`
	for range 5 {
		id := n.newStore(t, pages)
		path := "/stores/" + id
		n.wantHTTP(t, 200, "", path+"/write", `{"writes":{"tuple_keys":[`+key+`]}}`)
		at := fmt.Sprint(n.replica.Head())
		n.wantHTTP(t, 200, "true", path+"/check", checkBody)
		for _, call := range [][]string{
			{path + "/write", `{"deletes":{"tuple_keys":[` + key + `],"on_missing":"ignore"}}`, "Idempotency-Key", id},
			{path + "/check", checkBody, "Pemba-At", at},
			{path + "/access/v1/evaluation", `{"subject":{"type":"user","id":"jo"},"action":{"name":"reader"},"resource":{"type":"page","id":"1"}}`, "Content-Type", "application/json"},
		} {
			if resp, text := n.request(t, "POST", call[0], call[1], call[2:]...); resp.StatusCode != http.StatusOK {
				t.Errorf("%v: %s", call, text)
			}
		}
		_, err := n.DeleteTuples(t.Context(), &pembav1.DeleteTuplesRequest{StoreId: id, User: "user:jo"})
		must(t, err)
	}
	n.newStore(t, pages+"\ncondition other(y: bool) {\n  y\n}")
	compilations := n.metric(t, "pemba_openfga_model_compilations_total")
	models := n.metric(t, "pemba_openfga_model_cache_models")
	if compilations != 2 || models != 2 || n.metric(t, "pemba_openfga_model_cache_bytes") == 0 {
		t.Errorf("%v compilations of %v models, want 2 of 2", compilations, models)
	}
}

func TestCursorBelongsToItsStore(t *testing.T) {
	n := start(t, server.Config{})
	one := n.newStore(t, pages, manyPages(5)...)
	other := n.newStore(t, pages, manyPages(5)...)
	const body = `{"type":"page","relation":"reader","user":"user:jo"}`
	first, _ := n.request(t, "POST", "/stores/"+one+"/list-objects", body, "Pemba-Limit", "2")
	for id, want := range map[string]int{one: 200, other: 400} {
		resp, text := n.request(t, "POST", "/stores/"+id+"/list-objects", body, "Pemba-Limit", "2", "Pemba-Next", first.Header.Get("Pemba-Next"))
		if resp.StatusCode != want {
			t.Errorf("%d %s, want %d", resp.StatusCode, text, want)
		}
	}
}

func TestDecisionsNameTheirStore(t *testing.T) {
	var written bytes.Buffer
	log, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(&written), Sample: 1, Paths: true})
	must(t, err)
	n := start(t, server.Config{Decisions: log})
	var want []string
	for _, granting := range []string{"page:1#reader@user:jo", "page:1#reader@user:*"} {
		id := n.newStore(t, "type user\ntype page\n relations\n  define reader: [user, user:*]", granting)
		resp, _ := n.request(t, "POST", "/stores/"+id+"/check", checkBody)
		want = append(want, fmt.Sprint(id, resp.Header.Get("Openfga-Authorization-Model-Id"), "page:1", []string{granting}))
	}
	must(t, log.Close())
	var got []string
	for text := range strings.Lines(written.String()) {
		var line struct {
			Store, Model, Resource string
			Path                   []string
		}
		must(t, json.Unmarshal([]byte(text), &line))
		got = append(got, fmt.Sprint(line.Store, line.Model, line.Resource, line.Path))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBatchTellsConditionsApart(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, "type user\ntype page\n relations\n  define reader: [user, user with on, user with off]\n"+
		"condition on(x: bool) {\n  x\n}\ncondition off(x: bool) {\n  !x\n}")
	conditions := []string{"", `?on{"x":false}`, `?on{"x":true}`, `?off{"x":true}`, "", "?undefined"}
	batch := &fga.BatchCheckRequest{StoreId: id}
	for i, condition := range conditions {
		batch.Checks = append(batch.Checks, &fga.BatchCheckItem{
			CorrelationId: strconv.Itoa(i), TupleKey: checkKey(t, "page:1#reader@user:jo"),
			ContextualTuples: &fga.ContextualTupleKeys{TupleKeys: []*fga.TupleKey{tuple(t, "page:1#reader@user:jo"+condition)}},
		})
	}
	resp, err := n.BatchCheck(t.Context(), batch)
	must(t, err)
	for i, condition := range conditions {
		got := resp.GetResult()[strconv.Itoa(i)]
		if got.GetAllowed() != (i%2 == 0) || (got.GetError() != nil) != (condition == "?undefined") {
			t.Errorf("with %q: %v", condition, got)
		}
	}
}
