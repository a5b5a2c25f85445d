//go:build linux

package chaos

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
)

const (
	largeDelete   = 90_000
	maxCheckShare = 0.1 // of the delete's time, for the longest check
)

// BenchmarkChecksBesideDelete sends default checks to three members while the leader deletes
// unrelated relationships, and compares the longest check on each with the delete.
func BenchmarkChecksBesideDelete(b *testing.B) {
	for b.Loop() {
		measureChecksBesideDelete(b)
	}
}

func measureChecksBesideDelete(b *testing.B) {
	ctx := b.Context()
	c := slownessCluster(b, setting{nodes: 3})
	must(b, c.importWithCommand(ctx, 0, largeDelete))
	must(b, wait(ctx, 2*time.Second)) // for the work that follows an import
	leader, err := c.leader(ctx)
	must(b, err)

	checking, stop := context.WithCancel(ctx)
	defer stop()
	longest := make([]time.Duration, len(c.nodes))
	var checkers sync.WaitGroup
	for node := range c.nodes {
		checkers.Go(func() {
			for wait(checking, 10*time.Millisecond) == nil {
				began := time.Now()
				if err := c.clients[node].check(ctx, &operation{Act: actCheck, Key: "folder:0", New: "0", Mode: modeDefault}); err != nil {
					b.Errorf("node %d: %v", node+1, err)
				}
				longest[node] = max(longest[node], time.Since(began))
			}
		})
	}
	began := time.Now()
	filter := &v1.RelationshipFilter{ResourceType: "flag", OptionalResourceIdPrefix: "0-"}
	deleted, err := c.clients[leader].DeleteRelationships(ctx, &v1.DeleteRelationshipsRequest{RelationshipFilter: filter})
	took := time.Since(began)
	time.Sleep(took / 2) // a follower may still be applying it
	stop()
	checkers.Wait()
	if n := deleted.GetRelationshipsDeletedCount(); err != nil || n != largeDelete {
		b.Fatalf("%d relationships were deleted: %v", n, err)
	}

	b.ReportMetric(took.Seconds(), "s/delete")
	for i := range c.nodes {
		name := "leader"
		if i > 0 {
			name = fmt.Sprint("follower", i)
		}
		share := float64(longest[(leader+i)%len(c.nodes)]) / float64(took)
		b.ReportMetric(share, name+"/delete")
		if share > maxCheckShare {
			b.Errorf("the longest check on the %s took %.2f of the delete's %v; the limit is %v", name, share, took, maxCheckShare)
		}
	}
}
