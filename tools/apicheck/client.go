package main

import (
	"cmp"
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// client is a package with one typed use of each exported name, field and method.
type client struct {
	module  string
	imports map[string]string       // local names, by path
	aliases map[string]types.Object // exported aliases of hidden types
	visited map[string]bool         // hidden types whose members are used
	body    strings.Builder
	label   string // the position that the compiler reports
}

// generate returns the client's source. aliased has the names that are aliases now.
func generate(release *apidiff.Module, aliased map[string]string) string {
	c := &client{module: release.Path, imports: map[string]string{}, aliases: map[string]types.Object{}, visited: map[string]bool{}}
	for _, o := range exported(release) {
		if target := aliasTarget(o); target != nil && target.Pkg() != nil && hidden(target.Pkg().Path(), target.Name()) {
			c.aliases[fullName(target)] = o
		}
	}
	for _, o := range exported(release) {
		c.object(o, aliased[fullName(o)] != "")
	}
	head := "package client\n"
	for path, name := range c.imports {
		if strings.Contains(c.body.String(), name+".") {
			head += fmt.Sprintf("import %s %q\n", name, path)
		}
	}
	return head + "func value[T any](x T) T { return x }\n" + c.body.String()
}

func hidden(path, name string) bool { return internal(path) || !token.IsExported(name) }

func (c *client) line(format string, args ...any) {
	fmt.Fprintf(&c.body, "//line %s:1\n%s\n", c.label, fmt.Sprintf(format, args...))
}

func (c *client) qualify(path, name string) string {
	c.imports[path] = cmp.Or(c.imports[path], fmt.Sprint("pkg", len(c.imports)))
	return c.imports[path] + "." + name
}

var qualified = regexp.MustCompile(`«(.+?)»\.(\w+)`)

// spell returns a type as another module writes it, and false if it cannot.
func (c *client) spell(t types.Type) (string, bool) {
	ok := true
	text := types.TypeString(t, func(p *types.Package) string { return "«" + p.Path() + "»" })
	text = qualified.ReplaceAllStringFunc(text, func(name string) string {
		m := qualified.FindStringSubmatch(name)
		if alias := c.aliases[m[1]+"."+m[2]]; alias != nil {
			return c.qualify(alias.Pkg().Path(), alias.Name())
		}
		ok = ok && !hidden(m[1], m[2])
		return c.qualify(m[1], m[2])
	})
	return strings.ReplaceAll(text, "#rv", "rv"), ok // the compiler names some results
}

func (c *client) object(o types.Object, aliased bool) {
	c.label = fullName(o)
	name := c.qualify(o.Pkg().Path(), o.Name())
	t := o.Type()
	params := ""
	_, variable := o.(*types.Var)
	if generic, ok := t.(interface{ TypeParams() *types.TypeParamList }); ok && !variable && generic.TypeParams().Len() > 0 {
		var args []types.Type
		name += "["
		for p := range generic.TypeParams().TypeParams() {
			constraint, ok := c.spell(p.Constraint())
			if !ok {
				return // left to apidiff
			}
			args = append(args, p)
			name += p.String() + ","
			params += p.String() + " " + constraint + ","
		}
		name += "]"
		params = "[" + params + "]"
		t, _ = types.Instantiate(nil, t, args, false) // fails only when it validates
	}
	c.line("func _%s() {", params)
	switch o := o.(type) {
	case *types.Const:
		if basic, ok := t.(*types.Basic); !ok || basic.Info()&types.IsUntyped == 0 {
			c.use(name, t)
		}
		value := o.Val().ExactString()
		if o.Val().Kind() == constant.Float {
			value = strings.Replace(value, "/", ".0/", 1)
		}
		c.line("_ = map[bool]int{false: 0, %s == %s: 0}", name, value) // another value duplicates the key
	case *types.Var:
		c.use("(&"+name+")", types.NewPointer(t))
	case *types.Func:
		c.use(name, t)
	case *types.TypeName:
		c.line("var x %s; _ = x", name)
		c.members("x", t)
		if aliased {
			c.shape(name, t)
		}
	}
	c.line("}")
}

// use requires an expression to have a type. A program cannot name a hidden type, but can
// still reach its members.
func (c *client) use(expr string, t types.Type) {
	if text, ok := c.spell(t); ok {
		c.line("{ v := %s; var _ *%s = &v }", expr, text)
		return
	}
	c.line("{ v := %s; _ = v", expr)
	switch t := types.Unalias(t).(type) {
	case *types.Pointer:
		c.use("*v", t.Elem())
	case *types.Slice, *types.Array, *types.Map:
		c.line("for _, v := range v {")
		c.use("v", t.(interface{ Elem() types.Type }).Elem())
		c.line("}")
	case *types.Signature:
		c.call(t)
	case *types.Named:
		if !c.visited[t.String()] {
			c.visited[t.String()] = true
			c.members("v", t)
		}
	}
	c.line("}")
}

// call uses the results of the function v, if a program can name its parameters.
func (c *client) call(s *types.Signature) {
	var args, results []string
	for p := range s.Params().Variables() {
		text, ok := c.spell(p.Type())
		if !ok {
			return
		}
		args = append(args, "*new("+text+")")
	}
	if s.Variadic() {
		args[len(args)-1] += "..."
	}
	for i := range s.Results().Len() {
		results = append(results, fmt.Sprint("r", i))
	}
	if len(results) > 0 {
		c.line("%s := v(%s)", strings.Join(results, ", "), strings.Join(args, ", "))
	}
	for i, r := range results {
		c.use(r, s.Results().At(i).Type())
	}
}

// members uses the fields and methods of the variable x.
func (c *client) members(x string, t types.Type) {
	if named, ok := types.Unalias(t).(*types.Named); ok && !strings.HasPrefix(fullName(named.Obj()), c.module) {
		return
	}
	label := c.label
	defer func() { c.label = label }()
	for _, f := range fields(t, nil) {
		if found, _, _ := types.LookupFieldOrMethod(t, true, nil, f.Name()); f.Exported() && found == f {
			c.label = label + "." + f.Name()
			c.use("&"+x+"."+f.Name(), types.NewPointer(f.Type()))
		}
	}
	// The result of a call is not addressable, so it lacks the methods of the pointer.
	for i, receiver := range []types.Type{t, types.NewPointer(t)} {
		for m := range types.NewMethodSet(receiver).Methods() {
			if m.Obj().Exported() {
				c.label = label + "." + m.Obj().Name()
				c.use([]string{"value(", "(&"}[i]+x+")."+m.Obj().Name(), m.Type())
			}
		}
	}
}

// fields appends the fields of a struct, including those of embedded structs.
func fields(t types.Type, all []*types.Var) []*types.Var {
	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem()
	}
	if s, ok := t.Underlying().(*types.Struct); ok {
		for f := range s.Fields() {
			if slices.Contains(all, f) {
				continue
			}
			all = append(all, f)
			if f.Embedded() {
				all = fields(f.Type(), all)
			}
		}
	}
	return all
}

