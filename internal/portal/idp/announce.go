package idp

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/zitadel/oidc/v3/pkg/crypto"
	"github.com/zitadel/oidc/v3/pkg/oidc"

	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/session"
)

// Services can ask to be told when a session ends in which a user signed in to them
// (OpenID Connect Back-Channel Logout). After a sign-out, they are told at once. If a
// session ends otherwise, for example because the user was deactivated, they are told
// within announceEvery.
const (
	announceEvery = 10 * time.Second
	announceTries = 5
)

// visit is a sign-in to a service that wants to be told when the session ends.
type visit struct {
	User    string    `json:"user"`
	Company string    `json:"company"`
	Session string    `json:"session"`
	Client  string    `json:"client"`
	Tries   int       `json:"tries,omitempty"`
	Next    time.Time `json:"next,omitzero"` // no member tries again before this time
}

func visitsOf(user string) string { return portal.VisitPrefix + user + "/" }
func (v *visit) name() string     { return visitsOf(v.User) + v.Session + "/" + v.Client }

// remember stores a visit, if the service wants to be told.
func (s *storage) remember(ctx context.Context, r *authRequest, c *portal.ServiceClient) error {
	if c.BackchannelLogoutURL == "" || r.Session == "" {
		return nil
	}
	v := &visit{User: r.User, Company: c.Company, Session: r.Session, Client: c.ID}
	err := s.vault.Put(ctx, v.name(), v, 0)
	if errors.Is(err, portal.ErrStale) { // the user had already signed in to this service
		return nil
	}
	return err
}

// announce tells services about ended sessions until ctx is done.
func (p *Provider) announce(ctx context.Context) {
	tick := time.NewTicker(announceEvery)
	defer tick.Stop()
	for {
		var whose string
		select {
		case user := <-p.config.Portal.SignedOut():
			whose = visitsOf(user)
		case <-tick.C:
			if !p.config.Portal.Leads() {
				continue
			}
			whose = portal.VisitPrefix
		case <-ctx.Done():
			return
		}
		if err := p.tell(ctx, whose); err != nil && ctx.Err() == nil {
			p.config.Logger.Warn("back-channel logout notifications could not be sent yet", "error", err)
		}
	}
}

// tell tells services about the visits under a prefix whose session has ended.
func (p *Provider) tell(ctx context.Context, prefix string) error {
	if p.config.Ended == nil {
		return nil
	}
	var due []portal.Kept
	for k, err := range p.store.vault.All(ctx, prefix) {
		if err != nil {
			return err
		}
		due = append(due, k)
	}
	for _, k := range due {
		v := &visit{}
		if err := k.Read(v); err != nil {
			return err
		}
		if p.store.now().Before(v.Next) {
			continue
		}
		err := p.config.Ended(session.Passive(ctx), &portal.Caller{User: v.User, Company: v.Company, Session: v.Session})
		if err == nil {
			continue
		}
		if _, over := errors.AsType[*portal.Error](err); !over {
			return err
		}
		v.Tries++
		v.Next = p.store.now().Add(time.Minute << (2 * (v.Tries - 1)))
		switch err := p.store.vault.Put(ctx, v.name(), v, k.Version); {
		case errors.Is(err, portal.ErrStale): // another member does it
		case err != nil:
			return err
		default:
			p.config.Portal.Background(func(ctx context.Context) { p.tellOne(ctx, v) })
		}
	}
	return nil
}

// tellOne tells one service. If that fails, it is tried again later.
func (p *Provider) tellOne(ctx context.Context, v *visit) {
	err := p.sendLogout(ctx, v)
	if err != nil {
		p.config.Logger.Warn("a service did not accept a back-channel logout notification", "client", v.Client, "try", v.Tries, "of", announceTries, "error", err)
	}
	if err != nil && v.Tries < announceTries {
		return
	}
	if err := p.store.forget(ctx, v.name()); err != nil && ctx.Err() == nil {
		p.config.Logger.Warn("a service will receive a duplicate back-channel logout notification", "client", v.Client, "error", err)
	}
}

// sendLogout sends a logout token to a service, if it still wants one.
func (p *Provider) sendLogout(ctx context.Context, v *visit) error {
	c, err := p.config.Portal.ServiceClient(ctx, v.Client)
	if _, gone := errors.AsType[*portal.Error](err); gone {
		return nil
	}
	if err != nil || c.BackchannelLogoutURL == "" {
		return err
	}
	key, err := p.store.signer(ctx, jose.SignatureAlgorithm(c.Algorithm))
	if err != nil {
		return err
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: key.SignatureAlgorithm(), Key: jose.JSONWebKey{Key: key.Key(), KeyID: key.ID()}}, (&jose.SignerOptions{}).WithType("logout+jwt"))
	if err != nil {
		return fmt.Errorf("signing a logout token: %w", err)
	}
	token, err := crypto.Sign(oidc.NewLogoutTokenClaims(p.config.Portal.Issuer(), v.User, oidc.Audience{c.ID}, p.store.now().Add(2*time.Minute), rand.Text(), v.Session, 0), signer)
	if err != nil {
		return fmt.Errorf("signing a logout token: %w", err)
	}
	return p.config.Portal.Tell(ctx, c.BackchannelLogoutURL, url.Values{"logout_token": {token}})
}
