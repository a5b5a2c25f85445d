package engine

import (
	"context"
	"iter"
)

// Resource is one result of LookupResources.
type Resource struct {
	ID      string
	State   State    // Yes or Conditional
	Missing []string // of Conditional: the caveat parameters that are still needed, sorted

	passed string
}

// Place returns where to resume a lookup after this result.
func (r *Resource) Place() string { return placeOf(r.ID, r.passed) }

// SubjectResult is one result of LookupSubjects. The id "*" stands for every
// subject of the type that is not excluded.
type SubjectResult struct {
	ID       string
	State    State           // Yes or Conditional
	Missing  []string        // of Conditional: the caveat parameters that are still needed, sorted
	Excluded []SubjectResult // of "*": the subjects that it does not include (No) or only conditionally (Conditional), by id

	passed string
}

// Place returns where to resume a lookup after this result.
func (r *SubjectResult) Place() string { return placeOf(r.ID, r.passed) }

// LookupResources returns the resources of a type whose relation holds the subject,
// in ascending order of their ids, without duplicates. after is the id or Place to
// resume after, "" to start from the first. The errors are those of Check, and an
// error ends the lookup. If single resources have no answer, the error comes after
// all results.
//
// Candidates are collected before the first result. Uncertain ones are checked as results are taken.
func (e *Engine) LookupResources(ctx context.Context, resourceType, relation string, subject Subject, after string) iter.Seq2[Resource, error] {
	return func(yield func(Resource, error) bool) {
		c, err := e.ResourceCandidates(ctx, resourceType, relation, subject)
		if err != nil {
			yield(Resource{}, err)
			return
		}
		c.Results(ctx, e, after)(yield)
	}
}

// LookupSubjects returns the subjects of a type that resource#relation holds; with
// a subject relation, its usersets. They come in ascending order of their ids,
// without duplicates, and "*" before all others. after is the id or Place to resume
// after, "" to start from the first. The errors are those of Check, and an error
// ends the lookup. If single subjects have no answer, the error comes after all
// results, and the wildcard excludes those that an exclusion may remove from it.
func (e *Engine) LookupSubjects(ctx context.Context, resource Object, relation, subjectType, subjectRelation, after string) iter.Seq2[SubjectResult, error] {
	return func(yield func(SubjectResult, error) bool) {
		c, err := e.SubjectCandidates(ctx, resource, relation, subjectType, subjectRelation)
		if err != nil {
			yield(SubjectResult{}, err)
			return
		}
		c.Results(ctx, e, after)(yield)
	}
}

// ResourceCandidates are the resources that may hold a subject, for one question at
// one revision. They are safe for concurrent use, and may be kept to resume a lookup.
type ResourceCandidates struct{ lookup }

// SubjectCandidates are the subjects that a set may hold, for one question at one
// revision. They are safe for concurrent use, and may be kept to resume a lookup.
type SubjectCandidates struct{ lookup }

type lookup struct {
	query      query
	candidates *candidates
	prefixes   []string // sorted; nil for all ids
}

// Len returns the number of candidates.
func (l *lookup) Len() int { return l.candidates.len() }

// Bytes returns roughly how much memory the candidates use.
func (l *lookup) Bytes() int64 { return l.candidates.bytes() }

// Covers reports whether the candidates are enough for a page. With Engine.Page they may be only
// the first ones, and Results has to collect again to go beyond them.
func (l *lookup) Covers(page PageHint) bool { return l.candidates.hasPage(page) }

// ResourceCandidates collects the candidates of LookupResources.
func (e *Engine) ResourceCandidates(ctx context.Context, resourceType, relation string, subject Subject) (*ResourceCandidates, error) {
	r, err := e.question(ctx, Object{Type: resourceType}, relation, subject)
	if err != nil {
		return nil, err
	}
	if err := e.checkSubject(subject); err != nil {
		return nil, err
	}
	c := &ResourceCandidates{lookup{query: query{kind: findsResources, op: operation{nil, r}, subject: subject}, candidates: &candidates{}}}
	if !r.Reaches(subject.Type, subject.Relation) {
		e.Cost.collected(0, 0)
	} else if c.candidates, err = e.cachedCandidates(ctx, &c.query); err != nil {
		return nil, err
	}
	return c, nil
}

// SubjectCandidates collects the candidates of LookupSubjects.
func (e *Engine) SubjectCandidates(ctx context.Context, resource Object, relation, subjectType, subjectRelation string) (*SubjectCandidates, error) {
	kind := Subject{Object{Type: subjectType}, subjectRelation}
	r, err := e.question(ctx, resource, relation, kind)
	if err != nil {
		return nil, err
	}
	c := &SubjectCandidates{lookup{query: query{findsSubjects, operation{nil, r}, resource.ID, kind}}}
	if c.candidates, err = e.cachedCandidates(ctx, &c.query); err != nil {
		return nil, err
	}
	return c, nil
}

// Results checks the candidates after an id or Place, and returns those that hold
// the subject. An error comes with the id of the candidate that has no answer. The
// engine must have the same revision, time and context as the one that collected
// them.
func (c *ResourceCandidates) Results(ctx context.Context, e *Engine, after string) iter.Seq2[Resource, error] {
	return func(yield func(Resource, error) bool) {
		id, err := c.results(ctx, e, after,
			func(id, passed string) bool { return yield(Resource{ID: id, State: Yes, passed: passed}, nil) },
			func(r SubjectResult) bool { return yield(Resource{r.ID, r.State, r.Missing, r.passed}, nil) })
		if err != nil {
			yield(Resource{ID: id}, err)
		}
	}
}

