package core

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/schemapart"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/scope"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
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

const (
	// partTries is generous, because each failed try means that another write succeeded, and a
	// writer on the leader usually beats one on a follower.
	partTries   = 200
	partBackoff = 20 * time.Millisecond
)

// proposePart writes a transaction whose schema is only the caller's part.
func (s *Backend) proposePart(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	sc, caveats := scope.Of(ctx), caveat.New()
	team := schemapart.Team{Sees: sc.Type, Owns: func(name string) bool { return sc.Writes(name, "") }}
	for range partTries {
		stored, seen, err := s.storedSchema(ctx)
		if err != nil {
			return replica.Result{}, err
		}
		text, err := schemapart.Join(stored, *tx.Schema, team, caveats)
		if err != nil {
			return replica.Result{}, partError(sc, err)
		}
		whole := tx
		whole.Schema, whole.SchemaSeen = &text, &seen
		if tx.SchemaSeen != nil {
			whole.SchemaSeen = new(min(seen, *tx.SchemaSeen))
		}
		result, err := s.proposeWhole(ctx, whole, key)
		if _, reused := errors.AsType[*replica.RetryMismatchError](err); reused && text == stored.Source() && len(tx.Moves) == 0 {
			// A retry joins to a different text after another team's write, but its part is in force.
			return replica.Result{Outcome: store.Outcome{Revision: seen}, Token: s.Replica.Token(seen), Repeated: true}, nil
		}
		if _, replaced := errors.AsType[*store.SchemaVersionError](err); !replaced || tx.SchemaSeen != nil {
			return result, partError(sc, err)
		}
		select {
		case <-time.After(rand.N(partBackoff)):
		case <-ctx.Done():
			return replica.Result{}, ctx.Err()
		}
	}
	return replica.Result{}, errSchemaChanges
}

// partError classifies the refusal of a part, and withholds other teams' relationships.
func partError(sc *scope.Scope, err error) error {
	if denied, ok := errors.AsType[*schemapart.DeniedError](err); ok {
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
		return &wire.RequestError{Reason: v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR, Err: err}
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
