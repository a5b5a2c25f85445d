package openfga

import (
	"cmp"
	"context"
	"maps"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/effect"
	"github.com/pemba-authz/pemba/internal/sourcestate"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/internal/reason"
	"github.com/pemba-authz/pemba/server/openfga/model"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// A PostgreSQL source may own kinds of a store's tuples. The host records and enforces that, as for
// the main schema. This file adds what depends on the store.
//
// Invariants:
//   - While a source owns a kind, its store exists, and the newest model allows that kind.
//   - A claim rewrites the store's document. Writing a model and deleting the store are conditional
//     on that document's version, so neither commits after a claim that it has not seen.

// sourceHost is a Host that has sources. Kinds and tuples have stored names.
type sourceHost interface {
	// CheckOwner refuses a tuple that a source owns. Propose does too, so this only makes a plan fail early.
	CheckOwner(*engine.Relationship) error

	// Owners returns the source of each owned kind.
	Owners(storeID string) (map[sourcestate.Gives]string, error)

	// StaleGuard returns what refuses the call's questions that depend on a stale source, or nil.
	StaleGuard(ctx context.Context, model *schema.Schema) func(*schema.Relation) error
}

// PrepareClaim returns a store with its newest model, and the update that a source's claim must
// include. It accepts a suspended store, because new rules may be the remedy. s is nil if OpenFGA's API is off.
func (s *Service) PrepareClaim(ctx context.Context, snap *replica.Snapshot, id string) (*State, store.DocumentUpdate, error) {
	if s == nil {
		return nil, store.DocumentUpdate{}, errNoStores
	}
	known, err := s.findStore(snap.Snapshot, id)
	if err != nil {
		return nil, store.DocumentUpdate{}, err
	}
	v := &view{knownStore: known, service: s, snap: snap}
	newest, err := v.findModel(ctx, v.Newest)
	if err != nil {
		return nil, store.DocumentUpdate{}, err
	}
	rewrite, err := put(v.key, v.storeDocument, v.version)
	return &State{ID: id, Prefix: v.prefix, Namespace: v.Space.namespace(), Model: newest, service: s, known: known}, rewrite, err
}

func (v *view) checkOwner(r *engine.Relationship) error {
	if host, ok := v.service.host.(sourceHost); ok {
		return host.CheckOwner(r)
	}
	return nil
}

func (v *view) owners() (map[sourcestate.Gives]string, error) {
	if host, ok := v.service.host.(sourceHost); ok {
		return host.Owners(v.id)
	}
	return nil, nil
}

// checkDeletable refuses to delete a store that has a source.
func (v *view) checkDeletable() error {
	owners, err := v.owners()
	if err != nil || len(owners) == 0 {
		return err
	}
	name := slices.Min(slices.Collect(maps.Values(owners)))
	return refuse(codes.FailedPrecondition, "store '%s' has tuples of source %q; run `pemba source remove %[2]s` first", v.id, name)
}

// checkKeepsOwned refuses a newest model that would ignore tuples of a source, which may be bans.
func (v *view) checkKeepsOwned(ctx context.Context, source *fga.AuthorizationModel) error {
	owners, err := v.owners()
	if err != nil || len(owners) == 0 || source.GetId() < v.Newest {
		return err
	}
	next, err := model.Compile(source, v.prefix, v.service.conditions)
	if err != nil {
		return invalid("a store with a source needs a valid model: %v", err)
	}
	current, err := v.findModel(ctx, v.Newest)
	if err != nil {
		return err
	}
	byText := func(a, b sourcestate.Gives) int { return cmp.Compare(a.String(), b.String()) }
	for _, g := range slices.SortedFunc(maps.Keys(owners), byText) {
		kept := conditionsOf(next.Schema, g)
		if len(kept) == 0 {
			return refuse(codes.FailedPrecondition, "the model removes %s, which is owned by source %q; remove its rule first", v.prefix.Reword(g.String()), owners[g])
		}
		if !slices.ContainsFunc(conditionsOf(current.Schema, g), func(c string) bool { return !slices.Contains(kept, c) }) {
			continue
		}
		if err := v.checkConforming(ctx, next.Schema.Relation(g.Type, g.Relation), g, owners[g]); err != nil {
			return err
		}
	}
	return nil
}

// conditionsOf returns the signatures of the conditions that a model allows for a kind, with "" for none.
func conditionsOf(s *schema.Schema, g sourcestate.Gives) (signatures []string) {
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

// checkConforming fails at the first stored tuple of a kind that a relation does not allow.
func (v *view) checkConforming(ctx context.Context, next *schema.Relation, g sourcestate.Gives, owner string) error {
	filter := store.Filter{Namespace: v.Space.namespace(), ResourceType: g.Type, Relation: g.Relation}
	return forEach(v.snap.Relationships(ctx, filter, nil), func(r engine.Relationship) error {
		if sourcestate.GivesOf(&r) == g && !engine.Conforms(next, &r.Subject, r.Trait) {
			return refuse(codes.FailedPrecondition, "the model would ignore the tuple '%s' of source %q; allow both conditions until its rows are changed",
				model.KeyText(v.keyOf(r)), owner)
		}
		return v.service.config.Engine.Pause(ctx)
	})
}

// guardStale makes the view refuse the questions that depend on a stale source.
func (v *view) guardStale(ctx context.Context) {
	host, ok := v.service.host.(sourceHost)
	if !ok || v.model == nil {
		return
	}
	guard := host.StaleGuard(ctx, v.model.Schema)
	if guard == nil {
		return
	}
	v.refuseStale = func(r *schema.Relation) error {
		err := guard(r)
		if reason.StaleCopy.Matches(err) { // as a refusal, it fails only its own item of a batch
			return unavailable(reason.StaleCopy, "%s", status.Convert(err).Message())
		}
		return err
	}
}
