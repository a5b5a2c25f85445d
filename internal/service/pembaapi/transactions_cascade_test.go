package pembaapi_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/cascademodel"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func deleteCascade(ctx context.Context, s *servertest.Stepper, root string, relations ...string) ([]*pembav1.DeleteCascadeResponse, error) {
	request := &pembav1.DeleteCascadeRequest{Cascade: &pembav1.Cascade{Object: servertest.Object(s, root), Relations: relations}}
	stream, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteCascade(ctx, request)
	if err != nil {
		return nil, err
	}
	return servertest.Drain(stream)
}

// storedAtHead returns the relationships, and fails if a journal is left.
func storedAtHead(s *servertest.Stepper) []engine.Relationship { return place{}.storedAtHead(s) }

// storedAtHead also requires that no cascade is unfinished.
func (p place) storedAtHead(s *servertest.Stepper) []engine.Relationship {
	s.Helper()
	snap, err := s.Replica.SnapshotAt(s.Replica.Head())
	s.Require(err)
	defer snap.Close()
	for page, err := range snap.Documents(s.Context(), "pemba/cascades/", "") {
		s.Fatalf("the journal has %s (%v)", page.Key, err)
	}
	return slices.Collect(p.stored(s, snap))
}

// cascade is an operation of TestChangeSequences.
func (s *sequence) cascade() {
	root := engine.Object{Type: "doc", ID: s.pick("a", "b", "c")}
	start := s.Replica.Head()
	before := s.place.storedAtHead(s.Stepper)
	deleted := cascademodel.Deleted(before, root, "doc#parent")
	var links []string // a concurrent revocation of these would change what belongs to the root
	for _, r := range before {
		if r.Relation == "parent" && deleted(r) {
			links = append(links, "-"+r.String())
		} else if r.Relation == "parent" {
			links = append(links, r.String())
		}
	}
	s.perform(operation{name: fmt.Sprint("delete cascade ", root), writes: links, run: func(ctx context.Context) error {
		return s.place.deleteCascade(liftingBans(ctx), s.Stepper, root, "doc#parent")
	}})
	after := s.stateAt(s.Replica.Head()).lines
	for _, r := range before {
		revoked := s.revoked[slotKey(r.String())] > start || !r.Trait.Alive(s.Clock.Now())
		if !revoked && slices.Contains(after, r.String()) == deleted(r) {
			s.Fatalf("the cascade from %s is wrong about %s: %s became %s", root, r, before, after)
		}
	}
}

// startTree adds documents below new0, each with a grant that a ban overrides.
func startTree(t *testing.T) (*servertest.Stepper, []engine.Relationship) {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(strings.Replace(inheritedBansSchema, "banned + parent->barred", "banned", 1))
	s.Write("document:old#viewer@user:ana")
	others := storedAtHead(s)
	for i, link := range chain(4) {
		s.Write(link, fmt.Sprintf("document:new%d#viewer@user:eve", i+1), fmt.Sprintf("document:new%d#banned@user:eve", i+1))
	}
	return s, others
}

// The links go before the bans, so only the journal leads to what an interruption leaves.
func TestCascadeIsFinishedAndUndone(t *testing.T) {
	for stop := 1; stop <= 8; stop++ {
		s, others := startTree(t)
		all := storedAtHead(s)
		_, err := deleteCascade(interrupted(t.Context(), s, stop), s, "document:new0", "document#parent")
		s.Fails(err, codes.Canceled, "")
		responses, err := deleteCascade(t.Context(), s, "document:new0", "document#parent")
		s.Require(err)
		if left := storedAtHead(s); !slices.Equal(left, others) {
			t.Fatalf("stopped before transaction %d, the repetition leaves %s", stop, left)
		}
		var reported []*pembav1.RevisionRange
		for _, r := range responses {
			for _, revision := range append(r.Plan.GetEarlierRevisions(), r.Revision) {
				if revision != 0 {
					reported = append(reported, &pembav1.RevisionRange{First: revision})
				}
			}
		}
		undoRevisions(s, reported...)
		if restored := storedAtHead(s); !slices.Equal(restored, all) {
			t.Fatalf("the undo restores %s", restored)
		}
	}
}

func TestCascadeIsFinishedAfterItsUndoWasUndone(t *testing.T) {
	for stop := 4; stop <= 8; stop++ {
		s, others := startTree(t)
		part := listedChanges(s, func() error {
			_, err := deleteCascade(interrupted(t.Context(), s, stop), s, "document:new0", "document#parent")
			s.Fails(err, codes.Canceled, "")
			return nil
		})
		undone := listedChanges(s, func() error { return runUndo(t.Context(), s, part) })
		s.Require(runUndo(t.Context(), s, undone))
		_, err := deleteCascade(t.Context(), s, "document:new0", "document#parent")
		s.Require(err)
		if left := storedAtHead(s); !slices.Equal(left, others) {
			t.Fatalf("stopped before transaction %d, the repetition leaves %s", stop, left)
		}
	}
}

