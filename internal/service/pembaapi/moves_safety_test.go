package pembaapi_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	moveOld  = `resource_type: "doc" from_relation: "old" to_relation: "new" `
	tomorrow = "[expiration:2026-01-03T00:00:00Z]"
)

func movingSchema(rest string) string {
	return `use expiration
use constraint
definition user {}
definition doc {
	relation old: user | user with expiration
	relation new: user | user with expiration
	relation owner: user
	relation parent: doc
	` + rest + "\n}"
}

func operationText(op, text string) string {
	return strings.Replace(servertest.TouchText(text), "TOUCH", op, 1)
}

// resetTo replaces the schema, all relationships and the recorded moves.
func resetTo(h *servertest.Harness, schema string, relationships ...string) {
	h.Helper()
	empty := store.Transaction{Schema: new("definition user {}"), Deletes: []store.FilterDelete{{}}}
	if _, err := h.Replica.Propose(h.Context(), replica.Proposal{Tx: empty}); err != nil {
		h.Fatal(err)
	}
	h.WriteSchema(schema)
	h.Write(relationships...)
}

func worldAt(h *servertest.Harness, rev store.Revision) enginetest.World {
	h.Helper()
	snap, err := h.Replica.SnapshotAt(rev)
	if err != nil {
		h.Fatal(err)
	}
	defer snap.Close()
	s, err := snap.Schema()
	w := enginetest.World{Now: h.Clock.Now()}
	for r, fault := range snap.Relationships(h.Context(), store.Filter{}, nil) {
		w.Relationships, err = append(w.Relationships, r), cmp.Or(err, fault)
	}
	if err != nil {
		h.Fatal(err)
	}
	w.Schema = s.Source()
	return w
}

// viewersAt has a bit for each of three documents and three users.
func viewersAt(h *servertest.Harness, rev store.Revision) (bits int) {
	w := worldAt(h, rev)
	reference, err := w.Reference()
	if err != nil {
		h.Fatal(err)
	}
	for i := range 9 {
		if q := servertest.ParseRelationship(h, fmt.Sprintf("doc:%d#view@user:%d", i/3, i%3)); reference.Check(q.Resource, q.Relation, q.Subject) == enginetest.Yes {
			bits |= 1 << i
		}
	}
	return bits
}

// randomWrite returns a call, and the same as a ProposedWrite.
func randomWrite(random *rand.Rand) (method, request, proposed string) {
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	filter := func() string {
		return fmt.Sprintf(`{ resource_type: "doc" optional_resource_id: %q optional_relation: %q } `, pick("", "", "0"), pick("", "old", "new", "owner"))
	}
	condition := pick("", "", "", "optional_preconditions { operation: OPERATION_"+pick("MUST_MATCH", "MUST_NOT_MATCH")+" filter "+filter()+"}")
	proposed = strings.TrimPrefix(condition, "optional_")
	switch f := filter(); random.IntN(12) {
	case 0:
		return "DeleteRelationships", "relationship_filter " + f + condition, "deletes " + f + proposed
	case 1, 2:
		return "MoveRelationships", moveOld + "optional_limit: 1", `moves { resource_type: "doc" from: "old" to: "new" }`
	}
	for range 1 + random.IntN(3) {
		text := fmt.Sprintf("doc:%d#%s@user:%d", random.IntN(3), pick("old", "old", "new", "owner"), random.IntN(3))
		request += pick(operationText("CREATE", text), operationText("DELETE", text), servertest.TouchText(text), servertest.TouchText(text), servertest.TouchText(text+tomorrow))
	}
	return "WriteRelationships", request + condition, request + proposed
}

