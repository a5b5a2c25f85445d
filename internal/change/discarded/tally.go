package discarded

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
)

// Counts are numbers of entries.
type Counts map[Kind]int

// countedKinds are those that matter to an operator, in the order in which they are reported.
var countedKinds = []struct {
	kind      Kind
	one, many string
}{
	{Delete, "delete", "deletes"},
	{Ban, "ban", "bans"},
	{Deactivation, "portal deactivation", "portal deactivations"},
	{Narrow, "narrowed grant", "narrowed grants"},
	{Unclear, "change that may grant or revoke", "changes that may grant or revoke"},
	{Portal, "other portal action that may revoke", "other portal actions that may revoke"},
	{StoreDeleted, "deleted store", "deleted stores"},
	{Schema, "change of a schema or model", "changes of a schema or model"},
	{Move, "move", "moves"},
}

// Text lists the counts, such as "3 deletes, 1 ban". Of those that are 0, it has only the given kinds.
func (c Counts) Text(always ...Kind) string {
	var parts []string
	for _, k := range countedKinds {
		if c[k.kind] > 0 || slices.Contains(always, k.kind) {
			parts = append(parts, humanize.Irregular(c[k.kind], k.one, k.many))
		}
	}
	return strings.Join(parts, ", ")
}

// revoking returns the number of entries that may revoke.
func (c Counts) revoking() (total int) {
	for kind, n := range c {
		if kind.MayRevoke() {
			total += n
		}
	}
	return total
}

// Tally counts entries. The zero value is empty.
type Tally struct {
	Counts Counts
	parts  []*part
}

// Add takes the entries in the order of their revisions.
func (t *Tally) Add(e *Entry) {
	if t.Counts == nil {
		t.Counts = Counts{}
	}
	t.Counts[e.Kind]++
	if e.Kind == Gap { // it is no change, and has the revision of none
		return
	}
	if len(t.parts) == 0 || t.parts[len(t.parts)-1].revision != e.Revision {
		t.parts = append(t.parts, &part{author: author{e.Actor, e.Claim}, revision: e.Revision, partOf: e.PartOf, time: e.Time, counts: Counts{}})
	}
	t.parts[len(t.parts)-1].add(e)
}

// Largest returns up to n commands that may have revoked relationships, oldest first, and the number
// of the others. A mistake is usually among them.
func (t *Tally) Largest(n int) (largest []*Command, others int) {
	all := slices.DeleteFunc(group(t.parts), func(c *Command) bool { return c.Counts.revoking() == 0 })
	slices.SortStableFunc(all, func(a, b *Command) int { return cmp.Compare(b.Counts.revoking(), a.Counts.revoking()) })
	largest = all[:min(n, len(all))]
	slices.SortFunc(largest, func(a, b *Command) int { return cmp.Compare(a.First, b.First) })
	return largest, len(all) - len(largest)
}
