package portal

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/lib/netaddr"
	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Limits on clients.
const (
	maxClients      = 50 // of one company
	maxRedirectURLs = 10
	maxURL          = 500
)

func clientKey(company, id string) string { return companyPrefix(company) + "client/" + id }
func clientSecretKey(company, id string) string {
	return companyPrefix(company) + "client-secret/" + id
}

// clientDoc is the portal of a service, an OpenID Connect client. Its id begins with that
// of its company.
type clientDoc struct {
	Service      string    `json:"service"`
	Name         string    `json:"name"`
	RedirectURLs []string  `json:"redirect_urls"`
	LogoutURLs   []string  `json:"logout_urls,omitempty"`
	Public       bool      `json:"public,omitempty"`
	PortalURL    string    `json:"portal_url,omitempty"`
	WorkspaceURL string    `json:"workspace_url,omitempty"`
	DiagramURL   string    `json:"diagram_url,omitempty"`
	Backchannel  string    `json:"backchannel_logout_url,omitempty"`
	Algorithm    string    `json:"algorithm,omitempty"` // "": ES256, which all clients used before this could be chosen
	Created      time.Time `json:"created"`
}

// secretDoc has the SHA-256 of a client secret. The secret has 130 random bits, so it
// needs no slow hash.
type secretDoc struct {
	Hash string `json:"hash"`
}

func hashSecret(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// ListClients returns the portals of services by name.
func (s *settingsService) ListClients(ctx context.Context, _ *portalv1.ListClientsRequest) (*portalv1.ListClientsResponse, error) {
	v, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.need(ctx, v.company(), "manage_identity_providers"); err != nil {
		return nil, err
	}
	resp := &portalv1.ListClientsResponse{Issuer: s.Issuer(), ReadAt: v.token()}
	for doc, err := range v.snap.Documents(ctx, clientKey(v.caller.Company, ""), "") {
		if err != nil {
			return nil, err
		}
		var d clientDoc
		if err := decode(doc, &d); err != nil {
			return nil, err
		}
		_, _, id := splitKey(doc.Key)
		resp.Clients = append(resp.Clients, d.message(id, doc.Version))
	}
	slices.SortStableFunc(resp.Clients, func(a, b *portalv1.Client) int {
		return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name))
	})
	return resp, nil
}

func (d *clientDoc) message(id string, version store.Revision) *portalv1.Client {
	return &portalv1.Client{
		Id: id, Service: serviceNumber(d.Service), Name: d.Name, RedirectUrls: d.RedirectURLs, LogoutUrls: d.LogoutURLs,
		Public: d.Public, PortalUrl: d.PortalURL, WorkspaceUrl: d.WorkspaceURL, DiagramUrl: d.DiagramURL, CreatedAt: timestamppb.New(d.Created), Version: uint64(version),
		BackchannelLogoutUrl: d.Backchannel, SigningAlgorithm: portalv1.SigningAlgorithm(portalv1.SigningAlgorithm_value[algorithmPrefix+d.algorithm()]),
	}
}

const algorithmPrefix = "SIGNING_ALGORITHM_"

// algorithm returns the algorithm that signs tokens for the client.
func (d *clientDoc) algorithm() string { return cmp.Or(d.Algorithm, "ES256") }