// TestPreviewAgreesWithWrite also compares every revision of each write with the reference evaluator.
func TestPreviewAgreesWithWrite(t *testing.T) {
	h := servertest.StartSmall(t, 4, func(c *server.Config) { c.Limits.Delete = 2 })
	rules := []string{
		"old + new", "owner - (old + new)", "old & parent->new", "owner - (new + parent->old)", "old + new\nconstraint one = at_most_one(new)",
		"old + new\nconstraint owned = at_least_one(owner)",
	}
	results := map[string]bool{}
	for seed := range testenv.Size(36, 60) {
		random, text := rand.New(rand.NewPCG(uint64(seed), 0)), movingSchema("permission view = "+rules[seed%len(rules)])
		if strings.Contains(text, "at_most_one") { // constraints exclude expirations
			text = strings.Replace(text, "new: user | user with expiration", "new: user", 1)
		}
		resetTo(h, text, "doc:0#owner@user:0", "doc:1#owner@user:0", "doc:2#owner@user:0", "doc:1#parent@doc:0", "doc:2#parent@doc:1", "doc:0#old@user:0", "doc:1#old@user:0")
		for range 25 {
			method, request, proposed := randomWrite(random)
			ctx, first := metadata.AppendToOutgoingContext(t.Context(), headers.Suspend, fmt.Sprint(random.IntN(2) == 0)), h.Replica.Head()
			ctx = metadata.AppendToOutgoingContext(ctx, headers.AllowGain, "true") // a preview shows a gain instead of refusing it
			_, _, previewed := h.Call(ctx, "CompareAccess", servertest.ParseRequest(t, servertest.FindMethod(t, "CompareAccess").Input(), "write {"+proposed+"}"))
			var err error
			for more := true; more && err == nil; {
				responses, _, fault := h.Call(ctx, method, servertest.ParseRequest(t, servertest.FindMethod(t, method).Input(), request))
				err, more = fault, strings.Contains(fmt.Sprint(responses), "more:")
			}
			last := h.Replica.Head()
			if results[fmt.Sprint(method, err == nil)] = true; status.Code(previewed) != status.Code(err) || err != nil && method == "MoveRelationships" && last != first {
				t.Fatalf("seed %d, revisions %d to %d: %s\npreview: %v\nwrite: %v", seed, first, last, request, previewed, err)
			}
			for rev := first + 1; rev < last; rev++ {
				if viewersAt(h, rev)&^(viewersAt(h, first)|viewersAt(h, last)) != 0 {
					t.Fatalf("seed %d: %s grants access at revision %d", seed, request, rev)
				}
			}
		}
	}
	if len(results) != 6 {
		t.Errorf("not every method both succeeded and failed: %v", results)
	}
}

func TestWritesDuringMove(t *testing.T) {
	h := servertest.Start(t, nil)
	const moved, waiting = "doc:0#new@user:0", "doc:1#new@user:0"
	const oldFilter = `resource_type: "doc" optional_resource_id: "0" optional_relation: "old" `
	for _, c := range []struct{ method, request, want string }{ // want is empty for a refusal
		{"WriteRelationships", operationText("DELETE", "doc:0#old@user:0"), waiting},
		{"WriteRelationships", operationText("DELETE", waiting), moved},
		{"WriteRelationships", servertest.TouchText("doc:0#old@user:0" + tomorrow), moved + tomorrow + " " + waiting},
		{"WriteRelationships", servertest.TouchText(waiting + tomorrow), moved + " " + waiting + tomorrow},
		{"WriteRelationships", operationText("CREATE", waiting+tomorrow), ""},
		{"WriteRelationships", servertest.TouchText(moved) + "optional_preconditions { operation: OPERATION_MUST_NOT_MATCH filter {" + oldFilter + "} }", ""},
		{"DeleteRelationships", "relationship_filter {" + oldFilter + `optional_subject_filter { subject_type: "user" optional_subject_id: "0" } }`, waiting},
		{"DeleteRelationships", "relationship_filter {" + oldFilter + "}", ""},
		{"DeleteRelationships", `relationship_filter { optional_relation: "new" }`, ""},
	} {
		for _, view := range []string{"old + new", "old - new"} {
			resetTo(h, movingSchema("permission view = "+view), "doc:0#old@user:0", "doc:1#old@user:0")
			h.Replies(codes.OK, "more:", "MoveRelationships", moveOld+"optional_limit: 1")
			if c.want == "" || view != "old + new" {
				h.Replies(codes.FailedPrecondition, "--finish", c.method, c.request)
				h.Replies(codes.OK, "", "MoveRelationships", moveOld+"finish: true")
				h.Replies(codes.OK, "", c.method, c.request)
				continue
			}
			h.Replies(codes.OK, "", c.method, c.request)
			h.Replies(codes.OK, "", "MoveRelationships", moveOld)
			if got := fmt.Sprint(worldAt(h, h.Replica.Head()).Relationships); got != "["+c.want+"]" {
				t.Errorf("%s leaves %s, want %s", c.request, got, c.want)
			}
		}
	}
}

