package e2e

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
)

func TestMemoryPressureEvictsModelsOnce(t *testing.T) {
	const ballastBytes = 2 << 30 // it is never touched, and dwarfs what the tests allocate
	var c server.Config
	runtime.GC()
	var before runtime.MemStats
	runtime.ReadMemStats(&before)
	c.Limits.Memory = int64(before.HeapAlloc+ballastBytes) / 80 * 100
	n := start(t, c)
	id := n.newStore(t, pages, "page:1#reader@user:jo")
	n.wantHTTP(t, 200, "true", "/stores/"+id+"/check", checkBody) // an unused model is evicted anyway
	if models := n.metric(t, "pemba_openfga_model_cache_models"); models != 1 {
		t.Fatalf("%v models are cached, want 1", models)
	}
	ballast := make([]byte, ballastBytes)
	runtime.GC()
	testenv.Eventually(t, "the model is evicted", func() bool { return n.metric(t, "pemba_openfga_model_cache_models") == 0 })
	for range 100 {
		n.wantHTTP(t, 200, "true", "/stores/"+id+"/check", checkBody)
	}
	if compilations := n.metric(t, "pemba_openfga_model_compilations_total"); compilations != 2 {
		t.Errorf("%v compilations, want 2", compilations)
	}
	runtime.KeepAlive(ballast)
	runtime.GC() // for later tests
}

// TestDeleteStoreReadsNoOtherStore plants an interrupted purge, which a scan of all stores would find first.
func TestDeleteStoreReadsNoOtherStore(t *testing.T) {
	n := start(t, server.Config{})
	planted := store.DocumentUpdate{Key: "fga/spaces/2222222222", Class: store.ClassOpen, Value: []byte("true")}
	_, err := n.replica.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Documents: []store.DocumentUpdate{planted}}})
	must(t, err)
	before := n.replica.StoreStats().Hash
	var ids []string
	for range 5 {
		ids = append(ids, n.newStore(t, pages, manyPages(3)...))
	}
	for _, id := range ids {
		_, err := n.DeleteStore(t.Context(), &fga.DeleteStoreRequest{StoreId: id})
		must(t, err)
	}
	testenv.Eventually(t, "exactly the deleted stores are removed", func() bool { return n.replica.StoreStats().Hash == before })
}

func TestHiddenBanCostsTheSameInALargeModel(t *testing.T) {
	n := start(t, server.Config{})
	allocations := func(types int) float64 {
		var model strings.Builder
		model.WriteString("type user\n")
		for i := range types {
			fmt.Fprintf(&model, "type t%d\n relations\n  define banned: [user:*, user:* with on]\n  define reader: [user] but not banned\n", i)
		}
		model.WriteString("condition on(x: bool) {\n  x\n}")
		r := &fga.CheckRequest{
			StoreId:          n.newStore(t, model.String(), "t0:1#reader@user:jo", "t0:1#banned@user:*"),
			TupleKey:         checkKey(t, "t0:1#reader@user:jo"),
			ContextualTuples: &fga.ContextualTupleKeys{TupleKeys: []*fga.TupleKey{tuple(t, `t0:1#banned@user:*?on{"x":false}`)}},
		}
		return testing.AllocsPerRun(100, func() {
			if resp, err := n.Check(t.Context(), r); err != nil || resp.GetAllowed() {
				t.Fatalf("the stored ban does not apply: %v, %v", resp, err)
			}
		})
	}
	small := allocations(1)
	large := allocations(99)
	if large > 1.5*small {
		t.Errorf("a check allocates %v times with 99 types, and %v times with one", large, small)
	}
}
