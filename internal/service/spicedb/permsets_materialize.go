package spicedb

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/schema"
)

// materializeService is WatchPermissionSetsService of authzed.api.materialize.v0, of what
// the cluster follows. It sends certain rows alone: the API has no states. A wildcard is
// sent while it has no exceptions, which the API cannot say either.
type materializeService struct {
	materialize.UnimplementedWatchPermissionSetsServiceServer
	*API
}

// owner always allows derived sets: clients of this API join sets by name, whatever the name is.
func (s *materializeService) owner() *setsOwner {
	return &setsOwner{API: s.API, derivedSets: true}
}

// permissionSets returns where the rows of permission sets come from.
func (s *API) permissionSets() *permsets.Source {
	return &permsets.Source{
		Replica: s.Replica, Now: s.Now, Limits: s.Limits.Engine, Pause: backend.Pause, Log: s.Log,
		Pace:       min(20*time.Millisecond, s.Limits.Heartbeat/10),
		Unanswered: func(n int) { s.Metrics.UnansweredSets.Add(float64(n)) },
		Work:       func(ctx context.Context) (func(), error) { return s.Work(ctx, backend.LongWork) },
	}
}

// requireList fails if nothing is followed. No schema makes it fail: a client that gets an
// error keeps its old rows, including those that were revoked.
func requireList(v *permsets.View) error {
	if len(v.List) == 0 {
		return status.Error(codes.FailedPrecondition, permsets.ErrNothing.Error())
	}
	return nil
}

// unconfirmedWildcards returns the entries that have gained a wildcard since they were added
// without Wildcards.
func unconfirmedWildcards(list permsets.List, s *schema.Schema) permsets.List {
	return slices.DeleteFunc(slices.Clone(list), func(p permsets.Permission) bool {
		_, unconfirmed := errors.AsType[*permsets.WildcardError](permsets.List{p}.Check(s))
		return !unconfirmed
	})
}

// withheldWildcards are the subject types whose member * is not sent, because no entry confirms
// that clients handle it. Omitting a row only denies. The types change only with a rebuild.
type withheldWildcards map[string]bool

func withheldIn(v *permsets.View) withheldWildcards {
	types := withheldWildcards{}
	for _, p := range unconfirmedWildcards(v.List, v.Schema) {
		types[p.SubjectType] = true
	}
	for _, p := range v.List {
		if p.Wildcards {
			delete(types, p.SubjectType)
		}
	}
	return types
}

func (types withheldWildcards) has(member engine.Object) bool {
	return member.ID == engine.Wildcard && types[member.Type]
}

// remove returns the changes that may be sent.
func (types withheldWildcards) remove(changes []*materialize.PermissionSetChange) []*materialize.PermissionSetChange {
	return slices.DeleteFunc(changes, func(c *materialize.PermissionSetChange) bool {
		member := c.GetChildMember()
		return types.has(engine.Object{Type: member.GetObjectType(), ID: member.GetObjectId()})
	})
}

// maxSetRows bounds how many rows one call lists.
const maxSetRows = 100_000

// LookupPermissionSets lists rows of one revision. Callers call again with the cursor of
// the last row, until nothing comes.
func (s *materializeService) LookupPermissionSets(r *materialize.LookupPermissionSetsRequest, out grpc.ServerStreamingServer[materialize.LookupPermissionSetsResponse]) error {
	cursor := r.OptionalStartingAfterCursor
	limit := r.Limit
	if cursor != nil {
		if limit != 0 && limit != cursor.Limit {
			return apiconv.Invalid("the cursor was issued with the limit %d, not %d", cursor.Limit, limit)
		}
		limit = cursor.Limit
	}
	if limit == 0 || limit > maxSetRows {
		return apiconv.Invalid("the limit is %d; it must be from 1 to %d rows per request", limit, maxSetRows)
	}
	if cursor.GetCompletedMembers() {
		return nil
	}
	view, err := s.listedAt(out.Context(), r)
	if err != nil {
		return err
	}
	defer view.Close()
	done, err := s.Work(out.Context(), backend.LongWork)
	if err != nil {
		return err
	}
	defer done()
	return (&setLister{view: view, limit: limit, out: out}).list(cursor)
}

