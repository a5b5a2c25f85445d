package pembaapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/accessdiff"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const maxCascadeRelations = 1000

// toCascade converts a cascade in a store, or in the main schema if storeID is "".
func toCascade(storeID string, c *pembav1.Cascade) (largechange.Cascade, error) {
	return requireRelations(toTenant(storeID, c))
}

// toTenant is toCascade without the need for a relation, because the call names those that it lacks.
func toTenant(storeID string, c *pembav1.Cascade) (largechange.Cascade, error) {
	root, err := toObjectIn(storeID, c.GetObject(), "cascade.object")
	if err != nil {
		return largechange.Cascade{}, err
	}
	return withRelations(largechange.Cascade{StoreID: storeID, Root: root}, c)
}

// toObjectIn applies OpenFGA's rules for names if there is a store.
func toObjectIn(storeID string, o *v1.ObjectReference, field string) (engine.Object, error) {
	if storeID == "" {
		return apiconv.ToObject(o, field)
	}
	return toStoreObject(o.GetObjectType() + ":" + o.GetObjectId())
}

// withRelations adds the relations of a request, in both directions.
func withRelations(out largechange.Cascade, c *pembav1.Cascade) (largechange.Cascade, error) {
	out.Relations = slices.Concat(c.GetRelations(), c.GetParents())
	out.Owns = c.GetOwns()
	hasOwns := len(out.Owns) > 0
	switch {
	case hasOwns && len(c.GetRelations()) > 0:
		return out, apiconv.Invalid("the cascade has both owns and relations: move relations to parents")
	case !hasOwns && len(c.GetParents()) > 0:
		return out, apiconv.Invalid("the cascade has parents, but no owns: move parents to relations")
	}
	if n := len(out.Relations) + len(out.Owns); n > maxCascadeRelations {
		return out, relationCountError(n)
	}
	return out, nil
}

func toStoreObject(text string) (engine.Object, error) {
	o, err := fgamodel.ParseObject(text)
	if err != nil {
		return o, apiconv.Invalid("%v", err)
	}
	return o, nil
}

// requireRelations takes the result of a conversion.
func requireRelations(c largechange.Cascade, err error) (largechange.Cascade, error) {
	if err == nil && len(c.Relations)+len(c.Owns) == 0 {
		return c, relationCountError(0)
	}
	return c, err
}

func relationCountError(n int) error {
	return apiconv.Invalid("the cascade has %d relations; specify 1 to %d, such as document#tenant", n, maxCascadeRelations)
}

// DeleteCascade implements pemba.v1.
func (t *transactionService) DeleteCascade(r *pembav1.DeleteCascadeRequest, stream pembav1.TransactionService_DeleteCascadeServer) error {
	c, err := toCascade("", r.Cascade)
	if err != nil {
		return err
	}
	return runCascade(stream.Context(), t.runner, c, r, stream.Send)
}

// deleteTuplesCascade is DeleteCascade for a store.
func deleteTuplesCascade(ctx context.Context, runner *largechange.Runner, r *pembav1.DeleteTuplesCascadeRequest, send func(*pembav1.DeleteCascadeResponse) error) error {
	if r.StoreId == "" {
		return errNoStoreID
	}
	root, err := toStoreObject(r.Object)
	if err != nil {
		return err
	}
	relations := &pembav1.Cascade{Relations: r.Relations, Owns: r.Owns, Parents: r.Parents}
	c, err := requireRelations(withRelations(largechange.Cascade{StoreID: r.StoreId, Root: root}, relations))
	if err != nil {
		return err
	}
	return runCascade(ctx, runner, c, r, send)
}

var errNoStoreID = apiconv.Invalid("store_id is missing")

// cascadeOptions are those of every request that deletes a cascade or removes a member.
type cascadeOptions interface {
	GetDryRun() bool
	GetExpectedDigest() string
}

func runCascade(ctx context.Context, runner *largechange.Runner, c largechange.Cascade, o cascadeOptions, send func(*pembav1.DeleteCascadeResponse) error) error {
	if o.GetDryRun() {
		return previewCascade(ctx, runner, c, send)
	}
	return deleteCascade(ctx, runner, c, o.GetExpectedDigest(), send)
}

func deleteCascade(ctx context.Context, runner *largechange.Runner, c largechange.Cascade, digest string, send func(*pembav1.DeleteCascadeResponse) error) error {
	var deleted uint64
	call := largechange.CascadeCall{
		Digest: digest,
		Planned: func(p *largechange.CascadePlan) error {
			plan, err := fromCascadePlan(runner.Backend, p)
			if err != nil {
				return err
			}
			return send(&pembav1.DeleteCascadeResponse{Plan: plan, Deleted: deleted})
		},
		Deleted: func(w backend.Written) error {
			deleted = w.Count
			return send(&pembav1.DeleteCascadeResponse{Deleted: deleted, Revision: uint64(w.Revision)})
		},
	}
	done, err := runner.DeleteCascade(ctx, c, call)
	if err != nil {
		return done.Stopped(explainCascadeRefusal(c, err))
	}
	return send(&pembav1.DeleteCascadeResponse{Deleted: deleted, Complete: true, DeletedAt: apiconv.FromToken(runner.Replica.Token(runner.Replica.Head()))})
}