// shape requires what apidiff checks only for a type that is not an alias: that programs
// can still compare, construct, implement and convert it.
func (c *client) shape(name string, t types.Type) {
	if types.Comparable(t) {
		c.line("_ = x == x")
	}
	text, ok := c.spell(t.Underlying())
	switch u := t.Underlying().(type) {
	case *types.Struct:
		for f := range u.Fields() {
			if f.Exported() {
				c.line("_ = %s{%s: x.%[2]s}", name, f.Name())
			}
		}
	case *types.Interface:
		sealed := slices.ContainsFunc(slices.Collect(u.Methods()), func(m *types.Func) bool { return !m.Exported() })
		if ok && !sealed {
			c.line("x = (%s)(nil)", text)
		}
	default:
		if ok {
			c.line("_ = (*%s)(&x)", text)
		}
	}
}

// compile builds the client with the packages of the module in dir.
func compile(source, dir string) error {
	tmp, err := os.MkdirTemp("", "apicheck")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	file := filepath.Join(tmp, "client.go")
	if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
		return err
	}
	if out, err := exec.Command("go", "-C", dir, "build", "-gcflags=-e", file).CombinedOutput(); err != nil {
		return fmt.Errorf("compiling a client of the release: %w\n%s", err, out)
	}
	return nil
}
