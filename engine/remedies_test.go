package engine_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

func TestRemedies(t *testing.T) {
	e := portal(t)
	ctx := context.Background()
	for question, want := range map[string]string{
		// One change: add the role, or end the deactivation.
		"model:sales#edit@user:model_contributor": "+model:sales#editor@user:model_contributor | +group:analysts#direct_member@user:model_contributor | " +
			"+model:sales#owner@user:model_contributor | +subscription:modeler#owner@user:model_contributor",
		"model:sales#edit@user:deactivated_model_editor": "-company:acme#deactivated@user:deactivated_model_editor",
		// Two changes: the lock and the role.
		"diagram:draft#save@user:lock_holder_demoted": "+diagram:draft#checked_out_by@user:lock_holder_demoted, +model:sales#editor@user:lock_holder_demoted | " +
			"+diagram:draft#checked_out_by@user:lock_holder_demoted, +group:analysts#direct_member@user:lock_holder_demoted | " +
			"+diagram:draft#checked_out_by@user:lock_holder_demoted, +model:sales#owner@user:lock_holder_demoted | " +
			"+diagram:draft#checked_out_by@user:lock_holder_demoted, +subscription:modeler#owner@user:lock_holder_demoted",
		// Three changes: the user of another company is not in the pool either.
		"diagram:draft#save@user:other_company_admin": "+company:acme#pool_user@user:other_company_admin, +diagram:draft#checked_out_by@user:other_company_admin, +subscription:modeler#owner@user:other_company_admin | " +
			"+company:acme#administrator@user:other_company_admin, +company:acme#pool_user@user:other_company_admin, +diagram:draft#checked_out_by@user:other_company_admin",
	} {
		q, err := engine.ParseRelationship(question)
		if err != nil {
			t.Fatal(err)
		}
		a, steps, err := e.Explain(ctx, q.Resource, q.Relation, q.Subject)
		if err != nil || a.State != engine.No {
			t.Fatalf("%s: %v %v", question, a.State, err)
		}
		remedies, err := e.Remedies(ctx, q.Resource, q.Relation, q.Subject, steps, 4)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range remedies {
			var changes []string
			for _, c := range r {
				changes = append(changes, fmt.Sprintf("%c%s", "+-"[map[bool]int{true: 1}[c.Remove]], c.Relationship))
			}
			got = append(got, strings.Join(changes, ", "))
		}
		if s := strings.Join(got, " | "); s != want {
			t.Errorf("%s:\ngot  %s\nwant %s", question, s, want)
		}
	}
}

// TestRemediesAreOrderedByAccess compares the order with lookups of every permission.
func TestRemediesAreOrderedByAccess(t *testing.T) {
	e := portal(t)
	for _, question := range []string{
		"model:sales#edit@user:model_contributor",
		"model:sales#edit@user:other_company_admin",
		"diagram:draft#save@user:lock_holder_demoted",
	} {
		q := relationship(t, "%s", question)
		before := heldPermissions(t, e, q.Subject)
		previous := 0
		for _, remedy := range remediesOf(t, e, q, 100) {
			after := *e
			for _, c := range remedy {
				apply := engine.Overlay
				if c.Remove {
					apply = engine.WithoutKeys
				}
				after.Reader = apply(after.Reader, []engine.Relationship{c.Relationship})
			}
			gained := heldPermissions(t, &after, q.Subject)
			for permission := range before {
				delete(gained, permission)
			}
			if len(gained) < previous {
				t.Errorf("%s: %v grants %d permissions, but follows one that grants %d", question, remedy, len(gained), previous)
			}
			previous = len(gained)
		}
	}
}

func TestAdministrationIsTheLastRemedy(t *testing.T) {
	s, err := schema.Compile(`
		definition user {}
		definition tenant { relation admin: user; relation member: user; permission access = member + admin; }
		definition document {
			relation tenant: tenant
			relation viewer: user
			permission view = tenant->admin + (viewer & tenant->access)
		}`, schema.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, documents := range []int{2, 6000} { // the second exceeds what is counted
		var world []engine.Relationship
		for i := range documents {
			world = append(world, relationship(t, "document:%d#tenant@tenant:acme", i))
		}
		e := &engine.Engine{Schema: s, Reader: engine.NewMemory(world...)}
		got := fmt.Sprint(remediesOf(t, e, relationship(t, "document:0#view@user:new"), 5))
		want := "[[{false document:0#viewer@user:new} {false tenant:acme#member@user:new}] [{false tenant:acme#admin@user:new}]]"
		if got != want {
			t.Errorf("%d documents: got %s, want %s", documents, got, want)
		}
	}
}

func remediesOf(t *testing.T, e *engine.Engine, q engine.Relationship, most int) []engine.Remedy {
	t.Helper()
	_, steps, err := e.Explain(t.Context(), q.Resource, q.Relation, q.Subject)
	if err != nil {
		t.Fatal(err)
	}
	remedies, err := e.Remedies(t.Context(), q.Resource, q.Relation, q.Subject, steps, most)
	if err != nil || len(remedies) == 0 {
		t.Fatalf("%s: %v, %v", q, remedies, err)
	}
	return remedies
}

func heldPermissions(t *testing.T, e *engine.Engine, subject engine.Subject) map[string]bool {
	t.Helper()
	held := map[string]bool{}
	for _, r := range e.Schema.Relations() {
		if !r.IsPermission() {
			continue
		}
		for resource, err := range e.LookupResources(t.Context(), r.Type.Name, r.Name, subject, "") {
			if err != nil {
				t.Fatal(err)
			}
			held[r.String()+" "+resource.ID] = true
		}
	}
	return held
}

func TestRemedyThatDisplacesAnOwnerIsLast(t *testing.T) {
	e := &engine.Engine{Reader: engine.NewMemory(relationship(t, "doc:d#owner@user:ana")), Schema: compile(t, `use constraint
		definition user {}
		definition doc {
			relation owner: user
			relation viewer: user
			permission view = owner + viewer
			constraint one_owner = at_most_one(owner)
		}`)}
	q := relationship(t, "doc:d#view@user:bo")
	_, steps, err := e.Explain(t.Context(), q.Resource, q.Relation, q.Subject)
	if err != nil {
		t.Fatal(err)
	}
	remedies, err := e.Remedies(t.Context(), q.Resource, q.Relation, q.Subject, steps, 1)
	if err != nil || len(remedies) != 1 || remedies[0][0].Relationship.Relation != "viewer" {
		t.Errorf("%v, %v", remedies, err)
	}
}

func TestRemedyForExpiredGrant(t *testing.T) {
	s, err := schema.Compile(`use expiration
		definition user {}
		definition doc { relation viewer: user | user with expiration }`, schema.Options{})
	if err != nil {
		t.Fatal(err)
	}
	grant := relationship(t, "doc:a#viewer@user:ana[expiration:2020-01-01T00:00:00Z]")
	e := &engine.Engine{Schema: s, Reader: engine.NewMemory(grant), Now: grant.Trait.Expires.AddDate(0, 0, 1)}
	got := remediesOf(t, e, grant.Key(), 5)
	if len(got) != 1 || got[0][0] != (engine.Change{Relationship: grant.Key()}) {
		t.Errorf("got %v, want the grant to be written again", got)
	}
}
