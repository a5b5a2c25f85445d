package engine_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// result is a result of either kind of lookup.
type result struct {
	id       string
	state    enginetest.Outcome
	excluded string // for comparison only
}

// collect returns all results of a lookup. It checks that they are sorted and
// unique, and that none is a refusal.
func collect[R any](t *trial, results iter.Seq2[R, error], convert func(R) (result, engine.State, []string)) ([]result, error) {
	var all []result
	for r, err := range results {
		if err != nil {
			return all, err
		}
		out, state, missing := convert(r)
		out.state = outcome(state)
		if n := len(all); n > 0 && all[n-1].id >= out.id {
			return all, fmt.Errorf("%q comes after %q", out.id, all[n-1].id)
		}
		if state == engine.No {
			return all, fmt.Errorf("%q is a result, but not granted", out.id)
		}
		if err := t.missing(state, missing); err != nil {
			return all, fmt.Errorf("%s: %w", out.id, err)
		}
		all = append(all, out)
	}
	return all, nil
}

func convertResource(r engine.Resource) (result, engine.State, []string) {
	return result{id: r.ID}, r.State, r.Missing
}

func convertSubject(r engine.SubjectResult) (result, engine.State, []string) {
	return result{id: r.ID, excluded: fmt.Sprint(r.Excluded)}, r.State, r.Missing
}

// resumes checks that a lookup can continue after any of its results, and after an
// id that is not a result.
func resumes(all []result, from func(after string) ([]result, error)) error {
	afters := map[string][]result{"o1+": nil}
	for i, r := range all {
		afters[r.id] = all[i+1:]
		if r.id > "o1+" {
			afters["o1+"] = append(afters["o1+"], r)
		}
	}
	for after, want := range afters {
		got, err := from(after)
		if err != nil {
			return fmt.Errorf("after %q: %w", after, err)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("after %q: %v, want %v", after, got, want)
		}
	}
	return nil
}

// seeks checks that prefixes select their part of all results, from any position.
func seeks(all []result, from func(prefixes []string, after string) ([]result, error)) error {
	cases := [][]string{{"o1", "o", "absent"}}
	if n := len(all); n > 0 {
		cases = append(cases, []string{all[n-1].id, all[n/2].id})
	}
	for _, prefixes := range cases {
		want := slices.DeleteFunc(slices.Clone(all), func(r result) bool {
			return r.id != engine.Wildcard && !slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(r.id, p) })
		})
		start := []result{{}} // resuming after the empty id reads the first page
		if err := resumes(append(start, want...), func(after string) ([]result, error) { return from(prefixes, after) }); err != nil {
			return fmt.Errorf("prefixes %q: %w", prefixes, err)
		}
	}
	return nil
}

func resourcesAgree(t *trial) error {
	type lookup struct {
		typeName, relation string
		subject            engine.Subject
	}
	lookups := distinct(t.Questions, func(q enginetest.Question) lookup {
		return lookup{q.Resource.Type, q.Relation, q.Subject}
	})
	for i, l := range lookups[:min(len(lookups), 6*few)] {
		from := func(after string) ([]result, error) {
			return collect(t, t.engine.LookupResources(context.Background(), l.typeName, l.relation, l.subject, after), convertResource)
		}
		got, err := from("")
		if err := t.resourcesAre(l.typeName, l.relation, l.subject, got, err); err != nil {
			return fmt.Errorf("%s#%s that hold %s: %w", l.typeName, l.relation, l.subject, err)
		}
		if i >= few {
			continue
		}
		if err == nil {
			err = errors.Join(resumes(got, from), seeks(got, func(prefixes []string, after string) ([]result, error) {
				c, err := t.engine.ResourceCandidates(context.Background(), l.typeName, l.relation, l.subject)
				if err != nil {
					return nil, err
				}
				return collect(t, c.WithPrefixes(prefixes...).Results(context.Background(), t.engine, after), convertResource)
			}))
		} else {
			err = nil
		}
		if err == nil {
			err = onePage(t, got, func(after string) iter.Seq2[engine.Resource, error] {
				return t.engine.LookupResources(context.Background(), l.typeName, l.relation, l.subject, after)
			}, func(r engine.Resource) string { return r.Place() }, convertResource)
		}
		if err != nil {
			return fmt.Errorf("%s#%s that hold %s: %w", l.typeName, l.relation, l.subject, err)
		}
	}
	return nil
}

// lines prints all that a lookup returns.
func lines[R any](results iter.Seq2[R, error]) (all []string) {
	for r, err := range results {
		all = append(all, fmt.Sprint(r, err))
	}
	return all
}

// shortPages returns lists in pages of a length. Like a store, it may promise more after
// the last one.
type shortPages struct {
	engine.Reader
	length int
}

