package portalcmd

import (
	"bufio"
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func MeCommands(a *cli.App) *cobra.Command {
	return cli.Group("me", "Manage your name, password, second factor and sessions", "", meEditCommand(a), mePasswordCommand(a), factorCommands(a), meSessionsCommand(a))
}

func meEditCommand(a *cli.App) *cobra.Command {
	var given, surname string
	c := ask(a, "edit", "Change your name", "", cli.ExactArgs(0, ""), nil)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if !c.Flags().Changed("given-name") && !c.Flags().Changed("surname") {
			return cli.Usagef("nothing to change: pass --given-name or --surname")
		}
		return withPortal(c.Context(), a, func(p *Client) error {
			me, err := p.Session.GetMe(c.Context(), &portalv1.GetMeRequest{})
			if err != nil {
				return err
			}
			r := &portalv1.UpdateMeRequest{GivenName: me.GetPerson().GetGivenName(), Surname: me.GetPerson().GetSurname()}
			if c.Flags().Changed("given-name") {
				r.GivenName = given
			}
			if c.Flags().Changed("surname") {
				r.Surname = surname
			}
			w, err := p.Session.UpdateMe(c.Context(), r)
			if err != nil {
				return err
			}
			return did(p.App, w, "changed your name")
		})
	}
	c.Flags().StringVar(&given, "given-name", "", "given name")
	c.Flags().StringVar(&surname, "surname", "", "surname")
	return c
}

func mePasswordCommand(a *cli.App) *cobra.Command {
	var fromStdin, revoke bool
	c := ask(a, "password", "Change your password", `Asks for your current password and a new one. All your sessions end. Your machine tokens,
including the one of this machine, stay valid unless you pass --revoke-tokens. If you forgot
your password, ask for a link with "pemba login --forgot".`, cli.ExactArgs(0, ""),
		func(ctx context.Context, p *Client, _ []string) error {
			me, err := p.Session.GetMe(ctx, &portalv1.GetMeRequest{})
			if err != nil {
				return err
			}
			if me.GetPerson() == nil {
				return cli.Usagef("%s signs in with a key and has no password", me.GetOperator())
			}
			in := p.Answers()
			present, err := password(p.App, in, "Current password: ", fromStdin)
			if err != nil {
				return err
			}
			password, err := password(p.App, in, "New password: ", fromStdin)
			if err != nil {
				return err
			}
			return changePassword(ctx, a, in, me.GetPerson().GetEmail(), &portalv1.ChangePasswordRequest{Present: present, Password: password, RevokeTokens: revoke})
		})
	c.Flags().BoolVar(&revoke, "revoke-tokens", false, "revoke all your machine tokens, including the one of this machine")
	c.Flags().BoolVar(&fromStdin, "password-stdin", false, "read both passwords from stdin, one per line")
	return c
}

// changePassword changes a password in a session of its own: a token of a machine may
// not.
func changePassword(ctx context.Context, a *cli.App, in *bufio.Reader, email string, r *portalv1.ChangePasswordRequest) error {
	t, err := a.Target()
	if err != nil {
		return err
	}
	t.Token = ""
	return withAccess(ctx, a, t.Access, func(p *Client) error {
		session, err := p.Session.SignIn(ctx, &portalv1.SignInRequest{Email: email, Password: r.GetPresent()})
		if err == nil && session.GetSecondFactor() != nil {
			session, err = p.completeSignIn(ctx, in, session.GetSecondFactor())
		}
		if err != nil {
			return err
		}
		ctx := WithToken(ctx, session.GetToken())
		w, err := p.Session.ChangePassword(ctx, r)
		_, ending := p.Session.SignOut(ctx, &portalv1.SignOutRequest{})
		if err := errors.Join(err, ending); err != nil {
			return err
		}
		and := ""
		if r.GetRevokeTokens() {
			and = ", and revoked your tokens"
		}
		return did(p.App, w, "changed your password and ended your sessions%s", and)
	})
}

func meSessionsCommand(a *cli.App) *cobra.Command {
	var end string
	c := ask(a, "sessions", "List or end your sessions", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		if end != "" {
			id := end
			if end == "all" {
				id = ""
			}
			w, err := p.Session.EndMySession(ctx, &portalv1.EndMySessionRequest{Id: id})
			if err != nil {
				return err
			}
			return did(p.App, w, "ended: %s", end)
		}
		r, err := p.Session.ListMySessions(ctx, &portalv1.ListMySessionsRequest{})
		if err != nil {
			return err
		}
		return p.sessions(r)
	})
	c.Flags().StringVar(&end, "end", "", "end the session with this id, or all")
	return c
}

// sessions prints sessions, and tokens of machines.
func (p *Client) sessions(r *portalv1.ListSessionsResponse) error {
	var rows []row
	for _, t := range r.GetTokens() {
		rows = append(rows, row{t, []string{t.GetId(), when(t.GetCreatedAt()), when(t.GetSeenAt()), when(t.GetExpiresAt()), "", "token", t.GetName()}})
	}
	for _, s := range r.GetSessions() {
		rows = append(rows, row{s, []string{s.GetId(), when(s.GetBegunAt()), when(s.GetSeenAt()), when(s.GetExpiresAt()), s.GetAddress(), s.GetBy(), s.GetAgent()}})
	}
	return printRows(p.App, []string{"id", "begun", "seen", "expires", "from", "by", "agent"}, rows)
}
