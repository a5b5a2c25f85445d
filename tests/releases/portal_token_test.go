package releases

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"golang.org/x/oauth2"
)

// serviceCallback is never requested: the code is taken from the redirect to it.
const serviceCallback = "https://automation.example/callback"

// asAutomation is a request of the service Automation, with its token for the administrator.
func asAutomation(operation, target string) step {
	return task(operation+" (service)", target, func(c *company) error {
		token, err := c.automationToken(operation)
		if err != nil {
			return fmt.Errorf("signing in to Automation: %w", err)
		}
		_, err = c.request(token, target, "")
		return err
	})
}

// automationToken registers a client with a new name, and signs the administrator in to it.
func (c *company) automationToken(name string) (string, error) {
	client := object{"service": "SERVICE_AUTOMATION", "name": name, "redirectUrls": []string{serviceCallback}}
	saved, err := c.request(c.adminToken, "POST /portal/v1/clients", encode(client))
	if err != nil {
		return "", err
	}
	config := oauth2.Config{
		ClientID:     textField(saved, "client", "id"),
		ClientSecret: textField(saved, "secret"),
		RedirectURL:  serviceCallback,
		Scopes:       []string{"openid"},
		Endpoint:     oauth2.Endpoint{AuthURL: c.side.url + "/oidc/authorize", TokenURL: c.side.url + "/oidc/oauth/token"},
	}
	ctx, cancel := context.WithTimeout(c.side.ctx, callTimeout)
	defer cancel()
	callback, err := c.authorize(ctx, config.AuthCodeURL("state"))
	if err != nil {
		return "", err
	}
	token, err := config.Exchange(context.WithValue(ctx, oauth2.HTTPClient, c.side.http), callback.Query().Get("code"))
	if err != nil {
		return "", err
	}
	return token.AccessToken, nil
}

// authorize follows the side's redirects as the administrator's browser, and returns the callback.
func (c *company) authorize(ctx context.Context, address string) (*url.URL, error) {
	const maxRedirects = 10
	for range maxRedirects {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
		if err != nil {
			return nil, err
		}
		request.AddCookie(&http.Cookie{Name: "__Host-session", Value: c.adminToken})
		response, err := c.side.http.Transport.RoundTrip(request)
		if err != nil {
			return nil, err
		}
		_ = response.Body.Close()
		next, err := response.Location()
		if err != nil {
			return nil, fmt.Errorf("%s returned %s: %w", address, response.Status, err)
		}
		if strings.HasPrefix(next.String(), serviceCallback) {
			return next, nil
		}
		address = c.side.url + next.RequestURI()
	}
	return nil, fmt.Errorf("%d redirects did not reach %s", maxRedirects, serviceCallback)
}
