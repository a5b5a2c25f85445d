package portalcmd

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

func SettingsCommands(a *cli.App) *cobra.Command {
	return cli.Group("settings", "Manage security policies, external identity providers, domains and clients", "", policiesCommand(a),
		cli.Group("authenticators", "Manage external identity providers (single sign-on)", "", authenticatorListCommand(a), authenticatorSaveCommand(a), authenticatorDeleteCommand(a)),
		cli.Group("domains", "Manage the email domains that belong to the company", "", domainListCommand(a), domainProveCommand(a), domainReleaseCommand(a)),
		cli.Group("clients", "Manage the OpenID Connect clients of services", "", clientListCommand(a), clientSaveCommand(a), clientDeleteCommand(a)),
		scimCommands(a), mailCommands(a))
}

func policiesCommand(a *cli.App) *cobra.Command {
	var changes []string
	c := ask(a, "policies", "Show or change the security policies", `Shows the policies, after making the changes of --set, such as
--set failures=5 --set lockout_minutes=15.`, cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.Settings.GetPolicies(ctx, &portalv1.GetPoliciesRequest{})
		if err != nil {
			return err
		}
		if len(changes) > 0 {
			for _, change := range changes {
				name, value, ok := strings.Cut(change, "=")
				if !ok {
					return cli.Usagef("--set %q: must be NAME=VALUE, such as failures=5", change)
				}
				// What the server gave and one field are the new policies.
				patch := &portalv1.Policies{}
				text := strconv.Quote(value)
				if value == "true" || value == "false" {
					text = value
				}
				if err := protojson.Unmarshal([]byte(fmt.Sprintf("{%q:%s}", name, text)), patch); err != nil {
					return cli.Usagef("--set %q: there is no such policy, or its value is neither a number nor true or false", change)
				}
				into := r.GetPolicies().ProtoReflect()
				from := patch.ProtoReflect()
				field := into.Descriptor().Fields().ByTextName(name)
				into.Set(field, from.Get(field))
			}
			if _, err := p.Settings.SetPolicies(ctx, &portalv1.SetPoliciesRequest{Policies: r.GetPolicies(), IfVersion: &r.Version}); err != nil {
				return err
			}
		}
		var names, values []string
		fields := r.GetPolicies().ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			names = append(names, string(fields.Get(i).Name()))
			values = append(values, r.GetPolicies().ProtoReflect().Get(fields.Get(i)).String())
		}
		return facts(p.App, r.GetPolicies(), names, values...)
	})
	c.Flags().StringArrayVar(&changes, "set", nil, "policy to change, as NAME=VALUE; may be repeated")
	return c
}

func authenticatorListCommand(a *cli.App) *cobra.Command {
	return ask(a, "list", "List authenticators", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.Settings.ListAuthenticators(ctx, &portalv1.ListAuthenticatorsRequest{})
		if err != nil {
			return err
		}
		var all []row
		for _, m := range r.GetAuthenticators() {
			domains := strings.Join(m.GetDomains(), " ")
			if m.GetAllOthers() {
				domains = strings.TrimSpace(domains + " (all others)")
			}
			all = append(all, row{m, []string{m.GetName(), m.GetIssuer(), domains, yesNo(m.GetEnabled()), m.GetRedirectUrl(), m.GetId(), trustWord(m.GetAddressTrust())}})
		}
		return printRows(p.App, []string{"name", "issuer", "domains", "enabled", "redirect url", "id", "trusted addresses"}, all)
	})
}

const trustPrefix = "ADDRESS_TRUST_"

// trustWord is what --trust-addresses calls how far an authenticator is believed.
func trustWord(t portalv1.AddressTrust) string {
	return strings.ToLower(strings.TrimPrefix(t.String(), trustPrefix))
}

// parseTrust reads --trust-addresses. Left out it stays as it was; a new authenticator
// is believed where it says nothing, as many say nothing.
func parseTrust(word string, created bool) (portalv1.AddressTrust, error) {
	if word == "" && created {
		return portalv1.AddressTrust_ADDRESS_TRUST_UNDENIED, nil
	}
	t, ok := portalv1.AddressTrust_value[trustPrefix+strings.ToUpper(word)]
	if word != "" && (!ok || t == 0) {
		return 0, cli.Usagef("--trust-addresses %q: must be verified, undenied or all", word)
	}
	return portalv1.AddressTrust(t), nil
}

