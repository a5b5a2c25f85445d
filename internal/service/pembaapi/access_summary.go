package pembaapi

import (
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// summaryHead describes the two states, and what is compared.
func summaryHead(c *accessdiff.Comparison, v *accessViews) *pembav1.AccessSummary {
	coverage := c.Coverage()
	texts := func(names []accessdiff.Name) (all []string) {
		for _, n := range names {
			all = append(all, v.before.Store.PlainType(n.String()))
		}
		return all
	}
	s := &pembav1.AccessSummary{
		BeforeAt: v.before.Token(), BeforeRevision: uint64(v.before.Snap.Revision()),
		AfterAt: v.after.Token(), AfterRevision: uint64(v.after.Snap.Revision()),
		NewPermissions: texts(coverage.New),
		Coverage: &pembav1.AccessCoverage{
			Permissions: uint32(coverage.Permissions), Relations: uint32(coverage.Relations), OmittedRelations: texts(coverage.Omitted),
			Usersets: c.Usersets, Scoped: c.Visible != nil, ChangedExpirations: coverage.Expirations,
			BeforeTime: apiconv.FromTime(c.Before.Now), AfterTime: apiconv.FromTime(c.After.Now), BeforeModelId: modelID(v.before.Store),
		},
	}
	if v.proposed == nil {
		s.Coverage.AfterModelId = modelID(v.after.Store)
	}
	return s
}

func modelID(in *openfga.State) string {
	if in == nil || in.Model == nil || in.Empty {
		return ""
	}
	return in.Model.ID
}

// summary returns the counts so far.
func (p *accessReport) summary() *pembav1.AccessSummary {
	s := proto.CloneOf(p.head)
	s.Resources = p.resources
	for _, c := range p.tally.Counts() {
		s.Permissions = append(s.Permissions, &pembav1.AccessCount{
			ResourceType: p.before.PlainType(c.Type), Permission: c.Relation,
			Gained: c.Differences[accessdiff.Gained], Lost: c.Differences[accessdiff.Lost], Unsure: c.Differences[accessdiff.Unsure],
			Subjects: c.Subjects, Resources: c.Resources, Everybody: c.Everybody, Fingerprint: c.Fingerprint,
		})
	}
	for _, t := range p.tally.Totals() {
		total := &pembav1.AccessTotal{
			Kind: pembav1.AccessDifference_Kind(t.Kind), SubjectType: p.before.PlainType(t.Subject.Type), SubjectRelation: t.Subject.Relation,
			Everybody: t.Everybody, Resources: t.Resources,
		}
		total.Subjects, total.SubjectIds = t.Subjects(defaultExamples)
		for _, c := range t.Permissions() {
			total.Permissions = append(total.Permissions, p.before.PlainType(c.String()))
		}
		s.Totals = append(s.Totals, total)
	}
	return s
}
