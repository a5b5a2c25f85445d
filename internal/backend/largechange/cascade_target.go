package largechange

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/change/cascade"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// cascadeTarget is an admitted cascade, with the stored names of the main schema or of a store.
type cascadeTarget struct {
	Target       Target
	Store        *openfga.State // nil for the main schema
	Journal      string         // the prefix of its documents
	KeptInPortal bool

	schemas     []*schema.Schema
	root        engine.Object
	rootFilters []store.Filter
	parents     []*schema.Relation // one for each of Cascade.Relations
	owning      []*schema.Relation // one for each of Cascade.Owns
	member      *cascade.Member
}

func (s *Runner) resolveCascade(ctx context.Context, snap *replica.Snapshot, c Cascade) (cascadeTarget, error) {
	if c.StoreID != "" {
		return s.resolveInStore(ctx, snap, c)
	}
	return s.resolveInSchema(ctx, snap, c)
}

// namesInSchema resolves the names of a cascade in the main schema, without admitting it.
func (s *Runner) namesInSchema(ctx context.Context, snap *replica.Snapshot, c Cascade) (t cascadeTarget, _ error) {
	state, err := s.SuspensionAt(snap)
	if err != nil {
		return t, err
	}
	if err := engine.CheckType(state.Original, c.Root.Type); err != nil {
		return t, err
	}
	t = cascadeTarget{Target: s.MainSchema(), Journal: c.journal(cascade.JournalPrefix), schemas: []*schema.Schema{state.Original}, root: c.Root}
	err = t.resolveLinks(c, func(typeName, relation string) (*schema.Relation, error) {
		r, err := engine.Resolve(state.Original, typeName, relation)
		switch {
		case err != nil || !r.IsPermission():
			return r, err
		case slices.Contains(c.Owns, r.String()):
			return nil, apiconv.Invalid("owns %s is a permission: specify the relation that names the owned objects", r)
		}
		return nil, apiconv.Invalid("cascade %s is a permission: specify the relation that names the parent", r)
	})
	if err != nil {
		return t, err
	}
	return t, t.checkOwnedInScope(scope.Of(ctx))
}

func (s *Runner) resolveInSchema(ctx context.Context, snap *replica.Snapshot, c Cascade) (cascadeTarget, error) {
	t, err := s.namesInSchema(ctx, snap, c)
	if err != nil {
		return t, err
	}
	if c.hasMember() {
		if err := s.admitMember(ctx, &t, c.Member); err != nil {
			return t, err
		}
		return t, s.checkSourcesCurrent(ctx, &t)
	}
	root, keptInPortal, err := s.ObjectDelete(ctx, c.Root)
	if err != nil {
		return t, err
	}
	t.rootFilters = filtersOf(&root)
	t.KeptInPortal = keptInPortal
	if err := s.admitCascade(ctx, root, c.Root, t.parents); err != nil {
		return t, err
	}
	if err := s.admitOwned(ctx, &t); err != nil || len(t.owning) == 0 {
		return t, err // without owned objects, no other source may own anything that matters
	}
	return t, s.checkSourcesCurrent(ctx, &t)
}

// checkSourcesCurrent fails if a stale source owns links in the main schema, because an object may
// then be missed, or owns references, because one that shares an object may be missing.
func (s *Runner) checkSourcesCurrent(ctx context.Context, t *cascadeTarget) error {
	return s.CheckSetsCurrent(ctx, "", t.schemas[0], slices.Concat(t.parents, t.references()))
}

// admitCascade requires that the caller could call DeleteObject for each type. The schema decides
// that, so a refusal reveals no data, and does not come halfway.
func (s *Runner) admitCascade(ctx context.Context, tx store.Transaction, root engine.Object, parents []*schema.Relation) error {
	if err := s.CheckWrite(ctx, &tx); err != nil {
		return err
	}
	for _, r := range parents {
		tx = s.Deleting(store.Filter{ResourceType: r.Type.Name}, store.Filter{Subject: &store.SubjectFilter{Type: r.Type.Name}})
		if err := s.CheckWrite(ctx, &tx); err != nil {
			return fmt.Errorf("cannot delete what belongs to %s through %s: %w", root, r, err)
		}
	}
	return nil
}

