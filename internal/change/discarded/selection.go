package discarded

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Range has the revisions from First to Last.
type Range struct{ First, Last uint64 }

// ParseRange takes only numbers, because the server no longer has these revisions.
func ParseRange(text string) (_ Range, ok bool) {
	from, to, isRange := strings.Cut(strings.TrimSpace(text), "..")
	if !isRange {
		to = from
	}
	first, badFirst := strconv.ParseUint(from, 10, 64)
	last, badLast := strconv.ParseUint(to, 10, 64)
	return Range{first, last}, badFirst == nil && badLast == nil && first <= last
}

// String returns what ParseRange reads.
func (r Range) String() string {
	if r.First == r.Last {
		return fmt.Sprint(r.First)
	}
	return fmt.Sprintf("%d..%d", r.First, r.Last)
}

func (r Range) has(p *part) bool { return r.First <= p.revision && p.revision <= r.Last }

// Omissions are the changes that are not to be repeated.
type Omissions struct {
	Revisions map[uint64]bool
	Presumed  []*Command // whose last revision is among them, but may be a real revocation
}

// Omit resolves the values of --except and --repeat. It refuses those that divide a command without
// saying so, because the rest of a mistake would be repeated.
func (t *Tally) Omit(except, repeat []Range) (Omissions, error) {
	o := Omissions{Revisions: map[uint64]bool{}}
	if err := cmp.Or(t.checkListed("--except", except), t.checkListed("--repeat", repeat)); err != nil {
		return o, err
	}
	commands := group(t.parts)
	for _, r := range except {
		for _, p := range t.named(commands, r) {
			o.Revisions[p.revision] = true
		}
	}
	isOmitted := func(p *part) bool { return o.Revisions[p.revision] }
	isRepeated := func(p *part) bool { return slices.ContainsFunc(repeat, func(r Range) bool { return r.has(p) }) }
	for _, c := range commands {
		for _, p := range c.parts {
			if isRepeated(p) {
				delete(o.Revisions, p.revision)
			}
		}
		if !slices.ContainsFunc(c.parts, isOmitted) {
			continue
		}
		if slices.ContainsFunc(c.parts, func(p *part) bool { return !isOmitted(p) && !isRepeated(p) }) {
			return o, c.divided()
		}
		if end := c.parts[len(c.parts)-1]; c.Presumed && isOmitted(end) && end.counts.revoking() > 0 {
			o.Presumed = append(o.Presumed, c)
		}
	}
	return o, nil
}

// checkListed refuses a mistyped number, which would repeat the mistake.
func (t *Tally) checkListed(flag string, ranges []Range) error {
	for _, r := range ranges {
		if !slices.ContainsFunc(t.parts, r.has) {
			return fmt.Errorf("%s %s: the list has no change with that revision; --dry-run without %[1]s lists the largest", flag, r)
		}
	}
	return nil
}

// named returns a command if r is its range, or one revision that is known to be a part of it. So the
// revocations between its parts are repeated. Any other range names all that it has.
func (t *Tally) named(commands []*Command, r Range) []*part {
	for _, c := range commands {
		if c.Range == r || (r.First == r.Last && !c.Presumed && slices.ContainsFunc(c.parts, r.has)) {
			return c.parts
		}
	}
	return slices.DeleteFunc(slices.Clone(t.parts), func(p *part) bool { return !r.has(p) })
}

func (c *Command) divided() error {
	what := "are one change"
	if c.Presumed {
		what = "look like one delete by filter"
	}
	return fmt.Errorf("--except has only some of the %d revisions in %s that %s (%s), so the others would be repeated: "+
		"pass --except %[2]s, and --repeat REVISION for any of them that is a real revocation", c.Revisions(), c.Range, what, c.Counts.Text())
}
