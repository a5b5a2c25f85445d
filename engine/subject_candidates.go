package engine

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// SubjectCandidates are the subjects that a set may hold, for one question at one
// revision. They are immutable, and may be kept to resume a lookup.
type SubjectCandidates struct {
	relation *schema.Relation
	resource string
	subject  Subject // its type and relation
	sorted   []subjectCandidate
	bytes    int64
}

type subjectCandidate struct {
	listed
	mentioned bool // only on the right of an exclusion: the wildcard may not include it
}

// take makes candidates of all subjects that a set may hold.
func (c *SubjectCandidates) take(found []listed) {
	c.sorted = make([]subjectCandidate, len(found))
	for i, m := range found {
		c.sorted[i].listed = m
		c.bytes += int64(len(m.id))
	}
}

// takeNamed makes candidates of the subjects that were found. set, if it is not
// nil, answers for those that are not certain, so that they need no check.
func (c *SubjectCandidates) takeNamed(found map[string]certainty, set *idSet) {
	c.sorted = make([]subjectCandidate, 0, len(found))
	for id, level := range found {
		m := listed{id: id}
		switch {
		case level == certain:
		case set == nil:
			m.verdict = unclear
		default:
			m.verdict = set.of(id)
		}
		c.sorted = append(c.sorted, subjectCandidate{m, level == mentioned})
		c.bytes += int64(len(id))
	}
	slices.SortFunc(c.sorted, func(a, b subjectCandidate) int { return strings.Compare(a.id, b.id) })
}

// Len returns the number of candidates.
func (c *SubjectCandidates) Len() int { return len(c.sorted) }

// Bytes returns roughly how much memory the candidates use.
func (c *SubjectCandidates) Bytes() int64 { return c.bytes + int64(len(c.sorted))*candidateSize }

// candidateSize is the memory that a candidate uses besides its id, in bytes.
const candidateSize = 32

// Results checks the candidates after an id or Place, and returns those that are in
// the set. The engine must have the same revision, time and context as the one that
// collected them.
func (c *SubjectCandidates) Results(ctx context.Context, e *Engine, after string) iter.Seq2[SubjectResult, error] {
	return func(yield func(SubjectResult, error) bool) {
		w := e.walk(ctx, c.subject)
		defer w.release()
		(&subjectResults{SubjectCandidates: c, walk: w}).each(after, yield)
	}
}

// subjectResults checks candidates one by one.
type subjectResults struct {
	*SubjectCandidates
	walk    *walk
	checked map[string]SubjectResult // checked early, because the wildcard needed them
	passed  passed
}

func (s *subjectResults) each(after string, yield func(SubjectResult, error) bool) {
	after, s.passed = resumeAt(after)
	start, found := slices.BinarySearchFunc(s.sorted, after, func(c subjectCandidate, id string) int {
		return strings.Compare(c.id, id)
	})
	if found {
		start++
	}
	for i, candidate := range s.sorted[start:] {
		if i%ctxEvery == 0 {
			if err := s.walk.engine.pause(s.walk.ctx); err != nil {
				yield(SubjectResult{}, err)
				return
			}
		}
		if candidate.mentioned {
			continue
		}
		result, err := s.result(candidate.listed)
		if err != nil {
			if s.passed.over(candidate.id, err) {
				continue
			}
			yield(SubjectResult{}, err)
			return
		}
		result.passed = s.passed.id
		if result.State != No && !yield(result, nil) {
			return
		}
	}
	name := Subject{Object{s.subject.Type, s.passed.id}, s.subject.Relation}
	err := s.passed.end(name.String(), func(id string) error {
		_, err := s.check(listed{id, unclear})
		return err
	})
	if err != nil {
		yield(SubjectResult{}, err)
	}
}

// result answers for one candidate. The wildcard comes with the subjects that it
// does not include.
func (s *subjectResults) result(c listed) (SubjectResult, error) {
	if result, ok := s.checked[c.id]; ok {
		return result, nil
	}
	result, err := s.check(c)
	if err == nil && c.id == Wildcard && result.State != No && !s.walk.engine.OpenFGA {
		result.Excluded, err = s.excluded(result.State)
	}
	return result, err
}

// excluded checks every subject that was found against the wildcard, and keeps the
// results in checked. A subject without an answer is excluded: it is better to
// leave somebody out, which the lookup reports at the end, than to grant what
// nobody knows.
func (s *subjectResults) excluded(unnamed State) ([]SubjectResult, error) {
	var out []SubjectResult
	s.checked = make(map[string]SubjectResult, len(s.sorted))
	for _, c := range s.sorted {
		if c.id == Wildcard {
			continue
		}
		result, err := s.check(c.listed)
		if err != nil {
			if !s.passed.over(c.id, err) {
				return nil, err
			}
			result = SubjectResult{ID: c.id}
		}
		s.checked[c.id] = result
		if result.State < unnamed {
			out = append(out, result)
		}
	}
	return out, nil
}

// check answers for one subject. The wildcard is checked as a subject that is named
// nowhere.
func (s *subjectResults) check(c listed) (SubjectResult, error) {
	if c.verdict != unclear {
		r := SubjectResult{ID: c.id}
		r.State, r.Missing = c.state()
		return r, nil
	}
	w := s.walk
	w.restart()
	w.reads, w.deepest = 0, 0
	w.subject.ID = c.id
	v, err := w.set(s.relation, s.resource, 0)
	w.engine.Cost.checked(c.id, w.reads)
	if err != nil {
		return SubjectResult{}, err
	}
	a, err := w.answer(v)
	return SubjectResult{ID: c.id, State: a.State, Missing: a.Missing}, err
}
