package embedded_test

import (
	"errors"
	"testing"

	"github.com/pemba-authz/pemba/client"
)

func TestSettle(t *testing.T) {
	ctx := t.Context()
	db := open(t, t.TempDir())
	job := db.Client().WithIdempotencyKey("job")
	grant := client.Relationship{Resource: client.Object{Type: "doc", ID: "a"}, Relation: "viewer", Subject: client.Subject{Type: "user", ID: "ana"}}
	first, err := client.Settle(job.Touch(ctx, grant))
	must(t, err)
	must(t, db.Delete(ctx, "doc:a#viewer@user:ana"))
	expect(t, string(first), nil)(client.Settle(job.Touch(ctx, grant)))
	expect(t, "false", nil)(db.Check(ctx, "doc:a", "view", "user:ana", nil))

	must(t, db.Close())
	_, err = client.Settle("", db.Write(ctx, "doc:a#viewer@user:ana"))
	if !errors.Is(err, client.ErrUnknownOutcome) {
		t.Errorf("a write to a closed database: %v", err)
	}
}
