package spicedb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/schema"
)

// quarantineCaveat is the caveat of placeholders. Its evaluation always fails, so a
// placeholder neither grants access nor lifts a ban.
const (
	quarantineCaveat = "pemba/quarantined"
	quarantineText   = "\n\ncaveat " + quarantineCaveat + "(pemba_quarantined string) {\n\tbool(pemba_quarantined)\n}"
)

func compile(text string) (*schema.Schema, error) {
	return schema.Compile(text, schema.Options{Caveats: caveat.New()})
}

// misprinted matches a double such as 1e+06.0, and the comments and strings to be skipped.
var misprinted = regexp.MustCompile(`//.*|(?s:/\*.*?\*/)|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|\b\d+e[+-]\d+\.0\b`)

// RepairSchema corrects doubles that some versions of SpiceDB and zed print as invalid CEL.
func RepairSchema(text string) string {
	repaired := misprinted.ReplaceAllStringFunc(text, func(match string) string {
		if match[0] == '/' {
			return match
		}
		return strings.TrimSuffix(match, ".0")
	})
	if repaired != text {
		if _, err := compile(text); err == nil { // the match was inside a raw or triple-quoted string
			return text
		}
	}
	return repaired
}

// firstSchema chooses the schema with which a run begins.
func (m *Import) firstSchema() error {
	if err := m.useSchema(cmp.Or(m.Schema, m.Source.Schema)); err != nil || m.Schema == "" {
		return err
	}
	if original, err := compile(RepairSchema(m.Source.Schema)); err == nil {
		for _, c := range differences(original, m.schema) {
			m.Reporter.Note("warning: --schema differs from the source's schema: %s", c)
		}
	}
	return nil
}

// useSchema makes a text of the source the schema that the import works with.
func (m *Import) useSchema(text string) error {
	compiled, err := compile(RepairSchema(text))
	switch {
	case err != nil:
		err = fmt.Errorf("%w\n--schema FILE replaces it", err)
	case isSuspended(compiled):
		err = errors.New("it is suspended, because a copy into it is incomplete")
	case m.Back:
		compiled, err = m.schemaForSpiceDB(compiled)
	}
	if err != nil {
		return fmt.Errorf("the schema of %s: %w", m.Source.Name, err)
	}
	for _, r := range compiled.Relations() {
		if m.Source.noExpirations && mayExpire(r) {
			return fmt.Errorf("the zed that wrote %s left out expirations, so relationships of %s would never expire: make the backup with a newer zed, or import from the running SpiceDB", m.Source.Name, r)
		}
	}
	m.schema = compiled
	return nil
}

// proveSchema anticipates Pemba, which would refuse a property only at the end of a copy, and so stay suspended.
func (m *Import) proveSchema(ctx context.Context) error {
	if m.Back || len(m.schema.Statements()) == 0 || m.schema.Canonical() == m.stored.Canonical() {
		return nil
	}
	model := property.Of(m.schema)
	model.Stored = m.stored
	if err := model.Check(ctx); err != nil {
		return fmt.Errorf("the schema of %s: %w\n--schema FILE replaces it", m.Source.Name, err)
	}
	return nil
}

func mayExpire(r *schema.Relation) bool {
	return slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Expiration })
}

func differences(a, b *schema.Schema) []schema.Change {
	return slices.DeleteFunc(schema.Diff(a, b), schema.Change.Comment)
}

// retyped reports whether a caveat of both schemas loses a parameter, or changes the type of one.
func retyped(before, after *schema.Schema, name string) bool {
	old, now := before.Caveat(name), after.Caveat(name)
	return old != nil && now != nil && slices.ContainsFunc(old.Params, func(p schema.Param) bool {
		kept := now.Param(p.Name)
		return kept == nil || kept.Type.String() != p.Type.String()
	})
}

