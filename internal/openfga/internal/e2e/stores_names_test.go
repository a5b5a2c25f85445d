package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// compareByName requires the pages of a search to be those of the filtered list of all stores.
func compareByName(ctx context.Context, t *testing.T, client fga.OpenFGAServiceClient, name string, size int) {
	t.Helper()
	all, err := client.ListStores(ctx, &fga.ListStoresRequest{PageSize: wrapperspb.Int32(100)})
	must(t, err)
	rest := slices.DeleteFunc(all.Stores, func(s *fga.Store) bool { return s.Name != name })
	request := &fga.ListStoresRequest{Name: name, PageSize: wrapperspb.Int32(int32(size))}
	for more := true; more; more = len(rest) > 0 {
		page, err := client.ListStores(ctx, request)
		must(t, err)
		want := rest[:min(size, len(rest))]
		rest = rest[len(want):]
		equal := slices.EqualFunc(page.Stores, want, func(a, b *fga.Store) bool { return proto.Equal(a, b) })
		if !equal || (page.ContinuationToken != "") != (len(rest) > 0) {
			t.Fatalf("%s: got %v, want %v and %d more", name, page, want, len(rest))
		}
		request.ContinuationToken = page.ContinuationToken
	}
}

func TestStoresByNameOnEveryMember(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	members := servertest.StartCluster(t, 3, nil)
	var ids []string
	for i := range 12 {
		ids = append(ids, fmt.Sprintf("%026d", i))
	}
	keys, auth := servertest.TeamKeys(t, "stores="+strings.Join(ids[7:], ","))
	scoped := fga.NewOpenFGAServiceClient(servertest.SecondServer(t, members[0].Replica, auth))
	anyName := func() string { return fmt.Sprint("name", random.IntN(3)) }
	for range 60 {
		conn := members[random.IntN(len(members))].Conn
		client := fga.NewOpenFGAServiceClient(conn)
		id := ids[random.IntN(len(ids))]
		_, err := pembav1.NewStoreServiceClient(conn).ImportStore(t.Context(), &pembav1.ImportStoreRequest{StoreId: id, Name: anyName()})
		must(t, err)
		switch random.IntN(4) {
		case 0:
			_, err = client.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: anyName()})
		case 1:
			_, err = client.UpdateStore(t.Context(), &fga.UpdateStoreRequest{StoreId: id, Name: anyName()})
		case 2:
			_, err = client.DeleteStore(t.Context(), &fga.DeleteStoreRequest{StoreId: id})
		}
		must(t, err)
		compareByName(t.Context(), t, fga.NewOpenFGAServiceClient(members[random.IntN(len(members))].Conn), anyName(), 1+random.IntN(4))
		compareByName(keys[0], t, scoped, anyName(), 1)
	}
}

func TestStoresByNameSeeOwnWrites(t *testing.T) {
	client := fga.NewOpenFGAServiceClient(servertest.Start(t, nil).Conn)
	var callers sync.WaitGroup
	for caller := range 6 {
		callers.Go(func() {
			for i := range 20 {
				name := fmt.Sprint("tenant-", caller, "-", i)
				created, err := client.CreateStore(t.Context(), &fga.CreateStoreRequest{Name: name})
				if err != nil {
					t.Error(err)
					return
				}
				found, err := client.ListStores(t.Context(), &fga.ListStoresRequest{Name: name})
				if err != nil || len(found.Stores) != 1 || found.Stores[0].Id != created.Id {
					t.Errorf("%s: found %v, error %v", name, found, err)
				}
			}
		})
	}
	callers.Wait()
}
