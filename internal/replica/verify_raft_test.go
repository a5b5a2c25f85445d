package replica

import (
	"context"
	"fmt"
	"testing"
)

func TestSmallLogEntriesShareOneRest(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		r := g.found(1)[0]
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
		for i := range 10 {
			propose(t, r, Proposal{Tx: touch(t, fmt.Sprintf("document:d#viewer@user:u%d", i))})
		}
		var rests []int64
		err := r.node.verifyLog(t.Context(), func(_ context.Context, read int64) error {
			rests = append(rests, read)
			return nil
		})
		if err != nil || len(rests) != 1 || rests[0] < int64(len(testSchema)) {
			t.Errorf("rested after %v bytes, want one rest for all entries; error: %v", rests, err)
		}
	})
}
