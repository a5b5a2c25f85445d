package portal

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/portal/sso"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Limits on authenticators.
const (
	maxAuthenticators = 20 // of one company
	maxDomains        = 50 // of one authenticator
	maxSecret         = 500
)

// CallbackPath is where outside authenticators redirect people after they sign in.
const CallbackPath = "/portal/v1/oidc/callback"

func authenticatorKey(company, id string) string {
	return companyPrefix(company) + "authenticator/" + id
}
func authenticatorSecretKey(company, id string) string {
	return companyPrefix(company) + "authenticator-secret/" + id
}

// domainKey is the key of the claim to an e-mail domain, which belongs to one
// authenticator in the whole installation (rule 17).
func domainKey(domain string) string { return DocumentPrefix + "domain/" + domain }

const othersPrefix = DocumentPrefix + "all-others/"

// othersKey is the key of the claim to all other domains, which one authenticator of a
// company may have.
func othersKey(company string) string { return othersPrefix + company }

// authenticatorDoc is an outside authenticator: an OpenID Connect provider.
type authenticatorDoc struct {
	Name     string   `json:"name"`
	Issuer   string   `json:"issuer"`
	ClientID string   `json:"client_id"`
	Domains  []string `json:"domains,omitempty"`
	Others   bool     `json:"all_others,omitempty"`
	Enabled  bool     `json:"enabled"`
	Trust    string   `json:"trust,omitempty"` // in addresses: "verified" (also if empty), "undenied" or "all"
}

// How far the provider of an authenticator is trusted to name people's addresses.
const (
	trustVerified = "verified"
	trustUndenied = "undenied"
	trustAll      = "all"
)

// trusts are the stored names of the API's values.
var trusts = map[portalv1.AddressTrust]string{
	portalv1.AddressTrust_ADDRESS_TRUST_VERIFIED: trustVerified,
	portalv1.AddressTrust_ADDRESS_TRUST_UNDENIED: trustUndenied,
	portalv1.AddressTrust_ADDRESS_TRUST_ALL:      trustAll,
}

// trust returns the API's value for how far the provider is trusted.
func (d *authenticatorDoc) trust() portalv1.AddressTrust {
	for number, name := range trusts {
		if name == d.Trust {
			return number
		}
	}
	return portalv1.AddressTrust_ADDRESS_TRUST_VERIFIED
}

// outsideSecretDoc is the client secret for the provider.
type outsideSecretDoc struct {
	Secret string `json:"secret"`
}

// claimDoc says who owns a domain, or all other domains of a company.
type claimDoc struct {
	Company       string `json:"company"`
	Authenticator string `json:"authenticator"`
}

func (d *authenticatorDoc) message(p *Portal, id string, version store.Revision, secret bool) *portalv1.Authenticator {
	return &portalv1.Authenticator{
		Id: id, Name: d.Name, Issuer: d.Issuer, ClientId: d.ClientID, HasSecret: secret, Domains: d.Domains,
		AllOthers: d.Others, Enabled: d.Enabled, Version: uint64(version), RedirectUrl: p.publicURL() + CallbackPath,
		AddressTrust: d.trust(),
	}
}

// ListAuthenticators returns the outside authenticators of the company by name.
func (s *settingsService) ListAuthenticators(ctx context.Context, _ *portalv1.ListAuthenticatorsRequest) (*portalv1.ListAuthenticatorsResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.reads(ctx, "authenticator.list", permissionOn{v.company(), "manage_identity_providers"}); err != nil {
		return nil, err
	}
	of := v.caller.Company
	resp := &portalv1.ListAuthenticatorsResponse{ReadAt: v.token(), RedirectUrl: s.publicURL() + CallbackPath}
	for doc, err := range v.snap.Documents(ctx, authenticatorKey(of, ""), "") {
		if err != nil {
			return nil, err
		}
		var d authenticatorDoc
		if err := decode(doc, &d); err != nil {
			return nil, err
		}
		_, _, id := splitKey(doc.Key)
		_, secret, err := v.snap.Document(authenticatorSecretKey(of, id))
		if err != nil {
			return nil, err
		}
		resp.Authenticators = append(resp.Authenticators, d.message(s.Portal, id, doc.Version, secret))
	}
	slices.SortStableFunc(resp.Authenticators, func(a, b *portalv1.Authenticator) int {
		return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name))
	})
	return resp, v.addHealth(ctx, resp.Authenticators)
}

