package engine

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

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

// LookupSubjects returns the subjects of a type that resource#relation holds; with
// a subject relation, its usersets. They come in ascending order of their ids,
// without duplicates, and "*" before all others. after is the id or Place to resume
// after, "" to start from the first. The errors are those of Check, and an error
// ends the lookup. If single subjects have no answer, the error comes after all
// results, and the wildcard excludes them.
func (e *Engine) LookupSubjects(ctx context.Context, resource Object, relation, subjectType, subjectRelation, after string) iter.Seq2[SubjectResult, error] {
	return func(yield func(SubjectResult, error) bool) {
		c, err := e.SubjectCandidates(ctx, resource, relation, subjectType, subjectRelation)
		if err != nil {
			yield(SubjectResult{}, err)
			return
		}
		for r, err := range c.Results(ctx, e, after) {
			if !yield(r, err) {
				return
			}
		}
	}
}

// SubjectCandidates collects the candidates of LookupSubjects, by going down from
// the set to everything that it is made of.
func (e *Engine) SubjectCandidates(ctx context.Context, resource Object, relation, subjectType, subjectRelation string) (*SubjectCandidates, error) {
	asked := Subject{Object{subjectType, ""}, subjectRelation}
	r, err := e.question(ctx, resource, relation, asked)
	if err != nil {
		return nil, err
	}
	w := e.walk(ctx, asked)
	defer w.release()
	root := node{r, resource.ID}
	c := &SubjectCandidates{relation: r, resource: resource.ID, subject: asked}
	wild := wildcards(r, subjectType, subjectRelation)
	w.scanSubjects(root, wild[r])
	switch err := c.collect(w, root, wild); {
	case errors.Is(err, errPageFound):
		var found *idSet
		found, c.covers = w.scan.page(w.reads)
		c.take(found)
	case err != nil:
		return nil, err
	}
	return c, nil
}

func (c *SubjectCandidates) collect(w *walk, root node, wild map[*schema.Relation]bool) error {
	if !wild[root.relation] {
		window := w.engine.window()
		set, err := w.subjectsOf(root, mostUnread, window)
		earlier := 0
		if err == nil && window.widen(set, w.engine.Page.Size) {
			earlier, w.reads = w.reads, 0
			set, err = w.subjectsOf(root, mostUnread, window)
		}
		if err == nil {
			if window != nil && window.used {
				c.covers = window.idRange
			}
			c.take(set)
			w.engine.Cost.collected(c.known, earlier+w.reads)
			return nil
		}
		if !leftToChecks(err) {
			return err
		}
		w.reads = 0
	}
	d := &descent{walk: w, root: root, seen: map[node]uint8{}, found: map[string]certainty{}, wild: wild}
	err := d.collect()
	var set *idSet
	if err == nil && wild[root.relation] && d.open() > fewOpen {
		if set, err = w.subjectsOf(root, 0, nil); leftToChecks(err) {
			err = nil
		}
	}
	w.engine.Cost.collected(len(d.found), w.reads)
	if err != nil {
		return err
	}
	c.takeNamed(d.found, set)
	return nil
}

// fewOpen is the number of uncertain candidates up to which checks are cheaper than
// the whole set.
const fewOpen = 8

// open returns the number of candidates that are not certain.
func (d *descent) open() int {
	n := 0
	for _, level := range d.found {
		if level != certain {
			n++
		}
	}
	return n
}

// certainty is how sure it is that a subject which was found is in the set.
type certainty uint8

const (
	mentioned certainty = iota + 1 // only on the right of an exclusion: the wildcard may not include it
	candidate                      // there is an intersection, an exclusion, an "all" arrow or a caveat on the way
	certain
)

// descent collects the subjects that a set may hold, from the set downwards.
type descent struct {
	walk  *walk
	root  node
	seen  map[node]uint8       // the levels at which each set was visited, as bits
	found map[string]certainty // by subject id; nil if only the sets matter
	bytes int64
	queue []visit
	wild  map[*schema.Relation]bool // the relations that may hold the wildcard of the requested type

	// For lookup_exclusion.go.
	subtracts  bool     // skip the sets that an exclusion removes
	metered    bool     // long lists count as several reads
	outer      *descent // its sets are skipped too
	exceptions *descent // on the right of an exclusion: collects those who are exempt from it
}

type visit struct {
	node  node
	level certainty
}

func (d *descent) collect() error {
	if err := d.stratified(); err != nil {
		return err
	}
	d.visit(d.root, certain)
	return d.drain()
}

// stratified is walk.stratified, for schemas that need it.
func (d *descent) stratified() error {
	if !d.root.relation.Unstratified {
		return nil
	}
	return d.walk.stratified(d.root)
}

