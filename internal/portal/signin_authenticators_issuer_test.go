package portal

import (
	"fmt"
	"testing"

	"github.com/pemba-authz/pemba/internal/portal/sso"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// TestIssuerChangeWithManyOldLinks uses links as version 0.7.0 wrote them, without an issuer.
func TestIssuerChangeWithManyOldLinks(t *testing.T) {
	const (
		users = 30_000
		batch = 500
		first = "https://first.example"
	)
	c := customers(t)
	ctx := as(t, "acme", c.id("user:company_admin"))
	by := &authenticator{company: "acme"}
	save := func(issuer string, want uint32) {
		t.Helper()
		// It is disabled, so the issuer gets no request.
		r := &portalv1.SaveAuthenticatorRequest{Id: by.id, Name: "Login", Issuer: issuer, ClientId: "pemba"}
		saved, err := (&settingsService{Portal: c.portal}).SaveAuthenticator(ctx, r)
		done(t, err)
		by.id = saved.Authenticator.Id
		by.Issuer = issuer
		v, err := c.portal.newest(ctx)
		done(t, err)
		defer v.close()
		why, err := v.linkConflict(by, identityDoc{Subject: "old"}, "new")
		done(t, err)
		if saved.UsersToRelink != want || (why != "") != (issuer == first) {
			t.Errorf("%s: %d users to relink, want %d; conflict %q", issuer, saved.UsersToRelink, want, why)
		}
	}
	save(first, 0)
	for i := range users / batch {
		var tx store.Transaction
		for j := range batch {
			key := userIdentityKey(by, fmt.Sprint(i*batch+j))
			tx.Documents = append(tx.Documents, putSealed(key, identityDoc{Subject: "old"}))
		}
		propose(t, c.portal, tx)
	}
	save("https://second.example", users)
	save("https://third.example", users)
	save(first, 0)
}

func TestUnmanagedAccountGetsNoFirstLink(t *testing.T) {
	person := &sso.Person{Email: "bea@acme.example", Verified: sso.Yes, Unmanaged: true}
	for trust, want := range map[string]string{trustVerified: whyUnmanaged, trustUndenied: whyUnmanaged, trustAll: ""} {
		d := &authenticatorDoc{Domains: []string{"acme.example"}, Trust: trust}
		if _, why := d.believed(person); why != want {
			t.Errorf("trust %s: got %q, want %q", trust, why, want)
		}
	}
}
