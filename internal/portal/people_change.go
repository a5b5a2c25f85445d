package portal

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// Bounds of what is kept about people.
const (
	maxTitle      = 100 // characters of a job title
	maxUserGroups = 10  // for a new user: each needs one of the guards of the transaction
)

// details reads the job title and manager of a user.
func (d *userDoc) details(title, manager string) error {
	var err error
	if d.JobTitle, err = line("job_title", title, 0, maxTitle); err != nil {
		return err
	}
	d.ManagerEmail = ""
	if strings.TrimSpace(manager) != "" {
		d.ManagerEmail, err = email("manager_email", manager)
	}
	return err
}

// CreateUser registers a user.
func (s *peopleService) CreateUser(ctx context.Context, r *portalv1.CreateUserRequest) (*portalv1.CreateUserResponse, error) {
	given, err := newPerson(r.Email, r.GivenName, r.Surname)
	if err != nil {
		return nil, err
	}
	if err := given.details(r.JobTitle, r.ManagerEmail); err != nil {
		return nil, err
	}
	if len(r.Groups) > maxUserGroups {
		return nil, invalid("groups", "%d groups exceed the limit of %d for a new user; add the user to the others afterwards", len(r.Groups), maxUserGroups)
	}
	note, err := prose("message", r.Message, 0, maxNote)
	if err != nil {
		return nil, err
	}
	answer := createdUser{created: created{newID()}}
	written, err := s.answer(ctx, &answer, func(v *view, a *action) error {
		answer.User = *given
		return v.planUser(ctx, a, answer.ID, &answer.User, r)
	})
	if err != nil {
		return nil, err
	}
	id := answer.ID
	made := &answer.User
	resp := &portalv1.CreateUserResponse{WrittenAt: written.WrittenAt, Audit: written.Audit}
	resp.User = &portalv1.User{
		Id: id, Email: made.Email, GivenName: made.GivenName, Surname: made.Surname, JobTitle: made.JobTitle, ManagerEmail: made.ManagerEmail,
		State: portalv1.UserState_USER_STATE_INVITED, CreatedAt: timestamppb.New(made.Created),
	}
	if r.Inactive {
		resp.User.State = portalv1.UserState_USER_STATE_DEACTIVATED
	}
	if at, err := s.replica.ParseToken(written.WrittenAt.Token); err == nil {
		resp.User.Version = uint64(at)
	}
	if !r.Inactive && !r.NoInvitation {
		resp.Link = s.welcome(ctx, id, note, written.again)
	}
	return resp, nil
}

// createdUser is the answer of CreateUser.
type createdUser struct {
	created
	User userDoc `json:"user"`
}

// planUser plans a new user, in groups from the start.
func (v *view) planUser(ctx context.Context, a *action, id string, d *userDoc, r *portalv1.CreateUserRequest) error {
	a.target = user(id)
	a.called = d.name()
	a.sentence = fmt.Sprintf("created the user %s (%s)", d.name(), d.Email)
	if err := v.begin(ctx, a, "user.create", v.company(), "create_user"); err != nil {
		return err
	}
	t := v.titles(a)
	if err := v.planCreateUser(a, t, id, d, r.Inactive); err != nil {
		return err
	}
	groups := slices.Compact(slices.Sorted(slices.Values(r.Groups)))
	for _, g := range groups {
		if err := v.exists("groups", "group", g, groupKey(v.caller.Company, g)); err != nil {
			return err
		}
		a.also = append(a.also, permissionOn{group(g), "manage"})
		a.relation(store.Create, group(g), "direct_member", subject(user(id), ""))
	}
	after := d.fields()
	if len(groups) > 0 {
		after["groups"] = groups
	}
	if r.Inactive {
		after["active"] = false
	}
	a.after = after
	return v.settle(ctx, a, t)
}

// planCreateUser plans a user of the caller's company, with their job title. Afterwards t must
// be finished, and then the licenses counted.
func (v *view) planCreateUser(a *action, t *titles, id string, d *userDoc, inactive bool) error {
	title, err := t.move(id, "", d.JobTitle)
	if err != nil {
		return err
	}
	d.JobTitle = title
	if err := v.addPerson(a, v.caller.Company, id, d); err != nil {
		return err
	}
	if inactive {
		a.relation(store.Create, v.company(), "deactivated", subject(user(id), ""))
		a.document(put(neverActiveKey(v.caller.Company, id), struct{}{}))
	}
	return nil
}

// fields returns the details of a user that the audit log records.
func (d *userDoc) fields() map[string]any {
	out := map[string]any{"email": d.Email, "given_name": d.GivenName}
	for name, value := range map[string]string{"surname": d.Surname, "job_title": d.JobTitle, "manager_email": d.ManagerEmail} {
		if value != "" {
			out[name] = value
		}
	}
	return out
}

// UpdateUser changes the details of a user.
func (s *peopleService) UpdateUser(ctx context.Context, r *portalv1.UpdateUserRequest) (*portalv1.Written, error) {
	change, err := readChange(r)
	if err != nil {
		return nil, err
	}
	return s.act(ctx, func(v *view, a *action) error { return v.planUpdateUserRequest(ctx, a, r, change) })
}

