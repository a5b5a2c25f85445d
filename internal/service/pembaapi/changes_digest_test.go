package pembaapi_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const confirmedSchema = `use expiration
definition user {}
definition document {
	relation parent: document
	relation copy: document
	relation viewer: user | user with expiration
	relation reader: user | user with expiration
	relation banned: user
	permission view = (viewer + reader) - banned
}`

const (
	expiredViewer = "document:a#viewer@user:old[expiration:2026-01-02T03:04:06Z]" // a second after StartOfTime
	lateViewer    = "document:a#viewer@user:late"
)

func planOfWrite(ctx context.Context, s *servertest.Stepper, w *pembav1.ProposedWrite) (*pembav1.ChangePlan, error) {
	r, err := pembav1.NewAccessServiceClient(s.Conn).PlanWrite(ctx, &pembav1.PlanWriteRequest{Write: w})
	return r.GetPlan(), err
}

func deleteWithDigest(ctx context.Context, s *servertest.Stepper, f *v1.RelationshipFilter, digest string) error {
	request := &pembav1.DeleteMatchingRequest{Delete: &v1.DeleteRelationshipsRequest{RelationshipFilter: f}, ExpectedDigest: digest}
	_, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteMatching(ctx, request)
	return err
}

func proposedObjectDelete(typeName, id string) *pembav1.ProposedWrite {
	return &pembav1.ProposedWrite{Atomic: true, Deletes: []*v1.RelationshipFilter{
		{ResourceType: typeName, OptionalResourceId: id},
		{OptionalSubjectFilter: &v1.SubjectFilter{SubjectType: typeName, OptionalSubjectId: id}},
	}}
}

func planOfCascade(s *servertest.Stepper, root string, relations ...string) *pembav1.CascadePlan {
	s.Helper()
	request := &pembav1.PlanWriteRequest{Cascade: &pembav1.Cascade{Object: servertest.Object(s, root), Relations: relations}}
	r, err := pembav1.NewAccessServiceClient(s.Conn).PlanWrite(s.Context(), request)
	s.Require(err)
	return r.Cascade
}

func cascadeWithDigest(s *servertest.Stepper, digest, root string, relations ...string) error {
	request := &pembav1.DeleteCascadeRequest{Cascade: &pembav1.Cascade{Object: servertest.Object(s, root), Relations: relations}, ExpectedDigest: digest}
	_, _, err := s.Call(s.Context(), "DeleteCascade", request)
	return err
}

// confirmedChange removes the viewers of document:a.
type confirmedChange struct {
	*servertest.Stepper
	digest func() string
	run    func(digest string) error
	racing bool // the interference follows the check of the digest
}

// wroteOnlyItsPlan is the other correct outcome of a race: the change counts as the earlier write.
func (c *confirmedChange) wroteOnlyItsPlan(alive []string) {
	if !slices.Contains(alive, lateViewer) || slices.Contains(alive, "document:a#viewer@user:bo") {
		c.Errorf("the confirmed plan leaves %s", alive)
	}
}

// startConfirmedChange has deletes of several transactions, if their limit is 2.
func startConfirmedChange(t *testing.T, method string, deleteLimit int) *confirmedChange {
	s := startWithDeleteLimit(t, deleteLimit, nil)
	s.WriteSchema(confirmedSchema)
	s.Write("document:b#viewer@user:ana")
	written := s.Write("document:a#viewer@user:ana", "document:a#viewer@user:bo", "document:a#viewer@user:cy", expiredViewer)
	s.Clock.Set(s.Clock.Now().Add(2 * time.Second))
	ctx := t.Context()
	filter := &v1.RelationshipFilter{ResourceType: "document", OptionalResourceId: "a"}
	proposed := &pembav1.ProposedWrite{Deletes: []*v1.RelationshipFilter{filter}}
	c := &confirmedChange{Stepper: s, digest: func() string {
		plan, err := planOfWrite(ctx, s, proposed)
		s.Require(err)
		return plan.Digest
	}}
	switch method {
	case "DeleteMatching":
		c.run = func(digest string) error { return deleteWithDigest(ctx, s, filter, digest) }
	case "WriteBulk":
		c.run = func(digest string) error {
			return writeBulk(ctx, s, &pembav1.WriteBulkOptions{Delete: &v1.DeleteRelationshipsRequest{RelationshipFilter: filter}, ExpectedDigest: digest})
		}
	case "DeleteObject":
		proposed = proposedObjectDelete("document", "a")
		c.run = c.calling(method, `object { object_type: "document" object_id: "a" }`)
	case "DeleteCascade":
		c.digest = func() string { return planOfCascade(s, "document:a", "document#parent").Change.Digest }
		c.run = func(digest string) error { return cascadeWithDigest(s, digest, "document:a", "document#parent") }
	case "MoveRelationships":
		proposed = &pembav1.ProposedWrite{Moves: []*pembav1.ProposedMove{{ResourceType: "document", From: "viewer", To: "reader"}}}
		c.run = c.calling(method, `resource_type: "document" from_relation: "viewer" to_relation: "reader"`)
	case "Undo":
		c.beUndo(s.Revision(written))
	case "ReplaceRelationships":
		c.beReplacement(filter)
	}
	return c
}

