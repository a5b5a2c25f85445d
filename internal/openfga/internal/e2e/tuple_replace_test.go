package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const teamModel = `type user
type team
  relations
    define member: [user, team#member]
type doc
  relations
    define home: [team]
    define viewer: [user, user with level, user:*, team#member]
    define view: viewer
condition level(n: int) { n > 0 }`

func replaceRequest(t testing.TB, storeID string, tuples []string, filters ...*pembav1.TupleFilter) *pembav1.ReplaceTuplesRequest {
	r := &pembav1.ReplaceTuplesRequest{StoreId: storeID, Filters: filters, AllowEmpty: true}
	for _, text := range tuples {
		k := tuple(t, text)
		desired := &pembav1.DesiredTuple{User: k.User, Relation: k.Relation, Object: k.Object}
		if c := k.Condition; c != nil {
			desired.Condition = &pembav1.TupleCondition{Name: c.Name, Context: c.Context}
		}
		r.Tuples = append(r.Tuples, desired)
	}
	return r
}

// teamTupleText is the inverse of tuple, for teamModel.
func teamTupleText(k *fga.TupleKey) string {
	text := k.Object + "#" + k.Relation + "@" + k.User
	if k.Condition != nil {
		text += fmt.Sprintf(`?level{"n":%v}`, k.Condition.Context.AsMap()["n"])
	}
	return text
}

// teamTuples returns up to 100 sorted tuples. headers are pairs of a name and a value.
func (n *node) teamTuples(t testing.TB, storeID string, headers ...string) (texts []string) {
	ctx := metadata.AppendToOutgoingContext(t.Context(), headers...)
	r, err := n.Read(ctx, &fga.ReadRequest{StoreId: storeID, PageSize: wrapperspb.Int32(100)})
	must(t, err)
	for _, found := range r.Tuples {
		texts = append(texts, teamTupleText(found.Key))
	}
	slices.Sort(texts)
	return texts
}

func TestReplaceTuplesWritesTheDifference(t *testing.T) {
	keys := strings.Fields(`team:a#member@user:a team:a#member@team:b#member team:b#member@team:a#member doc:a#home@team:a
		doc:a#viewer@user:a doc:a#viewer@user:b doc:a#viewer@user:* doc:a#viewer@team:a#member doc:b#viewer@user:a doc:b#home@team:b`)
	filters := []struct {
		*pembav1.TupleFilter
		text string // that its matches contain
	}{
		{&pembav1.TupleFilter{Object: new("doc:a")}, "doc:a"},
		{&pembav1.TupleFilter{Object: new("doc:a"), UserType: new("user")}, "doc:a#viewer@user"},
		{&pembav1.TupleFilter{ObjectType: new("doc"), Relation: new("viewer")}, "#viewer"},
		{&pembav1.TupleFilter{User: new("user:a")}, "user:a"},
		{&pembav1.TupleFilter{User: new("user:*")}, "*"},
		{&pembav1.TupleFilter{User: new("team:a")}, "home@team:a"},
		{&pembav1.TupleFilter{User: new("team:a#member")}, "@team:a#member"},
		{&pembav1.TupleFilter{Everywhere: new("team:a")}, "team:a"},
	}
	n := start(t, server.Config{})
	id := n.newStore(t, teamModel)
	other := n.newStore(t, teamModel, keys...)
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	var stored []string
	var token string
	for range 200 {
		a := filters[random.IntN(len(filters))]
		b := filters[random.IntN(len(filters))]
		matches := func(text string) bool { return strings.Contains(text, a.text) || strings.Contains(text, b.text) }
		var desired []string
		for _, key := range keys {
			if level := random.IntN(3); level > 0 && strings.HasSuffix(key, "viewer@user:a") {
				key += fmt.Sprintf(`?level{"n":%d}`, level)
			}
			if matches(key) && random.IntN(3) > 0 {
				desired = append(desired, key)
			}
		}
		r := replaceRequest(t, id, desired, a.TupleFilter, b.TupleFilter)
		r.DryRun = true
		preview, err := n.ReplaceTuples(t.Context(), r)
		must(t, err)
		r.DryRun = false
		r.ExpectedDigest = preview.Plan.Digest
		slices.Reverse(r.Tuples)
		done, err := n.ReplaceTuples(t.Context(), r)
		must(t, err)

		want := append(slices.DeleteFunc(slices.Clone(stored), matches), desired...)
		slices.Sort(want)
		if got := n.teamTuples(t, id); !slices.Equal(got, want) {
			t.Fatalf("%v leaves %s, want %s", r, got, want)
		}
		difference := slices.DeleteFunc(slices.Concat(stored, want), func(text string) bool {
			return slices.Contains(stored, text) && slices.Contains(want, text)
		})
		changes, err := n.ReadChanges(t.Context(), &fga.ReadChangesRequest{StoreId: id, ContinuationToken: token})
		must(t, err)
		if len(changes.Changes) != len(difference) || int(done.Added+2*done.Changed+done.Deleted) != len(difference) {
			t.Fatalf("the difference is %s, but the response is %v, and the changes are %v", difference, done, changes)
		}
		stored = want
		token = changes.ContinuationToken
	}
	if got := n.teamTuples(t, other); len(got) != len(keys) {
		t.Errorf("another store has only %s", got)
	}
}

