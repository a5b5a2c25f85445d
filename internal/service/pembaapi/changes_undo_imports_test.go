package pembaapi_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// A link to a parent both grants and bans, so an import may have to write many together.
const oldImportModel = `model
  schema 1.1
type user
type doc
  relations
    define parent: [doc]
    define viewer: [user, user with noted]
    define banned: [user]
    define blocked: banned or blocked from parent
    define view: (viewer or view from parent) but not blocked
condition noted(note: string) { note != "" }`

// oldStore stands for a store of 0.12.0. The record of a part of its imports equals that of a large Write.
type oldStore struct {
	*servertest.Stepper
	client  fga.OpenFGAServiceClient
	id      string
	objects int
}

func startOldStore(t *testing.T) *oldStore {
	h := servertest.Start(t, func(c *server.Config) { c.OpenFGA.Limits.TuplesPerWrite = 2000 })
	s := &oldStore{Stepper: &servertest.Stepper{Harness: h}, client: fga.NewOpenFGAServiceClient(h.Conn)}
	created, err := s.client.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: "docs"})
	s.Require(err)
	s.id = created.Id
	model := transformer.MustTransformDSLToProto(oldImportModel)
	_, err = s.client.WriteAuthorizationModel(t.Context(), &fga.WriteAuthorizationModelRequest{
		StoreId: s.id, SchemaVersion: "1.1", TypeDefinitions: model.TypeDefinitions, Conditions: model.Conditions,
	})
	s.Require(err)
	return s
}

// write commits a number and kind of tuples, such as "600banned". With "again", it repeats the first
// tuples of the store. With "other", the caller is another.
func (s *oldStore) write(step string) uint64 {
	match := regexp.MustCompile(`^(\d+)(\w+)$`).FindStringSubmatch(step)
	count, err := strconv.Atoi(match[1])
	s.Require(err)
	ctx := s.Context()
	writes := &fga.WriteRequestWrites{OnDuplicate: "ignore"}
	for i := range count {
		s.objects++
		key := &fga.TupleKey{Object: fmt.Sprint("doc:", s.objects), Relation: "viewer", User: "user:eve"}
		switch match[2] {
		case "banned":
			key.Relation = "banned"
		case "parent":
			key.Relation = "parent"
			key.User = "doc:root"
		case "heavy":
			note := structpb.NewStringValue(strings.Repeat("x", 30_000))
			key.Condition = &fga.RelationshipCondition{Name: "noted", Context: &structpb.Struct{Fields: map[string]*structpb.Value{"note": note}}}
		case "again":
			key.Object = fmt.Sprint("doc:", i+1)
		case "other":
			ctx = metadata.AppendToOutgoingContext(s.Context(), headers.OnBehalfOf, "other")
		}
		writes.TupleKeys = append(writes.TupleKeys, key)
	}
	_, err = s.client.Write(ctx, &fga.WriteRequest{StoreId: s.id, Writes: writes})
	s.Require(err)
	return uint64(s.Replica.Head())
}

func (s *oldStore) plan(selection *pembav1.UndoSelection) (*pembav1.PlanUndoResponse, error) {
	return pembav1.NewChangeServiceClient(s.Conn).PlanUndo(s.Context(), &pembav1.PlanUndoRequest{StoreId: s.id, Selection: selection})
}

// printedUndo returns the selection of the command that ends a refusal.
func (s *oldStore) printedUndo(refusal error) *pembav1.UndoSelection {
	s.Helper()
	s.Fails(refusal, codes.FailedPrecondition, "look like one import")
	_, command, _ := strings.Cut(refusal.Error(), "run: pemba relationship undo ")
	arguments, complete := strings.CutSuffix(command, " --store "+s.id)
	if !complete {
		s.Fatalf("no complete command: %v", refusal)
	}
	words := strings.Fields(arguments)
	selection := &pembav1.UndoSelection{
		Whole: slices.Contains(words, "--whole"), Force: slices.Contains(words, "--force"), Ineffective: slices.Contains(words, "--ineffective"),
	}
	for text := range strings.SplitSeq(words[0], ",") {
		r := &pembav1.RevisionRange{}
		if n, err := fmt.Sscanf(text, "%d..%d", &r.First, &r.Last); n == 0 {
			s.Fatal(err)
		}
		selection.Revisions = append(selection.Revisions, r)
	}
	return selection
}

func (s *oldStore) requireDeletes(selection *pembav1.UndoSelection, want int) {
	s.Helper()
	plan, err := s.plan(selection)
	s.Require(err)
	if got := plan.Summary; int(got.Deleted) != want || got.Conflicted > 0 {
		s.Fatalf("%v deletes %d tuples with %d conflicts, want %d", selection, got.Deleted, got.Conflicted, want)
	}
}

func oneRevision(revision uint64) []*pembav1.RevisionRange {
	return []*pembav1.RevisionRange{{First: revision}}
}

