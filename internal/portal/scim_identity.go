package portal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// A directory that finds a new hire's userName updates the leaver's account. It may do so in any
// number and order of requests, so the externalId is fixed from the deactivation until seven days
// after a reactivation by SCIM or an import (rule 5).
//
// A rename is the exception, because Entra ID derives the externalId from the address by default. A
// directory that changes the address and the userName has not found the account by either of them.

// freeAddress is the advice for a directory that needs the address of a deactivated user.
const freeAddress = "to free the address for another person, erase the deactivated user (pemba user erase) or change their address"

// otherPerson is the refusal to replace the externalId of a user.
type otherPerson struct {
	cause      *Error
	renames    bool // the given name differs too
	deactivate bool // the user was just reactivated for that person
}

func (e *otherPerson) Error() string { return e.cause.Msg }
func (e *otherPerson) Unwrap() error { return e.cause }

// takeover returns err if it refuses both another externalId and another given name, and
// otherwise nil.
func takeover(err error) *otherPerson {
	if other, ok := errors.AsType[*otherPerson](err); ok && other.renames {
		return other
	}
	return nil
}

// guardIdentity refuses a change that replaces a fixed externalId. If the change clears it, as
// every PUT without one does, it is kept instead. active is the user's state before the change, and
// activeAfter the state that it requests.
func (v *view) guardIdentity(ctx context.Context, a *action, b *absence, c *userChange, active, activeAfter bool) error {
	stored := b.user.ExternalID
	now := v.engine.Now
	sameGivenName := b.leftAs(*c.given)
	// A user who had no externalId can only be told from another person by the given name.
	if stored == *c.externalID || (stored == "" && (!active || sameGivenName)) {
		return nil
	}
	var token scimTokenDoc
	if _, err := v.document(scimTokenKey(v.caller.Company, v.caller.Scim), &token); err != nil {
		return err
	}
	futureHire, err := v.neverActive(b.id)
	if err != nil {
		return err
	}
	a.requireVersion(b.key, b.version) // conflicts with a concurrent deactivation
	switch {
	case active && !b.mayContinueReturn(now, &token):
		return nil
	case *c.externalID == "":
		c.externalID = &stored
		return nil
	case futureHire, sameGivenName && token.NewDirectory && now.Sub(token.Created) <= briefAbsence:
		return nil
	}
	links, err := v.identityLinks(ctx, v.caller.Company, b.id)
	if err != nil {
		return err
	}
	newAddress, newUserName := b.changedIdentifiers(c)
	renamed := newAddress && newUserName
	// A request for a new hire can resemble a rename: if the former address was freed, or if the directory
	// has found the account by an address that is not its userName. Only a link then keeps that person out.
	ambiguous := (b.Uncertain && activeAfter) || (!newAddress && b.UserName != b.Address)
	if sameGivenName && (renamed || (active && newUserName)) && (!ambiguous || len(links) > 0) {
		return nil
	}
	var seen seenDoc
	if _, err := v.document(seenKey(v.caller.Company, b.id), &seen); err != nil {
		return err
	}
	// What may be a rename deactivates nobody if the account keeps an address that another person does
	// not have, or if its owner has confirmed the return by signing in.
	harmless := renamed || (sameGivenName && seen.At.After(b.Returned))
	return &otherPerson{cause: b.externalIDRefusal(active), renames: !sameGivenName, deactivate: active && !harmless}
}

// guardRenamedLeaver refuses the reactivation that guardIdentity would have refused together with the
// rename before it.
func (v *view) guardRenamedLeaver(ctx context.Context, b *absence) error {
	current := b.currentIdentity()
	if !b.Uncertain || b.ExternalID == b.digest("") || current.ExternalID == b.ExternalID || current.Address == b.Address {
		return nil
	}
	futureHire, err := v.neverActive(b.id)
	if err != nil || futureHire {
		return err
	}
	links, err := v.identityLinks(ctx, v.caller.Company, b.id)
	if err != nil || len(links) > 0 {
		return err
	}
	return b.externalIDRefusal(false)
}