// Results checks the candidates after an id or Place, and returns those that are in
// the set. The engine must have the same revision, time and context as the one that
// collected them.
func (c *SubjectCandidates) Results(ctx context.Context, e *Engine, after string) iter.Seq2[SubjectResult, error] {
	return func(yield func(SubjectResult, error) bool) {
		_, err := c.results(ctx, e, after,
			func(id, passed string) bool { return yield(SubjectResult{ID: id, State: Yes, passed: passed}, nil) },
			func(r SubjectResult) bool { return yield(r, nil) })
		if err != nil {
			yield(SubjectResult{}, err)
		}
	}
}

// resultReader checks the candidates of a lookup one by one.
type resultReader struct {
	*lookup
	checker *Checker
	filter  *Checker // nil without a filter
	passed  passed
	checked map[string]SubjectResult // checked early, because the wildcard needed them
}

// results returns an error with the id of the candidate that caused it, if one did. Results that
// need no check go to yieldID, which is several times as fast.
func (l *lookup) results(ctx context.Context, e *Engine, place string, yieldID func(id, passed string) bool, yield func(SubjectResult) bool) (string, error) {
	after, passed := resumeAt(place)
	r := resultReader{lookup: l, checker: e.Checker(ctx, l.query.subject), passed: passed}
	defer r.checker.Release()
	r.checker.chained = true
	if l.query.kind == findsFiltered {
		r.filter = e.filterChecker(ctx, &l.query)
		defer r.filter.Release()
	}
	limits := e.Limits.withDefaults()
	count := 0
	for m, err := range l.each(ctx, e, after) {
		if err != nil {
			return "", err
		}
		if m.level == mentioned && r.passed.id != Wildcard { // the wildcard answers for it, if it can
			continue
		}
		if m.level == certain && m.id != Wildcard && count < limits.Candidates {
			count++
			if !yieldID(m.id, r.passed.id) {
				return "", nil
			}
			continue
		}
		result, err := r.result(m)
		if err != nil && !r.passed.over(m.id, err) {
			return m.id, err
		}
		if err != nil || result.State == No {
			continue
		}
		count++
		if count > limits.Candidates {
			return "", tooManyResults(&limits)
		}
		result.passed = r.passed.id
		if !yield(result) {
			return "", nil
		}
	}
	return r.passed.id, r.end()
}

func (r *resultReader) end() error {
	name := Subject{Object{r.query.resultType(), r.passed.id}, r.query.op.of.Name}
	if r.query.kind == findsSubjects {
		name.Relation = r.query.subject.Relation
	}
	return r.passed.end(name.String(), func(id string) error {
		_, err := r.check(listed{id, candidate})
		return err
	})
}

// result answers for one candidate. The wildcard comes with the subjects that it
// does not include.
func (r *resultReader) result(m listed) (SubjectResult, error) {
	if result, ok := r.checked[m.id]; ok {
		return result, nil
	}
	result, err := r.check(m)
	if e := r.checker.engine; err == nil && m.id == Wildcard && r.query.kind == findsSubjects && result.State != No && (!e.OpenFGA || e.WildcardExceptions) {
		result.Excluded, err = r.excluded(result.State)
	}
	return result, err
}

// excluded checks the subjects that may have less access than the wildcard. One without an
// answer is excluded, and the lookup reports that at its end.
func (r *resultReader) excluded(unnamed State) (out []SubjectResult, _ error) {
	const resultBytes = 256
	limits := r.checker.engine.Limits.withDefaults()
	var bytes int64
	r.checked = map[string]SubjectResult{}
	for _, id := range r.candidates.exceptions {
		result, err := r.check(listed{id, candidate})
		if err != nil && !r.passed.over(id, err) {
			return nil, err
		}
		bytes += int64(resultBytes + len(id))
		if bytes > limits.CandidateBytes {
			return nil, tooMuchMemory(&limits)
		}
		r.checked[id] = result
		if result.State < unnamed {
			out = append(out, result)
		}
	}
	return out, nil
}

// check answers for one id. The wildcard is checked as a subject that is named nowhere.
func (r *resultReader) check(m listed) (SubjectResult, error) {
	if m.level == certain {
		return SubjectResult{ID: m.id, State: Yes}, nil
	}
	if r.filter != nil {
		return r.checkFiltered(m.id)
	}
	resource := m.id
	if r.query.kind == findsSubjects {
		resource = r.query.resource
		r.checker.setSubject(m.id)
	}
	a, err := r.checker.answer(r.query.op, resource)
	r.checker.engine.Cost.checked(m.id, r.checker.reads)
	return SubjectResult{ID: m.id, State: a.State, Missing: a.Missing}, err
}

func tooManyResults(l *Limits) error {
	return &LimitError{What: "candidates of a lookup", Limit: int64(l.Candidates), Setting: l.CandidatesSetting}
}

func tooMuchMemory(l *Limits) error {
	return &LimitError{What: "bytes of memory", Limit: l.CandidateBytes, Setting: l.CandidateBytesSetting}
}
