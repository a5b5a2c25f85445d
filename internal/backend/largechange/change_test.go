package largechange

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/backendtest"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

func touchingWith(relation string, trait *engine.Trait) []store.Update {
	updates := backendtest.Touching(relation)
	updates[0].Relationship.Trait = trait
	return updates
}

// isUnrestricted reports whether the relationship of backendtest.Touching is stored without a trait.
func (s *runnerTest) isUnrestricted(relation string) (bool, error) {
	snap, err := s.SnapshotForWrite(s.T.Context(), 0)
	if err != nil {
		return false, err
	}
	defer snap.Close()
	r := backendtest.Touching(relation)[0].Relationship
	trait, stored, err := snap.Find(r.Resource, r.Relation, r.Subject)
	return stored && trait == nil, err
}

// TestImportOrdersChangedTraits moves a restriction from one operand of an intersection to the
// other. In the order of the stream, the permission would be unrestricted between the two parts.
func TestImportOrdersChangedTraits(t *testing.T) {
	for with, restriction := range map[string]*engine.Trait{
		"on_duty":    {Caveat: "on_duty"},
		"expiration": {Expires: time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)},
	} {
		t.Run(with, func(t *testing.T) {
			s := newRunnerTest(t, replica.Config{}, fmt.Sprintf(`use expiration
				caveat on_duty(yes bool) { yes }
				definition user {}
				definition doc {
					relation viewer: user | user with %[1]s
					relation member: user | user with %[1]s
					permission view = viewer & member
				}`, with))
			s.Write(store.Transaction{Updates: slices.Concat(touchingWith("viewer", restriction), backendtest.Touching("member"))})
			stream := slices.Concat(backendtest.Touching("viewer"), touchingWith("member", restriction))
			var states []string
			_, err := s.runner.Import(t.Context(), Import{
				Target: s.runner.MainSchema(),
				Op:     store.Touch, PartSize: 1,
				Receive: func() ([]store.Update, error) {
					if stream == nil {
						return nil, io.EOF
					}
					updates := stream
					stream = nil
					return updates, nil
				},
				Progress: func(backend.Written) error {
					viewer, err := s.isUnrestricted("viewer")
					if err != nil {
						return err
					}
					member, err := s.isUnrestricted("member")
					states = append(states, fmt.Sprintf("viewer %t, member %t", viewer, member))
					return err
				},
			})
			s.Must(err)
			if want := []string{"viewer false, member false", "viewer true, member false"}; !slices.Equal(states, want) {
				t.Errorf("unrestricted after each part: %q, want %q", states, want)
			}
		})
	}
}

// TestChangeStopsWithItsSuspension ends the suspension of a change that has no safe order, as an
// operator can. Checks are served again, so no further part may be written.
func TestChangeStopsWithItsSuspension(t *testing.T) {
	s := newRunnerTest(t, replica.Config{MaxImport: 1}, `definition user {}
		definition doc {
			relation one: user
			relation other: user
			permission either = (one - other) + (other - one)
		}`)
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(headers.Suspend, "true"))
	operation := backend.Operation{Name: "import"}
	updates := s.NewSpool(store.Touch)
	s.Must(updates.Add(slices.Concat(backendtest.Touching("one"), backendtest.Touching("other"))...))
	parts := 0
	err := s.runner.writeChange(ctx, Change{
		Operation: operation, Updates: updates, PartSize: 1,
		Write: func(ctx context.Context, part []store.Update, _ bool) error {
			parts++
			if _, err := s.Propose(ctx, store.Transaction{Updates: part, Bulk: true}); err != nil {
				return err
			}
			return s.EndSuspension(ctx, operation)
		},
	})
	if parts != 1 || !strings.Contains(fmt.Sprint(err), "the suspension that this change requires has been ended") {
		t.Errorf("%d parts were written, want 1 and a refusal: %v", parts, err)
	}
}
