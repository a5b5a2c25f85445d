package portal

import (
	"context"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// why returns the relationships that give a user a permission, from the object down to
// the user; none if the user does not have it.
func (v *view) why(ctx context.Context, userID string, on engine.Object, permission string) ([]*portalv1.Step, error) {
	return v.whyHas(ctx, subject(user(userID), ""), on, permission)
}

// whyHas is why for any subject.
func (v *view) whyHas(ctx context.Context, who engine.Subject, on engine.Object, permission string) ([]*portalv1.Step, error) {
	answer, step, err := v.engine.Explain(ctx, on, permission, who)
	if err != nil || answer.State != engine.Yes {
		return nil, err
	}
	var steps []*portalv1.Step
	for _, r := range step.Granting() {
		steps = append(steps, v.step(r))
	}
	return steps, nil
}

// excludedBy returns the relationships behind the first exclusion that applies in a denial.
func excludedBy(s *engine.Step) []engine.Relationship {
	if s.Kind == engine.StepExclusion && len(s.Steps) == 2 && s.Steps[1].State == engine.Yes {
		return s.Steps[1].Granting()
	}
	for _, below := range s.Steps {
		if found := excludedBy(below); found != nil {
			return found
		}
	}
	return nil
}

// step returns a relationship as data and as a sentence.
func (v *view) step(r engine.Relationship) *portalv1.Step {
	return &portalv1.Step{
		Resource: r.Resource.String(), Relation: r.Relation, Subject: r.Subject.String(),
		Sentence: v.sentence(r),
	}
}

// sentence describes a relationship in words.
func (v *view) sentence(r engine.Relationship) string {
	on := v.called(r.Resource)
	who := v.called(r.Subject.Object)
	is := "is"
	switch {
	case r.Subject.IsWildcard():
		who = "everybody"
	case r.Subject.Relation != "" && r.Subject.Type == "group":
		who = "the members of " + who
		is = "are"
	case r.Subject.Relation != "":
		who = "the holders of " + who
		is = "are"
	}
	switch r.Relation {
	case "company", "subscription", "model", "service":
		return humanize.Capital(on) + " belongs to " + who
	case "pool_user":
		return humanize.Capital(who) + " " + is + " registered in " + on
	case "deactivated":
		return humanize.Capital(who) + " " + is + " deactivated"
	case "participant":
		return humanize.Capital(who) + " " + is + " included in " + on
	case "direct_member":
		return humanize.Capital(who) + " " + is + " in " + on
	case "holder":
		return humanize.Capital(who) + " has " + on
	case "create_open", "publish_open", "editor_share_open":
		return "The switch “" + r.Relation + "” of " + on + " is on"
	case "published":
		return humanize.Capital(on) + " is published"
	case "checked_out_by":
		return humanize.Capital(who) + " has checked out " + on
	}
	return humanize.Capital(who) + " " + is + " " + strings.ReplaceAll(r.Relation, "_", " ") + " of " + on
}
