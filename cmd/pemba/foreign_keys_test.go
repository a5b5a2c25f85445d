package main

import (
	"cmp"
	"net/http"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/cli"
)

const (
	withSpiceDBKeys = "SPICEDB_GRPC_PRESHARED_KEY="
	withOpenFGAKeys = "OPENFGA_AUTHN_PRESHARED_KEYS="
	withMethod      = "OPENFGA_AUTHN_METHOD="
	withPreshared   = withMethod + "preshared " + withOpenFGAKeys
	withIssuer      = "OPENFGA_AUTHN_OIDC_ISSUER=issuer"
)

// TestForeignKeys checks who may write to a server that has the variables of SpiceDB or OpenFGA.
func TestForeignKeys(t *testing.T) {
	const (
		yes      = http.StatusCreated
		no       = http.StatusUnauthorized
		inConfig = "authn: {method: preshared}"
	)
	type statuses map[string]int // by key
	for name, c := range map[string]struct {
		env, command, file, text, logs string
		want                           statuses
	}{
		"SpiceDB":         {env: withSpiceDBKeys + `a,"b,c"`, want: statuses{"": no, "a": yes, "b,c": yes, "b": no}},
		"OpenFGA":         {env: withPreshared + `a,"b,`, want: statuses{"": no, "a": yes, `"b`: yes, "b": no}},
		"both":            {env: withSpiceDBKeys + "a " + withPreshared + "b", want: statuses{"": no, "a": yes, "b": yes}},
		"no roles":        {env: withSpiceDBKeys + "read=a,none", want: statuses{"read=a": yes, "none": yes, "a": no}},
		"read-only":       {env: withSpiceDBKeys + "a SPICEDB_DATASTORE_READONLY=1", want: statuses{"a": http.StatusForbidden}},
		"unused issuer":   {env: withPreshared + "a " + withIssuer, want: statuses{"": no, "a": yes}},
		"TLS on loopback": {env: withPreshared + "a OPENFGA_HTTP_TLS_ENABLED=true", want: statuses{"": no, "a": yes}},
		"method none":     {env: withMethod + "none " + withOpenFGAKeys + "a " + withIssuer, want: statuses{"": yes}},
		"no method":       {env: withOpenFGAKeys + "a", logs: "has no effect without", want: statuses{"": yes}},
		"method in file":  {env: withOpenFGAKeys + "a", file: "config.yaml", text: inConfig, want: statuses{"": no, "a": yes}},
		"config.yaml":     {file: "config.yaml", text: inConfig, logs: "not apply config.yaml", want: statuses{"": yes}},
		"spicedb.env":     {file: "spicedb.env", text: withSpiceDBKeys + "a", logs: "not apply spicedb.env", want: statuses{"": yes}},
		"unrelated file":  {file: "config.yaml", text: "{{", want: statuses{"": yes}},
		"own key": {
			env:  "PEMBA_GRPC_PRESHARED_KEY=own " + withSpiceDBKeys + "a " + withMethod + "oidc",
			want: statuses{"": no, "a": no, "own": yes},
		},
		"test server": {env: withSpiceDBKeys + "a " + withMethod + "oidc", command: "serve-testing", want: statuses{"b": yes}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSandbox(t, strings.Fields(c.env)...)
			if c.file != "" {
				s.write(c.file, c.text)
			}
			server, at := s.serve(strings.Fields(cmp.Or(c.command, "serve --in-memory --log-level error"))...)
			for key, want := range c.want {
				if got, body := s.request(http.MethodPost, at.HTTP+"/stores", key, `{"name": "shop"}`); got != want {
					t.Errorf("key %q: status %d, want %d: %s", key, got, want, body)
				}
			}
			s.awaitLine(server, c.logs)
			if out, code := s.run("health"); code != cli.ExitOK {
				t.Errorf("health needs no key, but: %s", out)
			}
		})
	}
}

// TestForeignKeysRefused checks which variables prevent a start. The invalid --max-calls ends
// every start before it listens; it is the only fault of a case that wants none.
func TestForeignKeysRefused(t *testing.T) {
	const network = " PEMBA_GRPC_ADDR=:0 "
	const open = " PEMBA_ALLOW_UNAUTHENTICATED=true "
	for _, c := range []struct{ env, want string }{
		{withMethod + "oidc", "OPENFGA_AUTHN_METHOD asks for OIDC"},
		{withMethod + "oidc " + withSpiceDBKeys + "a", "OPENFGA_AUTHN_METHOD asks for OIDC"},
		{withIssuer, "OPENFGA_AUTHN_OIDC_ISSUER asks for OIDC"},
		{withMethod + "Preshared", "must be none, preshared or oidc"},
		{withPreshared, "OPENFGA_AUTHN_PRESHARED_KEYS has no key"},
		{withPreshared + "é", "printable ASCII"},
		{withSpiceDBKeys + ",", "SPICEDB_GRPC_PRESHARED_KEY has no key"},
		{withSpiceDBKeys + `a"`, "comma-separated list"},
		{withSpiceDBKeys + "a" + network, "--allow-plaintext"},
		{withPreshared + "a" + network + "OPENFGA_HTTP_TLS_ENABLED=true", "--tls-cert"},
		{withPreshared + "a" + network + "PEMBA_ALLOW_PLAINTEXT=true", ""},
		{withOpenFGAKeys + "a" + network, "only loopback"},
		{withPreshared + "a" + open, "asks for authentication"},
		{withOpenFGAKeys + "a" + open + withMethod + "none", ""},
	} {
		s := newSandbox(t, strings.Fields(c.env)...)
		out, code := s.run("serve", "--in-memory", "--log-level=error", "--max-calls=0")
		if code != cli.ExitUsage || !strings.Contains(out, c.want) || c.want == "" && strings.Count(out, "\n") != 1 {
			t.Errorf("%s: exit code %d, want %q:\n%s", c.env, code, c.want, out)
		}
	}
}
