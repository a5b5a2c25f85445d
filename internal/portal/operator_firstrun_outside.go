package portal

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/internal/portal/sso"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// outsideFounding is a first run whose first user signs in with the company's own
// provider. Nothing is created until the provider has confirmed who they are.
type outsideFounding struct {
	founding
	Code          string           `json:"code"` // hash
	Authenticator authenticatorDoc `json:"authenticator"`
	Secret        string           `json:"secret,omitempty"`
}

// provider returns how to connect to the provider.
func (f *outsideFounding) provider(p *Portal) sso.Provider {
	return sso.Provider{Issuer: f.Authenticator.Issuer, ClientID: f.Authenticator.ClientID, Secret: f.Secret, Redirect: p.publicURL() + CallbackPath}
}

// BeginFirstRun sends the first user of an installation to the company's own provider.
func (s *sessionService) BeginFirstRun(ctx context.Context, r *portalv1.BeginFirstRunRequest) (*portalv1.BeginSignInResponse, error) {
	first := r.FirstRun
	if first == nil {
		first = &portalv1.CompleteFirstRunRequest{}
	}
	if err := s.mayBegin(ctx, first.Code); err != nil {
		return nil, err
	}
	if first.Password != "" {
		return nil, invalid("password", "the first user signs in with the authenticator; leave it empty")
	}
	f, err := s.readOutsideFounding(ctx, first, r.Authenticator)
	if err != nil {
		return nil, err
	}
	attempt := attemptDoc{Company: f.Company, Authenticator: newID(), Founding: f}
	redirect, err := s.sendOutside(ctx, f.provider(s.Portal), f.First.Email, attempt)
	if err != nil {
		return nil, under("authenticator.", unreachable(err))
	}
	return &portalv1.BeginSignInResponse{Redirect: redirect, Authenticator: f.Authenticator.Name}, nil
}

// readOutsideFounding checks a first run, and that its provider answers.
func (p *Portal) readOutsideFounding(ctx context.Context, r *portalv1.CompleteFirstRunRequest, by *portalv1.FirstAuthenticator) (*outsideFounding, error) {
	f, err := readFounding(r)
	if err != nil {
		return nil, err
	}
	domain := domainOf(f.First.Email)
	if !domainName.MatchString(domain) {
		return nil, invalid("email", "an authenticator cannot use the domain %.100q; expected a name such as example.com", domain)
	}
	d, err := p.newAuthenticator(&portalv1.SaveAuthenticatorRequest{
		Name: by.GetName(), Issuer: by.GetIssuer(), ClientId: by.GetClientId(), ClientSecret: by.GetClientSecret(),
		Domains: []string{domain}, Enabled: true,
		AddressTrust: by.GetAddressTrust(),
	})
	if err == nil {
		err = p.settle(ctx, d)
	}
	if err != nil {
		return nil, under("authenticator.", unreachable(err))
	}
	return &outsideFounding{founding: *f, Code: codeHash(r.Code), Authenticator: *d, Secret: by.GetClientSecret()}, nil
}

// finishFirstRun creates the company after the provider has confirmed that the first user
// has the address they gave. There is no audit log yet for failures, so the page of the
// first run shows the reason. That is safe, because only people who had the code can come
// back to it.
func (p *Portal) finishFirstRun(ctx context.Context, d *attemptDoc, answer Answer) (*portalv1.SignInResponse, string, error) {
	f := d.Founding
	person, why, err := p.ask(ctx, f.provider(p), d, answer)
	address := ""
	if err == nil && why == "" {
		address, why = f.Authenticator.believed(person)
	}
	switch {
	case err != nil:
		return nil, failedFirstRun("error"), err
	case why != "":
		return nil, failedFirstRun(firstRunWord(why)), p.refuseFirstRun(why)
	case emailKey(address) != emailKey(f.First.Email):
		return nil, failedFirstRun("address"), p.refuseFirstRun("the authenticator returned a different email address for this user")
	}
	by := &authenticator{f.Authenticator, d.Company, d.Authenticator}
	session, err := p.found(ctx, &f.founding, f.Code, by.Name, by.id, func(a *action) { p.planFirst(a, by, f, subjectHash(by.Issuer, person.Subject)) })
	if errors.Is(err, errCode) || errors.Is(err, errSettled) {
		return nil, failedFirstRun("late"), err
	}
	if err != nil { // not returned as a refusal, so that it is logged, as the page says
		return nil, failedFirstRun("error"), fmt.Errorf("the first company was not created: %v", err)
	}
	return session, home, nil
}

// planFirst plans the authenticator of a new company, its domain, and the link between
// the first user and their identity at the provider.
func (p *Portal) planFirst(a *action, by *authenticator, f *outsideFounding, subject string) {
	a.sentence += fmt.Sprintf("; signs in by “%s” (%s)", by.Name, by.Issuer)
	a.document(at(0, put(authenticatorKey(by.company, by.id), by.authenticatorDoc)))
	if f.Secret != "" {
		a.document(at(0, putSealed(authenticatorSecretKey(by.company, by.id), outsideSecretDoc{f.Secret})))
	}
	for _, domain := range by.Domains {
		a.document(at(0, put(domainKey(domain), claimDoc{by.company, by.id})))
	}
	a.document(linked(by, f.User, subject)...)
}

// refuseFirstRun logs why a provider did not confirm the first user.
func (p *Portal) refuseFirstRun(why string) error {
	p.log.Warn("the first run with an outside authenticator failed", "reason", why)
	return errOutside
}

// failedFirstRun returns the URL of the first run's page that shows what went wrong.
func failedFirstRun(word string) string { return "/console/first-run?failed=" + word }

// firstRunWord returns the word that tells this page the reason.
func firstRunWord(why string) string {
	if strings.HasPrefix(why, whyRefused) {
		return "refused"
	}
	switch why {
	case whySilent:
		return "silent"
	case whyNoAddress, whyUnverified, whyUnmanaged:
		return "unverified"
	}
	return "proof" // the answer is not consistent, or not for this client and secret
}
