package bench_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// BenchmarkStoreByName compares finding one of 5,000 stores by id and by name, also if a store is
// created before every hundredth call.
func BenchmarkStoreByName(b *testing.B) {
	client := fga.NewOpenFGAServiceClient(servertest.StartWithDefaultThresholds(b, nil).Conn)
	var stores []*fga.CreateStoreResponse
	for i := range 5000 * *scale {
		created, err := client.CreateStore(b.Context(), &fga.CreateStoreRequest{Name: fmt.Sprint("tenant-", i)})
		if err != nil {
			b.Fatal(err)
		}
		stores = append(stores, created)
	}
	byID := func(random *rand.Rand) (int, error) {
		_, err := client.GetStore(b.Context(), &fga.GetStoreRequest{StoreId: stores[random.IntN(len(stores))].Id})
		return 1, err
	}
	byName := func(random *rand.Rand) (int, error) {
		found, err := client.ListStores(b.Context(), &fga.ListStoresRequest{Name: stores[random.IntN(len(stores))].Name})
		return len(found.GetStores()), err
	}
	growing := func(random *rand.Rand) (int, error) {
		if random.IntN(100) == 0 {
			if _, err := client.CreateStore(b.Context(), &fga.CreateStoreRequest{Name: "another"}); err != nil {
				return 0, err
			}
		}
		return byName(random)
	}
	contest(b, 8, contender{"id", byID}, contender{"name", byName}, contender{"name-growing", growing})
}
