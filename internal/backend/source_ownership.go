package backend

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// checkSources refuses a transaction that changes what a source owns, unless it is that source's.
func (a *admission) checkSources(ctx context.Context) error {
	all, err := a.sourcesAt(a.snap)
	if err != nil {
		return err
	}
	switch w, err := all.writeOf(a.tx); {
	case err != nil:
		return err
	case all.changedBy(w) && !a.consistent:
		return errNeedsConsistency
	case all.changedBy(w):
		a.claims = true
		return a.claim(ctx, a.snap, all, a.tx, w)
	case w != nil:
		return a.checkRound(ctx, all, w.name)
	case len(all.owner) > 0:
		return all.checkForeign(a.tx)
	}
	return nil
}

func changesRelationships(tx *store.Transaction) bool {
	return len(tx.Updates)+len(tx.Deletes)+len(tx.Moves) > 0
}

// checkRound confines a source's transaction to what the source owns.
func (a *admission) checkRound(ctx context.Context, all *Sources, name string) error {
	tx := a.tx
	// The position vouches for every rule, whatever this round changes.
	src := all.byName[name]
	if err := checkSourceScope(scope.Of(ctx), name, src.store, src.owns); err != nil {
		return err
	}
	refuse := func(what string, i int, g sourcestate.Kind) error {
		return status.Errorf(codes.FailedPrecondition, "%s %d reaches %s, which source %q does not own", what, i, src.spell(g), name)
	}
	for i := range tx.Updates {
		if g := sourcestate.KindOf(&tx.Updates[i].Relationship); all.owner[g] != name {
			return refuse("update", i, g)
		}
	}
	for i := range tx.Tuples {
		if g := sourcestate.KindOf(&tx.Tuples[i].Relationship); all.owner[g] != name {
			return refuse("tuple", i, g)
		}
	}
	for i := range tx.Deletes {
		f := &tx.Deletes[i].Filter
		if f.ResourceType == "" || f.Relation == "" {
			return apiconv.Invalid("delete %d: a source's filter must name a resource type and a relation", i)
		}
		for _, g := range allowedKinds(a.stored, f.ResourceType, f.Relation) {
			if Reaches(f, g) && all.owner[g] != name {
				return refuse("delete", i, g)
			}
		}
	}
	return nil
}

// checkForeign checks a transaction that is not a source's.
func (o *Sources) checkForeign(tx *store.Transaction) error {
	for i := range tx.Updates {
		if err := o.Check(&tx.Updates[i].Relationship); err != nil {
			return fmt.Errorf("update %d: %w", i, err)
		}
	}
	for i := range tx.Tuples {
		if err := o.Check(&tx.Tuples[i].Relationship); err != nil {
			return err
		}
	}
	for i := range tx.Deletes {
		for _, g := range o.owned {
			if f := &tx.Deletes[i].Filter; Reaches(f, g) {
				return fmt.Errorf("the filter %s can match owned relationships: %w", f, openfga.ForDelete(o.refusal(g)))
			}
		}
	}
	for _, m := range tx.Moves {
		if err := o.checkMove(m); err != nil {
			return err
		}
	}
	if tx.Schema != nil {
		if next, err := schema.Compile(*tx.Schema, schema.Options{Caveats: caveat.New()}); err == nil { // the store reports errors
			return o.checkSchema(next)
		}
	}
	return nil
}

// CheckOwner is Check at this node's head. It lets a plan fail before its first transaction.
func (s *Backend) CheckOwner(r *engine.Relationship) error {
	all, err := s.Sources()
	if err != nil {
		return err
	}
	return all.Check(r)
}

// Check refuses a relationship or a stored tuple that a source owns.
func (o *Sources) Check(r *engine.Relationship) error {
	if len(o.owner) > 0 && o.owner[sourcestate.KindOf(r)] != "" {
		return o.refusal(sourcestate.KindOf(r))
	}
	return nil
}

// checkSchema refuses a schema that removes or constrains what a source owns.
func (o *Sources) checkSchema(next *schema.Schema) error {
	for _, g := range o.owned {
		if !slices.Contains(allowedKinds(next, g.Type, g.Relation), g) {
			return status.Errorf(codes.FailedPrecondition, "the schema removes %s, which is owned by source %q; remove its rule first", g, o.owner[g])
		}
		if c := constraintOn(next, g); c != nil { // one violating row would stop all revocations
			return status.Errorf(codes.FailedPrecondition, "the constraint %s covers %s, which is owned by source %q; enforce it in the database instead", c.Name, g, o.owner[g])
		}
	}
	return nil
}

// checkMove refuses a move from or to what a source owns.
func (o *Sources) checkMove(m store.Move) error {
	back := m
	back.From = m.To
	for _, g := range o.owned {
		k := store.Kind{Type: g.Type, Relation: g.Relation, SubjectType: g.SubjectType, SubjectRelation: g.SubjectRelation}
		if m.Rewrites(k) || back.Rewrites(k) {
			return ownedMoveError{&store.MoveError{Move: m, Msg: fmt.Sprintf("%s is owned by source %q; remove its rule first", g, o.owner[g])}}
		}
	}
	return nil
}

// ownedMoveError is a *store.MoveError, which reviews show, with the code of the other refusals.
type ownedMoveError struct{ error }

func (e ownedMoveError) Unwrap() error { return e.error }

func (e ownedMoveError) GRPCStatus() *status.Status {
	return status.New(codes.FailedPrecondition, e.Error())
}

func (o *Sources) refusal(g sourcestate.Kind) error {
	name := o.owner[g]
	return status.Errorf(codes.FailedPrecondition, "%s is owned by source %q; change its rows in PostgreSQL instead", o.byName[name].spell(g), name)
}

// spell returns a stored kind as the source's rules would name it.
func (s *source) spell(g sourcestate.Kind) string {
	if s.prefix == "" {
		return g.String()
	}
	return s.prefix.Reword(g.String())
}

// allowedKinds lists the kinds of relationships that a relation can have.
func allowedKinds(s *schema.Schema, typeName, relation string) (all []sourcestate.Kind) {
	r := s.Relation(typeName, relation)
	if r == nil {
		return nil
	}
	for _, a := range r.Allowed {
		g := sourcestate.Kind{Type: typeName, Relation: relation, SubjectType: a.Type.Name, Wildcard: a.Wildcard}
		if a.Relation != nil {
			g.SubjectRelation = a.Relation.Name
		}
		all = append(all, g)
	}
	return all
}

// constraintOn returns a constraint that covers the relation of g, or nil.
func constraintOn(s *schema.Schema, g sourcestate.Kind) *schema.Constraint {
	if r := s.Relation(g.Type, g.Relation); r != nil {
		for _, c := range r.Type.Constraints {
			if slices.Contains(c.Relations, r) {
				return c
			}
		}
	}
	return nil
}

// Reaches reports whether a filter can match relationships of a kind.
func Reaches(f *store.Filter, g sourcestate.Kind) bool {
	if (f.ResourceType != "" && f.ResourceType != g.Type) || (f.Relation != "" && f.Relation != g.Relation) {
		return false
	}
	s := f.Subject
	return s == nil || ((s.Type == "" || s.Type == g.SubjectType) &&
		(s.ID == "" || (s.ID == "*") == g.Wildcard) && (s.Relation == nil || *s.Relation == g.SubjectRelation))
}
