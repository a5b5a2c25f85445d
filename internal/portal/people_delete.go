package portal

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	"github.com/pemba-authz/pemba/internal/store"
)

// Deleting a user (rule 5) takes several transactions. The first marks the user as
// removed, deletes the credentials and frees the address. The next ones remove
// memberships and roles, which grant nothing by then. The last takes the user out of the
// pool, so a removed user who is still in the pool is an unfinished deletion; see
// leaver_cleanup_deletions.go. The user's document stays, to name the author of old comments.

// stripping is the name of the actions that follow the first one of a deletion.
const stripping = "user.clear"

// deleteUser deletes a deactivated user of the caller's company, or finishes doing so.
// It checks no permission.
func (p *Portal) deleteUser(ctx context.Context, id string) (err error) {
	defer func() {
		if err != nil {
			p.deletionsDue.Store(true)
		}
	}()
	ctx = further(ctx)
	var subscriptions []leaver
	var address string
	if _, err := p.act(ctx, func(v *view, a *action) error {
		v.followUp(a, "user.delete", user(id))
		a.sentence = "deleted the user " + v.person(id)
		if active, err := v.active(id); err != nil {
			return err
		} else if active {
			return ruleViolation("5", "%s is active; deactivate the user first", v.person(id))
		}
		a.requireRelationship(v.company(), "deactivated", subject(user(id), ""), true)
		bought, err := v.bought()
		if err != nil {
			return err
		}
		subscriptions = nil
		for _, b := range bought {
			subscriptions = append(subscriptions, leaver{b.id, subject(user(id), "")})
		}
		address, err = v.planBeginDeleteUser(ctx, a, id)
		a.unchanged = len(a.tx.Documents) == 0
		return err
	}); err != nil {
		return err
	}
	if err := p.clearManager(ctx, id, address); err != nil {
		return err
	}
	return p.actUntilDone(ctx, func(v *view, a *action) error { return v.planRemoveAllRoles(ctx, a, id, subscriptions) })
}

