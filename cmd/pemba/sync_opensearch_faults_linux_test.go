package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

type searchFault string

const (
	searchKilled    searchFault = "killed"    // nothing arrives any more, and a new process starts
	searchUnheard   searchFault = "unheard"   // steps are applied, but reported as failed
	searchThrottled searchFault = "throttled" // 429
	searchPartial   searchFault = "partial"   // a failure inside a 200
	searchRejected  searchFault = "rejected"  // one document refuses writes
)

const searchUsers = 4 // the last one is in no relationship

// searchGate is a proxy that splits sync's work into steps: a request, or one item of a bulk
// request. It fails a chosen step, and searches as every user after each write and refresh.
type searchGate struct {
	*searchWorld
	revisions pembav1.RevisionServiceClient
	source    *rand.Rand
	present   map[string]bool // relationships

	mu        sync.Mutex
	rand      *rand.Rand
	truth     map[uint64]map[string]bool // "user document" pairs, by revision from stored on
	head      uint64
	stored    uint64 // the revision that the copy claims
	fault     searchFault
	countdown int // steps until the fault
	lasts     int // steps that it lasts, if it is transient
	victim    string
	skipped   bool // a victim's grant may be missing, until the next exact state
	states    int

	entries   map[string][]string // as last written, by index, ID and field
	revokedIn map[string]string   // the epoch of the last revocation in documents, subjects and the wildcard
}

