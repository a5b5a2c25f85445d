package coverage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/witness"
	"github.com/pemba-authz/pemba/schema"
)

// A case is an expectation with relationships of its own. A check reads only what its resource leads
// to, and no relationship leads from a case's objects to others or back. So a case has the same answer
// alone as in the file, and changes no check and no list of subjects there.

// The reasons why a rule has no case.
const (
	lacksCase    = "the relationships of the tests lack a case in which it matters, and none was found"
	onlyViolated = "the case that was found violates a constraint: add one that does not, or exempt the rule"
	neverFalse   = "no values were found that make it false: add an expectation in which it denies"
	onlyUntested = "it matters only in a schema that no test file uses"
	outOfTime    = "the time to find new relationships is used up: add the proposals so far, or run `pemba validate --coverage`"
)

// caseMaker has what the cases of all rules share.
type caseMaker struct {
	names    *caseNames
	timeLeft time.Duration
}

// propose is proposeCase within the time that is left.
func (m *caseMaker) propose(ctx context.Context, r *sharedRule, mutants []*schema.Schema) {
	if m.timeLeft <= 0 {
		r.Reason = outOfTime
		return
	}
	ctx, cancel := context.WithTimeout(ctx, m.timeLeft)
	defer cancel()
	start := time.Now()
	r.proposeCase(ctx, mutants, m.names)
	m.timeLeft -= time.Since(start)
	if r.Reason != "" && ctx.Err() != nil {
		r.Reason = outOfTime
	}
}

// proposeCase sets Proposal or Reason, or finds the rule Redundant.
func (r *sharedRule) proposeCase(ctx context.Context, mutants []*schema.Schema, names *caseNames) {
	searched := map[string]bool{} // by declarations, because many files may test one schema
	for _, withTests := range []bool{true, false} {
		for i, use := range r.uses {
			if use.run.takesCases() != withTests || searched[use.run.declarations] {
				continue
			}
			searched[use.run.declarations] = true
			c := &caseSearch{run: use.run, mutation: use.mutation, mutant: mutants[i], names: names}
			proposal, reason := c.find(ctx)
			if proposal != nil {
				r.Proposal = proposal
				r.Reason = ""
				return
			}
			r.Reason = cmp.Or(r.Reason, reason)
		}
	}
	if r.Reason == "" {
		r.Verdict = Redundant
	}
}

func (s *Suite) takesCases() bool { return len(s.fixtures) > 0 && s.fixtures[0].format.propose != nil }

// caseSearch looks for a case for one rule in one suite.
type caseSearch struct {
	*run
	mutation *mutation
	mutant   *schema.Schema
	names    *caseNames
}

// find returns a case, or why there is none. If it returns neither, the mutation changes no answer.
func (c *caseSearch) find(ctx context.Context) (*Proposal, string) {
	switch {
	case len(c.mutation.changed) == 0:
		return nil, ""
	case c.mutation.permission == nil:
		return c.findForCaveat(ctx)
	}
	original, err := c.unchanged()
	if err != nil {
		return nil, err.Error()
	}
	// The changed permissions are compared, not those that use them: an expectation can name any.
	comparison := witness.New(original, c.mutant, c.engine.OpenFGA)
	comparison.AddSubjectsOf(c.engine.Schema)
	directions := []witness.Direction{witness.Loss, witness.Gain}
	if c.mutation.rule.Kind != Grant {
		slices.Reverse(directions)
	}
	var reason string
	for _, changed := range c.mutation.changed {
		for _, direction := range directions {
			found, err := comparison.Find(ctx, witness.Set{Type: changed.Type.Name, Name: changed.Name}, direction)
			switch {
			case err != nil:
				return nil, err.Error()
			case found.Undecided != "":
				reason = cmp.Or(reason, lacksCase+": "+found.Undecided)
			case found.Example == nil:
			case !c.takesCases():
				return nil, onlyUntested
			case len(found.Example.Violations) > 0:
				reason = cmp.Or(reason, onlyViolated)
			default:
				if p := c.proposalOf(ctx, found.Example); p != nil {
					return p, ""
				}
				reason = cmp.Or(reason, lacksCase)
			}
		}
	}
	return nil, reason
}