// SaveClient creates or replaces the portal of a service.
func (s *settingsService) SaveClient(ctx context.Context, r *portalv1.SaveClientRequest) (*portalv1.SaveClientResponse, error) {
	d, err := newClient(r)
	if err != nil {
		return nil, err
	}
	caller := CallerOf(ctx)
	made := savedClient{created: created{r.Id}}
	secret := ""
	if r.Id == "" {
		made.ID = caller.Company + "." + d.Service + "." + newID()[:10]
	}
	if !d.Public && (r.Id == "" || r.NewSecret) {
		secret = rand.Text()
	}
	written, err := s.answer(ctx, &made, func(v *view, a *action) error {
		id := made.ID
		a.called = d.Name
		a.sentence = fmt.Sprintf("saved the portal “%s” of %s", d.Name, serviceName(d.Service))
		a.service = d.Service
		a.after = d
		if err := v.begin(ctx, a, "client.save", v.company(), "manage_identity_providers"); err != nil {
			return err
		}
		if _, err := v.mayIssue(ctx, a); err != nil {
			return err
		}
		var old clientDoc
		version, err := v.document(clientKey(caller.Company, id), &old)
		if err != nil {
			return err
		}
		switch {
		case r.Id != "" && version == 0:
			return notFound("client", id)
		case r.Id != "" && old.Service != d.Service:
			return invalid("service", "the service of a client cannot change; delete the client and create another one")
		case r.IfVersion != 0 && store.Revision(r.IfVersion) != version:
			return conflict("another user changed the client; reload and try again")
		case r.Id != "" && old.Public && !d.Public && secret == "":
			return invalid("new_secret", "a client that is no longer public needs a secret; set new_secret")
		case r.Id == "":
			if err := v.limitClients(ctx); err != nil {
				return err
			}
			old.Created = v.engine.Now
			old.Algorithm = "RS256"
		default:
			a.before = old
		}
		if r.SigningAlgorithm == portalv1.SigningAlgorithm_SIGNING_ALGORITHM_UNSPECIFIED {
			d.Algorithm = old.Algorithm
		}
		d.Created = old.Created
		made.At = old.Created
		made.Algorithm = d.Algorithm
		a.document(at(version, put(clientKey(caller.Company, id), d)))
		switch {
		case secret != "":
			a.document(putSealed(clientSecretKey(caller.Company, id), secretDoc{hashSecret(secret)}))
		case d.Public:
			a.document(drop(clientSecretKey(caller.Company, id)))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	d.Created = made.At
	d.Algorithm = made.Algorithm
	if written.again && secret != "" {
		return nil, errOnce("the client " + made.ID)
	}
	version, err := s.replica.ParseToken(written.WrittenAt.Token)
	return &portalv1.SaveClientResponse{Client: d.message(made.ID, version), Secret: secret, WrittenAt: written.WrittenAt}, err
}

// savedClient is the remembered answer of SaveClient.
type savedClient struct {
	created
	At        time.Time `json:"at"` // when the client was created
	Algorithm string    `json:"algorithm,omitempty"`
}

// limitClients refuses to create a client beyond the limit.
func (v *view) limitClients(ctx context.Context) error {
	n := 0
	for _, err := range v.snap.Documents(ctx, clientKey(v.caller.Company, ""), "") {
		if err != nil {
			return err
		}
		n++
	}
	if n >= maxClients {
		return &Error{Code: Rule, Msg: fmt.Sprintf("the company has %d clients, which is the limit; delete one that is not used", n)}
	}
	return nil
}

// newClient reads and checks the client in a request.
func newClient(r *portalv1.SaveClientRequest) (*clientDoc, error) {
	d := &clientDoc{Service: serviceID(r.Service), Public: r.Public}
	if d.Service == "" {
		return nil, invalid("service", "a value is required; choose one of the five services")
	}
	var err error
	if d.Name, err = line("name", r.Name, 1, 100); err != nil {
		return nil, err
	}
	if len(r.RedirectUrls) == 0 {
		return nil, invalid("redirect_urls", "at least one redirect URI is required")
	}
	if d.RedirectURLs, err = readURLs("redirect_urls", r.RedirectUrls); err != nil {
		return nil, err
	}
	if d.LogoutURLs, err = readURLs("logout_urls", r.LogoutUrls); err != nil {
		return nil, err
	}
	if r.PortalUrl != "" {
		if d.PortalURL, err = readURL("portal_url", r.PortalUrl); err != nil {
			return nil, err
		}
	}
	if d.WorkspaceURL, err = readLinkURL("workspace", r.WorkspaceUrl); err != nil {
		return nil, err
	}
	if d.DiagramURL, err = readLinkURL("diagram", r.DiagramUrl); err != nil {
		return nil, err
	}
	if r.BackchannelLogoutUrl != "" {
		if d.Backchannel, err = readURL("backchannel_logout_url", r.BackchannelLogoutUrl); err != nil {
			return nil, err
		}
	}
	name, ok := portalv1.SigningAlgorithm_name[int32(r.SigningAlgorithm)]
	if !ok {
		return nil, invalid("signing_algorithm", "%d is unknown; use RS256 or ES256", r.SigningAlgorithm)
	}
	if r.SigningAlgorithm != portalv1.SigningAlgorithm_SIGNING_ALGORITHM_UNSPECIFIED {
		d.Algorithm = strings.TrimPrefix(name, algorithmPrefix)
	}
	return d, nil
}

func readURLs(field string, texts []string) ([]string, error) {
	if len(texts) > maxRedirectURLs {
		return nil, invalid(field, "the list has %d entries; at most %d are allowed", len(texts), maxRedirectURLs)
	}
	var out []string
	for _, text := range texts {
		u, err := readURL(field, text)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(out, u) {
			out = append(out, u)
		}
	}
	return out, nil
}

// readURL checks a URL of a service. It must use https, or http on a loopback address
// (RFC 8252, section 7.3), and have no fragment (RFC 6749, section 3.1.2).
func readURL(field, text string) (string, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Host == "" || len(text) > maxURL || u.User != nil || u.Fragment != "" || strings.ContainsAny(text, " *"):
		return "", invalid(field, "%.80q is not valid; expected a URL such as https://modeler.example.com/callback, without a fragment", text)
	case u.Scheme != "https" && (u.Scheme != "http" || !netaddr.URLLoopback(u.Hostname())):
		return "", invalid(field, "%.80q must be https; http is allowed for localhost only", text)
	}
	return text, nil
}

// DeleteClient deletes the portal of a service. Nobody can sign in to it any more.
func (s *settingsService) DeleteClient(ctx context.Context, r *portalv1.DeleteClientRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		if err := v.begin(ctx, a, "client.delete", v.company(), "manage_identity_providers"); err != nil {
			return err
		}
		var old clientDoc
		version, err := v.document(clientKey(v.caller.Company, r.Id), &old)
		if err != nil {
			return err
		}
		if version == 0 {
			return notFound("client", r.Id)
		}
		a.called = old.Name
		a.service = old.Service
		a.before = old
		a.sentence = fmt.Sprintf("deleted the portal “%s” of %s", old.Name, serviceName(old.Service))
		gone := drop(clientKey(v.caller.Company, r.Id))
		a.document(at(version, gone), drop(clientSecretKey(v.caller.Company, r.Id)))
		return nil
	})
}

