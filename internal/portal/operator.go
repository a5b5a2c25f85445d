package portal

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/format/normalize"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// operatorService is pemba.portal.v1.OperatorService: companies and what they buy.
type operatorService struct {
	portalv1.UnimplementedOperatorServiceServer
	*Portal
}

// planAsOperator requires the caller to be an operator: by a key with the role admin, or as an
// active person with the permission operate on the installation. Until that is checked,
// the action belongs to the caller's own company: a refusal is recorded there, so nobody
// can write into the audit logs of other companies.
func (v *view) planAsOperator(ctx context.Context, a *action) error {
	if v.caller.Admin {
		a.system = true
		return nil
	}
	a.on = installation
	a.permission = "operate"
	if err := v.need(ctx, a.on, a.permission); err != nil {
		return err
	}
	return v.requirePermission(ctx, a, v.company(), "sign_in") // a deactivated operator has no rights at all
}

// planSubscriptionAsOperator begins an operator's action on a subscription of any company, and returns
// the subscription's document.
func (v *view) planSubscriptionAsOperator(ctx context.Context, a *action, id string) (*subscriptionDoc, store.Revision, error) {
	if err := v.planAsOperator(ctx, a); err != nil {
		return nil, 0, err
	}
	of, err := v.companyOf(id)
	if err != nil {
		return nil, 0, err
	}
	if of == "" {
		return nil, 0, &Error{Code: NotFound, Msg: fmt.Sprintf("there is no subscription %.64q; its id is COMPANY-SERVICE, such as acme-modeler", id)}
	}
	var d subscriptionDoc
	version, err := v.document(subscriptionKey(of, id), &d)
	a.company = of
	a.target = subscription(id)
	a.called = "the subscription of " + serviceName(d.Service)
	a.service = d.Service
	return &d, version, err
}

// CreateCompany creates a company with its first administrator.
func (s *operatorService) CreateCompany(ctx context.Context, r *portalv1.CreateCompanyRequest) (*portalv1.CreateCompanyResponse, error) {
	first, err := newPerson(r.AdministratorEmail, r.AdministratorGivenName, r.AdministratorSurname)
	if err != nil {
		return nil, under("administrator_", err)
	}
	id, name, err := companyName(r.Id, r.Name)
	if err != nil {
		return nil, err
	}
	made := foundedCompany{created: created{newID()}}
	written, err := s.answer(ctx, &made, func(v *view, a *action) error {
		a.name = "company.create"
		if err := v.planAsOperator(ctx, a); err != nil {
			return err
		}
		a.company = id
		made.At = v.engine.Now
		return v.foundCompany(a, id, name, made.ID, first)
	})
	if err != nil {
		return nil, err
	}
	resp := &portalv1.CreateCompanyResponse{AdministratorId: made.ID, WrittenAt: written.WrittenAt}
	resp.Company = &portalv1.Company{Id: id, Name: name, Users: 1, CreatedAt: timestamppb.New(made.At)}
	if r.NoLink {
		return resp, nil
	}
	if resp.ActivationLink, err = s.sendLink(ctx, id, made.ID, "", firstOr(written.again)); err != nil { // the company exists, and another link can be requested
		s.log.Warn("the invitation link for a company's first administrator could not be created", "company", id, "error", err)
	}
	return resp, nil
}

// foundedCompany is the result of CreateCompany that a repeated call returns: the
// administrator, and the time.
type foundedCompany struct {
	created
	At time.Time `json:"at"`
}

// foundCompany plans a company with its first user, who is its administrator.
func (v *view) foundCompany(a *action, id, name, userID string, first *userDoc) error {
	if _, ok, err := v.snap.Document(companyKey(id)); err != nil || ok {
		if err != nil {
			return err
		}
		return &Error{Code: Taken, Field: "id", Msg: fmt.Sprintf("id: the company %q already exists; choose another id", id)}
	}
	c := company(id)
	now := v.engine.Now
	a.target = c
	a.called = name
	a.after = map[string]any{"name": name, "administrator": first.Email}
	a.sentence = fmt.Sprintf("created the company “%s” with the administrator %s", name, first.name())
	a.document(at(0, put(companyKey(id), companyDoc{Name: name, Created: now})))
	if err := v.addPerson(a, id, userID, first); err != nil {
		return err
	}
	a.document(put(verifiedKey(id, userID), verifiedDoc{first.Email})) // an operator vouches for the address
	a.relation(store.Create, c, "administrator", subject(user(userID), ""))
	return nil
}

// addPerson plans a new user of a company.
func (v *view) addPerson(a *action, of, userID string, d *userDoc) error {
	if err := v.claimEmail(a, of, userID, d.Email); err != nil {
		return err
	}
	d.Created = v.engine.Now
	a.document(at(0, put(userKey(of, userID), d)))
	a.relation(store.Create, company(of), "pool_user", subject(user(userID), ""))
	return nil
}

