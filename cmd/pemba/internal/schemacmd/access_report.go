package schemacmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/witness"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/schema"
)

// The directions of an accessEdit, in the order of the report.
const (
	directionGain      = "gain"
	directionLoss      = "loss"
	directionUndecided = "undecided"
)

var directionNames = [...]string{witness.Gain: directionGain, witness.Loss: directionLoss}

// accessReport is the result of schema diff --access. All names are those in the user's files.
type accessReport struct {
	Edits       []*accessEdit      `json:"edits"`       // in the order of compareEdits
	Permissions []accessPermission `json:"permissions"` // that both schemas have
	Added       []string           `json:"added"`
	Removed     []string           `json:"removed"`

	openFGA  bool
	unjudged int // undecided edits that are no verdict on a permission
}

// accessEdit is a declaration with the permissions that it changes in one direction, or leaves undecided.
type accessEdit struct {
	Direction string `json:"direction"`
	Name      string `json:"name"` // type#name, a caveat, or the type of a statement or of added or removed permissions
	File      string `json:"file"`
	Line      int    `json:"line"`
	Column    int    `json:"column"`
	InOld     bool   `json:"in_old,omitempty"` // the position is in OLD, because NEW lacks the declaration
	Message   string `json:"message"`          // one line

	Before string `json:"before,omitempty"` // the declaration
	After  string `json:"after,omitempty"`

	Permissions []string         `json:"permissions"`        // that of the clearest example first, then the nearest
	Examples    []*accessExample `json:"examples,omitempty"` // one for each permission, unless it is removed or undecided
}

// accessPermission is the verdict on a permission. It is unchanged if it has no other.
type accessPermission struct {
	Name      string   `json:"name"`
	Verdicts  []string `json:"verdicts"`            // gains, loses, undecided; or only unchanged
	Gains     []string `json:"gains,omitempty"`     // types of subjects
	Loses     []string `json:"loses,omitempty"`     // types of subjects
	Undecided string   `json:"undecided,omitempty"` // the reason
}

// accessExample is a check that the engine answers differently under the two schemas.
type accessExample struct {
	Resource      string                `json:"resource"`
	Permission    string                `json:"permission"`
	Subject       string                `json:"subject"`
	Before        string                `json:"before"`
	After         string                `json:"after"`
	Relationships []exampleRelationship `json:"relationships"`
	Violations    []string              `json:"violations,omitempty"` // of constraints

	subjectType   string
	isConditional bool
	needsNewData  bool // the old schema refuses one of its relationships, other than a wildcard
}

type exampleRelationship struct {
	Relationship string `json:"relationship"`
	RefusedBy    string `json:"refused_by,omitempty"` // old or new
}

func diffAccess(ctx context.Context, a *cli.App, before, after *source, failOn []string) error {
	if doubt := doubtAboutOld(before, after); doubt != "" {
		if len(failOn) > 0 {
			return cli.Refusedf("%s", doubt)
		}
		a.Note("warning: %s", doubt)
	}
	progress, finish := comparisonProgress(a)
	found, err := witness.New(before.schema, after.schema, after.openFGA).Report(ctx, progress)
	finish()
	if err != nil {
		return err
	}
	report := newAccessReport(before, after, found)
	if err := printOrAnnotate(a, report, after, failOn); err != nil {
		return err
	}
	if slices.ContainsFunc(report.Edits, func(e *accessEdit) bool { return e.fails(failOn) }) {
		return cli.ErrNegative
	}
	return nil
}

func (e *accessEdit) fails(failOn []string) bool {
	return slices.Contains(failOn, e.Direction) || (len(failOn) > 0 && e.Direction == directionUndecided)
}

// comparisonProgress draws a bar on a terminal, and otherwise writes a line now and then, for the log of a CI job.
func comparisonProgress(a *cli.App) (progress func(done, total int), finish func()) {
	const noteEvery = 5 * time.Second
	bar := a.Progress(-1, "comparing")
	last := time.Now()
	return func(done, total int) {
		bar.Set(int64(done), int64(total))
		if bar == nil && time.Since(last) >= noteEvery {
			last = time.Now()
			a.Note("comparing: %d %% done", 100*done/total)
		}
	}, bar.Finish
}

// reportBuilder puts the findings of a comparison into the names and positions of its sources.
type reportBuilder struct {
	*accessReport
	before, after *source

	edits          map[editKey]*accessEdit
	changedCaveats map[string]bool
}

