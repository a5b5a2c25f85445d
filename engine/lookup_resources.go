package engine

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/pemba-authz/pemba/schema"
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

// LookupResources returns the resources of a type whose relation holds the subject,
// in ascending order of their ids, without duplicates. after is the id or Place to
// resume after, "" to start from the first. The errors are those of Check, and an
// error ends the lookup. If single resources have no answer, the error comes after
// all results.
//
// Candidates are collected before the first result, as whole sets where possible. Two
// things wait until results are taken: reading the rest of long stored lists, and checking
// candidates that may not hold the subject.
func (e *Engine) LookupResources(ctx context.Context, resourceType, relation string, subject Subject, after string) iter.Seq2[Resource, error] {
	return func(yield func(Resource, error) bool) {
		c, err := e.ResourceCandidates(ctx, resourceType, relation, subject)
		if err != nil {
			yield(Resource{}, err)
			return
		}
		for r, err := range c.Results(ctx, e, after) {
			if !yield(r, err) {
				return
			}
		}
	}
}

// ResourceCandidates are the resources that may hold a subject, for one question at
// one revision. They are safe for concurrent use, and may be kept to resume a lookup.
type ResourceCandidates struct {
	relation *schema.Relation
	subject  Subject
	set      formula
	known    int
	bytes    int64
	covers   idRange
}

func newResourceCandidates(r *schema.Relation, subject Subject, set *idSet) *ResourceCandidates {
	c := &ResourceCandidates{relation: r, subject: subject, set: formulaOf(set)}
	c.known, c.bytes = c.set.size()
	return c
}

// Len returns the number of candidates. If long lists are still unread, it is the number of
// ids that were read so far.
func (c *ResourceCandidates) Len() int { return c.known }

// Bytes returns roughly how much memory the candidates use.
func (c *ResourceCandidates) Bytes() int64 { return c.bytes }

// Covers reports whether the candidates are enough for a page. With Engine.Page they may be only
// the first ones, and Results has to collect again to go beyond them.
func (c *ResourceCandidates) Covers(page PageHint) bool { return c.covers.hasPage(c.set, page) }

// Results checks the candidates after an id or Place, and returns those that hold
// the subject. An error comes with the id of the candidate that has no answer. The
// engine must have the same revision, time and context as the one that collected
// them.
func (c *ResourceCandidates) Results(ctx context.Context, e *Engine, after string) iter.Seq2[Resource, error] {
	return func(yield func(Resource, error) bool) {
		w := e.walk(ctx, c.subject)
		defer w.release()
		after, passed := resumeAt(after)
		collectFrom := func(id string) {
			e.withoutHint().LookupResources(ctx, c.relation.Type.Name, c.relation.Name, c.subject, placeOf(id, passed.id))(yield)
		}
		if after < c.covers.from {
			collectFrom(after)
			return
		}
		left := c.set.mostResults(&w.limits)
		for candidate, err := range c.set.after(w, after) {
			if err != nil {
				yield(Resource{}, err)
				return
			}
			r := Resource{ID: candidate.id}
			if candidate.verdict != unclear {
				r.State, r.Missing = candidate.state()
			} else {
				a, err := w.next(c.relation, candidate.id)
				e.Cost.checked(candidate.id, w.reads)
				if err != nil {
					if passed.over(candidate.id, err) {
						continue
					}
					yield(Resource{ID: candidate.id}, err)
					return
				}
				if r.State, r.Missing = a.State, a.Missing; r.State == No {
					continue
				}
			}
			if left--; left < 0 {
				yield(Resource{}, tooManyResults(&w.limits))
				return
			}
			r.passed = passed.id
			if !yield(r, nil) {
				return
			}
		}
		if c.covers.to != "" {
			collectFrom(max(after, c.covers.to))
			return
		}
		err := passed.end(node{c.relation, passed.id}.String(), func(id string) error {
			_, err := w.next(c.relation, id)
			return err
		})
		if err != nil {
			yield(Resource{ID: passed.id}, err)
		}
	}
}

