package servecmd

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/lib/netaddr"
	"github.com/pemba-authz/pemba/server"
)

const presharedKeyFlag = "grpc-preshared-key"

func (f *serveFlags) declareAuth(flags *pflag.FlagSet) {
	flags.StringSliceVar(&f.keys, presharedKeyFlag, nil, "key that callers send as bearer token, for role admin; ROLE=KEY for another role; may be repeated")
	flags.BoolVar(&f.unauthenticated, "allow-unauthenticated", false, "without authentication, also serve other addresses and host names than loopback, and forwarded requests: every caller has the role admin")
	flags.BoolVar(&f.plaintext, "allow-plaintext", false, "accept keys and tokens without TLS beyond loopback, and an http:// issuer there; for a network that is private or encrypted otherwise")
	flags.StringVar(&f.keyFile, "key-file", "", "file with the hashes of more keys, as pemba key create prints them; reloaded when it changes")
	flags.StringVar(&f.oidcIssuer, "oidc-issuer", "", "URL of the issuer whose JWT bearer tokens are accepted")
	flags.StringSliceVar(&f.oidcAliases, "oidc-issuer-alias", nil, "additional accepted iss claim in tokens that --oidc-issuer signs; may be repeated")
	flags.StringVar(&f.oidcAudience, "oidc-audience", "", "audience that tokens of --oidc-issuer must have")
	flags.StringVar(&f.oidcClaim, "oidc-role-claim", "roles", "JWT claim that contains the role")
	flags.StringSliceVar(&f.oidcRoles, "oidc-role", nil, "WORD=ROLE: role for tokens that have this word in the claim; may be repeated")
	flags.StringVar(&f.tlsCert, "tls-cert", "", "PEM file of the certificate for gRPC and HTTP; reloaded when it changes")
	flags.StringVar(&f.tlsKey, "tls-key", "", "PEM file of the private key for --tls-cert")
	flags.StringVar(&f.tlsClientCA, "tls-client-ca", "", "PEM file of the CAs that sign client certificates; clients must then present one, and without keys and an issuer their role is admin")
}

// exposure refuses to serve others without authentication, or to take their keys in plain text.
func (f *serveFlags) exposure() []error {
	if f.unauthenticated {
		return f.unauthenticatedFaults()
	}
	if len(f.foreign.faults) > 0 {
		return f.foreign.faults
	}
	if f.authConfig(nil).Enabled() {
		return f.plaintextFaults()
	}
	return f.keylessFaults()
}

// networkListeners returns the API's addresses that other machines can reach, each with its flag.
func (f *serveFlags) networkListeners() []string {
	var listeners []string
	for _, p := range []struct{ flag, addr string }{{"grpc-addr", f.grpcAddr}, {"http-addr", f.httpAddr}} {
		if checkAddr(p.addr) == nil && !loopback(p.addr) {
			listeners = append(listeners, "--"+p.flag+" "+p.addr)
		}
	}
	return listeners
}

// keylessFaults refuses each sign that a server without authentication is meant for other machines.
func (f *serveFlags) keylessFaults() []error {
	const without = "without --grpc-preshared-key, --key-file, --oidc-issuer or --tls-client-ca"
	optOut := "--allow-unauthenticated gives every caller full access"
	if f.portal.on { // which excludes that flag
		optOut = "every visitor of --portal would be an operator"
	}
	var faults []error
	for _, listener := range f.networkListeners() {
		faults = append(faults, fmt.Errorf("%s: %s only loopback addresses are served, such as 127.0.0.1:50051; %s", listener, without, optOut))
	}
	if f.public == "" {
		return faults
	}
	public, err := url.Parse(f.public)
	if err != nil || public.Host == "" || !netaddr.LocalAuthority(public.Host) {
		faults = append(faults, fmt.Errorf("--public-url: %s it must be a URL on loopback, such as http://localhost:8080; %s", without, optOut))
	}
	return faults
}