type editKey struct{ direction, name, reason string }

func newAccessReport(before, after *source, found *witness.Report) *accessReport {
	b := &reportBuilder{before: before, after: after, edits: map[editKey]*accessEdit{}, changedCaveats: map[string]bool{}}
	b.accessReport = &accessReport{Edits: []*accessEdit{}, Permissions: []accessPermission{}, openFGA: after.openFGA}
	b.Added = b.names(found.Added)
	b.Removed = b.names(found.Removed)
	for _, c := range after.schema.Caveats() {
		old, existed := before.declarations[c.Name]
		b.changedCaveats[c.Name] = existed && old.text != after.declarations[c.Name].text
	}
	attributed := [2]map[witness.Set]bool{{}, {}}
	for _, effect := range found.Effects {
		for _, x := range effect.Examples {
			attributed[effect.Direction][permissionOf(x)] = true
			b.addExample(effect.Direction, after.name(effect.Edit), x)
		}
	}
	for _, p := range found.Permissions {
		b.addVerdict(p)
		for d, f := range p.Findings {
			if f.Example != nil && !attributed[d][p.Set] { // no relation or permission on the way is edited
				b.addExample(witness.Direction(d), cmp.Or(b.changedCaveat(p.Set), after.name(p.Set)), f.Example)
			}
		}
	}
	b.addRemoved(found.Removed)
	for key, e := range b.edits {
		e.Message = e.message(key.reason)
		e.moveClearestFirst()
	}
	unjudged := slices.Concat(b.possibleRenames(), weakenedConstraints(before, after), weakenedStatements(before, after))
	b.unjudged = len(unjudged)
	b.Edits = append(b.Edits, unjudged...)
	slices.SortStableFunc(b.Edits, compareEdits)
	return b.accessReport
}

// compareEdits orders by direction, then by urgency, and then puts the farthest-reaching first.
func compareEdits(x, y *accessEdit) int {
	return cmp.Or(
		cmp.Compare(x.Direction, y.Direction), x.urgency()-y.urgency(), len(y.Permissions)-len(x.Permissions),
		cmp.Compare(x.File, y.File), x.Line-y.Line,
	)
}

// urgency is lowest for a gain on existing data or by a new wildcard. Other gains wait until
// somebody writes a new kind of relationship, which is usually the purpose of the edit.
func (e *accessEdit) urgency() int {
	if e.Direction == directionGain && slices.ContainsFunc(e.Examples, func(x *accessExample) bool { return !x.needsNewData }) {
		return 0
	}
	return 1
}

func permissionOf(x *witness.Example) witness.Set {
	return witness.Set{Type: x.Resource.Type, Name: x.Permission}
}

func (b *reportBuilder) names(sets []witness.Set) []string {
	names := []string{}
	for _, set := range sets {
		names = append(names, b.after.name(set))
	}
	return names
}

// edit returns the entry for a key. A new one gets the position of the declaration with a name.
func (b *reportBuilder) edit(key editKey, name string) *accessEdit {
	if b.edits[key] == nil {
		old := b.before.declarations[name]
		current, exists := b.after.declarations[name]
		at := current.at
		if !exists {
			at = old.at
		}
		e := &accessEdit{Direction: key.direction, Name: name, File: at.File, Line: at.Line, Column: at.Column, InOld: !exists}
		if old.text != current.text {
			e.Before = old.text
			e.After = current.text
		}
		b.edits[key] = e
		b.Edits = append(b.Edits, e)
	}
	return b.edits[key]
}

func (b *reportBuilder) addExample(d witness.Direction, edited string, x *witness.Example) {
	e := b.edit(editKey{direction: directionNames[d], name: edited}, edited)
	permission := b.after.name(permissionOf(x))
	if !slices.Contains(e.Permissions, permission) { // one line of an OpenFGA model can be two edits
		e.Permissions = append(e.Permissions, permission)
		e.Examples = append(e.Examples, b.example(x))
	}
}

