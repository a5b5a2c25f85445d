package engine

import (
	"slices"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/schema"
)

// Evaluation from the cheaper side. To deny, a walk has to visit every set below the
// resource, while the subject is usually in a few. So a walk that fans out also searches
// from the subject (check_subject_side.go), with credit in proportion to its own work. If
// that search ends first, the walk follows only relationships to the subject's candidates.
// Either way, a check costs a constant multiple of the smaller side.
//
// These numbers decide how many reads a guard takes, so a change needs a new cluster version.

var guardPacing = thresholds.Default().Evaluator.Walk

// pacing returns the thresholds of a walk. Those of a guard are the same on every member.
func (e *Engine) pacing() *thresholds.Walk {
	if e.RejectCycles {
		return &guardPacing
	}
	return &e.thresholds().Walk
}

const upwardReadCost = 8

// demand is how much the current question has followed relationships to one relation. A
// plain chain creates none: it is cheap, and one that is too long should report the limit.
type demand struct {
	lists, branches int
	wanted          bool // the candidates are searched for, and used once complete
}

// candidatesOf returns nil if the walk does not prune.
func (w *walk) candidatesOf(r *schema.Relation) *candidateSets {
	if w.engine.TopDown || w.engine.Strict {
		return nil
	}
	return w.side.of(r)
}

// nestedBranch is the weight of a branch within one type, such as to a subgroup, which is likely
// to branch again.
const nestedBranch = 4

// fannedOut counts a list that leads to n of the sets.
func (w *walk) fannedOut(from *source, c *candidateSets, n int) {
	if c == nil || c.wanted || n == 0 {
		return
	}
	c.lists++
	if from.relation.Type == c.relation.Type {
		c.branches += nestedBranch * (n - 1)
	} else {
		c.branches += n - 1
	}
	if c.branches >= w.pacing.FanOut || c.lists/2 > w.limits.Depth {
		c.wanted = true
		if !c.complete {
			w.side.credit += w.pacing.Credit
		}
	}
}

// canPrune pays for one visit, and reports whether all candidates are known.
func (w *walk) canPrune(c *candidateSets) (bool, error) {
	if c == nil || !c.wanted || w.reads < w.pruneAfter {
		return false, nil
	}
	if !c.complete {
		w.side.credit += w.pacing.PerVisit
		if err := w.search(c); !c.complete {
			return false, err
		}
	}
	w.pruned++
	return true, nil
}

// eachCandidate continues eachOf after subject, with the candidates only. page is what was
// read but not visited.
func (w *walk) eachCandidate(s *source, subject Subject, page []Entry, more bool, c *candidateSets, f visitor) error {
	if w.record != nil {
		w.record.because(onlyCandidates)
	}
	ids := idsAfter(c.sorted, subject.ID)
	for pages := 1; ; pages++ {
		for rest := page; len(rest) > 0 && len(ids) > 0; {
			switch {
			case rest[0].ID < ids[0]:
				i, _ := slices.BinarySearchFunc(rest, ids[0], compareID)
				rest = rest[i:]
			case rest[0].ID > ids[0]:
				i, _ := slices.BinarySearch(ids, rest[0].ID)
				ids = ids[i:]
			default:
				if stop, err := w.visit(s, &subject, &rest[0], f); stop || err != nil {
					return err
				}
				rest = rest[1:]
				ids = ids[1:]
			}
		}
		if !more {
			return nil
		}
		// The length of the list is unknown, so it is read until point lookups are cheaper.
		if len(ids) <= pages*w.pacing.Probes {
			return w.probe(s, subject, ids, f)
		}
		if len(page) > 0 {
			subject.ID = page[len(page)-1].ID
		}
		var err error
		if page, more, err = w.readPage(s, &subject); err != nil {
			return err
		}
	}
}

// probe looks up the relationship to each candidate.
func (w *walk) probe(s *source, subject Subject, ids []string, f visitor) error {
	for _, subject.ID = range ids {
		if err := w.count(); err != nil {
			return err
		}
		trait, stored, err := s.find(w.engine.Reader, &subject)
		stop := false
		if stored && err == nil {
			stop, err = w.visit(s, &subject, &Entry{subject.ID, trait}, f)
		}
		if stop || err != nil {
			return err
		}
	}
	return nil
}

func idsAfter(sorted []string, after string) []string {
	i, found := slices.BinarySearch(sorted, after)
	if found {
		i++
	}
	return sorted[i:]
}
