package synccmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/backend/permsets"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// listKeeper is a target that knows of which permissions it holds rows.
type listKeeper interface {
	StoredFollow(ctx context.Context) (string, error)
}

// checkSelection refuses a permission without rows that --follow selects for the first time,
// because a typing error must not replace working tables. What the target, the cluster's list or
// this process has accepted before is never refused: its revocations would stop.
func (s *syncer) checkSelection(ctx context.Context) error {
	if s.selected || len(s.flags.follow) == 0 || s.requestsAll() {
		s.selected = true
		return nil
	}
	stored, err := s.storedSelection(ctx)
	if err != nil {
		return err
	}
	for _, f := range s.wanted {
		_, _, err := cli.ResolveFollowed(s.schema, f)
		switch refusal := permsets.FollowRefusal(s.schema, err); {
		case refusal == nil, slices.Contains(stored, cli.FollowedName(f)):
		case permsets.IsEmpty(refusal):
			return cmp.Or(s.serverRefusal(ctx, f), cli.Refusedf("%w; correct or remove --follow %s", refusal, cli.FollowedName(f)))
		default:
			return cmp.Or(s.noSchema, refusal)
		}
	}
	s.selected = true
	return nil
}

// storedSelection returns the permissions of this store or schema that the target holds.
func (s *syncer) storedSelection(ctx context.Context) ([]string, error) {
	t, ok := s.target.(listKeeper)
	if !ok {
		return nil, nil
	}
	stored, err := t.StoredFollow(ctx)
	if _, other := setrows.OtherOwner(stored, s.followed.Follow); err != nil || other {
		return nil, err
	}
	return setrows.Permissions(stored), nil
}

// serverRefusal returns why the server does not list a permission's rows, or nil. In the schema
// that a scoped key reads, a permission also looks empty if it depends on hidden types.
func (s *syncer) serverRefusal(ctx context.Context, f *pembav1.FollowedPermission) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request := &pembav1.ListRowsRequest{Consistency: cli.ConsistencyAt(s.head.Token), Follow: []*pembav1.FollowedPermission{f}, StoreId: s.cl.store}
	return resumable[pembav1.ListRowsResponse]{
		monitor: &s.listMonitor,
		open: func(ctx context.Context) (pembav1.PermissionSetsService_ListRowsClient, error) {
			return s.cl.Sets.ListRows(ctx, request)
		},
		receive: func(*pembav1.ListRowsResponse) bool { return false },
		lost:    s.noteReconnection,
	}.run(ctx)
}

// notePermissionsWithoutRows tells the operator which permissions grant nothing.
func (s *syncer) notePermissionsWithoutRows() {
	if missing := s.followed.Missing; len(missing) > 0 {
		s.app.Note("warning: the schema lacks %s, which grants nothing until it is defined again or no longer followed", strings.Join(missing, ", "))
	}
	if len(s.empty) > 0 {
		s.app.Note("the schema gives nobody %s, so it has no rows", strings.Join(s.empty, ", "))
	}
}
