package portalcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func SubscriptionCommands(a *cli.App) *cobra.Command {
	return cli.Group("subscription", "Manage subscriptions and their members", `Name a subscription by its service (modeler, automation, studio, ai, bi) or its id. Name
people by email address or id, and groups by name or id.`,
		subscriptionCreateCommand(a), subscriptionLicensesCommand(a), subscriptionListCommand(a), subscriptionUsersCommand(a),
		subscriptionIncludeCommand(a), subscriptionCreateUserCommand(a), subscriptionRoleCommand(a), subscriptionRemoveCommand(a),
		subscriptionRetainedCommand(a), subscriptionSwitchesCommand(a), subscriptionEndCommand(a), subscriptionResumeCommand(a))
}

func subscriptionCreateCommand(a *cli.App) *cobra.Command {
	var licenses uint32
	var owner string
	c := ask(a, "create COMPANY SERVICE", "Create a subscription for a company", "Gives the company a service, with a number of licenses and a first owner. Only operators can do this.",
		cli.ExactArgs(2, "COMPANY SERVICE"), func(ctx context.Context, p *Client, args []string) error {
			service, err := parseService(args[1])
			if err != nil {
				return err
			}
			made, err := p.Operators.CreateSubscription(ctx, &portalv1.CreateSubscriptionRequest{CompanyId: args[0], Service: service, Licences: licenses, OwnerEmail: owner})
			if err != nil {
				return err
			}
			return facts(p.App, made, []string{"subscription"}, made.GetSubscriptionId())
		})
	c.Flags().Uint32Var(&licenses, "licences", 0, "number of licenses")
	c.Flags().StringVar(&owner, "owner", "", "email address of the first owner, a user of the company")
	return c
}

func subscriptionLicensesCommand(a *cli.App) *cobra.Command {
	return ask(a, "licences ID NUMBER", "Change the number of licenses", `If the number is below the licenses in use, nobody loses access, but no user can be
included. Only operators can do this.`, cli.ExactArgs(2, "ID NUMBER"),
		func(ctx context.Context, p *Client, args []string) error {
			var n uint32
			if _, err := fmt.Sscan(args[1], &n); err != nil {
				return cli.Usagef("%q is not a number of licenses", args[1])
			}
			w, err := p.Operators.SetLicences(ctx, &portalv1.SetLicencesRequest{Id: args[0], Licences: n})
			if err != nil {
				return err
			}
			return did(p.App, w, "%s has %d licenses", args[0], n)
		})
}

func subscriptionEndCommand(a *cli.App) *cobra.Command {
	return ask(a, "end ID", "End a subscription and revoke all access to it", `Denies everything in the subscription at once, to owners and administrators too. Its data
and roles are kept, so that it can be resumed. The id is COMPANY-SERVICE, such as
acme-modeler. Only operators can do this.`, cli.ExactArgs(1, "ID"),
		func(ctx context.Context, p *Client, args []string) error {
			w, err := p.Operators.EndSubscription(ctx, &portalv1.EndSubscriptionRequest{Id: args[0]})
			if err != nil {
				return err
			}
			return did(p.App, w, "%s has ended: nobody has access, and its data and roles are kept", args[0])
		})
}

func subscriptionResumeCommand(a *cli.App) *cobra.Command {
	return ask(a, "resume ID", "Resume an ended subscription", "Its roles take effect again. Only operators can do this.", cli.ExactArgs(1, "ID"),
		func(ctx context.Context, p *Client, args []string) error {
			w, err := p.Operators.ResumeSubscription(ctx, &portalv1.ResumeSubscriptionRequest{Id: args[0]})
			if err != nil {
				return err
			}
			return did(p.App, w, "%s is active", args[0])
		})
}

func subscriptionListCommand(a *cli.App) *cobra.Command {
	return ask(a, "list", "List your subscriptions", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.Subscriptions.ListSubscriptions(ctx, &portalv1.ListSubscriptionsRequest{})
		if err != nil {
			return err
		}
		var all []row
		for _, s := range r.GetSubscriptions() {
			var owners []string
			for _, o := range s.GetOwners() {
				owners = append(owners, o.GetEmail())
			}
			licenses := ""
			if s.GetLicences() > 0 {
				licenses = fmt.Sprintf("%d/%d", s.GetLicencesUsed(), s.GetLicences())
			}
			noteExcess(p.App, s.GetId(), s.GetLicencesUsed(), s.GetLicences())
			all = append(all, row{s, []string{serviceWord(s.GetService()), s.GetId(), s.GetRole(), licenses, fmt.Sprint(s.GetUsers()), fmt.Sprint(s.GetWorkspaces()), strings.Join(owners, " ")}})
		}
		for _, s := range r.GetEnded() {
			p.App.Note("%s has ended (%s); ask your vendor to resume it", s.GetId(), when(s.GetEndedAt()))
		}
		return printRows(p.App, []string{"service", "id", "your role", "licences", "users", "workspaces", "owners"}, all)
	})
}

