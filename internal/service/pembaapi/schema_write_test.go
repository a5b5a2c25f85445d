package pembaapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	sharedPart  = "definition user {}\n"
	billingPart = "definition billing/invoice { relation payer: user; relation parent: billing/invoice; permission view = payer + parent->payer; }\n"
	docsPart    = "definition docs/page { relation viewer: user; relation banned: user; permission view = viewer; }\n"
	payerRename = "billing/invoice#payer=debtor"
)

// sharedSchema has two teams' parts. docs has added an exclusion since docsPart.
type sharedSchema struct {
	*servertest.Harness
	billing, docs, root context.Context
	auth                func(*server.Config)
}

func startSharedSchema(t *testing.T) *sharedSchema {
	keys, auth := servertest.TeamKeys(t, "types=billing/*,user writes=billing/*", "types=docs/*,billing/*,user writes=docs/*", "", "writes=billing/invoice#payer")
	s := &sharedSchema{servertest.Start(t, auth), keys[0], keys[1], keys[2], auth}
	writePart(s.root, s.Harness, sharedPart)
	writePart(s.billing, s.Harness, billingPart)
	writePart(s.docs, s.Harness, strings.Replace(docsPart, "= viewer", "= viewer - banned", 1))
	return s
}

func (s *sharedSchema) stored() *pembav1.ReadSchemaTextResponse {
	s.Helper()
	r, err := pembav1.NewSchemaServiceClient(s.Conn).ReadSchemaText(s.root, &pembav1.ReadSchemaTextRequest{})
	if err != nil {
		s.Fatal(err)
	}
	return r
}

// expect writes a schema, checks that a review would have agreed, and returns the error's text.
func (s *sharedSchema) expect(want codes.Code, key context.Context, r *pembav1.WriteSchemaTextRequest) string {
	s.Helper()
	if key == s.root && r.IfVersion == nil {
		review, err := consolev1.NewSchemaToolsServiceClient(s.Conn).ReviewSchema(key, &consolev1.ReviewSchemaRequest{SchemaText: r.SchemaText, Parts: r.Parts, Renames: r.Renames})
		if passes := err == nil && !review.Blocked; passes != (want == codes.OK) {
			s.Errorf("the review is %v, %v; want %s", review, err, want)
		}
	}
	_, err := pembav1.NewSchemaServiceClient(s.Conn).WriteSchemaText(key, r)
	if status.Code(err) != want {
		s.Errorf("got %v, want %s", err, want)
	}
	return fmt.Sprint(err, status.Convert(err).Details())
}

func TestSchemaWriteKeepsOtherParts(t *testing.T) {
	s := startSharedSchema(t)
	type request = pembav1.WriteSchemaTextRequest
	stale, renames := sharedPart+billingPart+docsPart, []string{payerRename}
	renamed := strings.NewReplacer("relation payer", "permission payer = debtor; relation debtor", "payer", "debtor").Replace

	s.expect(codes.OK, s.root, &request{SchemaText: "definition robot {}\n" + s.stored().SchemaText})
	s.expect(codes.FailedPrecondition, s.root, &request{SchemaText: stale})
	s.expect(codes.FailedPrecondition, s.root, &request{SchemaText: stale, IfVersion: s.stored().WrittenAt})
	s.expect(codes.FailedPrecondition, s.root, &request{SchemaText: sharedPart + billingPart})
	s.expect(codes.FailedPrecondition, s.root, &request{SchemaText: renamed(stale), Renames: renames})
	s.expect(codes.InvalidArgument, s.root, &request{SchemaText: stale, Parts: []string{"biling/*"}})
	s.expect(codes.InvalidArgument, s.root, &request{SchemaText: renamed(stale), Renames: renames, Parts: []string{"user"}})

	fresh := renamed(s.stored().SchemaText)
	review, err := consolev1.NewSchemaToolsServiceClient(s.Conn).ReviewSchema(s.root, &consolev1.ReviewSchemaRequest{SchemaText: fresh, Renames: renames})
	if notes := review.GetNotes(); len(notes) != 1 || !strings.Contains(notes[0], `"team3" may write billing/invoice#payer`) {
		t.Errorf("the notes are %q, %v", notes, err)
	}
	s.expect(codes.OK, s.root, &request{SchemaText: fresh, Renames: renames})
	s.expect(codes.OK, s.root, &request{SchemaText: stale, Parts: []string{"billing/*"}})
	if got := s.stored().SchemaText; !strings.Contains(got, "- banned") || !strings.Contains(got, "robot") || strings.Contains(got, "debtor") {
		t.Errorf("after the rollback of one part:\n%s", got)
	}
	s.expect(codes.OK, s.root, &request{SchemaText: stale, Parts: []string{"*"}})
}