// restart prepares the walk for the next question after an error, which leaves sets
// marked as being answered.
func (w *walk) restart() {
	w.forget()
	w.changed, w.rose = false, false
}

// next answers one of many questions about the same subject. It keeps the memo
// while that is small, and resets the counts.
func (w *walk) next(r *schema.Relation, id string) (Answer, error) {
	if len(w.memo) > mostKept || w.caching && w.log.full() {
		w.forget()
	}
	w.reads, w.recalls, w.deepest = 0, 0, 0
	v, err := w.ask(r, id)
	if err != nil {
		w.restart()
		return Answer{}, err
	}
	return w.answer(v)
}

// ResourceCandidates collects the candidates of LookupResources.
func (e *Engine) ResourceCandidates(ctx context.Context, resourceType, relation string, subject Subject) (*ResourceCandidates, error) {
	r, err := e.question(ctx, Object{Type: resourceType}, relation, subject)
	if err != nil {
		return nil, err
	}
	if err := e.checkSubject(subject); err != nil {
		return nil, err
	}
	if !r.Reaches(subject.Type, subject.Relation) {
		e.Cost.collected(0, 0)
		return newResourceCandidates(r, subject, nobody), nil
	}
	w := e.walk(ctx, subject)
	defer w.release()
	w.scanResources(r)
	c, err := w.collectResources(r)
	if errors.Is(err, errPageFound) {
		found, covers := w.scan.page(w.reads)
		c, err = newResourceCandidates(r, subject, found), nil
		c.covers = covers
	}
	return c, err
}

func (w *walk) collectResources(r *schema.Relation) (*ResourceCandidates, error) {
	found, err := w.resourcesOf(r)
	if err == nil {
		c := newResourceCandidates(r, w.subject, found)
		w.engine.Cost.collected(c.known, w.reads)
		return c, nil
	}
	if !leftToChecks(err) {
		return nil, err
	}
	w.reads = 0
	list, err := w.climb(r)
	if err != nil {
		return nil, err
	}
	return newResourceCandidates(r, w.subject, &idSet{rest: outside, list: list}), nil
}

// climb finds the resources that may hold the subject, by going up from the subject
// to everything that may contain it.
func (w *walk) climb(r *schema.Relation) ([]listed, error) {
	c := &climb{walk: w, target: r, sure: map[node]bool{}, budget: w.limits.CandidateBytes}
	err := c.enter()
	if err == nil {
		err = c.up()
	}
	reads := c.asked + w.reads
	if err != nil {
		w.engine.Cost.collected(len(c.sure), reads)
		return nil, err
	}
	var found []listed
	for n, sure := range c.sure {
		if n.relation != r {
			continue
		}
		m := listed{n.id, unclear}
		if sure && !r.Unstratified { // Unstratified: relationships may close a cycle that has no answer, so each is checked
			m.verdict = nil
		}
		found = append(found, m)
	}
	w.engine.Cost.collected(len(found), reads)
	slices.SortFunc(found, func(a, b listed) int { return compareListed(a, b.id) })
	return found, nil
}

// climb is the state of that search.
type climb struct {
	walk   *walk
	target *schema.Relation
	sure   map[node]bool // the sets that were reached, and whether the subject is certainly in each
	found  int           // how many of them are candidates
	queue  []node        // sets whose edges are still to be followed
	budget int64         // bytes of ids that may still be kept
	asked  int           // reads before the current check, which counts its own
}

