package portal

import (
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestProvedDomain_GetsItsAddresses(t *testing.T) {
	const address = "Guest@acme.example"
	for name, claim := range map[string]func(f *firm) bool{
		"create": func(f *firm) bool {
			_, err := f.create(address, "Own")
			return err == nil
		},
		"edit": func(f *firm) bool {
			_, err := f.people.UpdateUser(as(t, f.id, f.ada), &portalv1.UpdateUserRequest{Id: f.ada, Email: new(address)})
			return err == nil
		},
		"import": func(f *firm) bool {
			resp, err := f.people.ImportUsers(as(t, f.id, f.ada), &portalv1.ImportUsersRequest{Csv: "email,given_name\n" + address + ",Own\n"})
			return err == nil && resp.Created == 1
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := found(t)
			other := f.other("other")
			guest, err := other.people.CreateUser(as(t, other.id, other.ada), &portalv1.CreateUserRequest{Email: "guest@acme.example", GivenName: "Guest"})
			done(t, err)
			if claim(f) {
				t.Fatal("the address was transferred without a proof")
			}
			_, err = (&operatorService{Portal: f.Portal}).SetDomain(operator(t), &portalv1.SetDomainRequest{CompanyId: f.id, Domain: "acme.example", Proved: true})
			done(t, err)
			if _, err := other.create("free@acme.example", "Free"); refusal(t, err).Code != Taken {
				t.Errorf("a new address in another company's domain: %v", err)
			}
			if !claim(f) || claim(other) {
				t.Fatal("the owner of the domain does not get and keep the address")
			}
			if got := other.user(guest.User.Id).Email; !strings.HasSuffix(got, ".invalid") || len(other.log("user.address_lost")) != 1 {
				t.Errorf("the former holder has %s, or their company was not told", got)
			}
			if _, err := other.redeem(guest.Link); err == nil {
				t.Error("the link that was sent to the address still works")
			}
			if faults := f.state().broken(t, decodedDocs{}); len(faults) > 0 {
				t.Error(faults)
			}
		})
	}
}
