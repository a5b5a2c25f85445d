package portalcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/cli"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func CompanyCommands(a *cli.App) *cobra.Command {
	return cli.Group("company", "Manage companies, as an operator", "These commands are for operators: callers whose key has the role admin, and users who are operators of the installation.",
		companyCreateCommand(a), companyListCommand(a), companyDomainCommand(a), companyRecoverCommand(a))
}

func companyRecoverCommand(a *cli.App) *cobra.Command {
	var r portalv1.RecoverAdministratorRequest
	c := ask(a, "recover COMPANY EMAIL", "Restore access for a locked-out administrator", `Makes the user an administrator and resets their password, second factors, sessions,
machine tokens and SCIM tokens. The link that sets a new password is mailed to the user, or
printed if there is no mail server. Verify who is asking before you run this.`, cli.ExactArgs(2, "COMPANY EMAIL"),
		func(ctx context.Context, p *Client, args []string) error {
			r.CompanyId = args[0]
			r.Email = args[1]
			done, err := p.Operators.RecoverAdministrator(ctx, &r)
			if err != nil {
				return err
			}
			if done.GetLink() == "" {
				p.Note("the link is being mailed to %s", r.Email)
			}
			return facts(p.App, done, []string{"administrator", "link"}, done.GetAdministratorId(), done.GetLink())
		})
	c.Flags().StringVar(&r.GivenName, "given-name", "", "create the user with this given name if nobody has the address")
	c.Flags().StringVar(&r.Surname, "surname", "", "surname of a user who is created")
	return c
}

func companyDomainCommand(a *cli.App) *cobra.Command {
	var r portalv1.SetDomainRequest
	var no bool
	c := ask(a, "domain COMPANY DOMAIN", "Confirm that an email domain belongs to a company", `A company can also prove this itself, with a DNS record: pemba settings domains prove.`, cli.ExactArgs(2, "COMPANY DOMAIN"),
		func(ctx context.Context, p *Client, args []string) error {
			r.CompanyId = args[0]
			r.Domain = args[1]
			r.Proved = !no
			w, err := p.Operators.SetDomain(ctx, &r)
			if err != nil {
				return err
			}
			if no {
				return did(p.App, w, "%s does not belong to %s", args[1], args[0])
			}
			return did(p.App, w, "%s belongs to %s", args[1], args[0])
		})
	c.Flags().BoolVar(&no, "no", false, "withdraw the confirmation")
	return c
}

func companyCreateCommand(a *cli.App) *cobra.Command {
	var r portalv1.CreateCompanyRequest
	c := ask(a, "create NAME", "Create a company with its first administrator", `Creates a company and its first administrator, and prints the link with which
the administrator sets a password. With --no-link there is no link.`, cli.ExactArgs(1, "NAME"),
		func(ctx context.Context, p *Client, args []string) error {
			r.Name = args[0]
			made, err := p.Operators.CreateCompany(ctx, &r)
			if err != nil {
				return err
			}
			return facts(p.App, made, []string{"company", "administrator", "link"},
				made.GetCompany().GetId(), made.GetAdministratorId(), made.GetActivationLink())
		})
	c.Flags().StringVar(&r.Id, "id", "", "id of the company (default: derived from the name)")
	c.Flags().StringVar(&r.AdministratorEmail, "admin", "", "email address of the administrator")
	c.Flags().StringVar(&r.AdministratorGivenName, "given-name", "", "given name of the administrator")
	c.Flags().StringVar(&r.AdministratorSurname, "surname", "", "surname of the administrator")
	c.Flags().BoolVar(&r.NoLink, "no-link", false, "create no activation link")
	return c
}

func companyListCommand(a *cli.App) *cobra.Command {
	var f paged
	c := ask(a, "list [TEXT]", "List companies", "Lists the companies whose name or id contains the text.", cli.RangeArgs(0, 1, "at most TEXT"),
		func(ctx context.Context, p *Client, args []string) error {
			all, err := pages(p.App, &f, func(page *portalv1.Paging) ([]row, *portalv1.Page, error) {
				r, err := p.Operators.ListCompanies(ctx, &portalv1.ListCompaniesRequest{Paging: page, Search: strings.Join(args, "")})
				var out []row
				for _, c := range r.GetCompanies() {
					var services []string
					for _, s := range c.GetServices() {
						services = append(services, serviceWord(s))
					}
					for _, s := range c.GetSubscriptions() {
						if s.GetEndedAt() != nil {
							p.App.Note("%s has ended (%s)", s.GetId(), when(s.GetEndedAt()))
							continue
						}
						noteExcess(p.App, s.GetId(), s.GetLicencesUsed(), s.GetLicences())
					}
					out = append(out, row{c, []string{c.GetId(), c.GetName(), fmt.Sprint(c.GetUsers()), strings.Join(services, " "), when(c.GetCreatedAt())}})
				}
				return out, r.GetPage(), err
			})
			if err != nil {
				return err
			}
			return printRows(p.App, []string{"id", "name", "users", "services", "created"}, all)
		})
	f.declare(c)
	return c
}

func OperatorCommands(a *cli.App) *cobra.Command {
	set := ask(a, "set EMAIL operator|observer|none", "Make a user operator or observer, or neither", `An operator may do everything that a key with the role admin may; an observer has read-only access.
With none, the user is neither.`, cli.ExactArgs(2, "EMAIL operator|observer|none"),
		func(ctx context.Context, p *Client, args []string) error {
			role := args[1]
			if role == "none" {
				role = ""
			}
			w, err := p.Operators.SetOperator(ctx, &portalv1.SetOperatorRequest{Email: args[0], Role: role})
			if err != nil {
				return err
			}
			return did(p.App, w, "%s: %s", args[0], args[1])
		})
	list := ask(a, "list", "List operators and observers", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.Operators.ListOperators(ctx, &portalv1.ListOperatorsRequest{})
		if err != nil {
			return err
		}
		var all []row
		for _, o := range r.GetOperators() {
			all = append(all, row{o, []string{personWords(o.GetPerson()), o.GetCompanyId(), o.GetRole()}})
		}
		return printRows(p.App, []string{"who", "company", "role"}, all)
	})
	replace := ask(a, "replace-signing-keys", "Rotate the identity provider's signing keys immediately", `Revokes all keys that sign tokens for services, in all companies. Pemba refuses the tokens
that they signed; services do so once they reload the key set. Sessions and refresh tokens
stay valid.`, cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		w, err := p.Operators.ReplaceSigningKeys(ctx, &portalv1.ReplaceSigningKeysRequest{})
		if err != nil {
			return err
		}
		return did(p.App, w, "replaced the signing keys; services that cache the key set must reload it")
	})
	return cli.Group("operator", "Manage the operators of the installation", "", set, list, replace)
}
