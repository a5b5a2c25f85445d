package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// properties are the properties that TestWorlds checks in every world.
func properties() []property {
	return []property{
		{"Check says what the reference says", checkAgrees},
		{"Check says until when it holds", untilHolds},
		{"Explain says what Check says", explainAgrees},
		{"a limit is an error or changes nothing", limitsHold},
		{"Expand shows the sets", expandAgrees},
		{"Found lists the subjects", foundAgrees},
		{"LookupResources lists what Check grants", resourcesAgree},
		{"a filter keeps the resources that match it", filtersAgree},
		{"the graph answers like the reference and the walk", graphAgrees},
		{"contextual relationships answer like stored ones", contextualAgrees},
		{"guards reject every cycle through an exclusion", cyclesRejected},
		{"LookupSubjects lists what Check grants", subjectsAgree},
		{"a reformatted schema answers the same", reformatted},
		{"reordered operands answer the same", reordered},
		{"an unrelated relationship changes nothing", unrelated},
		{"renamed ids answer the same", renamed},
	}
}

// dearest is the number of reads that a check may use for each set, relationship and
// operator of its world. The walk visits cycles several times, but the cost must not
// multiply.
const dearest = 10

func checkAgrees(t *trial) error {
	size := len(t.Relationships)
	for _, operator := range []string{" + ", " & ", " - "} { // each operand is read, even a repeated one
		size += strings.Count(t.Schema, operator)
	}
	for _, typeName := range t.ref.Types() {
		size += (1 + len(t.ref.Objects(typeName))) * len(t.ref.Relations(typeName))
	}
	for _, q := range t.Questions {
		a, got, err := t.check(q)
		if err != nil {
			return fmt.Errorf("%s: %w", q, err)
		}
		if want := t.want(q); got != want {
			return fmt.Errorf("%s: %s, want %s", q, got, want)
		}
		if err := t.missing(a.State, a.Missing); err != nil {
			return fmt.Errorf("%s: %w", q, err)
		}
		rounds := 1
		switch {
		case t.ref.Cyclic(q.Resource, q.Relation):
			rounds = 8 // of the well-founded semantics
		case t.onIndex && t.recursive():
			rounds = 8 // unlike the walk, the graph repeats a cycle until its missing parameters are stable
		}
		if a.Reads > rounds*dearest*size {
			return fmt.Errorf("%s: %d reads among %d sets, relationships and operators", q, a.Reads, size)
		}
	}
	return nil
}

// missing checks the names of missing parameters. There must be some exactly if the
// answer is conditional. They must be sorted, and the request must have left them
// open.
func (t *trial) missing(s engine.State, names []string) error {
	if (s == engine.Conditional) != (len(names) > 0) || !slices.IsSorted(names) {
		return fmt.Errorf("%s with the missing parameters %q", s, names)
	}
	for _, name := range names {
		if _, given := t.Context[name]; given {
			return fmt.Errorf("%q is said to be missing, but the request has it", name)
		}
	}
	return nil
}

// untilHolds repeats a question just before the time at which its answer may
// change. If the answer never changes, it repeats the question after everything has
// expired.
func untilHolds(t *trial) error {
	expiring := slices.ContainsFunc(t.Relationships, func(r engine.Relationship) bool {
		return r.Trait != nil && !r.Trait.Expires.IsZero()
	})
	if !expiring {
		return nil
	}
	for _, q := range t.Questions[:min(len(t.Questions), 40)] {
		a, now, err := t.check(q)
		if err != nil {
			return fmt.Errorf("%s: %w", q, err)
		}
		then := t.Now.AddDate(10, 0, 0)
		if !a.Until.IsZero() {
			then = a.Until.Add(-1)
		}
		if now > enginetest.Yes || then.Before(t.Now) {
			continue // an expiration can end the cycle that prevented an answer
		}
		later := *t
		e := *t.engine
		e.Now, later.engine = then, &e
		if _, got, err := later.check(q); err != nil || got != now {
			return fmt.Errorf("%s: %s until %s, but %s at %s (%v)", q, now, a.Until.Format(time.RFC3339Nano), got, then.Format(time.RFC3339Nano), err)
		}
	}
	return nil
}

func explainAgrees(t *trial) error {
	for _, q := range t.Questions[:min(len(t.Questions), 40)] {
		a, want, err := t.check(q)
		if err != nil {
			return fmt.Errorf("%s: %w", q, err)
		}
		b, step, err := t.engine.Explain(context.Background(), q.Resource, q.Relation, q.Subject)
		switch {
		case err != nil:
			if got, err := enginetest.Answered(b.State, err); t.attribute(q, got) != want || err != nil {
				return fmt.Errorf("%s: explained as %s, want %s (%v)", q, got, want, err)
			}
			continue
		case a.State != b.State || !a.Until.Equal(b.Until) || !slices.Equal(a.Missing, b.Missing):
			return fmt.Errorf("%s: explained %+v, checked %+v", q, b, a)
		case step == nil || step.State != a.State || step.Resource != q.Resource || step.Relation != q.Relation:
			return fmt.Errorf("%s: the explanation begins with %+v", q, step)
		}
	}
	return nil
}

