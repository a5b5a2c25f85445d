package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func withKey(ctx context.Context, key string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "idempotency-key", key)
}

func writeRequest(t testing.TB, storeID string, tuples ...string) *fga.WriteRequest {
	r := &fga.WriteRequest{StoreId: storeID, Writes: &fga.WriteRequestWrites{}}
	for _, text := range tuples {
		r.Writes.TupleKeys = append(r.Writes.TupleKeys, tuple(t, text))
	}
	return r
}

// drawKeyedCall returns a Write or a replacement. It sends its tuples in a new order each time, and
// returns the token and the response, or "refused".
func (n *node) drawKeyedCall(t *testing.T, random *rand.Rand, storeID, key string) func() string {
	var tuples []string
	for _, user := range random.Perm(4)[:1+random.IntN(3)] {
		tuples = append(tuples, fmt.Sprint("doc:a#viewer@user:", user, pick(random, "", "", `?level{"n":1}`)))
	}
	kind := pick(random, "write", "delete", "replace", "replace", "leave")
	onConflict := pick(random, "error", "ignore")
	return func() string {
		ctx := withKey(t.Context(), key)
		random.Shuffle(len(tuples), func(i, j int) { tuples[i], tuples[j] = tuples[j], tuples[i] })
		var header metadata.MD
		var resp proto.Message
		var err error
		switch kind {
		case "write":
			r := writeRequest(t, storeID, tuples...)
			r.Writes.OnDuplicate = onConflict
			resp, err = n.Write(ctx, r, grpc.Header(&header))
		case "delete":
			deletes := &fga.WriteRequestDeletes{OnMissing: onConflict}
			for _, text := range tuples {
				k := tuple(t, text)
				deletes.TupleKeys = append(deletes.TupleKeys, &fga.TupleKeyWithoutCondition{Object: k.Object, Relation: k.Relation, User: k.User})
			}
			resp, err = n.Write(ctx, &fga.WriteRequest{StoreId: storeID, Deletes: deletes}, grpc.Header(&header))
		case "replace":
			r := replaceRequest(t, storeID, slices.Concat(tuples, tuples), &pembav1.TupleFilter{Object: new("doc:a")})
			r.DryRun = true
			plan, planErr := n.ReplaceTuples(ctx, r)
			must(t, planErr)
			before := n.replica.Head()
			r.DryRun = false
			done, doneErr := n.ReplaceTuples(ctx, r, grpc.Header(&header))
			must(t, doneErr)
			if n.replica.Head() > before && replaceCounts(plan) != replaceCounts(done) {
				t.Errorf("planned %v, but the response is %v", plan, done)
			}
			resp = done
		default:
			r := replaceRequest(t, storeID, nil, &pembav1.TupleFilter{User: new("team:a")}, &pembav1.TupleFilter{Object: new("team:a")})
			resp, err = n.ReplaceTuples(ctx, r, grpc.Header(&header))
		}
		if err != nil {
			if status.Code(err) != codes.Aborted { // as for another condition
				wantCode(t, err, fga.ErrorCode_write_failed_due_to_invalid_input)
			}
			return "refused"
		}
		return fmt.Sprint(header.Get("pemba-zed-token"), resp)
	}
}

func replaceCounts(r *pembav1.ReplaceTuplesResponse) [4]uint64 {
	return [4]uint64{r.Added, r.Changed, r.Deleted, r.Unchanged}
}

func TestRepetitionReturnsFirstResult(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, teamModel)
	random := rand.New(rand.NewPCG(1, 2))
	var calls []func() string
	var results []string
	for i := range 120 {
		calls = append(calls, n.drawKeyedCall(t, random, id, fmt.Sprint("key-", i)))
		results = append(results, calls[i]())
		n.load(t, id, pick(random, "", "-")+"doc:b#viewer@team:a#member")

		before := n.teamTuples(t, id)
		earlier := random.IntN(len(calls))
		if got := calls[earlier](); got != results[earlier] {
			t.Fatalf("call %d returned %s, and after call %d it returns %s", earlier, results[earlier], i, got)
		}
		if after := n.teamTuples(t, id); !slices.Equal(before, after) {
			t.Fatalf("repeating call %d changed %s to %s", earlier, before, after)
		}
	}
}

func TestRepetitionThatIsNoLongerValid(t *testing.T) {
	const grant = "doc:a#viewer@user:a"
	n := start(t, server.Config{})
	id := n.newStore(t, teamModel)
	ctx := withKey(t.Context(), "key")
	replace := replaceRequest(t, id, []string{grant}, &pembav1.TupleFilter{Object: new("doc:a")})
	replace.DryRun = true
	plan, err := n.ReplaceTuples(ctx, replace)
	must(t, err)
	replace.DryRun = false
	replace.ExpectedDigest = plan.Plan.Digest
	first, err := n.ReplaceTuples(ctx, replace)
	must(t, err)
	var header metadata.MD
	_, err = n.Write(ctx, writeRequest(t, id, "doc:b#viewer@user:a"), grpc.Header(&header))
	must(t, err)

	for _, model := range []string{teamModel, "type user"} {
		_, err = n.writeModel(t.Context(), id, parseModel(t, model))
		must(t, err)
		again, err := n.ReplaceTuples(ctx, replace)
		if err != nil || !proto.Equal(first, again) {
			t.Errorf("got %v, %v; want %v", again, err, first)
		}
		body := `{"writes":{"tuple_keys":[{"object":"doc:b","relation":"viewer","user":"user:a"}]}}`
		got := n.wantHTTP(t, http.StatusOK, "{}", "/stores/"+id+"/write", body, "Idempotency-Key", "key").Values("Pemba-Zed-Token")
		if want := header.Get("pemba-zed-token"); !slices.Equal(got, want) {
			t.Errorf("over HTTP, the token is %s, want %s", got, want)
		}
	}
}

