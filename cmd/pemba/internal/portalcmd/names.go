package portalcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// named is one thing that a word may mean.
type named struct{ id, name, more string }

// pick is find, with an error if the word names nothing.
func pick(what, word string, all []named) (string, error) {
	id, err := find(what, word, all)
	if err == nil && id == "" {
		return "", cli.Refusedf("there is no %s %q that you may see", what, word)
	}
	return id, err
}

// find returns the id that a word names, by id or by a unique name, or "" if there is none.
// what is the noun for errors.
func find(what, word string, all []named) (string, error) {
	var found []named
	for _, n := range all {
		switch {
		case n.id == word:
			return n.id, nil
		case strings.EqualFold(n.name, word), n.more != "" && strings.EqualFold(n.more, word):
			found = append(found, n)
		}
	}
	switch len(found) {
	case 0:
		return "", nil
	case 1:
		return found[0].id, nil
	}
	ids := make([]string, len(found))
	for i, n := range found {
		ids[i] = n.id
	}
	return "", cli.Refusedf("%q matches several %ss; specify an id: %s", word, what, strings.Join(ids, ", "))
}

// members makes what a search found something to pick from.
func members(all []*portalv1.Member) []named {
	out := make([]named, len(all))
	for i, m := range all {
		switch {
		case m.GetUser() != "":
			out[i] = named{m.GetUser(), m.GetName(), m.GetEmail()}
		case m.GetGroup() != "":
			out[i] = named{m.GetGroup(), m.GetName(), ""}
		default:
			out[i] = named{m.GetJobTitle(), m.GetName(), ""}
		}
	}
	return out
}

// searched describes a list of members. A word that is missing from one often names an
// existing user, so the error must say which condition that user does not meet.
type searched string

const (
	inSubscription   searched = "in the subscription"
	directlyIncluded searched = "directly included in the subscription"
	includable       searched = "in the subscription, nor an active one that you may include"
	withDirectRole   searched = "with a direct role on the workspace"
)

// pickMember finds the member that a word names.
func pickMember(word string, where searched, all []*portalv1.Member) (*portalv1.Member, error) {
	names := members(all)
	id, err := find("member", word, names)
	if err != nil {
		return nil, err
	}
	if id == "" {
		return nil, cli.Refusedf("there is no user or group %q %s", word, where)
	}
	i := slices.IndexFunc(names, func(n named) bool { return n.id == id })
	return &portalv1.Member{Member: all[i].Member}, nil
}

// everyPage asks for a list page by page: a word may name what stands on the last, and
// name several things that stand on different ones.
func everyPage(ask func(p *portalv1.Paging) (*portalv1.Page, error)) error {
	page := &portalv1.Paging{Size: pageRows}
	for {
		got, err := ask(page)
		if err != nil || got.GetNext() == "" {
			return err
		}
		page.Cursor = got.GetNext()
	}
}

// most is how many a search for people and groups returns at most: those who are called
// exactly as is searched for come first.
const most = 50

// user finds a company user by email address, name or id. Users always find themselves.
func (p *Client) user(ctx context.Context, word string) (string, error) {
	return p.userPreferring(ctx, word, func(u *portalv1.User) bool { return !u.GetDeleted() })
}

// userPreferring is user with a rule for words that name several: a deleted user may have
// the same address as a present one.
func (p *Client) userPreferring(ctx context.Context, word string, prefer func(*portalv1.User) bool) (string, error) {
	if !strings.ContainsAny(word, "@ ") {
		if r, err := p.People.GetUser(ctx, &portalv1.GetUserRequest{Id: word}); err == nil {
			return r.GetUser().GetId(), nil
		}
	}
	var all, preferred []named
	err := everyPage(func(page *portalv1.Paging) (*portalv1.Page, error) {
		r, err := p.People.ListUsers(ctx, &portalv1.ListUsersRequest{Search: word, Paging: page})
		for _, u := range r.GetUsers() {
			all = append(all, named{u.GetId(), strings.TrimSpace(u.GetGivenName() + " " + u.GetSurname()), u.GetEmail()})
			if prefer(u) {
				preferred = append(preferred, all[len(all)-1])
			}
		}
		return r.GetPage(), err
	})
	if err != nil {
		if me, _ := p.Session.GetMe(ctx, &portalv1.GetMeRequest{}); strings.EqualFold(me.GetPerson().GetEmail(), word) {
			return me.GetPerson().GetId(), nil
		}
		return "", err
	}
	if id, err := pick("user", word, preferred); err == nil {
		return id, nil
	}
	return pick("user", word, all)
}

// subscription finds a subscription by the word for its service, or by id.
func (p *Client) subscription(ctx context.Context, word string) (string, error) {
	r, err := p.Subscriptions.ListSubscriptions(ctx, &portalv1.ListSubscriptionsRequest{})
	if err != nil {
		return "", err
	}
	var all []named
	for _, s := range r.GetSubscriptions() {
		all = append(all, named{s.GetId(), serviceWord(s.GetService()), ""})
	}
	for _, s := range r.GetEnded() { // so that the server says why it refuses
		all = append(all, named{s.GetId(), serviceWord(s.GetService()), ""})
	}
	return pick("subscription", word, all)
}