// limitsHold repeats questions with low limits. The answer must be the same, or the
// error of the limit. A lookup may return correct results before the error.
func limitsHold(t *trial) error {
	limited := func(err error) bool {
		depth, limit := (*engine.DepthError)(nil), (*engine.LimitError)(nil)
		return errors.As(err, &depth) || errors.As(err, &limit)
	}
	for i, q := range t.Questions[:min(len(t.Questions), 40)] {
		e := *t.engine
		e.Limits = []engine.Limits{
			{Depth: 1}, {Depth: 2}, {Depth: 3}, {Reads: 1}, {Reads: 3}, {Reads: 8}, {Depth: 2, Candidates: 2}, {Candidates: 1}, {CandidateBytes: 3},
		}[i%9]
		narrow := *t
		narrow.engine = &e
		if _, got, err := narrow.check(q); !limited(err) && (err != nil || got != t.want(q)) {
			return fmt.Errorf("%s within %+v: %s (%v), want %s", q, e.Limits, got, err, t.want(q))
		}
		got, err := collect(&narrow, e.LookupResources(context.Background(), q.Resource.Type, q.Relation, q.Subject, ""), convertResource)
		if err == nil { // the error is about the first resource without an answer
			if err := t.resourcesAre(q.Resource.Type, q.Relation, q.Subject, got, err); err != nil {
				return fmt.Errorf("resources for %s within %+v: %w", q, e.Limits, err)
			}
			continue
		}
		for _, r := range got {
			q.Resource.ID = r.id
			if want := t.want(q); r.state != want {
				return fmt.Errorf("resources for %s within %+v: %s, want %s", q, e.Limits, r.state, want)
			}
		}
	}
	return nil
}

// set is a relation or permission of an object.
type set struct {
	resource engine.Object
	relation string
}

func setOf(q enginetest.Question) set { return set{q.Resource, q.Relation} }

// few is the number of distinct sets of a world that are expanded or looked up.
const few = 12

func (t *trial) sets() []set {
	sets := distinct(t.Questions, setOf)
	return sets[:min(len(sets), few)]
}

// everyone returns all subjects of a kind that can have different answers in a
// world.
func (t *trial) everyone(typeName, relation string, more ...string) []engine.Subject {
	ids := append(t.ref.Objects(typeName), more...)
	slices.Sort(ids)
	var all []engine.Subject
	for _, id := range slices.Compact(ids) {
		all = append(all, engine.Subject{Object: engine.Object{Type: typeName, ID: id}, Relation: relation})
	}
	return all
}

// expandAgrees compares the trees with the reference for every plain subject and
// the usersets in the questions. It skips the trees of cycles that are too large
// for a test.
func expandAgrees(t *trial) error {
	e := *t.engine
	e.Limits.Reads = 2000
	for _, s := range t.sets() {
		subjects := t.subjectsToAsk()
		if t.ref.Cyclic(s.resource, s.relation) {
			continue
		}
		for _, recursive := range []bool{false, true} {
			tree, err := e.Expand(context.Background(), s.resource, s.relation, recursive)
			if limit := (*engine.LimitError)(nil); errors.As(err, &limit) {
				continue
			}
			if err != nil {
				return fmt.Errorf("%s#%s: %w", s.resource, s.relation, err)
			}
			for _, subject := range subjects {
				got, want := t.ref.Tree(tree, recursive, subject), t.ref.Check(s.resource, s.relation, subject)
				if got != want {
					return fmt.Errorf("%s#%s@%s: %s in the tree (recursive: %v), want %s", s.resource, s.relation, subject, got, recursive, want)
				}
			}
		}
	}
	return nil
}

// subjectsToAsk returns every plain subject, one unknown subject of each type, and
// the usersets in the questions.
func (t *trial) subjectsToAsk() []engine.Subject {
	var all []engine.Subject
	for _, typeName := range t.ref.Types() {
		all = append(all, t.everyone(typeName, "", enginetest.Nowhere)...)
	}
	for _, s := range distinct(t.Questions, func(q enginetest.Question) engine.Subject { return q.Subject }) {
		if s.Relation != "" {
			all = append(all, s)
		}
	}
	return all
}

func cyclesRejected(t *trial) error {
	if !t.Unstratified {
		return nil
	}
	guard := t.with(func(e *engine.Engine) { e.RejectCycles = true })
	for _, q := range t.Questions {
		want := t.want(q)
		if t.ref.Cyclic(q.Resource, q.Relation) {
			want = enginetest.Cycle
		}
		if _, got, err := guard.check(q); got != want || err != nil {
			return fmt.Errorf("%s: %s (%v), want %s", q, got, err, want)
		}
	}
	return nil
}
