package portal

import (
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestAResultSaysThatAnInvitationMustBeResent(t *testing.T) {
	f := found(t)
	ctx := as(t, "acme", f.ada)
	made, err := f.people.CreateUser(ctx, &portalv1.CreateUserRequest{Email: "bea@acme.example", GivenName: "Bea"})
	done(t, err)
	bea := made.User.Id
	expect := func(what string, w *portalv1.Written, want bool) {
		t.Helper()
		got := says(&portalv1.PreviewResponse{Effects: w.Effects}, effectNoLink, "resend the invitation")
		if got != want {
			t.Errorf("%s has the effects %v", what, w.Effects)
		}
	}
	for _, c := range []struct {
		what, address string
		want          bool
	}{
		{"another address", "beatrix@acme.example", true},
		{"another address, without a link", "trixi@acme.example", false},
	} {
		w, err := f.people.UpdateUser(ctx, &portalv1.UpdateUserRequest{Id: bea, Email: &c.address})
		done(t, err)
		expect(c.what, w, c.want)
	}
	done(t, f.turn(bea, false))
	w, err := f.people.ActivateUser(ctx, &portalv1.ActivateUserRequest{Id: bea})
	done(t, err)
	expect("the activation of an invited user", w, true)

	w, err = f.people.ResendInvitation(ctx, &portalv1.ResendInvitationRequest{Id: bea})
	done(t, err)
	token := w.Link[strings.LastIndex(w.Link, "/")+1:]
	_, err = (&sessionService{Portal: f.Portal}).RedeemLink(t.Context(), &portalv1.RedeemLinkRequest{Token: token, Password: "seven lamps on a quiet pier"})
	done(t, err)
	done(t, f.turn(bea, false))
	w, err = f.people.ActivateUser(ctx, &portalv1.ActivateUserRequest{Id: bea})
	done(t, err)
	expect("the activation of a user with a password", w, false)
}
