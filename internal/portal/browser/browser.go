// Package browser links the sessions of one browser, so that signing out ends all of them, and
// shows errors during a sign-in.
//
// A browser has one session cookie, which each sign-in replaces. Services may still use the
// replaced session. If it is another person's, it ends, or the services would go on acting in
// that person's name. Otherwise it stays valid under these invariants:
//
//   - The session in the cookie lists every earlier session of the browser that is still stored.
//     The list is flat, so the end of one session does not hide another.
//   - A listed session expires no later than the session that lists it, and so than the cookie.
//   - A session's record is deleted only together with those that it lists.
package browser

import (
	"context"
	"slices"

	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/store"
)

// maxReplaced bounds the list in a session's record.
const maxReplaced = 100

type cookieKey struct{}

// WithCookie returns the context of a request whose session cookie has a token; "": none.
func WithCookie(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return context.WithValue(ctx, cookieKey{}, token)
}

// HasCookie reports whether a request has a session cookie, valid or not.
func HasCookie(ctx context.Context) bool { return ctx.Value(cookieKey{}) != nil }

// Sessions returns the stored sessions of a request's browser, newest first. They need not be
// valid: the one in the cookie may have been idle while a service used an earlier one.
func Sessions(ctx context.Context, state session.State) ([]*session.Session, error) {
	token, _ := ctx.Value(cookieKey{}).(string)
	s, err := session.Find(state, token)
	if err != nil || s == nil || s.Machine {
		return nil, err
	}
	return WithReplaced(state, s)
}

// WithReplaced returns a session and the stored ones that it replaced, newest first.
func WithReplaced(state session.State, s *session.Session) ([]*session.Session, error) {
	all := []*session.Session{s}
	for _, id := range s.Replaced {
		earlier, err := session.Get(state, id)
		if err != nil {
			return nil, err
		}
		if earlier != nil {
			all = append(all, earlier)
		}
	}
	return all, nil
}

// SignIn is a session that is about to replace the cookie of a request.
type SignIn struct {
	Token     string
	Updates   []store.DocumentUpdate // for the caller to write
	Displaced []*session.Session     // other people's sessions, which the updates end
}

// Begin is session.Begin for a session that replaces the cookie of a request. The updates also
// end the browser's earlier sessions that are another person's, or that the new one cannot list.
func Begin(ctx context.Context, state session.State, r session.Record) (*SignIn, error) {
	earlier, err := Sessions(ctx, state)
	if err != nil {
		return nil, err
	}
	var displaced, unlisted []*session.Session
	for _, s := range earlier {
		switch {
		case !samePerson(s.Record, r):
			displaced = append(displaced, s)
		case len(r.Replaced) == maxReplaced || s.Expires.After(r.Expires):
			unlisted = append(unlisted, s)
		default:
			r.Replaced = append(r.Replaced, s.ID)
		}
	}
	token, _, updates := session.Begin(r)
	return &SignIn{Token: token, Updates: slices.Concat(updates, End(displaced), End(unlisted)), Displaced: displaced}, nil
}

// samePerson reports whether two sessions are those of one user, or of keys with one name and role.
func samePerson(a, b session.Record) bool {
	return a.Company == b.Company && a.User == b.User && a.Operator == b.Operator && a.Role == b.Role
}

// End returns the updates that end sessions. It skips repetitions, because a transaction may
// update a document only once.
func End(sessions []*session.Session) []store.DocumentUpdate {
	var updates []store.DocumentUpdate
	ended := map[string]bool{}
	for _, s := range sessions {
		if !ended[s.ID] {
			ended[s.ID] = true
			updates = append(updates, s.End()...)
		}
	}
	return updates
}