// enter starts with the sets that hold the subject directly.
func (c *climb) enter() error {
	s := c.walk.subject
	if s.Relation != "" {
		return c.reach(node{c.walk.engine.Schema.Relation(s.Type, s.Relation), s.ID}, true, false)
	}
	for _, entry := range c.walk.engine.Schema.Entries(s.Type) {
		if !c.leads(entry.Relation) {
			continue
		}
		if entry.Self {
			if err := c.reach(node{entry.Relation, s.ID}, true, entry.Check); err != nil {
				return err
			}
		}
		if entry.Plain {
			if err := c.cross(holding{entry.Relation, s}, entry.Relation, true, false); err != nil {
				return err
			}
		}
		if entry.Wildcard {
			wildcard := Subject{Object: Object{s.Type, Wildcard}}
			if err := c.cross(holding{entry.Relation, wildcard}, entry.Relation, true, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// leads reports whether a subject of r can be in the target because of that.
func (c *climb) leads(r *schema.Relation) bool {
	return c.target.Reaches(r.Type.Name, r.Name)
}

// up follows the edges of every set that was reached.
func (c *climb) up() error {
	for len(c.queue) > 0 {
		n := c.queue[len(c.queue)-1]
		c.queue = c.queue[:len(c.queue)-1]
		for _, edge := range n.relation.Up {
			if !c.leads(edge.To) {
				continue
			}
			if err := c.follow(n, edge, c.sure[n]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *climb) follow(n node, edge schema.Edge, sure bool) error {
	if edge.Kind == schema.Computed {
		return c.reach(node{edge.To, n.id}, sure, edge.Check)
	}
	for h := range holdingsOf(n, edge.Kind, edge.Via) {
		if err := c.cross(h, edge.To, sure, edge.Check); err != nil {
			return err
		}
	}
	return nil
}

// cross reaches the set "to" of every holder.
func (c *climb) cross(h holding, to *schema.Relation, sure, check bool) error {
	return h.eachHolder(c.walk.engine.Reader, c.walk.count, func(e Entry) error {
		held, err := c.walk.held(e.Trait, &source{relation: h.relation, id: e.ID}, &h.subject)
		if err != nil || held.most == no {
			return err
		}
		return c.reach(node{to, e.ID}, sure && held.truth == yes, check)
	})
}

// reach adds a set. With check, the subject may not be in it: then it is checked at
// once, because a set without the subject leads nowhere. Only a target that leads
// to no other target is checked later, when its result is read.
func (c *climb) reach(n node, sure, check bool) error {
	was, known := c.sure[n]
	if known && (was || !sure || check) {
		return nil
	}
	if check {
		sure = false
		if !n.relation.Unstratified && (n.relation != c.target || n.relation.Recursive) {
			a, err := c.ask(n)
			if err != nil || a.State == No {
				return err
			}
			sure = a.State == Yes
		}
	}
	if !known {
		if err := c.count(n); err != nil {
			return err
		}
		if c.budget -= int64(len(n.id)); c.budget < 0 {
			return &LimitError{What: "bytes of candidates of a lookup", Limit: c.walk.limits.CandidateBytes}
		}
	}
	c.sure[n] = sure
	if n.relation != c.target || n.relation.Recursive {
		c.queue = append(c.queue, n)
	}
	return nil
}

// MostSets limits the sets that a lookup reaches on the way to its results. It is
// far above what the results allowed by Limits.Candidates need.
const MostSets = 8_000_000

// count counts a new set. Candidates and the sets on the way to them have separate
// limits.
func (c *climb) count(n node) error {
	limits := &c.walk.limits
	if n.relation != c.target {
		if len(c.sure)-c.found >= MostSets {
			return &LimitError{What: "sets traversed by a lookup", Limit: MostSets}
		}
		return nil
	}
	if c.found >= limits.Candidates {
		return tooManyResults(limits)
	}
	c.found++
	return nil
}

func tooManyResults(l *Limits) error {
	return &LimitError{What: "candidates of a lookup", Limit: int64(l.Candidates), Setting: l.CandidatesSetting}
}

// ask checks a set on the way. If there is no answer, it stays a candidate: the
// depth limit and the caveat that failed may not matter to a check that starts at
// the requested resource.
func (c *climb) ask(n node) (Answer, error) {
	c.asked += c.walk.reads
	a, err := c.walk.next(n.relation, n.id)
	if err != nil && new(passed).over(n.id, err) {
		return Answer{State: Conditional}, nil
	}
	return a, err
}
