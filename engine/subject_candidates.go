package engine

import (
	"context"
	"iter"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// SubjectCandidates are the subjects that a set may hold, for one question at one
// revision. They are safe for concurrent use, and may be kept to resume a lookup.
type SubjectCandidates struct {
	relation *schema.Relation
	resource string
	subject  Subject // its type and relation
	set      formula
	named    []listed // the candidates, and the subjects that a wildcard might exclude
	known    int
	bytes    int64
	covers   idRange
}

// take makes candidates of all subjects that a set may hold.
func (c *SubjectCandidates) take(set *idSet) {
	c.set = formulaOf(set)
	c.known, c.bytes = c.set.size()
}

// takeNamed makes candidates of the subjects that were found. set, if it is not
// nil, answers for those that are not certain, so that they need no check.
func (c *SubjectCandidates) takeNamed(found map[string]certainty, set *idSet) {
	c.named = make([]listed, 0, len(found))
	for id, level := range found {
		m := listed{id: id}
		switch {
		case level == certain:
		case set == nil:
			m.verdict = unclear
		default:
			m.verdict = set.of(id)
		}
		c.named = append(c.named, m)
	}
	slices.SortFunc(c.named, func(a, b listed) int { return compareListed(a, b.id) })
	c.take(&idSet{rest: outside, list: c.named})
	if onlyMentioned := func(m listed) bool { return found[m.id] == mentioned }; slices.ContainsFunc(c.named, onlyMentioned) {
		c.set = formulaOf(&idSet{rest: outside, list: slices.DeleteFunc(slices.Clone(c.named), onlyMentioned)})
		c.bytes += int64(c.known) * candidateSize
	}
}

// Len returns the number of candidates. If long lists are still unread, it is the number of
// ids that were read so far.
func (c *SubjectCandidates) Len() int { return c.known }

// Bytes returns roughly how much memory the candidates use.
func (c *SubjectCandidates) Bytes() int64 { return c.bytes }

// Covers reports whether the candidates are enough for a page. With Engine.Page they may be only
// the first ones, and Results has to collect again to go beyond them.
func (c *SubjectCandidates) Covers(page PageHint) bool { return c.covers.hasPage(c.set, page) }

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
	collectFrom := func(id string) {
		e, resource := s.walk.engine.withoutHint(), Object{s.relation.Type.Name, s.resource}
		e.LookupSubjects(s.walk.ctx, resource, s.relation.Name, s.subject.Type, s.subject.Relation, placeOf(id, s.passed.id))(yield)
	}
	if after < s.covers.from {
		collectFrom(after)
		return
	}
	left := s.set.mostResults(&s.walk.limits)
	for candidate, err := range s.set.after(s.walk, after) {
		if err != nil {
			yield(SubjectResult{}, err)
			return
		}
		if s.covers.endsBefore(candidate.id) {
			break
		}
		result, err := s.result(candidate)
		if err != nil {
			if s.passed.over(candidate.id, err) {
				continue
			}
			yield(SubjectResult{}, err)
			return
		}
		if result.State == No {
			continue
		}
		if left--; left < 0 {
			yield(SubjectResult{}, tooManyResults(&s.walk.limits))
			return
		}
		if result.passed = s.passed.id; !yield(result, nil) {
			return
		}
	}
	if s.covers.to != "" {
		collectFrom(max(after, s.covers.to))
		return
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
	if err == nil && c.id == Wildcard && result.State != No && (!s.walk.engine.OpenFGA || s.walk.engine.WildcardExceptions) {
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
	s.checked = make(map[string]SubjectResult, len(s.named))
	for _, c := range s.named {
		if c.id == Wildcard {
			continue
		}
		result, err := s.check(c)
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
	a, err := s.walk.nextSubject(node{s.relation, s.resource}, c.id)
	s.walk.engine.Cost.checked(c.id, s.walk.reads)
	return SubjectResult{ID: c.id, State: a.State, Missing: a.Missing}, err
}

// nextSubject answers one of many questions about the same set.
func (w *walk) nextSubject(root node, id string) (Answer, error) {
	w.restart()
	w.reads, w.deepest = 0, 0
	w.subject.ID = id
	w.side.reset()
	v, err := w.evaluateRoot(operation{nil, root.relation}, root.id)
	if err != nil {
		return Answer{}, err
	}
	return w.answer(v)
}