// plaintextFaults refuses to let keys, tokens or an issuer's signing keys cross the network without TLS.
func (f *serveFlags) plaintextFaults() []error {
	if f.plaintext {
		return nil
	}
	const optOut = "--allow-plaintext (PEMBA_ALLOW_PLAINTEXT=true) if the network is private or encrypted otherwise"
	var faults []error
	if listeners := f.networkListeners(); f.tlsCert == "" && len(listeners) > 0 {
		faults = append(faults, fmt.Errorf("%s: keys and tokens would cross the network in plain text: pass --tls-cert and --tls-key, or %s", strings.Join(listeners, ", "), optOut))
	}
	issuer, err := url.Parse(f.oidcIssuer)
	if err == nil && netaddr.PlaintextOnNetwork(issuer) {
		faults = append(faults, fmt.Errorf("--oidc-issuer: anybody on the network could replace the signing keys of an http:// issuer: use its https:// URL, or pass %s", optOut))
	}
	return faults
}

// unauthenticatedFaults refuses --allow-unauthenticated beside a sign that access should be restricted.
func (f *serveFlags) unauthenticatedFaults() (faults []error) {
	if f.authConfig(nil).Enabled() {
		faults = append(faults, errors.New("--allow-unauthenticated cannot be used with --grpc-preshared-key, --key-file, --oidc-issuer and --tls-client-ca"))
	}
	if f.portal.on {
		faults = append(faults, errors.New("--allow-unauthenticated would make every visitor of --portal an operator: pass --key-file instead"))
	}
	names := []string{spiceDBKeys}
	if os.Getenv(openFGAMethod) != methodNone {
		names = append(names, openFGAMethod, openFGAKeys, openFGAIssuer)
	}
	for _, name := range names {
		if value := os.Getenv(name); value != "" && value != methodNone {
			faults = append(faults, fmt.Errorf("--allow-unauthenticated: %s asks for authentication: unset it, or remove the flag", name))
		}
	}
	return faults
}

// authConfig collects who may call, with the faults of it in faults.
func (f *serveFlags) authConfig(faults *[]error) server.AuthConfig {
	fault := func(err error) {
		if faults != nil {
			*faults = append(*faults, err)
		}
	}
	c := server.AuthConfig{KeyFile: f.keyFile, Certificates: f.tlsClientCA != ""}
	for _, text := range f.keys {
		key, err := server.PlainKey(text)
		if err != nil {
			fault(fmt.Errorf("--grpc-preshared-key: %w", err))
		}
		c.Keys = append(c.Keys, key)
	}
	if f.oidcIssuer == "" {
		if f.oidcAudience != "" || len(f.oidcRoles) > 0 || len(f.oidcAliases) > 0 {
			fault(errors.New("--oidc-issuer-alias, --oidc-audience and --oidc-role need --oidc-issuer"))
		}
		return c
	}
	if len(f.oidcRoles) == 0 && f.keyFile == "" {
		fault(fmt.Errorf("--oidc-issuer needs --oidc-role; to give every token for the audience full access, as OpenFGA does, add --oidc-role-claim aud --oidc-role %s=admin", cmp.Or(f.oidcAudience, "AUDIENCE")))
	}
	c.OIDC = &server.OIDCConfig{Issuer: f.oidcIssuer, Aliases: f.oidcAliases, Audience: f.oidcAudience, Claim: f.oidcClaim, Roles: map[string]server.Role{}}
	c.OIDC.AllowPlaintext = f.plaintext
	for _, text := range f.oidcRoles {
		word, roleName, _ := strings.Cut(text, "=")
		role, err := server.ParseRole(roleName)
		if err != nil || word == "" {
			fault(fmt.Errorf("--oidc-role %q: must be WORD=ROLE, such as authz-admins=admin", text))
			continue
		}
		c.OIDC.Roles[word] = role
	}
	return c
}

// auth returns nil when callers need no authentication.
func (f *serveFlags) auth(log *slog.Logger) (*server.Auth, error) {
	var faults []error
	c := f.authConfig(&faults)
	c.Logger = log
	if !c.Enabled() {
		return nil, errors.Join(faults...)
	}
	auth, err := server.NewAuth(c)
	if err != nil {
		faults = append(faults, err)
	}
	return auth, errors.Join(faults...)
}

// tls returns nil without certificates.
func (f *serveFlags) tls(log *slog.Logger) (*server.TLS, error) {
	switch {
	case f.tlsCert == "" && f.tlsKey == "" && f.tlsClientCA == "":
		return nil, nil
	case f.tlsCert == "" || f.tlsKey == "":
		return nil, errors.New("--tls-cert, --tls-key: TLS needs both")
	}
	return server.LoadTLS(server.TLSConfig{Cert: f.tlsCert, Key: f.tlsKey, ClientCA: f.tlsClientCA, Logger: log})
}
