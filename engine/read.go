package engine

import (
	"fmt"
	"maps"

	"github.com/pemba-authz/pemba/schema"
)

// source is a relation of one object that the walk is reading.
type source struct {
	relation *schema.Relation
	id       string
}

func (s *source) resource() Object { return Object{s.relation.Type.Name, s.id} }

// named answers whether the relation names the subject or the wildcard of its type.
func (w *walk) named(s *source) (value, error) {
	acc := valueNo
	for i, a := range s.relation.Allowed {
		if a.Type.Name != w.subject.Type || !firstOfKind(s.relation.Allowed, i) {
			continue
		}
		asked := &w.subject
		switch {
		case a.Wildcard:
			if asked.Relation != "" {
				continue
			}
			asked = &w.everyone
		case asked.ID == Wildcard:
			continue
		case a.Relation == nil && asked.Relation != "", a.Relation != nil && a.Relation.Name != asked.Relation:
			continue
		}
		v, err := w.find(s, asked)
		if err != nil || v.truth == yes {
			return v, err
		}
		acc = or(acc, v)
	}
	return acc, nil
}

// find answers whether one relationship is stored and holds.
func (w *walk) find(s *source, subject *Subject) (value, error) {
	if err := w.count(); err != nil {
		return value{}, err
	}
	trait, ok, err := s.find(w.engine.Reader, subject)
	if err != nil {
		return value{}, err
	}
	v := valueNo
	if ok {
		v, err = w.held(trait, s, subject)
	}
	if w.record != nil {
		w.record.look(s.relation, s.id, *subject, trait, ok, v)
	}
	if v.most == no {
		return valueNo, err // its expiration does not matter
	}
	return v, err
}

func (s *source) find(reader Reader, subject *Subject) (*Trait, bool, error) {
	return reader.Find(s.resource(), s.relation.Name, *subject)
}

// each calls f for every subject of one kind in a relation, with whether its
// relationship holds, until f stops. Expired relationships are left out.
func (w *walk) each(r *schema.Relation, id string, a *schema.Allowed, f func(held value, subjectID string) (stop bool, err error)) error {
	return w.eachOf(&source{r, id}, a, f)
}

// visitor is called for a subject with whether its relationship holds.
type visitor = func(held value, subjectID string) (stop bool, err error)

func (w *walk) eachOf(s *source, a *schema.Allowed, f visitor) error {
	return w.eachTowards(s, a, nil, f)
}

// eachTowards is eachOf for a list that leads to other sets. Unless c is nil, it may skip
// those that are not among its candidates.
func (w *walk) eachTowards(s *source, a *schema.Allowed, c *candidateSets, f visitor) error {
	subject := Subject{Object: Object{Type: a.Type.Name}}
	if a.Relation != nil {
		subject.Relation = a.Relation.Name
	}
	var page []Entry
	more := true
	for len(page) > 0 || more {
		if len(page) > 0 { // otherwise the list may be short or empty
			if prune, err := w.canPrune(c); prune {
				return w.eachCandidate(s, subject, page, more, c, f)
			} else if err != nil {
				return err
			}
		}
		if len(page) == 0 {
			var err error
			if page, more, err = w.readPage(s, &subject); err != nil {
				return err
			}
			w.fannedOut(s, c, len(page))
			continue
		}
		if stop, err := w.visit(s, &subject, &page[0], f); stop || err != nil {
			return err
		}
		page = page[1:]
	}
	return nil
}

func (w *walk) readPage(s *source, after *Subject) ([]Entry, bool, error) {
	if err := w.count(); err != nil {
		return nil, false, err
	}
	return w.engine.Reader.Subjects(s.resource(), s.relation.Name, after.Type, after.Relation, after.ID)
}

// visit moves subject to an entry, and calls f for it unless it has expired.
func (w *walk) visit(s *source, subject *Subject, e *Entry, f visitor) (stop bool, err error) {
	subject.ID = e.ID
	held := valueYes
	if !w.plainly(e.Trait, s.relation, subject) {
		if held, err = w.held(e.Trait, s, subject); err != nil || e.Trait.expired(w.engine.Now) {
			return false, err
		}
	}
	if w.record != nil {
		w.record.follow(s.relation, s.id, *subject, e.Trait, held)
	}
	stop, err = f(held, e.ID)
	w.record.end()
	return stop, err
}

// held answers whether a stored relationship holds for this request.
func (w *walk) held(t *Trait, s *source, subject *Subject) (value, error) {
	if w.engine.OpenFGA && !Conforms(s.relation, subject, t) {
		return valueNo, nil
	}
	if t == nil {
		return valueYes, nil
	}
	v := valueYes
	if !t.Expires.IsZero() {
		if t.expired(w.engine.Now) {
			return valueNo, nil
		}
		v.until = t.Expires.UnixMicro()
	}
	if t.Caveat == "" {
		return v, nil
	}
	c := w.engine.Schema.Caveat(t.Caveat)
	if c == nil {
		return value{}, fmt.Errorf("%s#%s@%s has the caveat %q, which the schema does not define", s.resource(), s.relation.Name, *subject, t.Caveat)
	}
	if err := w.ctx.Err(); err != nil { // one evaluation can take longer than all reads between two pauses
		return value{}, err
	}
	verdict, missing, err := w.evaluate(c, t)
	if err != nil {
		failed := valueFailed(Relationship{Resource: s.resource(), Relation: s.relation.Name, Subject: *subject}, err)
		if w.engine.Strict {
			return value{}, failed.failed
		}
		failed.until = v.until
		w.failed = true
		return failed, nil
	}
	switch verdict {
	case schema.False:
		v.truth = no
		v.most = no
	case schema.Unknown:
		v.truth = conditional
		v.most = conditional
		v.missing = new(missing)
	case schema.True:
	}
	return v, nil
}

// evaluate evaluates the caveat of a relationship. A strict walk applies the older
// rules for values first.
func (w *walk) evaluate(c *schema.Caveat, t *Trait) (schema.Verdict, []string, error) {
	if w.engine.Strict {
		values := maps.Clone(w.engine.Context)
		if values == nil {
			values = map[string]any{}
		}
		maps.Copy(values, t.Context)
		if err := checkOld(c.Program, values); err != nil {
			return schema.False, nil, err
		}
	}
	if w.engine.TopDown && !w.engine.OpenFGA {
		if err := checkBefore6(c.Program, t.Context, w.engine.Context); err != nil {
			return schema.False, nil, err
		}
	}
	return w.engine.Evaluate(c, t.Context)
}

// Evaluate decides a caveat with stored values and the engine's Context, within its Limits.
func (e *Engine) Evaluate(c *schema.Caveat, stored map[string]any) (schema.Verdict, []string, error) {
	p, ok := c.Program.(interface {
		EvaluateWithin(cost uint64, setting string, stored, request map[string]any) (schema.Verdict, []string, error)
	})
	if !ok || e.OpenFGA || e.Limits.CaveatCost <= 0 {
		return c.Program.Evaluate(stored, e.Context)
	}
	return p.EvaluateWithin(uint64(e.Limits.CaveatCost), e.Limits.CaveatCostSetting, stored, e.Context)
}

// ctxEvery is the number of reads between two pauses.
const ctxEvery = 128

// count counts a question to the Reader, and pauses at intervals.
func (w *walk) count() error {
	w.reads++
	if w.reads > w.limits.Reads {
		return &LimitError{What: "relationship reads", Limit: int64(w.limits.Reads)}
	}
	if w.reads%ctxEvery == 0 {
		return w.engine.pause(w.ctx)
	}
	return nil
}
