package portal

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// TestChangesAreHeard has a page hear what others of its company change, and that the schema
// changes, and nothing else: neither another company, nor that somebody reads or is refused.
// A person who may read the audit log hears of its records too, but not of those about reading it.
func TestChangesAreHeard(t *testing.T) {
	f := found(t)
	other := f.other("globex")
	bob := f.hire("Bob", "")
	f.notes.flush(t.Context())
	watch := func() *changeWatch { return &changeWatch{Portal: f.Portal, since: f.replica.Head()} }
	w, admin := watch(), watch()
	ctx := as(t, f.id, bob)
	hear := func(w *changeWatch, who string) (changed, recorded bool) {
		t.Helper()
		answer, err := w.look(as(t, f.id, who))
		done(t, err)
		return answer.GetChangedAt().GetToken() != "", answer.GetAuditRecord() != 0
	}
	audits := &auditService{Portal: f.Portal}
	for _, c := range []struct {
		what     string
		do       func()
		want     bool
		recorded bool
	}{
		{"nothing", func() {}, false, false},
		{"somebody is hired", func() { f.hire("Cem", "") }, true, true},
		{"nothing since", func() {}, false, false},
		{"another company hires", func() { other.hire("Dan", "") }, false, false},
		{"the schema is written", func() {
			text := Schema + "\ndefinition moon {}\n"
			_, err := f.replica.Propose(t.Context(), replica.Proposal{Tx: store.Transaction{Schema: &text}})
			done(t, err)
		}, true, false},
		{"the log is opened", func() {
			_, err := audits.ListAuditRecords(as(t, f.id, f.ada), &portalv1.ListAuditRecordsRequest{})
			done(t, err)
		}, false, false},
		{"somebody is refused", func() {
			if _, err := f.people.CreateUser(ctx, &portalv1.CreateUserRequest{Email: "eve@acme.example", GivenName: "Eve"}); err == nil {
				t.Error("Bob creates users")
			}
		}, false, true},
		{"two changes, with a refusal after them", func() {
			f.hire("Fay", "")
			f.hire("Gil", "")
			_, _ = f.people.CreateUser(ctx, &portalv1.CreateUserRequest{Email: "eve@acme.example", GivenName: "Eve"})
		}, true, true},
	} {
		c.do()
		f.notes.flush(t.Context())
		if changed, recorded := hear(w, bob); changed != c.want || recorded {
			t.Errorf("%s: Bob heard of a change %t, want %t; of a record %t", c.what, changed, c.want, recorded)
		}
		if changed, recorded := hear(admin, f.ada); changed != c.want || recorded != c.recorded {
			t.Errorf("%s: the administrator heard of a change %t, want %t; of a record %t, want %t", c.what, changed, c.want, recorded, c.recorded)
		}
	}
	if changed, _ := hear(&changeWatch{Portal: f.Portal}, bob); !changed {
		t.Error("who knows no revision is not told to read")
	}
}

// changeStream takes what a page hears.
type changeStream struct {
	grpc.ServerStream
	ctx   context.Context
	heard chan *portalv1.WatchChangesResponse
}

func (s *changeStream) Context() context.Context { return s.ctx }

func (s *changeStream) Send(r *portalv1.WatchChangesResponse) error {
	select {
	case s.heard <- r:
	case <-s.ctx.Done():
	}
	return s.ctx.Err()
}

// TestWatchChanges follows from the revision that a page shows until the page is left.
func TestWatchChanges(t *testing.T) {
	f := found(t)
	before := f.replica.Head()
	since := f.replica.Token(before)
	f.hire("Bob", "") // before the page listens
	ctx, leave := context.WithCancel(as(t, f.id, f.ada))
	defer leave()
	stream := &changeStream{ctx: ctx, heard: make(chan *portalv1.WatchChangesResponse)}
	ended := make(chan error, 1)
	go func() { ended <- f.SessionService().WatchChanges(&portalv1.WatchChangesRequest{Since: since}, stream) }()
	for range 2 {
		// The portal also writes in the background, so the head may be later than what the page hears.
		for heard := store.Revision(0); heard <= before; {
			var err error
			heard, err = f.replica.ParseToken((<-stream.heard).GetChangedAt().GetToken())
			done(t, err)
		}
		before = f.replica.Head()
		f.hire("Cem"+string(rune('a'+f.replica.Head()%26)), "")
	}
	leave()
	if err := <-ended; err == nil {
		t.Error("it ended as if the time were over")
	}
	if err := f.SessionService().WatchChanges(&portalv1.WatchChangesRequest{}, &changeStream{ctx: as(t, "", "")}); refusal(t, err).Code != NotSignedIn {
		t.Errorf("nobody: %v", err)
	}
}
