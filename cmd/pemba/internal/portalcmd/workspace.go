package portalcmd

import (
	"bufio"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func WorkspaceCommands(a *cli.App) *cobra.Command {
	return cli.Group("workspace", "Manage models and projects, and share them", `Name a workspace by its name, if it is unique, or by its id. Name users by email
address or id, and groups by name or id.`,
		workspaceListCommand(a), workspaceMineCommand(a), workspaceCreateCommand(a), workspaceShowCommand(a), workspaceEditCommand(a),
		workspaceDeleteCommand(a), workspaceAccessCommand(a), workspaceShareCommand(a), workspaceRoleCommand(a), workspaceUnshareCommand(a),
		workspaceOwnerCommand(a), workspaceActivityCommand(a))
}

// onWorkspace makes a command about one workspace.
func onWorkspace(a *cli.App, use, short, long string, run func(ctx context.Context, p *Client, id, word string) error) *cobra.Command {
	return ask(a, use+" WORKSPACE", short, long, cli.ExactArgs(1, "WORKSPACE"), func(ctx context.Context, p *Client, args []string) error {
		id, err := p.workspace(ctx, args[0])
		if err != nil {
			return err
		}
		return run(ctx, p, id, args[0])
	})
}

var workspaceColumns = []string{"name", "kind", "owners", "people", "your role", "changed", "id", "users"}

func workspaceRow(w *portalv1.Workspace) row {
	var owners []string
	for _, o := range w.GetOwners() {
		owners = append(owners, o.GetEmail())
	}
	return row{w, []string{w.GetName(), w.GetKind(), strings.Join(owners, " "), fmt.Sprint(w.GetPeople()), w.GetEffectiveRole(), when(w.GetChangedAt()), w.GetId(), fmt.Sprint(w.GetUsers())}}
}

func workspaceRows(r *portalv1.ListWorkspacesResponse) []row {
	var out []row
	for _, w := range r.GetWorkspaces() {
		out = append(out, workspaceRow(w))
	}
	return out
}

func workspaceListCommand(a *cli.App) *cobra.Command {
	var f paged
	var r portalv1.ListWorkspacesRequest
	c := ask(a, "list SERVICE [TEXT]", "List the workspaces of a subscription that you may read", "", cli.RangeArgs(1, 2, "SERVICE and at most TEXT"),
		func(ctx context.Context, p *Client, args []string) error {
			var err error
			if r.SubscriptionId, err = p.subscription(ctx, args[0]); err != nil {
				return err
			}
			r.Search = strings.Join(args[1:], "")
			all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
				r.Paging = page
				got, err := p.Workspaces.ListWorkspaces(ctx, &r)
				return workspaceRows(got), got.GetPage(), err
			})
			if err != nil {
				return err
			}
			return printRows(p.App, workspaceColumns, all)
		})
	f.declare(c)
	c.Flags().BoolVar(&r.Mine, "mine", false, "only those on which you have a role")
	c.Flags().BoolVar(&r.OnlyInactiveOwners, "only-inactive-owners", false, "only those without an owner who is active and in the subscription")
	c.Flags().BoolVar(&r.EvenIfEnded, "even-if-ended", false, "as an administrator, list them even if the subscription has ended")
	c.Flags().StringVar(&r.Order, "order", "name", "name, changed or created; a leading - reverses the order")
	return c
}

func workspaceMineCommand(a *cli.App) *cobra.Command {
	var f paged
	c := ask(a, "mine", "List the workspaces on which you have a role", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			got, err := p.Workspaces.ListMyWorkspaces(ctx, &portalv1.ListMyWorkspacesRequest{Paging: page})
			return workspaceRows(got), got.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, workspaceColumns, all)
	})
	f.declare(c)
	return c
}

func workspaceCreateCommand(a *cli.App) *cobra.Command {
	var description string
	var restore bool
	c := ask(a, "create SERVICE NAME", "Create a workspace and become its owner", "", cli.ExactArgs(2, "SERVICE NAME"), func(ctx context.Context, p *Client, args []string) error {
		sub, err := p.subscription(ctx, args[0])
		if err != nil {
			return err
		}
		made, err := p.Workspaces.CreateWorkspace(ctx, &portalv1.CreateWorkspaceRequest{SubscriptionId: sub, Name: args[1], Description: description, RestoreRoles: restore})
		if err != nil {
			return err
		}
		for _, e := range made.GetEffects() {
			p.Note("%s", e.GetSentence())
		}
		return facts(p.App, made.GetWorkspace(), []string{"workspace"}, made.GetWorkspace().GetId())
	})
	declareRestore(c, &restore)
	c.Flags().StringVar(&description, "description", "", "description of the workspace")
	return c
}

