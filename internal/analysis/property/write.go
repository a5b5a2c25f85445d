package property

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/schema"
)

// Write is the context in which a schema replaces another.
type Write struct {
	// Stored is the schema that is replaced, or nil. What an earlier release let pass in it, as prose or
	// as a skipped type, does not block another change.
	Stored *schema.Schema

	// Renames reports whether the write renames a relation. It may be nil.
	Renames func(typeName, relation string) bool

	// Owns selects the types of a writer who may not change the others. It is nil for any other writer.
	Owns func(typeName string) bool
}

// wording identifies a statement in any version of a schema.
type wording struct{ typ, text string }

func wordingOf(s schema.Statement) wording { return wording{s.Type, s.Text} }

// isStored reports whether the write leaves a statement as it is.
func (m *Model) isStored(s schema.Statement) bool {
	return m.Stored != nil && slices.ContainsFunc(m.Stored.Statements(), func(stored schema.Statement) bool { return wordingOf(stored) == wordingOf(s) })
}

// admit resolves a statement. It returns nil after it has given the result its verdict.
func (m *Model) admit(result *Result) *resolved {
	source := &result.Statement
	resolver := *m
	if m.Renames != nil && m.isStored(*source) {
		// An arrow to several types would otherwise lose one of them in silence.
		resolver.renamed = func(t *schema.Type, name string) bool { return t.Relation(name) == nil && m.Renames(t.Name, name) }
	}
	r, f := resolver.resolve(source)
	if f != nil {
		result.invalidate(f)
		if _, malformed := parse(source.Text, m.isOpenFGA()); malformed != nil && m.isStored(*source) {
			result.Verdict = Ignored
		}
		return nil
	}
	result.Name = r.name.text
	gaps := m.newGaps(r, source)
	if len(gaps) == 0 {
		return r
	}
	result.invalidate(m.escaped(r, gaps))
	for _, g := range gaps {
		result.Failed = append(result.Failed, m.about(g.claim))
	}
	return nil
}

// newGaps omits those that the stored schema has in the same statement.
func (m *Model) newGaps(r *resolved, source *schema.Statement) []gap {
	if len(r.gaps) == 0 || !m.isStored(*source) {
		return r.gaps
	}
	before, f := Of(m.Stored).resolve(source)
	if f != nil {
		return r.gaps
	}
	known := map[[2]string]bool{}
	for _, g := range before.gaps {
		known[g.key()] = true
	}
	return slices.DeleteFunc(slices.Clone(r.gaps), func(g gap) bool { return known[g.key()] })
}

// isOwn reports whether a statement is in the part of a limited writer.
func (m *Model) isOwn(s schema.Statement) bool { return s.Type != "" && m.Owns(s.Type) }

// doubtOwnAssumptions proves the properties of others again, without the assumptions in the writer's
// part. It keeps those on which they already rest. That an assumption is stored does not suffice: the
// writer could add it first, and make use of it later.
func (m *Model) doubtOwnAssumptions(ctx context.Context, results []*Result) error {
	isOwnAssumption := func(r *Result) bool { return r.Verdict == Assumed && m.isOwn(r.Statement) }
	isOthersProof := func(r *Result) bool { return r.Verdict == Proved && !m.isOwn(r.Statement) }
	if !slices.ContainsFunc(results, isOwnAssumption) || !slices.ContainsFunc(results, isOthersProof) {
		return nil
	}
	accepted, err := m.acceptedAssumptions(ctx)
	if err != nil {
		return err
	}
	strict := &Model{Schema: m.Schema, Pause: m.Pause, Write: Write{Stored: m.Stored}}
	var originals []*Result
	for _, r := range results {
		isPremise := r.Verdict == Assumed && (!m.isOwn(r.Statement) || accepted[wordingOf(r.Statement)])
		if isPremise || isOthersProof(r) {
			strict.Statements = append(strict.Statements, r.Statement)
			originals = append(originals, r)
		}
	}
	again, err := strict.Prove(ctx, false)
	for i, r := range again {
		if r.Fails() {
			*originals[i] = *r
			originals[i].NeedsOwnAssumption = true
		}
	}
	return err
}

// acceptedAssumptions returns those on which the stored properties of others rest.
func (m *Model) acceptedAssumptions(ctx context.Context) (map[wording]bool, error) {
	accepted := map[wording]bool{}
	if m.Stored == nil {
		return accepted, nil
	}
	stored := Of(m.Stored)
	stored.Stored = m.Stored
	stored.Pause = m.Pause
	results, err := stored.Prove(ctx, true)
	for _, r := range results {
		if m.isOwn(r.Statement) {
			continue
		}
		for _, assumption := range r.assumptions {
			accepted[assumption] = true
		}
	}
	return accepted, err
}
