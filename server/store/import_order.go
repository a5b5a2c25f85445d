package store

import (
	"cmp"
	"iter"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/schema"
)

// readOrdered sends the input in an order in which no prefix grants too much.
func (p *importer) readOrdered(sn *Snapshot, input iter.Seq2[engine.Relationship, error]) error {
	counts, err := sn.Counts(p.ctx)
	if err != nil {
		return err
	}
	model := effect.Model{Schemas: []*schema.Schema{p.schema}}
	if len(model.Excluding()) == 0 && (p.options.Op == Create || len(counts) == 0) {
		err = p.read(input)
	} else {
		model.Stored = map[effect.Kind]bool{}
		for k := range counts {
			model.Stored[effect.Kind{Type: k.Type, Relation: k.Relation, SubjectType: k.SubjectType, SubjectRelation: k.SubjectRelation, Wildcard: k.Wildcard}] = true
		}
		err = p.readPhases(sn, model, input)
	}
	if err != nil {
		return err
	}
	return p.send()
}

func (p *importer) readPhases(sn *Snapshot, model effect.Model, input iter.Seq2[engine.Relationship, error]) error {
	type item struct {
		engine.Relationship
		class *effect.Class
	}
	var all []*item
	byKind := map[effect.Kind]*effect.Class{} // one class for each kind keeps duplicates in order
	for r, err := range input {
		if err := cmp.Or(err, p.ctx.Err()); err != nil {
			return err
		}
		action := effect.Add
		kind := effect.KindOf(&r)
		if model.Stored[kind] {
			if before, ok, err := sn.Find(r.Resource, r.Relation, r.Subject); err != nil {
				return err
			} else if ok && before.Alive(p.options.Time) {
				action = effect.Replacing(before, r.Trait)
			}
		}
		class := byKind[kind]
		if class == nil {
			class = &effect.Class{Kind: kind}
			byKind[kind] = class
		}
		all = append(all, &item{r, class})
		class.Action |= action
	}
	var classes []effect.Class
	for _, class := range byKind {
		classes = append(classes, *class)
	}
	for _, k := range model.Contextual() {
		model.Stored[k] = true
	}
	for _, phase := range model.Order(classes) {
		p.atomic = !phase.Free
		due := map[*effect.Class]bool{}
		for _, class := range phase.Classes {
			due[byKind[class.Kind]] = true
		}
		err := p.read(func(yield func(engine.Relationship, error) bool) {
			for _, r := range all {
				if due[r.class] && !yield(r.Relationship, nil) {
					return
				}
			}
		})
		p.atomic = false
		if err == nil {
			err = p.cut()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