func (s *Runner) resolveInStore(ctx context.Context, snap *replica.Snapshot, c Cascade) (cascadeTarget, error) {
	target, err := s.OpenStore(ctx, snap, c.StoreID, "")
	if err != nil {
		return cascadeTarget{}, err
	}
	// The tuple that gives an object a surviving parent may merely not have arrived yet.
	if err := target.RefuseOtherSuspension(target.describe(c.operation())); err != nil {
		return cascadeTarget{}, err
	}
	in, err := target.StateWithModel(ctx, snap)
	if err != nil {
		return cascadeTarget{}, err
	}
	models, err := target.Models(ctx, snap)
	if err != nil {
		return cascadeTarget{}, err
	}
	t, err := s.namesInStore(ctx, in, models, c)
	t.Journal = c.journal(target.Journals())
	t.Target = target
	if err != nil || !c.hasMember() {
		return t, err
	}
	member := engine.Object{Type: t.Store.StoredType(c.Member.Type), ID: c.Member.ID}
	if t.typeNamed(member.Type) == nil {
		return t, t.Store.Defines(c.Member.Type, "")
	}
	_, err = t.setMember(member)
	return t, err
}

// namesInStore accepts the names of every model, because an application may still use any of them.
func (s *Runner) namesInStore(ctx context.Context, in *openfga.State, models []*schema.Schema, c Cascade) (cascadeTarget, error) {
	t := cascadeTarget{Store: in, schemas: models, root: engine.Object{Type: in.StoredType(c.Root.Type), ID: c.Root.ID}}
	if t.typeNamed(t.root.Type) == nil {
		return t, in.Defines(c.Root.Type, "")
	}
	t.rootFilters = []store.Filter{t.filter(t.root, false), t.filter(t.root, true)}
	if err := t.resolveLinks(c, t.relationInModels); err != nil {
		return t, err
	}
	return t, s.checkLinksCurrent(ctx, in, slices.Concat(t.parents, t.references()))
}

// typeNamed returns the newest definition of a type, or nil. It stands for those of all models.
func (t *cascadeTarget) typeNamed(name string) *schema.Type {
	for _, s := range t.schemas {
		if found := s.Type(name); found != nil {
			return found
		}
	}
	return nil
}

// relationsOf returns the relations of a type that hold relationships, in any model.
func (t *cascadeTarget) relationsOf(typeName string) (all []*schema.Relation) {
	for _, s := range t.schemas {
		if found := s.Type(typeName); found != nil {
			all = append(all, found.Members...)
		}
	}
	return slices.DeleteFunc(all, (*schema.Relation).IsPermission)
}

// nameOf returns the TYPE#RELATION of a stored relationship, as the caller would write it.
func (t *cascadeTarget) nameOf(r engine.Relationship) string {
	plain := t.Store.Plain(r.Key())
	return plain.Resource.Type + "#" + plain.Relation
}

// plain returns an object under the name that the caller knows.
func (t *cascadeTarget) plain(o engine.Object) engine.Object {
	return engine.Object{Type: t.Store.PlainType(o.Type), ID: o.ID}
}

// checkLinksCurrent fails if a stale source owns links, because one to a surviving parent may be missing.
func (s *Runner) checkLinksCurrent(ctx context.Context, in *openfga.State, parents []*schema.Relation) error {
	var links []*schema.Relation
	for _, parent := range parents {
		if r := in.Schema().Relation(parent.Type.Name, parent.Name); r != nil { // the newest model has all owned kinds
			links = append(links, r)
		}
	}
	return s.CheckSetsCurrent(ctx, in.ID, in.Schema(), links)
}

// relationInModels returns a relation that allows the tuples of all models.
func (t *cascadeTarget) relationInModels(typeName, relation string) (*schema.Relation, error) {
	stored, err := fgamodel.ParseRelation(relation)
	if err != nil {
		return nil, apiconv.Invalid("cascade: %v", err)
	}
	merged := &schema.Relation{Name: stored}
	for _, m := range t.schemas {
		if r := m.Relation(t.Store.StoredType(typeName), stored); r != nil {
			merged.Type = t.typeNamed(r.Type.Name)
			merged.Allowed = append(merged.Allowed, r.Allowed...)
		}
	}
	if merged.Type != nil {
		return merged, nil
	}
	if err := t.Store.Defines(typeName, relation); err != nil {
		return nil, err
	}
	return nil, apiconv.Invalid("cascade %s#%s is computed, and takes no tuples: specify the relation that names the parent", typeName, relation)
}