// drain reads all visited sets, and those that they lead to.
func (d *descent) drain() error {
	for len(d.queue) > 0 {
		v := d.queue[len(d.queue)-1]
		d.queue = d.queue[:len(d.queue)-1]
		if err := d.members(v.node, v.level); err != nil {
			return err
		}
		if len(d.found) > d.walk.limits.Candidates {
			return tooManyResults(&d.walk.limits)
		}
		if len(d.seen) > MostSets {
			return &LimitError{What: "sets traversed by a lookup", Limit: MostSets}
		}
		if d.bytes > d.walk.limits.CandidateBytes {
			return &LimitError{What: "bytes of candidates of a lookup", Limit: d.walk.limits.CandidateBytes}
		}
	}
	return nil
}

// visit adds a set. A set is read again at another level only. Candidates do not
// cover mentioned subjects: on the right of an exclusion inside the set, the two
// change places.
func (d *descent) visit(n node, level certainty) {
	seen := d.seen[n]
	if !d.walk.reachable(n.relation) || seen&(1<<level) != 0 || level == candidate && seen&(1<<certain) != 0 {
		return
	}
	for outer := d.outer; outer != nil; outer = outer.outer {
		if outer.seen[n] != 0 {
			return
		}
	}
	d.seen[n] = seen | 1<<level
	d.queue = append(d.queue, visit{n, level})
}

func (d *descent) add(id string, level certainty) {
	if was, known := d.found[id]; d.found != nil && was < level {
		d.found[id] = level
		if !known {
			d.bytes += int64(len(id))
		}
	}
}

