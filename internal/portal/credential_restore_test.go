package portal

import (
	"errors"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestEndsWithRestore(t *testing.T) {
	t.Parallel()
	d := newDoor(t)
	signedIn := d.signIn().Token
	machine, err := d.session.CreateMyToken(d.calling(signedIn), &portalv1.CreateMyTokenRequest{Name: "script"})
	done(t, err)
	link, err := d.sendLink(t.Context(), "acme", d.ada, "", invited)
	done(t, err)
	d.demand()
	ticket := d.signIn().SecondFactor.Ticket

	v, err := d.read(as(t, "acme", d.ada))
	done(t, err)
	defer v.close()
	var omitted []store.DocumentUpdate
	for doc, err := range v.snap.Documents(t.Context(), DocumentPrefix, "") {
		done(t, err)
		if doc.Class != store.ClassSealed {
			continue
		}
		if EndsWithRestore(doc.Key, doc.Value) {
			omitted = append(omitted, drop(doc.Key))
		}
		if EndsWithRestore(doc.Key, []byte(`{"user":"of an application"}`)) {
			t.Errorf("an application's document at %s would be lost", doc.Key)
		}
	}
	propose(t, d.Portal, store.Transaction{Documents: omitted})

	if !d.hasEnded(signedIn) || d.hasEnded(machine.Token) {
		t.Error("the session should have ended, and the machine token should not")
	}
	if _, err := d.session.InspectLink(t.Context(), &portalv1.InspectLinkRequest{Token: linkIn(link)}); !errors.Is(err, errLink) {
		t.Errorf("the link: %v", err)
	}
	if _, err := d.factors.BeginMyFactor(t.Context(), &portalv1.BeginMyFactorRequest{Kind: kindCode, Ticket: ticket}); !errors.Is(err, errTicket) {
		t.Errorf("the ticket: %v", err)
	}
	if d.signIn().SecondFactor == nil {
		t.Error("the password should lead to a new ticket")
	}
}
