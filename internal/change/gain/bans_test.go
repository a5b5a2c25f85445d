package gain_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const requestSchema = `
definition user {}
definition org { relation member: user }
definition team { relation member: user }
definition document {
	relation org: org
	relation listed: user:*
	relation viewer: user | user:*
	relation banned: user | team#member
	permission view = viewer - banned
	permission request_access = (listed + org->member) - view
}`

func startWith(t *testing.T, text string, relationships ...string) *mainSchema {
	h := servertest.Start(t, nil)
	h.WriteSchema(text)
	h.Write(relationships...)
	return &mainSchema{h, pembav1.NewTransactionServiceClient(h.Conn)}
}

func TestOnlyItsOwnCommentDeclaresABan(t *testing.T) {
	const text = "definition user {}\ndefinition doc {\nrelation banned: user\nrelation viewer: user\n%s\npermission blocked = banned\npermission view = viewer - blocked\n}"
	for above, isDeclared := range map[string]bool{
		"// pemba:ban": true,
		"/** Who may not view.\n * pemba:ban\n */": true,
		"":                                 false,
		"// not pemba:ban":                 false,
		"// pemba:ban\nrelation old: user": false,
		"relation old: user // pemba:ban":  false,
	} {
		compiled, err := schema.Compile(fmt.Sprintf(text, above), schema.Options{})
		must(t, err)
		undeclared := gain.UndeclaredBans(compiled)
		if undeclared[compiled.Relation("doc", "blocked")] == isDeclared || undeclared[compiled.Relation("doc", "banned")] {
			t.Errorf("with %q, the undeclared bans are %v", above, undeclared)
		}
	}
}

func TestSubtractedPermissionMayBeAccess(t *testing.T) {
	stays := []string{"document:plan#listed@user:*", "document:plan#viewer@user:ana"}
	s := startWith(t, requestSchema, append(stays, "org:acme#member@user:ana")...)
	_, err := s.deleteObject(t.Context(), "user:ana")
	fails(t, err, "INCOMPLETE", "user:ana the permission view on document:plan", "// pemba:ban", "--allow-remaining", "cause=undeclared_ban")
	s.expect(stays...)
	_, err = s.deleteObject(with(t, headers.AllowRemaining), "user:ana")
	must(t, err)

	s.Write("org:acme#member@user:ana", "document:plan#org@org:acme")
	fails(t, s.remove(t.Context(), "user:ana", s.cascade("org:acme", "document#org")), "INCOMPLETE", "view on document:plan", "// pemba:ban")
	s.expect(append(stays, "document:plan#org@org:acme")...)
}

// The advice must not be the flag that lifts the ban.
func TestTransactionNamesAnUndeclaredBan(t *testing.T) {
	stays := []string{"document:plan#listed@user:*", "document:plan#viewer@user:eve"}
	s := startWith(t, requestSchema, append(stays, "org:acme#member@user:eve")...)
	request := &pembav1.WriteTransactionRequest{Deletes: []*v1.RelationshipFilter{ofEve()}}
	_, err := s.client.WriteTransaction(t.Context(), request)
	fails(t, err, "WOULD_GRANT", "nothing was written", "// pemba:ban", "--allow-remaining", "cause=undeclared_ban")
	if strings.Contains(err.Error(), "--allow-gain") {
		t.Errorf("the error is %v", err)
	}
	_, err = s.client.WriteTransaction(with(t, headers.AllowRemaining), request)
	must(t, err)
	s.expect(stays...)
}

func TestGainOfASubtractedPermissionCounts(t *testing.T) {
	all := []string{"document:plan#viewer@user:*", "document:plan#banned@team:temps#member", "team:temps#member@user:eve"}
	s := startWith(t, requestSchema, all...)
	_, err := s.deleteObject(t.Context(), "team:temps")
	fails(t, err, "WOULD_GRANT", "user:eve the permission view on document:plan", "// pemba:ban")
	_, err = s.deleteObject(t.Context(), "user:eve")
	must(t, err)
	s.expect(all...)

	s.WriteSchema(strings.Replace(requestSchema, "permission view", "// pemba:ban\npermission view", 1))
	_, err = s.deleteObject(t.Context(), "team:temps")
	must(t, err)
}

// The helper is first found beyond the objects that are examined one by one.
func TestUndeclaredBanAboveManyObjects(t *testing.T) {
	const text = `
definition user {}
definition org { relation banned: user }
definition folder {
	relation org: org
	relation locked: user:*
	relation viewer: user:*
	permission blocked = org->banned & locked
	permission view = viewer - blocked
}`
	all := []string{"org:acme#banned@user:eve", "folder:z#org@org:acme", "folder:z#locked@user:*", "folder:z#viewer@user:*"}
	for i := range 100 {
		all = append(all, fmt.Sprintf("folder:f%d#org@org:acme", i))
	}
	_, err := startWith(t, text, all...).deleteObject(t.Context(), "user:eve")
	fails(t, err, "INCOMPLETE", "blocked on folder:z")
}

func (s *tenantStore) deleteCascade(object string) error {
	request := &pembav1.DeleteTuplesCascadeRequest{StoreId: s.id, Object: object, Relations: []string{"team#member"}}
	_, err := servertest.CountResults(s.client.StreamDeleteTuplesCascade(s.Context(), request))
	return err
}

func TestRefusalNamesItsModel(t *testing.T) {
	s := newStore(t, servertest.Start(t, nil))
	s.add([]string{"folder:public#viewer@user:*", "folder:public#banned@team:temps#member", "team:temps#member@user:eve"})
	models, err := s.tuples.ReadAuthorizationModels(t.Context(), &fga.ReadAuthorizationModelsRequest{StoreId: s.id})
	must(t, err)
	first := models.AuthorizationModels[0].Id
	fails(t, s.deleteCascade("team:temps"), "WOULD_GRANT", "view on folder:public under the model "+first)

	m, err := fgafile.ParseModel("next.fga", strings.Replace(tenantModel, " but not blocked", "", 1))
	must(t, err)
	request := &fga.WriteAuthorizationModelRequest{StoreId: s.id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions, Conditions: m.Conditions}
	_, err = s.tuples.WriteAuthorizationModel(t.Context(), request)
	must(t, err)
	fails(t, s.deleteCascade("team:temps"), "WOULD_GRANT", "under the earlier model "+first)
}

func TestStoreNeedsAFlagForItsHelper(t *testing.T) {
	s := newStore(t, servertest.Start(t, nil))
	stays := []string{"folder:public#banned@user:eve", "folder:public#org@org:acme", "folder:public#viewer@user:*"}
	s.add(append([]string{"org:acme#member@user:eve"}, stays...))
	within := &pembav1.Cascade{Object: servertest.Object(t, "org:acme"), Relations: tenantRelations}
	request := &pembav1.DeleteTuplesWithinRequest{StoreId: s.id, Membership: &pembav1.Membership{Member: servertest.Object(t, "user:eve"), Within: within}}
	_, err := servertest.CountResults(s.client.DeleteTuplesWithin(t.Context(), request))
	fails(t, err, "INCOMPLETE", "user:eve the permission blocked on folder:public", "--allow-remaining")
	if strings.Contains(err.Error(), "pemba:ban") || !slices.Equal(s.stored(), stays) {
		t.Errorf("after %v, the store has %q", err, s.stored())
	}
	_, err = servertest.CountResults(s.client.DeleteTuplesWithin(with(t, headers.AllowRemaining), request))
	must(t, err)
}
