package portal

import (
	"cmp"
	"fmt"
)

// claimEmail plans that an address belongs to a user of a company. The addresses of a proved
// domain are reserved for the company that has proved it.
func (v *view) claimEmail(a *action, of, id, address string) error {
	var holder emailDoc
	version, err := v.document(emailKey(address), &holder)
	if err != nil {
		return err
	}
	var proved provedDoc
	proof, err := v.document(provedKey(domainOf(address)), &proved)
	switch {
	case err != nil:
		return err
	case proof != 0 && proved.Company != of && of == v.caller.Company: // an operator may found a company with any address
		return &Error{Code: Taken, Field: "email", Rule: "5", Msg: fmt.Sprintf("email: %s is in a domain that another company has verified; use another address", address)}
	case version != 0 && (holder.Company == of || proved.Company != of):
		return takenEmail(address)
	case version != 0:
		a.requireVersion(provedKey(domainOf(address)), proof)
		if err := v.displace(a, holder); err != nil {
			return err
		}
	}
	a.document(at(version, put(emailKey(address), emailDoc{of, id})))
	return nil
}

// displace plans that a user of another company loses their address. They get one that
// receives no mail, and their company's audit log says why.
func (v *view) displace(a *action, holder emailDoc) error {
	of, id := holder.Company, holder.User
	var d userDoc
	version, err := v.document(userKey(of, id), &d)
	if err != nil || d.Removed {
		return err
	}
	lost := d.Email
	if d.UserName == "" { // their directory must still find them, to deactivate them
		a.document(put(userNameKey(of, lost), holder))
	}
	d.Email = id + "@address.invalid"
	d.UserName = cmp.Or(d.UserName, lost)
	a.document(at(version, put(userKey(of, id), d)), at(0, put(emailKey(d.Email), holder)), put(verifiedKey(of, id), verifiedDoc{}))
	e := &entryDoc{
		Action: "user.address_lost", ActorName: portalActor, Target: user(id).String(), TargetName: d.name(), Result: resultAllowed,
		Sentence: fmt.Sprintf("transferred the address %s to the company that has proved its domain; %s needs a new address", lost, d.name()),
	}
	if e.Before, err = asJSON(map[string]string{"email": lost}); err != nil {
		return err
	}
	record, err := e.chained(of)
	if err != nil {
		return err
	}
	a.elsewhere = append(a.elsewhere, record)
	return v.voidLink(a, of, id)
}

// takenEmail returns the error for an address that another user has.
func takenEmail(address string) error {
	return &Error{Code: Taken, Field: "email", Rule: "5", Msg: fmt.Sprintf("email: %s is taken; addresses must be unique, ignoring case", address)}
}
