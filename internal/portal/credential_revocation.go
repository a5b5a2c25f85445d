package portal

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/store"
)

// Every credential is a document, or depends on one: authorization codes, access tokens
// and refresh tokens depend on their session. A revocation writes a marker for a holder
// and a kind of credential, and a credential is valid only if its version is not below
// the marker's. Versions are revisions of the replicated log, so this needs no clock,
// covers credentials issued while the revocation was planned, and cannot be undone.

// credentialKind is a class of credentials that are revoked together.
type credentialKind string

const (
	credTickets  credentialKind = "tickets" // sign-ins in progress
	credLinks    credentialKind = "links"
	credSessions credentialKind = "sessions"
	credTokens   credentialKind = "tokens" // machine tokens

	// credDelegated is what a user issued as an administrator and may have kept a copy of:
	// SCIM tokens, and other users' links that were not sent by mail.
	credDelegated credentialKind = "delegated"
)

func allCredentials() []credentialKind {
	return []credentialKind{credTickets, credLinks, credSessions, credTokens, credDelegated}
}

// signInCredentials returns the kinds that end with a password or second factor. Machine
// tokens end only on request: otherwise each routine change of password would stop every
// script.
func signInCredentials(tokens bool) []credentialKind {
	kinds := []credentialKind{credTickets, credLinks, credSessions}
	if tokens {
		kinds = append(kinds, credTokens)
	}
	return kinds
}

const revokedInfix = "revoked/"

// revokedKey is the key of a marker. holder is the id of a user or of an authenticator.
func revokedKey(company, holder string, kind credentialKind) string {
	return companyPrefix(company) + revokedInfix + holder + "/" + string(kind)
}

// marker returns the update that revokes a kind. It is unconditional, so that concurrent
// sign-ins cannot delay it.
func marker(company, holder string, kind credentialKind) store.DocumentUpdate {
	return putSealed(revokedKey(company, holder, kind), struct{}{})
}

// unrevoked returns refusal if the marker at key was written after the revision issued.
// Unless a is nil, it also makes a fail if the marker is written before a commits.
func (v *view) unrevoked(a *action, key string, issued store.Revision, refusal error) error {
	doc, _, err := v.snap.Document(key)
	if err != nil {
		return err
	}
	if doc.Version > issued {
		return refusal
	}
	if a != nil {
		a.requireVersion(key, doc.Version)
	}
	return nil
}

// revoke plans to end a user's credentials of the given kinds, except those that the same
// action writes. keep is the id of a session that stays, or "".
func (v *view) revoke(ctx context.Context, a *action, company, userID, keep string, kinds ...credentialKind) (e ended, err error) {
	for _, kind := range kinds {
		a.document(marker(company, userID, kind))
		switch kind { // the marker suffices; these free the space and notify
		case credLinks:
			err = v.voidLink(a, company, userID)
		case credSessions:
			e, err = v.endSessions(ctx, a, company, userID, keep, slices.Contains(kinds, credTokens))
		case credDelegated:
			err = v.within(company).revokeScimTokens(ctx, a, userID)
		}
		if err != nil {
			return e, err
		}
	}
	return e, v.reissue(ctx, a, keep)
}

// revokeAuthenticator plans to end the sessions that an outside authenticator started,
// except the caller's, who may have no other way to sign in and repair it.
func (v *view) revokeAuthenticator(ctx context.Context, a *action, id string) error {
	a.document(marker(v.caller.Company, id, credSessions))
	return v.reissue(ctx, a, v.caller.Session)
}

// reissue plans to write a valid session again, with additional authentication methods,
// so that it outlives a marker of the same action. An empty id does nothing.
func (v *view) reissue(ctx context.Context, a *action, id string, methods ...string) error {
	if id == "" {
		return nil
	}
	s, err := v.validSession(ctx, a, id)
	if err != nil {
		return err
	}
	for _, method := range methods {
		if !slices.Contains(s.Methods, method) {
			s.Methods = append(s.Methods, method)
		}
	}
	a.document(s.Rewrite())
	return nil
}

// sessionUnrevoked returns ErrEnded if a user's session or machine token was revoked.
func (v *view) sessionUnrevoked(a *action, s *session.Session) error {
	if s.Machine {
		return v.unrevoked(a, revokedKey(s.Company, s.User, credTokens), s.Version, ErrEnded)
	}
	if s.Authenticator != "" {
		if err := v.unrevoked(a, revokedKey(s.Company, s.Authenticator, credSessions), s.Version, ErrEnded); err != nil {
			return err
		}
	}
	return v.unrevoked(a, revokedKey(s.Company, s.User, credSessions), s.Version, ErrEnded)
}

// within returns the view with its caller placed in a company, for operators, who act in
// any. The result must not be closed.
func (v *view) within(company string) *view {
	in := *v
	c := *v.caller
	c.Company = company
	in.caller = &c
	return &in
}

// revokeImplied adds the revocations that follow from the relationships an action changes.
// It runs for every action, so no way of deactivating, deleting or demoting a user can
// omit them.
func (v *view) revokeImplied(ctx context.Context, a *action) error {
	ending := map[string][]credentialKind{} // by "company/user"
	for _, u := range a.tx.Updates {
		r := u.Relationship
		deleted := u.Op == store.Delete
		if r.Resource.Type != "company" || r.Subject.Type != "user" {
			continue
		}
		member, err := v.has(r.Resource, "pool_user", r.Subject)
		if err != nil {
			return err
		}
		stored, err := v.has(r.Resource, r.Relation, r.Subject)
		if err != nil {
			return err
		}
		switch who := r.Resource.ID + "/" + r.Subject.ID; {
		case !member || stored != deleted: // a new user, or no change
		case r.Relation == "deactivated" && !deleted, r.Relation == "pool_user":
			ending[who] = allCredentials()
		case ending[who] == nil:
			// Also when a user regains a role or is reactivated: version 0.2.0 wrote no
			// marker when they lost it.
			ending[who] = []credentialKind{credDelegated}
		}
	}
	for _, who := range slices.Sorted(maps.Keys(ending)) {
		company, userID, _ := strings.Cut(who, "/")
		if _, err := v.revoke(ctx, a, company, userID, "", ending[who]...); err != nil {
			return err
		}
	}
	a.mergeRevocations()
	return nil
}

// mergeRevocations removes repeated deletions and markers, but keeps their conditions. One
// action can end a credential for several reasons, and a transaction may update a document
// only once.
func (a *action) mergeRevocations() {
	seen := map[string]bool{}
	a.tx.Documents = slices.DeleteFunc(a.tx.Documents, func(u store.DocumentUpdate) bool {
		if u.Value != nil && (u.Class != store.ClassSealed || !strings.Contains(u.Key, "/"+revokedInfix)) {
			return false
		}
		repeated := seen[u.Key]
		seen[u.Key] = true
		if repeated && u.IfVersion != nil {
			a.requireVersion(u.Key, *u.IfVersion)
		}
		return repeated
	})
}
