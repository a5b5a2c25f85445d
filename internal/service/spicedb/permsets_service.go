package spicedb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/permsets"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// permissionSetsService is pemba.v1.PermissionSetsService. permsets_materialize.go has the
// same rows for clients of another API.
type permissionSetsService struct {
	pembav1.UnimplementedPermissionSetsServiceServer
	*API
}

const (
	// maxFollowed is how many permissions a cluster, or a request, may follow.
	maxFollowed = 1000
	// rowsOfMessage is from how many rows on a message is sent.
	rowsOfMessage = 1000
)

// ReadFollowed returns what the cluster follows, and what its schema makes of it.
func (s *permissionSetsService) ReadFollowed(ctx context.Context, r *pembav1.ReadFollowedRequest) (*pembav1.ReadFollowedResponse, error) {
	a, err := s.NewReadView(ctx, s.ConsistencyIn(r.StoreId, r.Consistency), nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	owner := &setsOwner{API: s.API, storeID: r.StoreId}
	at, err := owner.at(ctx, a)
	if err != nil {
		return nil, err
	}
	list, _, err := permsets.StoredIn(a.Snap, at.Key)
	if err != nil {
		return nil, err
	}
	if r.StoreId == "" {
		list = visibleSets(ctx, list)
	}
	resp := &pembav1.ReadFollowedResponse{ReadAt: a.Token(), StoreId: r.StoreId}
	if resp.Upstream, err = owner.oldestUpstream(ctx, a, r.UpstreamOf); err != nil {
		return nil, err
	}
	if owner.state != nil && owner.state.Model != nil {
		resp.ModelId = owner.state.Model.ID
	}
	for _, p := range list {
		f := &pembav1.Followed{Permission: &pembav1.FollowedPermission{
			ResourceType: p.ResourceType, Permission: p.Permission, SubjectType: p.SubjectType, Wildcards: p.Wildcards,
		}}
		one := permsets.List{p}.In(at.Namespace)
		if err = one.Check(at.Schema); err == nil {
			f.Resolved, err = one[0].Resolved(at.Schema)
		}
		for i, name := range f.Resolved {
			f.Resolved[i] = owner.reword(name)
		}
		if err != nil {
			f.Fault = owner.reword(err.Error())
		}
		if err := mayRevealSets(ctx, a.Engine.Schema, permsets.List{p}); err != nil && r.StoreId == "" {
			f.Resolved = nil
			f.Fault = err.Error()
		}
		resp.Followed = append(resp.Followed, f)
	}
	return resp, nil
}

// WriteFollowed changes what the cluster follows.
func (s *permissionSetsService) WriteFollowed(ctx context.Context, r *pembav1.WriteFollowedRequest) (*pembav1.WriteFollowedResponse, error) {
	follow, err := toFollowed(r.Follow)
	if err != nil {
		return nil, err
	}
	unfollow, err := toFollowed(r.Unfollow)
	if err != nil {
		return nil, err
	}
	if len(follow)+len(unfollow) == 0 {
		return nil, apiconv.Invalid("the request names no permission to follow or to unfollow")
	}
	a, err := s.NewReadView(ctx, &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	owner := &setsOwner{API: s.API, storeID: r.StoreId}
	at, err := owner.at(ctx, a)
	if err != nil {
		return nil, err
	}
	if err := mayRevealSets(ctx, a.Engine.Schema, follow); err != nil && r.StoreId == "" {
		return nil, err
	}
	stored, version, err := permsets.StoredIn(a.Snap, at.Key)
	if err != nil {
		return nil, err
	}
	if err := checkAdditions(at, stored, follow); err != nil {
		return nil, owner.refuse(err)
	}
	for _, p := range unfollow {
		i := slices.IndexFunc(stored, func(q permsets.Permission) bool { return p.Compare(q) == 0 })
		if i < 0 {
			return nil, status.Errorf(codes.NotFound, "%s is not materialized", p)
		}
		stored = slices.Delete(stored, i, i+1)
	}
	list := append(stored, follow...).Sorted()
	if len(list) > maxFollowed {
		return nil, status.Errorf(codes.FailedPrecondition, "the cluster would materialize %d permissions; at most %d are allowed", len(list), maxFollowed)
	}
	value, err := list.Encode()
	if err != nil {
		return nil, err
	}
	result, err := owner.writeList(ctx, value, version)
	if err != nil {
		return nil, err
	}
	return &pembav1.WriteFollowedResponse{WrittenAt: apiconv.FromToken(result.Token), StoreId: r.StoreId}, nil
}

// checkAdditions returns why permissions cannot be added to a stored list. An entry that
// nobody can have any more may be repeated, as a deployment script does.
func checkAdditions(at *permsets.Store, stored, added permsets.List) error {
	var faults []error
	for _, p := range added {
		err := permsets.List{p}.In(at.Namespace).Check(at.Schema)
		_, listed := slices.BinarySearchFunc(stored, p, permsets.Permission.Compare)
		if !listed || !permsets.IsEmpty(err) {
			faults = append(faults, err)
		}
	}
	return errors.Join(faults...)
}

// toFollowed converts permissions of a request; nil for none.
func toFollowed(all []*pembav1.FollowedPermission) (permsets.List, error) {
	if len(all) > maxFollowed {
		return nil, apiconv.Oversized("the request names %d permissions; at most %d are allowed", len(all), maxFollowed)
	}
	var list permsets.List
	for i, f := range all {
		p, err := permsets.ParsePermission(fmt.Sprintf("%s#%s@%s", f.GetResourceType(), f.GetPermission(), f.GetSubjectType()))
		if err != nil {
			return nil, apiconv.Invalid("permission %d: %w", i, err)
		}
		if strings.HasSuffix(p.Permission, ":") { // the hidden relations of a model
			return nil, apiconv.Invalid("permission %d: the name %.100q must not end with a colon", i, p.Permission)
		}
		p.Wildcards = f.Wildcards
		list = append(list, p)
	}
	return list, nil
}

// check returns why rows of a view cannot be given, nil if they can. The schema must
// have the names in a list that a request brings; of the cluster's, entries that it lacks
// are left out. A permission that nobody can have is served, without rows.
func (o *setsOwner) check(view *permsets.View, own permsets.List) error {
	if len(view.List) == 0 {
		return o.refuse(permsets.ErrNothing)
	}
	if err := own.In(view.Namespace()).Known(view.Schema); err != nil {
		return o.refuse(err)
	}
	return nil
}

// ListRows sends all rows of one revision.
func (s *permissionSetsService) ListRows(r *pembav1.ListRowsRequest, out grpc.ServerStreamingServer[pembav1.ListRowsResponse]) error {
	ctx := out.Context()
	own, err := toFollowed(r.Follow)
	if err != nil {
		return err
	}
	a, cursors, after, err := s.ResumeReadView(ctx, r, s.ConsistencyIn(r.StoreId, r.Consistency), r.OptionalCursor, nil)
	if err != nil {
		return err
	}
	owner := &setsOwner{API: s.API, storeID: r.StoreId, derivedSets: r.DerivedSets}
	view, err := owner.source(ctx).View(a.Snap, own)
	if err != nil {
		return err
	}
	defer view.Close()
	if err := owner.check(view, own); err != nil {
		return err
	}
	from, err := owner.parsePlace(after)
	if after != "" && err != nil {
		return apiconv.ErrMalformedCursor
	}
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	make := func() *pembav1.ListRowsResponse {
		return &pembav1.ListRowsResponse{ReadAt: apiconv.FromToken(view.Token()), Revision: uint64(view.Revision()), Time: timestamppb.New(view.Time), StoreId: r.StoreId}
	}
	resp := make()
	send := func() error {
		if err := owner.recheck(ctx, view); err != nil {
			return err
		}
		return out.Send(resp)
	}
	for rows, err := range view.Rows(ctx, from) {
		if err != nil {
			return err
		}
		if after != "" && rows.Object == from { // sent before
			continue
		}
		resp.Rows = append(resp.Rows, plainRows(view, fromRows(rows.SetRows))...)
		resolved, err := view.Resolved(ctx, rows.Object)
		if err != nil {
			return err
		}
		for _, set := range resolved {
			set.Object.Type = plainType(view, set.Object.Type)
			resp.Resolved = append(resp.Resolved, fromSetRef(set))
		}
		if len(resp.Rows) >= rowsOfMessage {
			resp.AfterResultCursor = cursors.At(plainType(view, rows.Object.String()))
			if err := send(); err != nil {
				return err
			}
			resp = make()
		}
	}
	resp.Complete = true
	return send()
}

// WatchRows sends the rows that each revision changes.
func (s *permissionSetsService) WatchRows(r *pembav1.WatchRowsRequest, out grpc.ServerStreamingServer[pembav1.WatchRowsResponse]) error {
	ctx := out.Context()
	own, err := toFollowed(r.Follow)
	if err != nil {
		return err
	}
	owner := &setsOwner{API: s.API, storeID: r.StoreId, derivedSets: r.DerivedSets}
	f, err := owner.source(ctx).Follow(ctx, own, r.After.GetToken())
	if err != nil {
		return err
	}
	defer f.Close()
	if err := owner.check(f.View(), own); err != nil {
		return err
	}
	if err := out.SendHeader(nil); err != nil { // everything from here on will be sent
		return err
	}
	for {
		step, err := owner.next(ctx, f)
		if err != nil {
			return err
		}
		if step == nil && f.Overdue() { // an idle message would confirm rows that have expired
			continue
		}
		view := f.View()
		if step != nil && step.Rebuild != "" {
			if err := owner.check(view, own); err != nil {
				return err
			}
		}
		for resp := range responses(view, step) {
			resp.StoreId = r.StoreId
			if err := out.Send(resp); err != nil {
				return err
			}
			s.Metrics.WatchSends.Inc()
		}
	}
}

// responses yields the messages for one step; nil says that nothing has happened for a
// while, which is told too, so that the connection does not fall silent.
func responses(view *permsets.View, step *permsets.Step) func(func(*pembav1.WatchRowsResponse) bool) {
	return func(yield func(*pembav1.WatchRowsResponse) bool) {
		var rows []*pembav1.PermissionSetRow
		rebuild := ""
		if step != nil {
			rows = plainRows(view, fromChanges(&step.Changes))
			rebuild = string(step.Rebuild)
		}
		for {
			part := rows[:min(len(rows), rowsOfMessage)]
			rows = rows[len(part):]
			resp := &pembav1.WatchRowsResponse{
				ChangesThrough: apiconv.FromToken(view.Token()), Revision: uint64(view.Revision()), Time: timestamppb.New(view.Time),
				Rows: part, Complete: len(rows) == 0, Rebuild: rebuild,
			}
			if !yield(resp) || resp.Complete {
				return
			}
		}
	}
}

// fromRows converts the rows of one object, in order.
func fromRows(rows engine.SetRows) []*pembav1.PermissionSetRow {
	out := makeRows(len(rows.Members) + len(rows.Links))
	for row, state := range rows.Members {
		out.add(row.Set, engine.SetRef{Object: row.Member}, rowStates[state])
	}
	for row, state := range rows.Links {
		out.add(row.Parent, row.Child, rowStates[state])
	}
	return out.sorted()
}

// fromChanges converts what changed, what is gone first.
func fromChanges(c *engine.SetChanges) []*pembav1.PermissionSetRow {
	state := func(c engine.RowChange) pembav1.RowState {
		if !c.Has {
			return pembav1.RowState_ROW_STATE_GONE
		}
		return rowStates[c.After]
	}
	out := makeRows(c.Len())
	for row, change := range c.Members {
		out.add(row.Set, engine.SetRef{Object: row.Member}, state(change))
	}
	for row, change := range c.Links {
		out.add(row.Parent, row.Child, state(change))
	}
	return out.sorted()
}

var rowStates = [...]pembav1.RowState{
	engine.No: pembav1.RowState_ROW_STATE_NO, engine.Conditional: pembav1.RowState_ROW_STATE_CONDITIONAL, engine.Yes: pembav1.RowState_ROW_STATE_YES,
}

// rowMaker makes rows in a few pieces of memory: a first load has millions.
type rowMaker struct {
	rows    []pembav1.PermissionSetRow
	sets    []v1.SubjectReference
	objects []v1.ObjectReference
	out     []*pembav1.PermissionSetRow
}

func makeRows(n int) *rowMaker {
	return &rowMaker{
		make([]pembav1.PermissionSetRow, n), make([]v1.SubjectReference, 2*n), make([]v1.ObjectReference, 2*n), make([]*pembav1.PermissionSetRow, 0, n),
	}
}

func (m *rowMaker) add(set, subject engine.SetRef, state pembav1.RowState) {
	row := &m.rows[len(m.out)]
	row.Set = m.set(2*len(m.out), &set)
	row.Subject = m.set(2*len(m.out)+1, &subject)
	row.State = state
	m.out = append(m.out, row)
}

func (m *rowMaker) set(i int, s *engine.SetRef) *v1.SubjectReference {
	m.objects[i].ObjectType = s.Object.Type
	m.objects[i].ObjectId = s.Object.ID
	m.sets[i].Object = &m.objects[i]
	m.sets[i].OptionalRelation = s.Relation
	return &m.sets[i]
}

func (m *rowMaker) sorted() []*pembav1.PermissionSetRow {
	slices.SortFunc(m.out, compareRows)
	return m.out
}

func fromSetRef(s engine.SetRef) *v1.SubjectReference {
	return &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: s.Object.Type, ObjectId: s.Object.ID}, OptionalRelation: s.Relation}
}

func compareRows(a, b *pembav1.PermissionSetRow) int {
	if gone := pembav1.RowState_ROW_STATE_GONE; (a.State == gone) != (b.State == gone) {
		if a.State == gone {
			return -1
		}
		return 1
	}
	if c := compareSets(a.Set, b.Set); c != 0 {
		return c
	}
	return compareSets(a.Subject, b.Subject)
}

func compareSets(a, b *v1.SubjectReference) int {
	if c := strings.Compare(a.Object.ObjectType, b.Object.ObjectType); c != 0 {
		return c
	}
	if c := strings.Compare(a.Object.ObjectId, b.Object.ObjectId); c != 0 {
		return c
	}
	return strings.Compare(a.OptionalRelation, b.OptionalRelation)
}
