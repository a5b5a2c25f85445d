package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// setRows maps a set and a subject to their state.
type setRows map[[2]string]pembav1.RowState

func (rows setRows) apply(changes []*pembav1.PermissionSetRow) {
	name := func(s *v1.SubjectReference) string {
		return strings.TrimSuffix(s.Object.ObjectType+":"+s.Object.ObjectId+"#"+s.OptionalRelation, "#")
	}
	for _, row := range changes {
		key := [2]string{name(row.Set), name(row.Subject)}
		if rows[key] = row.State; row.State == pembav1.RowState_ROW_STATE_GONE {
			delete(rows, key)
		}
	}
}

func (rows setRows) allow(set, user string) bool {
	member := func(set string) bool {
		return cmp.Or(rows[[2]string{set, user}], rows[[2]string{set, "user:*"}]) == pembav1.RowState_ROW_STATE_YES
	}
	for key, state := range rows {
		if key[0] == set && state == pembav1.RowState_ROW_STATE_YES && member(key[1]) {
			return true
		}
	}
	return member(set)
}

func (n *node) sets() pembav1.PermissionSetsServiceClient {
	return pembav1.NewPermissionSetsServiceClient(n.conn)
}

func (n *node) follow(ctx context.Context, storeID, relation string, wildcards bool) error {
	_, err := n.sets().WriteFollowed(ctx, &pembav1.WriteFollowedRequest{StoreId: storeID, Follow: []*pembav1.FollowedPermission{
		{ResourceType: "node", Permission: relation, SubjectType: "user", Wildcards: wildcards},
	}})
	return err
}

