package servecmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/portal/mail"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server"
)

// portalFlags are the settings of the Customer Portal as they are given.
type portalFlags struct {
	on, rawWrites  bool
	trustedProxies []string
	dnsServer      string

	smtpAddr, smtpFrom, smtpUser, smtpPasswordFile, smtpTLS, smtpName string

	smtpTokenURL, smtpClient, smtpClientSecretFile, smtpRefreshTokenFile string
	smtpScopes                                                           []string
}

func (f *portalFlags) declare(flags *pflag.FlagSet) {
	flags.BoolVar(&f.on, "portal", false, "serve the Customer Portal: its definitions become part of the schema, and only it writes their relationships")
	flags.BoolVar(&f.rawWrites, "portal-raw-writes", false, "the other APIs may write the portal's relationships and documents too, bypassing its rules and its audit log; without --portal, also its definitions")
	flags.StringSliceVar(&f.trustedProxies, "trusted-proxies", nil, "addresses or networks of proxies whose X-Forwarded-For and PROXY headers are trusted, such as 10.0.0.0/8; may be repeated")
	flags.StringVar(&f.dnsServer, "dns-server", "", "HOST:PORT of the DNS server for domain verification (default: the system's resolvers)")
	flags.StringVar(&f.smtpAddr, "smtp-addr", "", "HOST:PORT of the mail server that sends one-time links; without it administrators pass them on")
	flags.StringVar(&f.smtpFrom, "smtp-from", "", "sender address of outgoing mail")
	flags.StringVar(&f.smtpUser, "smtp-user", "", "user name for the mail server, if it requires one")
	flags.StringVar(&f.smtpPasswordFile, "smtp-password-file", "", "file with the password of --smtp-user")
	flags.StringVar(&f.smtpTLS, "smtp-tls", string(mail.StartTLS), "starttls, tls, or none for a mail server on this machine")
	flags.StringVar(&f.smtpName, "smtp-name", "", "fully qualified host name for SMTP EHLO (default: the host name, or the domain of --smtp-from)")
	flags.StringVar(&f.smtpTokenURL, "smtp-token-url", "", "URL that issues OAuth tokens for --smtp-user, which replace the password (XOAUTH2)")
	flags.StringVar(&f.smtpClient, "smtp-client-id", "", "client id for --smtp-token-url")
	flags.StringVar(&f.smtpClientSecretFile, "smtp-client-secret-file", "", "file with the secret of --smtp-client-id")
	flags.StringVar(&f.smtpRefreshTokenFile, "smtp-refresh-token-file", "", "file with a refresh token, if --smtp-client-id may not send on its own")
	flags.StringSliceVar(&f.smtpScopes, "smtp-scope", nil, "scope of the tokens of --smtp-token-url, such as https://outlook.office365.com/.default; may be repeated")
}

// faults returns what does not go together.
func (f *portalFlags) faults() []error {
	var faults []error
	if f.smtpAddr != "" && !f.on {
		faults = append(faults, errors.New("--smtp-addr requires --portal"))
	}
	if f.smtpAddr == "" && (f.smtpFrom != "" || f.smtpUser != "" || f.smtpPasswordFile != "" || f.smtpName != "" || f.smtpTokenURL != "") {
		faults = append(faults, errors.New("--smtp-from, --smtp-user, --smtp-password-file, --smtp-name and --smtp-token-url need --smtp-addr"))
	}
	if f.smtpTokenURL == "" && (f.smtpClient != "" || f.smtpClientSecretFile != "" || f.smtpRefreshTokenFile != "" || len(f.smtpScopes) > 0) {
		faults = append(faults, errors.New("--smtp-client-id, --smtp-client-secret-file, --smtp-refresh-token-file and --smtp-scope need --smtp-token-url"))
	}
	if f.smtpTokenURL != "" && f.smtpPasswordFile != "" {
		faults = append(faults, errors.New("--smtp-token-url and --smtp-password-file are mutually exclusive"))
	}
	if f.dnsServer != "" {
		if !f.on {
			faults = append(faults, errors.New("--dns-server requires --portal"))
		}
		if host, port, err := net.SplitHostPort(f.dnsServer); err != nil || host == "" || port == "" {
			faults = append(faults, fmt.Errorf("--dns-server %q: must be HOST:PORT, such as 10.0.0.2:53", f.dnsServer))
		}
	}
	return faults
}

// resolver returns nil for that of this machine.
func (f *portalFlags) resolver() portal.Resolver {
	if f.dnsServer == "" {
		return nil
	}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, f.dnsServer)
	}}
}

// proxies reads the networks of trusted proxies; an address is a network of one.
func (f *portalFlags) proxies() ([]netip.Prefix, error) {
	var out []netip.Prefix
	for _, text := range f.trustedProxies {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			var addr netip.Addr
			if addr, err = netip.ParseAddr(text); err == nil {
				p, err = addr.Prefix(addr.BitLen())
			}
		}
		if err != nil {
			return nil, fmt.Errorf("--trusted-proxies %q: must be an address or a network, such as 10.0.0.0/8", text)
		}
		out = append(out, p)
	}
	return out, nil
}

