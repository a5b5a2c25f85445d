package portalcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func scimCommands(a *cli.App) *cobra.Command {
	return cli.Group("scim", "Manage SCIM provisioning tokens", "",
		scimListCommand(a), scimCreateCommand(a), scimRevokeCommand(a))
}

func scimListCommand(a *cli.App) *cobra.Command {
	return ask(a, "list", "List the tokens", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.scim.ListScimTokens(ctx, &portalv1.ListScimTokensRequest{})
		if err != nil {
			return err
		}
		p.Note("SCIM base URL: %s", r.GetUrl())
		var all []row
		for _, t := range r.GetTokens() {
			all = append(all, row{t, []string{t.GetName(), personWords(t.GetSuccessor()), yesNo(!t.GetNoInvitations()), when(t.GetCreatedAt()), when(t.GetSeenAt()), t.GetId()}})
		}
		return printRows(p.App, []string{"name", "successor", "invites", "created", "seen", "id"}, all)
	})
}

func scimCreateCommand(a *cli.App) *cobra.Command {
	var successor string
	var r portalv1.CreateScimTokenRequest
	c := ask(a, "create NAME", "Create a SCIM token", `Creates a token, and prints it once, with the address to enter in the directory. Users whom
the directory removes are signed out everywhere at once. Workspaces that only they own go to
an owner of the subscription; a subscription that only they own goes to --successor.
The token is revoked when you are deactivated or no longer an administrator.`, cli.ExactArgs(1, "NAME"),
		func(ctx context.Context, p *Client, args []string) error {
			r.Name = args[0]
			var err error
			if successor != "" {
				if r.Successor, err = p.user(ctx, successor); err != nil {
					return err
				}
			}
			made, err := p.scim.CreateScimToken(ctx, &r)
			if err != nil {
				return err
			}
			return facts(p.App, made, []string{"url", "token", "id"}, made.GetUrl(), made.GetSecret(), made.GetToken().GetId())
		})
	c.Flags().StringVar(&successor, "successor", "", "email address of the administrator who takes over from deprovisioned users (default: you)")
	c.Flags().BoolVar(&r.NoInvitations, "no-invitations", false, "send no mail to users whom the directory creates")
	c.Flags().BoolVar(&r.NewDirectory, "new-directory", false, "for seven days, let the token replace the externalId of deactivated users whose given name stays the same")
	return c
}

func scimRevokeCommand(a *cli.App) *cobra.Command {
	return ask(a, "revoke ID", "Revoke a token; the users and groups it created stay", "", cli.ExactArgs(1, "ID"), func(ctx context.Context, p *Client, args []string) error {
		w, err := p.scim.RevokeScimToken(ctx, &portalv1.RevokeScimTokenRequest{Id: args[0]})
		if err != nil {
			return err
		}
		return did(p.App, w, "revoked %s", args[0])
	})
}
