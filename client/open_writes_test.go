package client

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func grantTo(id string) Relationship {
	return Relationship{Resource: Object{"doc", "a"}, Relation: "viewer", Subject: Subject{Type: "user", ID: id}}
}

func TestDeleteFailsUntilTheGrantIsSettled(t *testing.T) {
	lost := status.Error(codes.Internal, "lost")
	denied := status.Error(codes.PermissionDenied, "no")
	// The grant, the delete, the repetition, and the second delete.
	c, sent := scripted(lost, nil, denied, nil)
	_, _ = c.Touch(t.Context(), grantTo("bo"))
	_, err := c.Delete(t.Context(), grantTo("bo"))
	if !errors.Is(err, ErrUnknownOutcome) || *sent != 4 {
		t.Fatalf("%v after %d requests", err, *sent)
	}
	if _, err := Settle("", err); err != nil || *sent != 6 {
		t.Errorf("settling the delete: %v after %d requests", err, *sent)
	}
}

func TestOpenWritesAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := scripted(status.Error(codes.Internal, "lost"))
		for i := range 15 {
			batch := make([]Relationship, 1000)
			for j := range batch {
				batch[j] = grantTo(strconv.Itoa(i))
			}
			_, _ = c.Touch(t.Context(), batch...)
		}
		all := func(Relationship) bool { return true }
		open := c.coveredWrites(context.Background(), all)
		if len(open) != 10 || open[0].grants[0].Subject.ID != "5" {
			t.Errorf("%d writes are open, want the last 10", len(open))
		}
		time.Sleep(90 * time.Second)
		if open := c.coveredWrites(t.Context(), all); len(open) != 0 {
			t.Errorf("%d writes are open after their keys may have expired", len(open))
		}
	})
}
