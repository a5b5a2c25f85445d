package largechange

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/backend/backendtest"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// A lagging member admits a delete on a schema that the log has already replaced. Here the new schema
// makes a ban of one of the person's relationships, which only a review keeps.
func TestDeleteIsReviewedUnderTheSchemaOfItsCommit(t *testing.T) {
	banning := strings.Replace(backendtest.Schema, "viewer: user", "viewer: user | user:*", 1)
	public := backendtest.Touching("viewer")
	public[0].Relationship.Subject.ID = "*"
	person := store.Filter{Subject: &store.SubjectFilter{Type: "user", ID: "ana"}}
	tx := store.Transaction{Deletes: []store.FilterDelete{{Filter: person}}}
	for _, call := range []string{"delete", "atomic delete", "transaction"} {
		for _, limit := range []int{1, 1000} {
			if limit == 1 && call != "delete" { // only that is split into parts
				continue
			}
			t.Run(fmt.Sprintf("%s of at most %d", call, limit), func(t *testing.T) {
				s := newRunnerTest(t, replica.Config{}, strings.Replace(banning, " - banned", "", 1))
				s.Limits = s.Limits.WithDefaults()
				s.Limits.Delete = limit
				s.Write(store.Transaction{Updates: slices.Concat(public, backendtest.Touching("viewer"), backendtest.Touching("banned"))})
				s.Overtake = func() { s.Write(store.Transaction{Schema: &banning}) }
				var err error
				if call == "transaction" {
					_, _, err = s.runner.Transact(t.Context(), tx, "key")
				} else {
					_, err = s.runner.Delete(t.Context(), Deletion{Target: s.runner.MainSchema(), Tx: tx, Key: "key", Atomic: call != "delete"})
				}
				s.Must(err)
				snap, err := s.runner.localSnapshot()
				s.Must(err)
				defer snap.Close()
				var left []string
				for r, err := range snap.Relationships(t.Context(), person, nil) {
					s.Must(err)
					left = append(left, r.Relation)
				}
				if !slices.Equal(left, []string{"banned"}) {
					t.Errorf("the delete left %q, want only the ban", left)
				}
			})
		}
	}
}
