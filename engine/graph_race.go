package engine

import (
	"math"
	"slices"
)

// Any one operand of an intersection names all its results, and only the data tells which is the
// smallest. So the operands race: they are searched in turn, each continuing where it stopped, under
// a budget that doubles after all have had a turn, and the first that finishes is used. With k operands,
// that costs at most about 2k times the smallest. No operand finishes with more unchecked
// candidates than its budget. This file has the race of an ascent, and graph_race_down.go that of a
// descent.
//
// If an operand leads back to its own intersection, the search enters it there by the same operand.
// So races nest no deeper than the schema's intersections, however deep the data is.
//
// The first operand is the one that the schema suggests. Work on the others is optional, and does
// not count toward the limit of reads.

// turnReads returns the budget of an operand, once it has doubled that often.
func (e *evaluator) turnReads(doublings int) int {
	const maxDoublings = 40 // far beyond any limit of reads
	return int(min(int64(e.tuning.FirstTurn)<<min(doublings, maxDoublings), math.MaxInt/2))
}

// exempt raises the limit by the reads since start.
func (e *evaluator) exempt(start int) {
	e.maxReads += min(e.reads-start, math.MaxInt-e.maxReads)
}

// choice is an intersection in an ascent. It has one input for each operand, of which at most one
// is active.
type choice struct {
	operands []*setPlan
	current  *setPlan // the winner, or the operand whose turn it is; nil between turns
	turn     int
}

func newChoice(t *term) *choice {
	c := &choice{}
	for _, operand := range slices.Concat(t.entries[:1], t.of) {
		if operand == t.entries[0] && len(c.operands) > 0 {
			continue
		}
		set := operand.set
		if operand.kind != termSet {
			set = &setPlan{relation: t.owner, term: operand}
		}
		c.operands = append(c.operands, set)
	}
	return c
}

// raceUp continues the race of an intersection in a set, and reports whether it ended within a
// number of reads.
func (e *evaluator) raceUp(c *choice, owner *setPlan, reads int) bool {
	for begin := e.reads; ; c.turn++ {
		index := c.turn % len(c.operands)
		budget := e.turnReads(c.turn / len(c.operands))
		allowed := budget
		if index > 0 { // optional work must leave most of the memory
			spare := e.limits.CandidateBytes/4 - e.bytes
			allowed = int(min(int64(budget), spare/(nodesPerRead*reachedBytes)))
		}
		start := e.reads
		left := reads - (start - begin)
		c.current = c.operands[index]
		done := e.ascend(c.current, min(allowed, left))
		// A lookup also has to check each candidate, so many cheap ones must not win too early.
		if done && (owner.complete || e.verifier == nil || c.current.found.len <= budget) {
			return true
		}
		c.current = nil
		if index > 0 {
			e.exempt(start)
		}
		if !done && allowed > left {
			return false
		}
	}
}