// listedAt returns the revision that a listing is of: the cursor's, the one that is
// named, or the newest.
func (s *materializeService) listedAt(ctx context.Context, r *materialize.LookupPermissionSetsRequest) (*permsets.View, error) {
	token := r.OptionalAtRevision
	if r.OptionalStartingAfterCursor != nil {
		token = r.OptionalStartingAfterCursor.Token
	}
	c := replica.Consistency{Mode: replica.Acknowledged}
	if token != nil {
		c = replica.Consistency{Mode: replica.AtExactSnapshot, Token: token.Token}
	}
	snap, err := s.Replica.AnyClock().Snapshot(ctx, c)
	err = s.notReached(token, err)
	if permsets.IsGone(err) { // callers begin anew then, without cursor and revision
		return nil, status.Errorf(codes.Aborted, "reload the permission sets, without a cursor or revision: %v", err)
	}
	if err != nil {
		return nil, err
	}
	view, err := s.owner().source(ctx).View(snap, nil)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(requireList(view), s.CheckSetsCurrent(ctx, "", view.Schema, relationsOf(view.Schema, view.List))); err != nil {
		view.Close()
		return nil, err
	}
	return view, nil
}

// notReached gives an error the code by which clients of this API come back later, if it
// says that this node does not have a revision yet.
func (s *API) notReached(token *v1.ZedToken, err error) error {
	if _, later := errors.AsType[*replica.UnavailableError](err); later && token != nil {
		if rev, bad := s.Replica.ParseToken(token.Token); bad == nil && rev > s.Replica.Head() {
			return status.Errorf(codes.FailedPrecondition, "%v; try again in a second", err)
		}
	}
	return err
}

func memberChange(row engine.MemberRow, added bool, token *v1.ZedToken) *materialize.PermissionSetChange {
	return &materialize.PermissionSetChange{
		AtRevision: token, Operation: setOperation(added), ParentSet: fromSet(row.Set),
		Child: &materialize.PermissionSetChange_ChildMember{
			ChildMember: &materialize.MemberReference{ObjectType: row.Member.Type, ObjectId: row.Member.ID},
		},
	}
}

func linkChange(row engine.LinkRow, added bool, token *v1.ZedToken) *materialize.PermissionSetChange {
	return &materialize.PermissionSetChange{
		AtRevision: token, Operation: setOperation(added), ParentSet: fromSet(row.Parent),
		Child: &materialize.PermissionSetChange_ChildSet{ChildSet: fromSet(row.Child)},
	}
}

func setOperation(added bool) materialize.PermissionSetChange_SetOperation {
	if added {
		return materialize.PermissionSetChange_SET_OPERATION_ADDED
	}
	return materialize.PermissionSetChange_SET_OPERATION_REMOVED
}

func fromSet(s engine.SetRef) *materialize.SetReference {
	return &materialize.SetReference{ObjectType: s.Object.Type, ObjectId: s.Object.ID, PermissionOrRelation: s.Relation}
}

// compareSetChanges puts removals first, then orders by the sets.
func compareSetChanges(a, b *materialize.PermissionSetChange) int {
	if a.Operation != b.Operation {
		return int(b.Operation) - int(a.Operation)
	}
	return slices.Compare(namesOf(a), namesOf(b))
}

func namesOf(c *materialize.PermissionSetChange) []string {
	p := c.ParentSet
	s := c.GetChildSet()
	m := c.GetChildMember()
	return []string{
		p.ObjectType, p.ObjectId, p.PermissionOrRelation,
		s.GetObjectType(), s.GetObjectId(), s.GetPermissionOrRelation(), m.GetObjectType(), m.GetObjectId(),
	}
}

// WatchPermissionSets sends what each revision changes, and says when all rows have to be
// listed again.
func (s *materializeService) WatchPermissionSets(r *materialize.WatchPermissionSetsRequest, out grpc.ServerStreamingServer[materialize.WatchPermissionSetsResponse]) error {
	ctx := out.Context()
	owner := s.owner()
	f, err := owner.source(ctx).Follow(ctx, nil, r.OptionalStartingAfter.GetToken())
	if err != nil {
		return s.notReached(r.OptionalStartingAfter, err)
	}
	defer f.Close()
	if err := requireList(f.View()); err != nil {
		return err
	}
	if err := out.SendHeader(nil); err != nil { // everything from here on will be sent
		return err
	}
	w := &setWatcher{API: s.API, out: out, withheld: withheldIn(f.View())}
	for {
		step, err := owner.next(ctx, f)
		if err == nil {
			err = w.send(ctx, f.View(), step)
		}
		if err != nil {
			return err
		}
	}
}

// setWatcher sends the steps of one watch.
type setWatcher struct {
	*API
	out      grpc.ServerStreamingServer[materialize.WatchPermissionSetsResponse]
	complete completions
	withheld withheldWildcards
}

// completions are the revisions that a watch has said to be complete. Those that change
// nothing are told once in a while only.
type completions struct {
	told time.Time
	owed bool // the newest one was not told
}

