package datacmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// shownExamples is the number of examples per permission, and of exceptions per example.
const shownExamples = 10

// accessOutput collects and prints the responses of a comparison.
type accessOutput struct {
	app     *cli.App
	list    *cli.Printer // for the formats that list every difference
	started bool

	total            *pembav1.AccessSummary
	continued        map[string]bool // permissions counted by several calls, whose subjects may overlap
	everybody, named []differenceJSON
	examples         map[string]int
}

func newAccessOutput(a *cli.App) *accessOutput {
	o := &accessOutput{app: a, total: &pembav1.AccessSummary{}, continued: map[string]bool{}, examples: map[string]int{}}
	if a.Format == "jsonl" || a.Format == "csv" || a.Format == "table" {
		o.list = a.List("change", "resource", "permission", "subject", "before", "after", "exceptions", "reason")
	}
	return o
}

type differenceJSON struct {
	Change     string   `json:"change"`
	Resource   string   `json:"resource"`
	Permission string   `json:"permission"`
	Subject    string   `json:"subject"`
	Before     string   `json:"before"`
	After      string   `json:"after"`
	Exceptions []string `json:"exceptions,omitempty"`
	Reason     string   `json:"reason,omitempty"`
	GrantedBy  []string `json:"granted_by,omitempty"`
}

type accessCountJSON struct {
	Permission      string `json:"permission"`
	Gained          uint64 `json:"gained"`
	Lost            uint64 `json:"lost"`
	Unsure          uint64 `json:"unsure"`
	Subjects        uint64 `json:"subjects"`
	SubjectsAtLeast bool   `json:"subjects_at_least,omitempty"`
	Everybody       bool   `json:"everybody,omitempty"`
	Resources       uint64 `json:"resources"`
}

type comparisonJSON struct {
	Complete       bool              `json:"complete"`
	Limit          string            `json:"limit,omitempty"`
	From           uint64            `json:"from,string"`
	To             uint64            `json:"to,string"`
	Permissions    []accessCountJSON `json:"permissions"`
	NewPermissions []string          `json:"new_permissions,omitempty"`
	Examples       []differenceJSON  `json:"examples"`
	Model          *modelPlanJSON    `json:"model,omitempty"`
}

func accessWord(p v1.CheckPermissionResponse_Permissionship) string {
	if p == v1.CheckPermissionResponse_PERMISSIONSHIP_UNSPECIFIED {
		return "error"
	}
	return [...]string{"denied", "conditional", "allowed"}[cli.StateOf(p)]
}

func (o *accessOutput) add(d *pembav1.AccessDifference) error {
	j := differenceJSON{
		Change: strings.ToLower(strings.TrimPrefix(d.Kind.String(), "KIND_")), Resource: cli.ObjectOf(d.Resource).String(),
		Permission: d.Permission, Subject: cli.ObjectOf(d.Subject).String(),
		Before: accessWord(d.Before), After: accessWord(d.After), Reason: d.Reason,
	}
	for _, id := range d.Exceptions {
		j.Exceptions = append(j.Exceptions, d.Subject.GetObjectType()+":"+id)
	}
	for _, r := range d.GrantedBy {
		j.GrantedBy = append(j.GrantedBy, cli.RelationshipFrom(r).String())
	}
	if o.list != nil {
		return o.list.Add(cli.Item{Value: j, Cells: []string{j.Change, j.Resource, j.Permission, j.Subject, j.Before, j.After, strings.Join(j.Exceptions, " "), j.Reason}})
	}
	key, kept := d.Resource.GetObjectType()+"#"+d.Permission, &o.named
	if d.Subject.GetObjectId() == engine.Wildcard {
		key, kept = key+engine.Wildcard, &o.everybody
	}
	if o.examples[key]++; o.examples[key] <= shownExamples {
		*kept = append(*kept, j)
	}
	return nil
}

func countedName(c *pembav1.AccessCount) string { return c.ResourceType + "#" + c.Permission }

// addSummary makes the summary of the latest call the total, by adding the earlier counts.
func (o *accessOutput) addSummary(s *pembav1.AccessSummary) {
	s.Resources += o.total.Resources
	s.ModelPlan = cmp.Or(s.ModelPlan, o.total.ModelPlan)
	for _, earlier := range o.total.Permissions {
		name := countedName(earlier)
		i, found := slices.BinarySearchFunc(s.Permissions, name, func(c *pembav1.AccessCount, name string) int { return cmp.Compare(countedName(c), name) })
		if !found {
			s.Permissions = slices.Insert(s.Permissions, i, earlier)
			continue
		}
		c := s.Permissions[i]
		c.Gained, c.Lost, c.Unsure, c.Resources = c.Gained+earlier.Gained, c.Lost+earlier.Lost, c.Unsure+earlier.Unsure, c.Resources+earlier.Resources
		c.Subjects, c.Everybody, o.continued[name] = max(c.Subjects, earlier.Subjects), c.Everybody || earlier.Everybody, true
	}
	o.total = s
}

