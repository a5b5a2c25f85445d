package portal

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// firstRunPrefix begins the keys of the hashes of one-time codes. Every member has its
// own code, and accepts those of all others.
const firstRunPrefix = DocumentPrefix + "first-run/"

// firstRunDoc is the one-time code of a member.
type firstRunDoc struct {
	Hash string `json:"hash"`
}

// offerFirstRun creates and reports this member's one-time code, if there is no company
// yet.
func (p *Portal) offerFirstRun() {
	for {
		code, err := p.makeFirstRun(p.ctx)
		if err == nil {
			p.tellFirstRun(code)
			return
		}
		if _, wait := errors.AsType[*replica.UnavailableError](err); !wait && p.ctx.Err() == nil {
			p.log.Error("the one-time code for the first run could not be created", "error", err)
			return
		}
		select {
		case <-time.After(installRetry):
		case <-p.ctx.Done():
			return
		}
	}
}

func (p *Portal) tellFirstRun(code string) {
	switch {
	case code == "":
	case p.config.FirstRun != nil:
		p.config.FirstRun(code)
	default:
		p.log.Warn("there is no company yet: create the first one with this one-time code, or with that of another node; when one code is used, the others expire", "url", p.publicURL()+"/console/first-run", "one_time_code", code)
	}
}

// makeFirstRun creates a one-time code, which replaces an earlier one of this member. It
// returns "" if there is a company.
func (p *Portal) makeFirstRun(ctx context.Context) (string, error) {
	code := strings.ToLower(rand.Text())
	made := false
	_, err := p.act(WithCaller(ctx, &Caller{}), func(v *view, a *action) error {
		a.name = "first-run.offer"
		a.system = true
		a.quiet = true
		waiting, err := v.empty(ctx)
		made = waiting
		a.unchanged = !waiting
		a.document(putSealed(firstRunPrefix+p.node(), firstRunDoc{hashSecret(code)}))
		return err
	})
	if err != nil || !made {
		return "", err
	}
	return code, nil
}

// node returns the name of this member for keys.
func (p *Portal) node() string {
	if id := p.replica.Status().ID; id != "" {
		return id
	}
	return "this"
}

// empty reports whether there is no company yet.
func (v *view) empty(ctx context.Context) (bool, error) {
	for _, err := range v.snap.Documents(ctx, companyPrefixes, "") {
		return false, err
	}
	return true, nil
}

