package engine

import (
	"context"
	"slices"
)

// Change writes or removes one stored relationship.
type Change struct {
	Remove       bool // otherwise it is written
	Relationship Relationship
}

// Remedy is a set of changes that together turn a denial into a grant.
type Remedy []Change

// The limits of the search for remedies: changes in one remedy, and walks and reads
// in total.
const (
	mostChanges = 3
	mostWalks   = 256
	mostTried   = 500_000
)

// Remedies returns, for a denied question, up to most sets of one to three changes that
// would grant it. No remedy contains another. Those that give the subject the fewest new
// permissions, counted over all resources, come first; among equals, those with the fewest changes.
// Those that need the place of another subject, such as a sole owner, come last.
//
// The changes are taken from the steps of the denial, and each remedy is checked.
// Only relationships of the subject itself, without a caveat, are considered. The
// search is limited, so an empty result does not prove that there is no remedy. So is the
// count, which makes the order of far-reaching remedies approximate. The errors are those of Check.
func (e *Engine) Remedies(ctx context.Context, resource Object, relation string, subject Subject, refusal *Step, most int) ([]Remedy, error) {
	if most == 0 {
		return nil, nil
	}
	s := &remedySearch{ctx: ctx, engine: e, resource: resource, relation: relation, subject: subject}
	level := []attempt{{refusal: refusal}}
	for range mostChanges {
		next, err := s.deeper(level)
		// A failed search for better remedies does not invalidate those that were found.
		if err != nil && (len(s.found) == 0 || ctx.Err() != nil) {
			return nil, err
		}
		level = next
	}
	if err := e.rankRemedies(ctx, subject, s.found); err != nil {
		return nil, err
	}
	if most > 0 && len(s.found) > most {
		return s.found[:most], nil
	}
	return s.found, nil
}

// contains reports whether r has all changes of other.
func (r Remedy) contains(other Remedy) bool {
	return !slices.ContainsFunc(other, func(c Change) bool { return !slices.Contains(r, c) })
}

type remedySearch struct {
	ctx      context.Context
	engine   *Engine
	resource Object
	relation string
	subject  Subject
	walks    int
	reads    int
	found    []Remedy
	tried    []Remedy
}

// attempt is a set of changes, with the denial that is left after them.
type attempt struct {
	changes Remedy
	refusal *Step
}

// deeper tries each attempt with one more change.
func (s *remedySearch) deeper(level []attempt) ([]attempt, error) {
	var next []attempt
	for _, a := range level {
		for _, c := range s.engine.changes(a.refusal, s.subject) {
			if slices.ContainsFunc(a.changes, func(made Change) bool { return made.Relationship == c.Relationship }) {
				continue // it would undo an earlier change
			}
			changes := append(slices.Clone(a.changes), c)
			slices.SortFunc(changes, func(a, b Change) int { return a.Relationship.Compare(b.Relationship) })
			if slices.ContainsFunc(s.found, changes.contains) || slices.ContainsFunc(s.tried, func(r Remedy) bool { return slices.Equal(r, changes) }) {
				continue
			}
			s.tried = append(s.tried, changes)
			s.walks++
			if s.walks > mostWalks || s.reads > mostTried {
				return nil, nil
			}
			answer, steps, err := s.engine.withRemedy(changes).Explain(s.ctx, s.resource, s.relation, s.subject)
			s.reads += answer.Reads
			switch {
			case err != nil && new(passed).over("", err): // without an answer it is not a remedy
			case err != nil:
				return nil, err
			case answer.State == Yes:
				s.found = append(s.found, changes)
			default:
				next = append(next, attempt{changes, steps})
			}
		}
	}
	return next, nil
}

// changes returns the changes that a denial suggests: to write relationships that
// were missing or expired, and to remove those that excluded the subject. The steps are read
// level by level.
func (e *Engine) changes(root *Step, subject Subject) []Change {
	var out []Change
	seen := map[Relationship]bool{}
	for level := []*Step{root}; len(level) > 0; {
		var next []*Step
		for _, s := range level {
			if s == nil {
				continue
			}
			next = append(next, s.Steps...)
			if s.Kind != StepRelationship || s.Relationship.Subject != subject || seen[s.Relationship.Key()] {
				continue
			}
			key := s.Relationship.Key()
			seen[key] = true
			stored := s.Stored && s.Relationship.Trait.Alive(e.Now)
			if stored || Validate(e.Schema, key) == nil {
				out = append(out, Change{Remove: stored, Relationship: key})
			}
		}
		level = next
	}
	return out
}

// withRemedy returns an engine that reads the relationships as a remedy would leave them.
func (e *Engine) withRemedy(remedy Remedy) *Engine {
	var written, removed []Relationship
	for _, c := range remedy {
		if c.Remove {
			removed = append(removed, c.Relationship)
		} else {
			written = append(written, c.Relationship)
		}
	}
	changed := *e
	if len(removed) > 0 {
		changed.Reader = WithoutKeys(changed.Reader, removed)
	}
	changed.Reader = Overlay(changed.Reader, written)
	return &changed
}