func (o *accessOutput) print(r *pembav1.CompareAccessRequest) error {
	s, plan := o.total, modelPlanData(o.total.ModelPlan)
	if o.list != nil {
		err := o.list.Close()
		o.app.Note("%s", plan.text()+comparisonVerdict(r, s))
		return err
	}
	j := comparisonJSON{
		Complete: s.Complete, Limit: s.Limit, From: s.BeforeRevision, To: s.AfterRevision, NewPermissions: s.NewPermissions,
		Permissions: []accessCountJSON{}, Examples: append(append([]differenceJSON{}, o.everybody...), o.named...), Model: plan,
	}
	for _, c := range s.Permissions {
		name := countedName(c)
		j.Permissions = append(j.Permissions, accessCountJSON{name, c.Gained, c.Lost, c.Unsure, c.Subjects, o.continued[name], c.Everybody, c.Resources})
	}
	return o.app.One(nil, cli.Item{Value: j, Text: plan.text() + j.countsText() + j.examplesText() + comparisonVerdict(r, s)})
}

func (j *comparisonJSON) countsText() string {
	if len(j.Permissions) == 0 {
		return ""
	}
	rows := [][]string{{"permission", "gained", "lost", "unsure", "subjects", "resources"}}
	for _, c := range j.Permissions {
		subjects := fmt.Sprint(c.Subjects)
		if c.Everybody {
			subjects = "everybody"
		} else if c.SubjectsAtLeast {
			subjects = ">=" + subjects
		}
		rows = append(rows, []string{c.Permission, fmt.Sprint(c.Gained), fmt.Sprint(c.Lost), fmt.Sprint(c.Unsure), subjects, fmt.Sprint(c.Resources)})
	}
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len(cell))
		}
	}
	var b strings.Builder
	for _, row := range rows {
		fmt.Fprintf(&b, "%-*s", widths[0], row[0])
		for i := 1; i < len(row); i++ {
			fmt.Fprintf(&b, "  %*s", widths[i], row[i])
		}
		b.WriteByte('\n')
	}
	return b.String() + "\n"
}

func (j *comparisonJSON) examplesText() string {
	width := 0
	for _, d := range j.Examples {
		width = max(width, len(d.heading()))
	}
	var b strings.Builder
	for _, d := range j.Examples {
		b.WriteString(strings.TrimRight(fmt.Sprintf("%-*s   %s", width, d.heading(), d.detail()), " ") + "\n")
	}
	more := -len(j.Examples)
	for _, c := range j.Permissions {
		more += int(c.Gained + c.Lost + c.Unsure)
	}
	if more > 0 {
		fmt.Fprintf(&b, "and %d more; -o jsonl or -o csv lists all\n", more)
	}
	return b.String()
}

func (d *differenceJSON) heading() string {
	subject := d.Subject
	if strings.HasSuffix(subject, ":"+engine.Wildcard) {
		subject = "everybody (" + subject + ")"
	}
	sign := cmp.Or(map[string]string{"gained": "+", "lost": "-"}[d.Change], "?")
	return strings.Join([]string{sign, d.Resource, d.Permission, subject}, " ")
}

func (d *differenceJSON) detail() string {
	var parts []string
	if n := len(d.Exceptions); n > shownExamples {
		parts = append(parts, fmt.Sprintf("except %s and %d more", strings.Join(d.Exceptions[:shownExamples], ", "), n-shownExamples))
	} else if n > 0 {
		parts = append(parts, "except "+strings.Join(d.Exceptions, ", "))
	}
	if d.Reason != "" {
		parts = append(parts, d.Reason)
	} else if d.Before == "conditional" || d.After == "conditional" {
		parts = append(parts, "now "+d.After+", was "+d.Before)
	}
	if len(d.GrantedBy) > 0 && d.Change == "lost" {
		parts = append(parts, "had it by "+d.GrantedBy[0])
	} else if len(d.GrantedBy) > 0 {
		parts = append(parts, "by "+d.GrantedBy[0])
	}
	return strings.Join(parts, "; ")
}

// comparisonVerdict returns the last lines. Only a complete comparison says "no difference".
func comparisonVerdict(r *pembav1.CompareAccessRequest, s *pembav1.AccessSummary) string {
	text := ""
	if len(s.NewPermissions) > 0 {
		text = "new, not compared: " + strings.Join(s.NewPermissions, ", ") + "\n"
	}
	if !s.Complete {
		return text + "INCOMPLETE: there may be differences that are not shown"
	}
	if len(s.Permissions) == 0 {
		text += "no difference in access"
		if len(r.Permissions) > 0 || r.Resource != "" || r.Subject != "" {
			text += " within the selection"
		}
		if r.GetSchema() != nil {
			text += " for this revision's relationships; this does not prove the schemas equivalent"
		} else if r.GetModel() != "" {
			text += " for this revision's tuples; this does not prove the models equivalent"
		}
		text += "\n"
	}
	if r.GetRevision() != nil {
		return text + fmt.Sprintf("complete, from revision %d to %d", s.BeforeRevision, s.AfterRevision)
	}
	return text + fmt.Sprintf("complete, at revision %d", s.BeforeRevision)
}
