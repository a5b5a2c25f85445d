package portal

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/store"
)

// Names of the credentials in ImportRow.not_restored and in audit records.
const (
	lostPassword = "password"
	lostFactor   = "second_factor"
)

// comeback is the result of a reactivation by SCIM or an import.
type comeback struct {
	Name          string   `json:"name,omitempty"` // of the user before it
	NotRestored   []string `json:"not_restored,omitempty"`
	Administrator bool     `json:"administrator,omitempty"` // the role is restored

	reason string // why something is not restored
}

// planReactivate plans an activation by SCIM or an import, which may concern another person than
// the one who left. c has the other changes of the same action.
func (v *view) planReactivate(ctx context.Context, a *action, id string, c *userChange) (comeback, error) {
	if err := v.planActivate(ctx, a, id); err != nil {
		return comeback{}, err
	}
	b, err := v.absenceOf(id)
	if err != nil {
		return comeback{}, err
	}
	if err := v.guardRenamedLeaver(ctx, b); err != nil {
		return comeback{}, err
	}
	if err := v.holdLinks(ctx, a, id, true); err != nil {
		return comeback{}, err
	}
	who := subject(user(id), "")
	// The user cannot have become the last active administrator by the time of the commit.
	a.requireRelationship(v.company(), "deactivated", who, true)
	first, err := v.neverActive(id)
	if err != nil {
		return comeback{}, err
	}
	back := comeback{Name: b.user.name()}
	if first { // a future hire has not left, so their name and externalId may still be corrected
		a.document(at(b.version, drop(b.key)))
	} else {
		a.document(at(b.version, put(b.key, absenceDoc{Returned: v.engine.Now, formerIdentity: b.formerIdentity})))
		back.reason = v.lapse(b)
	}
	// An unchanged externalId proves nothing: a request may omit it, or derive it from the address.
	if back.reason == "" && !first && c.given != nil && !b.leftAs(*c.given) {
		back.reason = "the given name changed"
	}
	if back.reason == "" {
		back.Administrator, err = v.has(v.company(), "administrator", who)
		return back, err
	}
	return v.withhold(ctx, a, b, c, back.reason)
}

// withhold plans to remove the credentials and administrative roles of an account that may have
// passed to another person.
func (v *view) withhold(ctx context.Context, a *action, b *absence, c *userChange, reason string) (comeback, error) {
	back := comeback{Name: b.user.name(), reason: reason}
	credentials, err := v.deleteCredentials(ctx, a, b, c)
	if err != nil {
		return comeback{}, err
	}
	roles, err := v.removeAdministration(a, subject(user(b.id), ""))
	back.NotRestored = slices.Concat(credentials, roles)
	if len(back.NotRestored) > 0 {
		a.after = withField(a.after, "not_restored", back.NotRestored)
	}
	return back, err
}

// deleteCredentials plans to delete the secrets that sign in or act as a returning user, and
// returns the names of the sign-in methods that they had. The link to the company's provider stays,
// because it keeps another person with the same address out.
func (v *view) deleteCredentials(ctx context.Context, a *action, b *absence, c *userChange) ([]string, error) {
	of := v.caller.Company
	password, _, err := v.password(of, b.id)
	if err != nil {
		return nil, err
	}
	factors, _, err := v.factors(of, b.id)
	if err != nil {
		return nil, err
	}
	var lost []string
	keys := []string{passwordKey(of, b.id), factorsKey(of, b.id), enrolKey(of, b.id)}
	if password.Hash != "" {
		lost = append(lost, lostPassword)
		keys = append(keys, seenKey(of, b.id)) // the user is listed as invited, and can be invited again
	}
	if !factors.none() {
		lost = append(lost, lostFactor)
	}
	if c.email == nil || emailKey(*c.email) == emailKey(b.user.Email) { // otherwise moveEmail resets it
		keys = append(keys, verifiedKey(of, b.id))
	}
	for _, key := range keys {
		a.document(drop(key))
	}
	// A deactivation by version 0.2.0 revoked nothing, and a user who has returned may have signed in.
	_, err = v.revoke(ctx, a, of, b.id, "", allCredentials()...)
	return lost, err
}

// removeAdministration plans to remove the roles that control the company or the installation,
// and returns those that a user had.
func (v *view) removeAdministration(a *action, who engine.Subject) ([]string, error) {
	var lost []string
	for _, role := range []struct {
		on   engine.Object
		name string
	}{{v.company(), "administrator"}, {installation, "operator"}, {installation, "observer"}} {
		has, err := v.has(role.on, role.name, who)
		if err != nil {
			return nil, err
		}
		if has {
			a.relation(store.Delete, role.on, role.name, who)
			lost = append(lost, role.name)
		}
	}
	return lost, nil
}

// clause continues the sentence of an audit record; "": everything was restored.
func (c comeback) clause() string {
	if len(c.NotRestored) == 0 {
		return ""
	}
	var things []string
	for _, name := range c.NotRestored {
		thing := "the " + strings.ReplaceAll(name, "_", " ")
		if !slices.Contains([]string{lostPassword, lostFactor}, name) {
			thing += " role"
		}
		things = append(things, thing)
	}
	return fmt.Sprintf("; did not restore %s, because %s", enumerate(things, "or"), c.reason)
}

// worksAs reports whether the stored role of a user has an effect. In a dry run, an administrator
// whom an earlier row reactivates may have lost the role.
func (v *view) worksAs(relation, id string) (bool, error) {
	if relation != "administrator" || !v.plannedStatus[id] {
		return v.active(id)
	}
	b, err := v.absenceOf(id)
	return err == nil && v.lapse(b) == "", err
}

// confirmReturn plans that an administrator vouches for the user whom a activates, or whom SCIM
// or an import has just reactivated.
func (v *view) confirmReturn(a *action, id string) error {
	b, err := v.absenceOf(id)
	if err != nil {
		return err
	}
	if a.unchanged && b.justReturned(v.engine.Now) {
		a.unchanged = false
		a.before = map[string]any{"active": true}
		a.sentence = "confirmed the reactivation of " + v.person(id)
		a.tx = store.Transaction{}
	}
	a.document(at(b.version, drop(b.key)))
	return nil
}
