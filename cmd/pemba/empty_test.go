package main

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
)

// uncheckedFlags are the string flags for which an empty value is harmless, or fails to parse.
var uncheckedFlags = strings.Fields(`
	action actor addr admin algorithm api-token api-url audience authzen-action backchannel-logout-url backup-dir
	backup-key backup-to bootstrap ca cache-size caveat-context cert client-id client-secret condition-context
	config contextual contextual-tuple cors-origin cursor decision-log decision-log-hide decision-log-key description
	diagram diagram-url dns-server domain email encoding fail-on follow format given-name group grpc-addr http-addr id index issuer
	job-title join key key-column key-group key-type kind lang level link load-configs log-format log-level logout-url manager
	map max-log-size memory-limit message metrics-addr min-free-disk mismatch-zed-token-behavior modeler-addr
	must-match must-not-match name node-name off oidc-audience oidc-issuer oidc-issuer-alias oidc-role
	oidc-role-claim on on-behalf-of opensearch-ca order order-column otlp-endpoint output owner package password-file peer-ca
	peer-cert peer-key permission portal-url public-url raft-addr raft-advertise readonly-grpc-addr
	readonly-http-addr reason redirect-url rename resource result role scope search secret-file service set
	smtp-addr smtp-client-id smtp-client-secret-file smtp-from smtp-name smtp-password-file
	smtp-refresh-token-file smtp-scope smtp-tls smtp-token-url smtp-user source source-ca source-cert source-key
	source-token state subject surname table target target-ca target-cert target-key target-token
	tls-cert tls-key token token-issuer trusted-proxies url user verify-rate workspace-url
`)

func TestEmptyFlags(t *testing.T) {
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !cli.RefusesEmpty(c, f.Name) {
				if strings.HasPrefix(f.Value.Type(), "string") && !slices.Contains(uncheckedFlags, f.Name) {
					t.Errorf("%s --%s: add it to cli.nonEmptyFlags, or to uncheckedFlags if an empty value is harmless", c.CommandPath(), f.Name)
				}
				return
			}
			for _, value := range []string{"", " \t"} {
				root, path := newRoot(&cli.App{Stderr: io.Discard}), strings.Fields(c.CommandPath())[1:]
				command, _, err := root.Find(path)
				if err != nil {
					t.Fatal(err)
				}
				command.Args, command.RunE = cobra.NoArgs, func(*cobra.Command, []string) error { return nil }
				root.SetArgs(append(path, "--"+f.Name+"="+value))
				if err := root.Execute(); cli.ExitCode(err) != cli.ExitUsage {
					t.Errorf("%s --%s=%q: got %v, want a usage error", c.CommandPath(), f.Name, value, err)
				}
			}
		})
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(newRoot(&cli.App{}))
}