// ServiceClient is the portal of a service as a client of the identity provider.
type ServiceClient struct {
	ID, Company, Service, Name string
	RedirectURLs, LogoutURLs   []string
	BackchannelLogoutURL       string // is told when a session ends; "": none
	Algorithm                  string // that signs its tokens: RS256 or ES256
	Public                     bool
	secret                     string // hash; "" for a public client
}

// Proves reports whether a secret is the client's.
func (c *ServiceClient) Proves(secret string) bool {
	return c.secret != "" && subtle.ConstantTimeCompare([]byte(hashSecret(secret)), []byte(c.secret)) == 1
}

// ServiceClient returns the client with an id, or a *Error if there is none.
func (p *Portal) ServiceClient(ctx context.Context, id string) (*ServiceClient, error) {
	v, err := p.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	of, _, _ := strings.Cut(id, ".")
	var d clientDoc
	version, err := v.document(clientKey(of, id), &d)
	if err != nil {
		return nil, err
	}
	if version == 0 {
		return nil, &Error{Code: NotFound, Msg: fmt.Sprintf("there is no client %.64q", id)}
	}
	var secret secretDoc
	if _, err := v.document(clientSecretKey(of, id), &secret); err != nil {
		return nil, err
	}
	return &ServiceClient{
		ID: id, Company: of, Service: d.Service, Name: d.Name,
		RedirectURLs: d.RedirectURLs, LogoutURLs: d.LogoutURLs, BackchannelLogoutURL: d.Backchannel, Algorithm: d.algorithm(),
		Public: d.Public, secret: secret.Hash,
	}, nil
}

// Entrant is a user who enters the portal of a service.
type Entrant struct {
	User, Email, GivenName, Surname string
	EmailVerified                   bool // Pemba knows that the address is theirs
	Company, CompanyName            string
	Subscription                    string
}

// Enter returns what the portal of a service learns about a user who enters it. It
// requires the permission access_portal on the company's subscription, and otherwise
// returns a *Error, which the audit log records.
func (p *Portal) Enter(ctx context.Context, userID string, c *ServiceClient) (*Entrant, error) {
	caller := *CallerOf(ctx)
	caller.User = userID
	caller.Company = c.Company
	ctx = WithCaller(ctx, &caller)
	v, err := p.read(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	var u userDoc
	version, err := v.document(userKey(c.Company, userID), &u)
	if err != nil {
		return nil, err
	}
	sub := subscription(c.Company + "-" + c.Service)
	if version == 0 { // of another company
		return nil, &Error{Code: NotAllowed, Resource: sub, Permission: "access_portal", Msg: "this portal belongs to another company"}
	}
	if err := v.need(ctx, sub, "access_portal"); err != nil {
		if !session.IsPassive(ctx) {
			p.refused(ctx, &action{name: "service.enter", on: sub, permission: "access_portal", service: c.Service, called: c.Name}, err)
		}
		return nil, err
	}
	var of companyDoc
	if _, err := v.document(companyKey(c.Company), &of); err != nil {
		return nil, err
	}
	verified, err := v.verifiedEmail(c.Company, userID, u.Email)
	if err != nil {
		return nil, err
	}
	return &Entrant{
		User: userID, Email: u.Email, EmailVerified: verified, GivenName: u.GivenName, Surname: u.Surname,
		Company: c.Company, CompanyName: of.Name, Subscription: sub.ID,
	}, nil
}

// Entered records in the audit log that a user entered the portal of a service.
func (p *Portal) Entered(ctx context.Context, e *Entrant, c *ServiceClient) {
	caller := *CallerOf(ctx)
	caller.User = e.User
	caller.Company = e.Company
	v, err := p.read(WithCaller(ctx, &caller))
	if err != nil {
		p.log.Warn("an audit record could not be written", "error", err)
		return
	}
	defer v.close()
	note := v.entry("service.enter", "subscription:"+e.Subscription, c.Name)
	note.Service = c.Service
	note.Result = resultAllowed
	note.Sentence = "entered " + c.Name
	p.notes.add(e.Company, note)
}

// Issuer returns the issuer URL of the identity provider.
func (p *Portal) Issuer() string { return strings.TrimSuffix(p.config.PublicURL, "/") + "/oidc" }

// EndSession ends the caller's session, and the others of their browser. It is not an error
// if the session has already ended.
func (p *Portal) EndSession(ctx context.Context, c *Caller) error {
	_, err := p.SessionService().SignOut(WithCaller(ctx, c), &portalv1.SignOutRequest{})
	return err
}