var domainName = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z0-9-]{2,63}$`)

// newAuthenticator reads and checks the authenticator in a request.
func (p *Portal) newAuthenticator(r *portalv1.SaveAuthenticatorRequest) (*authenticatorDoc, error) {
	d := &authenticatorDoc{Others: r.AllOthers, Enabled: r.Enabled}
	var err error
	if d.Name, err = line("name", r.Name, 1, 100); err != nil {
		return nil, err
	}
	if d.Issuer, err = line("issuer", r.Issuer, 1, maxURL); err != nil {
		return nil, err
	}
	if err := p.outside.CheckIssuer(d.Issuer); err != nil {
		return nil, invalid("issuer", "%v", err)
	}
	if d.ClientID, err = line("client_id", r.ClientId, 1, 200); err != nil {
		return nil, err
	}
	if len(r.ClientSecret) > maxSecret {
		return nil, invalid("client_secret", "the value has %d bytes; at most %d are allowed", len(r.ClientSecret), maxSecret)
	}
	if len(r.Domains) > maxDomains {
		return nil, invalid("domains", "the list has %d entries; at most %d are allowed", len(r.Domains), maxDomains)
	}
	for _, text := range r.Domains {
		domain, err := readDomain("domains", text)
		if err != nil {
			return nil, err
		}
		d.Domains = append(d.Domains, domain)
	}
	slices.Sort(d.Domains)
	d.Domains = slices.Compact(d.Domains)
	d.Trust = trusts[r.AddressTrust]
	if d.Trust == "" && r.AddressTrust != portalv1.AddressTrust_ADDRESS_TRUST_UNSPECIFIED {
		return nil, invalid("address_trust", "%d is unknown; use one of the API's values", r.AddressTrust)
	}
	return d, nil
}

// SaveAuthenticator creates or replaces an authenticator. If it is enabled, its provider
// must answer.
func (s *settingsService) SaveAuthenticator(ctx context.Context, r *portalv1.SaveAuthenticatorRequest) (*portalv1.SaveAuthenticatorResponse, error) {
	d, err := s.newAuthenticator(r)
	if err != nil {
		return nil, err
	}
	if done, err := s.repeats(ctx); err != nil {
		return nil, err
	} else if done == nil { // a repetition does not ask the provider again
		if err := s.probe(ctx, d); err != nil {
			return nil, err
		}
	}
	made := savedAuthenticator{created: created{r.Id}}
	if r.Id == "" {
		made.ID = newID()
	}
	written, err := s.answer(ctx, &made, func(v *view, a *action) error {
		a.called = d.Name
		a.after = d
		a.sentence = fmt.Sprintf("saved the identity provider “%s” (%s)", d.Name, d.Issuer)
		if err := v.begin(ctx, a, "authenticator.save", v.company(), "manage_identity_providers"); err != nil {
			return err
		}
		if _, err := v.mayIssue(ctx, a); err != nil {
			return err
		}
		var err error
		made.Secret, err = v.planAuthenticator(ctx, a, made.ID, d, r)
		if err != nil {
			return err
		}
		made.Issuer = d.Issuer
		made.Trust = d.Trust
		made.Relink, err = v.planIssuer(ctx, a, made.ID, d.Issuer)
		if made.Relink > 0 {
			a.sentence += "; " + humanize.Count(made.Relink, "user") + " will be linked again at their next sign-in"
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	d.Issuer = made.Issuer
	d.Trust = made.Trust
	version, err := s.replica.ParseToken(written.WrittenAt.Token)
	return &portalv1.SaveAuthenticatorResponse{
		Authenticator: d.message(s.Portal, made.ID, version, made.Secret),
		WrittenAt:     written.WrittenAt,
		UsersToRelink: uint32(made.Relink),
	}, err
}

// savedAuthenticator is the answer of SaveAuthenticator.
type savedAuthenticator struct {
	created
	Secret bool   `json:"secret"` // it has one
	Issuer string `json:"issuer"` // as the provider names itself
	Trust  string `json:"trust,omitempty"`
	Relink int    `json:"relink,omitempty"` // users who will be linked again
}

// probe checks that the provider of an enabled authenticator answers. It refuses callers
// who may not manage authenticators before it sends anything.
func (p *Portal) probe(ctx context.Context, d *authenticatorDoc) error {
	v, err := p.newest(ctx)
	if err != nil {
		return err
	}
	err = v.reads(ctx, "authenticator.save", permissionOn{v.company(), "manage_identity_providers"})
	v.close()
	if err != nil || !d.Enabled {
		return err
	}
	return p.settle(ctx, d)
}

// settle asks the provider for its issuer, which may differ slightly from what was
// entered.
func (p *Portal) settle(ctx context.Context, d *authenticatorDoc) error {
	issuer, err := p.outside.Probe(ctx, d.Issuer) // bypasses the cache
	if err == nil {
		d.Issuer = issuer
	}
	return unreachable(err)
}

// unreachable refuses an issuer that does not answer.
func unreachable(err error) error {
	if silent, ok := errors.AsType[*sso.UnreachableError](err); ok {
		return invalid("issuer", "%v", silent)
	}
	return err
}

// planAuthenticator plans the authenticator, its secret and its domains. It reports
// whether there will be a secret.
func (v *view) planAuthenticator(ctx context.Context, a *action, id string, d *authenticatorDoc, r *portalv1.SaveAuthenticatorRequest) (bool, error) {
	of := v.caller.Company
	var old authenticatorDoc
	version, err := v.document(authenticatorKey(of, id), &old)
	if err != nil {
		return false, err
	}
	_, had, err := v.snap.Document(authenticatorSecretKey(of, id))
	if err != nil {
		return false, err
	}
	switch {
	case r.Id != "" && version == 0:
		return false, notFound("authenticator", id)
	case r.IfVersion != 0 && store.Revision(r.IfVersion) != version:
		return false, conflict("another user changed the authenticator; reload and try again")
	case version == 0:
		if err := v.roomForAuthenticator(ctx); err != nil {
			return false, err
		}
	case had && old.Issuer != d.Issuer && r.ClientSecret == "":
		return false, invalid("client_secret", "the issuer has changed: enter its client secret; the old one is not sent to it")
	default:
		a.before = old
	}
	if r.AddressTrust == portalv1.AddressTrust_ADDRESS_TRUST_UNSPECIFIED {
		d.Trust = old.Trust
	}
	if err := v.planClaims(ctx, a, id, &old, d); err != nil {
		return false, err
	}
	if old.Enabled && (!d.Enabled || old.Issuer != d.Issuer) {
		if err := v.revokeAuthenticator(ctx, a, id); err != nil {
			return false, err
		}
	}
	a.document(at(version, put(authenticatorKey(of, id), d)))
	if r.ClientSecret != "" {
		a.document(putSealed(authenticatorSecretKey(of, id), outsideSecretDoc{r.ClientSecret}))
	}
	return had || r.ClientSecret != "", nil
}

// roomForAuthenticator refuses to create an authenticator beyond the limit.
func (v *view) roomForAuthenticator(ctx context.Context) error {
	n := 0
	for _, err := range v.snap.Documents(ctx, authenticatorKey(v.caller.Company, ""), "") {
		if err != nil {
			return err
		}
		n++
	}
	if n >= maxAuthenticators {
		return &Error{Code: Rule, Msg: fmt.Sprintf("the company has %d authenticators, which is the limit; delete one that is not used", n)}
	}
	return nil
}

// planClaims plans the domains of an authenticator: it claims new ones if they are free,
// and releases those that it no longer has (rule 17).
func (v *view) planClaims(ctx context.Context, a *action, id string, old, d *authenticatorDoc) error {
	mine := claimDoc{v.caller.Company, id}
	for _, domain := range d.Domains {
		var held claimDoc
		version, err := v.document(domainKey(domain), &held)
		if err != nil {
			return err
		}
		if version != 0 && held != mine {
			return takenDomain(domain)
		}
		if version == 0 {
			if err := v.portal.mayClaim(ctx, v.caller.Company, domain); err != nil {
				return err
			}
			a.document(at(0, put(domainKey(domain), mine)))
		}
	}
	for _, domain := range old.Domains {
		if !slices.Contains(d.Domains, domain) {
			a.document(drop(domainKey(domain)))
		}
	}
	return v.planOthers(a, mine, d.Others)
}

func takenDomain(domain string) error {
	return &Error{Code: Taken, Field: "domains", Rule: "17", Msg: fmt.Sprintf("domains: %s belongs to another authenticator; a domain can belong to only one. To change that authenticator, save it with its id", domain)}
}

// planOthers plans whether an authenticator has all other domains of its company.
func (v *view) planOthers(a *action, mine claimDoc, want bool) error {
	var held claimDoc
	version, err := v.document(othersKey(mine.Company), &held)
	switch {
	case err != nil:
		return err
	case want && version != 0 && held != mine:
		var other authenticatorDoc
		if _, err := v.document(authenticatorKey(held.Company, held.Authenticator), &other); err != nil {
			return err
		}
		return &Error{Code: Taken, Field: "all_others", Rule: "17", Msg: fmt.Sprintf("all_others: “%s” already handles all other domains; only one authenticator can", other.Name)}
	case want && version == 0:
		a.document(at(0, put(othersKey(mine.Company), mine)))
	case !want && held == mine:
		a.document(at(version, drop(othersKey(mine.Company))))
	}
	return nil
}

// mayClaim refuses a domain that another company has proved to own. If nobody has, it
// refuses a domain of which another company has more users, so that nobody can send
// another company's people to their own authenticator.
func (p *Portal) mayClaim(ctx context.Context, company, domain string) error {
	v, err := p.newest(ctx)
	if err != nil {
		return err
	}
	var proved provedDoc
	version, err := v.document(provedKey(domain), &proved)
	v.close()
	if err != nil || version != 0 {
		if err == nil && proved.Company != company {
			err = takenDomain(domain)
		}
		return err
	}
	users, err := p.usersOf(ctx, domain)
	if err != nil {
		return err
	}
	for of, n := range users {
		if of != company && n > users[company] {
			return takenDomain(domain)
		}
	}
	return nil
}

// usersOf counts the users of each company who have addresses of a domain.
func (p *Portal) usersOf(ctx context.Context, domain string) (map[string]int, error) {
	l, err := p.list(ctx)
	if err != nil {
		return nil, err
	}
	defer l.close()
	users := map[string]int{}
	for of, people := range l.listIndex.people {
		for _, row := range people {
			if domainOf(row.doc.Email) == domain {
				users[of]++
			}
		}
	}
	return users, nil
}

// DeleteAuthenticator deletes an authenticator. Its domains become free, and its users
// sign in with a password.
func (s *settingsService) DeleteAuthenticator(ctx context.Context, r *portalv1.DeleteAuthenticatorRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		if err := v.begin(ctx, a, "authenticator.delete", v.company(), "manage_identity_providers"); err != nil {
			return err
		}
		of := v.caller.Company
		var old authenticatorDoc
		version, err := v.document(authenticatorKey(of, r.Id), &old)
		if err != nil {
			return err
		}
		if version == 0 {
			return notFound("authenticator", r.Id)
		}
		a.called = old.Name
		a.before = old
		a.sentence = fmt.Sprintf("deleted the identity provider “%s”", old.Name)
		if err := v.planClaims(ctx, a, r.Id, &old, &authenticatorDoc{}); err != nil {
			return err
		}
		a.document(at(version, drop(authenticatorKey(of, r.Id))), drop(authenticatorSecretKey(of, r.Id)))
		return v.revokeAuthenticator(ctx, a, r.Id)
	})
}
