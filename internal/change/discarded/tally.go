package discarded

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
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

// Command is a write that may have revoked relationships, in one or more revisions.
type Command struct {
	Revision uint64 // its first
	Time     time.Time
	Actor    string
	Claim    attribution.Claim
	Counts   Counts

	total int
}

// Tally counts entries. The zero value is empty.
type Tally struct {
	Counts   Counts
	commands map[uint64]*Command
}

// Add counts an entry.
func (t *Tally) Add(e *Entry) {
	if t.Counts == nil {
		t.Counts = Counts{}
		t.commands = map[uint64]*Command{}
	}
	t.Counts[e.Kind]++
	if !e.Kind.MayRevoke() {
		return
	}
	c := t.commands[e.Command()]
	if c == nil {
		c = &Command{Revision: e.Command(), Time: e.Time, Actor: e.Actor, Claim: e.Claim, Counts: Counts{}}
		t.commands[c.Revision] = c
	}
	c.Counts[e.Kind]++
	c.total++
}

// Largest returns up to n commands, oldest first, and the number of the others. A mistake is
// usually among them.
func (t *Tally) Largest(n int) (largest []*Command, others int) {
	all := slices.SortedFunc(maps.Values(t.commands), func(a, b *Command) int {
		return cmp.Or(cmp.Compare(b.total, a.total), cmp.Compare(a.Revision, b.Revision))
	})
	largest = all[:min(n, len(all))]
	slices.SortFunc(largest, func(a, b *Command) int { return cmp.Compare(a.Revision, b.Revision) })
	return largest, len(all) - len(largest)
}