// noteExcess warns of a subscription that has more active users than licenses.
func noteExcess(a *cli.App, id string, used, licenses uint32) {
	if used > licenses {
		a.Note("%s exceeds its licenses (%d of %d in use); no user can be included", id, used, licenses)
	}
}

func subscriptionUsersCommand(a *cli.App) *cobra.Command {
	var f paged
	var search, role, state string
	var indirect bool
	c := ask(a, "users SERVICE", "List the members of a subscription", "", cli.ExactArgs(1, "SERVICE"), func(ctx context.Context, p *Client, args []string) error {
		wanted, _, err := (&userFilter{state: state}).parse()
		if err != nil {
			return err
		}
		id, err := p.subscription(ctx, args[0])
		if err != nil {
			return err
		}
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r, err := p.Subscriptions.ListSubscriptionUsers(ctx, &portalv1.ListSubscriptionUsersRequest{Id: id, Paging: page, Search: search, Role: role, Indirect: indirect, State: wanted})
			var out []row
			for _, u := range r.GetUsers() {
				cells := []string{memberWords(u.GetMember()), u.GetRole(), yesNo(u.GetMember().GetActive()), fmt.Sprint(u.GetWorkspaces())}
				if indirect {
					cells = append(cells, includedHow(u))
				}
				out = append(out, row{u, cells})
			}
			return out, r.GetPage(), err
		})
		if err != nil {
			return err
		}
		columns := []string{"who", "role", "active", "workspaces"}
		if indirect {
			columns = append(columns, "included")
		}
		return printRows(p.App, columns, all)
	})
	f.declare(c)
	c.Flags().StringVar(&search, "search", "", "only those whose name, address or job title contains all of these words")
	c.Flags().StringVar(&state, "state", "", "only users who are invited, active or deactivated")
	cli.Complete(c, "state", "invited", "active", "deactivated")
	c.Flags().StringVar(&role, "role", "", "only owner, viewer or user")
	c.Flags().BoolVar(&indirect, "indirect", true, "also list users who are included through groups; --indirect=false lists only the direct entries")
	cli.Complete(c, "role", subscriptionRoles...)
	return c
}

func includedHow(u *portalv1.SubscriptionUser) string {
	var ways []string
	if !u.GetIndirect() {
		ways = append(ways, "directly")
	}
	for _, g := range u.GetGroups() {
		ways = append(ways, "through "+g.GetName())
	}
	return strings.Join(ways, ", ")
}

var subscriptionRoles = []string{"owner", "viewer", "user"}

func subscriptionIncludeCommand(a *cli.App) *cobra.Command {
	var role, message string
	var noMail, dry bool
	var restore restoreChoice
	c := ask(a, "include SERVICE WHO...", "Include users or groups of the company", `The change is atomic. They are notified by mail; without a mail server, the command
prints the link to send them.

The retained roles of users who return are deleted, unless you pass --restore-roles.
In a terminal, the command first lists them, and asks whether to restore or delete them.`, cli.MinArgs(2, "SERVICE WHO..."),
		func(ctx context.Context, p *Client, args []string) error {
			id, err := p.subscription(ctx, args[0])
			if err != nil {
				return err
			}
			var members []*portalv1.Member
			for _, word := range args[1:] {
				m, err := p.ofCompany(ctx, id, word, true) // users who are included already get a refusal that names their role
				if err != nil {
					return err
				}
				members = append(members, m)
			}
			r := &portalv1.IncludeUsersRequest{Id: id, Members: members, Role: role, Message: message, NoMail: noMail, RestoreRoles: restore.value}
			if dry {
				preview, err := p.Subscriptions.PreviewInclusion(ctx, r)
				if err != nil {
					return err
				}
				return effects(p.App, preview, preview.GetEffects(), preview.GetAllowed())
			}
			r.RestoreRoles, err = restore.decide(ctx, p.App, func() (previewed, error) {
				return p.Subscriptions.PreviewInclusion(ctx, r)
			})
			if err != nil {
				return err
			}
			w, err := p.Subscriptions.IncludeUsers(ctx, r)
			if err != nil {
				return err
			}
			return did(p.App, w, "included %s as %s", strings.Join(args[1:], ", "), role)
		})
	declareMail(c, &message, &noMail)
	restore.declare(c)
	c.Flags().BoolVar(&dry, "dry-run", false, "show the effects without applying them")
	c.Flags().StringVar(&role, "role", "user", "owner, viewer or user")
	cli.Complete(c, "role", subscriptionRoles...)
	return c
}