// listRows reads each message in a call of its own, by the cursor of the one before.
func (n *node) listRows(ctx context.Context, storeID string) (rows setRows, last *pembav1.ListRowsResponse, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for rows = (setRows{}); !last.GetComplete(); rows.apply(last.Rows) {
		stream, err := n.sets().ListRows(ctx, &pembav1.ListRowsRequest{StoreId: storeID, OptionalCursor: last.GetAfterResultCursor(), DerivedSets: true})
		if err == nil {
			last, err = stream.Recv()
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return rows, last, nil
}

// TestSetsInWorlds compares watched rows with listed rows, and these and searches with checks,
// while tuples and models change.
func TestSetsInWorlds(t *testing.T) {
	s, granted := &script{node: start(t, server.Config{}), t: t}, 0
	for seed := range *worlds {
		r := rand.New(rand.NewPCG(uint64(seed), 43))
		ctx, cancel := context.WithCancel(t.Context())
		s.run("store")
		relation, text := pick(r, relations...), drawModel(r)
		for s.run("model "+text) != "ok" || status.Code(s.follow(ctx, s.store, relation, true)) == codes.FailedPrecondition {
			text = drawModel(r)
		}
		watched, at, err := s.listRows(ctx, s.store)
		must(t, err)
		watch, err := s.sets().WatchRows(ctx, &pembav1.WatchRowsRequest{StoreId: s.store, After: at.ReadAt, DerivedSets: true})
		must(t, err)
		for _, count := range []int{1, 25, 3, 3, 0, 6} {
			var changes []string
			for range count {
				changes = append(changes, pick(r, "", "", "-")+pick(r, drawTuple(r), drawTuple(r), drawTuple(r), drawTuple(r),
					pick(r, nodes...)+pick(r, "#old@user:jo", "#up@old:1", "#a@old:1#a", "#b@node:1#old")))
			}
			if next := pick(r, drawModel(r), strings.Replace(text, "{\n  x", "{\n  !x", 1)); count > 0 {
				s.load(t, s.store, changes...)
			} else if s.run("model "+next) == "ok" {
				text = next
			}
			listed, now, err := s.listRows(ctx, s.store)
			must(t, err)
			for at.Revision < now.Revision {
				m, err := watch.Recv()
				must(t, err)
				if watched.apply(m.Rows); m.Rebuild != "" {
					watched = maps.Clone(listed)
				}
				at.Revision = m.Revision
			}
			if !maps.Equal(watched, listed) {
				t.Fatalf("seed %d, after %v: watched %v, listed %v\n%s\n%s", seed, changes, watched, listed, text, s.run("read"))
			}
			for _, object := range nodes {
				set, found := object+"#"+relation, s.searchUsers(t, s.store, object, relation)
				for _, user := range []string{"user:jo", "user:$", "user:other"} {
					want := s.run("check "+set+"@"+user) == "true"
					if want {
						granted++
					}
					if listed.allow(set, user) != want || found.allow(set, user) != want {
						t.Fatalf("seed %d: %s@%s is %t; rows %v, search %v\n%s\n%s", seed, set, user, want, listed, found, text, s.run("read"))
					}
				}
			}
		}
		cancel()
	}
	if granted == 0 {
		t.Error("the worlds grant nothing")
	}
}

func (n *node) searchUsers(t *testing.T, storeID, object, relation string) setRows {
	stream, err := pembav1.NewStoreQueryServiceClient(n.conn).Search(t.Context(), &pembav1.SearchRequest{StoreId: storeID, Query: &pembav1.StoreQuery{
		ObjectType: "node", ObjectId: strings.TrimPrefix(object, "node:"), Relation: relation, UserType: "user",
	}})
	must(t, err)
	for rows, set := (setRows{}), object+"#"+relation; ; {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return rows
		}
		must(t, err)
		rows[[2]string{set, "user:" + m.Id}] = pembav1.RowState_ROW_STATE_YES
		for _, id := range m.ExcludedIds {
			rows[[2]string{set, "user:" + id}] = pembav1.RowState_ROW_STATE_NO
		}
	}
}

const publicNodes = "type user\ntype node\n relations\n  define a: [user, user:*]"

func TestSetsOfOneStore(t *testing.T) {
	n, ctx := start(t, server.Config{}), t.Context()
	tuples := make([]string, 1100)
	for i := range tuples {
		tuples[i] = fmt.Sprintf("node:é.%d#a@user:jo", i)
	}
	own, other := n.newStore(t, publicNodes, tuples...), n.newStore(t, publicNodes, "node:x#a@user:al")
	for relation, want := range map[string]string{"a": "because node#a allows user:*", "a:": "colon", "nope": "not found under definition `node`"} {
		if err := n.follow(ctx, own, relation, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("following %s: %v", relation, err)
		}
	}
	must(t, n.follow(ctx, own, "a", true))
	if rows, last, err := n.listRows(ctx, own); err != nil || len(rows) != len(tuples) || last.StoreId != own {
		t.Errorf("%d rows of store %q: %v", len(rows), last.GetStoreId(), err)
	}
	for _, id := range []string{"", other} {
		if _, _, err := n.listRows(ctx, id); status.Code(err) != codes.FailedPrecondition {
			t.Errorf("%q follows nothing, but: %v", id, err)
		}
	}
}

func TestSetsFailClosed(t *testing.T) {
	n, ctx := start(t, server.Config{}), t.Context()
	for _, how := range []string{"suspended", "stale", "not found"} {
		id := n.newStore(t, publicNodes, "node:1#a@user:jo")
		must(t, n.follow(ctx, id, "a", true))
		watch, err := n.sets().WatchRows(ctx, &pembav1.WatchRowsRequest{StoreId: id})
		must(t, err)
		_, err = watch.Header()
		must(t, err)
		switch how {
		case "suspended":
			_, err = n.ImportChanges(ctx, &pembav1.ImportChangesRequest{StoreId: id, State: &pembav1.ImportState{Suspended: "copying"}})
		case "stale":
			_, err = n.ImportChanges(ctx, &pembav1.ImportChangesRequest{StoreId: id, State: &pembav1.ImportState{StaleAt: timestamppb.New(time.Now().Add(200 * time.Millisecond))}})
		default:
			_, err = n.DeleteStore(ctx, &fga.DeleteStoreRequest{StoreId: id})
		}
		for must(t, err); err == nil; {
			_, err = watch.Recv()
		}
		if _, _, listed := n.listRows(ctx, id); !strings.Contains(err.Error(), how) || !strings.Contains(fmt.Sprint(listed), how) {
			t.Errorf("%s: the watch says %v, the list %v", how, err, listed)
		}
	}
}
