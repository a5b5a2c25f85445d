package e2e_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/pquerna/otp/totp"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/internal/portaltest"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// setOperator sets a user's role on the installation, with a key.
func (f *front) setOperator(email, role string) {
	f.Helper()
	ctx := portal.WithCaller(f.Context(), &portal.Caller{Operator: "ops", Admin: true})
	if _, err := portaltest.Operators(f.portal).SetOperator(ctx, &portalv1.SetOperatorRequest{Email: email, Role: role}); err != nil {
		f.Fatal(err)
	}
}

// bearer returns a client that sends a token.
func (f *front) bearer(token string) *browser {
	b := f.browser()
	b.header.Set("Authorization", "Bearer "+token)
	return b
}

func TestLinksOfOperators(t *testing.T) {
	f := open(t, false)
	ada := f.ada()
	first := linkIn(ada.must("/portal/v1/users", asJSON(t, "email", "bea@acme.example", "givenName", "Bea")).field("link"))
	bea := f.browser()
	bea.redeem(first, beasPassword)
	reset := linkIn(ada.must(resetPath(bea.id()), "{}").field("link"))
	made := ada.must("/portal/v1/users", asJSON(t, "email", "cy@acme.example", "givenName", "Cy"))
	var cy struct{ User struct{ ID string } }
	if err := json.Unmarshal([]byte(made.body), &cy); err != nil {
		t.Fatal(err)
	}
	invite := "/portal/v1/users/" + cy.User.ID + "/invite"

	f.setOperator("bea@acme.example", "observer")
	f.setOperator("cy@acme.example", "operator")
	for _, link := range []string{reset, linkIn(made.field("link"))} {
		f.browser().refuses("/portal/v1/links/redeem", asJSON(t, "token", link, "password", resetPassword), "ask for a new one")
	}
	ada.refuses(invite, "{}", "ask an operator")
	f.setOperator("ada@acme.example", "observer")
	ada.refuses(invite, "{}", "ask an operator")
	f.setOperator("ada@acme.example", "operator")
	f.browser().redeem(linkIn(ada.must(invite, "{}").field("link")), resetPassword)
}

func TestAddressOfOperator(t *testing.T) {
	f := open(t, true)
	ada := f.ada()
	id := f.person(ada, "bea", beasPassword)
	directory := f.bearer(ada.must("/portal/v1/scim-tokens", asJSON(t, "name", "Directory")).field("secret"))
	f.setOperator("bea@acme.example", "operator")
	ways := map[string]func(address string) answer{
		"an administrator": func(address string) answer {
			a, _ := ada.send(http.MethodPatch, "/portal/v1/users/"+id, asJSON(t, "email", address))
			return a
		},
		"an import": func(address string) answer {
			return ada.post("/portal/v1/users:import", asValue(t, map[string]any{"csv": "id,email\n" + id + "," + address + "\n", "update": true}))
		},
		"SCIM": func(address string) answer {
			a, _ := directory.send(http.MethodPut, "/scim/v2/Users/"+id, asValue(t, map[string]any{
				"schemas": []string{"urn:ietf:params:scim:schemas:core:2.0:User"}, "userName": address, "active": true,
				"name": map[string]string{"givenName": "bea"}, "emails": []map[string]string{{"value": address}},
			}))
			return a
		},
	}
	for name, set := range ways {
		if got := set("bea@acme.example"); got.status != http.StatusOK || strings.Contains(got.body, "ERROR") {
			t.Errorf("%s keeps the address: %v", name, got)
		}
		if got := set("other@acme.example"); !strings.Contains(got.body, "ask an operator") {
			t.Errorf("%s changes the address: %v", name, got)
		}
	}
	f.setOperator("bea@acme.example", "")
	if got := ways["SCIM"]("other@acme.example"); got.status != http.StatusOK {
		t.Errorf("without the role: %v", got)
	}
}

func TestFactorsOfOperator(t *testing.T) {
	f := open(t, true)
	ada := f.ada()
	path := "/portal/v1/users/" + f.person(ada, "bea", beasPassword) + "/factors/reset"
	bea := f.browser()
	bea.signIn("bea@acme.example", beasPassword)
	secret := bea.must("/portal/v1/me/factors/begin", asJSON(t, "kind", "code", "password", beasPassword)).field("secret")
	code, err := totp.GenerateCode(secret, f.clock.Now())
	if err != nil {
		t.Fatal(err)
	}
	bea.must("/portal/v1/me/factors", asJSON(t, "code", code))
	f.setOperator("bea@acme.example", "observer")
	ada.refuses(path, "{}", "ask an operator")
	f.setOperator("ada@acme.example", "observer")
	ada.must(path, "{}")
}
