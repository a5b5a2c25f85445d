package engine_test

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
)

// answers demands that the answers before a transaction, changed as DiffAnswers says, are
// those after it.
func (f *following) answers(ctx context.Context, before, after *engine.SetReader, was engine.SetRows, changes engine.SetChanges, at, next moment) error {
	changed, err := engine.DiffAnswers(ctx, before, after, &changes)
	if err != nil || changes.Len() == 0 || before.Unanswered+after.Unanswered > 0 {
		return err
	}
	is := engine.SetRows{Members: maps.Clone(was.Members), Links: maps.Clone(was.Links)}
	is.Apply(changes)
	objects, later := at.objects(), next.objects()
	var subjects []engine.Object
	for _, t := range f.subjects {
		subjects = append(subjects, engine.Object{Type: t.Name, ID: enginetest.Nowhere})
	}
	maps.Copy(objects, later)
	for o := range objects {
		if slices.ContainsFunc(f.subjects, func(t *schema.Type) bool { return t.Name == o.Type }) {
			subjects = append(subjects, o)
		}
	}
	for _, r := range f.follow {
		for o := range objects {
			for _, subject := range subjects {
				if o.Type != r.Type.Name || o == subject { // "self" also holds for objects without rows
					continue
				}
				set := engine.SetRef{Object: o, Relation: r.Name}
				got, told := changed[engine.MemberRow{Set: set, Member: subject}]
				if !told {
					got, told = changed[engine.MemberRow{Set: set, Member: engine.Object{Type: subject.Type, ID: engine.Wildcard}}]
				}
				if !told {
					got = joined(was, set, subject)
				}
				if want := joined(is, set, subject); got != want {
					return fmt.Errorf("%s@%s: by the changed answers %v it is %s, want %s", set, subject, changed, got, want)
				}
			}
		}
	}
	return nil
}