// changedIdentifiers compares a change with the address and the userName that belonged to the stored
// externalId. The current ones would not do: a rename may take several requests, and a directory
// repeats a refused request after an administrator has changed the leaver's address.
func (b *absence) changedIdentifiers(c *userChange) (address, userName bool) {
	former := b.formerIdentity
	if current := b.currentIdentity(); current.ExternalID != former.ExternalID {
		former = current.formerIdentity
	}
	return b.digest(*c.email) != former.Address, b.digest(cmp.Or(*c.userName, *c.email)) != former.UserName
}

func (b *absence) externalIDRefusal(active bool) *Error {
	state := "is deactivated"
	if active {
		state = "was deactivated until recently"
	}
	return &Error{Code: Rule, Rule: "5", Field: "external_id", Msg: fmt.Sprintf(
		"external_id: %s %s and has another externalId; %s. If it is the same person, an administrator must activate them "+
			"(pemba user activate). A new directory needs a token created with --new-directory",
		b.user.name(), state, freeAddress)}
}

// mayContinueReturn reports whether a request with a token may be a later part of a reactivation.
// A token that was created afterward did not reactivate the user.
func (b *absence) mayContinueReturn(now time.Time, token *scimTokenDoc) bool {
	return b.justReturned(now) && !token.Created.After(b.Returned)
}

// planRenameReactivated plans that a new given name after a reactivation has the same effect as one in
// the request that reactivates.
func (v *view) planRenameReactivated(ctx context.Context, a *action, b *absence, c *userChange) (comeback, error) {
	var token scimTokenDoc
	if _, err := v.document(scimTokenKey(v.caller.Company, v.caller.Scim), &token); err != nil {
		return comeback{}, err
	}
	if !b.mayContinueReturn(v.engine.Now, &token) {
		return comeback{}, nil
	}
	a.requireVersion(b.key, b.version) // conflicts with an administrator's confirmation
	back, err := v.withhold(ctx, a, b, c, "the given name changed after a reactivation")
	if err != nil || !slices.Contains(back.NotRestored, "administrator") {
		return back, err
	}
	ok, err := v.another(a, v.company(), "administrator", b.id)
	if err == nil && !ok {
		err = ruleViolation("12", "%s was reactivated in the last seven days, so another given name would remove the only active administrator; if it is the same person, confirm that first (pemba user activate)", back.Name)
	}
	return back, err
}

// undoReturn deactivates a user again whose reactivation turned out to be meant for another
// person, who could otherwise use the account through its address. It returns the error for the
// directory.
func (r *Directory) undoReturn(ctx context.Context, id string, refusal *otherPerson) error {
	var undone bool
	_, err := r.portal.act(further(ctx), func(v *view, a *action) error {
		b, err := v.absenceOf(id)
		if err != nil {
			return err
		}
		undone = false
		if b.justReturned(v.engine.Now) {
			undone, err = v.planDeactivate(ctx, a, id, func(*DirectoryUser) error { return nil })
		}
		if err != nil || !undone {
			v.followUp(a, "user.deactivate", user(id))
			a.unchanged = true
			return err
		}
		a.sentence += "; the directory had reactivated the account for another person"
		// The time stays unknown. Otherwise each retry would begin another seven days.
		a.forget(b.key)
		a.document(at(b.version, put(b.key, absenceDoc{formerIdentity: b.formerIdentity})))
		return nil
	})
	switch {
	case rejected(err), err == nil && !undone: // such as the last administrator
		return refusal
	case err != nil:
		return err
	}
	if err := r.portal.handOverRest(ctx, id); err != nil {
		return err
	}
	refusal.cause.Msg += " (the user was deactivated again)"
	return refusal
}

// adviseOnAddress adds to the refusal of a new user how to free an address that a deactivated
// user has.
func (v *view) adviseOnAddress(refused error, address string) error {
	refusal, ok := errors.AsType[*Error](refused)
	if !ok || refusal.Code != Taken || refusal.Field != "email" {
		return refused
	}
	holder, err := v.userAt(address)
	if err != nil {
		return err
	}
	if holder == "" {
		return refused
	}
	active, err := v.active(holder)
	if err != nil {
		return err
	}
	if !active {
		refusal.Msg += "; " + freeAddress
	}
	return refused
}
