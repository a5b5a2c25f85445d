package backend

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/internal/analysis/schemapart"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// checkProperties refuses a new schema unless its properties are proved. The stored one may be written
// again, as at the end of a suspension or restore: an earlier release took its statements for prose.
func (a *admission) checkProperties(ctx context.Context) error {
	if a.tx.Schema == nil || !mayHaveStatements(*a.tx.Schema) {
		return nil
	}
	stored := a.Unsuspended(a.stored)
	original := stored.Source()
	if *a.tx.Schema == original || *a.tx.Schema+importstate.RestoreMarker == original {
		return nil
	}
	if len(a.stored.Types()) == 0 && a.restores(ctx) { // into a data directory, which needs no marker
		return nil
	}
	next, err := a.nextSchema()
	if err != nil {
		return nil // the store reports errors
	}
	write := property.Write{Stored: stored}
	if len(a.tx.Moves) > 0 {
		write.Renames = func(typeName, relation string) bool {
			return slices.ContainsFunc(a.tx.Moves, func(m store.Move) bool { return m.Type == typeName && m.From == relation })
		}
	}
	if key := scope.Of(ctx); !key.Writes("", "") {
		write.Owns = func(typeName string) bool { return key.Writes(typeName, "") }
	}
	failed, err := a.unproved(ctx, next, write)
	if err != nil {
		return err
	}
	return faultsOf(ctx, next, failed).Err()
}

// mayHaveStatements spares most schemas a compilation.
func mayHaveStatements(text string) bool {
	file, _ := syntax.Parse(text) // the store reports errors
	return slices.ContainsFunc(file.Comments, func(c *syntax.Comment) bool { return c.Statements() != nil })
}

// PropertyFaults returns the errors with which a write would refuse the statements of a schema. stored,
// which it would replace, may be nil.
func (s *Backend) PropertyFaults(ctx context.Context, stored, next *schema.Schema) (syntax.ErrorList, error) {
	failed, err := s.unproved(ctx, next, property.Write{Stored: stored})
	return faultsOf(ctx, next, failed), err
}

// unproved passes a suspended schema, which lacks rules or answers no check.
func (s *Backend) unproved(ctx context.Context, next *schema.Schema, write property.Write) ([]*property.Result, error) {
	if len(next.Statements()) == 0 || hasMarker(next) {
		return nil, nil
	}
	done, err := s.Work(ctx, LongWork)
	if err != nil {
		return nil, err
	}
	defer done()
	model := property.Of(next)
	model.Pause = Pause
	model.Write = write
	return model.Failures(ctx)
}

// sentTextKey is the key of the text that a caller has sent. The proved schema may be joined from it.
type sentTextKey struct{}

// faultsOf describes results by what the caller may see, at their positions in the text that it sent.
func faultsOf(ctx context.Context, next *schema.Schema, failed []*property.Result) (faults syntax.ErrorList) {
	if len(failed) == 0 {
		return nil
	}
	sent := next.Statements()
	if text, ok := ctx.Value(sentTextKey{}).(string); ok && text != next.Source() {
		sent = nil
		if part, err := schema.Compile(text, schema.Options{Caveats: caveat.New(), Lenient: true}); err == nil {
			sent = part.Statements()
		}
	}
	visible := schemapart.Visible(next, scope.Of(ctx).Type)
	for _, r := range failed {
		message := r.Message()
		if !scope.Of(ctx).AllTypes() {
			message = scopedMessage(next, r, visible)
		}
		if r.NeedsOwnAssumption {
			message = "an assumption in the key's part cannot support the properties of others, so use a constraint, or let an unscoped key write it; without it, " + message
		}
		i := slices.Index(sent, r.Statement) // of two equal statements, the second is the fault
		if i < 0 {
			i = schemapart.IndexOf(sent, r.Statement)
		}
		if i < 0 {
			faults = append(faults, &syntax.Error{Kind: syntax.TypeError, Msg: "in the rest of the schema, " + message})
			continue
		}
		faults = append(faults, sent[i].Error(r.Pos().Offset-r.Statement.Pos.Offset, message))
	}
	faults.Sort()
	return faults
}

var declarationName = regexp.MustCompile(`[\w/]+`)

// scopedMessage withholds a result that names a hidden definition or caveat. Of the statements outside
// all definitions, a key learns only those that fail for its own types.
func scopedMessage(next *schema.Schema, r *property.Result, visible schemapart.Names) string {
	const remedy = "`pemba schema plan` shows the details to an unscoped key"
	isHidden := func(name string) bool { return (next.Type(name) != nil || next.Caveat(name) != nil) && !visible(name) }
	isKnown := visible(r.Statement.Type)
	if r.Statement.Type == "" {
		isKnown = slices.ContainsFunc(r.Failed, func(at string) bool {
			typeName, _, _ := strings.Cut(at, "#")
			return visible(typeName)
		})
	}
	switch {
	case !isKnown:
		return "a statement outside the key's types is not proved; " + remedy
	case slices.ContainsFunc(declarationName.FindAllString(r.Message(), -1), isHidden):
		return fmt.Sprintf("%s is %s, for a reason that involves other types than the key's; %s", strings.TrimSpace("the statement "+r.Name), r.Verdict, remedy)
	}
	return r.Message()
}