func authenticatorSaveCommand(a *cli.App) *cobra.Command {
	var r portalv1.SaveAuthenticatorRequest
	var secretFile, trust string
	var disabled bool
	c := ask(a, "save NAME", "Create an authenticator, or replace the one of --id", `Users who sign in through it for the first time are matched by email address.
--trust-addresses selects which addresses in its --domain are trusted:

  verified   addresses that the provider reports as verified
  undenied   also addresses without a verification claim, which Microsoft Entra ID
             never sends (the default for a new authenticator)
  all        all addresses, regardless of the claim: for providers whose administrators
             assign them, such as Keycloak backed by a directory

After a change of --issuer, active users are matched by address again at their next
sign-in. Deactivated users keep their link: if one returns, run "pemba user unlink".`, cli.ExactArgs(1, "NAME"), func(ctx context.Context, p *Client, args []string) error {
		r.Name = args[0]
		r.Enabled = !disabled
		var err error
		if r.AddressTrust, err = parseTrust(trust, r.Id == ""); err != nil {
			return err
		}
		if secretFile != "" {
			text, err := readFile(a, secretFile)
			if err != nil {
				return err
			}
			r.ClientSecret = strings.TrimSpace(string(text))
		}
		made, err := p.Settings.SaveAuthenticator(ctx, &r)
		if err != nil {
			return err
		}
		if n := int(made.GetUsersToRelink()); n > 0 {
			p.Note("the issuer has changed: %s will be linked again at their next sign-in", humanize.Count(n, "user"))
		}
		return facts(p.App, made.GetAuthenticator(), []string{"authenticator", "redirect url"}, made.GetAuthenticator().GetId(), made.GetAuthenticator().GetRedirectUrl())
	})
	c.Flags().StringVar(&r.Id, "id", "", "the authenticator to replace")
	c.Flags().StringVar(&r.Issuer, "issuer", "", "issuer of the OpenID Connect provider")
	c.Flags().StringVar(&r.ClientId, "client-id", "", "Pemba's client ID at the identity provider")
	c.Flags().StringVar(&secretFile, "secret-file", "", "file with the client secret; - is stdin")
	c.Flags().StringSliceVar(&r.Domains, "domain", nil, "domains of the email addresses that it signs in")
	c.Flags().BoolVar(&r.AllOthers, "all-others", false, "also handle all domains that have no other authenticator")
	c.Flags().StringVar(&trust, "trust-addresses", "", "verified, undenied or all: which addresses are trusted")
	c.Flags().BoolVar(&disabled, "disabled", false, "disable without deleting")
	return c
}

func authenticatorDeleteCommand(a *cli.App) *cobra.Command {
	return ask(a, "delete ID", "Delete an authenticator", "", cli.ExactArgs(1, "ID"), func(ctx context.Context, p *Client, args []string) error {
		w, err := p.Settings.DeleteAuthenticator(ctx, &portalv1.DeleteAuthenticatorRequest{Id: args[0]})
		if err != nil {
			return err
		}
		return did(p.App, w, "deleted %s", args[0])
	})
}

func domainListCommand(a *cli.App) *cobra.Command {
	return ask(a, "list", "List domains and their DNS verification records", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.Settings.ListDomains(ctx, &portalv1.ListDomainsRequest{})
		if err != nil {
			return err
		}
		var all []row
		for _, d := range r.GetDomains() {
			proved := "no"
			if d.GetProved() {
				proved = "by " + d.GetProvedBy()
			}
			all = append(all, row{d, []string{d.GetDomain(), proved, d.GetRecordName(), d.GetRecordValue()}})
		}
		return printRows(p.App, []string{"domain", "proved", "txt record", "value"}, all)
	})
}

func domainProveCommand(a *cli.App) *cobra.Command {
	return ask(a, "prove DOMAIN", "Verify domain ownership with a DNS record", `Looks for the TXT record of the domain. If there is none yet, the error says which one to
add. Services are told that addresses in a proved domain are verified, and no other company
can have an authenticator for it.`, cli.ExactArgs(1, "DOMAIN"), func(ctx context.Context, p *Client, args []string) error {
		w, err := p.Settings.ProveDomain(ctx, &portalv1.ProveDomainRequest{Domain: args[0]})
		if err != nil {
			return err
		}
		return did(p.App, w, "%s belongs to the company", args[0])
	})
}