// workspace finds a workspace by name in all subscriptions, or by id.
func (p *Client) workspace(ctx context.Context, word string) (string, error) {
	if r, err := p.Workspaces.GetWorkspace(ctx, &portalv1.GetWorkspaceRequest{Id: word}); err == nil {
		return r.GetWorkspace().GetId(), nil
	}
	subs, err := p.Subscriptions.ListSubscriptions(ctx, &portalv1.ListSubscriptionsRequest{})
	if err != nil {
		return "", err
	}
	var active, ended []string
	for _, s := range subs.GetSubscriptions() {
		active = append(active, s.GetId())
	}
	for _, s := range subs.GetEnded() {
		ended = append(ended, s.GetId())
	}
	all, err := p.workspacesIn(ctx, active, word)
	if err != nil {
		return "", err
	}
	id, err := find("workspace", word, all)
	if id != "" || err != nil {
		return id, err
	}
	// Administrators can still reduce the roles in an ended subscription. Its workspaces come
	// last, so that they make no name ambiguous, and are all listed, because word may be an id.
	all, err = p.workspacesIn(ctx, ended, "")
	if err != nil && status.Code(err) != codes.PermissionDenied {
		return "", err
	}
	return pick("workspace", word, all)
}

// workspacesIn returns the workspaces of some subscriptions that a search finds.
func (p *Client) workspacesIn(ctx context.Context, subs []string, search string) ([]named, error) {
	var all []named
	for _, sub := range subs {
		err := everyPage(func(page *portalv1.Paging) (*portalv1.Page, error) {
			r, err := p.Workspaces.ListWorkspaces(ctx, &portalv1.ListWorkspacesRequest{SubscriptionId: sub, Search: search, Paging: page, EvenIfEnded: true})
			for _, w := range r.GetWorkspaces() {
				all = append(all, named{w.GetId(), w.GetName(), ""})
			}
			return r.GetPage(), err
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// group finds a group by name or id.
func (p *Client) group(ctx context.Context, word string) (string, error) {
	var all []named
	err := everyPage(func(page *portalv1.Paging) (*portalv1.Page, error) {
		r, err := p.Groups.ListGroups(ctx, &portalv1.ListGroupsRequest{Search: word, Paging: page})
		for _, g := range r.GetGroups() {
			all = append(all, named{g.GetId(), g.GetName(), ""})
		}
		return r.GetPage(), err
	})
	if err != nil {
		return "", err
	}
	if len(all) == 0 { // it may be an id, which no search finds
		all = append(all, named{id: word})
	}
	return pick("group", word, all)
}

// members finds what words name that may be in a group: "group:NAME", "job-title:NAME"
// or a user. sub is the subscription of the group, whose owners see the company's users
// through it; "" for a group of the company.
func (p *Client) members(ctx context.Context, sub string, words []string) ([]*portalv1.Member, error) {
	var all []*portalv1.Member
	for _, word := range words {
		m, err := p.member(ctx, sub, word)
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

func (p *Client) member(ctx context.Context, sub, word string) (*portalv1.Member, error) {
	if name, ok := strings.CutPrefix(word, "group:"); ok {
		id, err := p.group(ctx, name)
		return &portalv1.Member{Member: &portalv1.Member_Group{Group: id}}, err
	}
	if name, ok := strings.CutPrefix(word, "job-title:"); ok {
		r, err := p.Groups.ListJobTitles(ctx, &portalv1.ListJobTitlesRequest{Search: name})
		if err != nil {
			return nil, err
		}
		var all []named
		for _, t := range r.GetJobTitles() {
			all = append(all, named{t.GetId(), t.GetName(), ""})
		}
		id, err := pick("job title", name, all)
		return &portalv1.Member{Member: &portalv1.Member_JobTitle{JobTitle: id}}, err
	}
	if sub != "" {
		return p.ofCompany(ctx, sub, word, false)
	}
	id, err := p.user(ctx, word)
	if _, unknown := errors.AsType[*cli.CodedError](err); unknown {
		err = cli.Refusedf("%w; a group is named group:NAME, the holders of a job title job-title:NAME", err)
	}
	return &portalv1.Member{Member: &portalv1.Member_User{User: id}}, err
}

// heirs finds the successors that words name. sub is the subscription whose owners they
// are; "" for any of the company.
func (p *Client) heirs(ctx context.Context, sub string, words []string) ([]string, error) {
	var ids []string
	for _, word := range words {
		id := ""
		var err error
		if sub == "" {
			id, err = p.user(ctx, word)
		} else {
			var m *portalv1.Member
			m, err = p.included(ctx, sub, word)
			id = m.GetUser()
		}
		if err != nil {
			return nil, fmt.Errorf("--successor: %w", err)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// ofCompany finds a user of the company as the owners of a subscription see them:
// included in it, or in the pool.
func (p *Client) ofCompany(ctx context.Context, sub, word string, groups bool) (*portalv1.Member, error) {
	found, err := p.Subscriptions.SearchPool(ctx, &portalv1.SearchPoolRequest{Id: sub, Search: word, Groups: groups, Limit: most})
	if err != nil {
		return nil, err
	}
	in, err := p.allIncluded(ctx, sub, word)
	if err != nil {
		return nil, err
	}
	return pickMember(word, includable, append(found.GetMembers(), in...))
}

// allIncluded returns those who are included in a subscription and match a word.
func (p *Client) allIncluded(ctx context.Context, sub, word string) ([]*portalv1.Member, error) {
	var all []*portalv1.Member
	err := everyPage(func(page *portalv1.Paging) (*portalv1.Page, error) {
		r, err := p.Subscriptions.ListSubscriptionUsers(ctx, &portalv1.ListSubscriptionUsersRequest{Id: sub, Search: word, Paging: page})
		for _, u := range r.GetUsers() {
			all = append(all, u.GetMember())
		}
		return r.GetPage(), err
	})
	return all, err
}
