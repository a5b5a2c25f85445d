package portal

import (
	"fmt"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func TestPreviewAccess(t *testing.T) {
	o := newOffice(t)
	s := &workspaceService{Portal: o.Portal}
	const sub = "acme-modeler"
	model, used := o.workspace("ada", sub), seats(t, o.Portal, "acme", sub)
	share := func(groups ...string) *portalv1.ChangeAccessRequest {
		r := &portalv1.ChangeAccessRequest{Id: model}
		for _, g := range groups {
			r.Changes = append(r.Changes, &portalv1.AccessChange{Member: theGroup(g), Role: "editor", Include: true})
		}
		return r
	}
	inner := o.group("Inner", o.titled("otto", "Mover"))
	r := share(o.group("Outer", theGroup(inner), o.member("uli")), inner)
	got, err := s.PreviewAccess(o.as("ada"), r)
	done(t, err)
	if !got.Allowed || got.Users != 2 || got.LicencesNeeded != 1 || got.LicencesFree != 20-used ||
		got.Effects[0].Sentence != "The group “Outer” (2 members) and the group “Inner” (1 member) become editor" || seats(t, o.Portal, "acme", sub) != used {
		t.Errorf("preview: %v", got)
	}
	done(t, o.give("ada", model, "eli", roleOwner, ""))
	_, err = s.PreviewAccess(o.as("eli"), r)
	missing(t, err, "include_user")
	_, err = s.ChangeAccess(o.as("ada"), r)
	done(t, err)
	if now := seats(t, o.Portal, "acme", sub); now != used+1 {
		t.Errorf("sharing took %d licences", now-used)
	}

	var crowd []*portalv1.Member
	for i := range 20 {
		name := fmt.Sprint("new", i)
		o.join(name)
		crowd = append(crowd, o.member(name))
	}
	got, err = s.PreviewAccess(o.as("ada"), share(o.group("Crowd", crowd...)))
	done(t, err)
	if got.Allowed || got.LicencesNeeded != 20 || !got.Effects[len(got.Effects)-1].Blocks {
		t.Errorf("with too few licences: %v", got)
	}
}
