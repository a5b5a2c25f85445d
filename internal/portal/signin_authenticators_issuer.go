package portal

import (
	"cmp"
	"context"
	"strings"
)

// A subject means nothing at another issuer. So a link records its issuer, and a link to a
// previous one is replaced at the user's next sign-in, by address. Changing an issuer thus
// rewrites no link, and changing it back restores those that were not replaced.
//
// A leaver's address may have gone to a new hire. So a reactivation holds an outdated link:
// only the linked account, or unlinking the user, releases it.

// linkConflict says why a user's link keeps them from being linked to a subject; "": it does not.
func (v *view) linkConflict(by *authenticator, link identityDoc, subject string) (why string, err error) {
	if link.Subject == "" || link.Subject == subject {
		return "", nil
	}
	issuer, err := v.linkIssuer(by, link)
	switch {
	case err != nil:
		return "", err
	case issuer == by.Issuer:
		return whyLinked, nil
	case link.Held:
		return whyLinkHeld, nil
	}
	return "", nil
}

// planIssuer plans what follows if an authenticator gets another issuer, and returns how many
// users will be linked again.
func (v *view) planIssuer(ctx context.Context, a *action, id, issuer string) (int, error) {
	old := &authenticator{company: v.caller.Company, id: id}
	version, err := v.document(authenticatorKey(old.company, id), &old.authenticatorDoc)
	if err != nil || version == 0 || old.Issuer == issuer {
		return 0, err
	}
	first := firstIssuerDoc{Issuer: old.Issuer}
	if version, err = v.document(firstIssuerKey(old), &first); err != nil {
		return 0, err
	}
	a.document(at(version, putSealed(firstIssuerKey(old), first)))
	count := 0
	prefix := userIdentityKey(old, "")
	for doc, err := range v.snap.Documents(ctx, prefix, "") {
		if err != nil {
			return 0, err
		}
		var link identityDoc
		if err := decode(doc, &link); err != nil {
			return 0, err
		}
		active, err := v.active(strings.TrimPrefix(doc.Key, prefix))
		if err != nil {
			return 0, err
		}
		if active && !link.Held && cmp.Or(link.Issuer, first.Issuer) != issuer {
			count++
		}
	}
	return count, nil
}

// holdLinks plans to hold the outdated links of a user who is being reactivated. If no administrator
// has confirmed the person, it holds all, so that a later change of the issuer does not admit another person.
func (v *view) holdLinks(ctx context.Context, a *action, userID string, unconfirmed bool) error {
	prefix := authenticatorKey(v.caller.Company, "")
	for doc, err := range v.snap.Documents(ctx, prefix, "") {
		if err != nil {
			return err
		}
		by := &authenticator{company: v.caller.Company, id: strings.TrimPrefix(doc.Key, prefix)}
		if err := decode(doc, &by.authenticatorDoc); err != nil {
			return err
		}
		var link identityDoc
		version, err := v.document(userIdentityKey(by, userID), &link)
		if err != nil {
			return err
		}
		issuer, err := v.linkIssuer(by, link)
		if err != nil {
			return err
		}
		if version != 0 && (unconfirmed || issuer != by.Issuer) {
			link.Held = true
			a.forget(userIdentityKey(by, userID))
			a.document(at(version, putSealed(userIdentityKey(by, userID), link)))
		}
	}
	return nil
}
