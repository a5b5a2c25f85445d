package portalcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func LoginCommand(a *cli.App) *cobra.Command {
	var f loginFlags
	c := &cobra.Command{
		Use:   "login [ENDPOINT]",
		Short: "Sign in to the Customer Portal",
		Long: `Signs in with email and password and keeps a token for this machine in the current context,
or in a new one that is named after the server. The token acts as you, until it expires or
is revoked. With --link it first sets the password, using the one-time link of an
invitation. With --forgot it mails a link for setting a new password if a user has the
address; the response does not reveal whether the user exists. Without a mail server, ask an
administrator for the link.`,
		Example: "  pemba login portal.example.com:50051 --email ada@acme.example\n" +
			"  pemba login portal.example.com:50051 --link https://portal.example.com/console/invite/pemba_link_…",
		Args: cli.RangeArgs(0, 1, "at most ENDPOINT"),
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				a.Endpoint = args[0]
				if err := a.Root.PersistentFlags().Set("endpoint", args[0]); err != nil {
					return err
				}
			}
			return login(c.Context(), a, &f)
		},
	}
	c.Flags().StringVar(&f.email, "email", "", "email address to sign in with (default: prompt)")
	c.Flags().StringVar(&f.link, "link", "", "one-time link for setting the password, or the token at its end")
	c.Flags().BoolVar(&f.fromStdin, "password-stdin", false, "read the password from stdin, and after it the code of a second factor")
	c.Flags().BoolVar(&f.forgot, "forgot", false, "send a link for setting a new password, and do not sign in")
	c.Flags().Uint32Var(&f.days, "days", 90, "token lifetime in days, at most 365")
	c.Flags().BoolVar(&f.revoke, "revoke-tokens", false, "with --link: revoke all your machine tokens")
	c.MarkFlagsMutuallyExclusive("email", "link")
	c.MarkFlagsMutuallyExclusive("forgot", "link")
	return c
}

type loginFlags struct {
	email, link string
	fromStdin   bool
	forgot      bool
	revoke      bool
	days        uint32
}

// signIn begins a session, and returns its token and whose it is.
func (f *loginFlags) signIn(ctx context.Context, p *Client, in *bufio.Reader, password string) (token, email string, err error) {
	r, email, err := f.prove(ctx, p, password)
	if err == nil && r.GetSecondFactor() != nil {
		r, err = p.completeSignIn(ctx, in, r.GetSecondFactor())
	}
	return r.GetToken(), email, err
}

// prove signs in with the password, or sets it by a link.
func (f *loginFlags) prove(ctx context.Context, p *Client, password string) (*portalv1.SignInResponse, string, error) {
	if f.link == "" {
		r, err := p.Session.SignIn(ctx, &portalv1.SignInRequest{Email: f.email, Password: password})
		return r, f.email, err
	}
	link := f.link[strings.LastIndexByte(f.link, '/')+1:]
	who, err := p.Session.InspectLink(ctx, &portalv1.InspectLinkRequest{Token: link})
	if err != nil {
		return nil, "", err
	}
	r, err := p.Session.RedeemLink(ctx, &portalv1.RedeemLinkRequest{Token: link, Password: password, RevokeTokens: f.revoke})
	return r, who.GetEmail(), err
}

func login(ctx context.Context, a *cli.App, f *loginFlags) error {
	t, err := a.Target()
	if err != nil {
		return err
	}
	if t.Dir != "" {
		return cli.Usagef("login requires a server, not a directory: specify its address")
	}
	if f.revoke && f.link == "" {
		return cli.Usagef("--revoke-tokens requires --link; pemba me password revokes them during a password change")
	}
	in := a.Answers()
	if f.email == "" && f.link == "" {
		if f.email, err = prompt(a, in, "E-mail: "); err != nil {
			return err
		}
	}
	t.Token = ""
	if f.forgot {
		return withAccess(ctx, a, t.Access, func(p *Client) error {
			if _, err := p.Session.RequestLink(ctx, &portalv1.RequestLinkRequest{Email: f.email}); err != nil {
				return err
			}
			p.Note("if %s is the address of a user who can reset a password, a link is on its way; if none arrives, ask an administrator", f.email)
			return nil
		})
	}
	password, err := password(a, in, "Password: ", f.fromStdin)
	if err != nil {
		return err
	}
	host, err := os.Hostname()
	if err != nil {
		host = "an unknown machine"
	}
	err = withAccess(ctx, a, t.Access, func(p *Client) error {
		session, who, err := f.signIn(ctx, p, in, password)
		if err != nil {
			return err
		}
		f.email = who
		ctx := WithToken(ctx, session)
		made, err := p.Session.CreateMyToken(ctx, &portalv1.CreateMyTokenRequest{Name: "pemba on " + host, Days: f.days})
		if err != nil {
			return err
		}
		t.Token = made.GetToken()
		_, err = p.Session.SignOut(ctx, &portalv1.SignOutRequest{})
		return err
	})
	if err != nil {
		return err
	}
	return a.ChangeContexts(func(c *cli.Contexts) error {
		name, present, err := c.Find(a.Context)
		if err != nil || present.Endpoint != t.Endpoint {
			name = strings.NewReplacer(":", "_", "[", "", "]", "").Replace(t.Endpoints()[0])
		}
		c.Contexts[name] = t.Access
		c.Current = name
		a.Note("signed in to %s as %s; the token is saved in the context %s", t.Endpoint, f.email, name)
		return nil
	})
}

// withAccess runs f with a client of a server.
func withAccess(ctx context.Context, a *cli.App, at cli.Access, f func(*Client) error) error {
	conn, err := cli.Dial(at)
	if err != nil {
		return err
	}
	return errors.Join(f(NewClient(a, conn)), conn.Close())
}