func TestMoveRecordFollowsSchema(t *testing.T) {
	h, text := servertest.Start(t, nil), movingSchema("relation sets: doc#old | doc#new")
	resetTo(h, text, "doc:0#sets@doc:1#old")
	h.Replies(codes.OK, "recorded:", "MoveRelationships", moveOld+"subjects: true")
	text = strings.ReplaceAll(text, "new", "next")
	h.Replies(codes.OK, "", "RenameRelations", fmt.Sprintf(`schema_text: %q renames: "doc#new=next"`, text))
	h.Replies(codes.FailedPrecondition, "doc:1#next", "WriteRelationships", operationText("DELETE", "doc:0#sets@doc:1#old"))
	h.Replies(codes.FailedPrecondition, "doc:1#next", "DeleteRelationships", `relationship_filter { optional_subject_filter { subject_type: "doc" optional_relation { relation: "old" } } } optional_limit: 9`)
	h.WriteSchema(strings.ReplaceAll(text, "old", "unused"))
	h.Replies(codes.FailedPrecondition, "recorded moves: []", "MoveRelationships", moveOld+"finish: true")
	h.Replies(codes.FailedPrecondition, "no type has", "WriteTransaction", `deletes { optional_relation: "old" }`)
}

func TestMoveKeepsExpirations(t *testing.T) {
	h, targets := servertest.Start(t, nil), []string{"doc:1#new@user:0", "doc:2#new@user:0"}
	resetTo(h, movingSchema(""), "doc:0#old@user:0", "doc:1#old@user:0", "doc:2#old@user:0", targets[0]+tomorrow, targets[1]+tomorrow)
	for _, step := range []func(){func() {}, func() { h.Clock.Set(servertest.StartOfTime.Add(22 * time.Hour)) }, func() { h.RemoveExpired(t, targets) }} {
		step()
		h.Replies(codes.InvalidArgument, "2 conflicts", "MoveRelationships", moveOld+"optional_limit: 1")
		h.Replies(codes.InvalidArgument, "2 conflicts", "RenameRelations", fmt.Sprintf(`schema_text: %q renames: "doc#old=new"`, strings.ReplaceAll(movingSchema(""), "old", "unused")))
	}
	h.Write(targets...)
	h.Replies(codes.OK, "moved:3", "MoveRelationships", moveOld)
}

func TestMoveSuspends(t *testing.T) {
	h, text := servertest.StartSmall(t, 1, nil), movingSchema("permission view = old & parent->new")
	resetTo(h, text, "doc:0#old@user:0", "doc:1#old@user:0", "doc:2#new@user:0", "doc:1#parent@doc:0")
	request := fmt.Sprintf(moveOld+"optional_limit: 1 optional_schema_seen { token: %q }", h.Head())
	h.Replies(codes.FailedPrecondition, "--suspend", "MoveRelationships", request)
	ctx := metadata.AppendToOutgoingContext(t.Context(), headers.Suspend, "true")
	for _, suspended := range []bool{true, false} {
		_, _, err := h.Call(ctx, "MoveRelationships", servertest.ParseRequest(t, servertest.FindMethod(t, "MoveRelationships").Input(), request))
		if head := h.Replica.Head(); err != nil || (worldAt(h, head).Schema != text) != suspended || viewersAt(h, head) != 0 {
			t.Fatalf("%v, with %+v", err, worldAt(h, head))
		}
		h.Clock.Set(h.Clock.Now().Add(time.Minute)) // the rest is planned again, and fits in one transaction
	}
}

