package portal

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/replica"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Resolver looks up DNS text records. *net.Resolver is one.
type Resolver interface {
	LookupTXT(ctx context.Context, name string) ([]string, error)
}

// lookupTime is how long to wait for an answer from DNS.
const lookupTime = 10 * time.Second

// maxProved is how many domains a company may prove.
const maxProved = 200

const provedPrefix = DocumentPrefix + "proved-domain/"

// provedKey is the key of the document that says which company has proved a domain.
func provedKey(domain string) string { return provedPrefix + domain }

// provedDoc says which company has proved a domain.
type provedDoc struct {
	Company string    `json:"company"`
	By      string    `json:"by"` // "dns" or "operator"
	At      time.Time `json:"at"`
}

// readDomain checks and normalizes a domain in a request.
func readDomain(field, text string) (string, error) {
	domain := strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "@")
	if len(domain) > maxEmail || !domainName.MatchString(domain) {
		return "", invalid(field, "%.100q is not a domain; expected a name such as example.com", text)
	}
	return domain, nil
}

// proof returns the DNS record by which a company proves a domain. It is derived from the
// installation, company and domain, so that it stays the same and no other company can
// use it.
func (p *Portal) proof(company, domain string) (name, value string) {
	sum := sha256.Sum256([]byte(p.Issuer() + "\x00" + company + "\x00" + domain))
	code := base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(sum[:20])
	return "_pemba." + domain, "pemba-domain=" + strings.ToLower(code)
}

// ListDomains returns the domains of the company's authenticators, and those that it has
// proved.
func (s *settingsService) ListDomains(ctx context.Context, _ *portalv1.ListDomainsRequest) (*portalv1.ListDomainsResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.reads(ctx, "domain.list", permissionOn{v.company(), "manage_identity_providers"}); err != nil {
		return nil, err
	}
	of := v.caller.Company
	taken, err := v.takenDomains(ctx)
	if err != nil {
		return nil, err
	}
	proved, err := v.provedDomains(ctx, of)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.ListDomainsResponse{ReadAt: v.token()}
	for domain := range proved {
		if _, ok := taken[domain]; !ok {
			taken[domain] = ""
		}
	}
	for domain, authenticator := range taken {
		d := &portalv1.Domain{Domain: domain, AuthenticatorId: authenticator}
		if by, ok := proved[domain]; ok {
			d.Proved = true
			d.ProvedBy = by.By
			d.ProvedAt = timestamppb.New(by.At)
		}
		d.RecordName, d.RecordValue = s.proof(of, domain)
		resp.Domains = append(resp.Domains, d)
	}
	slices.SortFunc(resp.Domains, func(a, b *portalv1.Domain) int { return cmp.Compare(a.Domain, b.Domain) })
	return resp, nil
}

// takenDomains returns the domains of the caller's authenticators, each with the id of
// its authenticator.
func (v *view) takenDomains(ctx context.Context) (map[string]string, error) {
	out := map[string]string{}
	for doc, err := range v.snap.Documents(ctx, authenticatorKey(v.caller.Company, ""), "") {
		if err != nil {
			return nil, err
		}
		var d authenticatorDoc
		if err := decode(doc, &d); err != nil {
			return nil, err
		}
		_, _, id := splitKey(doc.Key)
		for _, domain := range d.Domains {
			out[domain] = id
		}
	}
	return out, nil
}

// provedDomains returns the domains that a company has proved.
func (v *view) provedDomains(ctx context.Context, of string) (map[string]provedDoc, error) {
	out := map[string]provedDoc{}
	for doc, err := range v.snap.Documents(ctx, provedPrefix, "") {
		if err != nil {
			return nil, err
		}
		var d provedDoc
		if err := decode(doc, &d); err != nil {
			return nil, err
		}
		if d.Company == of {
			out[doc.Key[len(provedPrefix):]] = d
		}
	}
	return out, nil
}

// ProveDomain looks up the DNS record that proves a domain, and records the result.
func (s *settingsService) ProveDomain(ctx context.Context, r *portalv1.ProveDomainRequest) (*portalv1.Written, error) {
	domain, err := readDomain("domain", r.Domain)
	if err != nil {
		return nil, err
	}
	if done, err := s.repeats(ctx); err != nil {
		return nil, err
	} else if done == nil { // a repetition does not look it up again
		if err := s.lookUp(ctx, domain); err != nil {
			return nil, err
		}
	}
	return s.act(ctx, func(v *view, a *action) error {
		a.called = domain
		a.sentence = fmt.Sprintf("proved by a DNS record that the domain %s belongs to the company", domain)
		if err := v.begin(ctx, a, "domain.prove", v.company(), "manage_identity_providers"); err != nil {
			return err
		}
		return v.planProof(ctx, a, v.caller.Company, domain, "dns")
	})
}