// prompt asks for a line.
func prompt(a *cli.App, in *bufio.Reader, text string) (string, error) {
	_, _ = fmt.Fprint(a.Stderr, text)
	answer, err := in.ReadString('\n')
	answer = strings.TrimRight(answer, "\r\n")
	if answer == "" {
		if err == nil || errors.Is(err, io.EOF) {
			err = cli.Usagef("nothing was entered")
		}
		return "", err
	}
	return answer, nil
}

// password asks for a password without showing it, or reads a line of stdin.
func password(a *cli.App, in *bufio.Reader, text string, fromStdin bool) (string, error) {
	f, ok := a.Stdin.(*os.File)
	if fromStdin || !ok || !term.IsTerminal(int(f.Fd())) {
		if !fromStdin {
			return "", cli.Usagef("stdin is not a terminal: pass --password-stdin to read the password from it")
		}
		return prompt(a, in, "")
	}
	_, _ = fmt.Fprint(a.Stderr, text)
	entered, err := term.ReadPassword(int(f.Fd()))
	_, _ = fmt.Fprintln(a.Stderr)
	if err == nil && len(entered) == 0 {
		err = cli.Usagef("no password was entered")
	}
	return string(entered), err
}

func LogoutCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "logout",
		Short: "Sign out and delete the saved token",
		Args:  cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			err := withPortal(c.Context(), a, func(p *Client) error {
				_, err := p.Session.SignOut(c.Context(), &portalv1.SignOutRequest{})
				return err
			})
			return errors.Join(err, a.ChangeContexts(func(all *cli.Contexts) error {
				name, present, err := all.Find(a.Context)
				if err != nil {
					return err
				}
				present.Token = ""
				all.Contexts[name] = present
				a.Note("the token of the context %s was deleted", name)
				return nil
			}))
		},
	}
}

func WhoamiCommand(a *cli.App) *cobra.Command {
	return ask(a, "whoami", "Show who is signed in", "Shows who the token belongs to, and what they may do in the company and its services.", cli.ExactArgs(0, ""),
		func(ctx context.Context, p *Client, _ []string) error {
			me, err := p.Session.GetMe(ctx, &portalv1.GetMeRequest{})
			if err != nil {
				return err
			}
			who := personWords(me.GetPerson())
			services := []string{}
			if me.GetOperator() != "" {
				who = "the operator " + me.GetOperator()
			}
			for _, s := range me.GetServices() {
				services = append(services, serviceWord(s.GetService()))
			}
			return facts(p.App, me, []string{"who", "company", "permissions", "services", "expires"},
				who, me.GetCompanyName(), strings.Join(me.GetCompanyPermissions(), " "), strings.Join(services, " "), when(me.GetExpiresAt()))
		})
}

func isMachineToken(token string) bool { return strings.HasPrefix(token, "pemba_machine_") }

func tokenCreateCommand(a *cli.App) *cobra.Command {
	var days uint32
	var fromStdin bool
	c := &cobra.Command{
		Use: "create NAME", Short: "Create a token for a script", Args: cli.ExactArgs(1, "NAME"), ValidArgsFunction: cobra.NoFileCompletions,
		Long: `Creates a token that acts as you, and prints it once. Asks for your password, because the
token that pemba login saves cannot create others. If you have no password, use your
account page in the console.`,
		RunE: func(c *cobra.Command, args []string) error {
			t, err := a.Target()
			if err != nil {
				return err
			}
			if !isMachineToken(t.Token) {
				return withPortal(c.Context(), a, func(p *Client) error { return p.createToken(c.Context(), args[0], days) })
			}
			return asPerson(c.Context(), a, fromStdin, func(ctx context.Context, p *Client, _ signedIn) error {
				return p.createToken(ctx, args[0], days)
			})
		},
	}
	c.Flags().Uint32Var(&days, "days", 90, "token lifetime in days, at most 365")
	c.Flags().BoolVar(&fromStdin, "password-stdin", false, "read the password, and then the code, from stdin")
	return c
}

func (p *Client) createToken(ctx context.Context, name string, days uint32) error {
	made, err := p.Session.CreateMyToken(ctx, &portalv1.CreateMyTokenRequest{Name: name, Days: days})
	if err != nil {
		return err
	}
	p.Note("the token acts as you until %s; it is not shown again", when(made.GetExpiresAt()))
	value, err := messageJSON(made)
	if err != nil {
		return err
	}
	return p.One([]string{"id", "token", "expires"}, cli.Item{Text: made.GetToken(), Cells: []string{made.GetId(), made.GetToken(), when(made.GetExpiresAt())}, Value: value})
}

func TokenCommands(a *cli.App) *cobra.Command {
	list := ask(a, "list", "List your tokens", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.Session.ListMyTokens(ctx, &portalv1.ListMyTokensRequest{})
		if err != nil {
			return err
		}
		var all []row
		for _, t := range r.GetTokens() {
			all = append(all, row{t, []string{t.GetId(), t.GetName(), when(t.GetCreatedAt()), when(t.GetExpiresAt()), when(t.GetSeenAt())}})
		}
		return printRows(p.App, []string{"id", "name", "created", "expires", "seen"}, all)
	})
	revoke := ask(a, "revoke ID", "Revoke a token", "", cli.ExactArgs(1, "ID"), func(ctx context.Context, p *Client, args []string) error {
		w, err := p.Session.RevokeMyToken(ctx, &portalv1.RevokeMyTokenRequest{Id: args[0]})
		if err != nil {
			return err
		}
		return did(p.App, w, "revoked the token %s", args[0])
	})
	return cli.Group("token", "Manage personal machine tokens", "", tokenCreateCommand(a), list, revoke)
}
