package engine

import "errors"

// around finds the groups that a subject may be in, by going up from the subject. To refuse
// somebody, a walk has to go down through every group within a group, and there may be
// thousands; the way up mostly has a dozen. So a walk that takes long tries that way too, for
// about as long, and then leaves out all other groups.
//
// Groups here are wholes and what they are made of: the kinds that are nested.
type around struct {
	reader  *SetReader    // nil: the walk leaves out nothing
	sets    map[node]bool // nil until they are all found
	entered int           // how often the walk has come to a group
	next    int           // at so many, the way up is tried again
}

const (
	downFirst = 16 // how often a walk comes to a group before it tries the way up
	leastUp   = 64 // reads and relationships that one try may take at least
)

var errTooFarUp = errors.New("the subject is in too many groups")

// excludes reports whether it is known that a subject is not in a set.
func (a *around) excludes(subject Object, n node) (bool, error) {
	if !a.reader.Plan.kinds[n.relation.Index].nested {
		return false, nil
	}
	if a.entered++; a.sets == nil && a.entered > a.next {
		budget := max(a.entered, leastUp)
		sets, err := a.reader.groupsAround(subject, budget)
		if err != nil && !errors.Is(err, errTooFarUp) {
			return false, err
		}
		a.sets, a.next = sets, 2*budget
	}
	return a.sets != nil && !a.sets[n], nil
}

// groupsAround returns the nested sets to which relationships lead from a subject or its
// wildcard, whatever their caveats and the operators on the way say. It returns errTooFarUp if
// that takes more reads and relationships than a budget.
func (r *SetReader) groupsAround(subject Object, budget int) (map[node]bool, error) {
	found := map[node]bool{}
	var todo []node
	visit := func(n node) error {
		if !found[n] {
			found[n], todo = true, append(todo, n)
		}
		if budget--; budget < 0 {
			return errTooFarUp
		}
		return nil
	}
	eachHolder := func(h holding, f func(id string) error) error {
		budget--
		return r.eachHolder(h, f)
	}
	if err := r.groupsNaming(subject, eachHolder, visit); err != nil {
		return nil, err
	}
	for len(todo) > 0 {
		n := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		for _, u := range r.Plan.above[n.relation.Index] {
			if !r.Plan.kinds[u.Index].nested {
				continue
			}
			if err := eachUser(n, &u, eachHolder, func(id string) error { return visit(node{u.Relation, id}) }); err != nil {
				return nil, err
			}
		}
	}
	return found, nil
}

// groupsNaming visits the nested sets that may hold a subject without another set between.
func (r *SetReader) groupsNaming(subject Object, eachHolder holders, visit func(node) error) error {
	for _, q := range r.Plan.nested {
		if q.IsPermission() && q.Type.Name == subject.Type { // by "self"
			if err := visit(node{q, subject.ID}); err != nil {
				return err
			}
		}
		for i, a := range q.Allowed {
			if a.Type.Name != subject.Type || a.Relation != nil || !firstOfKind(q.Allowed, i) {
				continue
			}
			named := Subject{Object: subject}
			if a.Wildcard {
				named.ID = Wildcard
			}
			if err := eachHolder(holding{q, named}, func(id string) error { return visit(node{q, id}) }); err != nil {
				return err
			}
		}
	}
	return nil
}
