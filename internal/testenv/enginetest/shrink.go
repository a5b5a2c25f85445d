package enginetest

import (
	"maps"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Shrink returns a smaller world that still fails, from which nothing can be
// removed without making it pass. fails reports whether a world shows the failure.
// It is also called with schemas that are not valid or do not allow the
// relationships, and must return false for these.
func Shrink(w World, fails func(World) bool) World {
	s := &shrinker{World: w, fails: fails}
	for s.progress = true; s.progress; {
		s.progress = false
		s.questions()
		s.relationships()
		s.traits()
		s.context()
		s.schema()
	}
	return s.World
}

type shrinker struct {
	World
	fails    func(World) bool
	progress bool // in this round
}

// try keeps the smaller world if it fails too.
func (s *shrinker) try(w World) bool {
	if !s.fails(w) {
		return false
	}
	s.World = w
	s.progress = true
	return true
}

// drop removes parts of a slice, long ones first, as long as the world still fails.
func drop[T any](list []T, try func([]T) bool) {
	for size := len(list); size > 0; size /= 2 {
		for at := 0; at+size <= len(list); {
			less := slices.Concat(list[:at], list[at+size:])
			if try(less) {
				list = less
			} else {
				at += size
			}
		}
	}
}

func (s *shrinker) questions() {
	drop(s.Questions, func(less []Question) bool {
		w := s.World
		w.Questions = less
		return len(less) > 0 && s.try(w)
	})
}

func (s *shrinker) relationships() {
	drop(s.Relationships, func(less []engine.Relationship) bool {
		w := s.World
		w.Relationships = less
		return s.try(w)
	})
}

// traits removes stored contexts, then expirations and each caveat, from the
// relationships and the schema at once.
func (s *shrinker) traits() {
	for i, r := range s.Relationships {
		if r.Trait != nil && len(r.Trait.Context) > 0 {
			trait := *r.Trait
			trait.Context = nil
			w := s.World
			w.Relationships = slices.Clone(w.Relationships)
			w.Relationships[i].Trait = &trait
			s.try(w)
		}
	}
	s.strip(func(t *engine.Trait, a *syntax.Allowed) {
		if a != nil {
			a.Expiration = false
		} else {
			t.Expires = engine.Trait{}.Expires
		}
	})
	file, _ := syntax.Parse(s.Schema)
	for _, d := range file.Decls {
		c, ok := d.(*syntax.Caveat)
		if !ok {
			continue
		}
		name := c.Name.Name
		s.strip(func(t *engine.Trait, a *syntax.Allowed) {
			if a != nil && a.Caveat != nil && a.Caveat.Name == name {
				a.Caveat = nil
			} else if t != nil && t.Caveat == name {
				t.Caveat = ""
				t.Context = nil
			}
		})
	}
}

// strip tries the world with every trait and every allowed type changed. change
// gets one of the two; the other is nil.
func (s *shrinker) strip(change func(*engine.Trait, *syntax.Allowed)) {
	w := s.World
	w.Relationships = slices.Clone(w.Relationships)
	for i, r := range w.Relationships {
		if r.Trait != nil {
			trait := *r.Trait
			change(&trait, nil)
			w.Relationships[i].Trait = &trait
			if trait.Caveat == "" && trait.Expires.IsZero() {
				w.Relationships[i].Trait = nil
			}
		}
	}
	file, err := syntax.Parse(w.Schema)
	if err != nil {
		return
	}
	forRelations(file, func(r *syntax.Relation) {
		seen := map[string]bool{}
		r.Allowed = slices.DeleteFunc(r.Allowed, func(a *syntax.Allowed) bool {
			change(nil, a)
			again := seen[printAllowed(a)]
			seen[printAllowed(a)] = true
			return again
		})
	})
	w.Schema = Print(file)
	if w.Schema != s.Schema {
		s.try(w)
	}
}

func (s *shrinker) context() {
	for _, name := range slices.Sorted(maps.Keys(s.Context)) {
		w := s.World
		w.Context = maps.Clone(w.Context)
		delete(w.Context, name)
		s.try(w)
	}
}

// schema tries every cut of the schema. After a successful one, the next cut is at
// the same index.
func (s *shrinker) schema() {
	for i := 0; ; {
		file, err := syntax.Parse(s.Schema)
		if err != nil {
			return
		}
		cuts := cutsOf(file)
		if i >= len(cuts) {
			return
		}
		cuts[i]()
		w := s.World
		w.Schema = Print(file)
		if w.Schema == s.Schema || !s.try(w) {
			i++
		}
	}
}

// cutsOf returns functions that each remove one part of the tree. Only one of them
// may be called.
func cutsOf(f *syntax.File) []func() {
	var cuts []func()
	for i, d := range f.Decls {
		cuts = append(cuts, func() { f.Decls = slices.Delete(f.Decls, i, i+1) })
		d, ok := d.(*syntax.Definition)
		if !ok {
			continue
		}
		for j, m := range d.Members {
			cuts = append(cuts, func() { d.Members = slices.Delete(d.Members, j, j+1) })
			if p, ok := m.(*syntax.Permission); ok {
				if len(p.Types) > 0 {
					cuts = append(cuts, func() { p.Types = nil })
				}
				cuts = append(cuts, exprCuts(&p.Expr)...)
			}
		}
	}
	forRelations(f, func(r *syntax.Relation) {
		for i := range r.Allowed {
			if len(r.Allowed) > 1 {
				cuts = append(cuts, func() { r.Allowed = slices.Delete(r.Allowed, i, i+1) })
			}
		}
	})
	return cuts
}

// exprCuts replaces an expression, or a part of it, by one of its operands.
func exprCuts(at *syntax.Expr) []func() {
	switch x := (*at).(type) {
	case *syntax.Paren:
		return append([]func(){func() { *at = x.X }}, exprCuts(&x.X)...)
	case *syntax.Binary:
		cuts := []func(){func() { *at = x.X }, func() { *at = x.Y }}
		return slices.Concat(cuts, exprCuts(&x.X), exprCuts(&x.Y))
	}
	return nil
}

func forRelations(f *syntax.File, do func(*syntax.Relation)) {
	for _, d := range f.Decls {
		if d, ok := d.(*syntax.Definition); ok {
			for _, m := range d.Members {
				if r, ok := m.(*syntax.Relation); ok {
					do(r)
				}
			}
		}
	}
}