func (p shortPages) Subjects(resource engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	page, more, err := p.Reader.Subjects(resource, relation, subjectType, subjectRelation, after)
	return page[:min(len(page), p.length)], more || len(page) >= p.length, err
}

func (p shortPages) Resources(subject engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	page, more, err := p.Reader.Resources(subject, resourceType, relation, after)
	return page[:min(len(page), p.length)], more || len(page) >= p.length, err
}

// onePage checks that a lookup with one result on each page returns the same
// results and the same final error as a lookup without pages.
func onePage[R any](t *trial, all []result, from func(after string) iter.Seq2[R, error], place func(R) string, convert func(R) (result, engine.State, []string)) error {
	_, whole := collect(t, from(""), convert)
	var got []result
	for after := ""; ; {
		more := false
		for r, err := range from(after) {
			if err != nil {
				if !slices.Equal(got, all) || whole == nil || whole.Error() != err.Error() {
					return fmt.Errorf("page by page %v and then %w; at once %v and then %w", got, err, all, whole)
				}
				return nil
			}
			one, state, _ := convert(r)
			one.state = outcome(state)
			got, after, more = append(got, one), place(r), true
			break
		}
		if !more {
			if !slices.Equal(got, all) || whole != nil {
				return fmt.Errorf("page by page %v; at once %v and then %w", got, all, whole)
			}
			return nil
		}
	}
}

// resourcesAre compares the results of a lookup with the reference. If one resource
// has no answer, the lookup must end with an error.
func (t *trial) resourcesAre(typeName, relation string, subject engine.Subject, got []result, err error) error {
	why, err := enginetest.Answered(engine.No, err)
	if err != nil {
		return err
	}
	var want []result
	open := map[enginetest.Outcome]bool{}
	ids := t.ref.Objects(typeName)
	if subject.Type == typeName {
		ids = append(ids, subject.ID)
		slices.Sort(ids)
		ids = slices.Compact(ids)
	}
	for _, id := range ids {
		switch o := t.ref.Check(engine.Object{Type: typeName, ID: id}, relation, subject); o {
		case enginetest.No:
		case enginetest.Cycle, enginetest.Failed:
			open[o] = true
		default:
			want = append(want, result{id: id, state: o})
		}
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("results %v, want %v", got, want)
	}
	if (why != enginetest.No) != (len(open) > 0) {
		return fmt.Errorf("after the results it is %s, and among the resources are %v", why, open)
	}
	return nil
}

func subjectsAgree(t *trial) error {
	type lookup struct {
		set
		typeName, relation string
	}
	lookups := distinct(t.Questions, func(q enginetest.Question) lookup {
		return lookup{setOf(q), q.Subject.Type, q.Subject.Relation}
	})
	for i, l := range lookups[:min(len(lookups), 4*few)] {
		results := func(after string) iter.Seq2[engine.SubjectResult, error] {
			return t.engine.LookupSubjects(context.Background(), l.resource, l.set.relation, l.typeName, l.relation, after)
		}
		from := func(after string) ([]result, error) { return collect(t, results(after), convertSubject) }
		got, err := from("")
		if err == nil || engine.Unanswerable(err) {
			whole := err == nil
			err = t.subjectsAre(l.set, l.typeName, l.relation, results(""))
			if err == nil && whole && i < few {
				err = errors.Join(resumes(got, from), seeks(got, func(prefixes []string, after string) ([]result, error) {
					c, err := t.engine.SubjectCandidates(context.Background(), l.resource, l.set.relation, l.typeName, l.relation)
					if err != nil {
						return nil, err
					}
					return collect(t, c.WithPrefixes(prefixes...).Results(context.Background(), t.engine, after), convertSubject)
				}))
			}
			if err == nil && i < few {
				err = onePage(t, got, results, func(r engine.SubjectResult) string { return r.Place() }, convertSubject)
			}
		}
		if err != nil {
			return fmt.Errorf("%s#%s: subjects %s#%s: %v, %w", l.resource, l.set.relation, l.typeName, l.relation, got, err)
		}
	}
	return nil
}

