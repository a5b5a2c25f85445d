package schemapart

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Team holds the names that a caller may refer to and, among them, those that it may define.
type Team struct {
	Sees, Owns Names

	// Whole, unless it is nil, supplies the statements outside all definitions instead of the stored schema.
	Whole *schema.Schema
}

// DeniedError means that a text defines or refers to a name outside the team's scope.
type DeniedError struct {
	Pos syntax.Pos
	Msg string
}

func (e *DeniedError) Error() string { return e.Pos.String() + ": " + e.Msg }

// ConflictError means that a text is incompatible with the rest of the schema.
type ConflictError struct{ Msg string }

func (e *ConflictError) Error() string { return e.Msg }

type joiner struct {
	Team
	options schema.Options
	stored  *schema.Schema
	text    string
	file    *syntax.File   // of text
	part    *schema.Schema // text alone, compiled leniently
}

// Join returns the stored schema with the team's declarations replaced by those of text. If
// that changes nothing, it returns the stored source. The error is a *DeniedError, a
// *ConflictError, or a syntax.ErrorList with positions in text; it reveals no hidden name.
func Join(stored *schema.Schema, text string, team Team, caveats schema.CaveatCompiler) (string, error) {
	part, err := schema.Compile(text, schema.Options{Caveats: caveats, Lenient: true})
	if err != nil {
		return "", err
	}
	team.Sees = Visible(stored, team.Sees)
	file, _ := syntax.Parse(text) // Compile has reported its faults
	j := &joiner{team, schema.Options{Caveats: caveats}, stored, text, file, part}
	for _, check := range []func() error{j.checkDeclarations, j.checkStatements, j.checkReferences, j.checkDependents} {
		if err := check(); err != nil {
			return "", err
		}
	}
	old, err := declarations(stored)
	if err != nil {
		return "", err
	}
	next, err := j.compile(old)
	if err != nil {
		return "", err
	}
	return j.print(next, old)
}

// checkDeclarations allows others' declarations only if they are visible and unchanged.
func (j *joiner) checkDeclarations() error {
	changed := map[string]bool{}
	for _, c := range schema.Diff(j.stored, j.part) {
		if !c.Comment() {
			changed[Changed(c)] = true
		}
	}
	for _, d := range j.file.Decls {
		if id := declared(d); id.Name != "" && !j.Owns(id.Name) && (!j.Sees(id.Name) || changed[id.Name]) {
			return &DeniedError{id.Pos, fmt.Sprintf("%q is outside the key's writes, so it cannot be added or changed; omit it", id.Name)}
		}
	}
	return nil
}

// checkReferences refuses new references to hidden names, whether or not they exist. Stored
// ones may stay, so that a team can write back what it read.
func (j *joiner) checkReferences() error {
	for _, r := range j.part.Relations() {
		stored := map[string]bool{}
		if old := j.stored.Relation(r.Type.Name, r.Name); old != nil {
			for _, a := range old.Allowed {
				stored[a.String()] = true
			}
		}
		for _, a := range r.Allowed {
			if visible := j.Sees(a.Type.Name) && (a.Caveat == nil || j.Sees(a.Caveat.Name)); !visible && !stored[a.String()] {
				return &DeniedError{a.Pos, fmt.Sprintf("%s allows %q, which is outside the key's types", r, a)}
			}
		}
	}
	return nil
}

// checkDependents refuses to remove what others' definitions use. The compiler alone would
// accept an arrow that loses a target, which under an exclusion grants access.
func (j *joiner) checkDependents() error {
	for _, r := range j.stored.Relations() {
		if j.Owns(r.Type.Name) {
			continue
		}
		if name := j.removedFrom(r); name != "" {
			user := "a definition outside the key's types"
			if j.Sees(r.Type.Name) {
				user = r.String()
			}
			return &ConflictError{fmt.Sprintf("%s cannot be removed: %s depends on it", name, user)}
		}
	}
	return nil
}

