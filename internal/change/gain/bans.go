package gain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/schema"
)

// A permission that the schema only subtracts is either a helper, such as "blocked" in
// "view = viewer - blocked", or access, such as "view" in "request_access = listed - view". The structure
// cannot tell which. A delete keeps relationships as if it were a ban, but does not succeed on that guess.

// banComment, as a line of the comment above such a permission, declares it a ban.
const banComment = "pemba:ban"

const declareAdvice = "If it is a ban, say so once with the comment `// " + banComment + "` above it in the schema"

// UndeclaredBans returns the permissions that a schema only subtracts, and does not declare to be bans.
func UndeclaredBans(s *schema.Schema) map[*schema.Relation]bool {
	bans := effect.Bans(s)
	maps.DeleteFunc(bans, func(r *schema.Relation, _ bool) bool {
		return !r.IsPermission() || OnlyHoldsTuples(r) || slices.Contains(strings.Split(r.PlainDoc(), "\n"), banComment)
	})
	return bans
}

// OnlyHoldsTuples reports whether a permission is a model's relation that has only direct types.
func OnlyHoldsTuples(r *schema.Relation) bool {
	ref, isRef := r.Expr.(*schema.Ref)
	return isRef && ref.Relation.Name == r.Name+":"
}

// DescribeUndeclared takes the words for a subject's permission among UndeclaredBans, and says what
// to do. The caller adds the flag that accepts it.
func DescribeUndeclared(held string, inStore bool) string {
	text := fmt.Sprintf("what is kept as a ban gives %s. That permission is only subtracted, so it may be a ban or access. "+
		"If it is access, delete by name the relationship that `pemba check --explain` shows", held)
	if inStore { // a stored model has no comments
		return text + " with --store"
	}
	return text + ". " + declareAdvice
}

// findUndeclared returns one of UndeclaredBans that the person has only through kept restrictions.
func (c *comparison) findUndeclared(ctx context.Context) (*Gain, error) {
	if len(c.kept) == 0 || c.AllowsRemaining {
		return nil, nil
	}
	for _, m := range c.Rules.models() {
		if len(m.undeclared) == 0 {
			continue
		}
		resources, err := c.aboveKept(ctx, &m)
		if err != nil {
			return nil, err
		}
		found, err := c.findRetainedOn(ctx, m.schema, m.undeclared, resources)
		if found != nil || err != nil {
			return found, err
		}
	}
	return nil, nil
}

// aboveKept returns the first objects on which kept restrictions can give an undeclared ban. If there
// may be more, it ends with the zero object, which selects all.
func (c *comparison) aboveKept(ctx context.Context, m *model) ([]engine.Object, error) {
	above := c.newAscent(m.links, maxChecked)
	for _, r := range c.keptList() {
		above.add(r.Resource.Type, []engine.Entry{{ID: r.Resource.ID}})
	}
	err := above.finish(ctx)
	near := slices.DeleteFunc(above.objects(), func(o engine.Object) bool { return !hasType(m.undeclared, o.Type) })
	if errors.Is(err, errTooMany) {
		return append(near[:min(len(near), maxChecked)], engine.Object{}), nil
	}
	return near, err
}