func (v *view) planUpdateUserRequest(ctx context.Context, a *action, r *portalv1.UpdateUserRequest, change *userChange) error {
	a.target = user(r.Id)
	a.successors = r.Successors
	a.restores = r.RestoreRoles
	a.sentence = "changed " + v.called(a.target)
	if err := v.begin(ctx, a, "user.edit", v.company(), "edit_user"); err != nil {
		return err
	}
	if err := v.exists("id", "user", r.Id, userKey(v.caller.Company, r.Id)); err != nil {
		return err
	}
	t := v.titles(a)
	changes, err := v.planEditUser(ctx, a, t, r.Id, change, store.Revision(r.IfVersion))
	if err != nil {
		return err
	}
	a.unchanged = len(changes) == 0
	if a.unchanged {
		return nil
	}
	a.sentence = fmt.Sprintf("changed %s of %s", enumerate(words(changes), "and"), v.called(a.target))
	if slices.Contains(changes, "given_name") || slices.Contains(changes, "email") {
		if err := v.acceptEdit(a, r.Id, change); err != nil {
			return err
		}
	}
	if slices.Contains(changes, "email") {
		if err := v.reportVoidedLink(a, r.Id, *change.email); err != nil {
			return err
		}
	}
	if err := v.settle(ctx, a, t); err != nil {
		return err
	}
	return v.reportAfterTitle(ctx, a, subject(a.target, ""))
}

// userChange has the new values of a user's details; nil leaves a value unchanged.
type userChange struct {
	email, given, surname, title, manager *string

	userName, externalID *string // how the company's directory identifies the user
}

// readChange reads and cleans a request.
func readChange(r *portalv1.UpdateUserRequest) (*userChange, error) {
	c := &userChange{email: r.Email, given: r.GivenName, surname: r.Surname, title: r.JobTitle, manager: r.ManagerEmail}
	return c, c.clean()
}

// clean normalizes the values to their stored form.
func (c *userChange) clean() error {
	for _, f := range []struct {
		value **string
		read  func(string) (string, error)
	}{
		{&c.email, func(s string) (string, error) { return email("email", s) }},
		{&c.given, func(s string) (string, error) { return line("given_name", s, 1, 100) }},
		{&c.surname, func(s string) (string, error) { return line("surname", s, 0, 100) }},
		{&c.title, func(s string) (string, error) { return line("job_title", s, 0, maxTitle) }},
		{&c.manager, func(s string) (string, error) {
			if strings.TrimSpace(s) == "" {
				return "", nil
			}
			return email("manager_email", s)
		}},
	} {
		if *f.value == nil {
			continue
		}
		clean, err := f.read(**f.value)
		if err != nil {
			return err
		}
		*f.value = &clean
	}
	return nil
}

// planEditUser plans changes to a user and returns the names of the changed fields, sorted. The
// user must have the given version; 0 means any. Afterwards t must be finished, and then
// the licenses counted.
func (v *view) planEditUser(ctx context.Context, a *action, t *titles, id string, c *userChange, version store.Revision) ([]string, error) {
	var d userDoc
	has, err := v.document(userKey(v.caller.Company, id), &d)
	if err != nil {
		return nil, err
	}
	if version != 0 && has != version {
		return nil, conflict("another user changed %s concurrently; reload and try again", d.name())
	}
	before := d
	if c.title != nil && *c.title != d.JobTitle {
		if d.JobTitle, err = t.move(id, before.JobTitle, *c.title); err != nil {
			return nil, err
		}
	}
	for _, f := range []struct{ to, from *string }{{&d.Email, c.email}, {&d.GivenName, c.given}, {&d.Surname, c.surname}, {&d.ManagerEmail, c.manager}, {&d.UserName, c.userName}, {&d.ExternalID, c.externalID}} {
		if f.from != nil {
			*f.to = *f.from
		}
	}
	if d == before {
		return nil, nil
	}
	if err := v.moveEmail(ctx, a, id, before.Email, d.Email); err != nil {
		return nil, err
	}
	if err := v.moveUserName(a, id, before.UserName, d.UserName); err != nil {
		return nil, err
	}
	a.document(at(has, put(userKey(v.caller.Company, id), d)))
	old, now := map[string]any{}, map[string]any{}
	names := differences(&before, &d, old, now)
	a.before = old
	a.after = now
	return names, nil
}

// differences puts the fields in which users differ into old and now, and returns
// their names, sorted.
func differences(a, b *userDoc, old, now map[string]any) []string {
	var names []string
	for _, f := range []struct{ name, a, b string }{
		{"email", a.Email, b.Email}, {"given_name", a.GivenName, b.GivenName}, {"job_title", a.JobTitle, b.JobTitle},
		{"manager_email", a.ManagerEmail, b.ManagerEmail}, {"surname", a.Surname, b.Surname}, {"user_name", a.UserName, b.UserName}, {"external_id", a.ExternalID, b.ExternalID},
	} {
		if f.a != f.b {
			names = append(names, f.name)
			old[f.name] = f.a
			now[f.name] = f.b
		}
	}
	return names
}

// words turns field names into words.
func words(names []string) []string {
	out := make([]string, len(names))
	for i, n := range names {
		if n == "active" {
			n = "status"
		}
		out[i] = "the " + strings.ReplaceAll(strings.Replace(n, "email", "email address", 1), "_", " ")
	}
	return out
}

// moveEmail plans to change a user's address. A link that was sent to the old address
// becomes invalid, because somebody else may read the mail there now.
func (v *view) moveEmail(ctx context.Context, a *action, id, from, to string) error {
	if emailKey(from) == emailKey(to) {
		return nil
	}
	if err := v.checkInstallationRole(ctx, id, "change their address, or to "+suspendRole); err != nil {
		return err
	}
	var old emailDoc
	had, err := v.document(emailKey(from), &old)
	if err != nil {
		return err
	}
	if err := v.claimEmail(a, v.caller.Company, id, to); err != nil {
		return err
	}
	a.document(at(had, drop(emailKey(from))))
	a.document(put(verifiedKey(v.caller.Company, id), verifiedDoc{})) // it is not verified yet that the address is theirs
	return v.voidLink(a, v.caller.Company, id)
}