func workspaceShowCommand(a *cli.App) *cobra.Command {
	return onWorkspace(a, "show", "Show a workspace and what you may do on it", "", func(ctx context.Context, p *Client, id, _ string) error {
		r, err := p.Workspaces.GetWorkspace(ctx, &portalv1.GetWorkspaceRequest{Id: id})
		if err != nil {
			return err
		}
		w := r.GetWorkspace()
		cells := workspaceRow(w).cells
		return facts(p.App, w, []string{"id", "name", "description", "kind", "subscription", "owners", "people", "diagrams", "your role", "you may", "created", "changed", "users"},
			w.GetId(), w.GetName(), w.GetDescription(), w.GetKind(), w.GetSubscriptionId(), cells[2], cells[3], fmt.Sprint(w.GetDiagrams()), through(w.GetEffectiveRole(), w.GetThrough()),
			strings.Join(w.GetAllowed(), " "), when(w.GetCreatedAt()), when(w.GetChangedAt()), fmt.Sprint(w.GetUsers()))
	})
}

func workspaceEditCommand(a *cli.App) *cobra.Command {
	var name, description string
	c := onWorkspace(a, "edit", "Change the name or the description of a workspace", "", nil)
	c.RunE = func(c *cobra.Command, args []string) error {
		r := &portalv1.UpdateWorkspaceRequest{}
		if c.Flags().Changed("name") {
			r.Name = &name
		}
		if c.Flags().Changed("description") {
			r.Description = &description
		}
		if r.Name == nil && r.Description == nil {
			return cli.Usagef("nothing to change: pass --name or --description")
		}
		return withPortal(c.Context(), a, func(p *Client) error {
			var err error
			if r.Id, err = p.workspace(c.Context(), args[0]); err != nil {
				return err
			}
			w, err := p.Workspaces.UpdateWorkspace(c.Context(), r)
			if err != nil {
				return err
			}
			return did(p.App, w, "changed %s", args[0])
		})
	}
	c.Flags().StringVar(&name, "name", "", "name")
	c.Flags().StringVar(&description, "description", "", "description")
	return c
}

func workspaceDeleteCommand(a *cli.App) *cobra.Command {
	var dry, yes bool
	c := onWorkspace(a, "delete", "Delete a workspace with its diagrams", "Asks you to type the name, unless you pass --yes.", func(ctx context.Context, p *Client, id, word string) error {
		if dry {
			r, err := p.Workspaces.PreviewWorkspaceDeletion(ctx, &portalv1.PreviewWorkspaceDeletionRequest{Id: id})
			if err != nil {
				return err
			}
			return effects(p.App, r, r.GetEffects(), r.GetAllowed())
		}
		if !yes {
			r, err := p.Workspaces.GetWorkspace(ctx, &portalv1.GetWorkspaceRequest{Id: id})
			if err != nil {
				return err
			}
			name := r.GetWorkspace().GetName()
			answer, err := prompt(p.App, bufio.NewReader(p.Stdin), fmt.Sprintf("Enter the name of the workspace to delete it (%s): ", name))
			if err != nil || answer != name {
				return cli.Usagef("nothing was deleted: the name was not entered (--yes skips the confirmation)")
			}
		}
		w, err := p.Workspaces.DeleteWorkspace(ctx, &portalv1.DeleteWorkspaceRequest{Id: id})
		if err != nil {
			return err
		}
		return did(p.App, w, "deleted %s", word)
	})
	c.Flags().BoolVar(&dry, "dry-run", false, "show the effects without applying them")
	cli.YesOrForceFlag(c, &yes)
	return c
}

func workspaceAccessCommand(a *cli.App) *cobra.Command {
	return onWorkspace(a, "access", "List who has a role, and who else can read it and why", "", func(ctx context.Context, p *Client, id, _ string) error {
		r, err := p.Workspaces.ListAccess(ctx, &portalv1.ListAccessRequest{Id: id})
		if err != nil {
			return err
		}
		var all []row
		for _, e := range append(r.GetEntries(), r.GetInherited()...) {
			all = append(all, row{e, []string{memberWords(e.GetMember()), through(e.GetEffectiveRole(), e.GetThrough()), yesNo(e.GetMember().GetActive()), yesNo(e.GetWorks()), e.GetInherited()}})
		}
		return printRows(p.App, []string{"who", "role", "active", "works", "inherited"}, all)
	})
}

