package portal

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/portal/session"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// sharedSession returns the browser's session, without its token, if another tab has signed the
// same user in meanwhile; nil: a new session is needed. Tabs that return at the same moment
// would otherwise each replace the same cookie, and the browser would keep only one of their sessions.
func (p *Portal) sharedSession(ctx context.Context, who *identified, d *attemptDoc) (*portalv1.SignInResponse, error) {
	id := CallerOf(ctx).Session
	if id == "" || d.Demand != nil {
		return nil, nil
	}
	v, err := p.newest(ctx)
	if err != nil {
		return nil, err
	}
	defer v.close()
	s, err := session.Get(v.snap, id)
	if err != nil || s == nil || s.User != who.User || s.Authenticator != who.authenticator {
		return nil, err
	}
	// A service sends only signed-out users here. Others who were signed in want a new session.
	if serviceRequestKey(d.ReturnTo) == "" && s.Begun.Before(d.Begun) {
		return nil, nil
	}
	return &portalv1.SignInResponse{ExpiresAt: timestamppb.New(s.Expires)}, nil
}
