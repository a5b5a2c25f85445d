package pembaapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestStaleCascadeJournalNeedsConfirmation(t *testing.T) {
	refusals := 0
	for stop := 2; stop <= 8; stop++ {
		s, others := startTree(t)
		_, err := deleteCascade(interrupted(t.Context(), s, stop), s, "document:new0", "document#parent")
		s.Fails(err, codes.Canceled, "")
		if plan := planOfCascade(s, "document:new0", "document#parent"); plan.Unlinked > 0 {
			t.Errorf("the history covers the journal, but the plan is %v", plan)
		}
		s.Write("document:old#viewer@user:ana")
		s.PortalWrites(store.Transaction{Floor: s.Replica.Head()})
		plan := planOfCascade(s, "document:new0", "document#parent")
		head := s.Replica.Head()
		err = cascadeWithDigest(s, "", "document:new0", "document#parent")
		if plan.Unlinked > 0 {
			refusals++
			s.Fails(err, codes.FailedPrecondition, "confirm its digest")
			if s.Replica.Head() != head {
				t.Error("the refused cascade has written")
			}
			err = cascadeWithDigest(s, plan.Change.Digest, "document:new0", "document#parent")
		}
		s.Require(err)
		if left := storedAtHead(s); !slices.Equal(left, others) {
			t.Errorf("stopped before transaction %d, the repetition leaves %s", stop, left)
		}
	}
	if refusals == 0 {
		t.Error("no interruption has left an object without its link")
	}
}

// deleteByMistake writes and deletes relationships, and selects that delete.
func deleteByMistake(s *servertest.Stepper, lines ...string) *pembav1.UndoSelection {
	s.Write(lines...)
	var deletes []string
	for _, line := range lines {
		deletes = append(deletes, "-"+line)
	}
	return listedChanges(s, func() error { return writeBulk(s.Context(), s, &pembav1.WriteBulkOptions{}, deletes...) })
}

func countRevisionsWithFilters(s *servertest.Stepper, after store.Revision) (n int) {
	snap, err := s.Replica.SnapshotAt(s.Replica.Head())
	s.Require(err)
	defer snap.Close()
	for r, err := range snap.Records(s.Context(), after, nil) {
		s.Require(err)
		if len(r.Deletions()) > 0 {
			n++
		}
	}
	return n
}

func TestLargeCascadeCoversEveryObject(t *testing.T) {
	s := startWithDeleteLimit(t, 10_000, nil)
	s.WriteSchema(confirmedSchema)
	var links []string
	missing := []string{"document:root#viewer@user:ana"}
	for i := range 300 { // the long ids fill a transaction
		child := fmt.Sprintf("document:%d%s", i, strings.Repeat("x", 1000))
		links = append(links, child+"#parent@document:root")
		missing = append(missing, child+"#viewer@user:ana", "document:other#copy@"+child)
	}
	s.Write(links...)
	mistake := deleteByMistake(s, missing...)
	start := s.Replica.Head()
	cascade := listedChanges(s, func() error { return cascadeWithDigest(s, "", "document:root", "document#parent") })
	if n := countRevisionsWithFilters(s, start); n < 2 {
		t.Fatalf("%d transactions record the objects, want several", n)
	}
	s.Require(runUndo(t.Context(), s, mistake))
	if n := len(storedAtHead(s)); n > 0 {
		t.Errorf("the undo of an earlier delete restores %d relationships of deleted objects", n)
	}
	s.Require(runUndo(t.Context(), s, lastOfChange(cascade)))
	if n := len(storedAtHead(s)); n != len(links) {
		t.Errorf("the undo of the cascade leaves %d relationships, want %d", n, len(links))
	}
}

func TestEmptyCascadeCoversItsRoot(t *testing.T) {
	s := startWithDeleteLimit(t, 100, nil)
	s.WriteSchema(confirmedSchema)
	mistake := deleteByMistake(s, "document:root#viewer@user:ana", "document:other#copy@document:root", "document:other#viewer@user:ana")
	s.Require(cascadeWithDigest(s, "", "document:root", "document#parent"))
	s.Require(runUndo(t.Context(), s, mistake))
	if got := fmt.Sprint(storedAtHead(s)); got != "[document:other#viewer@user:ana]" {
		t.Errorf("the undo leaves %s", got)
	}
}
