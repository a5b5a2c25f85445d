package portal

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
)

// Directory is the users and groups of a company as its own directory maintains them, by
// SCIM. Each change is an action of the directory's token: the schema limits what tokens
// may do, and every change is recorded.
type Directory struct{ portal *Portal }

// Directory returns the directory of the caller's company.
func (p *Portal) Directory() *Directory { return &Directory{p} }

// DirectoryUser is a user as the directory sees them.
type DirectoryUser struct {
	ID         string
	UserName   string // the user's name in the directory; their e-mail address unless the directory set another
	ExternalID string

	Email, GivenName, Surname, JobTitle string

	// Manager is the id of the manager, and counts before ManagerEmail, which is kept; ""
	// where there is no such user.
	Manager, ManagerName, ManagerEmail string

	Active  bool
	Created time.Time
}

// DirectoryQuery selects users; empty fields select all.
type DirectoryQuery struct {
	ID, UserName, ExternalID, Email string // exact matches; UserName and Email ignore case
	Also                            func(*DirectoryUser) bool
}

// Users returns the users that a query selects, ordered by id and without the first skip,
// and their total number.
func (r *Directory) Users(ctx context.Context, q DirectoryQuery, skip, most int) (page []*DirectoryUser, total int, err error) {
	l, err := r.portal.list(ctx)
	if err != nil {
		return nil, 0, err
	}
	defer l.close()
	if err := l.reads(ctx, "user.list", permissionOn{l.company(), "list_users"}); err != nil {
		return nil, 0, err
	}
	var rows []*personRow
	for _, row := range l.listIndex.people[l.caller.Company] {
		if row.version != 0 && q.selects(row) {
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, func(a, b *personRow) int { return strings.Compare(a.id, b.id) })
	for _, row := range rows {
		if wanted := total >= skip && len(page) < most; q.Also == nil && !wanted {
			total++
			continue
		}
		u, err := l.directoryUser(row.id, &row.doc, !row.deactivated)
		if err != nil {
			return nil, 0, err
		}
		if q.Also != nil && !q.Also(u) {
			continue
		}
		if total >= skip && len(page) < most {
			page = append(page, u)
		}
		total++
	}
	return page, total, nil
}

func (q *DirectoryQuery) selects(row *personRow) bool {
	d := &row.doc
	return !d.Removed &&
		(q.ID == "" || q.ID == row.id) &&
		(q.UserName == "" || strings.EqualFold(q.UserName, d.userName())) &&
		(q.ExternalID == "" || q.ExternalID == d.ExternalID) &&
		(q.Email == "" || strings.EqualFold(q.Email, d.Email))
}

// userName returns the user's name in the directory.
func (u *userDoc) userName() string {
	if u.UserName != "" {
		return u.UserName
	}
	return u.Email
}

// directoryUser is a user as the directory sees them.
func (v *view) directoryUser(id string, d *userDoc, active bool) (*DirectoryUser, error) {
	u := &DirectoryUser{
		ID: id, UserName: d.userName(), ExternalID: d.ExternalID, Email: d.Email, GivenName: d.GivenName, Surname: d.Surname,
		JobTitle: d.JobTitle, ManagerEmail: d.ManagerEmail, Active: active, Created: d.Created,
	}
	if d.ManagerEmail == "" {
		return u, nil
	}
	var who emailDoc
	if _, err := v.document(emailKey(d.ManagerEmail), &who); err != nil {
		return nil, err
	}
	if who.Company == v.caller.Company {
		u.Manager = who.User
		u.ManagerName = v.person(who.User)
	}
	return u, nil
}

// findDirectoryUser reads a user whom the directory sees.
func (v *view) findDirectoryUser(id string) (*DirectoryUser, error) {
	var d userDoc
	if engine.CheckObjectID(id) != nil {
		return nil, notFound("user", id)
	}
	version, err := v.document(userKey(v.caller.Company, id), &d)
	if err != nil {
		return nil, err
	}
	if version == 0 || d.Removed {
		return nil, notFound("user", id)
	}
	active, err := v.active(id)
	if err != nil {
		return nil, err
	}
	return v.directoryUser(id, &d, active)
}

// User returns one user.
func (r *Directory) User(ctx context.Context, id string) (*DirectoryUser, error) {
	v, err := r.portal.acknowledged(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	if err := v.reads(ctx, "user.get", permissionOn{v.company(), "list_users"}); err != nil {
		return nil, err
	}
	return v.findDirectoryUser(id)
}

// CreateUser registers a user, who is invited as usual unless the token says otherwise.
// The user inherits nothing from a deleted user with the same address or name.
func (r *Directory) CreateUser(ctx context.Context, u DirectoryUser) (*DirectoryUser, error) {
	if err := r.portal.freeClaims(ctx, emailKey(u.Email), emailKey(u.UserName), userNameKey(CallerOf(ctx).Company, u.UserName)); err != nil {
		return nil, err
	}
	id := newID()
	silent := false
	_, err := r.portal.act(ctx, func(v *view, a *action) error {
		var token scimTokenDoc
		if _, err := v.document(scimTokenKey(v.caller.Company, v.caller.Scim), &token); err != nil {
			return err
		}
		silent = token.NoInvitations || !u.Active
		return v.planProvisionUser(ctx, a, id, &u)
	})
	if err != nil {
		return nil, err
	}
	if !silent {
		r.portal.welcome(ctx, id, "", false)
	}
	return r.User(ctx, id)
}

// planProvisionUser plans a new user.
func (v *view) planProvisionUser(ctx context.Context, a *action, id string, u *DirectoryUser) error {
	c, err := v.directoryChange(u)
	if err != nil {
		return err
	}
	d := &userDoc{Email: *c.email, GivenName: *c.given, Surname: *c.surname, JobTitle: *c.title, ManagerEmail: *c.manager, UserName: *c.userName, ExternalID: *c.externalID}
	a.target = user(id)
	a.called = d.name()
	a.sentence = fmt.Sprintf("created the user %s (%s)", d.name(), d.Email)
	if err := v.begin(ctx, a, "user.create", v.company(), "create_user"); err != nil {
		return err
	}
	t := v.titles(a)
	if err := v.planCreateUser(a, t, id, d, !u.Active); err != nil {
		return v.adviseOnAddress(err, d.Email)
	}
	if err := v.moveUserName(a, id, "", d.UserName); err != nil {
		return err
	}
	a.after = d.fields()
	if !u.Active {
		a.after = withActive(a.after, false)
	}
	return v.settle(ctx, a, t)
}

// ChangeUser changes a user as change says. change may be called several times, each time
// with the current user, and must have no side effects.
func (r *Directory) ChangeUser(ctx context.Context, id string, change func(*DirectoryUser) error) (*DirectoryUser, error) {
	var back comeback
	var token scimTokenDoc
	_, err := r.portal.act(ctx, func(v *view, a *action) error {
		if err := v.begin(ctx, a, "user.edit", v.company(), "edit_user"); err != nil {
			return err
		}
		u, err := v.findDirectoryUser(id)
		if err != nil {
			return err
		}
		if err := change(u); err != nil {
			return err
		}
		if _, err := v.document(scimTokenKey(v.caller.Company, v.caller.Scim), &token); err != nil {
			return err
		}
		back, err = v.planUpdateUser(ctx, a, id, u)
		return err
	})
	if other, ok := errors.AsType[*otherPerson](err); ok && other.deactivate {
		return nil, r.undoReturn(ctx, id, other)
	}
	if err != nil {
		return nil, err
	}
	if slices.Contains(back.NotRestored, lostPassword) && !token.NoInvitations {
		r.portal.welcome(ctx, id, "", false)
	}
	u, err := r.User(ctx, id)
	if err == nil && !u.Active {
		err = r.portal.handOverRest(ctx, id)
	}
	return u, err
}

// managerAddress returns the address of a user's manager, or "" if the directory names
// somebody who is unknown here, for example by an employee number.
func (v *view) managerAddress(u *DirectoryUser) (string, error) {
	if u.Manager == "" {
		address, _ := email("manager_email", u.ManagerEmail) // "" if it is no address
		return address, nil
	}
	manager, err := v.findDirectoryUser(u.Manager)
	if errtype.Is[*Error](err) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	return manager.Email, nil
}

// directoryChange returns the change that gives a user all values of u, in their stored
// form.
func (v *view) directoryChange(u *DirectoryUser) (*userChange, error) {
	manager, err := v.managerAddress(u)
	if err != nil {
		return nil, err
	}
	c := &userChange{email: &u.Email, given: &u.GivenName, surname: &u.Surname, title: &u.JobTitle, manager: &manager}
	if err := c.clean(); err != nil {
		return nil, err
	}
	name, err := line("user_name", u.UserName, 1, maxEmail)
	if err != nil {
		return nil, err
	}
	if strings.EqualFold(name, *c.email) {
		name = ""
	}
	external, err := line("external_id", u.ExternalID, 0, maxEmail)
	c.userName = &name
	c.externalID = &external
	return c, err
}

// planUpdateUser plans to make a user what the directory says. The comeback is that of a reactivation,
// or of a new given name that follows one.
func (v *view) planUpdateUser(ctx context.Context, a *action, id string, u *DirectoryUser) (back comeback, err error) {
	c, err := v.directoryChange(u)
	if err != nil {
		return back, err
	}
	a.target = user(id)
	a.called = v.person(id)
	was, err := v.active(id)
	if err != nil {
		return back, err
	}
	b, err := v.absenceOf(id)
	if err != nil {
		return back, err
	}
	if err := v.guardIdentity(ctx, a, b, c, was, u.Active); err != nil {
		return back, err
	}
	t := v.titles(a)
	changes, err := v.planEditUser(ctx, a, t, id, c, 0)
	if err != nil {
		return back, err
	}
	a.unchanged = was == u.Active && len(changes) == 0
	if a.unchanged {
		return back, nil
	}
	a.sentence = fmt.Sprintf("changed %s of %s", enumerate(words(changes), "and"), a.called)
	statusChange := &action{}
	switch {
	case !was && !u.Active:
		b.keepIdentity(a)
	case !was:
		back, err = v.planReactivate(ctx, statusChange, id, c)
		statusChange.sentence += back.clause()
		a.addStatusChange(statusChange)
	case !u.Active:
		err = v.planLeaveCompany(ctx, statusChange, id)
		a.addStatusChange(statusChange)
	case b.leftAs(b.user.GivenName) && !b.leftAs(*c.given):
		back, err = v.planRenameReactivated(ctx, a, b, c)
		a.sentence += back.clause()
	}
	if err != nil {
		return back, err
	}
	return back, v.settle(ctx, a, t)
}

// addStatusChange adds an activation or deactivation to a change, and names the action after it.
func (a *action) addStatusChange(statusChange *action) {
	a.also = append(a.also, permissionOn{a.on, a.permission})
	a.name = statusChange.name
	a.permission = statusChange.permission
	a.sentence = statusChange.sentence
	a.merge(statusChange)
	a.before = joined(a.before, statusChange.before)
	a.after = joined(a.after, statusChange.after)
}

// joined are the fields of two parts of a record.
func joined(a, b any) map[string]any {
	out := map[string]any{}
	for _, fields := range []any{a, b} {
		if fields, ok := fields.(map[string]any); ok {
			maps.Copy(out, fields)
		}
	}
	return out
}

// userNameKey is the key that reserves a directory name that differs from the user's
// address.
func userNameKey(company, name string) string {
	return companyPrefix(company) + "scim-name/" + hashSecret(strings.ToLower(name))
}

// moveUserName plans to change a user's name in the directory. No other user of the
// company may have it as name or as address.
func (v *view) moveUserName(a *action, id, from, to string) error {
	of := v.caller.Company
	if strings.EqualFold(from, to) {
		return nil
	}
	if from != "" {
		a.document(drop(userNameKey(of, from)))
	}
	if to == "" {
		return nil
	}
	var named, addressed emailDoc
	version, err := v.document(userNameKey(of, to), &named)
	if err != nil {
		return err
	}
	has, err := v.document(emailKey(to), &addressed)
	if err != nil {
		return err
	}
	if version != 0 || (has != 0 && addressed.Company == of && addressed.User != id) {
		return &Error{Code: Taken, Field: "user_name", Rule: "5", Msg: fmt.Sprintf("user_name: %s is taken by another user", to)}
	}
	a.document(at(0, put(userNameKey(of, to), emailDoc{of, id})))
	return nil
}
