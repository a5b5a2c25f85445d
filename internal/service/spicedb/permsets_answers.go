package spicedb

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	materialize "github.com/authzed/authzed-go/proto/authzed/api/materialize/v0"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/permsets"
)

// answersService is WatchPermissionsService of authzed.api.materialize.v0, which is
// deprecated there: one message for each person and object, where the rows of
// WatchPermissionSets say the same in a few.
type answersService struct {
	materialize.UnimplementedWatchPermissionsServiceServer
	*API
}

// WatchPermissions sends the answers that each revision changes.
func (s *answersService) WatchPermissions(r *materialize.WatchPermissionsRequest, out grpc.ServerStreamingServer[materialize.WatchPermissionsResponse]) error {
	ctx := out.Context()
	list, err := s.watched(ctx, r.Permissions)
	if err != nil {
		return err
	}
	owner := &setsOwner{API: s.API}
	source := owner.source(ctx)
	source.AnswersOnly = true
	f, err := source.Follow(ctx, list, r.OptionalStartingAfter.GetToken())
	if err != nil {
		return s.notReached(r.OptionalStartingAfter, err)
	}
	defer f.Close()
	if err := out.SendHeader(nil); err != nil { // everything from here on will be sent
		return err
	}
	var complete completions
	for {
		step, err := owner.next(ctx, f)
		if err != nil {
			return err
		}
		changes, err := s.answers(ctx, list, step)
		if err != nil {
			return err
		}
		token := apiconv.FromToken(f.View().Token())
		for _, c := range changes {
			c.Revision = token
			if err := out.Send(&materialize.WatchPermissionsResponse{Response: &materialize.WatchPermissionsResponse_Change{Change: c}}); err != nil {
				return err
			}
			s.Metrics.WatchSends.Inc()
		}
		if complete.due(step, len(changes), s.Limits.Heartbeat) {
			if err := out.Send(&materialize.WatchPermissionsResponse{Response: &materialize.WatchPermissionsResponse_CompletedRevision{CompletedRevision: token}}); err != nil {
				return err
			}
			s.Metrics.WatchSends.Inc()
		}
	}
}

// watched returns the permissions of a request, which the cluster has to follow. One that
// can hold everybody has to be followed with wildcards.
func (s *answersService) watched(ctx context.Context, all []*materialize.WatchedPermission) (permsets.List, error) {
	a, err := s.NewReadView(ctx, apiconv.Acknowledged, nil)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	followed, err := permsets.Listed(a.Snap)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 || len(all) > maxFollowed {
		return nil, apiconv.Invalid("the request names %d permissions to watch; 1 to %d are allowed", len(all), maxFollowed)
	}
	list := make(permsets.List, len(all))
	for i, w := range all {
		p := permsets.Permission{ResourceType: w.GetResourceType(), Permission: w.GetPermission(), SubjectType: w.GetSubjectType()}
		if w.GetOptionalSubjectRelation() != "" {
			return nil, apiconv.Invalid("permission %d: subjects with a relation cannot be watched; specify only the type", i)
		}
		at, ok := slices.BinarySearchFunc(followed, p, permsets.Permission.Compare)
		if !ok {
			return nil, status.Errorf(codes.FailedPrecondition, "%s is not materialized; run `pemba sets follow %[1]s`", p)
		}
		list[i] = followed[at]
	}
	if err := mayRevealSets(ctx, a.Engine.Schema, list); err != nil {
		return nil, err
	}
	if err := unconfirmedWildcards(list, a.Engine.Schema).Check(a.Engine.Schema); err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return list.Sorted(), nil
}

// answers returns what a step has changed, in order, which puts "*" before its exceptions.
// The API cannot say that everything has to be read again, so the watch ends there.
func (s *answersService) answers(ctx context.Context, list permsets.List, step *permsets.Step) ([]*materialize.PermissionChange, error) {
	if step == nil {
		return nil, nil
	}
	if step.Rebuild != "" && step.Rebuild != permsets.TooMuch {
		return nil, repeatLookups(step)
	}
	done, err := s.Work(ctx, backend.LongWork)
	if err != nil {
		return nil, err
	}
	defer done()
	answers, err := step.Answers(ctx)
	if limit, ok := errors.AsType[*engine.LimitError](err); ok {
		if step.Rebuild != "" {
			return nil, repeatLookups(step)
		}
		return nil, status.Errorf(codes.ResourceExhausted, "one change affects more than %d %s; WatchPermissionSets reports it in fewer rows", limit.Limit, limit.What)
	}
	if err != nil {
		return nil, err
	}
	var out []*materialize.PermissionChange
	for _, row := range slices.SortedFunc(maps.Keys(answers), compareMembers) {
		p := permsets.Permission{ResourceType: row.Set.Object.Type, Permission: row.Set.Relation, SubjectType: row.Member.Type}
		if _, ok := slices.BinarySearchFunc(list, p, permsets.Permission.Compare); ok {
			out = append(out, &materialize.PermissionChange{
				Resource: fromSetRef(engine.SetRef{Object: row.Set.Object}).Object, Permission: row.Set.Relation,
				Subject: fromSetRef(engine.SetRef{Object: row.Member}), Permissionship: permissionships[answers[row]],
			})
		}
	}
	return out, nil
}

func repeatLookups(step *permsets.Step) error {
	return status.Errorf(codes.FailedPrecondition, "%s: repeat all lookups and watch without a token; WatchPermissionSets reports the revision to start from", step.Rebuild)
}

var permissionships = [...]materialize.PermissionChange_Permissionship{
	engine.No:          materialize.PermissionChange_PERMISSIONSHIP_NO_PERMISSION,
	engine.Conditional: materialize.PermissionChange_PERMISSIONSHIP_CONDITIONAL_PERMISSION,
	engine.Yes:         materialize.PermissionChange_PERMISSIONSHIP_HAS_PERMISSION,
}

func compareMembers(a, b engine.MemberRow) int {
	return cmp.Or(cmp.Compare(a.Set.String(), b.Set.String()), cmp.Compare(a.Member.String(), b.Member.String()))
}
