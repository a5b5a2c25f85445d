package portal

import (
	"context"
	"net/url"
	"strings"

	"github.com/pemba-authz/pemba/engine"
)

// idPlace is the placeholder for the id of a workspace in the URL at which a service
// opens it.
const idPlace = "{id}"

// readWorkspaceURL checks the URL at which a service opens a workspace; "" means none. It
// may have a fragment, because many portals keep the current page there.
func readWorkspaceURL(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	if !strings.Contains(text, idPlace) {
		return "", invalid("workspace_url", "%.80q has no %s; put it in place of the workspace's id, as in https://modeler.example.com/models/{id}", text, idPlace)
	}
	address, _, _ := strings.Cut(text, "#")
	if _, err := readURL("workspace_url", address); err != nil || len(text) > maxURL {
		if err == nil {
			err = invalid("workspace_url", "the value is longer than %d characters", maxURL)
		}
		return "", err
	}
	return text, nil
}

// portalOf returns the portal of a service of the caller's company; nil: none is
// configured.
func (v *view) portalOf(ctx context.Context, service string) (*clientDoc, error) {
	for doc, err := range v.snap.Documents(ctx, clientKey(v.caller.Company, ""), "") {
		if err != nil {
			return nil, err
		}
		var d clientDoc
		if err := decode(doc, &d); err != nil {
			return nil, err
		}
		if d.Service == service && d.PortalURL != "" {
			return &d, nil
		}
	}
	return nil, nil
}

// portalURL returns the URL of a service's portal; "": none is configured.
func (v *view) portalURL(ctx context.Context, service string) (string, error) {
	d, err := v.portalOf(ctx, service)
	if err != nil || d == nil {
		return "", err
	}
	return d.PortalURL, nil
}

// workspaceURL returns the URL that opens a workspace in the portal of its service; "":
// none is configured.
func (v *view) workspaceURL(ctx context.Context, service string, on engine.Object) (string, error) {
	d, err := v.portalOf(ctx, service)
	switch {
	case err != nil || d == nil:
		return "", err
	case d.WorkspaceURL != "":
		return strings.ReplaceAll(d.WorkspaceURL, idPlace, url.PathEscape(on.ID)), nil
	case on.Type != "model":
		return d.PortalURL, nil
	}
	return url.JoinPath(d.PortalURL, "models", on.ID)
}