func (d *descent) members(n node, level certainty) error {
	s := &d.walk.subject
	if s.Relation == n.relation.Name && s.Type == n.relation.Type.Name {
		d.add(n.id, level) // every userset contains itself
	}
	if n.relation.IsPermission() {
		return d.expr(n.relation.Plan, n, level)
	}
	for i, a := range n.relation.Allowed {
		if !firstOfKind(n.relation.Allowed, i) {
			continue
		}
		direct := d.found != nil && a.Type.Name == s.Type && (a.Relation == nil && s.Relation == "" || a.Relation != nil && a.Relation.Name == s.Relation)
		follow := a.Relation != nil && d.walk.reachable(a.Relation)
		if !direct && !follow || a.Wildcard && plainToo(n.relation.Allowed, a.Type) {
			continue
		}
		err := d.each(n.relation, n.id, a, level, func(id string, level certainty) {
			if direct && (id != Wildcard || s.Relation == "") {
				d.add(id, level)
			}
			if follow {
				d.visit(node{a.Relation, id}, level)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// each calls f for the subjects of one kind whose relationships may hold for this
// request.
func (d *descent) each(r *schema.Relation, id string, a *schema.Allowed, level certainty, f func(id string, level certainty)) error {
	entries := 0
	return d.walk.each(r, id, a, func(held value, subjectID string) (bool, error) {
		switch {
		case held.most == no:
		case held.truth == yes:
			f(subjectID, level)
		default:
			f(subjectID, min(level, candidate))
		}
		if entries++; entries%idsPerRead == 0 {
			if d.metered {
				return false, d.walk.count()
			}
			d.walk.scan.charge(1)
		}
		return false, nil
	})
}

func (d *descent) expr(x schema.Expr, n node, level certainty) error {
	switch x := x.(type) {
	case *schema.Ref:
		d.visit(node{x.Relation, n.id}, level)
	case *schema.Self:
		if s := &d.walk.subject; s.Relation == "" && s.Type == n.relation.Type.Name {
			d.add(n.id, level)
		}
	case *schema.Union:
		return d.all(x.Of, n, level)
	case *schema.Intersection:
		return d.intersection(x.Of, n, min(level, candidate))
	case *schema.Exclusion:
		if d.subtracts {
			return d.difference(x, n)
		}
		if d.exceptions != nil && level == certain {
			return d.except(x, n)
		}
		if err := d.expr(x.Base, n, min(level, candidate)); err != nil {
			return err
		}
		if d.holdsWildcard(x.Base) {
			if level == mentioned {
				return d.expr(x.Minus, n, candidate) // what is excluded from an exclusion may be granted
			}
			return d.expr(x.Minus, n, mentioned)
		}
	case *schema.ArrowExpr:
		return d.arrow(x, n, level)
	}
	return nil
}

func (d *descent) all(of []schema.Expr, n node, level certainty) error {
	for _, x := range of {
		if err := d.expr(x, n, level); err != nil {
			return err
		}
	}
	return nil
}

func (d *descent) arrow(x *schema.ArrowExpr, n node, level certainty) error {
	if x.All {
		level = min(level, candidate)
	}
	for i, a := range x.Left.Allowed {
		target := x.Targets[i]
		if target == nil || !firstOfKind(x.Left.Allowed, i) || !d.walk.reachable(target) {
			continue
		}
		err := d.each(x.Left, n.id, a, level, func(id string, level certainty) {
			d.visit(node{target, id}, level)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// intersection reads as little of an intersection as is needed to find all its
// subjects. If one of its relations is empty, that is nothing.
func (d *descent) intersection(of []schema.Expr, n node, level certainty) error {
	for _, x := range of {
		ref, ok := x.(*schema.Ref)
		if !ok || ref.Relation.IsPermission() {
			continue
		}
		empty := true
		for i, a := range ref.Relation.Allowed {
			if !empty || !firstOfKind(ref.Relation.Allowed, i) {
				continue
			}
			err := d.walk.each(ref.Relation, n.id, a, func(value, string) (bool, error) {
				empty = false
				return true, nil
			})
			if err != nil {
				return err
			}
		}
		// A userset with the relation's own name is in the relation even if nothing
		// is stored.
		s := &d.walk.subject
		if empty && (s.Relation != ref.Relation.Name || s.Type != ref.Relation.Type.Name) {
			return nil
		}
	}
	return d.all(d.enough(of), n, level)
}

// enough returns the operands of an intersection that must be read. An operand that
// cannot hold the wildcard names every subject that can be in all of them, so one
// is enough. Relations of the object itself are preferred to arrows, which tend to
// name many subjects.
func (d *descent) enough(of []schema.Expr) []schema.Expr {
	best, found := 0, false
	for i, x := range of {
		if !d.holdsWildcard(x) && (!found || nearness(x) < nearness(of[best])) {
			best, found = i, true
		}
	}
	if !found {
		return of
	}
	return of[best : best+1]
}

// nearness orders expressions by the number of subjects that they are likely to
// name.
func nearness(x schema.Expr) int {
	switch x := x.(type) {
	case *schema.Ref:
		if !x.Relation.IsPermission() {
			return 0
		}
		if _, ref := x.Relation.Plan.(*schema.Ref); !ref { // a permission that is just a name may be part of a cycle
			return nearness(x.Relation.Plan)
		}
	case *schema.ArrowExpr:
		return 2
	case *schema.Union:
		most := 0
		for _, y := range x.Of {
			if _, ref := y.(*schema.Ref); !ref {
				most = max(most, nearness(y))
			}
		}
		return most
	}
	return 1
}

// wildcards returns the relations and permissions below r that may hold the
// wildcard of a type. It is a least fixpoint, because they may be recursive.
func wildcards(r *schema.Relation, subjectType, subjectRelation string) map[*schema.Relation]bool {
	d := &descent{wild: map[*schema.Relation]bool{}}
	if subjectRelation != "" {
		return d.wild
	}
	below := []*schema.Relation{r}
	for i := 0; i < len(below); i++ {
		eachDependency(below[i], func(dep, _ *schema.Relation) {
			if _, known := d.wild[dep]; !known && dep.Reaches(subjectType, "") {
				d.wild[dep] = false
				below = append(below, dep)
			}
		})
	}
	for changed := true; changed; {
		changed = false
		for _, r := range slices.Backward(below) {
			if !d.wild[r] && d.relationHoldsWildcard(r, subjectType) {
				d.wild[r], changed = true, true
			}
		}
	}
	return d.wild
}

// eachDependency calls f for the sets that a set is made of. via is the left side of an arrow,
// or nil.
func eachDependency(r *schema.Relation, f func(dep, via *schema.Relation)) {
	for _, a := range r.Allowed {
		if a.Relation != nil {
			f(a.Relation, nil)
		}
	}
	var add func(x schema.Expr)
	add = func(x schema.Expr) {
		switch x := x.(type) {
		case *schema.Ref:
			f(x.Relation, nil)
		case *schema.ArrowExpr:
			for _, t := range x.Targets {
				if t != nil {
					f(t, x.Left)
				}
			}
		case *schema.Union:
			for _, o := range x.Of {
				add(o)
			}
		case *schema.Intersection:
			for _, o := range x.Of {
				add(o)
			}
		case *schema.Exclusion:
			add(x.Base)
			add(x.Minus)
		}
	}
	add(r.Plan)
}

// holdsWildcard reports whether an expression may hold the wildcard of the
// requested type.
func (d *descent) holdsWildcard(x schema.Expr) bool {
	switch x := x.(type) {
	case *schema.Ref:
		return d.wild[x.Relation]
	case *schema.ArrowExpr:
		return slices.ContainsFunc(x.Targets, func(t *schema.Relation) bool { return t != nil && d.wild[t] })
	case *schema.Union:
		return slices.ContainsFunc(x.Of, d.holdsWildcard)
	case *schema.Intersection:
		return !slices.ContainsFunc(x.Of, func(x schema.Expr) bool { return !d.holdsWildcard(x) })
	case *schema.Exclusion:
		return d.holdsWildcard(x.Base)
	}
	return false
}

func (d *descent) relationHoldsWildcard(r *schema.Relation, subjectType string) bool {
	if r.IsPermission() {
		return d.holdsWildcard(r.Plan)
	}
	return slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool {
		return a.Wildcard && a.Type.Name == subjectType || a.Relation != nil && d.wild[a.Relation]
	})
}