func TestSchemaWriteRenamesWithinPart(t *testing.T) {
	s := startSharedSchema(t)
	type request = pembav1.WriteSchemaTextRequest
	rename := &request{
		SchemaText: strings.Replace(billingPart, "relation payer", "permission payer = debtor; relation debtor", 1),
		Renames:    []string{payerRename}, IfVersion: s.stored().WrittenAt,
	}
	refused := func(code codes.Code) {
		t.Helper()
		if got := s.expect(code, s.billing, rename); strings.Contains(got, "docs") {
			t.Errorf("the error reveals another part: %s", got)
		}
	}
	s.expect(codes.OK, s.docs, &request{SchemaText: docsPart, Reason: "docs"})
	refused(codes.Aborted)
	rename.IfVersion = nil
	writePart(s.docs, s.Harness, "definition docs/page { relation viewer: billing/invoice#payer; }")
	refused(codes.InvalidArgument)
	writePart(s.docs, s.Harness, docsPart)
	s.expect(codes.PermissionDenied, s.billing, &request{SchemaText: billingPart, Renames: []string{"docs/page#banned=viewer"}})
	s.expect(codes.PermissionDenied, s.billing, &request{SchemaText: docsPart, Parts: []string{"*"}})

	rename.IdempotencyKey = "deploy"
	s.expect(codes.OK, s.billing, rename)
	writePart(s.docs, s.Harness, "definition docs/page {}")
	s.expect(codes.OK, s.billing, rename)

	counter := &v1.ExperimentalRegisterRelationshipCounterRequest{Name: "docs_count", RelationshipFilter: &v1.RelationshipFilter{OptionalRelation: "debtor"}}
	if _, _, err := s.Call(s.root, "ExperimentalRegisterRelationshipCounter", counter); err != nil {
		t.Fatal(err)
	}
	rename = &request{SchemaText: billingPart, Renames: []string{"billing/invoice#debtor=payer"}}
	refused(codes.InvalidArgument)
}

func TestSchemaWriteByBootstrap(t *testing.T) {
	s := startSharedSchema(t)
	config := server.Config{Replica: s.Replica}
	update := func(text string, want bool) {
		t.Helper()
		changed, err := server.BootstrapSchema(t.Context(), config, text)
		if got := s.stored().SchemaText; err != nil || changed != want || !strings.Contains(got, "- banned") || !strings.Contains(got, "payer") {
			t.Errorf("got %v, %v and\n%s", changed, err, got)
		}
	}
	update(sharedPart, false)
	update(sharedPart+docsPart+"definition robot {}", true)

	// Release 0.3 did not record parts.
	forget := store.Transaction{Documents: []store.DocumentUpdate{{Key: "pemba/schema-parts/team1"}}}
	if _, err := s.Replica.Propose(t.Context(), replica.Proposal{Tx: forget}); err != nil {
		t.Fatal(err)
	}
	s.auth(&config)
	update(sharedPart, true)
	s.expect(codes.FailedPrecondition, s.root, &pembav1.WriteSchemaTextRequest{SchemaText: sharedPart + billingPart + docsPart})
}

func TestWatchEndsAtRemovedName(t *testing.T) {
	const before = "definition user {}\ndefinition group { relation member: user; }\ndefinition doc { relation viewer: group#member; }\ndefinition robot {}"
	after := strings.NewReplacer("relation member", "permission member = direct; relation direct", "#member", "#direct", "definition robot {}", "").Replace(before)
	h := servertest.Start(t, nil)
	h.WriteSchema(before)
	from := h.Write("group:g#member@user:ana", "doc:a#viewer@group:g#member")
	// The names are valid again when the watch resumes.
	for _, r := range []*pembav1.WriteSchemaTextRequest{
		{SchemaText: after, Renames: []string{"group#member=direct"}}, {SchemaText: before, Renames: []string{"group#direct=member"}},
	} {
		if _, err := pembav1.NewSchemaServiceClient(h.Conn).WriteSchemaText(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	const filter = "optional_relationship_filters "
	for text, ends := range map[string]bool{
		filter + `{ resource_type: "group" optional_relation: "member" }`:                                         true,
		filter + `{ optional_relation: "member" }`:                                                                true,
		filter + `{ optional_subject_filter { subject_type: "group" optional_relation { relation: "member" } } }`: true,
		filter + `{ optional_subject_filter { subject_type: "robot" } }`:                                          true,
		filter + `{ resource_type: "doc" optional_relation: "viewer" }`:                                           false,
		`optional_object_types: "robot"`:                                                                          true,
		`optional_object_types: ["group", "future"]`:                                                              false,
	} {
		request := servertest.WatchEverything(from)
		proto.Merge(request, servertest.ParseRequest(t, request.ProtoReflect().Descriptor(), text))
		got, err := h.Watched(t, request, servertest.ToHead(h.Head()))
		if ends && (status.Code(err) != codes.FailedPrecondition || len(got) > 0) || !ends && err != nil {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
}

// TestRetriedRenameKeepsItsResult: a retry must match its first attempt, although the rename is done by then.
func TestRetriedRenameKeepsItsResult(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(sharedPart + billingPart)
	h.Write("billing/invoice:a#payer@user:ana")
	for _, attempt := range []struct {
		key   string
		moved uint64
	}{{"first", 1}, {"first", 1}, {"second", 0}, {"second", 0}, {"", 0}} {
		r, err := pembav1.NewSchemaServiceClient(h.Conn).WriteSchemaText(t.Context(), &pembav1.WriteSchemaTextRequest{
			SchemaText:     sharedPart + strings.ReplaceAll(billingPart, "payer", "debtor"),
			Renames:        []string{payerRename},
			IdempotencyKey: attempt.key,
		})
		if err != nil || r.Moved != attempt.moved {
			t.Errorf("%+v: got %v, %v", attempt, r, err)
		}
	}
}