// lookUp refuses a domain that has no record for the caller's company. It refuses callers
// who may not manage authenticators before it asks DNS.
func (p *Portal) lookUp(ctx context.Context, domain string) error {
	v, err := p.newest(ctx)
	if err != nil {
		return err
	}
	err = v.reads(ctx, "domain.prove", permissionOn{v.company(), "manage_identity_providers"})
	of := v.caller.Company
	v.close()
	if err != nil {
		return err
	}
	name, value := p.proof(of, domain)
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	records, err := p.config.Resolver.LookupTXT(ctx, name+".") // the final dot bypasses the search list of this machine
	missing, known := errors.AsType[*net.DNSError](err)
	switch {
	case known && missing.IsNotFound, err == nil && len(records) == 0:
		return invalid("domain", "%s has no TXT record %s: add it with the value %s, and try again once it is published, which may take an hour", domain, name, value)
	case err != nil:
		p.log.Warn("DNS lookup of a domain failed", "domain", domain, "error", err)
		return &replica.UnavailableError{Msg: "the DNS lookup of " + name + " failed: try again", RetryAfter: 5 * time.Second}
	case !slices.ContainsFunc(records, func(text string) bool { return strings.EqualFold(strings.TrimSpace(text), value) }):
		return invalid("domain", "the TXT record %s does not have the value %s: correct it, or add another record; changes may take an hour to propagate", name, value)
	}
	return nil
}

// planProof plans that a company has proved a domain.
func (v *view) planProof(ctx context.Context, a *action, of, domain, by string) error {
	var old provedDoc
	version, err := v.document(provedKey(domain), &old)
	switch {
	case err != nil:
		return err
	case old.Company == of:
		a.unchanged = true
		return nil
	case version != 0 && by != "operator":
		return &Error{Code: Taken, Field: "domain", Msg: fmt.Sprintf("domain: %s was verified by another company; an operator of the installation can assign it to you", domain)}
	}
	all, err := v.provedDomains(ctx, of)
	if err != nil {
		return err
	}
	if len(all) >= maxProved {
		return &Error{Code: Rule, Msg: fmt.Sprintf("the company has verified %d domains, which is the limit; release one", len(all))}
	}
	a.after = map[string]any{"domain": domain, "by": by}
	a.document(at(version, put(provedKey(domain), provedDoc{of, by, v.engine.Now})))
	return nil
}

// ReleaseDomain forgets that the company has proved a domain.
func (s *settingsService) ReleaseDomain(ctx context.Context, r *portalv1.ReleaseDomainRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		if err := v.begin(ctx, a, "domain.release", v.company(), "manage_identity_providers"); err != nil {
			return err
		}
		var old provedDoc
		version, err := v.document(provedKey(strings.ToLower(r.Domain)), &old)
		if err != nil {
			return err
		}
		if version == 0 || old.Company != v.caller.Company {
			return notFound("proved domain", r.Domain)
		}
		a.called = r.Domain
		a.before = old
		a.sentence = fmt.Sprintf("released the domain %s, which the company had proved", r.Domain)
		a.document(at(version, drop(provedKey(strings.ToLower(r.Domain)))))
		return nil
	})
}

// SetDomain lets an operator say whether a domain belongs to a company.
func (s *operatorService) SetDomain(ctx context.Context, r *portalv1.SetDomainRequest) (*portalv1.Written, error) {
	domain, err := readDomain("domain", r.Domain)
	if err != nil {
		return nil, err
	}
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "domain.set"
		if err := v.planAsOperator(ctx, a); err != nil {
			return err
		}
		if _, ok, err := v.snap.Document(companyKey(r.CompanyId)); err != nil || !ok {
			if err != nil {
				return err
			}
			return &Error{Code: NotFound, Msg: fmt.Sprintf("there is no company %.64q", r.CompanyId)}
		}
		a.company = r.CompanyId
		a.target = company(r.CompanyId)
		a.called = domain
		if r.Proved {
			a.sentence = fmt.Sprintf("confirmed that the domain %s belongs to the company", domain)
			return v.planProof(ctx, a, r.CompanyId, domain, "operator")
		}
		var old provedDoc
		version, err := v.document(provedKey(domain), &old)
		if err != nil {
			return err
		}
		if old.Company != r.CompanyId {
			a.unchanged = true
			return nil
		}
		a.before = old
		a.sentence = fmt.Sprintf("withdrew the company's proof of the domain %s", domain)
		a.document(at(version, drop(provedKey(domain))))
		return nil
	})
}
