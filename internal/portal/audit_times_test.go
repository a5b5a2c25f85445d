package portal

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// dated writes an audit record for each name, and keeps records for 30 days.
func (f *firm) dated(names string) {
	for name := range strings.FieldsSeq(names) {
		_, err := f.act(as(f.t, f.id, f.ada), func(v *view, a *action) error {
			a.name, a.on, a.permission, a.sentence = "dated."+name, v.company(), "manage_security_policies", "did something"
			a.document(put(policiesKey(f.id), map[string]any{"audit_days": 30}))
			return nil
		})
		done(f.t, err)
	}
}

func TestAuditTimesOutOfOrder(t *testing.T) {
	f, c := noted(t)
	start := c.now()
	on := func(days time.Duration, names string) {
		c.move(start.Add(days * day).Sub(c.now()))
		f.dated(names)
	}
	want := func(since, until time.Duration, names string) {
		t.Helper()
		resp, err := (&auditService{Portal: f.Portal}).ListAuditRecords(as(t, f.id, f.ada), &portalv1.ListAuditRecordsRequest{
			Action: "dated.", Since: timestamppb.New(start.Add(since * day)), Until: timestamppb.New(start.Add(until * day)),
		})
		done(t, err)
		var got []string
		for _, r := range slices.Backward(resp.Records) {
			got = append(got, strings.TrimPrefix(r.Action, "dated."))
		}
		if strings.Join(got, " ") != names {
			t.Errorf("days %d to %d: got %v, want %s", since, until, got, names)
		}
	}
	on(1, "a")
	on(1000, "b c d e f")
	on(2, "g")
	want(0, 3, "a g")
	on(-1000, "h")
	on(3, "i")
	want(0, 4, "a g i")
	want(999, 1001, "b c d e f")
	on(40, "j")
	done(t, f.retain(t.Context(), f.id))
	want(-2000, 2000, "j")
	f.verified()
}

func TestCleanupIgnoresClockStep(t *testing.T) {
	c := &clock{at: time.Now()}
	p := openWithSkew(t, c.now, 0)
	f := &firm{Portal: p, t: t, id: "acme", ada: acme(t, p, "acme")}
	f.dated("a b")
	attempts := putSealed(attemptsPrefix+"x", attemptsDoc{Last: c.now()})
	_, err := p.replica.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Documents: []store.DocumentUpdate{attempts}}})
	done(t, err)
	c.move(400 * day)
	done(t, p.retain(t.Context(), f.id))
	done(t, p.Sweep(t.Context()))
	if first := f.verified().First; first != 1 {
		t.Errorf("the audit log begins with record %d", first)
	}
	v, err := p.newest(t.Context())
	done(t, err)
	defer v.close()
	if _, ok, err := v.snap.Document(attempts.Key); !ok {
		t.Errorf("failed sign-ins were forgotten: %v", err)
	}
}