func domainReleaseCommand(a *cli.App) *cobra.Command {
	return ask(a, "release DOMAIN", "Release a verified domain", "", cli.ExactArgs(1, "DOMAIN"), func(ctx context.Context, p *Client, args []string) error {
		w, err := p.Settings.ReleaseDomain(ctx, &portalv1.ReleaseDomainRequest{Domain: args[0]})
		if err != nil {
			return err
		}
		return did(p.App, w, "released %s", args[0])
	})
}

const algorithmPrefix = "SIGNING_ALGORITHM_"

func clientListCommand(a *cli.App) *cobra.Command {
	return ask(a, "list", "List clients", "", cli.ExactArgs(0, ""), func(ctx context.Context, p *Client, _ []string) error {
		r, err := p.Settings.ListClients(ctx, &portalv1.ListClientsRequest{})
		if err != nil {
			return err
		}
		p.Note("the issuer is %s", r.GetIssuer())
		var all []row
		for _, m := range r.GetClients() {
			all = append(all, row{m, []string{m.GetName(), serviceWord(m.GetService()), strings.Join(m.GetRedirectUrls(), " "), yesNo(m.GetPublic()), m.GetPortalUrl(), m.GetId(), strings.TrimPrefix(m.GetSigningAlgorithm().String(), algorithmPrefix)}})
		}
		return printRows(p.App, []string{"name", "service", "redirect urls", "public", "portal", "id", "signed with"}, all)
	})
}

func clientSaveCommand(a *cli.App) *cobra.Command {
	var r portalv1.SaveClientRequest
	var algorithm string
	c := ask(a, "save SERVICE NAME", "Create the client of a service, or replace the one of --id", "The secret is printed once.", cli.ExactArgs(2, "SERVICE NAME"),
		func(ctx context.Context, p *Client, args []string) error {
			var err error
			if r.Service, err = parseService(args[0]); err != nil {
				return err
			}
			number, ok := portalv1.SigningAlgorithm_value[algorithmPrefix+strings.ToUpper(algorithm)]
			if algorithm != "" && (!ok || number == 0) {
				return cli.Usagef("--algorithm %q: must be RS256 or ES256", algorithm)
			}
			r.Name = args[1]
			r.SigningAlgorithm = portalv1.SigningAlgorithm(number)
			made, err := p.Settings.SaveClient(ctx, &r)
			if err != nil {
				return err
			}
			return facts(p.App, made, []string{"client", "secret"}, made.GetClient().GetId(), made.GetSecret())
		})
	c.Flags().StringVar(&r.Id, "id", "", "the client to replace")
	c.Flags().StringSliceVar(&r.RedirectUrls, "redirect-url", nil, "OAuth redirect URI of the service")
	c.Flags().StringSliceVar(&r.LogoutUrls, "logout-url", nil, "post-logout redirect URI")
	c.Flags().StringVar(&r.BackchannelLogoutUrl, "backchannel-logout-url", "", "URL that receives back-channel logout notifications")
	c.Flags().StringVar(&algorithm, "algorithm", "", "token signing algorithm, RS256 or ES256 (default: unchanged, or RS256 for a new client)")
	c.Flags().StringVar(&r.PortalUrl, "portal-url", "", "URL of the service's portal")
	c.Flags().StringVar(&r.WorkspaceUrl, "workspace-url", "", "URL that opens a workspace, with {id} for its id; without it a model opens at models/ID of the portal")
	c.Flags().StringVar(&r.DiagramUrl, "diagram-url", "", "URL that opens a diagram, with {id} for its id; without it a diagram opens at diagrams/ID of the portal, or at a custom --workspace-url")
	c.Flags().BoolVar(&r.Public, "public", false, "the client has no secret, and uses only PKCE")
	c.Flags().BoolVar(&r.NewSecret, "new-secret", false, "replace the secret")
	return c
}

func clientDeleteCommand(a *cli.App) *cobra.Command {
	return ask(a, "delete ID", "Delete a client, which disables sign-in to it", "", cli.ExactArgs(1, "ID"), func(ctx context.Context, p *Client, args []string) error {
		w, err := p.Settings.DeleteClient(ctx, &portalv1.DeleteClientRequest{Id: args[0]})
		if err != nil {
			return err
		}
		return did(p.App, w, "deleted %s", args[0])
	})
}