// GetFirstRun reports whether the installation still has no company, and otherwise what the
// sign-in page is for.
func (s *sessionService) GetFirstRun(ctx context.Context, r *portalv1.GetFirstRunRequest) (*portalv1.GetFirstRunResponse, error) {
	v, err := s.acknowledged(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	waiting, err := v.empty(ctx)
	if err != nil {
		return nil, err
	}
	if !waiting {
		return v.signInContext(ctx, r.GetReturnTo())
	}
	return &portalv1.GetFirstRunResponse{Waiting: true, RedirectUrl: s.publicURL() + CallbackPath}, nil
}

// errCode refuses a wrong one-time code.
var errCode = &Error{Code: NotSignedIn, Field: "code", Msg: "the one-time code is wrong; each node prints one when it starts, and the newest code of any node is valid"}

// errSettled refuses a first run if there is a company.
var errSettled = &Error{Code: Rule, Msg: "a company already exists: sign in, or ask an operator of the installation for another"}

// codeHash returns the hash of a one-time code as somebody entered it.
func codeHash(code string) string { return hashSecret(strings.TrimSpace(code)) }

// checkCode refuses a hash that is not that of a member's one-time code. It refuses every
// hash if there is a company.
func (v *view) checkCode(ctx context.Context, hash string) error {
	if waiting, err := v.empty(ctx); err != nil || !waiting {
		if err == nil {
			err = errSettled
		}
		return err
	}
	right := 0
	for doc, err := range v.snap.Documents(ctx, firstRunPrefix, "") {
		if err != nil {
			return err
		}
		var d firstRunDoc
		if err := decode(doc, &d); err != nil {
			return err
		}
		right |= subtle.ConstantTimeCompare([]byte(d.Hash), []byte(hash))
	}
	if right == 0 {
		return errCode
	}
	return nil
}

// founding describes the first company of an installation.
type founding struct {
	Company   string     `json:"company"` // id
	Name      string     `json:"name"`
	User      string     `json:"user"` // id of the first person
	First     *userDoc   `json:"first"`
	Purchases []purchase `json:"purchases,omitempty"`
}

type purchase struct {
	Service  string `json:"service"` // id
	Licenses uint32 `json:"licences"`
}

// CompleteFirstRun creates the first company with its first user, who becomes
// administrator of the company, owner of its subscriptions (rule 19) and operator of the
// installation.
func (s *sessionService) CompleteFirstRun(ctx context.Context, r *portalv1.CompleteFirstRunRequest) (*portalv1.SignInResponse, error) {
	if err := s.mayBegin(ctx, r.Code); err != nil {
		return nil, err
	}
	f, err := readFounding(r)
	if err != nil {
		return nil, err
	}
	password, err := s.newPassword(ctx, r.Password, f.First.Email, defaultPolicies)
	if err != nil {
		return nil, err
	}
	return s.found(ctx, f, codeHash(r.Code), "password", "", func(a *action) {
		a.document(putSealed(passwordKey(f.Company, f.User), password))
	})
}

// mayBegin checks the one-time code before anything else in a request is looked at.
func (p *Portal) mayBegin(ctx context.Context, code string) error {
	v, err := p.newest(ctx)
	if err != nil {
		return err
	}
	defer v.close()
	return v.checkCode(ctx, codeHash(code))
}

// readFounding checks the description of a first company, apart from how its first user
// signs in.
func readFounding(r *portalv1.CompleteFirstRunRequest) (*founding, error) {
	f := &founding{User: newID()}
	var err error
	if f.First, err = newPerson(r.Email, r.GivenName, r.Surname); err != nil {
		return nil, err
	}
	if f.Company, f.Name, err = companyName(r.CompanyId, r.CompanyName); err != nil {
		return nil, under("company_", err)
	}
	bought := map[string]bool{}
	for _, b := range r.Purchases {
		service := serviceID(b.GetService())
		switch {
		case service == "":
			return nil, invalid("purchases", "a service is missing; choose one of the five services")
		case bought[service]:
			return nil, ruleViolation("2", "%s is listed twice; a company has at most one of each service", serviceName(service))
		case b.Licences == 0:
			return nil, invalid("purchases", "buy at least one license of %s", serviceName(service))
		}
		bought[service] = true
		f.Purchases = append(f.Purchases, purchase{service, b.Licences})
	}
	return f, nil
}

// found creates the first company in one transaction, and begins the session of its first
// user. also adds how they sign in. If two requests come at the same time, one fails
// because both delete the codes.
func (p *Portal) found(ctx context.Context, f *founding, hash, by, authenticator string, also func(a *action)) (*portalv1.SignInResponse, error) {
	ctx = p.actingAs(ctx, &emailDoc{Company: f.Company, User: f.User})
	who := &account{emailDoc: emailDoc{f.Company, f.User}, policies: defaultPolicies, authenticator: authenticator}
	var session *begun
	written, err := p.act(ctx, func(v *view, a *action) (err error) {
		a.name = "company.create"
		a.company = f.Company
		a.system = true
		if err := v.checkCode(ctx, hash); err != nil {
			return err
		}
		if err := v.planFounding(ctx, a, f); err != nil {
			return err
		}
		also(a)
		session, err = v.newSession(ctx, who, by)
		if err != nil {
			return err
		}
		a.document(session.updates...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &portalv1.SignInResponse{Token: session.token, ExpiresAt: timestamppb.New(session.expires), WrittenAt: written.WrittenAt}, nil
}

// planFounding plans the company, its first user and subscriptions, and deletes the
// codes.
func (v *view) planFounding(ctx context.Context, a *action, f *founding) error {
	for doc, err := range v.snap.Documents(ctx, firstRunPrefix, "") {
		if err != nil {
			return err
		}
		gone := store.DocumentUpdate{Key: doc.Key}
		a.document(at(doc.Version, gone))
	}
	bought := make([]string, 0, len(f.Purchases))
	for _, b := range f.Purchases {
		if err := v.buy(a, f.Company, f.Company+"-"+b.Service, b.Service, b.Licenses, f.User); err != nil {
			return err
		}
		bought = append(bought, fmt.Sprintf("%s (%d licenses)", serviceName(b.Service), b.Licenses))
	}
	a.service = ""
	a.actor = f.First
	if err := v.foundCompany(a, f.Company, f.Name, f.User, f.First); err != nil {
		return err
	}
	a.sentence = fmt.Sprintf("created the company “%s” and became its administrator and operator of the installation", f.Name)
	if len(bought) > 0 {
		a.sentence += "; bought " + enumerate(bought, "and")
	}
	a.relation(store.Create, installation, "operator", subject(user(f.User), ""))
	return nil
}
