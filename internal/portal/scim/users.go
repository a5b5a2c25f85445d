package scim

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/portal"
)

// user is a user as SCIM responses show them. Other attributes of the protocol are
// accepted but not stored.
type user struct {
	Schemas    []string `json:"schemas"`
	ID         string   `json:"id"`
	ExternalID string   `json:"externalId,omitempty"`
	UserName   string   `json:"userName"`
	Name       struct {
		Formatted  string `json:"formatted"`
		GivenName  string `json:"givenName,omitempty"`
		FamilyName string `json:"familyName,omitempty"`
	} `json:"name"`
	DisplayName string   `json:"displayName"`
	Title       string   `json:"title,omitempty"`
	Emails      []email  `json:"emails"`
	Active      bool     `json:"active"`
	Enterprise  *company `json:"urn:ietf:params:scim:schemas:extension:enterprise:2.0:User,omitempty"`
	Meta        *meta    `json:"meta,omitempty"`
}

type email struct {
	Value   string `json:"value"`
	Type    string `json:"type"`
	Primary bool   `json:"primary"`
}

// company has the attributes of the enterprise extension.
type company struct {
	Manager manager `json:"manager"`
}

type manager struct {
	Value string `json:"value,omitempty"`
	Ref   string `json:"$ref,omitempty"`
	Name  string `json:"displayName"`
}

func (h *handler) user(u *portal.DirectoryUser) *user {
	out := &user{
		Schemas: []string{userSchema}, ID: u.ID, ExternalID: u.ExternalID, UserName: u.UserName, Title: u.JobTitle,
		Emails: []email{{u.Email, "work", true}}, Active: u.Active,
	}
	out.Name.GivenName = u.GivenName
	out.Name.FamilyName = u.Surname
	out.Name.Formatted = strings.TrimSpace(u.GivenName + " " + u.Surname)
	out.DisplayName = out.Name.Formatted
	if u.ManagerEmail != "" {
		out.Schemas = append(out.Schemas, enterpriseSchema)
		out.Enterprise = &company{manager{Value: u.Manager, Name: u.ManagerName}}
		if u.Manager == "" { // no user has the manager's address yet
			out.Enterprise.Manager.Name = u.ManagerEmail
		} else {
			out.Enterprise.Manager.Ref = h.url("Users", u.Manager)
		}
	}
	version := versionOf(out)
	out.Meta = &meta{"User", u.Created, h.url("Users", u.ID), version}
	return out
}

func (h *handler) userReply(r *http.Request, status int, u *portal.DirectoryUser) *reply {
	out := h.user(u)
	return &reply{status, selectionOf(r).of(out), out.Meta.Location, out.Meta.Version}
}

// attributesOf returns a user in the form for filters and PATCH operations.
func attributesOf(u *portal.DirectoryUser) attributes {
	out := attributes{
		"id": u.ID, "username": u.UserName, "active": u.Active, "displayname": strings.TrimSpace(u.GivenName + " " + u.Surname),
		"name":   attributes{"givenname": u.GivenName, "familyname": u.Surname, "formatted": strings.TrimSpace(u.GivenName + " " + u.Surname)},
		"emails": []any{attributes{"value": u.Email, "type": "work", "primary": true}},
		"meta":   attributes{"resourcetype": "User", "created": timeparse.Format(u.Created)},
	}
	for name, value := range map[string]string{"externalid": u.ExternalID, "title": u.JobTitle} {
		if value != "" {
			out[name] = value
		}
	}
	if u.ManagerEmail != "" {
		who := u.Manager
		if who == "" {
			who = u.ManagerEmail
		}
		out[enterprise] = attributes{"manager": attributes{"value": who, "displayname": u.ManagerName}}
	}
	return out
}

// takeUser copies the attributes of a resource to a user. It clears the fields that the
// resource does not have, except Active. An unreadable attribute leaves its field
// unchanged and is reported in the error.
func takeUser(u *portal.DirectoryUser, a attributes) error {
	name, err := a.text("username")
	if err == nil && name == "" { // not a whole user, so absent attributes mean nothing
		return invalidValue("userName: a value is required")
	}
	var problems []error
	take := func(field *string, value string, err error) {
		problems = append(problems, err)
		if err == nil {
			*field = value
		}
	}
	take(&u.UserName, name, err)
	external, err := a.text("externalid")
	take(&u.ExternalID, external, err)
	title, err := a.text("title")
	take(&u.JobTitle, title, err)
	address, err := addressOf(a, u.UserName)
	take(&u.Email, address, err)
	named := *u
	if err = takeName(&named, a); err == nil {
		*u = named
	}
	if active, ok := truth(single(a["active"])); ok {
		u.Active = active
	} else if a["active"] != nil {
		problems = append(problems, invalidValue("active: must be true or false"))
	}
	return errors.Join(append(problems, err, takeManager(u, a))...)
}