// TestMoveUnordered also requires that the plan of an unordered batch serves no other caller.
func TestMoveUnordered(t *testing.T) {
	h := servertest.StartSmall(t, 1, nil)
	text := movingSchema("permission view = old & parent->new")
	resetTo(h, text, "doc:0#old@user:0", "doc:1#old@user:0", "doc:2#old@user:0")
	request := moveOld + "optional_limit: 1"
	ctx := metadata.AppendToOutgoingContext(t.Context(), headers.Unordered, "true")
	for left := 3; left > 0; left-- {
		if left > 1 {
			h.Replies(codes.FailedPrecondition, "--unordered", "MoveRelationships", request)
		}
		_, _, err := h.Call(ctx, "MoveRelationships", servertest.ParseRequest(t, servertest.FindMethod(t, "MoveRelationships").Input(), request))
		if world := worldAt(h, h.Replica.Head()); err != nil || world.Schema != text {
			t.Fatalf("%v, with %+v", err, world)
		}
	}
	h.Replies(codes.OK, "", "MoveRelationships", request)
	if world := fmt.Sprint(worldAt(h, h.Replica.Head()).Relationships); strings.Contains(world, "#old") {
		t.Errorf("not everything was moved: %s", world)
	}
}

func TestMoveRespectsOwners(t *testing.T) {
	s := servertest.StartScopeServer(t, nil, "app types=doc,user writes=doc#old")
	s.Must("root", "/WriteSchema", fmt.Sprintf("schema: %q", movingSchema("")))
	s.Must("root", "/WriteRelationships", servertest.TouchText("doc:0#old@user:0"))
	s.Must("root", "/MoveRelationships", moveOld)
	s.Must("app", "/WriteRelationships", servertest.TouchText("doc:1#old@user:0"))
	if _, err := s.Ask("app", "/WriteRelationships", operationText("DELETE", "doc:0#old@user:0")); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a delete that reaches beyond the key's scope: %v", err)
	}
	s.Transact(servertest.As(s.Ctx, "root"), codes.FailedPrecondition, servertest.SourceRequest(t, "app", 0, `"id": "1", "owns": ["doc#new@user"]`))
	s.Transact(servertest.As(s.Ctx, "root"), codes.PermissionDenied, &pembav1.WriteTransactionRequest{
		DocumentUpdates: []*pembav1.DocumentUpdate{{Operation: pembav1.DocumentUpdate_OPERATION_DELETE, Key: store.MovesKey}},
	})
}

func TestUndoKeepsRevocationByOtherName(t *testing.T) {
	h := servertest.Start(t, nil)
	resetTo(h, movingSchema("permission view = old - new"), "doc:0#old@user:0", "doc:1#old@user:0", "doc:2#old@user:0")
	h.RemoveAll(t, "doc")
	mistake := h.Replica.Head()
	h.Replies(codes.OK, "", "MoveRelationships", moveOld)
	h.Replies(codes.OK, "", "WriteRelationships", operationText("DELETE", "doc:0#new@user:0"))
	h.Replies(codes.OK, "", "DeleteRelationships", `relationship_filter { resource_type: "doc" optional_resource_id: "1" optional_relation: "new" }`)
	h.Replies(codes.OK, "conflicted:2", "PlanUndo", fmt.Sprintf("selection { revisions { first: %d last: %[1]d } }", mistake))
}