func previewCascade(ctx context.Context, runner *largechange.Runner, c largechange.Cascade, send func(*pembav1.DeleteCascadeResponse) error) error {
	snap, err := runner.Snapshot(ctx, apiconv.FullyConsistent)
	if err != nil {
		return err
	}
	plan, err := describeCascade(ctx, runner, snap, c)
	snap.Close()
	if err != nil {
		return err
	}
	if err := send(&pembav1.DeleteCascadeResponse{Plan: plan}); err != nil {
		return err
	}
	return send(&pembav1.DeleteCascadeResponse{Complete: true, DeletedAt: apiconv.FromToken(runner.Replica.Token(runner.Replica.Head()))})
}

// describeCascade returns the plan of a cascade, or the error with which it would fail.
func describeCascade(ctx context.Context, runner *largechange.Runner, snap *replica.Snapshot, c largechange.Cascade) (*pembav1.CascadePlan, error) {
	plan, err := runner.PreviewCascade(ctx, snap, c)
	if err != nil {
		return nil, explainCascadeRefusal(c, err)
	}
	defer plan.Close()
	if err := plan.Refusal(ctx); err != nil {
		return nil, err
	}
	if err := runner.FindRemaining(ctx, snap, plan); err != nil {
		return nil, err
	}
	if err := runner.PreviewForgottenStores(ctx, c, plan); err != nil {
		return nil, err
	}
	return fromCascadePlan(runner.Backend, plan)
}

func fromCascadePlan(b *backend.Backend, p *largechange.CascadePlan) (out *pembav1.CascadePlan, err error) {
	out = &pembav1.CascadePlan{
		Objects: byPlainType(p.Store, p.Objects), Relationships: uint64(p.Total),
		Kept: byPlainType(p.Store, p.Kept), KeptInPortal: p.KeptInPortal,
	}
	if p.Resumed {
		out.ResumedJournal = p.Journal
		out.EarlierRevisions = p.Earlier
	}
	if p.Stale {
		out.Unlinked = p.Unlinked
	}
	severed, err := fromGroups(p.Store, p.Severed)
	if err != nil {
		return nil, err
	}
	for _, group := range severed {
		out.Severed = append(out.Severed, &pembav1.SeveredLinks{Relation: group.Relation, Relationships: group.Relationships, Examples: group.Examples})
	}
	out.Member, err = fromMemberKeeps(p.Store, p.Keeps)
	if err != nil {
		return nil, err
	}
	out.Ownership, err = fromOwnership(p.Store, p.Ownership)
	if err != nil {
		return nil, err
	}
	out.KeptBy, err = fromLinks(p.Store, p.KeptBy)
	if err != nil {
		return nil, err
	}
	out.Change, err = fromPlan(b, p.Store, p.Plan, p.Plan.At)
	return out, err
}

func fromOwnership(in *openfga.State, o *largechange.Ownership) (*pembav1.Ownership, error) {
	if o == nil {
		return nil, nil
	}
	sharedBy, sharedErr := fromLinks(in, o.SharedBy)
	unowned, unownedErr := fromGroups(in, o.Unowned)
	return &pembav1.Ownership{Owned: byPlainType(in, o.Owned), Shared: byPlainType(in, o.Shared), SharedBy: sharedBy, Unowned: unowned}, cmp.Or(sharedErr, unownedErr)
}

func byPlainType(in *openfga.State, counts map[string]uint64) map[string]uint64 {
	plain := make(map[string]uint64, len(counts))
	for stored, n := range counts {
		plain[in.PlainType(stored)] = n
	}
	return plain
}

func fromGroups(in *openfga.State, links largechange.Links) (all []*pembav1.RelationshipGroup, _ error) {
	for _, name := range slices.Sorted(maps.Keys(links)) {
		examples, err := fromLinks(in, links[name].Examples)
		if err != nil {
			return nil, err
		}
		all = append(all, &pembav1.RelationshipGroup{Relation: name, Relationships: links[name].Count, Examples: examples})
	}
	return all, nil
}

func fromLinks(in *openfga.State, links []engine.Relationship) (all []*v1.Relationship, _ error) {
	for _, link := range links {
		r, err := apiconv.FromRelationship(in.Plain(link))
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

func explainCascadeRefusal(c largechange.Cascade, err error) error {
	e, violated := errors.AsType[*store.ConstraintError](err)
	switch {
	case !violated:
		return err
	case c.Member != engine.Object{}:
		return fmt.Errorf("cannot delete %s within %s: %w; first give %s another %s", c.Member, c.Root, e, e.Resource, e.Relations[0])
	}
	return fmt.Errorf("cannot delete %s: %w; add %s#%s to the cascade, or give %s another %[4]s", c.Root, e, e.Resource.Type, e.Relations[0], e.Resource)
}

// proposeCascade applies a cascade to the second state of a comparison. The caller must close the plan.
func (s *accessService) proposeCascade(ctx context.Context, snap *replica.Snapshot, r *pembav1.CompareAccessRequest, c *accessdiff.Comparison) (*largechange.CascadePlan, error) {
	selected, err := toSelected(r.StoreId, r)
	if err != nil {
		return nil, err
	}
	plan, err := s.runner.PreviewCascade(ctx, snap, selected)
	if err != nil {
		return nil, explainCascadeRefusal(selected, err)
	}
	c.After.Reader = engine.Without(c.After.Reader, plan.Deletes)
	c.Streamed = plan.Relationships
	return plan, nil
}