type relationResolver func(typeName, relation string) (*schema.Relation, error)

// resolveLinks sets the relations of both directions.
func (t *cascadeTarget) resolveLinks(c Cascade, resolve relationResolver) (err error) {
	t.parents, err = resolve.each(c.Relations, "cascade", "document#tenant")
	if err != nil {
		return err
	}
	t.owning, err = resolve.each(c.Owns, "owns", "project#binding")
	if err != nil {
		return err
	}
	for i, r := range t.owning {
		if slices.Contains(c.Relations, c.Owns[i]) {
			return apiconv.Invalid("%s is specified in both directions: its subjects are either the parents of its resource, or owned by it", c.Owns[i])
		}
		if len(t.ownedThrough(r)) == 0 {
			return apiconv.Invalid("owns %s leads to no object that can be owned: a wildcard or another %s never is", c.Owns[i], c.Root.Type)
		}
	}
	return t.checkConnected(c)
}

func (resolve relationResolver) each(names []string, field, example string) (all []*schema.Relation, _ error) {
	for _, name := range names {
		typeName, relation, _ := strings.Cut(name, "#")
		if typeName == "" || relation == "" {
			return nil, apiconv.Invalid("%s %.200q: expected TYPE#RELATION, such as %s", field, name, example)
		}
		r, err := resolve(typeName, relation)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// checkConnected refuses a relation that the root cannot lead to, because its objects would be left behind.
func (t *cascadeTarget) checkConnected(c Cascade) error {
	reached := map[string]bool{t.root.Type: true}
	isDetached := func(r *schema.Relation) bool {
		// A further parent relation of a reached type can only keep objects.
		keeps := reached[r.Type.Name] && r.Type.Name != t.root.Type
		return !keeps && !slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return reached[a.Type.Name] })
	}
	for before := 0; before < len(reached); {
		before = len(reached)
		for _, r := range t.parents {
			if !isDetached(r) {
				reached[r.Type.Name] = true
			}
		}
		for _, r := range t.owning {
			if reached[r.Type.Name] {
				for _, owned := range t.ownedThrough(r) {
					reached[owned.Name] = true
				}
			}
		}
	}
	if i := slices.IndexFunc(t.parents, isDetached); i >= 0 {
		return apiconv.Invalid("cascade %s does not lead to %s: specify every relation on the way from the child to it", c.Relations[i], c.Root)
	}
	for i, r := range t.owning {
		if !reached[r.Type.Name] {
			return apiconv.Invalid("owns %s is not connected to %s: specify every relation on the way from it to the type %s", c.Owns[i], c.Root, t.Store.PlainType(r.Type.Name))
		}
	}
	return nil
}

// filter selects the relationships of an object, as their resource or as their subject.
func (t *cascadeTarget) filter(o engine.Object, asSubject bool) store.Filter {
	f := t.Store.Filter()
	if asSubject {
		f.Subject = &store.SubjectFilter{Type: o.Type, ID: o.ID}
	} else {
		f.ResourceType = o.Type
		f.ResourceID = o.ID
	}
	return f
}

// types returns the types of the objects that the cascade can reach.
func (t *cascadeTarget) types() []*schema.Type {
	return distinctTypes([]*schema.Type{t.typeNamed(t.root.Type)}, t.childTypes(), t.ownedTypes())
}

// childTypes returns the types of the objects that can name a parent.
func (t *cascadeTarget) childTypes() []*schema.Type {
	var types []*schema.Type
	for _, r := range t.parents {
		types = append(types, r.Type)
	}
	return distinctTypes(types)
}

func distinctTypes(lists ...[]*schema.Type) (types []*schema.Type) {
	for _, one := range slices.Concat(lists...) {
		if !slices.Contains(types, one) {
			types = append(types, one)
		}
	}
	return types
}
