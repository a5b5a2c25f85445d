package backend

import (
	"context"
	"errors"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/schemapart"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// VisibleSchema returns the canonical text of what the caller may see, or ErrNoSchema if that
// is nothing.
func VisibleSchema(ctx context.Context, s *schema.Schema) (text string, err error) {
	if sc := scope.Of(ctx); sc.AllTypes() {
		text = s.Canonical()
	} else if text, err = schemapart.Text(s, schemapart.Visible(s, sc.Type)); err != nil {
		return "", partError(sc, err)
	}
	if text == "" {
		return "", store.ErrNoSchema
	}
	return text, nil
}

const maxParts = 100

// joinPart returns the stored schema with one part replaced: what the key may write and the
// patterns, if any, select.
func joinPart(sc *scope.Scope, stored *schema.Schema, text string, parts scope.Patterns, renames []store.Move) (string, error) {
	if len(parts) > maxParts {
		return "", apiconv.Oversized("the request has %d parts; at most %d are allowed", len(parts), maxParts)
	}
	selected := func(name string) bool { return len(parts) == 0 || parts.Match(name, "") }
	owns := func(name string) bool { return selected(name) && sc.Writes(name, "") }
	for _, m := range renames {
		if err := checkPartRename(sc, stored, owns, m); err != nil {
			return "", err
		}
	}
	var added, replaced []string
	if len(parts) > 0 {
		text, added = schemapart.Only(text, selected)
		_, replaced = schemapart.Only(stored.Source(), owns)
	}
	text, err := schemapart.Join(stored, text, schemapart.Team{Sees: sc.Type, Owns: owns}, caveat.New())
	for i, part := range parts {
		matches := func(name string) bool { return parts[i:i+1].Match(name, "") }
		if err == nil && !slices.ContainsFunc(added, matches) && !slices.ContainsFunc(replaced, matches) {
			return "", apiconv.Invalid("the part %.200q matches no definition or caveat that the caller may write: expected NAME, PREFIX/* or *", part)
		}
	}
	return text, err
}

// checkPartRename refuses a rename that could rewrite relationships outside a part.
func checkPartRename(sc *scope.Scope, stored *schema.Schema, owns schemapart.Names, m store.Move) error {
	if !sc.Writes(m.Type, "") {
		return sc.RefuseWrite("it cannot rename %.200s", m)
	}
	if !owns(m.Type) {
		return &store.MoveError{Move: m, Msg: "the type is outside the selected parts"}
	}
	old := stored.Relation(m.Type, m.From)
	for _, r := range stored.Relations() {
		if old != nil && !owns(r.Type.Name) && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Relation == old }) {
			user := "a definition outside the key's types"
			if sc.Type(r.Type.Name) {
				user = r.String()
			}
			return &store.MoveError{Move: m, Msg: user + " allows it as a subject type; rename it in a write that covers both parts"}
		}
	}
	return nil
}

// partError classifies the refusal of a part, and withholds other teams' relationships.
func partError(sc *scope.Scope, err error) error {
	if denied, ok := errors.AsType[*schemapart.DeniedError](err); ok && sc != nil {
		return sc.RefuseWrite("%v", denied)
	}
	if inUse, ok := errors.AsType[*store.SchemaInUseError](err); ok {
		for _, c := range inUse.Conflicts {
			if !sc.Type(c.Example.Resource.Type) {
				err = &schemapart.ConflictError{Msg: c.Reason + ", and relationships outside the key's types need it"}
			}
		}
	}
	if _, ok := errors.AsType[*schemapart.ConflictError](err); ok {
		return &apiconv.RequestError{Reason: v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR, Err: err}
	}
	return err
}

// ErrorText returns the text of an error, without suggestions and cycle paths in types that are
// hidden from the caller.
func ErrorText(ctx context.Context, err error) string {
	if e, ok := errors.AsType[*engine.UnknownTypeError](err); ok && !scope.Of(ctx).Type(e.Nearest) {
		return strings.ReplaceAll(err.Error(), e.Error(), (&engine.UnknownTypeError{Type: e.Type}).Error())
	}
	if e, ok := errors.AsType[*engine.CycleError](err); ok {
		shown := &engine.CycleError{}
		for _, set := range e.Path {
			if name, _, _ := strings.Cut(set, ":"); !scope.Of(ctx).Type(name) {
				set = "(outside the key's types)"
			}
			shown.Path = append(shown.Path, set)
		}
		return strings.ReplaceAll(err.Error(), e.Error(), shown.Error())
	}
	return err.Error()
}
