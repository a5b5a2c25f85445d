package openfga

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// TestStoreNamesEqualScan searches in old and new snapshots in any order, as concurrent calls do.
func TestStoreNamesEqualScan(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := store.OpenAt(store.Config{InMemory: true, CacheBytes: 16 << 20}, func() ([]byte, error) { return nil, nil })
	must(err)
	t.Cleanup(func() { must(db.Close()) })
	anyID := func() string { return fmt.Sprintf("%026d", random.IntN(20)) }
	anyName := func() string { return fmt.Sprint("name", random.IntN(3)) }
	var index storeNames
	var snapshots []*store.Snapshot
	for rev := store.Revision(1); rev <= 300; rev++ {
		update := store.DocumentUpdate{Key: StoresPrefix + anyID(), Class: store.ClassOpen, Value: fmt.Appendf(nil, `{"name":%q}`, anyName())}
		switch random.IntN(8) {
		case 0, 1:
			update.Value = nil
		case 2:
			update.Key += "/of-a-user"
		}
		_, err := db.Apply(rev, &store.Transaction{Documents: []store.DocumentUpdate{update, {Key: "other", Class: store.ClassOpen, Value: []byte("1")}}})
		must(err)
		newest, err := db.Snapshot(0)
		must(err)
		t.Cleanup(newest.Close)
		snapshots = append(snapshots, newest)
		for range random.IntN(5) {
			snap := snapshots[max(0, len(snapshots)-1-random.IntN(12))]
			name := anyName()
			after := []string{"", anyID()}[random.IntN(2)]
			few := 1 + random.IntN(4)
			page := func(stores iter.Seq2[*knownStore, error]) (ids []string, read int) {
				for found, err := range stores {
					must(err)
					read++
					if found.Name == name && len(ids) < few {
						ids = append(ids, found.id)
					}
				}
				return ids, read
			}
			got, read := page(index.storesAfter(t.Context(), snap, name, after, few))
			want, _ := page(storesAfter(t.Context(), snap, after))
			if !slices.Equal(got, want) {
				t.Fatalf("%s after %q at revision %d: got %q, want %q", name, after, snap.Revision(), got, want)
			}
			if index.mark == snap.StoresMark() && read != len(want) {
				t.Fatalf("read %d stores to find %d", read, len(want))
			}
		}
	}
	if keys, known := snapshots[len(snapshots)-1].ChangedStores(snapshots[0].StoresMark()); !known || len(keys) == 0 {
		t.Error("the store does not follow the keys of this package")
	}
}
