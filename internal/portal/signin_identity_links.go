package portal

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/portal/sso"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// UnlinkUser removes the links to a user's external accounts, so that a recreated account
// can sign in. The sessions end, because the previous account started them.
func (s *peopleService) UnlinkUser(ctx context.Context, r *portalv1.UnlinkUserRequest) (*portalv1.Written, error) {
	return s.act(ctx, func(v *view, a *action) error {
		of := v.caller.Company
		a.target = user(r.Id)
		if err := v.begin(ctx, a, "identity.unlink", v.company(), "edit_user"); err != nil {
			return err
		}
		if err := v.exists("id", "user", r.Id, userKey(of, r.Id)); err != nil {
			return err
		}
		keys, err := v.identityLinks(ctx, of, r.Id)
		if err != nil {
			return err
		}
		if len(keys) == 0 {
			a.unchanged = true
			a.reportUnchanged(a.target, v.person(r.Id)+" is not linked to an external account")
			return nil
		}
		for _, key := range keys {
			version, err := v.document(key, &identityDoc{})
			if err != nil {
				return err
			}
			a.document(at(version, drop(key)))
		}
		ended, err := v.revoke(ctx, a, of, r.Id, "", signInCredentials(false)...)
		if err != nil {
			return err
		}
		a.sentence = fmt.Sprintf("unlinked the external account of %s and %s", v.person(r.Id), ended)
		return v.alert(a, "Your external account was unlinked", "An administrator of your company unlinked your external account and ended your sessions. If you did not request this, tell them.", r.Id)
	})
}

// identityLinks returns the keys of the documents that link a user to external accounts.
func (v *view) identityLinks(ctx context.Context, of, userID string) ([]string, error) {
	var keys []string
	for doc, err := range v.snap.Documents(ctx, authenticatorKey(of, ""), "") {
		if err != nil {
			return nil, err
		}
		by := &authenticator{company: of, id: strings.TrimPrefix(doc.Key, authenticatorKey(of, ""))}
		var link identityDoc
		if _, err := v.document(userIdentityKey(by, userID), &link); err != nil {
			return nil, err
		}
		if link.Subject != "" {
			keys = append(keys, userIdentityKey(by, userID), identityKey(by, link.Subject))
		}
	}
	return keys, nil
}

// describeLinks says to which providers a user is linked, and since when.
func (v *view) describeLinks(ctx context.Context, userID string) ([]*portalv1.IdentityLink, error) {
	var links []*portalv1.IdentityLink
	prefix := authenticatorKey(v.caller.Company, "")
	for doc, err := range v.snap.Documents(ctx, prefix, "") {
		if err != nil {
			return nil, err
		}
		by := &authenticator{company: v.caller.Company, id: strings.TrimPrefix(doc.Key, prefix)}
		if err := decode(doc, &by.authenticatorDoc); err != nil {
			return nil, err
		}
		var link identityDoc
		if _, err := v.document(userIdentityKey(by, userID), &link); err != nil {
			return nil, err
		}
		if link.Subject == "" {
			continue
		}
		since, err := v.linkedAt(by, link.Subject, userID)
		if err != nil {
			return nil, err
		}
		links = append(links, &portalv1.IdentityLink{AuthenticatorId: by.id, AuthenticatorName: by.Name, LinkedAt: since})
	}
	return links, nil
}

// linkedAt returns the time of the audit record that was written with a link; nil: there is none.
func (v *view) linkedAt(by *authenticator, subject, userID string) (*timestamppb.Timestamp, error) {
	version, err := v.document(identityKey(by, subject), &identityDoc{})
	if err != nil {
		return nil, err
	}
	e, err := v.firstRecord(by.company, func(e *auditEntry) bool { return e.Revision >= version })
	if err != nil || e == nil || e.Revision != version {
		return nil, err
	}
	// After a restore, the version may be that of an unrelated record.
	if e.doc.Actor != userID || (e.doc.Action != "identity.link" && e.doc.Action != "company.create") {
		return nil, nil
	}
	return timestamppb.New(e.Time), nil
}

// hasSecondUser reports whether a person is linked to a deactivated user, while another user has
// their present address. A directory or file that does not know of a rename causes that.
func (v *view) hasSecondUser(ctx context.Context, person *sso.Person, who *identified) (bool, error) {
	address, err := email("email", person.Email)
	if err != nil { // a linked person needs no valid address
		return false, nil
	}
	var holder emailDoc
	if _, err := v.document(emailKey(address), &holder); err != nil || holder.Company != who.Company || holder.User == who.User {
		return false, err
	}
	may, err := v.can(ctx, who.User, company(who.Company), "sign_in")
	return !may, err
}
