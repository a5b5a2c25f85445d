package querycmd

import (
	"context"
	"regexp"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Explain asks a question and for the way to its answer.
func Explain(ctx context.Context, c *cli.Client, q Question, at string, values *structpb.Struct) (result, error) {
	r, err := c.Explains.Explain(ctx, &pembav1.ExplainRequest{
		Consistency: cli.ConsistencyAt(at), Resource: relproto.Object(q.Resource), Permission: q.Permission,
		Subject: relproto.Subject(q.Subject), Context: values, Remedies: NearestShown,
	})
	if err != nil {
		return result{}, err
	}
	return resultOf(ctx, c, r), nil
}

func resultOf(ctx context.Context, c *cli.Client, r *pembav1.ExplainResponse) result {
	out := result{
		answer:   engine.Answer{State: cli.StateOf(r.GetPermissionship()), Missing: r.GetPartialCaveatInfo().GetMissingRequiredContext()},
		revision: c.Number(ctx, r.GetCheckedAt().GetToken()), undecided: r.GetUndecided(), steps: stepsOf(r.GetSteps()),
		leftOut: int(r.GetStepsLeftOut()), authors: authorsOf(r.GetSteps()),
	}
	if until := r.GetExpiresAt(); until != nil {
		out.answer.Until = until.AsTime()
	}
	for _, remedy := range r.GetRemedies() {
		var changes engine.Remedy
		for _, u := range remedy.GetChanges() {
			changes = append(changes, engine.Change{
				Remove:       u.GetOperation() == v1.RelationshipUpdate_OPERATION_DELETE,
				Relationship: cli.RelationshipFrom(u.GetRelationship()),
			})
		}
		out.nearest = append(out.nearest, changes)
	}
	return out
}

// stepsOf ties steps together again, which name each other by their places, and
// returns the first; nil for none. A place that is not in the list is passed
// over.
func stepsOf(list []*pembav1.ExplainStep) *engine.Step {
	if len(list) == 0 {
		return nil
	}
	steps := make([]engine.Step, len(list))
	for i, wire := range list {
		s := &steps[i]
		*s = engine.Step{
			Kind: kindOf(wire.GetKind()), State: cli.StateOf(wire.GetPermissionship()),
			Resource: cli.ObjectOf(wire.GetResource()), Relation: wire.GetRelation(),
			Stored: wire.GetStored(), All: wire.GetAll(), Missing: wire.GetMissing(), Repeated: wire.GetRepeated(),
			Reason: wire.GetReason(), Undecided: wire.GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_UNSPECIFIED,
		}
		if wire.GetRelationship() != nil {
			r := cli.RelationshipFrom(wire.GetRelationship())
			s.Relationship = &r
		}
		if wire.AnsweredBy != nil && int(wire.GetAnsweredBy()) < len(steps) {
			s.Elsewhere = &steps[wire.GetAnsweredBy()]
		}
		for _, child := range wire.GetChildren() {
			if int(child) > i && int(child) < len(steps) { // below: a tree has no way back
				s.Steps = append(s.Steps, &steps[child])
			}
		}
	}
	return &steps[0]
}

// kindOf converts the kind of a step; one that is not known here is a set.
func kindOf(k pembav1.ExplainStep_Kind) engine.StepKind {
	if k < pembav1.ExplainStep_KIND_SET || k > pembav1.ExplainStep_KIND_NIL {
		return engine.StepSet
	}
	return engine.StepKind(k - pembav1.ExplainStep_KIND_SET)
}

// openSteps leaves of a walk that came to no answer the steps that have none.
func openSteps(s *engine.Step) *engine.Step {
	if s == nil {
		return nil
	}
	short := *s
	short.Steps = nil
	for _, below := range s.Steps {
		if below.Undecided || (below.Kind == engine.StepFollow && len(below.Steps) > 0 && below.Steps[0].Undecided) {
			short.Steps = append(short.Steps, openSteps(below))
		}
	}
	return &short
}

// explanation draws the steps of a walk as a tree, one line a step.
func explanation(color cli.Palette, root *engine.Step) string {
	if root == nil {
		return ""
	}
	return abbreviateRepeats(stepBranch(color, deciding(root, map[*engine.Step]bool{})).Draw(color))
}

// longID matches a long object id with the two characters before it.
var longID = regexp.MustCompile(`\w:[\w/|=+-]{32,}`)

// abbreviateRepeats shortens a long id after its first occurrence, from which it can be
// copied. An id stays whole if its short form would be ambiguous.
func abbreviateRepeats(text string) string {
	shorten := func(id string) string { return id[:8] + "…" + id[len(id)-4:] }
	occurrences, sharing := map[string]int{}, map[string]int{}
	for _, id := range longID.FindAllString(text, -1) {
		occurrences[id]++
		sharing[shorten(id)]++
	}
	seen := map[string]bool{}
	return longID.ReplaceAllStringFunc(text, func(id string) string {
		if short := shorten(id); seen[id] && sharing[short] == occurrences[id] {
			return short
		}
		seen[id] = true
		return id
	})
}

// deciding leaves out of a grant what did not contribute to it: the alternatives
// that were tried in vain. Of a refusal every step counts. Where that left out
// the only place that shows how a set was answered, it is shown here.
func deciding(s *engine.Step, shown map[*engine.Step]bool) *engine.Step {
	if s.Elsewhere != nil && !shown[s.Elsewhere] {
		s = s.Elsewhere
	}
	shown[s] = true
	alternatives := s.State != engine.No && !s.All &&
		s.Kind != engine.StepIntersection && s.Kind != engine.StepExclusion && s.Kind != engine.StepFollow
	short := *s
	short.Steps = nil
	for _, child := range s.Steps {
		if !alternatives || !inVain(child) {
			short.Steps = append(short.Steps, deciding(child, shown))
		}
	}
	return &short
}

// inVain reports whether a step granted nothing. A relationship that was
// followed granted nothing if the set it leads to did not.
func inVain(s *engine.Step) bool {
	if s.Kind == engine.StepFollow && len(s.Steps) == 1 {
		return inVain(s.Steps[0])
	}
	return s.State == engine.No
}

// stepBranch makes a branch of a step. A step that only leads to another one
// shares its line with it.
func stepBranch(color cli.Palette, s *engine.Step) cli.Branch {
	b := cli.Branch{Text: mark(color, s) + " " + stepText(color, s)}
	for next := aliased(s); next != nil; next = aliased(s) {
		b.Text += color.Dim(" = " + next.Relation)
		s = next
	}
	steps := s.Steps
	if only := onlyStep(s); only != nil {
		switch only.Kind {
		case engine.StepUnion, engine.StepIntersection, engine.StepExclusion:
			b.Text += color.Dim(": " + stepSubject(only))
			steps = only.Steps
		case engine.StepRelationship:
			return stepBranch(color, only)
		case engine.StepFollow:
			b.Text += color.Dim(" by " + only.Relationship.String())
			steps = only.Steps
		}
	}
	for _, child := range steps {
		b.Below = append(b.Below, stepBranch(color, child))
	}
	return b
}

// aliased returns the permission for which a set is only another name, or nil. A relation,
// or a step with a remark, keeps its own line.
func aliased(s *engine.Step) *engine.Step {
	next := onlyStep(s)
	if next == nil || next.Kind != engine.StepSet || s.Reason != "" || next.Reason != "" ||
		len(next.Steps) == 0 || next.Steps[0].Relationship != nil {
		return nil
	}
	return next
}

// onlyStep returns the step that stands alone below a set or an arrow and says
// the same, nil when there is none.
func onlyStep(s *engine.Step) *engine.Step {
	if len(s.Steps) != 1 || (s.Kind != engine.StepSet && s.Kind != engine.StepArrow) {
		return nil
	}
	only := s.Steps[0]
	if only.State == s.State || (only.Kind == engine.StepFollow && only.State == engine.Yes) {
		return only
	}
	return nil
}

func mark(color cli.Palette, s *engine.Step) string {
	switch {
	case s.Undecided:
		return color.Maybe("…")
	case s.State == engine.Yes && s.Kind == engine.StepFollow:
		return color.Dim("→") // it leads on: what it leads to decides
	case s.State == engine.Yes:
		return color.Good("✓")
	case s.State == engine.Conditional:
		return color.Maybe("?")
	}
	return color.Bad("✗")
}

// stepText says what a step did.
func stepText(color cli.Palette, s *engine.Step) string {
	text := stepSubject(s)
	switch {
	case s.Undecided && s.Reason == "" && len(s.Steps) == 0:
		text += color.Maybe(" (not decided within the depth limit)")
	case s.Reason != "" && s.Undecided:
		text += color.Maybe(" (" + s.Reason + ")")
	case s.Undecided:
	case s.Reason != "":
		text += color.Dim(" (" + s.Reason + ")")
	case s.Repeated:
		text += color.Dim(" (see above)")
	case s.State == engine.Conditional && len(s.Steps) == 0:
		text += color.Maybe(" (needs " + strings.Join(s.Missing, ", ") + ")")
	case s.Stored && s.State == engine.No && len(s.Steps) == 0:
		text += color.Dim(" (" + whyNot(s.Relationship.Trait) + ")")
	}
	return text
}

func stepSubject(s *engine.Step) string {
	switch s.Kind {
	case engine.StepSet:
		return s.Resource.String() + "#" + s.Relation
	case engine.StepUnion:
		return "one of " + s.Relation
	case engine.StepIntersection:
		return "all of " + s.Relation
	case engine.StepExclusion:
		return s.Relation // its minus says what is excluded
	case engine.StepArrow:
		return s.Relation + " of " + s.Resource.String()
	case engine.StepSelf:
		return "self: " + s.Resource.String()
	case engine.StepNil:
		return "nil: nobody"
	case engine.StepFollow:
		return s.Relationship.String()
	case engine.StepRelationship:
		if s.Stored {
			return s.Relationship.String()
		}
		return "no relationship " + s.Relationship.String()
	}
	return s.Kind.String()
}

// whyNot says why a stored relationship does not count.
func whyNot(t *engine.Trait) string {
	switch {
	case t == nil:
		return "does not count"
	case t.Caveat == "":
		return "expired"
	case t.Expires.IsZero():
		return "its caveat is false"
	}
	return "expired, or its caveat is false"
}

// stepJSON is a step as data.
type stepJSON struct {
	Kind         string       `json:"kind"`
	Result       string       `json:"result"` // allow, deny, conditional or undecided
	Resource     string       `json:"resource,omitempty"`
	Relation     string       `json:"relation,omitempty"` // of an operator: the expression
	Relationship string       `json:"relationship,omitempty"`
	Stored       bool         `json:"stored,omitempty"`
	Written      *writtenJSON `json:"written,omitempty"`
	Missing      []string     `json:"missing,omitempty"`
	Reason       string       `json:"reason,omitempty"`
	Repeated     bool         `json:"repeated,omitempty"`
	Steps        []stepJSON   `json:"steps,omitempty"`
}

func stepData(s *engine.Step, by authors) *stepJSON {
	if s == nil {
		return nil
	}
	data := &stepJSON{
		Kind: s.Kind.String(), Result: validationfile.Word(s.State), Relation: s.Relation,
		Stored: s.Stored, Written: by.of(s), Missing: s.Missing, Reason: s.Reason, Repeated: s.Repeated,
	}
	if s.Undecided {
		data.Result = "undecided"
	}
	if s.Resource.Type != "" {
		data.Resource = s.Resource.String()
	}
	if s.Relationship != nil {
		data.Relationship = s.Relationship.String()
	}
	for _, child := range s.Steps {
		data.Steps = append(data.Steps, *stepData(child, by))
	}
	return data
}

// ExplanationText is the explanation of an answer, without the answer.
func ExplanationText(r result, err error) string {
	switch {
	case err != nil:
		return cli.Indent(err.Error(), "  ")
	case r.steps == nil:
		return cli.Indent(r.undecided, "  ")
	}
	return cli.Indent(strings.TrimSpace(r.undecided+"\n"+explanation(cli.Palette{}, r.steps)), "  ")
}