func (c *confirmedChange) calling(method, request string) func(string) error {
	return func(digest string) error {
		message := servertest.ParseRequest(c, servertest.FindMethod(c, method).Input(), fmt.Sprintf("%s expected_digest: %q", request, digest))
		_, _, err := c.Call(c.Context(), method, message)
		return err
	}
}

func (c *confirmedChange) beUndo(revision uint64) {
	c.digest = func() string {
		selection := &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{{First: revision}}}
		r, err := pembav1.NewChangeServiceClient(c.Conn).PlanUndo(c.Context(), &pembav1.PlanUndoRequest{Selection: selection})
		c.Require(err)
		return r.Plan.Digest
	}
	c.run = c.calling("Undo", fmt.Sprintf("selection { revisions { first: %d } }", revision))
}

func (c *confirmedChange) beReplacement(filter *v1.RelationshipFilter) {
	replace := func(digest string) (*pembav1.ReplaceResponse, error) {
		options := &pembav1.ReplaceOptions{Filters: []*v1.RelationshipFilter{filter}, ExpectedDigest: digest, BatchSize: 2}
		return replaceWith(c.Context(), c.Harness, options, "document:a#reader@user:ana")
	}
	c.digest = func() string {
		r, err := replace("") // it needs a confirmation
		c.Require(err)
		return r.Plan.Digest
	}
	c.run = func(digest string) error {
		_, err := replace(digest)
		return err
	}
}

func (c *confirmedChange) alive() []string {
	return readState(c.Stepper, c.Replica.Head()).aliveAt(c.Clock.Now()).lines()
}

// eachConfirmedChange passes a function that plans a change, and writes it despite an interference:
// either before the call, or when that is about to propose its first transaction.
func eachConfirmedChange(t *testing.T, test func(c *confirmedChange, runAfter func(interference func()) error)) {
	for _, form := range []struct {
		method      string
		deleteLimit int
	}{
		{"DeleteMatching", 100}, {"DeleteMatching", 2}, {"WriteBulk", 2}, {"DeleteObject", 100}, {"DeleteCascade", 100}, {"DeleteCascade", 2},
		{"MoveRelationships", 100}, {"Undo", 100}, {"ReplaceRelationships", 100},
	} {
		for _, moment := range []string{"before", "racing"} {
			t.Run(fmt.Sprintf("%s/%s/limit %d", moment, form.method, form.deleteLimit), func(t *testing.T) {
				c := startConfirmedChange(t, form.method, form.deleteLimit)
				c.racing = moment == "racing"
				test(c, func(interference func()) error {
					digest := c.digest()
					if moment == "before" {
						interference()
					} else {
						beforeTransaction(c.Stepper, 1, func(context.Context) { interference() })
					}
					return c.run(digest)
				})
			})
		}
	}
}

func TestRelatedWriteChangesThePlan(t *testing.T) {
	eachConfirmedChange(t, func(c *confirmedChange, runAfter func(func()) error) {
		want := append(c.alive(), lateViewer)
		slices.Sort(want)
		err := runAfter(func() { c.Write(lateViewer, "document:a#viewer@user:ana") })                              // the second concerns the undo
		stopsAfterPlan := err != nil && strings.Contains(err.Error(), "before that, 4 relationships were deleted") // a cascade
		if got := c.alive(); c.racing && (err == nil || stopsAfterPlan) {
			c.wroteOnlyItsPlan(got)
			return
		}
		if got := c.alive(); servertest.PembaReason(err) != "PLAN_CHANGED" || !slices.Equal(got, want) {
			c.Fatalf("got %v and %s, want PLAN_CHANGED and %s", err, got, want)
		}
		c.Fails(err, codes.Aborted, "review it again")
		storedAtHead(c.Stepper) // it fails if a journal is left
		c.Require(c.run(c.digest()))
		if got := c.alive(); slices.Contains(got, "document:a#viewer@user:bo") {
			c.Errorf("the new plan leaves %s", got)
		}
	})
}

func TestUnrelatedWriteKeepsThePlan(t *testing.T) {
	eachConfirmedChange(t, func(c *confirmedChange, runAfter func(func()) error) {
		const unrelated = "document:b#banned@user:bo"
		c.Require(runAfter(func() { c.Write(unrelated) }))
		if got := c.alive(); slices.Contains(got, "document:a#viewer@user:bo") || !slices.Contains(got, unrelated) {
			c.Errorf("it leaves %s", got)
		}
	})
}

func TestRemovalOfExpiredKeepsThePlan(t *testing.T) {
	eachConfirmedChange(t, func(c *confirmedChange, runAfter func(func()) error) {
		c.Require(runAfter(func() { c.RemoveExpired(c, []string{expiredViewer}) }))
		if got := c.alive(); slices.Contains(got, "document:a#viewer@user:bo") {
			c.Errorf("it leaves %s", got)
		}
	})
}

