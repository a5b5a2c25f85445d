package spicedb

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// planSetOwner is the main schema or the store whose permission sets one call addresses.
type setsOwner struct {
	*API
	storeID string         // "" for the main schema
	state   *openfga.State // as last read; nil for the main schema

	derivedSets bool // the caller accepts them
}

func (o *setsOwner) readStore(ctx context.Context, snap *replica.Snapshot) (*permsets.Store, error) {
	state, err := o.Stores.StateAt(ctx, snap, o.storeID, "")
	if err != nil {
		return nil, err
	}
	o.state = state
	return &permsets.Store{Namespace: state.Namespace, Schema: state.Schema(), Key: state.SetsKey()}, nil
}

// at returns the owner at the revision of a view.
func (o *setsOwner) at(ctx context.Context, a *backend.ReadView) (*permsets.Store, error) {
	if o.storeID == "" {
		return &permsets.Store{Schema: a.Engine.Schema, Key: permsets.Key}, nil
	}
	return o.readStore(ctx, a.Snap)
}

func (o *setsOwner) source(ctx context.Context) *permsets.Source {
	var source *permsets.Source
	if o.storeID == "" {
		source = o.callerSets(ctx)
	} else {
		source = o.permissionSets()
		source.Store = func(snap *replica.Snapshot) (*permsets.Store, error) { return o.readStore(ctx, snap) }
	}
	if o.derivedSets {
		source.DerivedSets = (*replica.Snapshot).AllowsDerivedSets
	}
	return source
}

func (o *setsOwner) writeList(ctx context.Context, value []byte, version store.Revision) (replica.Result, error) {
	if o.state != nil {
		return o.state.WriteSets(ctx, value, version)
	}
	u := store.DocumentUpdate{Key: permsets.Key, Class: store.ClassOpen, Value: value, IfVersion: &version}
	return o.ProposeOnce(ctx, store.Transaction{Documents: []store.DocumentUpdate{u}}, "")
}

// recheck fails if the owner has become stale during a stream, or its store was deleted or suspended.
func (o *setsOwner) recheck(ctx context.Context, view *permsets.View) error {
	if o.state != nil {
		if err := o.state.Recheck(ctx); err != nil {
			return err
		}
	}
	return o.CheckSetsCurrent(ctx, o.storeID, view.Schema, relationsOf(view.Schema, view.List))
}

// relationsOf has nil for a permission that the schema lacks.
func relationsOf(s *schema.Schema, list permsets.List) []*schema.Relation {
	all := make([]*schema.Relation, len(list))
	for i, p := range list {
		all[i] = s.Relation(p.ResourceType, p.Permission)
	}
	return all
}

// oldestUpstream returns the least current copy on which the permissions depend, or nil.
func (o *setsOwner) oldestUpstream(ctx context.Context, a *backend.ReadView, permissions []*pembav1.FollowedPermission) (oldest *pembav1.Upstream, err error) {
	list, err := toFollowed(permissions)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	copies, err := o.CopiesAt(a.Snap)
	if err != nil {
		return nil, err
	}
	all := copies.All[o.storeID]
	current := a.Engine.Schema
	if o.state != nil {
		all = append(slices.Clip(all), o.state.Upstream())
		current = o.state.Schema()
		list = list.In(o.state.Namespace)
	} else {
		list = visibleSets(ctx, list)
	}
	relations := relationsOf(current, list)
	for _, c := range all {
		older := !c.AsOf.IsZero() && (oldest == nil || c.AsOf.Before(oldest.CurrentAsOf.AsTime()))
		if older && slices.ContainsFunc(relations, func(r *schema.Relation) bool { return c.Feeds(current, r) }) {
			oldest = &pembav1.Upstream{Name: c.Name, CurrentAsOf: timestamppb.New(c.AsOf), Remedy: c.Remedy}
		}
	}
	return oldest, nil
}

// next returns the next step of a watch, or nil after an idle period.
func (o *setsOwner) next(ctx context.Context, f *permsets.Follower) (*permsets.Step, error) {
	step, err := f.Next(ctx, o.Limits.Heartbeat)
	if err != nil {
		return nil, err
	}
	return step, o.recheck(ctx, f.View())
}

// reword puts a message into the names of the store's model.
func (o *setsOwner) reword(text string) string {
	if o.state == nil {
		return text
	}
	return strings.NewReplacer("sets follow ", "sets follow --store "+o.storeID+" ", ": allows ", " allows ").Replace(o.state.Prefix.Reword(text))
}

func (o *setsOwner) refuse(err error) error {
	return status.Error(codes.FailedPrecondition, o.reword(err.Error()))
}

// parsePlace reads the object in a cursor.
func (o *setsOwner) parsePlace(text string) (engine.Object, error) {
	if o.state == nil || text == "" {
		return engine.ParseObject(text)
	}
	object, err := fgamodel.ParseObject(text)
	object.Type = string(o.state.Prefix) + object.Type
	return object, err
}

// plainType returns a stored type, or a name that begins with one, without its namespace.
func plainType(view *permsets.View, stored string) string {
	return strings.TrimPrefix(stored, string(view.Namespace()))
}

func plainRows(view *permsets.View, rows []*pembav1.PermissionSetRow) []*pembav1.PermissionSetRow {
	for _, row := range rows {
		set, subject := row.Set.Object, row.Subject.Object
		set.ObjectType = plainType(view, set.ObjectType)
		subject.ObjectType = plainType(view, subject.ObjectType)
	}
	return rows
}
