package bulk

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
)

func objectFilters(o engine.Object) []store.Filter {
	return []store.Filter{{ResourceType: o.Type, ResourceID: o.ID}, {Subject: &store.SubjectFilter{Type: o.Type, ID: o.ID}}}
}

// deletesOf returns the deletes of some filters, and the world after them.
func deletesOf(w enginetest.World, s *schema.Schema, filters []store.Filter) (*Deletes, enginetest.World) {
	selected := func(r engine.Relationship) bool {
		return slices.ContainsFunc(filters, func(f store.Filter) bool { return f.Matches(&r) })
	}
	each := func(matches func(engine.Relationship) bool, visit func(engine.Relationship) error) error {
		for _, r := range w.Relationships {
			if !matches(r) {
				continue
			}
			if err := visit(r); err != nil {
				return err
			}
		}
		return nil
	}
	d := &Deletes{
		Kinds: map[effect.Kind]bool{}, Filters: filters, Model: effect.Model{Schemas: []*schema.Schema{s}},
		Visible: func(string) bool { return true },
		Each:    func(visit func(engine.Relationship) error) error { return each(selected, visit) },
		EachMatch: func(f store.Filter, visit func(engine.Relationship) error) error {
			return each(func(r engine.Relationship) bool { return f.Matches(&r) }, visit)
		},
	}
	after := w
	after.Relationships = nil
	for _, r := range w.Relationships {
		if selected(r) {
			d.Kinds[effect.KindOf(&r)] = true
		} else {
			after.Relationships = append(after.Relationships, r)
		}
	}
	return d, after
}

func namedObjects(w enginetest.World) (objects []engine.Object) {
	for _, r := range w.Relationships {
		for _, o := range []engine.Object{r.Resource, r.Subject.Object} {
			if o.ID != engine.Wildcard && !slices.Contains(objects, o) {
				objects = append(objects, o)
			}
		}
	}
	return objects
}

// firstGain compares all checks between the objects of a world, and returns "" if none is gained.
func firstGain(t *testing.T, s *schema.Schema, before, after enginetest.World) string {
	old, err := before.Reference()
	must(t, err)
	next, err := after.Reference()
	must(t, err)
	objects := namedObjects(before)
	for _, o := range objects {
		subject := engine.Subject{Object: o}
		for _, resource := range objects {
			for _, r := range s.Type(resource.Type).Members {
				if next.Check(resource, r.Name, subject) == enginetest.Yes && old.Check(resource, r.Name, subject) != enginetest.Yes {
					return engine.Relationship{Resource: resource, Relation: r.Name, Subject: subject}.String()
				}
			}
		}
	}
	return ""
}

func TestRemovingBannedSubjectMayGrant(t *testing.T) {
	eve := objectFilters(engine.Object{Type: "user", ID: "eve"})
	fromGroups := []store.Filter{{ResourceType: "group", Subject: eve[1].Subject}}
	for name, c := range map[string]struct {
		user, doc, stored string // additions
		filters           []store.Filter
		byName, want      bool
	}{
		"object":           {filters: eve},
		"subject":          {filters: eve[1:]},
		"with a relation":  {filters: eve, user: "relation manager: user", stored: "user:eve#manager@user:ana"},
		"other wildcard":   {filters: eve, doc: "relation public: group:*"},
		"only from groups": {filters: fromGroups, want: true},
		"by name":          {filters: fromGroups, byName: true, want: true},
		"banned group":     {filters: objectFilters(engine.Object{Type: "group", ID: "out"}), want: true},
		"public": {
			filters: eve, want: true, stored: "doc:a#public@user:*",
			doc: "relation public: user:*\npermission read = public - banned",
		},
		"self": {
			filters: eve[1:], want: true, stored: "user:eve#locked@group:out#member",
			user: "relation locked: group#member\npermission edit = self - locked",
		},
		"operand of all": {
			filters: eve, want: true, stored: "doc:a#party@user:eve doc:a#party@user:bo user:bo#manager@user:ana",
			user: "relation manager: user", doc: "relation party: user\npermission sign = party.all(manager)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := enginetest.World{Schema: fmt.Sprintf(`use self
				definition user {
					%s
				}
				definition group { relation member: user }
				definition doc {
					relation viewer: user
					relation banned: group#member
					permission view = viewer - banned
					%s
				}`, c.user, c.doc)}
			const banned = "doc:a#viewer@user:eve doc:a#banned@group:out#member group:out#member@user:eve "
			for text := range strings.FieldsSeq(banned + c.stored) {
				r, err := engine.ParseRelationship(text)
				must(t, err)
				w.Relationships = append(w.Relationships, r)
			}
			s := compile(t, w.Schema)
			d, after := deletesOf(w, s, c.filters)
			if c.byName {
				d.Filters = nil
			}
			got, err := d.MayGrant()
			must(t, err)
			if gain := firstGain(t, s, w, after); got != c.want || (gain != "") != c.want {
				t.Errorf("MayGrant is %t, and the reference gains %q; want %t", got, gain, c.want)
			}
		})
	}
}

func TestHarmlessObjectDeletesGrantNothing(t *testing.T) {
	spared := 0
	seed := testenv.Seed(t)
	for i := range testenv.Size(60, 1000) {
		w := enginetest.NewWorld(seed + uint64(i))
		s := compile(t, w.Schema)
		for _, o := range namedObjects(w) {
			d, after := deletesOf(w, s, objectFilters(o))
			mayGrant, err := d.MayGrant()
			must(t, err)
			d.Filters = nil
			byName, err := d.MayGrant()
			must(t, err)
			if mayGrant || !byName { // the filters did not decide
				continue
			}
			spared++
			if gain := firstGain(t, s, w, after); gain != "" {
				t.Fatalf("the delete of %s gives %s, but MayGrant denies that\n%s", o, gain, w)
			}
		}
	}
	t.Logf("the filters spared %d comparisons", spared)
	if spared == 0 {
		t.Error("want some")
	}
}