// declareMail declares the flags of a command that tells people by mail what they get.
func declareMail(c *cobra.Command, message *string, noMail *bool) {
	c.Flags().StringVar(message, "message", "", "message to include in the notification")
	c.Flags().BoolVar(noMail, "no-mail", false, "send no notifications")
}

func subscriptionCreateUserCommand(a *cli.App) *cobra.Command {
	var r portalv1.CreateSubscriptionUserRequest
	c := ask(a, "create-user SERVICE EMAIL", "Create a company user and include them in the subscription", "Both are done in one transaction. Only company administrators can do this.", cli.ExactArgs(2, "SERVICE EMAIL"),
		func(ctx context.Context, p *Client, args []string) error {
			var err error
			if r.Id, err = p.subscription(ctx, args[0]); err != nil {
				return err
			}
			r.Email = args[1]
			made, err := p.Subscriptions.CreateSubscriptionUser(ctx, &r)
			if err != nil {
				return err
			}
			return facts(p.App, made, []string{"user", "link"}, made.GetUserId(), made.GetLink())
		})
	c.Flags().StringVar(&r.GivenName, "given-name", "", "given name")
	c.Flags().StringVar(&r.Surname, "surname", "", "surname")
	c.Flags().StringVar(&r.JobTitle, "job-title", "", "job title")
	c.Flags().StringVar(&r.ManagerEmail, "manager", "", "email address of the manager")
	c.Flags().StringVar(&r.Role, "role", "user", "owner, viewer or user")
	c.Flags().StringVar(&r.Message, "message", "", "message to include in the invitation")
	cli.Complete(c, "role", subscriptionRoles...)
	return c
}

// included finds a user who is included in a subscription.
func (p *Client) included(ctx context.Context, id, word string) (*portalv1.Member, error) {
	all, err := p.allIncluded(ctx, id, word)
	if err != nil {
		return nil, err
	}
	return pickMember(word, directlyIncluded, all)
}

func subscriptionRoleCommand(a *cli.App) *cobra.Command {
	var dry bool
	c := ask(a, "role SERVICE WHO owner|viewer|user", "Change the role of a subscription member", "", cli.ExactArgs(3, "SERVICE WHO owner|viewer|user"),
		func(ctx context.Context, p *Client, args []string) error {
			id, err := p.subscription(ctx, args[0])
			if err != nil {
				return err
			}
			m, err := p.included(ctx, id, args[1])
			if err != nil {
				return err
			}
			r := &portalv1.SetSubscriptionRoleRequest{Id: id, Member: m, Role: args[2]}
			if dry {
				preview, err := p.Subscriptions.PreviewSubscriptionRole(ctx, r)
				if err != nil {
					return err
				}
				return effects(p.App, preview, preview.GetEffects(), preview.GetAllowed())
			}
			w, err := p.Subscriptions.SetSubscriptionRole(ctx, r)
			if err != nil {
				return err
			}
			return did(p.App, w, "%s is now %s", args[1], humanize.Indefinite(args[2]))
		})
	c.Flags().BoolVar(&dry, "dry-run", false, "show the effects without applying them")
	return c
}

