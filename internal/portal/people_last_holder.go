package portal

import (
	"fmt"

	"github.com/pemba-authz/pemba/engine"
)

// A company must keep an active administrator, and each of its subscriptions an active
// owner (rule 12). An action that removes such a role, or deactivates its holder, depends
// on another user who is active and has the role when the transaction is applied. So if
// two actions together would remove the last two holders, one of them is refused.
//
// There is one such role for the company and one for each of at most five subscriptions.
// An action therefore depends on six other users at most, well below the limit of guards
// in a transaction.

// another makes an action depend on another active holder of a role, and reports whether
// there is one.
func (v *view) another(a *action, on engine.Object, relation, userID string) (bool, error) {
	other, err := v.otherHolder(on, relation, userID)
	if err != nil || other == "" {
		return false, err
	}
	a.requirePermission(other, v.company(), "active_user", true)
	a.requireRelationship(on, relation, subject(user(other), ""), true)
	return true, nil
}

// otherHolder returns an active holder of a role other than userID, preferably the
// caller; "": there is none.
func (v *view) otherHolder(on engine.Object, relation, userID string) (string, error) {
	if me := v.caller.User; me != "" && me != userID {
		has, err := v.has(on, relation, subject(user(me), ""))
		if err != nil {
			return "", err
		}
		if active, err := v.active(me); err != nil || (has && active) {
			return me, err
		}
	}
	for id, err := range v.subjects(on, relation, "user", "") {
		if err != nil {
			return "", err
		}
		if id == userID {
			continue
		}
		if works, err := v.worksAs(relation, id); err != nil || works {
			return id, err
		}
	}
	return "", nil
}

// lastRole is a role that must keep an active holder.
type lastRole struct {
	on       engine.Object
	relation string
	what     string // "the only active administrator of the company"
	has      bool   // the user has the role
	last     bool   // the user is its only active holder
}

// keptRoles returns the roles that must keep an active holder, and whether the user has
// them. It makes the action depend on this, unless a is nil.
func (v *view) keptRoles(a *action, userID string) ([]lastRole, error) {
	roles := []lastRole{{on: v.company(), relation: "administrator", what: "the only active administrator of the company"}}
	subs, err := v.bought()
	if err != nil {
		return nil, err
	}
	for _, b := range subs {
		roles = append(roles, lastRole{on: subscription(b.id), relation: roleOwner, what: fmt.Sprintf("the only active owner of the subscription of %s", serviceName(b.service))})
	}
	if a == nil {
		a = &action{}
	}
	for i := range roles {
		r := &roles[i]
		if r.has, err = v.has(r.on, r.relation, subject(user(userID), "")); err != nil {
			return nil, err
		}
		if !r.has {
			a.requireRelationship(r.on, r.relation, subject(user(userID), ""), false)
			continue
		}
		ok, err := v.another(a, r.on, r.relation, userID)
		if err != nil {
			return nil, err
		}
		r.last = !ok
	}
	return roles, v.sameCompany(a)
}

// sameCompany makes an action depend on the company's subscriptions: every purchase
// writes the company's document.
func (v *view) sameCompany(a *action) error {
	var d companyDoc
	version, err := v.document(companyKey(v.caller.Company), &d)
	if err == nil {
		a.requireVersion(companyKey(v.caller.Company), version)
	}
	return err
}