// proposalOf returns nil unless the file can express an example, and its engine confirms it.
func (c *caseSearch) proposalOf(ctx context.Context, x *witness.Example) *Proposal {
	objects := []*engine.Object{&x.Resource, &x.Subject.Object}
	relationships := make([]engine.Relationship, len(x.Relationships))
	for i, r := range x.Relationships {
		relationships[i] = r.Relationship
		objects = append(objects, &relationships[i].Resource, &relationships[i].Subject.Object)
	}
	c.names.rename(objects...)
	s := c.searchIn(relationships)
	p := s.distinguish(ctx, question{resource: x.Resource, permission: x.Permission, subject: x.Subject})
	return cmp.Or(p, s.conditional)
}

// searchIn returns a search that has only some new relationships.
func (c *caseSearch) searchIn(added []engine.Relationship) *search {
	shared := c.fixtures[0]
	f := &fixture{reader: engine.NewMemory(added...), objects: objectsOf(added), format: shared.format, contexts: shared.contexts}
	return &search{run: c.run, fixture: f, mutant: c.engineOf(f, c.mutant), added: added}
}

// farExpiration is for relationships that must have one.
var farExpiration = time.Date(2999, 1, 1, 0, 0, 0, 0, time.UTC)

// findForCaveat tries single relationships whose caveat is false. A caveat is never redundant, because
// nothing here proves that an expression is always true.
func (c *caseSearch) findForCaveat(ctx context.Context) (*Proposal, string) {
	if !c.takesCases() {
		return nil, onlyUntested
	}
	caveat := c.engine.Schema.Caveat(c.mutation.caveat)
	values := witness.Values(false, caveat)
	if values == nil {
		return nil, neverFalse
	}
	for _, relation := range c.mutation.changed {
		for _, allowed := range relation.Allowed {
			if allowed.Caveat != caveat {
				continue
			}
			r := relationshipOf(relation, allowed, values)
			c.names.rename(&r.Resource, &r.Subject.Object)
			if len(engine.NewMemory(r).Violations(c.engine.Schema)) > 0 {
				continue
			}
			if p := c.searchIn([]engine.Relationship{r}).find(ctx, c.mutation); p != nil {
				return p, ""
			}
		}
	}
	return nil, lacksCase
}

// relationshipOf returns a relationship of one allowed form, with the values for its caveat.
func relationshipOf(relation *schema.Relation, allowed *schema.Allowed, values map[string]any) engine.Relationship {
	r := engine.Relationship{
		Resource: engine.Object{Type: relation.Type.Name, ID: "r1"},
		Relation: relation.Name,
		Subject:  engine.Subject{Object: engine.Object{Type: allowed.Type.Name, ID: "s1"}},
		Trait:    &engine.Trait{Caveat: allowed.Caveat.Name, Context: values},
	}
	if allowed.Wildcard {
		r.Subject.ID = engine.Wildcard
	}
	if allowed.Relation != nil {
		r.Subject.Relation = allowed.Relation.Name
	}
	if allowed.Expiration {
		r.Trait.Expires = farExpiration
	}
	return r
}

// caseNames gives the objects of each case ids such as case3_d1.
type caseNames struct {
	taken map[string]bool // prefixes in any suite, because several may share their relationships
	last  int
}

func newCaseNames(suites []*Suite) *caseNames {
	n := &caseNames{taken: map[string]bool{}}
	for _, s := range suites {
		for _, f := range s.fixtures {
			n.take(f.askedIDs)
			for _, ids := range f.objects {
				n.take(ids)
			}
		}
	}
	return n
}

// take reserves the numbers of earlier cases.
func (n *caseNames) take(ids []string) {
	for _, id := range ids {
		if prefix, _, found := strings.Cut(id, "_"); found && strings.HasPrefix(prefix, "case") {
			n.taken[prefix] = true
		}
	}
}

// rename puts the next free number before the ids of one case.
func (n *caseNames) rename(objects ...*engine.Object) {
	var prefix string
	for prefix == "" || n.taken[prefix] {
		n.last++
		prefix = fmt.Sprint("case", n.last)
	}
	for _, o := range objects {
		if o.ID != engine.Wildcard {
			o.ID = prefix + "_" + o.ID
		}
	}
}
