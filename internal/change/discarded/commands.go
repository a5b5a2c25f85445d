package discarded

import (
	"cmp"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/attribution"
)

// The parts of a labeled change name their first revision. Those of a delete by filter have only
// their filters in common, which a backup omits. So they are presumed from their author, their size,
// their time and what they delete. That may include a revocation which happens to look like the
// last part, and so a presumed command is never left out unless the operator names all of it.

const (
	// Servers cut a delete into parts of these sizes, and clients ask for pages of whole thousands.
	smallPart = 1_000
	largePart = 10_000

	maxPause = time.Minute // between two parts
)

// Command is what somebody has asked for once, in one or more revisions.
type Command struct {
	Range
	Time   time.Time
	Actor  string
	Claim  attribution.Claim
	Counts Counts

	// Presumed says that its revisions only look like the parts of one delete.
	Presumed bool

	parts []*part
}

// Revisions returns the number of its revisions. Those of other commands may lie between them.
func (c *Command) Revisions() int { return len(c.parts) }

// End describes its last revision.
func (c *Command) End() string {
	p := c.parts[len(c.parts)-1]
	return fmt.Sprintf("revision %d (%s, such as %s)", p.revision, p.counts.Text(), p.example)
}

type author struct {
	actor string
	claim attribution.Claim
}

// part sums up the entries of a revision.
type part struct {
	author
	revision, partOf uint64
	time             time.Time
	counts           Counts

	deletes int
	mixed   bool     // it does anything but delete
	types   []string // of the resources of its deletes, with their store
	subject string   // of its deletes; "" if they have several
	example string
}

func (p *part) add(e *Entry) {
	p.counts[e.Kind]++
	var r struct {
		Resource string `json:"resource"`
		Relation string `json:"relation"`
		Subject  string `json:"subject"`
	}
	if p.mixed || e.Operation != OpDelete || e.Kind == Implied || json.Unmarshal(e.Relationship, &r) != nil {
		p.mixed = true
		return
	}
	subject := e.Store + " " + r.Subject
	if p.deletes == 0 {
		p.subject = subject
		p.example = r.Resource + "#" + r.Relation + "@" + r.Subject
	} else if p.subject != subject {
		p.subject = ""
	}
	p.deletes++
	typeName, _, _ := strings.Cut(e.Store+" "+r.Resource, ":")
	if !slices.Contains(p.types, typeName) {
		p.types = append(p.types, typeName)
	}
}

// almost allows for a part that ends early, so as not to divide what must be deleted together.
func almost(size int) int { return size - size/10 }

// isFull reports whether the size suggests that another part follows.
func (p *part) isFull() bool {
	near := func(size int) bool { return almost(size) <= p.deletes && p.deletes <= size }
	return p.deletes%smallPart == 0 || near(smallPart) || near(largePart)
}

// resembles reports whether one filter could match the deletes of both.
func (p *part) resembles(other *part) bool {
	shared := slices.ContainsFunc(p.types, func(name string) bool { return slices.Contains(other.types, name) })
	return p.author == other.author && (shared || (p.subject != "" && p.subject == other.subject))
}

// run is a presumed delete by filter.
type run struct {
	parts []*part // the last one is full
	end   *part   // the first shorter one after them; may be nil
}

func (r *run) last() *part { return r.parts[len(r.parts)-1] }

// take adds p if it is a part of the run, as far as is known yet, and reports whether it did.
func (r *run) take(p *part) bool {
	switch {
	case !p.resembles(r.last()):
		return false
	case p.isFull():
		// The run has continued, so a small delete in between was a revocation by the same author.
		if r.end != nil && r.end.deletes >= almost(smallPart) {
			r.parts = append(r.parts, r.end)
		}
		r.parts = append(r.parts, p)
		r.end = nil
	case r.end == nil:
		r.end = p
	default:
		return false
	}
	return true
}

// offer adds p to the first run that takes it, and reports whether one did.
func offer(runs []*run, p *part) bool {
	for _, r := range runs {
		if r.take(p) {
			return true
		}
	}
	return false
}

// presume returns the first revision of its run for each later part of one.
func presume(parts []*part) map[uint64]uint64 {
	labeled := map[uint64]bool{}
	for _, p := range parts {
		labeled[p.partOf] = true
	}
	var all, open []*run
	for _, p := range parts {
		if p.mixed || p.partOf != 0 || labeled[p.revision] {
			continue
		}
		open = slices.DeleteFunc(open, func(r *run) bool { return p.time.Sub(r.last().time) > maxPause })
		if !offer(open, p) && p.isFull() {
			r := &run{parts: []*part{p}}
			open = append(open, r)
			all = append(all, r)
		}
	}
	firsts := map[uint64]uint64{}
	for _, r := range all {
		if r.end != nil {
			r.parts = append(r.parts, r.end)
		}
		for _, p := range r.parts[1:] {
			firsts[p.revision] = r.parts[0].revision
		}
	}
	return firsts
}

// group returns the commands, oldest first.
func group(parts []*part) (all []*Command) {
	presumed := presume(parts)
	byFirst := map[uint64]*Command{}
	for _, p := range parts {
		first := cmp.Or(p.partOf, presumed[p.revision], p.revision)
		c := byFirst[first]
		if c == nil {
			c = &Command{Range: Range{First: p.revision}, Time: p.time, Actor: p.actor, Claim: p.claim, Counts: Counts{}}
			byFirst[first] = c
			all = append(all, c)
		}
		c.Last = p.revision
		c.Presumed = presumed[p.revision] != 0
		c.parts = append(c.parts, p)
		for kind, n := range p.counts {
			c.Counts[kind] += n
		}
	}
	return all
}