// actUntilDone repeats a plan until it has nothing left to change.
func (p *Portal) actUntilDone(ctx context.Context, plan func(v *view, a *action) error) error {
	for done := false; !done; {
		if _, err := p.act(ctx, func(v *view, a *action) error {
			err := plan(v, a)
			done = a.unchanged
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// followUp begins an action that completes an authorized one. It has no guard, because
// the first action may have revoked the caller's own credential.
func (v *view) followUp(a *action, name string, target engine.Object) {
	a.name = name
	a.on = v.company()
	a.target = target
	a.system = true
	if !v.caller.known() && v.caller.Operator == "" {
		a.actor = &userDoc{GivenName: "Pemba"}
	}
}

// deleted reports whether a user of the caller's company was deleted.
func (v *view) deleted(id string) (bool, error) {
	var d userDoc
	_, err := v.document(userKey(v.caller.Company, id), &d)
	return d.Removed, err
}

// planBeginDeleteUser plans what remains to be done of the first step of a deletion, and returns the
// user's address.
func (v *view) planBeginDeleteUser(ctx context.Context, a *action, id string) (string, error) {
	of := v.caller.Company
	var d userDoc
	version, err := v.document(userKey(of, id), &d)
	if err != nil {
		return "", err
	}
	if !d.Removed {
		d.Removed = true
		a.document(at(version, put(userKey(of, id), d)))
	}
	a.forget(absenceKey(of, id)) // the same action may deactivate the user
	keys, err := v.accountKeys(ctx, id)
	if err != nil {
		return "", err
	}
	// A claim may belong to a new user by now. The lockout of an address goes with it.
	for _, claim := range [][]string{{emailKey(d.Email), attemptsKey(d.Email)}, {userNameKey(of, d.UserName)}} {
		var holder emailDoc
		if _, err := v.document(claim[0], &holder); err != nil {
			return "", err
		}
		if holder == (emailDoc{of, id}) {
			keys = append(keys, claim...)
		}
	}
	for _, key := range keys {
		doc, stored, err := v.snap.Document(key)
		if err != nil {
			return "", err
		}
		if stored {
			a.document(at(doc.Version, drop(key)))
		}
	}
	return d.Email, nil
}

// accountKeys returns the keys of a user's credentials and queued mails.
func (v *view) accountKeys(ctx context.Context, id string) ([]string, error) {
	of := v.caller.Company
	keys := []string{passwordKey(of, id), factorsKey(of, id), enrolKey(of, id), verifiedKey(of, id), neverActiveKey(of, id), absenceKey(of, id)}
	for doc, err := range v.snap.Documents(ctx, mailKey(of, id, ""), "") {
		if err != nil {
			return nil, err
		}
		keys = append(keys, doc.Key)
	}
	links, err := v.identityLinks(ctx, of, id)
	return append(keys, links...), err
}

// planRemoveAllRoles plans the next step in removing the memberships and roles of a deleted user.
func (v *view) planRemoveAllRoles(ctx context.Context, a *action, id string, subscriptions []leaver) error {
	v.followUp(a, stripping, user(id))
	a.sentence = "removed the memberships and roles of the deleted user " + v.person(id)
	who := subject(user(id), "")
	key := userKey(v.caller.Company, id)
	if err := v.planRemoveSubject(a, who, []typeRelation{
		{"installation", "operator"}, {"installation", "observer"}, {"company", "administrator"},
		{"subscription", roleOwner}, {"subscription", roleViewer}, {"subscription", "participant"},
		{"group", "direct_member"}, {"diagram", "audience"},
	}); err != nil {
		return err
	}
	var d userDoc
	version, err := v.document(key, &d)
	if err != nil {
		return err
	}
	t := v.titles(a)
	if d.JobTitle != "" {
		if d.JobTitle, err = t.move(id, d.JobTitle, ""); err != nil {
			return err
		}
		a.document(at(version, put(key, d)))
	}
	if len(a.tx.Updates) > 0 {
		return v.settle(ctx, a, t)
	}
	if err := v.depart(ctx, a, subscriptions); err != nil || len(a.tx.Updates) > 0 {
		return err
	}
	pooled, err := v.has(v.company(), "pool_user", who)
	if err != nil {
		return err
	}
	a.unchanged = !pooled
	a.quiet = true
	a.departures = nil
	a.relation(store.Delete, v.company(), "pool_user", who)
	return v.bumpGroups(a) // conflicts with a concurrent addition to a group
}

// typeRelation is a relation of a type of the schema.
type typeRelation struct{ kind, relation string }

// planRemoveSubject plans to remove a subject from relations, as far as one transaction allows.
func (v *view) planRemoveSubject(a *action, who engine.Subject, from []typeRelation) error {
	var removed []string
	for _, r := range from {
		for id, err := range v.resources(who, r.kind, r.relation) {
			if err != nil || len(removed) == clearedAtOnce {
				return err
			}
			on := engine.Object{Type: r.kind, ID: id}
			a.requireRelationship(on, r.relation, who, true)
			a.relation(store.Delete, on, r.relation, who)
			removed = append(removed, on.String()+"#"+r.relation)
			a.before = map[string]any{"roles": removed}
		}
	}
	return nil
}

// clearManager removes a deleted user as the manager of others. Managers are stored by
// address, so the next user with that address would otherwise inherit the reports.
func (p *Portal) clearManager(ctx context.Context, id, address string) error {
	l, err := p.list(ctx)
	if err != nil {
		return err
	}
	var reports []string
	for _, row := range l.listIndex.people[l.caller.Company] {
		if address != "" && strings.EqualFold(row.doc.ManagerEmail, address) {
			reports = append(reports, userKey(l.caller.Company, row.id))
		}
	}
	l.close()
	for keys := range slices.Chunk(reports, clearedAtOnce) {
		if _, err := p.act(ctx, func(v *view, a *action) error {
			v.followUp(a, stripping, user(id))
			_, reused, err := v.snap.Document(emailKey(address))
			if err != nil {
				return err
			}
			for _, key := range keys {
				var d userDoc
				version, err := v.document(key, &d)
				if err != nil {
					return err
				}
				if strings.EqualFold(d.ManagerEmail, address) {
					d.ManagerEmail = ""
					a.document(at(version, put(key, d)))
				}
			}
			a.unchanged = reused || len(a.tx.Documents) == 0
			a.sentence = fmt.Sprintf("removed the deleted user %s as manager of %s", v.person(id), humanize.Count(len(a.tx.Documents), "user"))
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}
