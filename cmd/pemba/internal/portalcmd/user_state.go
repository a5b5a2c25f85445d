package portalcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func userActivateCommand(a *cli.App) *cobra.Command {
	return onUser(a, "activate", "Activate a user", `All roles and sign-in methods of the user apply again. Use it only for the same person: it also
lets SCIM and imports change the user's externalId and given name, even if they have activated
the user already.`, func(ctx context.Context, p *Client, id, word string) error {
		w, err := p.People.ActivateUser(ctx, &portalv1.ActivateUserRequest{Id: id})
		if err != nil {
			return err
		}
		return did(p.App, w, "%s is active", word)
	})
}

func userDeactivateCommand(a *cli.App) *cobra.Command {
	var dry, withoutOwner bool
	var successor string
	c := onUser(a, "deactivate", "Deactivate a user", `The user keeps all roles, but they stop granting access immediately. If the user
is the only active administrator, or the only active owner of a subscription or workspace, a
successor takes over that role. Transferred ownership does not return with a reactivation.
With --without-owner, workspaces may stay without an active owner instead.`, func(ctx context.Context, p *Client, id, word string) error {
		heir := ""
		if successor != "" {
			var err error
			if heir, err = p.user(ctx, successor); err != nil {
				return err
			}
		}
		if dry {
			r, err := p.People.PreviewDeactivation(ctx, &portalv1.PreviewDeactivationRequest{Id: id, Successor: heir, WithoutOwner: withoutOwner})
			if err != nil {
				return err
			}
			return effects(p.App, r, r.GetEffects(), r.GetAllowed())
		}
		w, err := p.People.DeactivateUser(ctx, &portalv1.DeactivateUserRequest{Id: id, Successor: heir, WithoutOwner: withoutOwner})
		if err != nil {
			return err
		}
		return did(p.App, w, "%s is deactivated", word)
	})
	c.Flags().BoolVar(&dry, "dry-run", false, "show the effects without applying them")
	c.Flags().StringVar(&successor, "successor", "", "user who takes over the roles that no other active user has")
	c.Flags().BoolVar(&withoutOwner, "without-owner", false, "let workspaces without a successor stay without an active owner")
	return c
}

func userEraseCommand(a *cli.App) *cobra.Command {
	var yes bool
	c := ask(a, "erase USER", "Erase a deactivated user permanently", `Deletes the user with credentials, roles and memberships, and removes their current and earlier
names and addresses from the company's records and audit log. Existing backups keep them. If
the command is interrupted, run it again; otherwise the server finishes the erasure itself.`, cli.ExactArgs(1, "USER"),
		func(ctx context.Context, p *Client, args []string) error {
			if !yes {
				return cli.Usagef("erasing %s cannot be undone: confirm with --yes", args[0])
			}
			id, err := p.userPreferring(ctx, args[0], func(u *portalv1.User) bool { return u.GetState() == portalv1.UserState_USER_STATE_DEACTIVATED })
			if err != nil {
				return err
			}
			w, err := p.People.EraseUser(ctx, &portalv1.EraseUserRequest{Id: id})
			if err != nil {
				return err
			}
			return did(p.App, w, "%s is erased", args[0])
		})
	c.Flags().BoolVar(&yes, "yes", false, "confirm the erasure")
	return c
}

func userInviteCommand(a *cli.App) *cobra.Command {
	return onUser(a, "invite", "Send a new activation link", "The previous link stops working.", func(ctx context.Context, p *Client, id, word string) error {
		w, err := p.People.ResendInvitation(ctx, &portalv1.ResendInvitationRequest{Id: id})
		if err != nil {
			return err
		}
		return did(p.App, w, "invited %s", word)
	})
}

func userResetPasswordCommand(a *cli.App) *cobra.Command {
	var fromStdin bool
	c := onUser(a, "reset-password", "Give a user a link that sets a new password", `The link is mailed to the user, or printed if there is no mail server. It replaces any earlier
link, and the old password works until the new one is set. The user still needs their second
factor. With single sign-on, only administrators who have a second factor can get a link.

Before it prints a link, the command asks for your password, because a machine token is not
shown one. If you have no password, use the console.`, func(ctx context.Context, p *Client, id, word string) error {
		needed, err := p.resetNeedsPassword(ctx)
		if err != nil {
			return err
		}
		if !needed {
			return p.resetPassword(ctx, id, word)
		}
		return asPerson(ctx, a, fromStdin, func(ctx context.Context, p *Client, _ signedIn) error {
			return p.resetPassword(ctx, id, word)
		})
	})
	c.Flags().BoolVar(&fromStdin, "password-stdin", false, "read your password, and then the code, from stdin")
	return c
}

// resetNeedsPassword reports whether a reset link would be shown to a machine token.
func (p *Client) resetNeedsPassword(ctx context.Context) (bool, error) {
	t, err := p.App.Target()
	if err != nil || !isMachineToken(t.Token) {
		return false, err
	}
	mail, err := p.mail.GetMail(ctx, &portalv1.GetMailRequest{})
	return !mail.GetConfigured(), err
}

func (p *Client) resetPassword(ctx context.Context, id, word string) error {
	w, err := p.People.ResetUserPassword(ctx, &portalv1.ResetUserPasswordRequest{Id: id})
	if err != nil {
		return err
	}
	if w.GetLink() == "" {
		return did(p.App, w, "a reset link is being mailed to %s", word)
	}
	return did(p.App, w, "created a reset link for %s", word)
}

func userSessionsCommand(a *cli.App) *cobra.Command {
	var end string
	c := onUser(a, "sessions", "List or end the sessions of a user", `The user's machine tokens are listed too, and "--end all" revokes them with the sessions.`, func(ctx context.Context, p *Client, id, word string) error {
		if end != "" {
			session := end
			if end == "all" {
				session = ""
			}
			w, err := p.People.EndUserSessions(ctx, &portalv1.EndUserSessionsRequest{Id: id, SessionId: session})
			if err != nil {
				return err
			}
			return did(p.App, w, "ended: sessions of %s", word)
		}
		r, err := p.People.ListUserSessions(ctx, &portalv1.ListUserSessionsRequest{Id: id})
		if err != nil {
			return err
		}
		return p.sessions(r)
	})
	c.Flags().StringVar(&end, "end", "", "end the session, or revoke the machine token, with this id; all: every session and token")
	return c
}
