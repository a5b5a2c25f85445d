package portalcmd

import (
	"bufio"
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func factorCommands(a *cli.App) *cobra.Command {
	return cli.Group("factor", "Manage your second factor: one-time codes, passkeys and recovery codes", "",
		factorListCommand(a), factorAddCommand(a), factorRemoveCommand(a), factorRecoveryCommand(a))
}

func factorListCommand(a *cli.App) *cobra.Command {
	return ask(a, "list", "List your factors", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.factors.ListMyFactors(ctx, &portalv1.ListMyFactorsRequest{})
		if err != nil {
			return err
		}
		switch {
		case r.GetUnavailable() != "":
			p.Note("%s", r.GetUnavailable())
		case r.GetRequired():
			p.Note("your company requires a second factor")
		}
		var all []row
		for _, f := range r.GetFactors() {
			all = append(all, row{f, []string{f.GetId(), f.GetKind(), f.GetName(), when(f.GetCreatedAt())}})
		}
		p.Note("%d recovery codes are left", r.GetRecoveryCodes())
		return printRows(p.App, []string{"id", "kind", "name", "created"}, all)
	})
}

// signedIn describes the sign-in of asPerson.
type signedIn struct {
	in       *bufio.Reader // the rest of stdin
	password string
	enrolled bool // the sign-in set up the user's first factor
}

// asPerson asks for the password and runs f in a new session, because a machine token cannot
// change factors, create tokens or see reset links.
func asPerson(ctx context.Context, a *cli.App, fromStdin bool, f func(ctx context.Context, p *Client, s signedIn) error) error {
	return withPortal(ctx, a, func(p *Client) error {
		me, err := p.Session.GetMe(ctx, &portalv1.GetMeRequest{})
		if err != nil {
			return err
		}
		in := a.Answers()
		password, err := password(a, in, "Password: ", fromStdin)
		if err != nil {
			return err
		}
		t, err := a.Target()
		if err != nil {
			return err
		}
		t.Token = ""
		return withAccess(ctx, a, t.Access, func(p *Client) error {
			r, err := p.Session.SignIn(ctx, &portalv1.SignInRequest{Email: me.GetPerson().GetEmail(), Password: password})
			enrolled := r.GetSecondFactor().GetEnrol()
			if err == nil && r.GetSecondFactor() != nil {
				r, err = p.completeSignIn(ctx, in, r.GetSecondFactor())
			}
			if err != nil {
				return err
			}
			ctx := WithToken(ctx, r.GetToken())
			if err := f(ctx, p, signedIn{in, password, enrolled}); err != nil {
				return err
			}
			_, err = p.Session.SignOut(ctx, &portalv1.SignOutRequest{})
			return err
		})
	})
}

// completeSignIn asks for the code of a second factor, which is set up first where the
// company demands one and there is none.
func (p *Client) completeSignIn(ctx context.Context, in *bufio.Reader, second *portalv1.SecondFactor) (*portalv1.SignInResponse, error) {
	r := &portalv1.CompleteSignInRequest{Ticket: second.GetTicket()}
	if second.GetEnrol() {
		p.Note("your company requires a second factor: set up one-time codes now")
		if err := p.addCodes(ctx, in, &portalv1.BeginMyFactorRequest{Ticket: second.GetTicket()}); err != nil {
			return nil, err
		}
		return p.factors.CompleteSignIn(ctx, r)
	}
	question := "Code: "
	if !second.GetCodes() {
		question = "Recovery code (passkeys work only in the browser): "
	}
	var err error
	if r.Code, err = prompt(p.App, in, question); err != nil {
		return nil, err
	}
	return p.factors.CompleteSignIn(ctx, r)
}

