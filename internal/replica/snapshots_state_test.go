package replica

import (
	"bytes"
	"fmt"
	"testing"
)

// The idempotency table and the secret are not in the store. Once the log has dropped their
// entries, a member obtains them only from a snapshot: the leader's, or its own at a restart.
func TestSnapshotsCarryClientState(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		g.keep = 1
		leader := g.open(g.config("n1", 0))
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		keyed := Proposal{Tx: touch(t, "document:a#viewer@user:anne"), Identity: "anne", IdempotencyKey: "one"}
		written := propose(t, leader, keyed)
		for i := range 5 {
			propose(t, leader, Proposal{Tx: touch(t, fmt.Sprintf("document:%d#viewer@user:bob", i))})
		}
		if err := leader.node.snapshot(); err != nil {
			t.Fatal(err)
		}

		sign := func(r *Replica) []byte {
			snap, err := r.SnapshotAt(r.Head())
			if err != nil {
				t.Fatal(err)
			}
			defer snap.Close()
			return snap.Sign([]byte("a cursor"))
		}
		signature := sign(leader)
		compare := func(after string, r *Replica) {
			g.until("the member has caught up", func() bool { return r.Serving() == nil && r.Head() >= leader.Head() })
			if got := sign(r); got == nil || !bytes.Equal(got, signature) {
				t.Errorf("after %s, the signature is %x, want %x", after, got, signature)
			}
			if got, known := r.ResultOf(keyed.Identity, keyed.IdempotencyKey); !known || got.Revision != written.Revision {
				t.Errorf("after %s, the key has revision %d, want %d", after, got.Revision, written.Revision)
			}
		}

		joined := g.open(g.config("n2", 0, "n1:1"))
		g.until("a snapshot is installed", func() bool { return joined.Status().SnapshotInstalls > 0 })
		compare("an install", joined)
		g.shut(joined)
		compare("a restart", g.again(joined))
	})
}
