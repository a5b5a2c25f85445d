package portalcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func subscriptionRetainedCommand(a *cli.App) *cobra.Command {
	var f paged
	var search string
	c := ask(a, "retained SERVICE", "List the roles retained after a move", `A user whom SCIM or an import moves out of a subscription loses access at once, but gets
their workspace roles back if SCIM or an import returns them within seven days, or if you
include them with --restore-roles. To clear the roles sooner, run "pemba subscription remove".`, cli.ExactArgs(1, "SERVICE"), func(ctx context.Context, p *Client, args []string) error {
		id, err := p.subscription(ctx, args[0])
		if err != nil {
			return err
		}
		all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
			r, err := p.Subscriptions.ListRetainedRoles(ctx, &portalv1.ListRetainedRolesRequest{Id: id, Paging: page, Search: search})
			var out []row
			for _, u := range r.GetUsers() {
				out = append(out, row{u, []string{memberWords(u.GetMember()), when(u.GetExpiresAt()), retainedRoles(u)}})
			}
			return out, r.GetPage(), err
		})
		if err != nil {
			return err
		}
		return printRows(p.App, []string{"who", "until", "roles"}, all)
	})
	f.declare(c)
	c.Flags().StringVar(&search, "search", "", "only those whose name, address or job title contains all of these words")
	return c
}

func retainedRoles(u *portalv1.RetainedUser) string {
	var roles []string
	for _, r := range u.GetRoles() {
		roles = append(roles, r.GetRole()+" of "+r.GetWorkspaceName())
	}
	if more := int(u.GetRoleCount()) - len(roles); more > 0 {
		roles = append(roles, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(roles, ", ")
}

// declareRestore declares the flag of a command that may bring users back into a subscription.
func declareRestore(c *cobra.Command, restore *bool) {
	c.Flags().BoolVar(restore, restoreFlag, false, "restore the retained roles of users who return to a subscription, instead of deleting them")
}

// restoreHint says how to keep the retained roles that a preview would delete; "" if there are none.
func restoreHint(all []*portalv1.Effect) string {
	for _, e := range all {
		if e.GetRestorable() && e.GetKind() == "role_lost" {
			return "to keep the retained roles, pass --restore-roles"
		}
	}
	return ""
}
