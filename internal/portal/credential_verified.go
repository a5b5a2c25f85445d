package portal

func verifiedKey(company, id string) string { return companyPrefix(company) + "verified/" + id }

// verifiedDoc is the verified address of a user: the user used a one-time link that was
// mailed there, or an operator entered it. It is empty if none is verified.
type verifiedDoc struct {
	Email string `json:"email"`
}

// verifiedEmail reports whether it is verified here that a user has their address. The
// word of the company's administrators, or of a provider that they chose, is not enough.
func (v *view) verifiedEmail(company, userID, email string) (bool, error) {
	var proved provedDoc
	if _, err := v.document(provedKey(domainOf(email)), &proved); err != nil || proved.Company == company {
		return err == nil, err
	}
	var d verifiedDoc
	version, err := v.document(verifiedKey(company, userID), &d)
	if err != nil || version != 0 {
		return d.Email != "" && emailKey(d.Email) == emailKey(email), err
	}
	// Before this document existed, every user with a password had set it with a link.
	_, had, err := v.password(company, userID)
	return had != 0, err
}

// planVerified plans to record that the address of a user who used a one-time link is
// verified.
func (v *view) planVerified(a *action, l *link) error {
	if l.Mailed {
		a.document(put(verifiedKey(l.Company, l.User), verifiedDoc{l.user.Email}))
		return nil
	}
	version, err := v.document(verifiedKey(l.Company, l.User), &verifiedDoc{})
	if err != nil || version != 0 {
		return err
	}
	_, had, err := v.password(l.Company, l.User)
	if err == nil && had == 0 {
		a.document(put(verifiedKey(l.Company, l.User), verifiedDoc{}))
	}
	return err
}
