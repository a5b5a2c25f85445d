package consoleapi

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/schema"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// withWeakenings puts the properties that promise less first, in place of the changed comments as
// which a comparison of the schemas sees them.
func (v *review) withWeakenings(ctx context.Context, changes []*consolev1.SchemaChange) []*consolev1.SchemaChange {
	key := scope.Of(ctx)
	var weakened []*consolev1.SchemaChange
	inType := map[string]bool{}
	for _, w := range property.Weakenings(property.Of(v.Engine.Schema), property.Of(v.text)) {
		typeName := w.Statement.Type
		if !key.AllTypes() && (typeName == "" || !key.Type(typeName)) {
			continue
		}
		c := &consolev1.SchemaChange{
			Kind: consolev1.SchemaChange_KIND_DEFINITION_DOC_CHANGED, Class: consolev1.SchemaChange_CLASS_CHANGES_MEANING,
			Definition: typeName, Text: w.Message, Reasons: []string{"the proofs promise less, so a schema that grants more may pass"},
		}
		if w.IsAdded {
			c.After = w.Statement.Text
		} else {
			c.Before = w.Statement.Text
		}
		weakened = append(weakened, c)
		inType[typeName] = true
	}
	isStatement := func(c *consolev1.SchemaChange) bool {
		switch c.Kind {
		case consolev1.SchemaChange_KIND_DEFINITION_DOC_CHANGED: // the first definition stands for those outside all
			return inType[c.Definition] || (inType[""] && hasSameDoc(v.Engine.Schema, v.text, c.Definition))
		case consolev1.SchemaChange_KIND_RELATION_DOC_CHANGED, consolev1.SchemaChange_KIND_PERMISSION_DOC_CHANGED:
			return inType[c.Definition]
		}
		return false
	}
	return append(weakened, slices.DeleteFunc(changes, isStatement)...)
}

func hasSameDoc(before, after *schema.Schema, typeName string) bool {
	return before.Type(typeName).Doc == after.Type(typeName).Doc
}