func TestCascadeDeletesLateGrantsBeforeBans(t *testing.T) {
	for _, late := range []string{"document:new1#viewer@user:cy", "document:new1#viewer@user:bo", "document:late#parent@document:new3"} {
		s, others := startTree(t)
		s.Write("document:new1#banned@user:cy")
		var observe func(context.Context)
		observe = func(context.Context) {
			if s.MayView("document:new1", "user:cy") {
				t.Errorf("revision %d lifts the ban", s.Replica.Head())
			}
			beforeTransaction(s, 1, observe)
		}
		beforeTransaction(s, 2, func(context.Context) {
			s.Write(late)
			beforeTransaction(s, 1, observe)
		})
		_, err := deleteCascade(t.Context(), s, "document:new0", "document#parent")
		s.Require(err)
		if left := storedAtHead(s); !slices.Equal(left, others) {
			t.Errorf("after %s, it leaves %s", late, left)
		}
	}
}

func TestCascadeKeepsWhatGetsAnotherParent(t *testing.T) {
	s, others := startTree(t)
	beforeTransaction(s, 1, func(context.Context) { s.Write("document:new3#parent@document:old") })
	_, err := deleteCascade(t.Context(), s, "document:new0", "document#parent")
	s.Require(err)
	if left := storedAtHead(s); len(left) != len(others)+6 || !s.MayView("document:new4", "user:ana") {
		t.Errorf("want all of new3 and new4: %s", left)
	}
}

func TestCascadeIsRefusedBeforeItWrites(t *testing.T) {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(`use constraint
		definition tenant {}
		definition folder { relation tenant: tenant }
		definition document {
			relation folder: folder
			relation copy: document
			constraint has_folder = at_least_one(folder)
		}`)
	for i := range 6 {
		s.Write(fmt.Sprintf("folder:%d#tenant@tenant:acme", i))
	}
	s.Write("document:d#folder@folder:5", "document:d#copy@document:e")
	start := s.Replica.Head()
	_, err := deleteCascade(t.Context(), s, "tenant:acme", "folder#tenant")
	s.Fails(err, codes.FailedPrecondition, "add document#folder to the cascade")
	_, err = deleteCascade(t.Context(), s, "tenant:acme", "document#folder")
	s.Fails(err, codes.InvalidArgument, "does not lead to tenant:acme")
	if s.Replica.Head() != start {
		t.Error("a refused cascade has written")
	}
	responses, err := deleteCascade(t.Context(), s, "tenant:acme", "document#folder", "folder#tenant")
	s.Require(err)
	if got := fmt.Sprint(responses[0].Plan.Objects, storedAtHead(s)); got != "map[document:1 folder:6 tenant:1] []" {
		t.Errorf("objects and remaining relationships: %s", got)
	}
}

func undoRevisions(s *servertest.Stepper, ranges ...*pembav1.RevisionRange) {
	s.Helper()
	stream, err := pembav1.NewChangeServiceClient(s.Conn).Undo(s.Context(), &pembav1.UndoRequest{Selection: &pembav1.UndoSelection{Revisions: ranges}})
	s.Require(err)
	_, err = servertest.Drain(stream)
	s.Require(err)
}

func TestUndoneCascadeForgetsItsObjects(t *testing.T) {
	s, others := startTree(t)
	start := s.Replica.Head()
	_, err := deleteCascade(interrupted(t.Context(), s, 6), s, "document:new0", "document#parent")
	s.Fails(err, codes.Canceled, "")
	undoRevisions(s, &pembav1.RevisionRange{First: uint64(start + 1), Last: uint64(s.Replica.Head())})
	s.Require(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, "-document:new3#parent@document:new2"))
	responses, err := deleteCascade(t.Context(), s, "document:new0", "document#parent")
	s.Require(err)
	if left := storedAtHead(s); len(left) != len(others)+5 || len(responses[0].Plan.EarlierRevisions) > 0 {
		t.Errorf("want all of new3 and new4, and no undone revisions: %s, %v", left, responses[0])
	}
}

func TestKeyedCascadeAppliesOnce(t *testing.T) {
	s, others := startTree(t)
	ctx := keyed(t.Context(), "once")
	_, err := deleteCascade(interrupted(ctx, s, 3), s, "document:new0", "document#parent")
	s.Fails(err, codes.Canceled, "")
	for i := range 2 {
		_, err = deleteCascade(ctx, s, "document:new0", "document#parent")
		s.Require(err)
		if left := storedAtHead(s); len(left) != len(others)+i {
			t.Fatalf("call %d leaves %s", i, left)
		}
		s.Write("document:new0#viewer@user:bo")
	}
	if _, err := deleteCascade(ctx, s, "document:old", "document#parent"); err == nil {
		t.Error("another cascade reports success under the same key")
	}
}
