package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// A filtered lookup is the intersection of two lookups of resources, its sides. They have different
// subjects, so each needs its own search. The searches race like the operands of an intersection
// (graph_race.go), and the winner's candidates are checked against the other side. For a page, all
// of that is the collection which races a scan (lookup_page.go).

// ResourceFilter selects the resources on which a subject, such as a folder, has a relation or
// permission.
type ResourceFilter struct {
	Relation string
	Subject  Subject
}

// String returns the form that ParseResourceFilter reads.
func (f ResourceFilter) String() string { return f.Relation + "@" + f.Subject.String() }

// ParseResourceFilter parses RELATION@SUBJECT, such as "parent@folder:plans".
func ParseResourceFilter(text string) (ResourceFilter, error) {
	relation, rest, ok := strings.Cut(text, "@")
	if !ok {
		return ResourceFilter{}, errors.New("expected RELATION@SUBJECT, such as parent@folder:plans")
	}
	subject, err := ParseSubject(rest)
	if err := cmp.Or(CheckRelationName(relation), err); err != nil {
		return ResourceFilter{}, err
	}
	return ResourceFilter{relation, subject}, nil
}

// ResourceCandidatesWhere is ResourceCandidates for the resources that also match a filter. It
// costs a constant multiple of the cheaper of the two lookups, and a check for each of its
// candidates. A result is conditional if the permission or the filter is.
func (e *Engine) ResourceCandidatesWhere(ctx context.Context, resourceType, relation string, subject Subject, where ResourceFilter) (*ResourceCandidates, error) {
	r, err := e.question(ctx, Object{Type: resourceType}, relation, subject)
	if err != nil {
		return nil, err
	}
	filter, err := e.question(ctx, Object{Type: resourceType}, where.Relation, where.Subject)
	if err := cmp.Or(err, e.checkSubject(subject), e.checkSubject(where.Subject)); err != nil {
		return nil, err
	}
	q := query{kind: findsFiltered, op: operation{nil, r}, resource: where.key(), subject: subject}
	c := &ResourceCandidates{lookup{query: q, candidates: &candidates{}}}
	if !r.Reaches(subject.Type, subject.Relation) || !filter.Reaches(where.Subject.Type, where.Subject.Relation) {
		e.Cost.collected(0, 0)
		return c, nil
	}
	c.candidates, err = e.cachedCandidates(ctx, &c.query)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// key takes the place of the resource in a query, so that the result cache tells filters apart
// without enlarging the query of every check. The id is last, because it may contain anything.
func (f ResourceFilter) key() string {
	return f.Relation + " " + f.Subject.Type + " " + f.Subject.Relation + " " + f.Subject.ID
}

// sides are the two lookups of a filtered one.
type sides [2]query

const (
	filterSide = iota
	permissionSide
)

func (e *Engine) sidesOf(q *query) *sides {
	key := strings.SplitN(q.resource, " ", 4)
	relation := e.Schema.Relation(q.op.of.Type.Name, key[0])
	subject := Subject{Object: Object{Type: key[1], ID: key[3]}, Relation: key[2]}
	return &sides{
		filterSide:     {kind: findsResources, op: operation{nil, relation}, subject: subject},
		permissionSide: {kind: findsResources, op: q.op, subject: q.subject},
	}
}

// filterMemoryShare divides the memory limit for the filter's search, as for any optional operand.
const filterMemoryShare = 4

// collectFiltered uses the graph if it can, and otherwise the walk.
func (e *Engine) collectFiltered(ctx context.Context, q *sides, earlier pageHistory) (*candidates, error) {
	source := e.graphSource()
	if e.rejectsCycles(q[filterSide].op.of) || e.rejectsCycles(q[permissionSide].op.of) {
		source = nil
	}
	if g := e.evaluator(ctx, source, q[permissionSide].subject); g != nil {
		c, err := g.filteredCandidates(q, earlier)
		g.release()
		if err != errNeedsWalk {
			e.Cost.collected(c.len(), c.reads)
			return c, err
		}
		source = nil
	}
	c, err := e.walkFiltered(ctx, q, earlier, source)
	if errors.Is(err, errGraphReady) {
		return e.collectFiltered(ctx, q, earlier)
	}
	return c, err
}

// sideSearch is the search for the candidates of one side.
type sideSearch interface {
	// search returns the number of candidates, or errTurnEnded if it needs more reads.
	search(reads int) (int, error)
}

// raceSides returns the first side that has found its candidates, and could also check them within
// its budget. It fails for a limit only if both sides exceed one.
func raceSides(budget int, searches [2]sideSearch) (int, error) {
	var dropped [2]bool
	for ; ; budget = 2 * min(budget, math.MaxInt/4) {
		for side, s := range searches {
			if dropped[side] {
				continue
			}
			found, err := s.search(budget)
			_, limited := errors.AsType[*LimitError](err)
			switch {
			case errors.Is(err, errTurnEnded):
			case limited && !dropped[1-side]:
				dropped[side] = true
			case err != nil || found <= budget:
				return side, err
			}
		}
	}
}

// filteredScanner scans one side, and checks its results against the other.
type filteredScanner struct {
	first  scanner
	second func(id string, maxReads int) (level certainty, reads int, err error)
}

// checkNext implements scanner.
func (s *filteredScanner) checkNext(maxReads int) (listed, int, error) {
	m, reads, err := s.first.checkNext(maxReads)
	if err != nil || m.level == absent {
		return m, reads, err
	}
	level, more, err := s.second(m.id, maxReads)
	return listed{m.id, min(m.level, level)}, reads + more, err
}

// filterChecker returns a Checker for the filter of a query. The caller must call Release.
func (e *Engine) filterChecker(ctx context.Context, q *query) *Checker {
	filter := e.sidesOf(q)[filterSide]
	c := e.Checker(ctx, filter.subject)
	c.relation = filter.op.of
	c.chained = true
	return c
}

// checkFiltered answers for one candidate. If either side denies, the other needs no answer;
// otherwise the errors of a lookup would depend on which side has won.
func (r *resultReader) checkFiltered(id string) (SubjectResult, error) {
	cost := r.checker.engine.Cost
	denied := SubjectResult{ID: id}
	matches, filterErr := r.filter.answer(operation{nil, r.filter.relation}, id)
	cost.checked(id, r.filter.reads)
	if filterErr == nil && matches.State == No {
		return denied, nil
	}
	if filterErr != nil && !new(passed).over(id, filterErr) {
		return denied, filterErr
	}
	holds, err := r.checker.answer(r.query.op, id)
	cost.checked(id, r.checker.reads)
	if err != nil || holds.State == No {
		return denied, err
	}
	if filterErr != nil {
		return denied, fmt.Errorf("in the filter: %w", filterErr)
	}
	missing := slices.Concat(matches.Missing, holds.Missing)
	slices.Sort(missing)
	return SubjectResult{ID: id, State: min(matches.State, holds.State), Missing: slices.Compact(missing)}, nil
}