// mailer returns nil without a mail server.
func (f *portalFlags) mailer() (portal.Mailer, error) {
	if f.smtpAddr == "" {
		return nil, nil
	}
	c := mail.Config{Addr: f.smtpAddr, From: f.smtpFrom, User: f.smtpUser, Security: mail.Security(f.smtpTLS), Name: f.smtpName}
	o := &mail.OAuth{TokenURL: f.smtpTokenURL, ClientID: f.smtpClient, Scopes: f.smtpScopes}
	for _, secret := range []struct {
		flag, file string
		to         *string
	}{
		{"smtp-password-file", f.smtpPasswordFile, &c.Password}, {"smtp-client-secret-file", f.smtpClientSecretFile, &o.ClientSecret},
		{"smtp-refresh-token-file", f.smtpRefreshTokenFile, &o.RefreshToken},
	} {
		if secret.file == "" {
			continue
		}
		text, err := textfile.ReadFile(secret.file)
		if err != nil {
			return nil, fmt.Errorf("--%s: %w", secret.flag, err)
		}
		*secret.to = strings.TrimRight(string(text), "\r\n")
	}
	if f.smtpTokenURL != "" {
		c.OAuth = o
	}
	sender, err := mail.New(c)
	if err != nil {
		return nil, fmt.Errorf("--smtp-addr: %w", err)
	}
	return sender, nil
}

// firstRunPath is the page on which the first company is made.
const firstRunPath = "/console/first-run"

// openPortal begins to serve the portal on a node whose listeners are open.
func (n *daemon) openPortal(f *serveFlags, s *settings) error {
	url := f.publicURL(s.tls != nil, n.http.Addr())
	n.codes = make(chan string, 1)
	var err error
	n.portal, err = portal.Open(portal.Config{
		Replica: n.replica, Logger: n.log, PublicURL: url, Mailer: s.mailer, Resolver: f.portal.resolver(),
		Build: s.server.Version, Node: n.replica.Status().ID, Now: s.server.Now, AwaitServer: true,
		InstallAfter: n.bootstrapped, Conflict: func(err error) { n.conflicts <- err },
		FirstRun: func(code string) {
			n.log.Warn("there is no company yet: create the first one with this one-time code, or with that of another node; when one code is used, the others expire", "url", url+firstRunPath, "one_time_code", code)
			n.codes <- code
		},
	})
	if err != nil {
		return err
	}
	s.server.Portal = n.portal
	s.server.Reserved = &server.Reserved{
		Schema: portal.Schema, Documents: []string{portal.DocumentPrefix}, RawWrites: f.portal.rawWrites,
	}
	return nil
}

// warnOfShortHistory tells the operator of a portal on an older directory that past
// access is limited to days. Otherwise the first audit finds that out, too late.
func (n *daemon) warnOfShortHistory(f *serveFlags, s *settings) {
	age, _ := n.replica.Retention()
	if f.portal.on && s.replica.Store.Retention == 0 && age > 0 && age <= store.DefaultRetention {
		n.log.Warn("the portal reports past access only within the recorded retention; set --retention 90d and --retention-revisions 50000000 on every member to extend it, or set the current value to keep it", "retention", age.String())
	}
}

// portalCheckTime bounds checkPortal: the cluster may have no leader until more members have started.
const portalCheckTime = 3 * time.Second

// checkPortal finds a conflict before the node reports ready, so that a rolling restart stops at
// the first member. If the cluster does not answer, the installation finds the conflict later.
func (n *daemon) checkPortal(ctx context.Context) error {
	if n.replica.Timeline().Cluster == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, portalCheckTime)
	defer cancel()
	snap, err := n.replica.AnyClock().Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err == nil {
		defer snap.Close()
		err = portal.CheckStore(ctx, snap.Snapshot)
	}
	if cli.Is[*portal.ConflictError](err) {
		return err
	}
	return nil
}

// checkPortal refuses to write a schema to which the portal could not be added.
func (f first) checkPortal() error {
	if !f.portal || f.schema == "" {
		return nil
	}
	s, err := schema.Compile(f.schema, schema.Options{Caveats: caveat.New()})
	if err != nil {
		return err
	}
	return portal.CheckSchema(s)
}

// printFirstRun says how the first company is made. The log has it too, for those who
// have no terminal.
func printFirstRun(a *cli.App, url, code string) error {
	return a.One([]string{"first_run", "code"}, cli.Item{
		Text: fmt.Sprintf("there is no company yet: create the first at\n  %s\nwith the one-time code of this node, or of another\n  %s\n"+
			"or from the command line, with an admin key if the server has keys:\n"+
			"  pemba company create NAME --admin EMAIL --given-name NAME", url, code),
		Cells: []string{url, code},
		Value: map[string]string{"first_run": url, "code": code},
	})
}
