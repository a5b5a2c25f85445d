package portal

import (
	"context"
	"time"

	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/store"
)

// A provider with a session of its own signs a user in without asking for credentials. So the
// start of the portal's session is not the time of authentication, and a service's demand for
// a recent one (prompt=login or max_age) must be forwarded.

const (
	continuePath   = "/oidc/continue"              // resumes a service's authorization request
	authTimePrefix = DocumentPrefix + "auth-time/" // by session

	// authTimeTolerance is how far a provider's clock may be behind.
	authTimeTolerance = 5 * time.Minute
)

// serviceDemand is the part of a service's authorization request that concerns the provider.
// Package idp stores the request, and turns prompt=login into a MaxAge of 0.
type serviceDemand struct {
	Key    string `json:"key"`               // of the request
	MaxAge *uint  `json:"max_age,omitempty"` // in seconds
	Fresh  bool   `json:"fresh,omitempty"`   // a new session is required
}

// demandOf returns the demand of the request to which a sign-in returns; nil: there is none.
func (v *view) demandOf(returnTo string) (*serviceDemand, error) {
	d := &serviceDemand{Key: serviceRequestKey(returnTo)}
	if d.Key == "" {
		return nil, nil
	}
	if _, err := v.document(d.Key, d); err != nil || (d.MaxAge == nil && !d.Fresh) {
		return nil, err
	}
	return d, nil
}

// ignored reports whether a provider that was asked at a time answered with an authentication
// that is too old. If it gives no time, it is trusted to have complied.
func (d *serviceDemand) ignored(asked, authTime time.Time) bool {
	if d == nil || d.MaxAge == nil || authTime.IsZero() {
		return false
	}
	return (asked.Sub(authTime) - authTimeTolerance).Seconds() > float64(*d.MaxAge)
}

// answerDemand plans to mark the request as answered by the provider. Otherwise a missing or
// slightly early time would send the user back to sign in forever.
func (v *view) answerDemand(a *action, d *serviceDemand, authTime time.Time) error {
	if d == nil {
		return nil
	}
	var request map[string]any
	version, err := v.document(d.Key, &request)
	if err != nil || version == 0 {
		return err
	}
	request["answered"] = authTime
	request["max_age"] = d.MaxAge // a float64 would round it
	a.document(at(version, putSealed(d.Key, request)))
	return nil
}

// authTimeDoc says when the provider authenticated the user of a session.
type authTimeDoc struct {
	At time.Time `json:"at"`
}

// AuthTime returns when the caller last presented credentials. If their provider did not say, it is
// the start of the session: a service that sends max_age refuses a token without a time.
func (p *Portal) AuthTime(ctx context.Context, c *Caller) (time.Time, error) {
	v, err := p.acknowledged(ctx)
	if err != nil {
		return time.Time{}, err
	}
	defer v.close()
	external, err := v.singleSignOn(c.Session)
	if err != nil || !external {
		return c.Since, err
	}
	var d authTimeDoc
	_, err = v.document(authTimePrefix+c.Session, &d)
	if d.At.IsZero() {
		return c.Since, err
	}
	return d.At, err
}

// singleSignOn reports whether an outside authenticator started a session.
func (v *view) singleSignOn(sessionID string) (bool, error) {
	s, err := session.Get(v.snap, sessionID)
	return s != nil && s.Authenticator != "", err
}

// authTimeExpired reports whether the session of an authTimeDoc is gone.
func authTimeExpired(v *view, doc store.Document) (bool, error) {
	s, err := session.Get(v.snap, doc.Key[len(authTimePrefix):])
	return s == nil, err
}
