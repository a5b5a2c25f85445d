package witness

import (
	"context"
	"maps"
	"slices"
)

// grounds is all that has ever narrowed the expansions of a node in a proof. Without any other premise,
// they fail in the same way, so a refuted node stays refuted.
type grounds struct {
	premises []int
	blockers []*node // to which no relationship could lead
}

func (s *search) use(premises ...int) {
	for _, i := range premises {
		if !slices.Contains(s.current.premises, i) {
			s.current.premises = append(s.current.premises, i)
		}
	}
}

func (s *search) blockedBy(to *node) {
	if s.premises == nil || len(s.premises.all) == 0 || !s.proves {
		return
	}
	// Expansions repeat themselves. A search for every duplicate would take quadratic time.
	const recent = 16
	known := s.current.blockers
	if !slices.Contains(known[max(0, len(known)-recent):], to) {
		s.current.blockers = append(known, to)
	}
}

// minTrialSteps lets Needs finish for a schema of ordinary size.
const minTrialSteps = 50_000

// Needs takes claims that are proved, and returns the indexes of premises that suffice to prove them
// all. It tries to leave out each that the proofs have used, until its trials have taken a fifth as many
// steps as all proofs.
func (p *Prover) Needs(ctx context.Context, claims []Claim) []int {
	needed := p.used(claims)
	var drop func(some []int)
	drop = func(some []int) {
		if len(some) == 0 || p.trialSteps >= p.trialBudget() {
			return
		}
		rest := slices.DeleteFunc(slices.Clone(needed), func(i int) bool { return some[0] <= i && i <= some[len(some)-1] })
		switch {
		case p.suffice(ctx, rest, claims):
			needed = rest
		case len(some) > 1:
			drop(some[:len(some)/2])
			drop(some[len(some)/2:])
		}
	}
	drop(needed)
	return needed
}

func (p *Prover) trialBudget() int { return minTrialSteps + (p.budget-p.steps)/5 }

// used returns the premises among the grounds of some proofs, in ascending order.
func (p *Prover) used(claims []Claim) []int {
	if len(p.all) == 0 {
		return nil
	}
	var open []*node
	for _, claim := range claims {
		for _, subjectType := range p.Subjects(claim) {
			s := p.c.search(mode{subject: Set{Type: subjectType}, proves: true, premises: p.given, anonymous: claim.Anonymous})
			for _, isSubject := range s.identities(claim.Set.Type) {
				root, _ := s.nodeOf(claim.Set.Type, isSubject, []goal{{literal: s.set(s.later, claim.Set)}})
				open = append(open, root)
			}
		}
	}
	used := map[int]bool{}
	seen := map[*node]bool{}
	for len(open) > 0 {
		n := open[len(open)-1]
		open = open[:len(open)-1]
		if n == nil || !n.refuted || seen[n] { // a node that was solved later has blocked nothing in the end
			continue
		}
		seen[n] = true
		open = append(open, n.blockers...)
		for _, i := range n.premises {
			used[i] = true
		}
	}
	return slices.Sorted(maps.Keys(used))
}

// suffice reports whether some premises prove all claims, within the budget for trials.
func (p *Prover) suffice(ctx context.Context, indexes []int, claims []Claim) bool {
	some := p.selectPremises(indexes)
	trial := *p
	trial.steps = p.trialBudget() - p.trialSteps
	before := trial.steps
	proved := !slices.ContainsFunc(claims, func(claim Claim) bool { return !trial.provesUnder(ctx, claim, some) })
	p.trialSteps += before - trial.steps + len(indexes)
	maps.DeleteFunc(p.c.searches, func(m mode, _ *search) bool { return m.premises == some })
	return proved
}
