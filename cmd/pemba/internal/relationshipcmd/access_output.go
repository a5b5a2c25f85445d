package relationshipcmd

import (
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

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
	Store      string   `json:"store,omitempty"`    // in listings
	Model      string   `json:"model_id,omitempty"` // in listings; empty for the newest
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

	Summary     string            `json:"summary,omitempty"`
	Totals      []accessTotalJSON `json:"totals,omitempty"`
	Store       string            `json:"store,omitempty"`
	ModelID     string            `json:"model_id,omitempty"` // empty for the newest
	Coverage    *coverageJSON     `json:"coverage,omitempty"`
	Compared    string            `json:"compared,omitempty"`
	NotCompared []string          `json:"not_compared,omitempty"`
	Related     []comparisonJSON  `json:"related,omitempty"`

	planDetails
}

type accessTotalJSON struct {
	Change          string   `json:"change"`
	SubjectType     string   `json:"subject_type"`
	SubjectRelation string   `json:"subject_relation,omitempty"`
	Subjects        uint64   `json:"subjects"`
	SubjectsAtLeast bool     `json:"subjects_at_least,omitempty"`
	Everybody       bool     `json:"everybody,omitempty"`
	SubjectIDs      []string `json:"subject_ids,omitempty"`
	Permissions     []string `json:"permissions"`
	Resources       uint64   `json:"resources"`
}

type coverageJSON struct {
	Permissions      uint32   `json:"permissions"`
	Relations        uint32   `json:"relations"`
	Usersets         bool     `json:"usersets"`
	OmittedRelations []string `json:"omitted_relations,omitempty"`
	Scoped           bool     `json:"scoped,omitempty"`
	FromTime         string   `json:"from_time"`
	ToTime           string   `json:"to_time"`
	FromModel        string   `json:"from_model_id,omitempty"`
	ToModel          string   `json:"to_model_id,omitempty"`
}

func changeWord(k pembav1.AccessDifference_Kind) string {
	return strings.ToLower(strings.TrimPrefix(k.String(), "KIND_"))
}

func accessWord(p v1.CheckPermissionResponse_Permissionship) string {
	if p == v1.CheckPermissionResponse_PERMISSIONSHIP_UNSPECIFIED {
		return "error"
	}
	return [...]string{"denied", "conditional", "allowed"}[cli.StateOf(p)]
}

func differenceData(d *pembav1.AccessDifference) differenceJSON {
	j := differenceJSON{
		Change: changeWord(d.Kind), Resource: cli.ObjectOf(d.Resource).String(),
		Permission: d.Permission, Subject: engine.Subject{Object: cli.ObjectOf(d.Subject), Relation: d.SubjectRelation}.String(),
		Before: accessWord(d.Before), After: accessWord(d.After), Reason: d.Reason,
	}
	for _, id := range d.Exceptions {
		j.Exceptions = append(j.Exceptions, d.Subject.GetObjectType()+":"+id)
	}
	for _, r := range d.GrantedBy {
		j.GrantedBy = append(j.GrantedBy, cli.RelationshipFrom(r).String())
	}
	return j
}

func (d *differenceJSON) countedName() string {
	typeName, _, _ := strings.Cut(d.Resource, ":")
	return typeName + "#" + d.Permission
}

// rank orders wildcards before objects, and those before usersets.
func (d *differenceJSON) rank() int {
	switch {
	case strings.HasSuffix(d.Subject, ":"+engine.Wildcard):
		return 0
	case strings.Contains(d.Subject, "#"):
		return 2
	}
	return 1
}

func rankedExamples(examples []differenceJSON) []differenceJSON {
	examples = append([]differenceJSON{}, examples...)
	slices.SortStableFunc(examples, func(a, b differenceJSON) int { return a.rank() - b.rank() })
	return examples
}

// row drops the last two cells, the store and the model, unless a store can be compared.
func (o *accessRun) row(cells ...string) []string {
	if o.request.StoreId == "" && o.request.GetRevision() == nil {
		return cells[:len(cells)-2]
	}
	return cells
}

func (o *accessRun) startList() {
	o.item = o.differenceItem
	o.list = o.app.List(o.row("change", "resource", "permission", "subject", "before", "after", "exceptions", "reason", "store", "model_id")...)
}

func (o *accessRun) differenceItem(r *accessResult, d *pembav1.AccessDifference) cli.Item {
	j := differenceData(d)
	j.Store = r.target.StoreId
	j.Model = r.target.ModelId
	cells := o.row(j.Change, j.Resource, j.Permission, j.Subject, j.Before, j.After, strings.Join(j.Exceptions, " "), j.Reason, j.Store, j.Model)
	return cli.Item{Value: j, Cells: cells}
}

func (r *accessResult) data() comparisonJSON {
	s := r.total
	j := comparisonJSON{
		Complete: s.Complete, Limit: s.Limit, From: s.BeforeRevision, To: s.AfterRevision, NewPermissions: s.NewPermissions,
		Permissions: []accessCountJSON{}, Examples: rankedExamples(r.examples), Model: modelPlanData(s.ModelPlan),
		Summary: r.sentence(), Store: r.target.StoreId, ModelID: r.target.ModelId,
	}
	for _, c := range s.Permissions {
		name := countedName(c)
		j.Permissions = append(j.Permissions, accessCountJSON{name, c.Gained, c.Lost, c.Unsure, c.Subjects, r.continued[name], c.Everybody, c.Resources})
	}
	for _, t := range s.Totals {
		j.Totals = append(j.Totals, accessTotalJSON{
			changeWord(t.Kind), t.SubjectType, t.SubjectRelation, t.Subjects, r.continued[totalKey(t)], t.Everybody, t.SubjectIds, t.Permissions, t.Resources,
		})
	}
	if c := s.Coverage; c != nil {
		j.Coverage = &coverageJSON{
			c.Permissions, c.Relations, c.Usersets, c.OmittedRelations, c.Scoped,
			timeparse.Format(c.BeforeTime.AsTime()), timeparse.Format(c.AfterTime.AsTime()), c.BeforeModelId, c.AfterModelId,
		}
	}
	return j
}

func (o *accessRun) print() error {
	j := o.results[0].data()
	text := j.Model.text() + o.text() + o.verdict()
	if o.list != nil {
		err := o.list.Close()
		o.app.Note("%s", text)
		return err
	}
	j.Complete = o.complete()
	j.Limit = o.limit()
	j.Compared = o.compared()
	j.NotCompared = o.omissions()
	j.planDetails = o.details
	for _, r := range o.results[1:] {
		if r.shown() || !r.total.Complete {
			j.Related = append(j.Related, r.data())
		}
	}
	return o.app.One(nil, cli.Item{Value: j, Text: text})
}