func retypedCaveats(before, after *schema.Schema) (names []string) {
	for _, c := range before.Caveats() {
		if retyped(before, after, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

// edited compiles the text that edit prints from a private copy of a schema.
func edited(s *schema.Schema, edit func(draft *schema.Schema) string) (*schema.Schema, error) {
	draft, err := compile(s.Source())
	if err != nil {
		return nil, err
	}
	return compile(edit(draft))
}

func isSuspended(s *schema.Schema) bool { return s.Type(importstate.CopyInProgress) != nil }

// suspended returns a schema that stores the same relationships and grants no permission.
// Pemba refuses checks under it; the empty permissions protect the readers that do not
// know the marker: permission sets and SpiceDB.
func suspended(s *schema.Schema) (*schema.Schema, error) {
	if isSuspended(s) {
		return s, nil
	}
	return edited(s, func(draft *schema.Schema) string {
		for _, r := range draft.Relations() {
			r.Type.Constraints = nil
			if r.IsPermission() {
				r.Expr = &schema.Nil{}
			}
		}
		return draft.Canonical() + "\n\ndefinition " + importstate.CopyInProgress + " {}"
	})
}

// withPlaceholders returns a schema that also allows the placeholders.
func withPlaceholders(s *schema.Schema, held map[string]*v1.Relationship) (*schema.Schema, error) {
	if len(held) == 0 {
		return s, nil
	}
	return edited(s, func(draft *schema.Schema) string {
		for _, k := range slices.Sorted(maps.Keys(held)) {
			r := held[k]
			relation := draft.Relation(r.Resource.ObjectType, r.Relation)
			subject := r.Subject.Object
			a := &schema.Allowed{
				Type: draft.Type(subject.ObjectType), Relation: draft.Relation(subject.ObjectType, r.Subject.OptionalRelation),
				Wildcard: subject.ObjectId == engine.Wildcard, Caveat: &schema.Caveat{Name: quarantineCaveat}, Expiration: r.OptionalExpiresAt != nil,
			}
			if hasNames(draft, r) && (!a.Expiration || mayExpire(relation)) &&
				!slices.ContainsFunc(relation.Allowed, func(b *schema.Allowed) bool { return a.String() == b.String() }) {
				relation.Allowed = append(relation.Allowed, a)
			}
		}
		return draft.Canonical() + quarantineText
	})
}

// withoutCaveats removes caveats, and the subject types that use them.
func withoutCaveats(s *schema.Schema, names ...string) (*schema.Schema, error) {
	if !slices.ContainsFunc(names, func(name string) bool { return s.Caveat(name) != nil }) {
		return s, nil
	}
	return edited(s, func(draft *schema.Schema) string {
		for _, r := range draft.Relations() {
			kept := slices.DeleteFunc(slices.Clone(r.Allowed), func(a *schema.Allowed) bool {
				return a.Caveat != nil && slices.Contains(names, a.Caveat.Name)
			})
			if len(kept) == 0 && !r.IsPermission() { // a relation needs a subject type
				kept = r.Allowed[:1]
				r.Allowed[0].Caveat = nil
			}
			r.Allowed = kept
		}
		text := draft.Canonical()
		for _, name := range names {
			text = regexp.MustCompile(`(?ms)^caveat `+regexp.QuoteMeta(name)+`\(.*?^}`).ReplaceAllString(text, "")
		}
		return text
	})
}

// hadSchema reports whether the source confirms that it had a schema at a revision. SpiceDB
// returns the text of its newest schema only, but compares a text with that of any revision.
func (s *Source) hadSchema(ctx context.Context, token string, candidate *schema.Schema) (bool, error) {
	client := v1.NewSchemaServiceClient(s.conn)
	diff, err := client.DiffSchema(ctx, &v1.DiffSchemaRequest{Consistency: exactly(token), ComparisonSchema: candidate.Source()})
	if err != nil {
		return false, err
	}
	caveats := false
	for _, d := range diff.GetDiffs() {
		switch d.GetDiff().(type) {
		case *v1.ReflectionSchemaDiff_DefinitionDocCommentChanged, *v1.ReflectionSchemaDiff_RelationDocCommentChanged,
			*v1.ReflectionSchemaDiff_PermissionDocCommentChanged, *v1.ReflectionSchemaDiff_CaveatDocCommentChanged:
		case *v1.ReflectionSchemaDiff_CaveatExprChanged: // also reported if only the layout differs
			caveats = true
		default:
			return false, nil
		}
	}
	if !caveats {
		return true, nil
	}
	then, err := client.ReflectSchema(ctx, &v1.ReflectSchemaRequest{Consistency: exactly(token)})
	return err == nil && !slices.ContainsFunc(then.GetCaveats(), func(had *v1.ReflectionCaveat) bool {
		c := candidate.Caveat(had.GetName())
		if c == nil {
			return true
		}
		program, faults := caveat.New().CompileCaveat(c.Name, c.Params, RepairSchema(had.GetExpression()))
		return len(faults) > 0 || program.Canonical() != c.Program.Canonical()
	}), err
}