// due reports whether a revision has to be told now, after so many changes. No step says
// that nothing has happened for a while.
func (c *completions) due(step *permsets.Step, changes int, pause time.Duration) bool {
	switch {
	case step == nil && !c.owed:
		return false
	case step != nil && changes == 0 && time.Since(c.told) < pause:
		c.owed = true
		return false
	}
	c.told = time.Now()
	c.owed = false
	return true
}

// send sends a step; nil says that nothing has happened for a while.
func (w *setWatcher) send(ctx context.Context, view *permsets.View, step *permsets.Step) error {
	token := apiconv.FromToken(view.Token())
	var changes []*materialize.PermissionSetChange
	if step != nil {
		if step.Rebuild != "" {
			return w.rebuild(step, view, token)
		}
		var err error
		if changes, err = certainChanges(ctx, step, token); err != nil {
			return err
		}
		changes = w.withheld.remove(changes)
	}
	for _, c := range changes {
		if err := w.event(&materialize.WatchPermissionSetsResponse{Response: &materialize.WatchPermissionSetsResponse_Change{Change: c}}); err != nil {
			return err
		}
	}
	if !w.complete.due(step, len(changes), w.Limits.Heartbeat) {
		return nil
	}
	return w.event(&materialize.WatchPermissionSetsResponse{Response: &materialize.WatchPermissionSetsResponse_CompletedRevision{CompletedRevision: token}})
}

func (w *setWatcher) event(resp *materialize.WatchPermissionSetsResponse) error {
	err := w.out.Send(resp)
	if err == nil {
		w.Metrics.WatchSends.Inc()
	}
	return err
}

// rebuild says that all rows have to be listed again, as of the revision that the watch
// goes on from: for those who do so and read on, and for those who open a new watch.
func (w *setWatcher) rebuild(step *permsets.Step, view *permsets.View, token *v1.ZedToken) error {
	w.complete.owed = false
	w.withheld = withheldIn(view)
	if len(step.Affected) > 0 {
		breaking := &materialize.BreakingSchemaChange{ChangeAt: token}
		for _, p := range step.Affected {
			breaking.AffectedPermissions = append(breaking.AffectedPermissions, &materialize.WatchedPermission{
				ResourceType: p.ResourceType, Permission: p.Permission, SubjectType: p.SubjectType,
			})
		}
		if err := w.event(&materialize.WatchPermissionSetsResponse{Response: &materialize.WatchPermissionSetsResponse_BreakingSchemaChange{BreakingSchemaChange: breaking}}); err != nil {
			return err
		}
	}
	if err := requireList(view); err != nil {
		return err
	}
	return w.event(&materialize.WatchPermissionSetsResponse{Response: &materialize.WatchPermissionSetsResponse_LookupPermissionSetsRequired{
		LookupPermissionSetsRequired: &materialize.LookupPermissionSetsRequired{RequiredLookupAt: token},
	}})
}

// certainChanges returns which certain rows came and went, removals first.
func certainChanges(ctx context.Context, step *permsets.Step, token *v1.ZedToken) ([]*materialize.PermissionSetChange, error) {
	var out []*materialize.PermissionSetChange
	excepted := map[engine.SetRef]bool{} // sets whose wildcards may have other exceptions
	for row, c := range step.Changes.Members {
		had := c.Had && c.Before == engine.Yes
		has := c.Has && c.After == engine.Yes
		switch {
		case row.Member.ID == engine.Wildcard, c.Had && !had, c.Has && !has:
			excepted[row.Set] = true
		}
		if had != has && row.Member.ID != engine.Wildcard {
			out = append(out, memberChange(row, has, token))
		}
	}
	for set := range excepted {
		before, err := step.Before.Everybody(ctx, set)
		if err != nil {
			return nil, err
		}
		after, err := step.After.Everybody(ctx, set)
		if err != nil {
			return nil, err
		}
		for _, t := range slices.Concat(before, after) {
			if has := slices.Contains(after, t); has != slices.Contains(before, t) {
				out = append(out, memberChange(engine.MemberRow{Set: set, Member: engine.Object{Type: t, ID: engine.Wildcard}}, has, token))
			}
		}
	}
	for row, c := range step.Changes.Links {
		if had, has := c.Had && c.Before == engine.Yes, c.Has && c.After == engine.Yes; had != has {
			out = append(out, linkChange(row, has, token))
		}
	}
	slices.SortFunc(out, compareSetChanges)
	return out, nil
}

// DownloadPermissionSets is not served: there is no other place that files could come
// from.
func (s *materializeService) DownloadPermissionSets(context.Context, *materialize.DownloadPermissionSetsRequest) (*materialize.DownloadPermissionSetsResponse, error) {
	return nil, status.Error(codes.Unimplemented, "permission sets cannot be downloaded as files; use LookupPermissionSets")
}