// through is a role with the group that gives it, if one does.
func through(role string, by *portalv1.Member) string {
	if by == nil {
		return role
	}
	return role + " through " + memberWords(by)
}

// changeRole gives the member that a word names another role on a workspace, or none.
func (p *Client) changeRole(ctx context.Context, workspace, word, role string, dry bool) error {
	id, err := p.workspace(ctx, workspace)
	if err != nil {
		return err
	}
	m, present, err := p.holder(ctx, id, word)
	if err != nil && role == "" {
		return p.explainNoRole(ctx, id, word, err)
	}
	if err != nil {
		return err
	}
	r := &portalv1.ChangeAccessRequest{Id: id, Changes: []*portalv1.AccessChange{{Member: m, Role: role, PresentRole: present}}}
	if dry {
		preview, err := p.Workspaces.PreviewAccess(ctx, r)
		if err != nil {
			return err
		}
		return effects(p.App, preview, preview.GetEffects(), preview.GetAllowed())
	}
	w, err := p.Workspaces.ChangeAccess(ctx, r)
	switch {
	case err != nil:
		return err
	case role != "":
		return did(p.App, w, "%s is now %s of %s, and was %s", word, humanize.Indefinite(role), workspace, humanize.Indefinite(present))
	case hasEffect(w, "role_kept") && !hasEffect(w, "access_lost"):
		return did(p.App, w, "removed the role %s of %s on %s, but access remains:", present, word, workspace)
	}
	return did(p.App, w, "%s is no longer %s of %s", word, present, workspace)
}

// explainNoRole returns the error for removing a member who has no direct role: the server
// says how they have access. unknown is the error if the word names nobody.
func (p *Client) explainNoRole(ctx context.Context, id, word string, unknown error) error {
	found, err := p.Workspaces.SearchCandidates(ctx, &portalv1.SearchCandidatesRequest{Id: id, Search: word, Limit: most})
	if err != nil {
		return unknown
	}
	m, err := pickMember(word, includable, append(found.GetMembers(), found.GetOutside()...))
	if err != nil {
		return unknown
	}
	preview, err := p.Workspaces.PreviewAccess(ctx, &portalv1.ChangeAccessRequest{Id: id, Changes: []*portalv1.AccessChange{{Member: m}}})
	if err != nil {
		return unknown
	}
	return cli.Refusedf("nothing was removed%s", effectLines(preview.GetEffects()))
}

func workspaceShareCommand(a *cli.App) *cobra.Command {
	var message string
	var noMail, include, dry bool
	var restore restoreChoice
	c := ask(a, "share WORKSPACE ROLE WHO...", "Grant a role to users or groups of the subscription", `The roles of a model are owner, editor and contributor, those of a project owner and
developer. The change is atomic. They are notified by mail; without a mail
server, the command prints the link to send them.`,
		cli.MinArgs(3, "WORKSPACE ROLE WHO..."), func(ctx context.Context, p *Client, args []string) error {
			id, err := p.workspace(ctx, args[0])
			if err != nil {
				return err
			}
			r := &portalv1.ChangeAccessRequest{Id: id, Message: message, NoMail: noMail, RestoreRoles: restore.value}
			for _, word := range args[2:] {
				found, err := p.Workspaces.SearchCandidates(ctx, &portalv1.SearchCandidatesRequest{Id: id, Search: word, Limit: most})
				if err != nil {
					return err
				}
				all := found.GetMembers()
				where := inSubscription
				if include {
					all = append(all, found.GetOutside()...)
					where = includable
				}
				m, err := pickMember(word, where, all)
				if err != nil {
					if _, outside := pickMember(word, includable, found.GetOutside()); outside == nil {
						err = cli.Refusedf("%s is not in the subscription; --include includes them too", word)
					}
					return err
				}
				r.Changes = append(r.Changes, &portalv1.AccessChange{Member: m, Role: args[1], Include: include})
			}
			if dry {
				preview, err := p.Workspaces.PreviewAccess(ctx, r)
				if err != nil {
					return err
				}
				return effects(p.App, preview, preview.GetEffects(), preview.GetAllowed())
			}
			if include {
				r.RestoreRoles, err = restore.decide(ctx, p.App, func() (previewed, error) {
					return p.Workspaces.PreviewAccess(ctx, r)
				})
				if err != nil {
					return err
				}
			}
			w, err := p.Workspaces.ChangeAccess(ctx, r)
			if err != nil {
				return err
			}
			return did(p.App, w, "%s: %s for %s", args[0], args[1], strings.Join(args[2:], ", "))
		})
	declareMail(c, &message, &noMail)
	restore.declare(c)
	c.Flags().BoolVar(&dry, "dry-run", false, "show the effects, with the members and licenses of groups, without applying them")
	c.Flags().BoolVar(&include, "include", false, "include those who are not in the subscription yet")
	return c
}