func TestReplaceTuplesRefusesBeforeWriting(t *testing.T) {
	n := startLimited(t, "", 3, server.Config{})
	id := n.newStore(t, teamModel, "doc:a#viewer@user:a", "doc:a#viewer@user:b", "doc:a#viewer@team:a#member")
	const (
		cy    = `{"object":"doc:a","relation":"viewer","user":"user:cy"`
		ofDoc = `"filters":[{"object":"doc:a"}],`
		empty = `"allow_empty":true,"filters":`
	)
	head := n.replica.Head()
	for _, c := range [][2]string{
		{ofDoc + `"tuples":[]`, "set allow_empty"},
		{ofDoc + `"tuples":[` + cy + `}]`, "exceeds the 3 writes"},
		{ofDoc + `"tuples":[` + cy + `,"condition":{"name":"x"}}]`, "no condition"},
		{ofDoc + `"tuples":[` + cy + `},` + cy + `,"condition":{"name":"level"}}]`, "listed twice"},
		{ofDoc + `"allow_empty":true,"tuple_keys":[` + cy + `}]`, "tuple_keys"},
		{`"filters":[{"object":"doc:b"}],"tuples":[` + cy + `}]`, "matches no filter"},
		{ofDoc + `"tuples":[{"key":` + cy + `}}]`, "send the key"},
		{empty + `[{"object":"doc:a","user":null}]`, "is null"},
		{empty + `[]`, "0 filters"},
		{empty + `[{}]`, "specify object"},
		{empty + `[{"relation":"viewer"}]`, "specify object"},
		{empty + `[{"object":"doc:"}]`, "may be empty"},
		{empty + `[{"user":"user:"}]`, "may be empty"},
		{empty + `[{"user":"team:#member"}]`, "malformed"},
		{empty + `[{"object":"doc:a","user":""}]`, "may be empty"},
		{empty + `[{"object":"doc:a","who":"user:a"}]`, "only known fields"},
		{empty + `[{"object":"doc"}]`, "malformed"},
		{empty + `[{"object":"doc:a","object_type":"doc"}]`, "only one"},
		{empty + `[{"object_type":"doc:a"}]`, "take no id"},
		{empty + `[{"everywhere":"team:a","relation":"viewer"}]`, "cannot be combined"},
		{empty + `[{"everywhere":"taem:a"}]`, "'taem'"},
		{empty + `[{"object":"doc:a","relation":"view"}]`, "'view'"},
		{empty + `[{"user":"team:a#members"}]`, "'members'"},
		{empty + `[{"user":"team:a"}]`, "team:a#member"},
	} {
		n.wantHTTP(t, http.StatusBadRequest, c[1], "/pemba/v1/stores/replace-tuples", `{"store_id":"`+id+`",`+c[0]+`}`)
	}
	n.wantHTTP(t, http.StatusConflict, "PLAN_CHANGED", "/pemba/v1/stores/replace-tuples",
		`{"store_id":"`+id+`",`+ofDoc+`"allow_empty":true,"expected_digest":"00"}`)
	if n.replica.Head() != head {
		t.Errorf("a refused request has written: %s", n.teamTuples(t, id))
	}
}

// Each round begins without matches, where the differences share no tuple.
func TestConcurrentReplacementsDoNotMix(t *testing.T) {
	n := start(t, server.Config{})
	for range 10 {
		id := n.newStore(t, teamModel)
		var lists [8][]string
		var results [len(lists)]*pembav1.ReplaceTuplesResponse
		var errs [len(lists)]error
		var running sync.WaitGroup
		for i := range lists {
			for user := range i % 4 {
				lists[i] = append(lists[i], fmt.Sprintf("doc:a#viewer@user:%d-%d", i, user))
			}
			r := replaceRequest(t, id, lists[i], &pembav1.TupleFilter{Object: new("doc:a")})
			running.Go(func() { results[i], errs[i] = n.ReplaceTuples(t.Context(), r) })
		}
		running.Wait()
		for i, want := range lists {
			must(t, errs[i])
			if got := n.teamTuples(t, id, "pemba-at", results[i].ReplacedAt.Token); !slices.Equal(got, want) {
				t.Fatalf("a replacement leaves %s, want %s", got, want)
			}
		}
	}
}

func TestReplacementNamesRemainingUsersets(t *testing.T) {
	n := start(t, server.Config{})
	const team = "team:a"
	user := &pembav1.TupleFilter{User: new(team)}
	for _, c := range []struct {
		filters []*pembav1.TupleFilter
		remain  bool
	}{
		{[]*pembav1.TupleFilter{user}, true},
		{[]*pembav1.TupleFilter{{Object: new(team)}, user, user}, true},
		{[]*pembav1.TupleFilter{user, {Object: new("doc:a")}}, true},
		{[]*pembav1.TupleFilter{user, {ObjectType: new("doc")}}, false},
		{[]*pembav1.TupleFilter{user, {User: new(team + "#member")}}, false},
		{[]*pembav1.TupleFilter{{User: new(team), Relation: new("home")}}, false},
		{[]*pembav1.TupleFilter{{Everywhere: new(team)}}, false},
	} {
		var want []string
		if c.remain {
			want = []string{team + "#member"}
		}
		for _, key := range []string{"", "key"} {
			id := n.newStore(t, teamModel, "doc:a#home@team:a", "doc:a#viewer@team:a#member", "doc:b#viewer@team:a#member")
			for _, dryRun := range []bool{true, false} {
				r := replaceRequest(t, id, nil, c.filters...)
				r.DryRun = dryRun
				resp, err := n.ReplaceTuples(withKey(t.Context(), key), r)
				if err != nil || !slices.Equal(resp.RemainingUsersets, want) {
					t.Errorf("%v with the key %q: got %v, %v; want %s", r, key, resp, err, want)
				}
			}
		}
	}
}
