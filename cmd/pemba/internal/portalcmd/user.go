package portalcmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func UserCommands(a *cli.App) *cobra.Command {
	return cli.Group("user", "Manage the users of the company", "Name a user by email address, by name if it is unique, or by id.",
		userListCommand(a), userShowCommand(a), userCreateCommand(a), userEditCommand(a), userActivateCommand(a), userDeactivateCommand(a), userEraseCommand(a),
		userInviteCommand(a), userResetPasswordCommand(a), userFactorsCommand(a), userUnlinkCommand(a), userImportCommand(a), userExportCommand(a), userByRoleCommand(a), userAccessCommand(a), userSessionsCommand(a))
}

// userFilter are the flags that select users.
type userFilter struct {
	search, state, service, role string
	directOnly                   bool
}

func (f *userFilter) declare(c *cobra.Command) {
	c.Flags().StringVar(&f.search, "search", "", "only those whose name, address or job title contains this")
	c.Flags().StringVar(&f.state, "state", "", "only invited, active or deactivated")
	c.Flags().StringVar(&f.service, "service", "", "only users of this service, also through groups")
	c.Flags().BoolVar(&f.directOnly, "direct-only", false, "ignore services and roles that users have through groups")
	c.Flags().StringVar(&f.role, "role", "", "only administrator, owner or viewer")
	cli.Complete(c, "state", "invited", "active", "deactivated")
	cli.Complete(c, "service", serviceWords()...)
	cli.Complete(c, "role", "administrator", "owner", "viewer")
}

func (f *userFilter) parse() (portalv1.UserState, portalv1.Service, error) {
	state := portalv1.UserState(portalv1.UserState_value["USER_STATE_"+strings.ToUpper(f.state)])
	if f.state != "" && state == 0 {
		return 0, 0, cli.Usagef("%q is not a state; the states are invited, active and deactivated", f.state)
	}
	service, err := parseService(f.service)
	return state, service, err
}

func userState(u *portalv1.User) string {
	switch {
	case u.GetErasing():
		return "erasing"
	case u.GetDeleted():
		return "deleted"
	}
	return stateWord(u.GetState())
}

func stateWord(s portalv1.UserState) string {
	return strings.ToLower(strings.TrimPrefix(s.String(), "USER_STATE_"))
}

// serviceAndWay adds the way to a service that a user has only through groups. An import
// recognizes this form, and adds no direct entry for it.
func serviceAndWay(u *portalv1.User, s portalv1.Service) string {
	for _, in := range u.GetInclusions() {
		if in.GetService() == s && !in.GetDirect() {
			return serviceWord(s) + " (" + in.GetDescription() + ")"
		}
	}
	return serviceWord(s)
}

func userRow(u *portalv1.User) row {
	var services []string
	for _, s := range u.GetServices() {
		services = append(services, serviceAndWay(u, s))
	}
	return row{u, []string{u.GetEmail(), strings.TrimSpace(u.GetGivenName() + " " + u.GetSurname()), userState(u), u.GetJobTitle(), strings.Join(services, " "), when(u.GetSeenAt()), u.GetId()}}
}

var userColumns = []string{"email", "name", "state", "job title", "services", "seen", "id"}

func userListCommand(a *cli.App) *cobra.Command {
	var f paged
	var filter userFilter
	var order string
	c := ask(a, "list", "List users", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		state, service, err := filter.parse()
		if err != nil {
			return err
		}
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r, err := p.People.ListUsers(ctx, &portalv1.ListUsersRequest{
				Paging: page, Search: filter.search, State: state, Service: service, Role: filter.role, Order: order,
				Indirect: !filter.directOnly, DirectOnly: filter.directOnly,
			})
			var out []row
			for _, u := range r.GetUsers() {
				out = append(out, userRow(u))
			}
			return out, r.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, userColumns, all)
	})
	f.declare(c)
	filter.declare(c)
	c.Flags().StringVar(&order, "order", "name", "name, email, created or seen; a leading - reverses the order")
	return c
}

