package scim

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/portal"
)

// A PUT or PATCH is atomic, with two exceptions. The part that takes access away is applied
// even if the rest is refused. And a lack of licenses keeps out only the members who need one;
// see portal.Roster.ChangeGroup.

// partialError is the refusal of a request whose revocation was applied.
type partialError struct {
	error
	applied string
}

func (e *partialError) Unwrap() error { return e.error }

// edit returns a resource as a request wants it. With an error, it has those changes of
// the request that could be read.
type edit func(current attributes) (attributes, error)

// replacement is the edit of a PUT. critical is the attribute that controls access.
func replacement(body attributes, critical string) edit {
	return func(attributes) (attributes, error) { return body, body.checkNames(critical) }
}

// patched is the edit of a PATCH.
func patched(steps []operation) edit {
	return func(a attributes) (attributes, error) { return a, a.patch(steps) }
}

// deactivates reports whether the edit sets active to false, whatever else is wrong with it.
func (e edit) deactivates() bool {
	a, _ := e(attributesOf(&portal.DirectoryUser{Active: true}))
	active, ok := truth(single(a["active"]))
	return ok && !active
}

// changeUser applies an edit to the user of a request.
func (h *handler) changeUser(r *http.Request, e edit) (*portal.DirectoryUser, error) {
	id := r.PathValue("id")
	check := func(u *portal.DirectoryUser) error { return h.sameUser(r, u) }
	if e.deactivates() {
		return h.directory.DeactivateUser(r.Context(), id, check, func(u *portal.DirectoryUser) error {
			a, err := e(attributesOf(u))
			return errors.Join(err, takeUser(u, a))
		})
	}
	var lostTitle string
	var wasActive bool
	u, err := h.directory.ChangeUser(r.Context(), id, func(u *portal.DirectoryUser) error {
		lostTitle = ""
		if err := check(u); err != nil {
			return err
		}
		title := u.JobTitle
		wasActive = u.Active
		a, err := e(attributesOf(u))
		err = cmp.Or(err, takeUser(u, a))
		if !strings.EqualFold(title, u.JobTitle) {
			lostTitle = title
		}
		return err
	})
	if !permanent(err) || lostTitle == "" || (!wasActive && otherPerson(err)) {
		return u, err
	}
	withdrawn, failure := h.directory.WithdrawTitle(r.Context(), id, lostTitle)
	if !withdrawn {
		return nil, cmp.Or(failure, err)
	}
	return nil, &partialError{err, "the previous title was removed, because it grants access"}
}

// otherPerson reports whether a request was refused because its externalId is not the user's. Its
// title then says nothing about the user.
func otherPerson(err error) bool {
	refusal, ok := errors.AsType[*portal.Error](err)
	return ok && refusal.Code == portal.Rule && refusal.Field == "external_id"
}

// changeGroup applies an edit to the group of a request.
func (h *handler) changeGroup(r *http.Request, e edit) (*portal.DirectoryGroup, error) {
	id := r.PathValue("id")
	var leaving map[string]bool
	g, err := h.directory.ChangeGroup(r.Context(), id, func(g *portal.DirectoryGroup) error {
		leaving = nil
		return h.sameGroup(r, g)
	}, func(g *portal.DirectoryGroup) error {
		a, err := e(groupAttributes(g))
		leaving = removedMembers(g, a)
		if err != nil {
			return err
		}
		return h.takeGroup(r, g, a)
	})
	if !permanent(err) || len(leaving) == 0 {
		return g, err
	}
	if _, err := h.directory.ChangeGroup(r.Context(), id, nil, func(g *portal.DirectoryGroup) error {
		g.Members = slices.DeleteFunc(g.Members, func(m portal.DirectoryMember) bool { return leaving[m.ID] })
		return nil
	}); err != nil {
		return nil, err
	}
	return nil, &partialError{err, "the removal of members was applied"}
}

// removedMembers returns the members of a group that a resource no longer lists. A list
// that is missing or unreadable removes nobody: a malformed request must not empty a group.
func removedMembers(g *portal.DirectoryGroup, a attributes) map[string]bool {
	if a["members"] == nil || checkMembers(a["members"]) != nil {
		return nil
	}
	listed := valuesIn(a, "members")
	out := map[string]bool{}
	for _, m := range g.Members {
		if !listed[m.ID] {
			out[m.ID] = true
		}
	}
	return out
}

// permanent reports whether a request was refused for its content, so that a retry would
// be refused too.
func permanent(err error) bool {
	status := 0
	if f, ok := errors.AsType[*fault](err); ok {
		status = f.status
	} else if refusal, ok := errors.AsType[*portal.Error](err); ok {
		status = faults[refusal.Code].status
	}
	return status == http.StatusBadRequest || status == http.StatusConflict
}