// removedFrom returns a name that r uses and the text removes, or "".
func (j *joiner) removedFrom(r *schema.Relation) (name string) {
	need := func(targets ...*schema.Relation) {
		for _, t := range targets {
			if t != nil && j.Owns(t.Type.Name) && j.part.Relation(t.Type.Name, t.Name) == nil {
				name = t.String()
			}
		}
	}
	for _, a := range r.Allowed {
		if j.Owns(a.Type.Name) && j.part.Type(a.Type.Name) == nil {
			return a.Type.Name
		}
		if a.Caveat != nil && j.Owns(a.Caveat.Name) && j.part.Caveat(a.Caveat.Name) == nil {
			return a.Caveat.Name
		}
		need(a.Relation)
	}
	leaves(func(x *schema.ArrowExpr) { need(x.Targets...) }, r.Expr)
	return name
}

// compile compiles the text followed by the stored declarations that remain.
func (j *joiner) compile(old map[string]string) (*schema.Schema, error) {
	flags, rest := collect(j.stored, func(name string) bool { return !j.Owns(name) && !defines(j.part, name) }, old)
	header := "" // has no newline, so that the text keeps its line numbers
	for _, flag := range flags {
		if !slices.ContainsFunc(j.file.Decls, func(d syntax.Decl) bool { u, ok := d.(*syntax.Use); return ok && u.Flag.Name == flag }) {
			header += "use " + flag + "; "
		}
	}
	whole := header + j.text + "\n" + strings.Join(rest, "\n")
	if len(whole) > syntax.MaxText {
		return nil, tooLarge()
	}
	next, err := schema.Compile(whole, j.options)
	if faults, ok := errors.AsType[syntax.ErrorList](err); ok {
		return nil, j.ownFaults(faults, len(header))
	}
	return next, err
}

// mention matches the ways in which the compiler names a declaration.
var mention = regexp.MustCompile(`"[\w/]+"|[\w/]+#\w+`)

// ownFaults keeps the faults within the text, which began at offset start.
func (j *joiner) ownFaults(faults syntax.ErrorList, start int) error {
	hidden := func(name string) bool { return defines(j.stored, name) && !j.Sees(name) }
	var own syntax.ErrorList
	for _, e := range faults {
		e.Pos.Offset -= start
		if e.Pos.Offset < 0 || e.Pos.Offset > len(j.text) {
			continue
		}
		if e.Pos.Line == 1 {
			e.Pos.Column -= start
		}
		e.Source = syntax.SourceLine(j.text, e.Pos)
		if hidden(e.Fix) {
			e.Msg, _, _ = strings.Cut(e.Msg, "; did you mean")
			e.Fix = ""
		}
		e.Msg = mention.ReplaceAllStringFunc(e.Msg, func(m string) string {
			if name, _, _ := strings.Cut(strings.Trim(m, `"`), "#"); hidden(name) && !strings.Contains(e.Source, name) {
				return "a definition outside the key's types"
			}
			return m
		})
		own = append(own, e)
	}
	if len(own) == 0 {
		return conflict()
	}
	return own
}

func conflict() error {
	return &ConflictError{"the text would invalidate or change a definition outside the key's writes: check for a new wildcard " +
		"in a relation that others use, a flag that reserves one of their names, or a partial with such a name"}
}

// print returns the text to store, after verifying that it differs only in the team's part.
func (j *joiner) print(next *schema.Schema, old map[string]string) (string, error) {
	texts, err := declarations(j.part)
	if err != nil {
		return "", err
	}
	for name, text := range old {
		if !j.Owns(name) {
			texts[name] = text // a repetition may lack the comments
		}
	}
	general := General(cmp.Or(j.Whole, j.stored))
	if maps.Equal(texts, old) && general == General(j.stored) {
		return j.stored.Source(), nil
	}
	text := assemble(next, func(string) bool { return true }, general, texts) + "\n"
	if len(text) > syntax.MaxText {
		return "", tooLarge()
	}
	final, err := schema.Compile(text, j.options)
	if err != nil || slices.ContainsFunc(schema.Diff(j.stored, final), func(c schema.Change) bool { return !c.Comment() && !j.Owns(Changed(c)) }) {
		return "", conflict()
	}
	return text, nil
}
