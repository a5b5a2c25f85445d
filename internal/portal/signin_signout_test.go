package portal

import (
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestSignOut_IsRecordedOnce(t *testing.T) {
	t.Parallel()
	d := newDoor(t)
	ctx := d.calling(d.signIn().Token)
	for range 2 { // the second ends nothing
		_, err := d.SessionService().SignOut(ctx, &portalv1.SignOutRequest{})
		done(t, err)
	}
	d.FlushAudit(t.Context())
	v, err := d.read(as(t, "acme", d.ada))
	done(t, err)
	defer v.close()
	found := 0
	done(t, v.auditEntries(t.Context(), 0, func(e *auditEntry) bool {
		if e.doc.Action != "session.end" {
			return true
		}
		found++
		if e.doc.Actor != d.ada || e.doc.Sentence != "signed out" || e.doc.Result != resultAllowed {
			t.Errorf("the record is %+v", e.doc)
		}
		if e.changes() {
			t.Error("a sign-out makes open pages reload")
		}
		return true
	}))
	if found != 1 {
		t.Errorf("%d records of a sign-out, want 1", found)
	}
}