var companyID = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])$`)

// companyName reads the id and the name of a new company. A missing id is derived from
// the name.
func companyName(id, name string) (string, string, error) {
	name, err := line("name", name, 1, 100)
	if err != nil {
		return "", "", err
	}
	if id == "" {
		id = strings.Trim(regexp.MustCompile(`[^a-z0-9]+`).ReplaceAllString(strings.ToLower(name), "-"), "-")
		id = strings.Trim(id[:min(len(id), 40)], "-")
	}
	if !companyID.MatchString(id) {
		return "", "", invalid("id", "%.50q is not valid; an id must have 2 to 40 characters from a-z, 0-9 and -, and must not begin or end with -", id)
	}
	return id, name, nil
}

// ListCompanies returns the companies of the installation by name.
func (s *operatorService) ListCompanies(ctx context.Context, r *portalv1.ListCompaniesRequest) (*portalv1.ListCompaniesResponse, error) {
	l, err := s.list(ctx)
	if err != nil {
		return nil, err
	}
	defer l.close()
	if !l.caller.Admin {
		if err := l.need(ctx, installation, "observe"); err != nil {
			return nil, err
		}
	}
	var rows []sorted[string]
	search := normalize.Fold(r.Search)
	for id, name := range l.listIndex.companies {
		if strings.Contains(normalize.Fold(name), search) || strings.Contains(id, search) {
			rows = append(rows, sorted[string]{normalize.Fold(name), id, id})
		}
	}
	page, next, err := cut(rows, r.Paging, false)
	if err != nil {
		return nil, err
	}
	resp := &portalv1.ListCompaniesResponse{Page: l.page(next, len(rows))}
	for _, id := range page {
		row, err := l.companyRow(ctx, id)
		if err != nil {
			return nil, err
		}
		resp.Companies = append(resp.Companies, row)
	}
	return resp, nil
}

func (l *listing) companyRow(ctx context.Context, id string) (*portalv1.Company, error) {
	var d companyDoc
	if _, err := l.document(companyKey(id), &d); err != nil {
		return nil, err
	}
	row := &portalv1.Company{Id: id, Name: d.Name, CreatedAt: timestamppb.New(d.Created), Users: uint64(len(l.listIndex.people[id]))}
	subs, err := l.subscriptionsOf(id)
	if err != nil {
		return nil, err
	}
	for _, sub := range subs {
		service, err := l.single(subscription(sub), "service", "service")
		if err != nil {
			return nil, err
		}
		row.Services = append(row.Services, serviceNumber(service))
		var bought subscriptionDoc
		if _, err := l.document(subscriptionKey(id, sub), &bought); err != nil {
			return nil, err
		}
		used, err := l.licensesInUse(ctx, id, sub)
		if err != nil {
			return nil, err
		}
		entry := &portalv1.CompanySubscription{Id: sub, Service: serviceNumber(service), Licences: bought.Licenses, LicencesUsed: used}
		if bought.ended() {
			entry.EndedAt = timestamppb.New(bought.Ended)
		}
		row.Subscriptions = append(row.Subscriptions, entry)
	}
	slices.Sort(row.Services)
	return row, nil
}

// CreateSubscription records a purchase: the company gets one of the five services.
func (s *operatorService) CreateSubscription(ctx context.Context, r *portalv1.CreateSubscriptionRequest) (*portalv1.CreateSubscriptionResponse, error) {
	service := serviceID(r.Service)
	if service == "" {
		return nil, invalid("service", "a value is required; choose one of the five services")
	}
	if r.Licences == 0 {
		return nil, invalid("licences", "must be at least 1")
	}
	id := r.CompanyId + "-" + service
	ownerEmail := normalize.Clean(r.OwnerEmail)
	written, err := s.act(ctx, func(v *view, a *action) error {
		a.name = "subscription.create"
		if err := v.planAsOperator(ctx, a); err != nil {
			return err
		}
		a.company = r.CompanyId
		if _, ok, err := v.snap.Document(companyKey(r.CompanyId)); err != nil || !ok {
			if err != nil {
				return err
			}
			return &Error{Code: NotFound, Msg: fmt.Sprintf("there is no company %.50q", r.CompanyId)}
		}
		var owner emailDoc
		if version, err := v.document(emailKey(ownerEmail), &owner); err != nil {
			return err
		} else if version == 0 || owner.Company != r.CompanyId {
			return invalid("owner_email", "%.200q is not a user of the company; create the user first", r.OwnerEmail)
		}
		if err := v.buy(a, r.CompanyId, id, service, r.Licences, owner.User); err != nil {
			return err
		}
		return v.owned(a, r.CompanyId, owner.User)
	})
	if err != nil {
		return nil, err
	}
	return &portalv1.CreateSubscriptionResponse{SubscriptionId: id, WrittenAt: written.WrittenAt}, nil
}

// buy plans a subscription with its first owner. Editors cannot share workspaces at first
// (rules 11 and 14, and the table of roles).
func (v *view) buy(a *action, of, id, service string, licenses uint32, owner string) error {
	var existing subscriptionDoc
	version, err := v.document(subscriptionKey(of, id), &existing)
	switch {
	case err != nil:
		return err
	case existing.ended():
		return ruleViolation("2", "the company has an ended subscription of %s; resume %s instead", serviceName(service), id)
	case version != 0:
		return ruleViolation("2", "the company has a subscription of %s already; a company has at most one of each service", serviceName(service))
	}
	sub := subscription(id)
	who := subject(user(owner), "")
	a.target = sub
	a.called = "the subscription of " + serviceName(service)
	a.service = service
	a.sentence = fmt.Sprintf("bought %s with %d licenses", serviceName(service), licenses)
	a.after = map[string]any{"service": service, "licences": licenses, "owner": owner}
	a.document(
		at(0, put(subscriptionKey(of, id), subscriptionDoc{Service: service, Licenses: licenses, Created: v.engine.Now})),
		at(0, put(seatsKey(of, id), seatsDoc{Used: 1, Direct: 1})),
	)
	a.relation(store.Create, sub, "company", subject(company(of), ""))
	a.relation(store.Create, sub, "service", subject(serviceObject(service), ""))
	a.relation(store.Create, sub, "participant", who)
	a.relation(store.Create, sub, "owner", who)
	a.relation(store.Create, sub, "create_open", everybody)
	if service == "modeler" {
		a.relation(store.Create, sub, "publish_open", everybody)
	}
	return nil
}

// owned makes a purchase fail if its owner is deactivated meanwhile, and makes concurrent
// actions fail that rely on the list of the company's subscriptions.
func (v *view) owned(a *action, of, owner string) error {
	who := subject(user(owner), "")
	off, err := v.has(company(of), "deactivated", who)
	if err != nil {
		return err
	}
	if off {
		return invalid("owner_email", "this user is not active; name another owner, or activate the user first")
	}
	a.requirePermission(owner, company(of), "active_user", true)
	var d companyDoc
	version, err := v.document(companyKey(of), &d)
	if err == nil {
		a.document(at(version, put(companyKey(of), d)))
	}
	return err
}

// SetOperator gives a person access to the workbench and to operations, or takes it away.
func (s *operatorService) SetOperator(ctx context.Context, r *portalv1.SetOperatorRequest) (*portalv1.Written, error) {
	roles := []string{"operator", "observer"}
	if r.Role != "" && !slices.Contains(roles, r.Role) {
		return nil, invalid("role", "%.40q is unknown; use operator, observer or empty", r.Role)
	}
	address := normalize.Clean(r.Email)
	return s.act(ctx, func(v *view, a *action) error {
		a.name = "operator.set"
		if err := v.planAsOperator(ctx, a); err != nil {
			return err
		}
		var who emailDoc
		if version, err := v.document(emailKey(address), &who); err != nil {
			return err
		} else if version == 0 {
			return invalid("email", "no user has the address %.200q; create the user first", address)
		}
		a.company = who.Company
		a.target = user(who.User)
		if who.User == v.caller.User && r.Role == "operator" {
			return ruleViolation("12", "nobody can make themselves an operator")
		}
		a.unchanged = true
		a.before = map[string]any{"role": ""}
		for _, role := range roles {
			has, err := v.has(installation, role, subject(user(who.User), ""))
			if err != nil {
				return err
			}
			if has {
				a.before = map[string]any{"role": role}
			}
			if has == (role == r.Role) {
				continue
			}
			op := store.Delete
			if role == r.Role {
				op = store.Create
			}
			a.unchanged = false
			a.relation(op, installation, role, subject(user(who.User), ""))
		}
		a.after = map[string]any{"role": r.Role}
		a.called = address
		a.sentence = fmt.Sprintf("made %s %s of the installation", address, r.Role)
		if r.Role == "" {
			a.sentence = fmt.Sprintf("removed the operator or observer role of %s", address)
		}
		return nil
	})
}

// ListOperators returns the users who have access to the workbench and to operations.
func (s *operatorService) ListOperators(ctx context.Context, _ *portalv1.ListOperatorsRequest) (*portalv1.ListOperatorsResponse, error) {
	l, err := s.list(ctx)
	if err != nil {
		return nil, err
	}
	defer l.close()
	if !l.caller.Admin {
		if err := l.need(ctx, installation, "observe"); err != nil {
			return nil, err
		}
	}
	resp := &portalv1.ListOperatorsResponse{ReadAt: l.token()}
	for _, role := range []string{"operator", "observer"} {
		ids, err := l.holders(installation, role)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			for of, people := range l.listIndex.people {
				if row := people[id]; row != nil {
					resp.Operators = append(resp.Operators, &portalv1.Operator{Person: row.person(), CompanyId: of, Role: role})
				}
			}
		}
	}
	return resp, nil
}