func (g *searchGate) locked(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

func (g *searchGate) wait(what string, holds func() bool) {
	g.Helper()
	testenv.Eventually(g, what, func() (ok bool) {
		g.locked(func() { ok = holds() || g.Failed() })
		return ok
	})
}

// check demands that users find what all revisions since the stored one allow, only what one of
// them allows and, when a position has just been stored, exactly what that revision allows.
func (g *searchGate) check(after string, exact bool) {
	g.states++
	found := map[string]bool{}
	for u := range searchUsers {
		for _, id := range g.found(fmt.Sprint("u", u)) {
			pair := fmt.Sprint("u", u, " ", id)
			found[pair] = true
			if !slices.ContainsFunc(slices.Collect(maps.Values(g.truth)), func(allowed map[string]bool) bool { return allowed[pair] }) {
				g.Errorf("after %s: %s is found, which no revision from %d to %d allows", after, pair, g.stored, g.head)
			}
		}
	}
	g.skipped = g.skipped && !exact
	for pair := range g.truth[g.stored] {
		revoked := slices.ContainsFunc(slices.Collect(maps.Values(g.truth)), func(allowed map[string]bool) bool { return !allowed[pair] })
		if !found[pair] && !revoked && !g.skipped {
			g.Errorf("after %s: %s is not found, which all revisions from %d to %d allow", after, pair, g.stored, g.head)
		}
	}
	if exact && !maps.Equal(found, g.truth[g.stored]) {
		g.Errorf("revision %d is stored with %v, want %v; relationships: %v", g.stored, found, g.truth[g.stored], g.present)
	}
}

// checkEpoch demands that within one epoch no grant follows a revocation that a search reads separately.
func (g *searchGate) checkEpoch(action, body string) {
	var u struct {
		Update  object
		Doc     map[string][]string
		Created bool `json:"doc_as_upsert"`
	}
	if err := errors.Join(json.Unmarshal([]byte(action), &u), json.Unmarshal([]byte(body), &u)); err != nil {
		g.Error(err)
	}
	if g.entries == nil {
		g.entries = map[string][]string{}
		g.revokedIn = map[string]string{}
	}
	part := "documents"
	if u.Update["_id"] == "user:*" {
		part = "the wildcard"
	} else if u.Update["_index"] == g.index+"-subjects" {
		part = "subjects"
	}
	epoch := g.epoch()
	exceeds := func(a, b []string) bool {
		return slices.ContainsFunc(a, func(name string) bool { return !slices.Contains(b, name) })
	}
	for field, names := range u.Doc {
		key := fmt.Sprint(u.Update["_index"], " ", u.Update["_id"], " ", field)
		grants, revokes := exceeds(names, g.entries[key]), exceeds(g.entries[key], names)
		if strings.HasSuffix(field, "_not") {
			grants, revokes = revokes, grants
		}
		g.entries[key] = names
		for other, revoked := range g.revokedIn {
			if grants && other != part && revoked == epoch {
				g.Errorf("%s: a grant follows a revocation in %s in epoch %q", key, other, epoch)
			}
		}
		if revokes && (!u.Created || part != "documents") {
			g.revokedIn[part] = epoch
		}
	}
}

// step returns the fault of the next step, if it has one.
func (g *searchGate) step() searchFault {
	if g.countdown--; g.countdown >= 0 || g.countdown < -g.lasts && g.fault != searchKilled && g.fault != searchRejected {
		return ""
	}
	return g.fault
}

func (g *searchGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	g.locked(func() {
		status, response := g.respond(r.Method+" "+r.URL.RequestURI(), string(body))
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(response) // the caller may be gone
	})
}

func (g *searchGate) respond(call, body string) (int, object) {
	fault := g.step()
	switch {
	case fault == searchKilled:
		return http.StatusBadGateway, nil
	case fault == searchThrottled:
		return http.StatusTooManyRequests, object{"error": object{"type": "circuit_breaking_exception"}}
	case strings.Contains(call, "/_bulk"):
		return http.StatusOK, g.bulk(call, body)
	case fault == searchPartial && strings.Contains(call, "/_refresh"):
		return http.StatusOK, object{"_shards": object{"total": 2, "successful": 1, "failed": 1}}
	}
	status, response := g.request(call, body)
	var position struct{ Kept struct{ Revision uint64 } }
	if status < http.StatusMultipleChoices && json.Unmarshal([]byte(body), &position) == nil && position.Kept.Revision > g.stored {
		g.stored = position.Kept.Revision
		maps.DeleteFunc(g.truth, func(revision uint64, _ map[string]bool) bool { return revision < g.stored })
		g.check(call, g.victim == "") // a rejected grant may be missing
	} else if strings.Contains(call, g.index+"/_refresh") {
		g.check(call, false)
	}
	docs, _ := response["docs"].([]any)
	switch {
	case fault == searchUnheard:
		return http.StatusGatewayTimeout, nil
	case fault != searchPartial:
	case len(docs) > 0:
		docs[g.rand.IntN(len(docs))] = object{"error": object{"type": "no_shard_available_action_exception"}}
	case response["hits"] != nil && g.rand.IntN(2) == 0:
		response["hits"], response["timed_out"] = object{}, true
	case response["hits"] != nil: // OpenSearch does not count an unassigned shard as failed
		response["hits"], response["_shards"] = object{}, object{"total": 2, "successful": 1, "failed": 0}
	case response["indices"] != nil:
		response["indices"] = object{}
	}
	return status, response
}

// bulk applies the items in any order, as shards do.
func (g *searchGate) bulk(call, body string) object {
	updates := slices.Collect(slices.Chunk(slices.Collect(strings.Lines(body)), 2))
	items := make([]any, len(updates))
	statuses := map[searchFault]int{searchKilled: 503, searchUnheard: 503, searchPartial: 503, searchThrottled: 429, searchRejected: 403}
	for _, i := range g.rand.Perm(len(updates)) {
		fault := g.step()
		if id, _, _ := strings.Cut(updates[i][0], ","); fault == searchRejected && g.victim == "" {
			g.victim = id
			g.skipped = true
		} else if fault == searchRejected && g.victim != id {
			fault = ""
		}
		if fault == "" || fault == searchUnheard {
			update := strings.Join(updates[i], "")
			items[i] = g.do(call, update)["items"].([]any)[0]
			g.checkEpoch(updates[i][0], updates[i][1])
			if g.rand.IntN(3) == 0 { // a periodic refresh can come at any time, or not at all
				g.check(update, false)
				g.do("POST /DOCS/_refresh", "")
			}
			g.check(update, false)
		}
		if fault != "" {
			items[i] = object{"update": object{"status": statuses[fault], "error": object{"type": fault}}}
		}
	}
	return object{"items": items}
}

// record stores what the server allows at its newest revision.
func (g *searchGate) record() {
	head, err := g.revisions.ResolveRevision(g.Context(), &pembav1.ResolveRevisionRequest{})
	if err != nil {
		g.Fatal(err)
	}
	g.head = head.GetRevision()
	g.truth[g.head] = map[string]bool{}
	for u := range searchUsers {
		user := &v1.ObjectReference{ObjectType: "user", ObjectId: fmt.Sprint("u", u)}
		stream, err := g.pemba.Client().LookupResources(g.Context(), &v1.LookupResourcesRequest{
			Consistency: cli.ConsistencyAt(""), ResourceObjectType: "document", Permission: "view", Subject: &v1.SubjectReference{Object: user},
		})
		for err == nil {
			var r *v1.LookupResourcesResponse
			if r, err = stream.Recv(); r.GetPermissionship() == v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION {
				g.truth[g.head][user.GetObjectId()+" "+r.GetResourceObjectId()] = true
			}
		}
		if !errors.Is(err, io.EOF) {
			g.Fatal(err)
		}
	}
}

// pick chooses relationships to toggle. It prefers existing ones, so that access stays sparse.
func (g *searchGate) pick() (picked []string) {
	r := g.source
	for _, line := range slices.Sorted(maps.Keys(g.present)) {
		if g.present[line] && r.IntN(3) == 0 {
			picked = append(picked, line)
		}
	}
	forms := strings.Fields(`G#member@U G#member@U G#member@group:g0#member D#viewer@G#member D#viewer@G#member D#viewer@U D#viewer@user:*
		D#banned@U D#folder@F D#folder@F F#viewer@user:* F#viewer@G#member F#banned@U`)
	for range 7 {
		d := r.IntN(6)
		picked = append(picked, strings.NewReplacer("D", fmt.Sprint("document:d", d), "F", fmt.Sprint("folder:f", d%2),
			"G", fmt.Sprint("group:g", r.IntN(3)), "U", fmt.Sprint("user:u", r.IntN(searchUsers-1))).Replace(forms[r.IntN(len(forms))]))
	}
	slices.Sort(picked)
	return slices.Compact(picked)
}

func (g *searchGate) toggle(relationships []string) {
	var lines []string
	for _, line := range relationships {
		if g.present[line] = !g.present[line]; !g.present[line] {
			line = "-" + line
		} else if strings.Contains(line, "er@user:u") && g.source.IntN(5) == 0 {
			line += "?"
		}
		lines = append(lines, line)
	}
	g.write(lines...)
	g.record()
}

// launch starts sync behind the gate.
func (g *searchGate) launch() (stop func()) {
	web := httptest.NewServer(g)
	g.Cleanup(web.Close)
	_, end := g.start("--url", web.URL)
	return func() { end(); web.Close() }
}

// searchUnderFaults fails every stride-th step, first of a change and then of a rebuild,
// until the work ends before the fault is reached.
func searchUnderFaults(w *searchWorld, stride int, faults ...searchFault) {
	conn, err := grpc.NewClient(w.pemba.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		w.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	seed := testenv.Seed(w)
	g := &searchGate{
		searchWorld: w, revisions: pembav1.NewRevisionServiceClient(conn), present: map[string]bool{}, truth: map[uint64]map[string]bool{},
		source: rand.New(rand.NewPCG(seed, uint64(faults[0][0]))), rand: rand.New(rand.NewPCG(seed, 0)),
	}
	g.pemba.Load(searchSchema("((viewer - folder->banned) + folder->view) - banned"))
	g.toggle(g.pick())
	stop := g.launch()
	round := 0
	g.wait("the rows are loaded", func() bool { return g.stored == g.head })
	for _, rebuild := range []bool{false, true} {
		for step, unreached := 0, 0; unreached < 3 && !w.Failed(); step, round = step+stride, round+1 {
			fault, picked := faults[round%len(faults)], g.pick()
			g.locked(func() {
				g.fault, g.countdown, g.lasts = fault, step, 1+3*g.source.IntN(2)
				if rebuild {
					g.pemba.Load(searchSchema(randomView(g.source, 1+round%3)))
					g.record()
				}
				g.toggle(picked)
			})
			g.wait("the fault occurs", func() bool { return g.countdown < 0 || g.stored == g.head })
			g.locked(func() {
				if g.countdown >= 0 {
					unreached++
				}
				g.toggle(picked[:1+g.source.IntN(len(picked))]) // these cancel out in a resumed watch
			})
			if fault == searchRejected {
				g.wait("sync works around the document", func() bool { return g.countdown < -40 || g.stored == g.head })
			}
			if fault == searchKilled || fault == searchRejected {
				stop()
				g.locked(func() { g.fault, g.victim = "", "" })
				g.toggle(g.pick())
				stop = g.launch()
			}
			g.wait(fmt.Sprintf("sync recovers from step %d, %s", step, fault), func() bool { return g.stored == g.head })
		}
	}
	stop()
	w.sync(0, "--verify")
	w.Logf("%d rounds, %d states", round, g.states)
}

// randomView returns an expression for searchSchema. Restrictions by an arrow give derived sets.
func randomView(r *rand.Rand, depth int) string {
	if depth == 0 {
		return []string{"viewer", "viewer", "folder->view", "folder->view", "folder->banned", "banned"}[r.IntN(6)]
	}
	return fmt.Sprintf("(%s %c %s)", randomView(r, depth-1), "++-&"[r.IntN(4)], randomView(r, r.IntN(depth)))
}

func allSearchFaults() []searchFault {
	return []searchFault{searchKilled, searchUnheard, searchThrottled, searchPartial, searchRejected}
}

func (w *searchWorld) plainDocuments() {
	w.do("PUT /DOCS", `{"settings":{"refresh_interval":-1}}`)
	for d := range 6 {
		w.do(fmt.Sprint("PUT /DOCS/_doc/d", d), `{"title":"Plan"}`)
	}
}

// TestOpenSearchKills is the part of TestOpenSearchFaults that waits for no reconnection.
func TestOpenSearchKills(t *testing.T) {
	t.Parallel()
	w := newSearchWorld(t, startSearchStandIn(t))
	w.plainDocuments()
	searchUnderFaults(w, 5, searchKilled)
}

func TestOpenSearchFaults(t *testing.T) {
	testenv.Long(t, "waits for sync to reconnect after each fault")
	t.Parallel()
	var all sync.WaitGroup // the subtests mostly wait, so they need no core each
	for _, fault := range allSearchFaults() {
		all.Go(func() {
			t.Run(string(fault), func(t *testing.T) {
				w := newSearchWorld(t, startSearchStandIn(t))
				w.plainDocuments()
				searchUnderFaults(w, 1, fault)
			})
		})
	}
	all.Wait()
}
