package portal

import (
	"slices"
	"strings"
	"testing"

	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// TestRule13_PeopleAreTold sends a mail to a person who is included or shared with, directly or
// by a group, once; and hands out a link where there is no mail server.
func TestRule13_PeopleAreTold(t *testing.T) {
	o := newOffice(t)
	subs, workspaces := &subscriptionService{Portal: o.Portal}, &workspaceService{Portal: o.Portal}
	include := &portalv1.IncludeUsersRequest{Id: "acme-modeler", Members: []*portalv1.Member{o.member("otto")}, Role: roleViewer, Message: "Have a look."}
	g := o.group("Claims team", o.member("otto"), o.member("eli"), o.member("uli"), o.member("cora"))
	w := o.workspace("uli", "acme-modeler")
	share := func(no bool, who *portalv1.Member, present, role string) *portalv1.ChangeAccessRequest {
		return &portalv1.ChangeAccessRequest{Id: w, Message: "Please edit.", NoMail: no, Changes: []*portalv1.AccessChange{{Member: who, Role: role, PresentRole: present, Include: who.GetGroup() != ""}}}
	}

	written, err := subs.IncludeUsers(o.as("ada"), include)
	done(t, err)
	if !strings.HasSuffix(written.Link, "/console/services/acme-modeler") {
		t.Errorf("the link to hand over is %q", written.Link)
	}
	written, err = workspaces.ChangeAccess(o.as("uli"), share(false, o.member("eli"), "", roleContributor))
	done(t, err)
	if !strings.HasSuffix(written.Link, "/console/services/acme-modeler/workspaces/"+w) {
		t.Errorf("the link to hand over is %q", written.Link)
	}
	done(t, o.remove("ada", "acme-modeler", "otto"))
	done(t, o.turn("cora", false))

	mails := make(letters, 10)
	o.config.Mailer = mails
	written, err = subs.IncludeUsers(o.as("ada"), include)
	done(t, err)
	mail := mails.next(t)
	if written.Link != "" || !strings.HasPrefix(mail, "otto@acme.example\n") || !strings.Contains(mail, "Have a look.") ||
		!strings.Contains(mail, "included you in the subscription of Modeler as viewer") || !strings.Contains(mail, "/console/services/acme-modeler") {
		t.Errorf("the mail says: %s", mail)
	}
	_, err = workspaces.ChangeAccess(o.as("uli"), share(true, o.member("eli"), roleContributor, ""))
	done(t, err)
	_, err = workspaces.ChangeAccess(o.as("ada"), share(false, theGroup(g), "", roleEditor))
	done(t, err)
	var to []string
	for range 3 {
		mail := mails.next(t)
		first, _, _ := strings.Cut(mail, "\n")
		to = append(to, first)
		if !strings.Contains(mail, "Please edit.") || !strings.Contains(mail, "“Claims team”, which you are in: you are editor") {
			t.Errorf("the mail says: %s", mail)
		}
	}
	slices.Sort(to)
	if !slices.Equal(to, []string{"eli@acme.example", "otto@acme.example", "uli@acme.example"}) || len(mails) > 0 {
		t.Errorf("mails went to %v, and %d more", to, len(mails))
	}
}

// TestInvitationsByHand hands out the one-time link of every way to make a user.
func TestInvitationsByHand(t *testing.T) {
	o := newOffice(t)
	people := &peopleService{Portal: o.Portal}
	made, err := people.CreateUser(o.as("ada"), &portalv1.CreateUserRequest{Email: "a@acme.example", GivenName: "A"})
	done(t, err)
	again, err := people.ResendInvitation(o.as("ada"), &portalv1.ResendInvitationRequest{Id: made.User.Id})
	done(t, err)
	newcomer, err := (&subscriptionService{Portal: o.Portal}).CreateSubscriptionUser(o.as("ada"), &portalv1.CreateSubscriptionUserRequest{Id: "acme-modeler", Email: "b@acme.example", GivenName: "B", Role: roleUser})
	done(t, err)
	imported, err := people.ImportUsers(o.as("ada"), &portalv1.ImportUsersRequest{Csv: "email,given_name\nc@acme.example,C\n", Invite: true})
	done(t, err)
	links := []string{made.Link, again.Link, newcomer.Link, imported.Rows[0].Link}
	for _, link := range links {
		if !strings.Contains(link, "/console/invite/pemba_link_") {
			t.Errorf("a link to hand over is %q", link)
		}
	}
	if slices.Sort(links); len(slices.Compact(links)) != 4 {
		t.Errorf("two are the same: %v", links)
	}
}
