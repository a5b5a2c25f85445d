package portalcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func GroupCommands(a *cli.App) *cobra.Command {
	return cli.Group("group", "Manage groups", `Name a group by its name or id. Its members are users (by email address), other groups
(group:NAME) and the holders of job titles (job-title:NAME).`,
		groupListCommand(a), groupShowCommand(a), groupCreateCommand(a), groupEditCommand(a), groupDeleteCommand(a),
		groupChangeCommand(a, "add", "Add members to a group"), groupChangeCommand(a, "remove", "Remove members from a group"),
		groupMembersCommand(a), groupUsesCommand(a))
}

// onGroup makes a command about one group.
func onGroup(a *cli.App, use, short, long string, run func(ctx context.Context, p *Client, id, word string) error) *cobra.Command {
	return ask(a, use+" GROUP", short, long, cli.ExactArgs(1, "GROUP"), func(ctx context.Context, p *Client, args []string) error {
		id, err := p.group(ctx, args[0])
		if err != nil {
			return err
		}
		return run(ctx, p, id, args[0])
	})
}

func groupListCommand(a *cli.App) *cobra.Command {
	var f paged
	var service string
	c := ask(a, "list [TEXT]", "List groups", "", cli.RangeArgs(0, 1, "at most TEXT"), func(ctx context.Context, p *Client, args []string) error {
		sub := ""
		if service != "" {
			var err error
			if sub, err = p.subscription(ctx, service); err != nil {
				return err
			}
		}
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r, err := p.Groups.ListGroups(ctx, &portalv1.ListGroupsRequest{Paging: page, Search: strings.Join(args, ""), SubscriptionId: sub})
			var out []row
			for _, g := range r.GetGroups() {
				out = append(out, row{g, []string{g.GetName(), fmt.Sprint(g.GetMembers()), g.GetSubscriptionId(), g.GetDescription(), g.GetId()}})
			}
			return out, r.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, []string{"name", "members", "subscription", "description", "id"}, all)
	})
	f.declare(c)
	c.Flags().StringVar(&service, "service", "", "only groups of a subscription")
	cli.Complete(c, "service", serviceWords()...)
	return c
}

func groupShowCommand(a *cli.App) *cobra.Command {
	return onGroup(a, "show", "Show a group and its direct members", "", func(ctx context.Context, p *Client, id, _ string) error {
		r, err := p.Groups.GetGroup(ctx, &portalv1.GetGroupRequest{Id: id})
		if err != nil {
			return err
		}
		var names []string
		for _, m := range r.GetMembers() {
			names = append(names, memberWords(m))
		}
		g := r.GetGroup()
		return facts(p.App, r, []string{"id", "name", "description", "subscription", "members"},
			g.GetId(), g.GetName(), g.GetDescription(), g.GetSubscriptionId(), strings.Join(names, ", "))
	})
}

func groupCreateCommand(a *cli.App) *cobra.Command {
	var description, service string
	c := ask(a, "create NAME [MEMBER...]", "Create a group", "", cli.MinArgs(1, "NAME [MEMBER...]"), func(ctx context.Context, p *Client, args []string) error {
		r := &portalv1.CreateGroupRequest{Name: args[0], Description: description}
		var err error
		if service != "" {
			if r.SubscriptionId, err = p.subscription(ctx, service); err != nil {
				return err
			}
		}
		if r.Members, err = p.members(ctx, r.SubscriptionId, args[1:]); err != nil {
			return err
		}
		made, err := p.Groups.CreateGroup(ctx, r)
		if err != nil {
			return err
		}
		return facts(p.App, made.GetGroup(), []string{"group"}, made.GetGroup().GetId())
	})
	c.Flags().StringVar(&description, "description", "", "description of the group")
	c.Flags().StringVar(&service, "service", "", "make it a group of a subscription, whose owners manage it")
	cli.Complete(c, "service", serviceWords()...)
	return c
}

