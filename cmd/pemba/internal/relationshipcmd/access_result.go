package relationshipcmd

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// keptExamples is the number of examples per permission, and of subjects per total.
const keptExamples = 10

// accessResult accumulates the calls of one comparison.
type accessResult struct {
	target *pembav1.RelatedComparison
	newest *accessResult // for an earlier model, the result under the newest one

	total     *pembav1.AccessSummary
	continued map[string]bool // permissions and totals counted by several calls, whose subjects may overlap
	examples  []differenceJSON
	seen      map[string]int
}

func newAccessResult(target *pembav1.RelatedComparison) *accessResult {
	r := &accessResult{target: target}
	r.reset()
	return r
}

func (r *accessResult) reset() {
	r.total = &pembav1.AccessSummary{}
	r.continued = map[string]bool{}
	r.examples = nil
	r.seen = map[string]int{}
}

func (r *accessResult) addExample(d *pembav1.AccessDifference) {
	j := differenceData(d)
	key := fmt.Sprint(j.countedName(), j.rank())
	r.seen[key]++
	if r.seen[key] <= keptExamples {
		r.examples = append(r.examples, j)
	}
}

func countedName(c *pembav1.AccessCount) string { return c.ResourceType + "#" + c.Permission }

func findCount(s *pembav1.AccessSummary, c *pembav1.AccessCount) (int, bool) {
	return slices.BinarySearchFunc(s.Permissions, c, func(a, b *pembav1.AccessCount) int { return cmp.Compare(countedName(a), countedName(b)) })
}

// totalKey identifies a total. It sorts by kind, and then objects before usersets.
func totalKey(t *pembav1.AccessTotal) string {
	return fmt.Sprintf("%d %s %s %t", t.Kind, t.SubjectRelation, t.SubjectType, !t.Everybody)
}

// addSummary makes the summary of the latest call the total, by adding the earlier counts.
func (r *accessResult) addSummary(s *pembav1.AccessSummary) {
	s.Resources += r.total.Resources
	s.ModelPlan = cmp.Or(r.total.ModelPlan, s.ModelPlan)
	s.Coverage = cmp.Or(r.total.Coverage, s.Coverage)
	for _, earlier := range r.total.Permissions {
		i, found := findCount(s, earlier)
		if !found {
			s.Permissions = slices.Insert(s.Permissions, i, earlier)
			continue
		}
		c := s.Permissions[i]
		c.Gained += earlier.Gained
		c.Lost += earlier.Lost
		c.Unsure += earlier.Unsure
		c.Resources += earlier.Resources
		c.Subjects = max(c.Subjects, earlier.Subjects)
		c.Everybody = c.Everybody || earlier.Everybody
		r.continued[countedName(c)] = true
		c.Fingerprint ^= earlier.Fingerprint
	}
	for _, earlier := range r.total.Totals {
		i := slices.IndexFunc(s.Totals, func(t *pembav1.AccessTotal) bool { return totalKey(t) == totalKey(earlier) })
		if i < 0 {
			s.Totals = append(s.Totals, earlier)
			continue
		}
		t := s.Totals[i]
		r.continued[totalKey(t)] = t.Subjects+earlier.Subjects > uint64(len(t.SubjectIds)+len(earlier.SubjectIds))
		ids := sortedUnion(t.SubjectIds, earlier.SubjectIds)
		t.Subjects = max(t.Subjects, earlier.Subjects, uint64(len(ids)))
		t.SubjectIds = ids[:min(len(ids), keptExamples)]
		t.Everybody = t.Everybody || earlier.Everybody
		t.Permissions = sortedUnion(t.Permissions, earlier.Permissions)
		t.Resources += earlier.Resources
	}
	slices.SortFunc(s.Totals, func(a, b *pembav1.AccessTotal) int { return cmp.Compare(totalKey(a), totalKey(b)) })
	r.total = s
}

func sortedUnion(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// shown reports whether there are differences, other than those under the newest model.
func (r *accessResult) shown() bool {
	return slices.ContainsFunc(r.total.Permissions, func(c *pembav1.AccessCount) bool {
		if r.newest == nil {
			return true
		}
		i, found := findCount(r.newest.total, c)
		return !found || !proto.Equal(c, r.newest.total.Permissions[i])
	})
}

// name returns the schema, or the store and its models.
func (r *accessResult) name() string {
	if r.target.StoreId == "" {
		return "the main schema"
	}
	text := "store " + r.target.StoreId
	if r.target.StoreName != "" {
		text += fmt.Sprintf(" (%s)", r.target.StoreName)
	}
	before := r.total.Coverage.GetBeforeModelId()
	after := r.total.Coverage.GetAfterModelId()
	switch id := cmp.Or(r.target.ModelId, before, after); {
	case r.newest != nil:
		text += ", earlier model " + id
	case after != "" && after != id:
		text += ", models " + id + " and " + after
	case id != "":
		text += ", model " + id
	}
	return text
}
