package portal

import (
	"context"
	"errors"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// A directory repeats a refused request unchanged. So one new user too many must not keep out
// the other members of the request, who are moving or returning and need no license.

// fullSubscription returns the subscription whose licenses have caused an error; "": none.
func fullSubscription(err error) string {
	if r, ok := errors.AsType[*Error](err); ok {
		return r.full
	}
	return ""
}

// changeWithinLicenses applies the change of members from a request that was refused for lack
// of licenses, without the new members who need one. It returns the refusal.
func (r *Directory) changeWithinLicenses(ctx context.Context, id string, change func(*DirectoryGroup) error, refusal *Error) error {
	full := []string{refusal.full}
	for {
		added := false
		err := r.changeGroup(ctx, id, nil, func(v *view, now *DirectoryGroup) (*DirectoryGroup, error) {
			want, err := now.changed(change)
			if err != nil {
				return nil, err
			}
			kept := *now
			kept.Members, err = v.withoutNewUsers(ctx, now.Members, want.Members, full)
			added = added || len(membersBut(kept.Members, now.Members)) > 0
			return &kept, err
		})
		sub := fullSubscription(err)
		if sub != "" && !slices.Contains(full, sub) {
			full = append(full, sub)
			continue
		}
		if err != nil {
			return err
		}
		if added {
			refusal.Msg += "; only the members who need no new license were added"
		}
		return refusal
	}
}

// withoutNewUsers leaves out the wanted members that would bring a user into one of the full
// subscriptions, other than by a return.
func (v *view) withoutNewUsers(ctx context.Context, present, wanted []DirectoryMember, full []string) ([]DirectoryMember, error) {
	refused := map[DirectoryMember]bool{}
	for _, sub := range full {
		moved, err := v.moved(ctx, sub)
		if err != nil {
			return nil, err
		}
		for _, m := range membersBut(wanted, present) {
			member := DirectoryMember{ID: m.GetUser() + m.GetGroup(), Group: m.GetGroup() != ""}
			needs, err := v.needsLicense(ctx, sub, member.subject(), moved)
			if err != nil {
				return nil, err
			}
			refused[member] = refused[member] || needs
		}
	}
	return slices.DeleteFunc(wanted, func(m DirectoryMember) bool { return refused[m] }), nil
}

func (m DirectoryMember) subject() engine.Subject {
	if m.Group {
		return subject(group(m.ID), "member")
	}
	return subject(user(m.ID), "")
}

// needsLicense reports whether a member stands for an active user who is neither in a
// subscription nor among those who were moved out of it.
func (v *view) needsLicense(ctx context.Context, sub string, who engine.Subject, moved map[string]bool) (bool, error) {
	users, err := v.usersOf(ctx, who)
	if err != nil {
		return false, err
	}
	for _, id := range users {
		if moved[id] {
			continue
		}
		active, err := v.active(id)
		if err != nil {
			return false, err
		}
		in, err := v.belongsTo(sub, subject(user(id), ""))
		if err != nil || (active && !in) {
			return err == nil, err
		}
	}
	return false, nil
}

// returnsFirst orders new members for a change that takes several transactions, so that new
// users cannot take the licenses of those who return.
func (v *view) returnsFirst(ctx context.Context, members []*portalv1.Member) ([]*portalv1.Member, error) {
	moved, err := v.movedUsers(ctx)
	if err != nil {
		return nil, err
	}
	var first, rest []*portalv1.Member
	for _, m := range members {
		if moved[m.GetUser()] {
			first = append(first, m)
		} else {
			rest = append(rest, m)
		}
	}
	return append(first, rest...), nil
}