func (b *reportBuilder) example(x *witness.Example) *accessExample {
	check := b.after.plain(engine.Relationship{Resource: x.Resource, Relation: x.Permission, Subject: x.Subject})
	out := &accessExample{
		Resource: check.Resource.String(), Permission: check.Relation, Subject: check.Subject.String(),
		Before: validationfile.Word(x.Before), After: validationfile.Word(x.After), Relationships: []exampleRelationship{},
		subjectType: x.Subject.Type, isConditional: x.Before == engine.Conditional || x.After == engine.Conditional,
	}
	for _, r := range x.Relationships {
		shown := exampleRelationship{Relationship: b.after.plain(r.Relationship).String()}
		switch {
		case r.RefusedBefore:
			shown.RefusedBy = "old"
			out.needsNewData = out.needsNewData || r.Subject.ID != engine.Wildcard
		case r.RefusedAfter:
			shown.RefusedBy = "new"
		}
		out.Relationships = append(out.Relationships, shown)
	}
	for _, v := range x.Violations {
		out.Violations = append(out.Violations, v.String())
	}
	return out
}

func (b *reportBuilder) addVerdict(p *witness.Permission) {
	gain := p.Findings[witness.Gain]
	loss := p.Findings[witness.Loss]
	out := accessPermission{
		Name: b.after.name(p.Set), Gains: b.names(gain.Subjects), Loses: b.names(loss.Subjects),
		Undecided: cmp.Or(gain.Undecided, loss.Undecided),
	}
	if gain.Example != nil {
		out.Verdicts = append(out.Verdicts, "gains")
	}
	if loss.Example != nil {
		out.Verdicts = append(out.Verdicts, "loses")
	}
	if out.Undecided != "" {
		out.Verdicts = append(out.Verdicts, "undecided")
		caveat := b.changedCaveat(p.Set)
		e := b.edit(editKey{directionUndecided, caveat, out.Undecided}, cmp.Or(caveat, out.Name))
		e.Permissions = append(e.Permissions, out.Name)
	}
	if out.Verdicts == nil {
		out.Verdicts = []string{"unchanged"}
	}
	b.Permissions = append(b.Permissions, out)
}

// changedCaveat returns a changed caveat on which a permission depends, or "".
func (b *reportBuilder) changedCaveat(set witness.Set) string {
	for _, s := range []*schema.Schema{b.after.schema, b.before.schema} {
		for _, r := range engine.MadeOf(s.Relation(set.Type, set.Name)) {
			for _, a := range r.Allowed {
				if a.Caveat != nil && b.changedCaveats[a.Caveat.Name] {
					return a.Caveat.Name
				}
			}
		}
	}
	return ""
}

// addRemoved adds one loss for each type, at the first of its removed permissions.
func (b *reportBuilder) addRemoved(removed []witness.Set) {
	for _, set := range removed {
		typeName := b.before.name(witness.Set{Type: set.Type})
		e := b.edit(editKey{directionLoss, typeName, "removed"}, b.before.name(set))
		e.Name = typeName
		e.Before = ""
		e.Permissions = append(e.Permissions, b.before.name(set))
	}
}

// moveClearestFirst selects the example that stands for all. Its subject has the most frequent type,
// because an edit of a relation such as parent is about the users that it lets in, and not about the
// parents. Among those, it has the fewest relationships, and is the nearest.
func (e *accessEdit) moveClearestFirst() {
	if len(e.Examples) == 0 {
		return
	}
	frequency := map[string]int{}
	for _, x := range e.Examples {
		frequency[x.subjectType]++
	}
	clearest := slices.MinFunc(e.Examples, func(x, y *accessExample) int {
		return cmp.Or(frequency[y.subjectType]-frequency[x.subjectType], len(x.Violations)-len(y.Violations), len(x.Relationships)-len(y.Relationships))
	})
	i := slices.Index(e.Examples, clearest)
	permission := e.Permissions[i]
	e.Examples = slices.Insert(slices.Delete(e.Examples, i, i+1), 0, clearest)
	e.Permissions = slices.Insert(slices.Delete(e.Permissions, i, i+1), 0, permission)
}

// shortNames lists the permissions of an edit whose name is their type.
func (e *accessEdit) shortNames() string {
	var names []string
	for _, p := range e.Permissions {
		names = append(names, strings.TrimPrefix(p, e.Name+"#"))
	}
	return someOf(names)
}

func (e *accessEdit) message(reason string) string {
	count := humanize.Count(len(e.Permissions), "permission")
	switch {
	case e.Direction == directionUndecided:
		return fmt.Sprintf("%s may have changed: %s", count, reason)
	case e.Examples == nil:
		return fmt.Sprintf("%s no longer has %s", e.Name, e.shortNames())
	case e.Direction == directionGain:
		return fmt.Sprintf("%s widens %s", e.Name, count)
	}
	return fmt.Sprintf("%s narrows %s", e.Name, count)
}
