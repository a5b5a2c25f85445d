package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/types"
	"maps"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// publicPackages are meant for import, and may grow. They are the first table under Packages in
// docs/internals/architecture.md; all others, including new ones, are implementation.
var publicPackages = []string{
	"client", "embedded", "pembatest", "server/api/...", "schema", "schema/syntax", "engine", "engine/caveat", "examples/...",
}

func public(dir string) bool {
	return slices.ContainsFunc(publicPackages, func(pattern string) bool {
		parent, recursive := strings.CutSuffix(pattern, "/...")
		return dir == parent || (recursive && strings.HasPrefix(dir, parent+"/"))
	})
}

// checkNewNames requires that list has exactly the new names of implementation packages. Each of
// its lines is a name followed by a reason, a comment, or empty.
func checkNewNames(release, current *apidiff.Module, list string) error {
	var faults []error
	unlisted := newNames(release, current)
	for line := range strings.Lines(list) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		name := words[0]
		if i := slices.Index(unlisted, name); i < 0 {
			faults = append(faults, fmt.Errorf("- %s is listed twice, or is not a new name: remove its line", name))
		} else {
			unlisted = slices.Delete(unlisted, i, i+1)
		}
		if len(words) == 1 {
			faults = append(faults, fmt.Errorf("- %s is listed without a reason", name))
		}
	}
	for _, name := range unlisted {
		faults = append(faults, fmt.Errorf("- %s is new", name))
	}
	if err := errors.Join(faults...); err != nil {
		return fmt.Errorf("a released name stays forever, even in a package that is not meant for import; "+
			"unexport a new one, move it to an internal package, or add it with a reason to tools/newnames.allow:\n%w", err)
	}
	return nil
}

// newNames returns the sorted names that implementation packages have added, such as
// server/store.Config.Logger. A new name stands for its own fields and methods. What has several
// new names, through embedding or aliases, is returned under the most direct one.
func newNames(release, current *apidiff.Module) []string {
	before := surfaceOf(release).names
	after := surfaceOf(current).names
	directFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(after[a].indirections, after[b].indirections), cmp.Compare(a, b))
	}
	var names []string
	reported := map[types.Object]bool{}
	for _, name := range slices.SortedFunc(maps.Keys(after), directFirst) {
		e := after[name]
		_, released := before[name]
		_, parentReleased := before[e.parent]
		if !released && (e.parent == "" || parentReleased) && !reported[e.object] {
			reported[e.object] = true
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// surface is all that another module can name in the implementation packages.
type surface struct {
	module   string
	names    map[string]exposed
	aliased  map[types.Object]bool // types that an exported alias names, so that they are not hidden
	visiting map[*types.Named]bool // ends the recursion of types that refer to themselves
}

type exposed struct {
	object       types.Object
	parent       string // "" at the top level of a package
	indirections int    // aliases, embedded fields and hidden types on the way to it
}

func surfaceOf(m *apidiff.Module) *surface {
	s := &surface{module: m.Path, names: map[string]exposed{}, aliased: map[types.Object]bool{}, visiting: map[*types.Named]bool{}}
	for _, o := range exported(m) {
		if target := aliasTarget(o); target != nil {
			s.aliased[target] = true
		}
	}
	for _, o := range exported(m) {
		if !s.implementation(o) {
			continue
		}
		name := strings.TrimPrefix(fullName(o), m.Path+"/")
		s.names[name] = exposed{object: o}
		switch declared, isType := o.(*types.TypeName); {
		case !isType:
			s.addHidden(name, o.Type(), 0)
		case declared.IsAlias():
			s.addMembers(name, types.Unalias(o.Type()), 1)
		default:
			s.addMembers(name, o.Type(), 0)
		}
	}
	return s
}

// implementation reports whether o is declared in the module, outside its public packages.
func (s *surface) implementation(o types.Object) bool {
	if o.Pkg() == nil {
		return false
	}
	dir, ours := strings.CutPrefix(o.Pkg().Path()+"/", s.module+"/")
	return ours && !public(strings.TrimSuffix(dir, "/"))
}

// addMembers adds the fields and methods of a type, including promoted ones.
func (s *surface) addMembers(parent string, t types.Type, indirections int) {
	add := func(member types.Object) {
		found, path, _ := types.LookupFieldOrMethod(t, true, nil, member.Name())
		if !member.Exported() || found == nil || !s.implementation(found) {
			return
		}
		name := parent + "." + member.Name()
		e := exposed{object: found, parent: parent, indirections: indirections + len(path) - 1}
		s.names[name] = e
		s.addHidden(name, found.Type(), e.indirections)
	}
	for _, f := range fields(t, nil) {
		add(f)
	}
	for _, receiver := range []types.Type{t, types.NewPointer(t)} { // a pointer to an interface has no methods
		for m := range types.NewMethodSet(receiver).Methods() {
			add(m.Obj())
		}
	}
}

// addHidden adds the members of the unexported, internal and unnamed types that a value leads to.
// A program cannot name such a type, but can use its members.
func (s *surface) addHidden(parent string, t types.Type, indirections int) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		o := t.Obj()
		if s.implementation(o) && hidden(o.Pkg().Path(), o.Name()) && !s.aliased[o] && !s.visiting[t] {
			s.visiting[t] = true
			s.addMembers(parent, t, indirections+1)
			delete(s.visiting, t)
		}
	case *types.Struct, *types.Interface:
		s.addMembers(parent, t, indirections+1)
	case *types.Signature:
		for result := range t.Results().Variables() {
			s.addHidden(parent, result.Type(), indirections)
		}
	case interface{ Elem() types.Type }:
		s.addHidden(parent, t.Elem(), indirections)
	}
}