func (p *Client) showUser(ctx context.Context, id string) error {
	r, err := p.People.GetUser(ctx, &portalv1.GetUserRequest{Id: id, Indirect: true})
	if err != nil {
		return err
	}
	u := r.GetUser()
	services := userRow(u).cells[4]
	return facts(p.App, u, []string{"id", "email", "name", "state", "administrator", "job title", "manager", "services", "created", "seen"},
		u.GetId(), u.GetEmail(), strings.TrimSpace(u.GetGivenName()+" "+u.GetSurname()), userState(u), yesNo(u.GetAdministrator()),
		u.GetJobTitle(), u.GetManagerEmail(), services, when(u.GetCreatedAt()), when(u.GetSeenAt()))
}

// onUser makes a command about one user.
func onUser(a *cli.App, use, short, long string, run func(ctx context.Context, p *Client, id, word string) error) *cobra.Command {
	return ask(a, use+" USER", short, long, cli.ExactArgs(1, "USER"), func(ctx context.Context, p *Client, args []string) error {
		id, err := p.user(ctx, args[0])
		if err != nil {
			return err
		}
		return run(ctx, p, id, args[0])
	})
}

func userShowCommand(a *cli.App) *cobra.Command {
	return onUser(a, "show", "Show a user", "", func(ctx context.Context, p *Client, id, _ string) error { return p.showUser(ctx, id) })
}

func userCreateCommand(a *cli.App) *cobra.Command {
	var r portalv1.CreateUserRequest
	var groups []string
	c := ask(a, "create EMAIL", "Create a user", "The user gets a link to set a password, unless --no-invitation or --inactive is given.", cli.ExactArgs(1, "EMAIL"),
		func(ctx context.Context, p *Client, args []string) error {
			r.Email = args[0]
			r.Groups = nil
			for _, word := range groups {
				id, err := p.group(ctx, word)
				if err != nil {
					return err
				}
				r.Groups = append(r.Groups, id)
			}
			made, err := p.People.CreateUser(ctx, &r)
			if err != nil {
				return err
			}
			return facts(p.App, made.GetUser(), []string{"user", "link"}, made.GetUser().GetId(), made.GetLink())
		})
	c.Flags().StringVar(&r.GivenName, "given-name", "", "given name")
	c.Flags().StringVar(&r.Surname, "surname", "", "surname")
	c.Flags().StringVar(&r.JobTitle, "job-title", "", "job title")
	c.Flags().StringVar(&r.ManagerEmail, "manager", "", "email address of the manager")
	c.Flags().BoolVar(&r.Inactive, "inactive", false, "create the user deactivated")
	c.Flags().BoolVar(&r.NoInvitation, "no-invitation", false, "send no link")
	c.Flags().StringVar(&r.Message, "message", "", "message to include in the invitation")
	c.Flags().StringSliceVar(&groups, "group", nil, "groups that the user becomes a member of")
	return c
}

func userEditCommand(a *cli.App) *cobra.Command {
	var email, given, surname, title, manager string
	var dry bool
	var restore restoreChoice
	var successors []string
	c := onUser(a, "edit", "Change a user", `Changes only the specified fields. A user who is in a subscription only through a job title, and
gets another one, loses the roles there; workspaces that only this user owns go to you, if
you own the subscription, or to a successor.`, nil)
	c.RunE = func(c *cobra.Command, args []string) error {
		r := &portalv1.UpdateUserRequest{RestoreRoles: restore.value}
		changed := false
		for name, field := range map[string]struct {
			to    **string
			value *string
		}{
			"email": {&r.Email, &email}, "given-name": {&r.GivenName, &given}, "surname": {&r.Surname, &surname},
			"job-title": {&r.JobTitle, &title}, "manager": {&r.ManagerEmail, &manager},
		} {
			if c.Flags().Changed(name) {
				*field.to = field.value
				changed = true
			}
		}
		if !changed {
			return cli.Usagef("nothing to change: specify at least one of --email, --given-name, --surname, --job-title, --manager")
		}
		return withPortal(c.Context(), a, func(p *Client) error {
			var err error
			if r.Id, err = p.user(c.Context(), args[0]); err != nil {
				return err
			}
			if r.Successors, err = p.heirs(c.Context(), "", successors); err != nil {
				return err
			}
			if dry {
				would, err := p.People.PreviewUpdate(c.Context(), r)
				if err != nil {
					return err
				}
				return effects(p.App, would, would.GetEffects(), would.GetAllowed())
			}
			if r.JobTitle != nil {
				r.RestoreRoles, err = restore.decide(c.Context(), p.App, func() (previewed, error) {
					return p.People.PreviewUpdate(c.Context(), r)
				})
				if err != nil {
					return err
				}
			}
			w, err := p.People.UpdateUser(c.Context(), r)
			if err != nil {
				return err
			}
			return did(p.App, w, "changed %s", args[0])
		})
	}
	c.Flags().StringVar(&email, "email", "", "email address")
	c.Flags().StringVar(&given, "given-name", "", "given name")
	c.Flags().StringVar(&surname, "surname", "", "surname")
	c.Flags().StringVar(&title, "job-title", "", "job title")
	c.Flags().StringVar(&manager, "manager", "", "email address of the manager")
	declareDeparture(c, &dry, &successors)
	restore.declare(c)
	return c
}

