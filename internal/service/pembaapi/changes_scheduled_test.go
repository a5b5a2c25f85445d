package pembaapi_test

import (
	"context"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const tenantBanSchema = `definition user {}
definition tenant {
	relation admin: user
	relation banned: user
}
definition group { relation tenant: tenant }
definition doc {
	relation tenant: tenant
	relation viewer: user
	permission view = (viewer + tenant->admin) - tenant->banned
}`

func TestUndoBesideLaterRuns(t *testing.T) {
	const (
		link  = "doc:plan#tenant@tenant:acme"
		grant = "doc:plan#viewer@user:eve"
		ana   = "tenant:acme#admin@user:ana"
		bo    = "tenant:acme#admin@user:bo"
		cy    = "tenant:acme#admin@user:cy"
		ban   = "tenant:acme#banned@user:eve"
	)
	type step func(*servertest.Stepper) error
	replace := func(lines ...string) step {
		return func(s *servertest.Stepper) error {
			_, err := replaceWith(s.Context(), s.Harness, replacing("tenant"), append(lines, ban)...)
			return err
		}
	}
	cascade := func(relations ...string) step {
		return func(s *servertest.Stepper) error {
			_, err := deleteCascade(s.Context(), s, "tenant:acme", relations...)
			return err
		}
	}
	write := func(line string) step {
		return func(s *servertest.Stepper) error {
			return writeBulk(s.Context(), s, &pembav1.WriteBulkOptions{}, line)
		}
	}
	deleteTenant := func(s *servertest.Stepper) error {
		request := &pembav1.DeleteObjectRequest{Object: servertest.Object(s, "tenant:acme")}
		_, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteObject(s.Context(), request)
		return err
	}
	deleteByFilter := func(s *servertest.Stepper) error {
		filter := &v1.RelationshipFilter{ResourceType: "tenant", OptionalResourceId: "acme"}
		_, err := v1.NewPermissionsServiceClient(s.Conn).DeleteRelationships(s.Context(), &v1.DeleteRelationshipsRequest{RelationshipFilter: filter})
		return err
	}
	replaceTenant := func(s *servertest.Stepper) error {
		_, err := replaceWith(s.Context(), s.Harness, replacing("tenant"), cy)
		return err
	}
	original := []string{link, grant, ana, ban}
	wrongFile := replace(bo)
	wrongTenant := cascade("doc#tenant")
	for _, c := range []struct {
		name   string
		steps  []step
		undone []int // indexes of steps
		want   []string
	}{
		{"a scheduled replacement", slices.Repeat([]step{wrongFile}, 10), []int{0}, original},
		{"a revocation between its runs", []step{wrongFile, write("-" + ana), wrongFile}, []int{0}, []string{link, grant, ban}},
		{"another file without effect", []step{wrongFile, write(cy), replace(bo, cy)}, []int{0}, []string{link, grant, bo, cy, ban}},
		{"a run before the selected one", []step{write("-" + ana), replace(), write(cy), replace()}, []int{0, 3}, []string{link, grant, cy, ban}},
		{"a repeated cascade", []step{wrongTenant, wrongTenant}, []int{0}, original},
		{"a wider cascade", []step{wrongTenant, cascade("doc#tenant", "group#tenant")}, []int{0}, nil},
		{"a delete of the root", []step{wrongTenant, deleteTenant}, []int{0}, nil},
		{"a delete of the root that finds more", []step{wrongTenant, write(cy), deleteTenant}, []int{0}, nil},
		{"a delete by filter that finds more", []step{wrongTenant, write(cy), deleteByFilter}, []int{0}, nil},
		{"both, selected together", []step{wrongTenant, write(cy), deleteTenant}, []int{0, 2}, []string{link, grant, ana, cy, ban}},
		{"a wider cascade that finds more", []step{wrongTenant, write(cy), cascade("doc#tenant", "group#tenant")}, []int{0}, nil},
		{"a replacement that lifts the ban", []step{wrongTenant, replaceTenant}, []int{0}, []string{link, grant, cy}},
		{"a cascade that finds more", []step{wrongTenant, write(cy), wrongTenant}, []int{0}, nil},
		{"a ban lifted by name", []step{wrongTenant, write("-" + ban)}, []int{0}, []string{link, grant, ana}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := startWithDeleteLimit(t, 1000, nil)
			s.WriteSchema(tenantBanSchema)
			s.Write(original...)
			selection := &pembav1.UndoSelection{Whole: true}
			for i, run := range c.steps {
				listed := listedChanges(s, func() error { return run(s) })
				if slices.Contains(c.undone, i) {
					selection.Revisions = append(selection.Revisions, listed.Revisions...)
				}
			}
			s.Require(runUndo(t.Context(), s, selection))
			if got := readState(s, s.Replica.Head()).lines(); !slices.Equal(got, c.want) {
				t.Errorf("the undo leaves %s, want %s", got, c.want)
			}
		})
	}
}