func TestConfirmedMoveOfSeveralBatches(t *testing.T) {
	for line, wantReason := range map[string]string{lateViewer: "PLAN_CHANGED", "document:z#reader@user:late": ""} {
		for batch := 1; batch <= 2; batch++ {
			c := startConfirmedChange(t, "MoveRelationships", 100)
			request := &pembav1.MoveRelationshipsRequest{ResourceType: "document", FromRelation: "viewer", ToRelation: "reader", ExpectedDigest: c.digest()}
			beforeTransaction(c.Stepper, batch, func(context.Context) { c.Write(line) })
			err := moveOneByOne(t.Context(), c.Stepper, request)
			if servertest.PembaReason(err) != wantReason || wantReason == "" && err != nil {
				t.Errorf("with %s before batch %d: got %v, want the reason %q", line, batch, err, wantReason)
			}
			if got := c.alive(); !slices.Contains(got, line) || slices.Contains(got, "document:b#reader@user:ana") != (err == nil) {
				t.Errorf("with %s before batch %d, the move leaves %s", line, batch, got)
			}
		}
	}
}

// The move's first transaction suspends, and the next two are batches.
func TestConfirmedMoveThatSuspends(t *testing.T) {
	const late = "doc:0#old@user:late"
	text := movingSchema("permission view = old & parent->new")
	for step := 1; step <= 3; step++ {
		s := servertest.StartStepper(t, 1)
		resetTo(s.Harness, text, "doc:0#old@user:0", "doc:1#old@user:0", "doc:2#old@user:0")
		ctx := metadata.AppendToOutgoingContext(t.Context(), headers.Suspend, "true")
		move := func() error {
			plan, err := planOfWrite(ctx, s, &pembav1.ProposedWrite{Moves: []*pembav1.ProposedMove{{ResourceType: "doc", From: "old", To: "new"}}})
			s.Require(err)
			return moveOneByOne(ctx, s, &pembav1.MoveRelationshipsRequest{ResourceType: "doc", FromRelation: "old", ToRelation: "new", ExpectedDigest: plan.Digest})
		}
		beforeTransaction(s, step, func(context.Context) { s.Write(late) })
		if err := move(); servertest.PembaReason(err) != "PLAN_CHANGED" {
			t.Errorf("step %d: got %v, want PLAN_CHANGED", step, err)
		}
		world := worldAt(s.Harness, s.Replica.Head())
		if suspended := world.Schema != text; suspended != (step > 1) || !strings.Contains(fmt.Sprint(world.Relationships), late) {
			t.Errorf("step %d: the outdated plan leaves %+v", step, world)
		}
		s.Require(move())
		world = worldAt(s.Harness, s.Replica.Head())
		if world.Schema != text || strings.Contains(fmt.Sprint(world.Relationships), "#old") {
			t.Errorf("step %d: the new plan leaves %+v", step, world)
		}
	}
}

func moveOneByOne(ctx context.Context, s *servertest.Stepper, request *pembav1.MoveRelationshipsRequest) error {
	request.OptionalLimit = 1
	for {
		r, err := pembav1.NewMoveServiceClient(s.Conn).MoveRelationships(ctx, request)
		if !r.GetMore() {
			return err
		}
		request.ExpectedDigest = ""
		request.UnchangedSince = r.MovedAt
	}
}

func TestConfirmedDeleteKeepsLateMatches(t *testing.T) {
	for method, wantReason := range map[string]string{"DeleteMatching": "", "WriteBulk": "", "DeleteCascade": "PLAN_CHANGED"} {
		t.Run(method, func(t *testing.T) {
			c := startConfirmedChange(t, method, 2)
			digest := c.digest()
			all := c.alive()
			var writeAfterFirstDelete func(context.Context)
			writeAfterFirstDelete = func(context.Context) {
				if slices.Equal(c.alive(), all) {
					beforeTransaction(c.Stepper, 1, writeAfterFirstDelete)
				} else {
					c.Write(lateViewer)
				}
			}
			beforeTransaction(c.Stepper, 1, writeAfterFirstDelete)
			if err := c.run(digest); servertest.PembaReason(err) != wantReason || wantReason == "" && err != nil {
				t.Errorf("got %v, want the reason %q", err, wantReason)
			}
			if got, want := c.alive(), []string{lateViewer, "document:b#viewer@user:ana"}; !slices.Equal(got, want) {
				t.Errorf("it leaves %s, want %s", got, want)
			}
		})
	}
}

// A client that has lost the response sends the same digest again.
func TestConfirmedChangeCanBeRepeated(t *testing.T) {
	for _, method := range []string{"DeleteMatching", "DeleteObject", "DeleteCascade", "MoveRelationships", "Undo", "ReplaceRelationships"} {
		t.Run(method, func(t *testing.T) {
			c := startConfirmedChange(t, method, 100)
			digest := c.digest()
			c.Require(c.run(digest))
			want := c.alive()
			c.Require(c.run(digest))
			if got := c.alive(); !slices.Equal(got, want) {
				t.Errorf("the repetition leaves %s, want %s", got, want)
			}
		})
	}
}
