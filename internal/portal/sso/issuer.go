package sso

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
)

// tenant is the placeholder in the issuer of a provider that many organisations share. It
// stands for the organisation of the person who signs in.
const tenant = "{tenantid}"

const googleIssuer = "https://accounts.google.com"

var guid = regexp.MustCompile(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)

// Names reports whether a provider that was entered as issuer may name itself said. The
// two should be equal (OpenID Connect Discovery, 4.3), with two exceptions: people omit
// the slash at the end of Auth0's issuer, and Microsoft Entra ID may be entered with the
// name of an organisation but answers with its id.
func Names(issuer, said string) bool {
	a := strings.Split(strings.TrimSuffix(issuer, "/"), "/")
	b := strings.Split(strings.TrimSuffix(said, "/"), "/")
	if len(a) != len(b) {
		return false
	}
	other := false
	for i := range a {
		if a[i] == b[i] {
			continue
		}
		// Scheme and host must be equal, and so must an organisation's id.
		if i < 3 || other || guid.MatchString(a[i]) || (b[i] != tenant && !guid.MatchString(b[i])) {
			return false
		}
		other = true
	}
	return true
}

// shared reports whether many organisations share the issuer.
func (k *known) shared() bool { return strings.Contains(k.issuer, tenant) }

// gave reports whether an id token was issued by the provider.
func (k *known) gave(id *oidc.IDToken) bool {
	if k.shared() {
		var of struct {
			Tenant string `json:"tid"`
		}
		err := id.Claims(&of)
		return err == nil && guid.MatchString(of.Tenant) && id.Issuer == strings.Replace(k.issuer, tenant, of.Tenant, 1)
	}
	// Google sometimes omits the scheme.
	return id.Issuer == k.issuer || (k.issuer == googleIssuer && id.Issuer == "accounts.google.com")
}

// entraTenant returns the tenant of a single-tenant issuer of Microsoft Entra ID, otherwise "".
// It goes by the path, because each national cloud has its own host.
func (k *known) entraTenant() string {
	rest, ok := strings.CutSuffix(k.issuer, "/v2.0")
	id := rest[strings.LastIndexByte(rest, '/')+1:]
	if !ok || !guid.MatchString(id) {
		return ""
	}
	return id
}

// scopes returns the scopes to request. Only loginName needs profile, and other providers may
// refuse a scope that the client was not granted.
func (k *known) scopes() []string {
	scopes := []string{oidc.ScopeOpenID, "email"}
	if k.entraTenant() != "" {
		scopes = append(scopes, "profile")
	}
	return scopes
}

// loginName returns the user principal name of a member of an Entra ID tenant, which its
// administrators assign. It returns "" for guests and other providers, where users may choose it.
func (k *known) loginName(id *oidc.IDToken) string {
	var said struct {
		Name   string `json:"preferred_username"`
		Tenant string `json:"tid"`
		Home   string `json:"idp"`
	}
	own := k.entraTenant()
	if own == "" || id.Claims(&said) != nil || said.Tenant != own {
		return ""
	}
	if said.Home != "" && said.Home != id.Issuer {
		return ""
	}
	return said.Name
}

// unmanaged reports whether a Google account has an address for which Google is not
// authoritative: it was verified once, but may since have changed hands. hd need not equal
// the address's domain, because an organization can have several.
func (k *known) unmanaged(id *oidc.IDToken, address string) bool {
	_, domain, _ := strings.Cut(strings.ToLower(address), "@")
	if k.issuer != googleIssuer || slices.Contains([]string{"gmail.com", "googlemail.com"}, domain) {
		return false
	}
	var said struct {
		Organization string `json:"hd"`
	}
	return id.Claims(&said) != nil || said.Organization == ""
}

// presentable returns an issuer if it is a valid one, otherwise "". Error texts repeat
// nothing else that a provider sent.
func (c *Client) presentable(issuer string) string {
	u, err := url.Parse(issuer)
	if err != nil || len(issuer) > 200 || c.CheckIssuer(issuer) != nil || u.String() != issuer {
		return ""
	}
	return issuer
}
