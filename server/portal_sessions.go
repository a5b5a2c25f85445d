package server

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/browser"
	"github.com/pemba-authz/pemba/internal/portal/session"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/service/rpc"
	"github.com/pemba-authz/pemba/internal/store"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// sessionService is pemba.portal.v1.SessionService: of keys of the API it answers
// itself, everything else is the portal's. Without the portal it is there all the
// same, so that the console knows how far it is open.
type sessionService struct {
	portalv1.SessionServiceServer // of the portal; of nothing without it
	server                        *Server
}

func newSessionService(s *Server) *sessionService {
	if s.config.Portal == nil {
		return &sessionService{portalv1.UnimplementedSessionServiceServer{}, s}
	}
	return &sessionService{s.config.Portal.SessionService(), s}
}

// keySession is how long a session of a key lasts at most.
const keySession = 12 * time.Hour

// SignInWithKey begins a session that has the role of a key, for as long as the
// server has that key.
func (k *sessionService) SignInWithKey(ctx context.Context, r *portalv1.SignInWithKeyRequest) (*portalv1.SignInResponse, error) {
	s := k.server
	key, err := s.checkKey(ctx, r.Key)
	if err != nil {
		return nil, err
	}
	snap, err := s.backend.Replica.Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	c := portal.CallerOf(ctx)
	now := s.config.Now().UTC().Truncate(time.Millisecond)
	signIn, err := browser.Begin(ctx, snap, session.Record{
		Operator: key.Name, Role: key.Role.String(), Proof: key.proof(), Begun: now, Expires: now.Add(keySession),
		Address: c.Address, Agent: c.Agent[:min(len(c.Agent), 200)], By: "key",
	})
	if err != nil {
		return nil, err
	}
	result, err := s.backend.Replica.Propose(ctx, replica.Proposal{
		Tx: store.Transaction{Documents: signIn.Updates, Actor: "key:" + key.Name}, RequestID: c.RequestID,
	})
	if err != nil {
		return nil, err
	}
	if s.config.Portal != nil {
		s.config.Portal.ReportDisplaced(ctx, signIn.Displaced)
	}
	return &portalv1.SignInResponse{Token: signIn.Token, ExpiresAt: timestamppb.New(now.Add(keySession)), WrittenAt: apiconv.FromToken(result.Token)}, nil
}

var (
	errNoKeys   = &portal.Error{Code: portal.NotSignedIn, Msg: "this server has no keys: sign in with your email address"}
	errWrongKey = &portal.Error{Code: portal.NotSignedIn, Msg: "the key is not valid here"}
)

// checkKey returns the key that a text is. Wrong ones count like wrong tokens.
func (s *Server) checkKey(ctx context.Context, text string) (*Key, error) {
	if s.config.Auth == nil {
		return nil, errNoKeys
	}
	from := s.backend.From(ctx)
	record := s.config.Auth.peers.Record(from)
	if record.Refuses(text, from, s.backend.TrustedProxies) {
		return nil, errTooManyFailures
	}
	key := s.config.Auth.key(text)
	switch {
	case key != nil:
		if _, err := s.config.Auth.admitKey(ctx, key); rpc.OutOfScope(err) {
			return nil, err
		} else if err != nil {
			return nil, cmp.Or[error](s.backend.CheckClock(ctx), &portal.Error{Code: portal.NotSignedIn, Msg: err.Error()})
		}
		record.Succeeded()
		return key, nil
	case record.CountWrong(text):
		return nil, errTooManyFailures
	}
	return nil, errWrongKey
}

// GetMe says who calls. Without the portal that is an operator.
func (k *sessionService) GetMe(ctx context.Context, r *portalv1.GetMeRequest) (*portalv1.GetMeResponse, error) {
	s := k.server
	if s.config.Portal != nil {
		resp, err := k.SessionServiceServer.GetMe(ctx, r)
		if err == nil && resp.Workbench != portalv1.GetMeResponse_ACCESS_NONE {
			resp.ReservedTypes = s.backend.Reserved.Types()
		}
		return resp, err
	}
	c := portal.CallerOf(ctx)
	status := s.backend.Replica.Status()
	resp := &portalv1.GetMeResponse{
		Operator: c.Operator, Workbench: portal.AccessOf(c.Role), Operations: portal.AccessOf(c.Role),
		Build: s.config.Version, Node: status.ID,
	}
	if !c.Expires.IsZero() {
		resp.ExpiresAt = timestamppb.New(c.Expires)
	}
	switch {
	case s.backend.Replica.Serving() != nil:
		resp.ReadOnly = s.backend.Replica.Serving().Error()
	case !status.Ready:
		resp.ReadOnly = "the cluster has no leader"
	}
	return resp, nil
}

// SignOut ends the session of the call, and the others of its browser.
func (k *sessionService) SignOut(ctx context.Context, r *portalv1.SignOutRequest) (*portalv1.SignOutResponse, error) {
	s := k.server
	if s.config.Portal != nil {
		return k.SessionServiceServer.SignOut(ctx, r)
	}
	c := portal.CallerOf(ctx)
	if c.Session == "" && !browser.HasCookie(ctx) {
		return nil, &portal.Error{Code: portal.NotSignedIn, Msg: "not signed in"}
	}
	snap, err := s.backend.Replica.Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	ending, err := browser.Sessions(ctx, snap)
	if err != nil {
		return nil, err
	}
	if c.Session != "" {
		ending = append(ending, &session.Session{ID: c.Session})
	}
	if len(ending) == 0 {
		return &portalv1.SignOutResponse{}, nil
	}
	tx := store.Transaction{Documents: browser.End(ending), Actor: "key:" + cmp.Or(c.Operator, ending[0].Operator)}
	result, err := s.backend.Replica.Propose(ctx, replica.Proposal{Tx: tx, RequestID: c.RequestID})
	if err != nil {
		return nil, err
	}
	return &portalv1.SignOutResponse{WrittenAt: apiconv.FromToken(result.Token)}, nil
}
