package gain_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// comparisonLimit is maxComparison. On a busy machine, dense cycles through exclusions can reach it.
const comparisonLimit = 10 * time.Second

// Random schemas have what tenantSchema lacks, such as nested exclusions, intersections and expirations.
func TestDeletesGiveNoAccessInRandomSchemas(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for range testenv.Size(20, 300) {
		generated := enginetest.NewWorld(random.Uint64())
		t.Run(fmt.Sprint(generated.Seed), func(t *testing.T) {
			w := &servertest.World{Harness: servertest.Start(t, nil), World: generated}
			w.Clock.Set(w.Now)
			w.WriteSchema(w.Schema)
			must(t, w.ImportAll())
			for i := 0; i < 5 && len(w.Relationships) > 0; i++ {
				r := w.Relationships[random.IntN(len(w.Relationships))]
				o := r.Subject.Object
				if r.Subject.IsWildcard() {
					o = r.Resource
				}
				deleteFromWorld(t, w, o)
			}
		})
	}
}

// deleteFromWorld requires that no answer about an object rises unreported, and updates the world's relationships.
func deleteFromWorld(t *testing.T, w *servertest.World, o engine.Object) {
	original := w.World
	request := &pembav1.DeleteObjectRequest{Object: servertest.Object(t, o.String())}
	began := time.Now()
	_, err := pembav1.NewTransactionServiceClient(w.Conn).DeleteObject(t.Context(), request)
	switch servertest.PembaReason(err) {
	case "WOULD_GRANT", "INCOMPLETE":
	case "NOT_COMPARED":
		if time.Since(began) < comparisonLimit {
			t.Fatalf("the comparison for %s ended before its time limit: %v", o, err)
		}
		t.Logf("the delete of %s was not compared", o)
	default:
		must(t, err)
	}
	lifts := liftsBan(err)
	snap, err := w.Replica.SnapshotAt(w.Replica.Head())
	must(t, err)
	defer snap.Close()
	w.Relationships = nil
	for r, err := range snap.Relationships(t.Context(), store.Filter{}, nil) {
		must(t, err)
		w.Relationships = append(w.Relationships, r)
	}
	compiled, err := snap.Schema()
	must(t, err)
	bans := effect.Bans(compiled)
	before, err := original.Reference()
	must(t, err)
	after, err := w.Reference()
	must(t, err)
	for _, q := range w.Questions {
		asked := compiled.Relation(q.Resource.Type, q.Relation)
		if !asked.IsPermission() || bans[asked] || q.Subject.Relation != "" || (lifts && q.Subject.Object == o) {
			continue
		}
		was := before.Check(q.Resource, q.Relation, q.Subject)
		is := after.Check(q.Resource, q.Relation, q.Subject)
		if is > was && is <= enginetest.Yes {
			t.Fatalf("the delete of %s turns %s from %s into %s in\n%s", o, q, was, is, original)
		}
	}
}