func workspaceOwnerCommand(a *cli.App) *cobra.Command {
	var without bool
	c := ask(a, "set-owner SERVICE WHO [WORKSPACE...]", "Make a user the owner of many workspaces at once", `Changes the workspaces that you name, or with --without-owner all workspaces of the
subscription that have no active owner. Owners of the subscription may take those over
themselves.`, cli.MinArgs(2, "SERVICE WHO [WORKSPACE...]"),
		func(ctx context.Context, p *Client, args []string) error {
			if without != (len(args) == 2) {
				return cli.Usagef("specify either workspaces or --without-owner")
			}
			r := &portalv1.SetOwnerRequest{WithoutOwner: without}
			var err error
			if r.SubscriptionId, err = p.subscription(ctx, args[0]); err != nil {
				return err
			}
			m, err := p.ofCompany(ctx, r.SubscriptionId, args[1], false)
			if err != nil {
				return err
			}
			r.UserId = m.GetUser()
			for _, word := range args[2:] {
				id, err := p.workspace(ctx, word)
				if err != nil {
					return err
				}
				r.Ids = append(r.Ids, id)
			}
			done, err := p.Workspaces.SetOwner(ctx, r)
			if err != nil {
				return err
			}
			return facts(p.App, done, []string{"workspaces"}, fmt.Sprint(done.GetWorkspaces()))
		})
	c.Flags().BoolVar(&without, "without-owner", false, "all workspaces that have no active owner")
	return c
}

// holder finds a user with a role on a workspace, and the role.
func (p *Client) holder(ctx context.Context, id, word string) (*portalv1.Member, string, error) {
	r, err := p.Workspaces.ListAccess(ctx, &portalv1.ListAccessRequest{Id: id})
	if err != nil {
		return nil, "", err
	}
	var all []*portalv1.Member
	for _, e := range r.GetEntries() {
		all = append(all, e.GetMember())
	}
	m, err := pickMember(word, withDirectRole, all)
	if err != nil {
		return nil, "", err
	}
	for i, e := range r.GetEntries() {
		if n := members(all)[i]; n == members([]*portalv1.Member{e.GetMember()})[0] && n.id == memberID(m) {
			return m, e.GetRole(), nil
		}
	}
	return m, "", nil
}

func memberID(m *portalv1.Member) string { return m.GetUser() + m.GetGroup() + m.GetJobTitle() }

func workspaceRoleCommand(a *cli.App) *cobra.Command {
	var dry bool
	c := ask(a, "role WORKSPACE WHO ROLE", "Change the role of a user or group", "The new role replaces the old one. After lowering a role, lists the higher access that remains.", cli.ExactArgs(3, "WORKSPACE WHO ROLE"),
		func(ctx context.Context, p *Client, args []string) error {
			return p.changeRole(ctx, args[0], args[1], args[2], dry)
		})
	c.Flags().BoolVar(&dry, "dry-run", false, "show the effects without applying them")
	return c
}

func workspaceUnshareCommand(a *cli.App) *cobra.Command {
	var dry bool
	c := ask(a, "unshare WORKSPACE WHO", "Remove the role of a user or group on a workspace", "Lists the access that remains, such as through a group, and how to end it.", cli.ExactArgs(2, "WORKSPACE WHO"),
		func(ctx context.Context, p *Client, args []string) error {
			return p.changeRole(ctx, args[0], args[1], "", dry)
		})
	c.Flags().BoolVar(&dry, "dry-run", false, "show the effects without applying them")
	return c
}

func workspaceActivityCommand(a *cli.App) *cobra.Command {
	var f paged
	c := onWorkspace(a, "activity", "List a workspace's activity, newest first", "", func(ctx context.Context, p *Client, id, _ string) error {
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r, err := p.Workspaces.ListWorkspaceActivity(ctx, &portalv1.ListWorkspaceActivityRequest{Id: id, Paging: page})
			return auditRows(r.GetRecords()), r.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, auditColumns, all)
	})
	f.declare(c)
	return c
}
