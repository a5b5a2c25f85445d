package openfga

import (
	"cmp"
	"context"
	"maps"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// A model ignores the tuples that it does not allow, and those of a source may be bans. So the newest
// model must allow every tuple of a source. A model and a round that race cannot both commit:
//
//   - A round is validated against the newest model, and is conditional on the store's document, which
//     every new model rewrites.
//   - A model that drops a condition of an owned kind is validated against the stored tuples, and is
//     conditional on the source's document, which every transaction of a round rewrites.
//
// The loser is validated again. A busy source would always overtake a model that reads all its tuples,
// so a later attempt reads only the changes since the previous one.

// ownedCheck validates one new model against the tuples of sources, over several attempts to commit it.
type ownedCheck struct {
	passed       store.Revision // the tuples at this revision conform; 0 before the first attempt
	storeVersion store.Revision // of the store's document then, which determines the owners and the newest model
}

// run refuses a newest model that would ignore tuples of a source. Otherwise it returns the
// preconditions under which that result holds.
func (c *ownedCheck) run(ctx context.Context, v *View, source *fga.AuthorizationModel) ([]store.DocumentPrecondition, error) {
	owners, err := v.service.host.Owners(v.id)
	if err != nil || len(owners) == 0 || source.GetId() < v.Newest {
		return nil, err
	}
	next, err := v.service.compile(ctx, source)
	if errtype.Is[invalidModel](err) {
		return nil, Invalid("a store with a source needs a valid model: %v", err)
	} else if err != nil {
		return nil, err
	}
	return c.runCompiled(ctx, v, v.service.inStore(next, v.prefix).Schema, owners)
}

func (c *ownedCheck) runCompiled(ctx context.Context, v *View, next *schema.Schema, owners map[sourcestate.Kind]string) ([]store.DocumentPrecondition, error) {
	narrowed, err := v.narrowedKinds(ctx, next, owners)
	if err != nil || len(narrowed) == 0 {
		return nil, err
	}
	conforms := func(r engine.Relationship) error {
		g := sourcestate.KindOf(&r)
		if slices.Contains(narrowed, g) && !engine.Conforms(next.Relation(g.Type, g.Relation), &r.Subject, r.Trait) {
			return Refuse(codes.FailedPrecondition, "the model would ignore the tuple '%s' of source %q; allow both conditions until its rows are changed",
				fgamodel.KeyText(v.KeyOf(r)), owners[g])
		}
		return v.service.config.Engine.Pause(ctx)
	}
	if c.passed == 0 || c.storeVersion != v.version || v.eachWrittenTuple(ctx, c.passed, conforms) != nil {
		// The present tuples decide, because a tuple among the changes may have been deleted again.
		if err := v.eachTupleOf(ctx, narrowed, conforms); err != nil {
			return nil, err
		}
	}
	c.passed = v.snap.Revision()
	c.storeVersion = v.version
	var unchanged []store.DocumentPrecondition
	for _, g := range narrowed {
		key := sourcestate.Key(owners[g])
		doc, _, err := v.snap.Document(key)
		if err != nil {
			return nil, err
		}
		if p := (store.DocumentPrecondition{Key: key, Version: doc.Version}); !slices.Contains(unchanged, p) {
			unchanged = append(unchanged, p)
		}
	}
	return unchanged, nil
}

// narrowedKinds returns the owned kinds for which a model drops a condition. It refuses a model that
// removes one of them.
func (v *View) narrowedKinds(ctx context.Context, next *schema.Schema, owners map[sourcestate.Kind]string) ([]sourcestate.Kind, error) {
	current, err := v.findStoredModel(ctx, v.Newest)
	if err != nil {
		return nil, err
	}
	var narrowed []sourcestate.Kind
	byText := func(a, b sourcestate.Kind) int { return cmp.Compare(a.String(), b.String()) }
	for _, g := range slices.SortedFunc(maps.Keys(owners), byText) {
		kept := conditionsOf(next, g)
		if len(kept) == 0 {
			return nil, Refuse(codes.FailedPrecondition, "the model removes %s, which is owned by source %q; remove its rule first", v.prefix.Reword(g.String()), owners[g])
		}
		if slices.ContainsFunc(conditionsOf(current.Schema, g), func(c string) bool { return !slices.Contains(kept, c) }) {
			narrowed = append(narrowed, g)
		}
	}
	return narrowed, nil
}

// conditionsOf returns the signatures of the conditions that a model allows for a kind, with "" for none.
func conditionsOf(s *schema.Schema, g sourcestate.Kind) (signatures []string) {
	r := s.Relation(g.Type, g.Relation)
	if r == nil {
		return nil
	}
	for _, a := range r.Allowed {
		if effect.AllowedKind(r, a) != effect.Kind(g) {
			continue
		}
		var signature string
		if a.Caveat != nil {
			signature = a.Caveat.Name
			for _, p := range a.Caveat.Params {
				signature += " " + p.Name + ":" + p.Type.String()
			}
		}
		signatures = append(signatures, signature)
	}
	return signatures
}

// eachTupleOf visits the stored tuples of the relations of some kinds.
func (v *View) eachTupleOf(ctx context.Context, kinds []sourcestate.Kind, visit func(engine.Relationship) error) error {
	for _, g := range kinds {
		filter := store.Filter{Namespace: v.Space.namespace(), ResourceType: g.Type, Relation: g.Relation}
		if err := forEach(v.snap.Relationships(ctx, filter, nil), visit); err != nil {
			return err
		}
	}
	return nil
}

// eachWrittenTuple visits the tuples of all stores that were written after a revision.
func (v *View) eachWrittenTuple(ctx context.Context, after store.Revision, visit func(engine.Relationship) error) error {
	return forEach(v.snap.Changes(ctx, after), func(record *store.ChangeRecord) error {
		for _, change := range record.Tuples {
			if change.Op == store.Delete {
				continue
			}
			if err := visit(change.Relationship); err != nil {
				return err
			}
		}
		return nil
	})
}

// refusalBySources returns why the store would refuse a model now because of its sources, or "".
func (s *Service) refusalBySources(ctx context.Context, storeID string, next *schema.Schema) (string, error) {
	v, err := s.openStore(ctx, storeID)
	if err != nil {
		return "", err
	}
	defer v.snap.Close()
	owners, err := v.service.host.Owners(v.id)
	if err != nil || len(owners) == 0 {
		return "", err
	}
	_, err = new(ownedCheck).runCompiled(ctx, v, next, owners)
	if err != nil && CodeOf(err) == Code(codes.FailedPrecondition) {
		return err.Error(), nil
	}
	return "", err
}
