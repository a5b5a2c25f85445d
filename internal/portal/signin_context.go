package portal

import (
	"context"
	"net/url"
	"strings"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// serviceRequestKey returns where package idp stores the authorization request to which a
// sign-in returns; "": it returns to the console.
func serviceRequestKey(returnTo string) string {
	u, err := url.Parse(returnTo)
	if err != nil || u.Path != continuePath {
		return ""
	}
	return vaultPrefix + "request/" + hashSecret(u.Query().Get("request"))
}

// signInContext names the company and the service of a sign-in. The names come from the stored
// request, so that a link can neither put text on the sign-in page nor list the companies.
func (v *view) signInContext(ctx context.Context, returnTo string) (*portalv1.GetFirstRunResponse, error) {
	var request struct {
		Client string `json:"client"`
	}
	if key := serviceRequestKey(returnTo); key != "" {
		if _, err := v.document(key, &request); err != nil {
			return nil, err
		}
	}
	var client clientDoc
	var err error
	of, _, _ := strings.Cut(request.Client, ".")
	if of == "" {
		of, err = v.portal.onlyCompany(ctx)
	} else {
		_, err = v.document(clientKey(of, request.Client), &client)
	}
	resp := &portalv1.GetFirstRunResponse{NoMail: v.portal.config.Mailer == nil}
	if err != nil || of == "" {
		return resp, err
	}
	var d companyDoc
	_, err = v.document(companyKey(of), &d)
	resp.CompanyName = d.Name
	resp.ClientName = client.Name
	return resp, err
}
