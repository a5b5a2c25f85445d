package server_test

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/replica/peer"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/clienttest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// laggingCluster returns a leader, a follower, and the link over which the follower receives the log.
func laggingCluster(t *testing.T) (leader, follower *servertest.Harness, link *clienttest.Link) {
	addresses := testenv.FreeAddresses(t, 3)
	var links []*clienttest.Link
	var join []string
	for _, address := range addresses {
		l := clienttest.NewLink(t, func(context.Context) (net.Conn, error) { return net.Dial("tcp", address) })
		links = append(links, l)
		join = append(join, l.Address)
	}
	started := 0
	all := servertest.StartCluster(t, 3, nil, func(c *replica.Config) {
		err := c.Network.Close()
		if err == nil {
			c.Network, err = peer.Listen(t.Context(), peer.Config{
				Listen: addresses[started], Advertise: join[started], Logger: slog.New(slog.DiscardHandler),
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		c.Join = join
		c.MaxTokenWait = time.Minute
		started++
	})
	var i int
	testenv.Eventually(t, "a member leads", func() bool {
		i = slices.IndexFunc(all, func(h *servertest.Harness) bool { return h.Replica.Leading() })
		return i >= 0
	})
	return all[i], all[(i+1)%3], links[(i+1)%3]
}

// lagCases each get a cursor from one member, and then use it on the member that next returns.
var lagCases = map[string]func(ctx context.Context, first *servertest.Harness, next func() *servertest.Harness) error{
	"relationships": func(ctx context.Context, first *servertest.Harness, next func() *servertest.Harness) error {
		r := &v1.ReadRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "doc"}, OptionalLimit: 1}
		page, err := firstResponse(first.Permissions.ReadRelationships(ctx, r))
		if err == nil {
			r.OptionalCursor = page.AfterResultCursor
			_, err = firstResponse(next().Permissions.ReadRelationships(ctx, r))
		}
		return err
	},
	"export": func(ctx context.Context, first *servertest.Harness, next func() *servertest.Harness) error {
		r := &v1.ExportBulkRelationshipsRequest{OptionalLimit: 1}
		page, err := firstResponse(first.Permissions.ExportBulkRelationships(ctx, r))
		if err == nil {
			r.OptionalCursor = page.AfterResultCursor
			_, err = firstResponse(next().Permissions.ExportBulkRelationships(ctx, r))
		}
		return err
	},
	"watch of a new type": func(ctx context.Context, first *servertest.Harness, next func() *servertest.Harness) error {
		r := servertest.WatchEverything(first.WriteSchema(clienttest.Schema + "\ndefinition added {}"))
		r.OptionalRelationshipFilters = []*v1.RelationshipFilter{{ResourceType: "added"}}
		_, err := firstResponse(v1.NewWatchServiceClient(next().Conn).Watch(ctx, r))
		return err
	},
	"revision number": func(ctx context.Context, first *servertest.Harness, next func() *servertest.Harness) error {
		of := &pembav1.ResolveRevisionRequest_Revision{Revision: uint64(first.Replica.Head())}
		_, err := pembav1.NewRevisionServiceClient(next().Conn).ResolveRevision(ctx, &pembav1.ResolveRevisionRequest{Of: of})
		return err
	},
	"stores": func(ctx context.Context, first *servertest.Harness, next func() *servertest.Harness) error {
		stores := fga.NewOpenFGAServiceClient(first.Conn)
		for range 2 {
			if _, err := stores.CreateStore(ctx, &fga.CreateStoreRequest{Name: "store"}); err != nil {
				return err
			}
		}
		r := &fga.ListStoresRequest{PageSize: wrapperspb.Int32(1)}
		page, err := stores.ListStores(ctx, r)
		if err == nil {
			r.ContinuationToken = page.ContinuationToken
			page, err = fga.NewOpenFGAServiceClient(next().Conn).ListStores(ctx, r)
		}
		if err == nil && len(page.Stores) == 0 {
			return status.Error(codes.NotFound, "the second page is empty")
		}
		return err
	},
}

func firstResponse[T any](stream interface{ Recv() (*T, error) }, err error) (*T, error) {
	if err != nil {
		return nil, err
	}
	return stream.Recv()
}

func TestCursorsOnLaggingMember(t *testing.T) {
	t.Parallel()
	leader, follower, link := laggingCluster(t)
	leader.WriteSchema(clienttest.Schema)
	for name, run := range lagCases {
		follower.HasLeader()
		link.Paused.Store(true)
		leader.Write("doc:a#viewer@user:ana", "doc:b#viewer@user:ana")
		err := run(t.Context(), leader, func() *servertest.Harness {
			time.AfterFunc(100*time.Millisecond, func() { link.Paused.Store(false) })
			return follower
		})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCursorWaitIsBounded(t *testing.T) {
	t.Parallel()
	h := servertest.StartCluster(t, 1, nil, func(c *replica.Config) { c.MaxTokenWait = time.Second })[0]
	for token, want := range map[string]codes.Code{
		h.Replica.Token(h.Replica.Head() + 1000): codes.Unavailable,
		servertest.Start(t, nil).Head():          codes.FailedPrecondition,
	} {
		r := &pembav1.ListDocumentsRequest{}
		r.OptionalCursor = apiconv.NewCursors(r, h.Clock.Now(), token).At("a")
		if _, err := pembav1.NewDocumentServiceClient(h.Conn).ListDocuments(t.Context(), r); status.Code(err) != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
