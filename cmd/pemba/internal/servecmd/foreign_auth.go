package servecmd

import (
	"encoding/csv"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/server"
)

// The variables with which SpiceDB and OpenFGA restrict access.
const (
	spiceDBKeys     = "SPICEDB_GRPC_PRESHARED_KEY"
	spiceDBReadOnly = "SPICEDB_DATASTORE_READONLY"
	openFGAMethod   = "OPENFGA_AUTHN_METHOD"
	openFGAKeys     = "OPENFGA_AUTHN_PRESHARED_KEYS"
	openFGAIssuer   = "OPENFGA_AUTHN_OIDC_ISSUER"
)

// The values of openFGAMethod.
const (
	methodNone      = "none"
	methodPreshared = "preshared"
	methodOIDC      = "oidc"
)

// spiceDBFile is the file of variables that SpiceDB reads in its working directory.
const spiceDBFile = "spicedb.env"

// foreignAuth is the authentication that the settings of SpiceDB and OpenFGA ask for.
type foreignAuth struct {
	keys      []string // as ROLE=KEY
	variables []string // those that are in effect
	faults    []error  // what Pemba cannot honor
	unapplied []string // signs that an open server may not be intended
}

// adoptForeignAuth gives a server without authentication the keys of the server that it
// replaces. Loopback alone does not protect it, because a proxy may publish that address.
func (f *serveFlags) adoptForeignAuth() {
	if f.unauthenticated || f.authConfig(nil).Enabled() {
		return
	}
	a := &f.foreign
	a.readSpiceDB()
	a.readOpenFGA()
	f.keys = a.keys
	if len(a.keys) > 0 {
		a.unapplied = nil
	}
}

// source names the variables that are in effect.
func (a *foreignAuth) source() string { return strings.Join(a.variables, ", ") }

func (a *foreignAuth) report(log *slog.Logger) {
	if len(a.keys) > 0 {
		log.Info("requiring the preshared keys of SpiceDB or OpenFGA", "variables", a.source())
	}
	for _, reason := range a.unapplied { // as errors, so that no --log-level hides them
		log.Error("serving without authentication: " + reason + "; pass --grpc-preshared-key, --key-file or --oidc-issuer")
	}
}

func (a *foreignAuth) refuse(format string, args ...any) {
	a.faults = append(a.faults, fmt.Errorf(format, args...))
}

func (a *foreignAuth) readSpiceDB() {
	text := os.Getenv(spiceDBKeys)
	if text == "" {
		if file, err := os.ReadFile(spiceDBFile); err == nil && strings.Contains(string(file), spiceDBKeys) {
			a.unapplied = append(a.unapplied, "Pemba does not apply "+spiceDBFile)
		}
		return
	}
	// SpiceDB reads one CSV record, so a quoted key may contain a comma.
	keys, err := csv.NewReader(strings.NewReader(text)).Read()
	if err != nil {
		a.refuse("%s must be a comma-separated list of keys: %w", spiceDBKeys, err)
		return
	}
	role := server.RoleAdmin
	if variableIsTrue(spiceDBReadOnly) {
		role = server.RoleRead
		a.variables = append(a.variables, spiceDBReadOnly)
	}
	a.require(spiceDBKeys, keys, role)
}

func (a *foreignAuth) readOpenFGA() {
	const useOIDC = "%s asks for OIDC, but Pemba does not read OpenFGA's OIDC settings: " +
		"pass --oidc-issuer, --oidc-audience and --oidc-role (see %s)"
	keys := os.Getenv(openFGAKeys)
	list := strings.Split(keys, ",") // OpenFGA has no quoting
	switch os.Getenv(openFGAMethod) {
	case methodNone:
	case methodPreshared:
		a.variables = append(a.variables, openFGAMethod)
		a.require(openFGAKeys, list, server.RoleAdmin)
	case methodOIDC:
		a.refuse(useOIDC, openFGAMethod, openFGAServer.guide)
	case "":
		switch file, method := openFGAFileMethod(); {
		case method == methodPreshared && keys != "":
			a.require(openFGAKeys, list, server.RoleAdmin)
		case os.Getenv(openFGAIssuer) != "":
			a.refuse(useOIDC, openFGAIssuer, openFGAServer.guide)
		case method == methodPreshared || method == methodOIDC:
			a.unapplied = append(a.unapplied, "Pemba does not apply "+file)
		case keys != "": // OpenFGA's default method is none, and clients use this variable too
			a.unapplied = append(a.unapplied, openFGAKeys+" has no effect without "+openFGAMethod+"="+methodPreshared)
		}
	default:
		a.refuse("%s must be none, preshared or oidc", openFGAMethod)
	}
}

// require adds the keys of a variable.
func (a *foreignAuth) require(variable string, keys []string, role server.Role) {
	a.variables = append(a.variables, variable)
	keys = slices.DeleteFunc(keys, func(key string) bool { return key == "" })
	if len(keys) == 0 {
		a.refuse("%s has no key, but one is required: set it, or pass --grpc-preshared-key", variable)
	}
	for _, key := range keys {
		// The explicit role keeps a key such as read=abc whole, as its clients send it.
		key = role.String() + "=" + key
		if _, err := server.PlainKey(key); err != nil {
			a.refuse("%s: %w", variable, err)
			continue
		}
		a.keys = append(a.keys, key)
	}
}

// openFGAFileMethod returns the configuration file that OpenFGA would read, and its method of
// authentication. An invalid file is no error, because it may belong to another program.
func openFGAFileMethod() (file, method string) {
	for _, dir := range []string{"/etc/openfga", os.ExpandEnv("$HOME/.openfga"), "."} {
		file = filepath.Join(dir, "config.yaml")
		text, err := os.ReadFile(file)
		var config struct{ Authn struct{ Method string } }
		if err == nil && yaml.Unmarshal(text, &config) == nil {
			return file, config.Authn.Method
		}
	}
	return "", ""
}

func variableIsTrue(name string) bool {
	on, err := strconv.ParseBool(os.Getenv(name))
	return err == nil && on
}