// A delete that is repeated remains a revocation, unless it is a rerun of the only selected command.
func TestUndoKeepsRepeatedRevocation(t *testing.T) {
	for _, difference := range []string{"none", "no change ID", "another key", "not whole", "two commands"} {
		t.Run(difference, func(t *testing.T) {
			callers, withKeys := servertest.TeamKeys(t, "", "")
			s := startWithDeleteLimit(t, 1000, withKeys)
			job := callers[0]
			_, err := s.Schemas.WriteSchema(job, &v1.WriteSchemaRequest{Schema: tenantBanSchema})
			s.Require(err)
			s.Require(writeBulk(job, s, &pembav1.WriteBulkOptions{}, "doc:a#viewer@user:zoe", "doc:a#viewer@user:eve"))
			remove := func(ctx context.Context, user string) *pembav1.RevisionRange {
				_, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteObject(ctx, &pembav1.DeleteObjectRequest{Object: servertest.Object(t, user)})
				s.Require(err)
				return &pembav1.RevisionRange{First: uint64(s.Replica.Head())}
			}
			selection := &pembav1.UndoSelection{Whole: true, Revisions: []*pembav1.RevisionRange{remove(withChangeID(job, 1), "user:eve")}}
			again := withChangeID(job, 2)
			switch difference {
			case "no change ID":
				again = job
			case "another key":
				again = withChangeID(callers[1], 2)
			case "not whole":
				selection.Whole = false
			case "two commands":
				selection.Revisions = append(selection.Revisions, remove(withChangeID(job, 3), "user:zoe"))
			}
			remove(again, "user:eve")
			s.Require(runUndo(job, s, selection))
			if slices.Contains(readState(s, s.Replica.Head()).lines(), "doc:a#viewer@user:eve") {
				t.Fatal("the undo readmits a possible leaver")
			}
			selection.IncludeLeavers = true
			s.Require(runUndo(job, s, selection))
			got := readState(s, s.Replica.Head()).lines()
			if slices.Contains(got, "doc:a#viewer@user:eve") != (difference == "none") {
				t.Errorf("the undo leaves %s", got)
			}
		})
	}
}

func TestUndoOfRepeatedEmptyReplacement(t *testing.T) {
	callers, withKeys := servertest.TeamKeys(t, "", "")
	s := startWithDeleteLimit(t, 1000, withKeys)
	job := callers[0]
	client := fga.NewOpenFGAServiceClient(s.Conn)
	created, err := client.CreateStore(job, &fga.CreateStoreRequest{Name: "docs"})
	s.Require(err)
	types := transformer.MustTransformDSLToProto("model\n schema 1.1\ntype user\ntype doc\n relations\n  define viewer: [user]").TypeDefinitions
	_, err = client.WriteAuthorizationModel(job, &fga.WriteAuthorizationModelRequest{StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: types})
	s.Require(err)
	for _, c := range []struct {
		filter   *pembav1.TupleFilter
		caller   int // of the repetition
		restored uint64
	}{
		{&pembav1.TupleFilter{Object: new("doc:a")}, 0, 1},
		{&pembav1.TupleFilter{Object: new("doc:a")}, 1, 0},
		{&pembav1.TupleFilter{Everywhere: new("user:eve")}, 0, 0},
	} {
		replace := func(ctx context.Context, tuples ...*pembav1.DesiredTuple) *pembav1.ReplaceTuplesResponse {
			request := &pembav1.ReplaceTuplesRequest{StoreId: created.Id, Filters: []*pembav1.TupleFilter{c.filter}, Tuples: tuples, AllowEmpty: true}
			r, err := pembav1.NewStoreServiceClient(s.Conn).ReplaceTuples(ctx, request)
			s.Require(err)
			return r
		}
		replace(job, &pembav1.DesiredTuple{Object: "doc:a", Relation: "viewer", User: "user:eve"})
		selection := &pembav1.UndoSelection{Whole: true, Revisions: []*pembav1.RevisionRange{{First: replace(job).Revision}}}
		replace(callers[c.caller])
		plan, err := pembav1.NewChangeServiceClient(s.Conn).PlanUndo(job, &pembav1.PlanUndoRequest{StoreId: created.Id, Selection: selection})
		s.Require(err)
		if plan.Summary.Restored != c.restored {
			t.Errorf("%+v: the undo is %v", c, plan.Summary)
		}
	}
}
