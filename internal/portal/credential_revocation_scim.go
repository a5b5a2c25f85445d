package portal

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/internal/store"
)

// A SCIM token is valid only while its creator is an active administrator.

// validScimToken returns a token of the caller's company, or errScimToken if it has ended.
func (v *view) validScimToken(ctx context.Context, id string) (*scimTokenDoc, error) {
	d := &scimTokenDoc{}
	version, err := v.document(scimTokenKey(v.caller.Company, id), d)
	if err != nil {
		return nil, err
	}
	if _, ok, err := v.snap.Document(scimSecretKey(id)); err != nil {
		return nil, err
	} else if !ok || version == 0 {
		return nil, errScimToken
	}
	if d.Creator, err = v.scimCreator(ctx, id, d, version); err != nil {
		return nil, err
	}
	if ok, err := v.can(ctx, d.Creator, v.company(), "manage_identity_providers"); err != nil {
		return nil, err
	} else if !ok {
		return nil, errScimToken
	}
	return d, v.unrevoked(nil, revokedKey(v.caller.Company, d.Creator, credDelegated), version, errScimToken)
}

// validScimTokens returns the ids of the company's valid tokens. Unless a is nil, it plans
// to delete the others.
func (v *view) validScimTokens(ctx context.Context, a *action) ([]string, error) {
	all, err := v.scimTokens()
	if err != nil {
		return nil, err
	}
	var valid []string
	for _, id := range all {
		switch _, err := v.validScimToken(ctx, id); {
		case err == nil:
			valid = append(valid, id)
		case !errors.Is(err, errScimToken):
			return nil, err
		case a != nil:
			v.deleteScimToken(a, id)
		}
	}
	return valid, nil
}

// revokeScimTokens plans to revoke the tokens that a user created. Provisioning then
// stops, so the administrators are notified. Only the secret is deleted: the request that
// deactivates the creator may itself use the token, and must be able to finish.
func (v *view) revokeScimTokens(ctx context.Context, a *action, creator string) error {
	all, err := v.scimTokens()
	if err != nil {
		return err
	}
	for _, id := range all {
		d, err := v.validScimToken(ctx, id)
		if errors.Is(err, errScimToken) || (err == nil && d.Creator != creator) {
			continue
		}
		if err != nil {
			return err
		}
		a.document(drop(scimSecretKey(id)))
		record, err := v.record(ctx, &action{
			name: "scim.token.revoke", system: true, target: scimToken(id), called: d.Name, before: d,
			sentence: fmt.Sprintf("revoked the SCIM token “%s” with its creator's access", d.Name),
		})
		if err != nil {
			return err
		}
		a.tx.Records = append(a.tx.Records, record)
		admins, err := v.holders(v.company(), "administrator")
		if err != nil {
			return err
		}
		for _, u := range a.tx.Updates { // a successor may be the only one left
			if r := u.Relationship; r.Relation == "administrator" && u.Op != store.Delete && !slices.Contains(admins, r.Subject.ID) {
				admins = append(admins, r.Subject.ID)
			}
		}
		text := fmt.Sprintf("The SCIM token “%s” was revoked together with the access of the administrator who created it. Until you create a new token and enter it in your directory, users who leave the company are not deactivated in the Customer Portal.", d.Name)
		if err := v.alert(a, "A SCIM token was revoked", text, slices.DeleteFunc(admins, func(id string) bool { return id == creator })...); err != nil {
			return err
		}
	}
	return nil
}