// addCodes sets up one-time codes, and prints the recovery codes if it is the first factor.
func (p *Client) addCodes(ctx context.Context, in *bufio.Reader, r *portalv1.BeginMyFactorRequest) error {
	r.Kind = "code"
	begun, err := p.factors.BeginMyFactor(ctx, r)
	if err != nil {
		return err
	}
	p.Note("enter this secret in an authenticator app, or open the URL with it:\n  %s\n  %s", begun.GetSecret(), begun.GetUrl())
	code, err := prompt(p.App, in, "Code from the app: ")
	if err != nil {
		return err
	}
	made, err := p.factors.AddMyFactor(ctx, &portalv1.AddMyFactorRequest{Ticket: r.GetTicket(), Code: code})
	if err != nil {
		return err
	}
	if codes := made.GetRecoveryCodes(); len(codes) > 0 {
		p.Note("save these recovery codes; each allows one sign-in without the app:\n  %s", strings.Join(codes, "\n  "))
	}
	return nil
}

func factorAddCommand(a *cli.App) *cobra.Command {
	var fromStdin bool
	c := &cobra.Command{
		Use: "add", Short: "Set up one-time codes", Args: cli.ExactArgs(0, ""), ValidArgsFunction: cobra.NoFileCompletions,
		Long: `Sets up one-time codes from an authenticator app, which replace those set up before.
Passkeys are set up in the browser, on your account page.`,
		RunE: func(c *cobra.Command, _ []string) error {
			return asPerson(c.Context(), a, fromStdin, func(ctx context.Context, p *Client, s signedIn) error {
				if s.enrolled {
					return nil
				}
				return p.addCodes(ctx, s.in, &portalv1.BeginMyFactorRequest{Password: s.password})
			})
		},
	}
	c.Flags().BoolVar(&fromStdin, "password-stdin", false, "read the password, and then the code, from stdin")
	return c
}

func factorRemoveCommand(a *cli.App) *cobra.Command {
	var fromStdin bool
	c := &cobra.Command{
		Use: "remove ID", Short: "Remove a factor", Args: cli.ExactArgs(1, "ID"), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			return asPerson(c.Context(), a, fromStdin, func(ctx context.Context, p *Client, s signedIn) error {
				w, err := p.factors.RemoveMyFactor(ctx, &portalv1.RemoveMyFactorRequest{Id: args[0], Password: s.password})
				if err != nil {
					return err
				}
				return did(p.App, w, "removed %s", args[0])
			})
		},
	}
	c.Flags().BoolVar(&fromStdin, "password-stdin", false, "read the password, and then the code, from stdin")
	return c
}

func factorRecoveryCommand(a *cli.App) *cobra.Command {
	var fromStdin bool
	c := &cobra.Command{
		Use: "recovery", Short: "Create new recovery codes; the old ones stop working", Args: cli.ExactArgs(0, ""), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, _ []string) error {
			return asPerson(c.Context(), a, fromStdin, func(ctx context.Context, p *Client, s signedIn) error {
				r, err := p.factors.RenewMyRecoveryCodes(ctx, &portalv1.RenewMyRecoveryCodesRequest{Password: s.password})
				if err != nil {
					return err
				}
				var all []row
				for i, code := range r.GetRecoveryCodes() {
					all = append(all, row{r, []string{strconv.Itoa(i + 1), code}})
				}
				return printRows(p.App, []string{"", "code"}, all)
			})
		},
	}
	c.Flags().BoolVar(&fromStdin, "password-stdin", false, "read the password, and then the code, from stdin")
	return c
}

func userUnlinkCommand(a *cli.App) *cobra.Command {
	return onUser(a, "unlink", "Unlink a user from their external account", `Use this if the account was recreated at the identity provider. All sessions of the user
end, and their next sign-in links the account that has their email address.`, func(ctx context.Context, p *Client, id, word string) error {
		w, err := p.People.UnlinkUser(ctx, &portalv1.UnlinkUserRequest{Id: id})
		if err != nil {
			return err
		}
		if hasEffect(w, "unchanged") {
			return did(p.App, w, "%s is unchanged", word)
		}
		return did(p.App, w, "unlinked the external account of %s", word)
	})
}

func userFactorsCommand(a *cli.App) *cobra.Command {
	return onUser(a, "reset-factor", "Remove the second factor of a user who has lost it", "All sessions of the user end.", func(ctx context.Context, p *Client, id, word string) error {
		w, err := p.People.ResetUserFactors(ctx, &portalv1.ResetUserFactorsRequest{Id: id})
		if err != nil {
			return err
		}
		return did(p.App, w, "%s no longer has a second factor", word)
	})
}
