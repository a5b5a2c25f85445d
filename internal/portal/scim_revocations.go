package portal

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
)

// A directory cannot act on an error: it repeats the same request. So what takes access
// away is committed on its own, and no other part of the request can prevent it.

// actionSkip is the action of the records that report skipped attributes.
const actionSkip = "user.skip_attributes"

// maxSkipped limits the reasons for skipped attributes in an audit record, in bytes.
const maxSkipped = 1_000

// DeactivateUser deactivates a user unless check refuses, and then changes the other
// attributes as far as possible. change sets those that it can read and returns an error
// for the others; it must have no side effects. Skipped attributes are recorded in the
// audit log and do not fail the call, unless they describe another person and the user was
// deactivated already.
func (r *Directory) DeactivateUser(ctx context.Context, id string, check, change func(*DirectoryUser) error) (*DirectoryUser, error) {
	var wasActive bool
	if _, err := r.portal.act(ctx, func(v *view, a *action) (err error) {
		wasActive, err = v.planDeactivate(ctx, a, id, check)
		a.unchanged = !wasActive
		return err
	}); err != nil {
		return nil, err
	}
	if err := r.portal.handOverRest(ctx, id); err != nil {
		return nil, err
	}
	skipped, err := r.describe(ctx, id, change)
	if takeover(err) != nil && wasActive {
		skipped = err.Error()
	} else if err != nil {
		return nil, err
	}
	var u *DirectoryUser
	_, err = r.portal.act(ctx, func(v *view, a *action) (err error) {
		v.followUp(a, actionSkip, user(id))
		a.unchanged = skipped == ""
		a.sentence = fmt.Sprintf("sent attributes that were skipped when %s was deactivated: %s", v.person(id), cutText(skipped, maxSkipped))
		u, err = v.findDirectoryUser(id)
		return err
	})
	return u, err
}

// planDeactivate plans that a user is deactivated after the action, unless check refuses.
func (v *view) planDeactivate(ctx context.Context, a *action, id string, check func(*DirectoryUser) error) (wasActive bool, err error) {
	if err := v.begin(ctx, a, "user.deactivate", v.company(), "deactivate_user"); err != nil {
		return false, err
	}
	u, err := v.findDirectoryUser(id)
	if err != nil {
		return false, err
	}
	if err := check(u); err != nil {
		return false, err
	}
	if !u.Active {
		a.requireRelationship(v.company(), "deactivated", subject(user(id), ""), true)
		return false, nil
	}
	if err := v.planLeaveCompany(ctx, a, id); err != nil {
		return true, err
	}
	// The administrator who takes over a subscription may need a license that is not free.
	return true, (&licenseCount{view: v, action: a, overdraft: true}).plan(ctx)
}

// describe changes the attributes of a user together or, if that is refused, one by one.
// It returns why some were skipped; "": none was. If they describe another person, it changes
// none and returns that refusal.
func (r *Directory) describe(ctx context.Context, id string, change func(*DirectoryUser) error) (skipped string, err error) {
	var want DirectoryUser
	var problems error
	err = r.amend(ctx, id, func(u *DirectoryUser) {
		problems = change(u)
		want = *u
	})
	if rejected(err) && takeover(err) == nil {
		for _, set := range []func(*DirectoryUser){
			func(u *DirectoryUser) { u.Email = want.Email },
			func(u *DirectoryUser) { u.UserName = want.UserName },
			func(u *DirectoryUser) { u.ExternalID = want.ExternalID },
			func(u *DirectoryUser) { u.GivenName = want.GivenName },
			func(u *DirectoryUser) { u.Surname = want.Surname },
			func(u *DirectoryUser) { u.JobTitle = want.JobTitle },
			func(u *DirectoryUser) {
				u.Manager = want.Manager
				u.ManagerEmail = want.ManagerEmail
			},
		} {
			if err = r.amend(ctx, id, set); rejected(err) {
				problems = errors.Join(problems, err)
				err = nil
			} else if err != nil {
				break
			}
		}
	}
	if problems != nil {
		skipped = strings.ReplaceAll(problems.Error(), "\n", "; ")
	}
	return skipped, err
}

// rejected reports whether a change was refused for its content, so that a retry is futile.
func rejected(err error) bool {
	r, ok := errors.AsType[*Error](err)
	return ok && (r.Code == Invalid || r.Code == Taken || r.Code == Rule)
}

// amend changes attributes other than Active, as a follow-up of a deactivation.
func (r *Directory) amend(ctx context.Context, id string, set func(*DirectoryUser)) error {
	_, err := r.portal.act(ctx, func(v *view, a *action) error {
		v.followUp(a, "user.edit", user(id))
		u, err := v.findDirectoryUser(id)
		if err != nil {
			return err
		}
		active := u.Active
		set(u)
		u.Active = active
		_, err = v.planUpdateUser(ctx, a, id, u)
		return err
	})
	return err
}

// WithdrawTitle removes a user's job title if it is the given one and makes its holders
// members of a group. It reports whether it did. It is the revocation within a change of
// title that was refused as a whole.
func (r *Directory) WithdrawTitle(ctx context.Context, id, title string) (withdrawn bool, err error) {
	_, err = r.portal.act(ctx, func(v *view, a *action) error {
		if err := v.begin(ctx, a, "user.edit", v.company(), "edit_user"); err != nil {
			return err
		}
		u, err := v.findDirectoryUser(id)
		if err != nil {
			return err
		}
		var claim groupNameDoc
		if _, err := v.document(groupNameKey(v.caller.Company, title), &claim); err != nil {
			return err
		}
		groups, err := collect(v.resources(subject(jobTitle(claim.Title), "holder"), "group", "direct_member"))
		withdrawn = u.JobTitle == title && len(groups) > 0
		if !withdrawn {
			a.unchanged = true
			return err
		}
		u.JobTitle = ""
		_, err = v.planUpdateUser(ctx, a, id, u)
		return err
	})
	return withdrawn && err == nil, err
}

// RemoveUser deletes a user unless check refuses. The user loses credentials, roles,
// memberships and licenses, and frees the address and the name (rule 5).
func (r *Directory) RemoveUser(ctx context.Context, id string, check func(*DirectoryUser) error) error {
	if _, err := r.portal.act(ctx, func(v *view, a *action) error {
		wasActive, err := v.planDeactivate(ctx, a, id, check)
		if err != nil {
			return err
		}
		if wasActive {
			a.sentence += "; the directory deleted them"
		} else {
			a.name = "user.delete"
			a.target = user(id)
			a.sentence = "deleted the user " + v.person(id)
		}
		a.after = joined(a.after, map[string]any{"directory_state": "deleted"})
		_, err = v.planBeginDeleteUser(ctx, a, id)
		return err
	}); err != nil {
		if !errtype.Is[*Error](err) { // the transaction may have been committed
			r.portal.deletionsDue.Store(true)
		}
		return err
	}
	return r.portal.deleteUser(ctx, id)
}
