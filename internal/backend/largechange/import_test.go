package largechange

import (
	"fmt"
	"io"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/backendtest"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

func TestImportIsAtomicWithinItsBytes(t *testing.T) {
	for limit, want := range map[int64]int{0: 1, 1 << 20: 1, 1 << 10: 10} {
		s := newRunnerTest(t, replica.Config{}, backendtest.Schema)
		sent := 0
		receive := func() ([]store.Update, error) {
			if sent == 100 {
				return nil, io.EOF
			}
			sent++
			r, err := engine.ParseRelationship(fmt.Sprintf("doc:d%d#viewer@user:ana", sent))
			return []store.Update{{Op: store.Create, Relationship: r}}, err
		}
		before := s.Replica.Head()
		done, err := s.runner.Import(t.Context(), Import{Target: s.runner.MainSchema(), Receive: receive, Op: store.Create, PartSize: 10, Atomic: 1000, AtomicBytes: limit})
		if err != nil || done.Count != 100 || done.Transactions != want {
			t.Errorf("with %d bytes, after revision %d: %+v, %v; want %d transactions", limit, before, done, err, want)
		}
	}
}