// Applications derive keys from names, which gRPC metadata cannot carry.
func TestKeyOverHTTPMayBeAnyText(t *testing.T) {
	n := start(t, server.Config{})
	const tuple = `{"tuple_keys":[{"object":"doc:a","relation":"viewer","user":"user:a"}]}`
	for _, key := range []string{"share-müller", strings.Repeat("共有", 20)} {
		id := n.newStore(t, teamModel)
		write := "/stores/" + id + "/write"
		n.wantHTTP(t, http.StatusOK, "{}", write, `{"writes":`+tuple+`}`, "Idempotency-Key", key)
		n.wantHTTP(t, http.StatusOK, "{}", write, `{"deletes":`+tuple+`}`)
		n.wantHTTP(t, http.StatusOK, "{}", write, `{"writes":`+tuple+`}`, "Idempotency-Key", key)
		if got := n.teamTuples(t, id); len(got) != 0 {
			t.Errorf("the retry with the key %q restored %s", key, got)
		}
		n.wantHTTP(t, http.StatusOK, "{}", write, `{"writes":`+tuple+`}`, "Idempotency-Key", key+"é")
		if got := n.teamTuples(t, id); len(got) != 1 {
			t.Errorf("a write with another key than %q left %s", key, got)
		}
	}
}

// An SDK sends one key with all chunks of a write.
func TestKeyWithAnotherRequestIsAnotherWrite(t *testing.T) {
	n := start(t, server.Config{})
	ctx := withKey(t.Context(), "key")
	want := []string{"doc:a#viewer@user:a", "doc:b#viewer@user:a", "doc:c#viewer@user:b"}
	for range 2 {
		id := n.newStore(t, teamModel)
		for _, text := range want[:2] {
			_, err := n.Write(ctx, writeRequest(t, id, text))
			must(t, err)
		}
		for _, text := range []string{"doc:c#viewer@user:a", want[2]} {
			_, err := n.ReplaceTuples(ctx, replaceRequest(t, id, []string{text}, &pembav1.TupleFilter{Object: new("doc:c")}))
			must(t, err)
		}
		if got := n.teamTuples(t, id); !slices.Equal(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// The first write to an imported store takes two transactions, and the key belongs to the second.
func TestKeyedWriteEndsMirror(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, teamModel)
	_, err := n.ImportChanges(t.Context(), &pembav1.ImportChangesRequest{StoreId: id, MarkMirror: true})
	must(t, err)
	want := []string{"doc:a#viewer@user:a"}
	_, err = n.Write(withKey(t.Context(), "key"), writeRequest(t, id, want...))
	must(t, err)
	if got := n.teamTuples(t, id); !slices.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestKeysSurviveRestart(t *testing.T) {
	dir := t.TempDir()
	var r *pembav1.ReplaceTuplesRequest
	var first *pembav1.ReplaceTuplesResponse
	t.Run("before", func(t *testing.T) {
		n := startIn(t, dir, server.Config{})
		r = replaceRequest(t, n.newStore(t, teamModel), []string{"doc:a#viewer@user:a"}, &pembav1.TupleFilter{Object: new("doc:a")})
		var err error
		first, err = n.ReplaceTuples(withKey(t.Context(), "key"), r)
		must(t, err)
		n.load(t, r.StoreId, "-doc:a#viewer@user:a")
	})
	n := startIn(t, dir, server.Config{})
	again, err := n.ReplaceTuples(withKey(t.Context(), "key"), r)
	if stored := n.teamTuples(t, r.GetStoreId()); err != nil || !proto.Equal(first, again) || len(stored) > 0 {
		t.Errorf("got %v, %v and the tuples %s; want %v", again, err, stored, first)
	}
}

// An application writes its model at every start, and pins it.
func TestRetryWithAnotherModel(t *testing.T) {
	n := start(t, server.Config{})
	id := n.newStore(t, teamModel)
	for _, want := range []int{2, 0} {
		model, err := n.writeModel(t.Context(), id, parseModel(t, teamModel))
		must(t, err)
		write := writeRequest(t, id, "doc:a#viewer@user:a")
		write.AuthorizationModelId = model
		_, err = n.Write(withKey(t.Context(), "write"), write)
		must(t, err)
		replace := replaceRequest(t, id, []string{"doc:b#viewer@user:a"}, &pembav1.TupleFilter{Object: new("doc:b")})
		replace.ModelId = model
		_, err = n.ReplaceTuples(withKey(t.Context(), "replace"), replace)
		must(t, err)
		if stored := n.teamTuples(t, id); len(stored) != want {
			t.Fatalf("the store has %s, want %d tuples", stored, want)
		}
		n.load(t, id, "-doc:a#viewer@user:a", "-doc:b#viewer@user:a")
	}
}