func groupEditCommand(a *cli.App) *cobra.Command {
	var name, description string
	c := onGroup(a, "edit", "Change the name or the description of a group", "", nil)
	c.RunE = func(c *cobra.Command, args []string) error {
		r := &portalv1.UpdateGroupRequest{}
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
			if r.Id, err = p.group(c.Context(), args[0]); err != nil {
				return err
			}
			w, err := p.Groups.UpdateGroup(c.Context(), r)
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

func groupDeleteCommand(a *cli.App) *cobra.Command {
	return onGroup(a, "delete", "Delete a group that has no members", "", func(ctx context.Context, p *Client, id, word string) error {
		w, err := p.Groups.DeleteGroup(ctx, &portalv1.DeleteGroupRequest{Id: id})
		if err != nil {
			return err
		}
		return did(p.App, w, "deleted %s", word)
	})
}

func groupChangeCommand(a *cli.App, use, short string) *cobra.Command {
	var dry bool
	var restore restoreChoice
	var successors []string
	c := ask(a, use+" GROUP MEMBER...", short, `The changes are atomic. A cycle of groups is refused, and the error shows it.
Users who leave the group, and were in a subscription only through it, lose their roles
there; workspaces that only they own go to you, if you own the subscription, or to a
successor. A removal lists the access that remains. Removing an indirect member is an error.`, cli.MinArgs(2, "GROUP MEMBER..."),
		func(ctx context.Context, p *Client, args []string) error {
			id, err := p.group(ctx, args[0])
			if err != nil {
				return err
			}
			g, err := p.Groups.GetGroup(ctx, &portalv1.GetGroupRequest{Id: id})
			if err != nil {
				return err
			}
			all, err := p.members(ctx, g.GetGroup().GetSubscriptionId(), args[1:])
			if err != nil {
				return err
			}
			r := &portalv1.ChangeMembersRequest{Id: id, Add: all, RestoreRoles: restore.value}
			if use == "remove" {
				r.Add = nil
				r.Remove = all
			}
			if r.Successors, err = p.heirs(ctx, g.GetGroup().GetSubscriptionId(), successors); err != nil {
				return err
			}
			if dry {
				would, err := p.Groups.PreviewMembers(ctx, r)
				if err != nil {
					return err
				}
				return effects(p.App, would, would.GetEffects(), would.GetAllowed())
			}
			if use == "add" {
				r.RestoreRoles, err = restore.decide(ctx, p.App, func() (previewed, error) {
					return p.Groups.PreviewMembers(ctx, r)
				})
				if err != nil {
					return err
				}
			}
			w, err := p.Groups.ChangeMembers(ctx, r)
			if err != nil {
				return err
			}
			if hasEffect(w, "unchanged") && w.GetAudit() == 0 {
				return did(p.App, w, "%s is unchanged", args[0])
			}
			return did(p.App, w, "%s: %s %s", args[0], use, strings.Join(args[1:], ", "))
		})
	declareDeparture(c, &dry, &successors)
	if use == "add" {
		restore.declare(c)
	}
	return c
}

// declareDeparture declares the flags of a command by which people may drop out of
// subscriptions.
func declareDeparture(c *cobra.Command, dry *bool, successors *[]string) {
	c.Flags().BoolVar(dry, "dry-run", false, "show the effects without applying them")
	c.Flags().StringSliceVar(successors, "successor", nil, "new owner of workspaces that would be left without one: an owner of the subscription; one for each subscription, if there are several")
}

func groupMembersCommand(a *cli.App) *cobra.Command {
	var f paged
	c := onGroup(a, "members", "List a group's direct and indirect members", "", func(ctx context.Context, p *Client, id, _ string) error {
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r, err := p.Groups.ListEffectiveMembers(ctx, &portalv1.ListEffectiveMembersRequest{Id: id, Paging: page})
			var out []row
			for _, m := range r.GetMembers() {
				out = append(out, row{m, []string{personWords(m.GetPerson()), sentences(m.GetWhy())}})
			}
			return out, r.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, []string{"who", "why"}, all)
	})
	f.declare(c)
	return c
}

// sentences joins the steps of a reason.
func sentences(steps []*portalv1.Step) string {
	all := make([]string, len(steps))
	for i, s := range steps {
		all[i] = s.GetSentence()
		if s.GetWriteTime() != nil {
			all[i] += " (by " + s.GetWrittenBy() + ", " + when(s.GetWriteTime()) + ")"
		} else if s.GetWrittenBy() != "" { // restored from a backup, or older than the history
			all[i] += " (" + s.GetWrittenBy() + ")"
		}
	}
	return strings.Join(all, "; ")
}

func groupUsesCommand(a *cli.App) *cobra.Command {
	return onGroup(a, "uses", "List the roles that a group grants", "", func(ctx context.Context, p *Client, id, _ string) error {
		r, err := p.Groups.ListUses(ctx, &portalv1.ListUsesRequest{Id: id})
		if err != nil {
			return err
		}
		var all []row
		for _, u := range r.GetUses() {
			all = append(all, row{u, []string{u.GetResourceName(), serviceWord(u.GetService()), u.GetRole()}})
		}
		return printRows(p.App, []string{"on", "service", "role"}, all)
	})
}
