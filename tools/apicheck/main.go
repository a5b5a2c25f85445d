// Apicheck fails if a module's exported Go API is incompatible with that of a release, or has
// grown in packages that are not meant for import.
//
//	apicheck RELEASE_DIR CURRENT_DIR ALLOWED_REPORTS_FILE ALLOWED_NAMES_FILE
//
// apidiff compares types of other packages by name. It therefore rejects a type that moved
// behind an alias, and misses changes to such a type. Apicheck drops the reports that a move
// explains, and compiles a client generated from the release against the current module.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: apicheck RELEASE_DIR CURRENT_DIR ALLOWED_REPORTS_FILE ALLOWED_NAMES_FILE")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3], os.Args[4]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(releaseDir, currentDir, reportsFile, namesFile string) error {
	reports, err := os.ReadFile(reportsFile)
	if err != nil {
		return err
	}
	names, err := os.ReadFile(namesFile)
	if err != nil {
		return err
	}
	release, err := load(releaseDir)
	if err != nil {
		return err
	}
	current, err := load(currentDir)
	if err != nil {
		return err
	}
	return errors.Join(checkCompatible(release, current, currentDir, string(reports)), checkNewNames(release, current, string(names)))
}

func checkCompatible(release, current *apidiff.Module, currentDir, allow string) error {
	patterns := slices.DeleteFunc(strings.Split(allow, "\n"), func(line string) bool { return strings.HasPrefix(line, "#") })
	allowed, err := regexp.Compile("^(" + strings.Join(patterns, "|") + ")$")
	if err != nil {
		return fmt.Errorf("allowed reports: %w", err)
	}
	var breaks []error
	names := releasedNames(release, current)
	for _, c := range apidiff.ModuleChanges(release, current).Changes {
		if !c.Compatible && !allowed.MatchString("- "+c.Message) && !onlyMoved(c.Message, release.Path, names) {
			breaks = append(breaks, errors.New("- "+c.Message))
		}
	}
	if err := errors.Join(append(breaks, compile(generate(release, names), currentDir))...); err != nil {
		return fmt.Errorf("these changes break programs written for the release; keep the old name and add a new one:\n%w", err)
	}
	return nil
}

// load returns the packages that other modules can import.
func load(dir string) (*apidiff.Module, error) {
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes | packages.NeedModule}, "./...")
	if err != nil {
		return nil, err
	}
	m := &apidiff.Module{}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("loading %s: %w", dir, p.Errors[0])
		}
		if p.Name != "main" && !internal(p.PkgPath) {
			m.Path = p.Module.Path
			m.Packages = append(m.Packages, p.Types)
		}
	}
	if len(m.Packages) == 0 {
		return nil, fmt.Errorf("%s has no importable packages: expected the root of a module", dir)
	}
	return m, nil
}

func internal(path string) bool { return strings.Contains("/"+path+"/", "/internal/") }

func fullName(o types.Object) string {
	if o.Pkg() == nil {
		return o.Name()
	}
	return o.Pkg().Path() + "." + o.Name()
}

func exported(m *apidiff.Module) (all []types.Object) {
	for _, p := range m.Packages {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				all = append(all, o)
			}
		}
	}
	return all
}

// releasedNames maps each current alias, and its target, to the type that the same name
// denotes in the release.
func releasedNames(release, current *apidiff.Module) map[string]string {
	before := map[string]types.Type{}
	names := map[string]string{}
	for _, o := range exported(release) {
		before[fullName(o)] = types.Unalias(o.Type())
	}
	for _, o := range exported(current) {
		old, _ := before[fullName(o)].(*types.Named)
		if target := aliasTarget(o); old != nil && target != nil && strings.HasPrefix(fullName(old.Obj()), release.Path) {
			names[fullName(o)] = fullName(old.Obj())
			names[fullName(target)] = fullName(old.Obj())
		}
	}
	return names
}

// aliasTarget returns nil unless o is an alias of a defined type.
func aliasTarget(o types.Object) types.Object {
	if name, ok := o.(*types.TypeName); ok && name.IsAlias() {
		if target, ok := types.Unalias(o.Type()).(*types.Named); ok {
			return target.Obj()
		}
	}
	return nil
}

var (
	typeChange = regexp.MustCompile(`^(?:\.(/[^.]+)\.)?([^:]+): changed from (.+) to (.+)$`)
	typeName   = regexp.MustCompile(`\w[\w./-]*`)
)

// onlyMoved reports whether the two types in a report differ only by moves behind aliases.
func onlyMoved(report, module string, names map[string]string) bool {
	m := typeChange.FindStringSubmatch(report)
	if m == nil {
		return false
	}
	if names[module+m[1]+"."+m[2]] != "" && strings.HasPrefix(m[3], m[2]+"[") {
		return true // a generic type itself, which is printed with constraints on one side only
	}
	moved := false
	normalize := func(name string) string {
		if !strings.Contains(name, ".") {
			name = module + m[1] + "." + name
		}
		moved = moved || names[name] != ""
		return cmp.Or(names[name], name)
	}
	from := typeName.ReplaceAllStringFunc(m[3], normalize)
	to := typeName.ReplaceAllStringFunc(m[4], normalize)
	return moved && from == to
}