func userByRoleCommand(a *cli.App) *cobra.Command {
	var f paged
	var service, search string
	c := ask(a, "by-role ROLE", "List role assignments and their sources", `The roles are administrator, subscription_owner, subscription_viewer, user, workspace_owner,
editor, developer and contributor.`, cli.ExactArgs(1, "ROLE"), func(ctx context.Context, p *Client, args []string) error {
		number, err := parseService(service)
		if err != nil {
			return err
		}
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r, err := p.People.ListUsersByRole(ctx, &portalv1.ListUsersByRoleRequest{Paging: page, Role: args[0], Service: number, Search: search})
			var out []row
			for _, h := range r.GetHolders() {
				out = append(out, row{h, []string{personWords(h.GetPerson()), h.GetRole(), h.GetResourceName(), memberWords(h.GetThrough())}})
			}
			return out, r.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, []string{"who", "role", "on", "through"}, all)
	})
	f.declare(c)
	c.Flags().StringVar(&service, "service", "", "filter by service")
	c.Flags().StringVar(&search, "search", "", "only those whose name or address contains this")
	cli.Complete(c, "service", serviceWords()...)
	return c
}

func userAccessCommand(a *cli.App) *cobra.Command {
	return onUser(a, "access", "Show what a user has access to, and why", "", func(ctx context.Context, p *Client, id, _ string) error {
		r, err := p.People.GetUserAccess(ctx, &portalv1.GetUserAccessRequest{Id: id})
		if err != nil {
			return err
		}
		var all []row
		for _, l := range r.GetLines() {
			var why []string
			for _, s := range l.GetWhy() {
				why = append(why, s.GetSentence())
			}
			all = append(all, row{l, []string{l.GetResourceName(), serviceWord(l.GetService()), l.GetRole(), l.GetHow(), memberWords(l.GetThrough()), yesNo(l.GetWorks()), strings.Join(why, "; ")}})
		}
		if r.GetMore() {
			p.Note("there are more; these are the first %d", len(all))
		}
		return printRows(p.App, []string{"on", "service", "role", "how", "through", "works", "why"}, all)
	})
}

func AdminCommands(a *cli.App) *cobra.Command {
	list := ask(a, "list", "List administrators", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.People.ListAdministrators(ctx, &portalv1.ListAdministratorsRequest{})
		if err != nil {
			return err
		}
		var all []row
		for _, u := range r.GetAdministrators() {
			all = append(all, userRow(u))
		}
		return printRows(p.App, userColumns, all)
	})
	include := onUser(a, "include", "Make a user an administrator", "", func(ctx context.Context, p *Client, id, word string) error {
		w, err := p.People.IncludeAdministrator(ctx, &portalv1.IncludeAdministratorRequest{UserId: id})
		if err != nil {
			return err
		}
		return did(p.App, w, "%s is an administrator", word)
	})
	remove := onUser(a, "remove", "Revoke the administrator role", "", func(ctx context.Context, p *Client, id, word string) error {
		w, err := p.People.RemoveAdministrator(ctx, &portalv1.RemoveAdministratorRequest{UserId: id})
		if err != nil {
			return err
		}
		return did(p.App, w, "%s is no longer an administrator", word)
	})
	return cli.Group("admin", "Manage the administrators of the company", "", list, include, remove)
}
