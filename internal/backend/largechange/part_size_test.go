package largechange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/backendtest"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

const usualPartSize = 3 * smallPartSize

// An import is written while it arrives without an exclusion, and by a plan with one.
var partSchemas = map[string]string{
	"streamed": "definition user {}\ndefinition doc { relation viewer: user }",
	"planned":  backendtest.Schema,
}

// importViewers creates n relationships, perResource on each document, and returns the sizes of the
// parts. Unless it is 0, stopAfter is the number of parts after which it is interrupted.
func (s *runnerTest) importViewers(ctx context.Context, n, perResource, stopAfter int) (sizes []int) {
	s.T.Helper()
	sent := 0
	var written uint64
	interrupted := errors.New("interrupted")
	in := Import{Target: s.runner.MainSchema(), Op: store.Create, PartSize: usualPartSize, Contiguous: perResource > 1}
	in.Receive = func() ([]store.Update, error) {
		var batch []store.Update
		for ; sent < n && len(batch) < 500; sent++ {
			batch = append(batch, store.Update{Op: store.Create, Relationship: engine.Relationship{
				Resource: engine.Object{Type: "doc", ID: fmt.Sprint(sent / perResource)}, Relation: "viewer",
				Subject: engine.Subject{Object: engine.Object{Type: "user", ID: fmt.Sprint(sent)}},
			}})
		}
		if len(batch) == 0 {
			return nil, io.EOF
		}
		return batch, nil
	}
	in.Progress = func(done backend.Written) error {
		sizes = append(sizes, int(done.Count-written))
		written = done.Count
		if len(sizes) == stopAfter {
			return interrupted
		}
		return nil
	}
	if _, err := s.runner.Import(ctx, in); !errors.Is(err, interrupted) {
		s.Must(err)
	}
	return sizes
}

func TestPartsAreSmallOnlyWhileReadsWait(t *testing.T) {
	for name, schema := range partSchemas {
		for _, c := range []struct {
			waiting  bool
			total    int
			smallest int
		}{
			{false, 3 * usualPartSize, usualPartSize},
			{true, 3 * usualPartSize, smallPartSize},
			{true, usualPartSize, usualPartSize}, // it stays atomic
		} {
			s := newRunnerTest(t, replica.Config{}, schema)
			s.runner.readsWait = func() bool { return c.waiting }
			sizes := s.importViewers(t.Context(), c.total, 1, 0)
			if slices.Min(sizes) != c.smallest || sizes[len(sizes)-1] != c.smallest {
				t.Errorf("%s, %+v: the parts have %v", name, c, sizes)
			}
		}
	}
}

// Constraints may connect the relationships of one resource.
func TestSmallPartsEndBetweenResources(t *testing.T) {
	const perResource = 300
	s := newRunnerTest(t, replica.Config{}, partSchemas["streamed"])
	s.runner.readsWait = func() bool { return true }
	sizes := s.importViewers(t.Context(), 30*perResource, perResource, 0)
	if slices.Min(sizes[:len(sizes)-1]) >= 2*smallPartSize || slices.ContainsFunc(sizes, func(n int) bool { return n%perResource != 0 }) {
		t.Errorf("the parts have %v", sizes)
	}
}

// A part that was cut differently would be refused, for its key or for a relationship that exists.
func TestRepeatedCallCutsTheSameParts(t *testing.T) {
	const total = 4 * usualPartSize
	for name, schema := range partSchemas {
		for _, c := range []struct{ waitingFrom, stopAfter int }{{0, 3}, {1, 1}, {1, 2}, {1, 5}, {2, 4}, {99, 2}} {
			s := newRunnerTest(t, replica.Config{}, schema)
			ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(headers.IdempotencyKey, "import"))
			asked := 0
			s.runner.readsWait = func() bool {
				asked++
				return asked > c.waitingFrom
			}
			first := s.importViewers(ctx, total, 1, c.stopAfter)
			s.runner.readsWait = func() bool { return c.waitingFrom == 99 }
			second := s.importViewers(ctx, total, 1, 0)
			written := 0
			for _, n := range second {
				written += n
			}
			if !slices.Equal(second[:len(first)], first) || written != total {
				t.Errorf("%s, %+v: the parts have %v, and then %v", name, c, first, second)
			}
		}
	}
}

func TestChangeThatFitsOnePartStaysAtomic(t *testing.T) {
	s := newRunnerTest(t, replica.Config{}, backendtest.Schema)
	s.runner.readsWait = func() bool { return true }
	updates := s.NewSpool(store.Touch)
	for i := range usualPartSize {
		u := backendtest.Touching("viewer")[0]
		u.Relationship.Resource.ID = fmt.Sprint(i)
		s.Must(updates.Add(u))
	}
	var sizes []int
	write := func(_ context.Context, part []store.Update, _ bool) error {
		sizes = append(sizes, len(part))
		return nil
	}
	s.Must(s.runner.writeChange(t.Context(), Change{Updates: updates, PartSize: usualPartSize, Write: write}))
	if !slices.Equal(sizes, []int{usualPartSize}) {
		t.Errorf("the parts have %v", sizes)
	}
}
