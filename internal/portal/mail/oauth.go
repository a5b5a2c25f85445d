package mail

import (
	"context"
	"errors"
	"net/http"
	"sync"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// OAuth says how to get access tokens, which replace the password (XOAUTH2). TokenURL and
// ClientID are required.
type OAuth struct {
	TokenURL     string
	ClientID     string
	ClientSecret string
	Scopes       []string

	// RefreshToken is the refresh token of a user who gave consent. If it is empty, the
	// client requests tokens for itself (client credentials), as programs do with
	// Microsoft 365.
	RefreshToken string
}

func (o *OAuth) faults() []error {
	var faults []error
	if o.TokenURL == "" {
		faults = append(faults, errors.New("OAuth requires a token URL"))
	}
	if o.ClientID == "" {
		faults = append(faults, errors.New("OAuth requires a client id"))
	}
	return faults
}

// tokens returns valid access tokens. It keeps each one until it expires.
type tokens struct {
	oauth  *OAuth
	client *http.Client

	mu   sync.Mutex
	last *oauth2.Token
}

func (t *tokens) token(ctx context.Context) (string, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last.Valid() {
		return t.last.AccessToken, nil
	}
	ctx = context.WithValue(ctx, oauth2.HTTPClient, t.client)
	o := t.oauth
	var source oauth2.TokenSource
	if o.RefreshToken != "" {
		config := &oauth2.Config{ClientID: o.ClientID, ClientSecret: o.ClientSecret, Scopes: o.Scopes, Endpoint: oauth2.Endpoint{TokenURL: o.TokenURL}}
		old := o.RefreshToken
		if t.last != nil && t.last.RefreshToken != "" { // some refresh tokens can be used only once
			old = t.last.RefreshToken
		}
		source = config.TokenSource(ctx, &oauth2.Token{RefreshToken: old})
	} else {
		source = (&clientcredentials.Config{ClientID: o.ClientID, ClientSecret: o.ClientSecret, Scopes: o.Scopes, TokenURL: o.TokenURL}).TokenSource(ctx)
	}
	token, err := source.Token()
	if err != nil {
		return "", err
	}
	t.last = token
	return token.AccessToken, nil
}