// addressOf returns the e-mail address of a user, because the portal stores only one. It
// is the primary address, else the work address, else the first one. If there is none,
// the userName must be an address.
func addressOf(a attributes, userName string) (string, error) {
	best := 0
	found := ""
	for _, v := range a.values("emails") {
		weight := 1
		address := v
		if inner, ok := v.(attributes); ok {
			address = inner["value"]
			if is, _ := truth(inner["primary"]); is {
				weight = 3
			} else if kind, _ := inner["type"].(string); strings.EqualFold(kind, "work") {
				weight = 2
			}
		}
		text, ok := address.(string)
		if !ok && address != nil {
			return "", invalidValue("emails: an address must be a string")
		}
		if strings.TrimSpace(text) != "" && weight > best {
			best = weight
			found = strings.TrimSpace(text)
		}
	}
	if found != "" {
		return found, nil
	}
	if !strings.Contains(userName, "@") {
		return "", invalidValue("emails: a user needs an email address to sign in with, here or as userName")
	}
	return userName, nil
}

// takeName sets the names of a user. The portal requires a given name. If it is missing,
// takeName uses the full name, then the surname, then the part of the userName before the
// @.
func takeName(u *portal.DirectoryUser, a attributes) error {
	name, ok := a["name"].(attributes)
	if !ok && a["name"] != nil {
		return invalidValue("name: must be an object with givenName and familyName")
	}
	var err error
	if u.GivenName, err = name.text("givenname"); err != nil {
		return err
	}
	if u.Surname, err = name.text("familyname"); err != nil || u.GivenName != "" {
		return err
	}
	whole, err := a.text("displayname")
	if err != nil {
		return err
	}
	if whole == "" {
		if whole, err = name.text("formatted"); err != nil {
			return err
		}
	}
	whole = strings.TrimSpace(strings.TrimSuffix(whole, u.Surname))
	if whole == "" {
		whole = u.Surname
		u.Surname = ""
	}
	u.GivenName = whole
	if whole == "" {
		u.GivenName, _, _ = strings.Cut(u.UserName, "@")
	}
	return nil
}

// takeManager sets the manager, which can be the id or the e-mail address of a user.
func takeManager(u *portal.DirectoryUser, a attributes) error {
	inner, _ := a[enterprise].(attributes)
	if inner["manager"] == nil {
		inner = a // Entra ID omits the schema
	}
	var text string
	switch who := single(inner["manager"]).(type) {
	case string:
		text = who
	case nil, float64: // an employee number identifies nobody here
	default:
		if len(inner.values("manager")) > 0 {
			return invalidValue("manager: its value is not the id of a user")
		}
	}
	u.Manager = ""
	u.ManagerEmail = ""
	text = strings.TrimSpace(text)
	if strings.Contains(text, "@") {
		u.ManagerEmail = text
	} else {
		u.Manager = text
	}
	return nil
}

func (h *handler) listUsers(r *http.Request) (*reply, error) {
	p, err := pageOf(r)
	if err != nil {
		return nil, err
	}
	f, err := filterOf(r, userFilters)
	if err != nil {
		return nil, err
	}
	var q portal.DirectoryQuery
	if f != nil {
		q = portal.DirectoryQuery{
			ID: f.equal("id", ""), UserName: f.equal("username", ""), ExternalID: f.equal("externalid", ""), Email: f.equal("emails", "value"),
			Also: func(u *portal.DirectoryUser) bool { return f.holds(attributesOf(u)) },
		}
	}
	all, total, err := h.directory.Users(r.Context(), q, p.skip, p.count)
	if err != nil {
		return nil, err
	}
	var out []any
	wanted := selectionOf(r)
	for _, u := range all {
		out = append(out, wanted.of(h.user(u)))
	}
	return listOf(out, total, p), nil
}

func (h *handler) getUser(r *http.Request) (*reply, error) {
	u, err := h.directory.User(r.Context(), r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	return h.userReply(r, http.StatusOK, u), nil
}

func (h *handler) createUser(r *http.Request) (*reply, error) {
	body, err := read(r)
	if err != nil {
		return nil, err
	}
	u := portal.DirectoryUser{Active: true}
	if err := cmp.Or(body.checkNames("active"), takeUser(&u, body)); err != nil {
		return nil, err
	}
	made, err := h.directory.CreateUser(r.Context(), u)
	if err != nil {
		return nil, err
	}
	return h.userReply(r, http.StatusCreated, made), nil
}

func (h *handler) replaceUser(r *http.Request) (*reply, error) {
	body, err := read(r)
	if err != nil {
		return nil, err
	}
	return h.editUser(r, replacement(body, "active"))
}

func (h *handler) patchUser(r *http.Request) (*reply, error) {
	body, err := read(r)
	if err != nil {
		return nil, err
	}
	steps, err := operationsOf(body, "active")
	if err != nil {
		return nil, err
	}
	return h.editUser(r, patched(steps))
}

func (h *handler) editUser(r *http.Request, e edit) (*reply, error) {
	u, err := h.changeUser(r, e)
	if err != nil {
		return nil, err
	}
	return h.userReply(r, http.StatusOK, u), nil
}

func (h *handler) sameUser(r *http.Request, u *portal.DirectoryUser) error {
	return matches(r, h.user(u).Meta.Version)
}

func (h *handler) deleteUser(r *http.Request) (*reply, error) {
	err := h.directory.RemoveUser(r.Context(), r.PathValue("id"), func(u *portal.DirectoryUser) error { return h.sameUser(r, u) })
	return &reply{status: http.StatusNoContent}, err
}