// The steps of a history that belong to the import have a "*". A duration is a pause.
func TestUnlabeledImportIsNotUndoneInPart(t *testing.T) {
	for name, history := range map[string]string{
		"full parts":              "*1000banned *1000viewer *400viewer",
		"a small last part":       "*1000banned *7viewer",
		"slow parts":              "*1000banned 50s *1000viewer 50s *400viewer",
		"writes around it":        "3banned *1000banned 100viewer *400viewer 2viewer",
		"writes after its end":    "*1000banned 1viewer *7viewer 1viewer 3s 20viewer",
		"equal writes at its end": "*1000banned *1000viewer 1viewer 1viewer",
		"another caller":          "*1000banned 500other *400viewer 5other",
		"imports before and next": "300viewer *1000banned *400viewer 700banned",
		"a much later import":     "*1000banned *1000viewer 1m 400viewer",
		"a later import":          "*1000banned *7viewer 3s 400viewer",
		"a group of links":        "*300banned *800parent",
		"few bans and a group":    "*5banned *1500parent *200viewer",
		"writes among links":      "1parent *1000parent 1parent *1000parent *200viewer",
		"a grant before a group":  "5viewer *1500parent *200viewer",
		"large contexts":          "*60heavy *30heavy",
		"a repeated run":          "*1000viewer 1000again *400viewer",
		"many other revisions":    "*1000banned " + strings.Repeat("1other ", 140) + "*400viewer",
	} {
		t.Run(name, func(t *testing.T) {
			s := startOldStore(t)
			parts := map[uint64]int{}
			others := map[uint64]int{}
			total := 0
			for step := range strings.FieldsSeq(history) {
				if pause, err := time.ParseDuration(step); err == nil {
					s.Clock.Set(s.Clock.Now().Add(pause))
					continue
				}
				step, isPart := strings.CutPrefix(step, "*")
				before := s.objects
				revision := s.write(step)
				if isPart {
					parts[revision] = s.objects - before
					total += parts[revision]
				} else if !strings.HasSuffix(step, "again") && len(others) < 5 {
					others[revision] = s.objects - before
				}
			}
			for revision, size := range parts {
				var printed *pembav1.UndoSelection
				for _, whole := range []bool{false, true} {
					_, err := s.plan(&pembav1.UndoSelection{Revisions: oneRevision(revision), Whole: whole})
					printed = s.printedUndo(err)
				}
				s.requireDeletes(printed, total)
				if !printed.Ineffective {
					s.requireDeletes(&pembav1.UndoSelection{Revisions: oneRevision(revision), Force: true}, size)
				}
			}
			for revision, size := range others {
				s.requireDeletes(&pembav1.UndoSelection{Revisions: oneRevision(revision), Whole: true}, size)
			}
		})
	}
}

func TestWholeAndForceSelectAnUnlabeledImport(t *testing.T) {
	s := startOldStore(t)
	first := s.write("1000banned")
	s.write("3other")
	last := s.write("7viewer")
	s.requireDeletes(&pembav1.UndoSelection{Revisions: oneRevision(first), Whole: true, Force: true}, 1007)
	// It may be an ordinary write, so it does not select the import.
	s.requireDeletes(&pembav1.UndoSelection{Revisions: oneRevision(last), Whole: true, Force: true}, 7)
}

func TestRefusalOfAScatteredImportHasItsCommand(t *testing.T) {
	testenv.Long(t, "writes 200,000 tuples")
	s := startOldStore(t)
	var last uint64
	for range 200 {
		last = s.write("1000viewer")
		s.write("1other")
	}
	_, err := s.plan(&pembav1.UndoSelection{Revisions: oneRevision(last)})
	printed := s.printedUndo(err)
	if !printed.Whole {
		t.Errorf("it lists every revision: %v", err)
	}
	s.requireDeletes(printed, 200_000)
}

// An undo is labeled, and restores 1,000 tuples at a time.
func TestLabeledChangeIsNoUnlabeledImport(t *testing.T) {
	s := startOldStore(t)
	changes := pembav1.NewChangeServiceClient(s.Conn)
	selection := &pembav1.UndoSelection{Revisions: oneRevision(s.write("1400viewer"))}
	for range 2 {
		s.Require(awaitUndo(changes.Undo(t.Context(), &pembav1.UndoRequest{StoreId: s.id, Selection: selection})))
		selection = &pembav1.UndoSelection{Revisions: oneRevision(uint64(s.Replica.Head())), Whole: true}
	}
	s.requireDeletes(selection, 1400)
	selection.Whole = false
	s.requireDeletes(selection, 400)
}

func TestWriteThatDeletesEndsNoUnlabeledImport(t *testing.T) {
	s := startOldStore(t)
	s.write("1000viewer")
	deletes := &fga.WriteRequestDeletes{TupleKeys: []*fga.TupleKeyWithoutCondition{{Object: "doc:1", Relation: "viewer", User: "user:eve"}}}
	_, err := s.client.Write(t.Context(), &fga.WriteRequest{StoreId: s.id, Deletes: deletes})
	s.Require(err)
	s.requireDeletes(&pembav1.UndoSelection{Revisions: oneRevision(uint64(s.Replica.Head()))}, 0)
}
