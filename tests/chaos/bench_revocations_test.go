//go:build linux

package chaos

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	revocationBacklog = 30 * time.Second
	revocationLimit   = 3 * time.Second
)

// measureRevocations revokes on all nodes behind a burst of expensive guards that follows cheap ones.
// All calls have the same caller, so taking turns does not help them.
func measureRevocations(b *testing.B) {
	ctx := b.Context()
	c := slownessCluster(b, setting{nodes: 3})
	must(b, c.versionedWithin(ctx, lastRelease.version, lastRelease.version+1))
	t := startTraffic(b, c)
	var guards calls
	burst := func(writes int) {
		var writing sync.WaitGroup
		for i := range writes {
			writing.Go(func() {
				_ = guards.do(ctx, 10*time.Minute, func(ctx context.Context) error { return t.guardedWrite(ctx, i%3) }) // guards records it
			})
		}
		writing.Wait()
	}
	must(b, c.update(ctx, 0, v1.RelationshipUpdate_OPERATION_TOUCH, relationship(guardedKey, "0")))
	burst(500)
	writes := int(revocationBacklog/t.calibrateGuard()) + 1
	t.forgetLatencies()
	term := c.term(b)
	queue, drained := context.WithCancel(ctx)
	go func() {
		defer drained()
		burst(writes)
	}()

	kinds := []string{"named", "filter", "object"}
	revocations := make([]calls, len(kinds))
	for i := 0; wait(queue, callInterval) == nil; i++ {
		kind := i % len(kinds)
		node := i / len(kinds) % 3
		r := relationship(fmt.Sprintf("flag:revoked%d", i), "0")
		must(b, c.update(ctx, node, v1.RelationshipUpdate_OPERATION_TOUCH, r))
		if revocations[kind].do(ctx, revocationLimit, func(ctx context.Context) error { return c.revoke(ctx, node, kinds[kind], r) }) == nil {
			c.requireDenied(b, node, r)
		}
	}
	if now := c.term(b); now != term {
		b.Errorf("the term rose from %v to %v", term, now)
	}
	t.finishHeavyWrites("guard", &guards)
	for kind, name := range kinds {
		t.requireSuccess(name+"-deletes", &revocations[kind])
		t.reportLatency(name, &revocations[kind])
	}
}

func (c *cluster) update(ctx context.Context, node int, op v1.RelationshipUpdate_Operation, r *v1.Relationship) error {
	_, err := c.clients[node].WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{{Operation: op, Relationship: r}}})
	return err
}

func (c *cluster) revoke(ctx context.Context, node int, kind string, r *v1.Relationship) (err error) {
	switch kind {
	case "named":
		err = c.update(ctx, node, v1.RelationshipUpdate_OPERATION_DELETE, r)
	case "filter":
		filter := &v1.RelationshipFilter{ResourceType: r.Resource.ObjectType, OptionalResourceId: r.Resource.ObjectId}
		_, err = c.clients[node].DeleteRelationships(ctx, &v1.DeleteRelationshipsRequest{RelationshipFilter: filter})
	case "object":
		_, err = pembav1.NewTransactionServiceClient(c.clients[node].conn).DeleteObject(ctx, &pembav1.DeleteObjectRequest{Object: r.Resource})
	}
	return err
}

func (c *cluster) requireDenied(b *testing.B, node int, r *v1.Relationship) {
	answer, err := c.clients[node].CheckPermission(b.Context(), &v1.CheckPermissionRequest{
		Consistency: &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}},
		Resource:    r.Resource, Permission: "lit", Subject: r.Subject,
	})
	if answer.GetPermissionship() != v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION {
		b.Errorf("after its revocation, %s is %v: %v", r.Resource.ObjectId, answer.GetPermissionship(), err)
	}
}
