package portal

import (
	"context"

	"github.com/pemba-authz/pemba/internal/portal/sso"
)

// authenticator is an enabled outside authenticator.
type authenticator struct {
	authenticatorDoc
	company, id string
}

// authenticatorOf returns the authenticator for addresses of a domain; nil: they sign in
// with a password (rule 17). The answer depends only on the domain, not on whether an
// address exists:
//
//   - the authenticator of the domain, if it is enabled;
//   - otherwise the one for all other domains. If several companies share an
//     installation, these are the domains that only users of its company have.
func (p *Portal) authenticatorOf(ctx context.Context, domain string) (*authenticator, error) {
	v, err := p.newest(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	var claim claimDoc
	if version, err := v.document(domainKey(domain), &claim); err != nil || version != 0 {
		if err != nil {
			return nil, err
		}
		return v.authenticator(claim)
	}
	claim, err = p.others(ctx, v, domain)
	if err != nil || claim.Authenticator == "" {
		return nil, err
	}
	return v.authenticator(claim)
}

// authenticator returns an authenticator, nil if it is disabled.
func (v *view) authenticator(c claimDoc) (*authenticator, error) {
	a := &authenticator{company: c.Company, id: c.Authenticator}
	version, err := v.document(authenticatorKey(c.Company, c.Authenticator), &a.authenticatorDoc)
	if err != nil || version == 0 || !a.Enabled {
		return nil, err
	}
	return a, nil
}

// others returns the claim to a domain that no authenticator names; an empty claim if
// nobody has it.
func (p *Portal) others(ctx context.Context, v *view, domain string) (claimDoc, error) {
	claims := map[string]claimDoc{}
	for doc, err := range v.snap.Documents(ctx, othersPrefix, "") {
		if err != nil {
			return claimDoc{}, err
		}
		var c claimDoc
		if err := decode(doc, &c); err != nil {
			return claimDoc{}, err
		}
		claims[c.Company] = c
	}
	if len(claims) == 0 {
		return claimDoc{}, nil
	}
	only, err := p.onlyCompany(ctx)
	if err != nil || only != "" {
		return claims[only], err
	}
	users, err := p.usersOf(ctx, domain)
	if err != nil || len(users) != 1 {
		return claimDoc{}, err
	}
	for of := range users {
		return claims[of], nil
	}
	return claimDoc{}, nil
}

// onlyCompany returns the company of an installation that has just one, otherwise "".
func (p *Portal) onlyCompany(ctx context.Context) (string, error) {
	l, err := p.list(ctx)
	if err != nil {
		return "", err
	}
	defer l.close()
	if len(l.listIndex.companies) == 1 {
		for id := range l.listIndex.companies {
			return id, nil
		}
	}
	return "", nil
}

// provider returns how to connect to the provider of an authenticator.
func (v *view) provider(a *authenticator) (sso.Provider, error) {
	var secret outsideSecretDoc
	_, err := v.document(authenticatorSecretKey(a.company, a.id), &secret)
	return sso.Provider{Issuer: a.Issuer, ClientID: a.ClientID, Secret: secret.Secret, Redirect: v.portal.publicURL() + CallbackPath}, err
}

// byPassword reports whether a user signs in with a password. Users of an outside
// authenticator of their company do not. Those who may manage authenticators always can,
// so that they can repair a broken one.
func (p *Portal) byPassword(ctx context.Context, of, userID, email string) (bool, error) {
	a, err := p.authenticatorOf(ctx, domainOf(email))
	if err != nil || a == nil || a.company != of {
		return err == nil, err
	}
	v, err := p.newest(ctx)
	if err != nil {
		return false, err
	}
	defer v.close()
	return v.can(ctx, userID, company(of), "manage_identity_providers")
}
