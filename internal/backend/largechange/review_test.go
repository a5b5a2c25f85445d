package largechange

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pemba-authz/pemba/internal/backend/backendtest"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// A member admits a delete on a schema that the log replaces before the commit, or has already replaced
// if the member lags. The new schema makes a ban of one of the person's relationships.
func TestDeleteIsReviewedUnderTheSchemaOfItsCommit(t *testing.T) {
	const template = `definition user {}
definition doc {
	relation viewer: user | user:*
	relation muted: user
	relation banned: user
	permission view = %s
}`
	public := backendtest.Touching("viewer")
	public[0].Relationship.Subject.ID = "*"
	person := store.Filter{Subject: &store.SubjectFilter{Type: "user", ID: "ana"}}
	tx := store.Transaction{Deletes: []store.FilterDelete{{Filter: person}}}
	for _, before := range []string{"viewer", "viewer - muted"} { // the first needs no review
		for _, call := range []string{"delete", "delete in parts", "atomic delete", "transaction"} {
			t.Run(call+" under "+before, func(t *testing.T) {
				s := newRunnerTest(t, replica.Config{}, fmt.Sprintf(template, before))
				s.Limits = s.Limits.WithDefaults()
				if call == "delete in parts" {
					s.Limits.Delete = 1
				}
				s.Write(store.Transaction{Updates: slices.Concat(public, backendtest.Touching("viewer"), backendtest.Touching("banned"))})
				s.Overtake = func() {
					s.Write(store.Transaction{Schema: new(fmt.Sprintf(template, "viewer - (muted + banned)"))})
				}
				var err error
				if call == "transaction" {
					_, _, err = s.runner.Transact(t.Context(), tx, "key")
				} else {
					_, err = s.runner.Delete(t.Context(), Deletion{Target: s.runner.MainSchema(), Tx: tx, Key: "key", Atomic: call == "atomic delete"})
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