// subjectsAre compares the results with the reference for every subject. A subject
// can have its own result, or be covered by the wildcard and its exceptions.
func (t *trial) subjectsAre(s set, typeName, relation string, results iter.Seq2[engine.SubjectResult, error]) error {
	said := map[string]enginetest.Outcome{}
	open, failed := false, false
	for r, err := range results {
		if err != nil {
			if o, _ := enginetest.Answered(engine.No, err); o <= enginetest.Yes {
				return err
			}
			open = true
			break
		}
		for i, x := range r.Excluded {
			if r.ID != engine.Wildcard || i > 0 && x.ID <= r.Excluded[i-1].ID || x.State >= r.State {
				return fmt.Errorf("%s excludes %v", r.ID, r.Excluded)
			}
			said[x.ID] = outcome(x.State)
			if err := t.missing(x.State, x.Missing); err != nil {
				return err
			}
		}
		if before, excluded := said[r.ID]; excluded && before != outcome(r.State) {
			return fmt.Errorf("%s is %s, but excluded as %s", r.ID, r.State, before)
		}
		said[r.ID] = outcome(r.State)
	}
	if _, ok := said[engine.Wildcard]; ok && relation != "" {
		return errors.New("a wildcard among usersets")
	}
	for _, subject := range t.everyone(typeName, relation, enginetest.Nowhere) {
		got, ok := said[subject.ID]
		if !ok {
			got = said[engine.Wildcard]
		}
		want := t.ref.Check(s.resource, s.relation, subject)
		if want > enginetest.Yes {
			failed = true // so the lookup ends with an error
			want = enginetest.No
			if !ok && got == enginetest.Conditional { // a conditional wildcard grants nothing by itself
				continue
			}
		}
		if got != want {
			return fmt.Errorf("%s is %s by the results, want %s", subject, got, want)
		}
	}
	if open != failed {
		return fmt.Errorf("the lookup ends with an error: %v; a subject has no answer: %v", open, failed)
	}
	return nil
}

// foundAgrees checks that Found lists the plain subjects that the reference
// evaluator grants when all caveats are undecided. For a subject that a wildcard
// includes, it compares only whether access is granted: Found reports the
// conditions of the wildcard, of its exceptions and of the subject separately.
func foundAgrees(t *trial) error {
	blind, err := t.blind()
	if err != nil {
		return err
	}
	e := *t.engine
	e.Limits.Reads = 2000
	for _, s := range t.sets() {
		if blind.Cyclic(s.resource, s.relation) {
			continue
		}
		found, err := e.Found(context.Background(), s.resource, s.relation)
		if limit := (*engine.LimitError)(nil); errors.As(err, &limit) {
			continue
		}
		if err != nil {
			return fmt.Errorf("%s#%s: %w", s.resource, s.relation, err)
		}
		for _, f := range found {
			if len(f.Relations) == 0 {
				return fmt.Errorf("%s#%s: %s is found, but written nowhere", s.resource, s.relation, f.Subject)
			}
			for _, set := range f.Relations {
				if !t.writes(set, f.Subject) {
					return fmt.Errorf("%s#%s: %s is found by %s, where it is not written", s.resource, s.relation, f.Subject, set)
				}
			}
		}
		for _, typeName := range t.ref.Types() {
			for _, subject := range t.everyone(typeName, "", enginetest.Nowhere) {
				got, meant := foundState(found, subject)
				want := blind.Check(s.resource, s.relation, subject)
				if got != want && (!meant || got == enginetest.No || want == enginetest.No) {
					return fmt.Errorf("%s#%s: %s is %s by what was found, want %s", s.resource, s.relation, subject, got, want)
				}
			}
		}
	}
	return nil
}

// writes reports whether a set contains a subject directly: through a relationship,
// or because the subject is the object itself and the permission uses "self".
func (t *trial) writes(set string, subject engine.Subject) bool {
	return strings.HasPrefix(set, subject.String()+"#") ||
		slices.ContainsFunc(t.Relationships, func(r engine.Relationship) bool {
			return r.Subject == subject && r.Resource.String()+"#"+r.Relation == set
		})
}

// foundState returns the state of a subject in a list of found subjects, and
// whether the list has a wildcard that can include it.
func foundState(found []engine.FoundSubject, subject engine.Subject) (state enginetest.Outcome, meant bool) {
	surely := func(f engine.FoundSubject) enginetest.Outcome {
		if f.Conditional {
			return enginetest.Conditional
		}
		return enginetest.Yes
	}
	for _, f := range found {
		switch {
		case f.Subject == subject:
			return surely(f), meant
		case !f.Subject.IsWildcard() || f.Subject.Type != subject.Type:
			continue
		}
		meant = true
		if i := slices.IndexFunc(f.Excluded, func(x engine.FoundSubject) bool { return x.Subject == subject }); i < 0 {
			state = surely(f)
		} else if f.Excluded[i].Conditional {
			state = enginetest.Conditional
		}
	}
	return state, meant
}

// blind returns a reference evaluator that treats every caveat as undecided.
func (t *trial) blind() (*enginetest.Reference, error) {
	w := t.World
	w.Context = nil
	w.Relationships = slices.Clone(w.Relationships)
	for i, r := range w.Relationships {
		if r.Trait != nil && r.Trait.Caveat != "" {
			trait := *r.Trait
			trait.Context = nil
			w.Relationships[i].Trait = &trait
		}
	}
	return w.Reference()
}