// removable finds the member to remove from a subscription. It includes indirect members,
// so that the server's error can name their groups. The pool lacks the deactivated ones.
func (p *Client) removable(ctx context.Context, id, word string) (*portalv1.Member, error) {
	m, unknown := p.ofCompany(ctx, id, word, true)
	if unknown == nil {
		return m, nil
	}
	r, err := p.Subscriptions.ListSubscriptionUsers(ctx, &portalv1.ListSubscriptionUsersRequest{Id: id, Search: word, Indirect: true})
	if err != nil {
		return nil, unknown
	}
	var all []*portalv1.Member
	for _, u := range r.GetUsers() {
		all = append(all, u.GetMember())
	}
	// If this call fails, the word can still name a current user.
	if retained, err := p.Subscriptions.ListRetainedRoles(ctx, &portalv1.ListRetainedRolesRequest{Id: id, Search: word}); err == nil {
		for _, u := range retained.GetUsers() {
			all = append(all, u.GetMember())
		}
	}
	if m, err = pickMember(word, inSubscription, all); err != nil {
		return nil, unknown
	}
	return m, nil
}

func subscriptionRemoveCommand(a *cli.App) *cobra.Command {
	var dry, directOnly bool
	var successor string
	c := ask(a, "remove SERVICE WHO", "Remove a user or group and revoke their access", `Revokes all access in the subscription, and all roles on its workspaces. Workspaces that
would be left without an owner go to you, if you own the subscription, or to the successor.
For a user who has already moved out, it clears the retained roles.`, cli.ExactArgs(2, "SERVICE WHO"), func(ctx context.Context, p *Client, args []string) error {
		id, err := p.subscription(ctx, args[0])
		if err != nil {
			return err
		}
		m, err := p.removable(ctx, id, args[1])
		if err != nil {
			return err
		}
		heir := ""
		if successor != "" {
			to, err := p.included(ctx, id, successor)
			if err != nil {
				return err
			}
			heir = to.GetUser()
		}
		if dry {
			r, err := p.Subscriptions.PreviewRemoval(ctx, &portalv1.PreviewRemovalRequest{Id: id, Member: m, Successor: heir, DirectOnly: directOnly})
			if err != nil {
				return err
			}
			return effects(p.App, r, r.GetEffects(), r.GetAllowed())
		}
		w, err := p.Subscriptions.RemoveSubscriptionUser(ctx, &portalv1.RemoveSubscriptionUserRequest{Id: id, Member: m, Successor: heir, DirectOnly: directOnly})
		if err != nil {
			return err
		}
		if hasEffect(w, "role_kept") {
			return did(p.App, w, "removed the direct entry of %s, but access remains:", args[1])
		}
		return did(p.App, w, "removed %s", args[1])
	})
	c.Flags().BoolVar(&dry, "dry-run", false, "show the effects without applying them")
	c.Flags().BoolVar(&directOnly, "direct-only", false, "remove the direct entry of a user who stays included through a group")
	c.Flags().StringVar(&successor, "successor", "", "new owner of workspaces that would be left without one")
	return c
}

func subscriptionSwitchesCommand(a *cli.App) *cobra.Command {
	var on, off []string
	c := ask(a, "switches SERVICE", "Show or change the policy switches", `The switches are create_open (any included user may create workspaces), publish_open
(editors may publish diagrams) and editor_share_open (editors may share workspaces).`, cli.ExactArgs(1, "SERVICE"),
		func(ctx context.Context, p *Client, args []string) error {
			id, err := p.subscription(ctx, args[0])
			if err != nil {
				return err
			}
			if len(on)+len(off) > 0 {
				r := &portalv1.SetSwitchesRequest{Id: id}
				for value, names := range map[bool][]string{true: on, false: off} {
					for _, name := range names {
						field, ok := map[string]**bool{"create_open": &r.CreateOpen, "publish_open": &r.PublishOpen, "editor_share_open": &r.EditorShareOpen}[name]
						if !ok {
							return cli.Usagef("%q is not a switch; the switches are create_open, publish_open, editor_share_open", name)
						}
						*field = new(value)
					}
				}
				if _, err := p.Subscriptions.SetSwitches(ctx, r); err != nil {
					return err
				}
			}
			r, err := p.Subscriptions.GetSubscription(ctx, &portalv1.GetSubscriptionRequest{Id: id})
			if err != nil {
				return err
			}
			s := r.GetSubscription().GetSwitches()
			return facts(p.App, r.GetSubscription(), []string{"create_open", "publish_open", "editor_share_open"},
				yesNo(s.GetCreateOpen()), yesNo(s.GetPublishOpen()), yesNo(s.GetEditorShareOpen()))
		})
	c.Flags().StringSliceVar(&on, "on", nil, "switches to turn on")
	c.Flags().StringSliceVar(&off, "off", nil, "switches to turn off")
	return c
}
