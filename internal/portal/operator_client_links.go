package portal

import (
	"context"
	"net/url"
	"strings"

	"github.com/pemba-authz/pemba/engine"
)

// idPlace is the placeholder for the id of a workspace or diagram in the URL at which a
// service opens it.
const idPlace = "{id}"

// linkPaths are where the portal of Modeler has its pages, unless its client says otherwise.
var linkPaths = map[string]string{"workspace": "models", "diagram": "diagrams"}

// readLinkURL checks the URL at which a service opens a workspace or diagram, as kind says;
// "" means none. It may have a fragment, because many portals keep the current page there.
func readLinkURL(kind, text string) (string, error) {
	field := kind + "_url"
	if text == "" {
		return "", nil
	}
	if !strings.Contains(text, idPlace) {
		return "", invalid(field, "%.80q has no %s; put it in place of the %s's id, as in https://modeler.example.com/%s/{id}", text, idPlace, kind, linkPaths[kind])
	}
	address, _, _ := strings.Cut(text, "#")
	if _, err := readURL(field, address); err != nil || len(text) > maxURL {
		if err == nil {
			err = invalid(field, "the value is longer than %d characters", maxURL)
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
	return url.JoinPath(d.PortalURL, linkPaths["workspace"], on.ID)
}

// diagramURL returns the URL that opens a diagram in a portal; "" if d is nil. A portal with
// its own URLs for models is not assumed to have the default ones for diagrams.
func (d *clientDoc) diagramURL(model, id string) (string, error) {
	if d == nil {
		return "", nil
	}
	if d.DiagramURL != "" {
		return strings.ReplaceAll(d.DiagramURL, idPlace, url.PathEscape(id)), nil
	}
	standard := strings.TrimSuffix(d.PortalURL, "/") + "/" + linkPaths["workspace"] + "/" + idPlace
	if d.WorkspaceURL != "" && d.WorkspaceURL != standard {
		return strings.ReplaceAll(d.WorkspaceURL, idPlace, url.PathEscape(model)), nil
	}
	return url.JoinPath(d.PortalURL, linkPaths["diagram"], id)
}
