package cli

import (
	"cmp"
	"errors"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// defaultPort is where a server listens that was told nothing else.
const defaultPort = "50051"

// Access is a server, and what it takes to talk to it.
type Access struct {
	Endpoint string `yaml:"endpoint"` // host:port, or those of several members of a cluster with commas between
	Token    string `yaml:"token,omitempty"`
	Insecure bool   `yaml:"insecure,omitempty"` // plain text instead of TLS
	CA       string `yaml:"ca,omitempty"`       // file with who signed the server's certificate; "": as the system says
	Cert     string `yaml:"cert,omitempty"`     // file of the client's certificate; "": it has none
	Key      string `yaml:"key,omitempty"`      // file of its private key
}

// Check refuses what does not go together.
func (s Access) Check() error {
	switch {
	case s.Insecure && s.CA != "":
		return Usagef("--ca and --insecure are mutually exclusive")
	case s.Insecure && s.Cert+s.Key != "":
		return Usagef("--cert and --key cannot be used with --insecure")
	case (s.Cert == "") != (s.Key == ""):
		return Usagef("--cert and --key must be used together")
	}
	return checkToken(s.Token)
}

// target is what a command talks to: a server, or a node in this process on a
// directory.
type target struct {
	Dir string // "": the server
	Access
}

// Target finds what the command line, the environment and the contexts name, in
// this order. Where the endpoint comes from one of the first two, no context
// adds to it: its token is for its own server.
func (a *App) Target() (target, error) {
	t, err := a.named()
	if err != nil || t.Dir != "" {
		return t, err
	}
	if t.Endpoint, err = ParseEndpoints(t.Endpoint); err != nil {
		return t, err
	}
	if token, ok := a.setting("token", "PEMBA_TOKEN"); ok {
		t.Token = token
	}
	if ca, ok := a.setting("ca", "PEMBA_CA"); ok {
		t.CA = ca
	}
	if cert, ok := a.setting("cert", "PEMBA_CERT"); ok {
		t.Cert = cert
	}
	if key, ok := a.setting("key", "PEMBA_KEY"); ok {
		t.Key = key
	}
	if text, ok := a.setting("insecure", "PEMBA_INSECURE"); ok {
		if t.Insecure, err = strconv.ParseBool(text); err != nil {
			return t, Usagef("PEMBA_INSECURE=%s: must be true or false", text)
		}
	}
	return t, t.Check()
}

// TargetFlags returns the flags with which a printed command reaches the same store, whatever the
// environment and the current context are by then. They never include a token.
func (a *App) TargetFlags() string {
	t, err := a.named()
	if err != nil {
		return ""
	}
	var flags []string
	_, byEndpoint := a.setting("endpoint", "PEMBA_ENDPOINT")
	switch {
	case t.Dir != "":
		if absolute, err := filepath.Abs(t.Dir); err == nil {
			t.Dir = absolute
		}
		return "--data-dir " + ShellWord(t.Dir)
	case byEndpoint && !a.Root.PersistentFlags().Changed("context"):
		flags = append(flags, "--endpoint", ShellWord(t.Endpoint))
	default:
		contexts, _ := LoadContexts() // named has read them
		flags = append(flags, "--context", ShellWord(cmp.Or(a.Context, contexts.Current)))
	}
	if a.Insecure {
		flags = append(flags, "--insecure")
	}
	for _, file := range [][2]string{{"--ca", a.CA}, {"--cert", a.Cert}, {"--key", a.Key}} {
		if file[1] != "" {
			flags = append(flags, file[0], ShellWord(file[1]))
		}
	}
	return strings.Join(flags, " ")
}

var plainWord = regexp.MustCompile(`^[\w/.:,@%+=-]+$`)

// ShellWord quotes a text for a POSIX shell, if it needs that.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Directory returns the directory that a command works on, which does something
// that no server can do for it.
func (a *App) Directory(does string) (string, error) {
	t, err := a.Target()
	if err == nil && t.Dir == "" {
		err = Usagef("%s: pass --data-dir DIR", does)
	}
	return t.Dir, err
}

// named returns the one place that is named first.
func (a *App) named() (target, error) {
	var given []string
	for _, flag := range []string{"endpoint", "context", "data-dir"} {
		if a.Root.PersistentFlags().Changed(flag) {
			given = append(given, "--"+flag)
		}
	}
	endpoint := os.Getenv("PEMBA_ENDPOINT")
	dir := os.Getenv("PEMBA_DATA_DIR")
	switch {
	case len(given) > 1:
		return target{}, Usagef("%s name different stores: specify only one", strings.Join(given, " and "))
	case a.Root.PersistentFlags().Changed("endpoint"):
		return target{Access: Access{Endpoint: a.Endpoint}}, nil
	case a.Root.PersistentFlags().Changed("context"):
		return contextTarget(a.Context)
	case a.Root.PersistentFlags().Changed("data-dir"):
		endpoint = ""
		dir = a.DataDir
	}
	switch {
	case endpoint != "" && dir != "":
		return target{}, Usagef("PEMBA_ENDPOINT and PEMBA_DATA_DIR are both set and name different stores: pass --endpoint or --data-dir")
	case endpoint != "":
		return target{Access: Access{Endpoint: endpoint}}, nil
	case dir != "":
		return target{Dir: dir}, nil
	}
	return contextTarget("")
}

// contextTarget returns the server of a context, "" being the current one.
func contextTarget(name string) (target, error) {
	c, err := LoadContexts()
	if err != nil {
		return target{}, err
	}
	if name == "" && c.Current == "" {
		return target{}, Usagef("no server specified: pass --endpoint HOST:PORT, or --data-dir DIR for a local store, or save a connection with `pemba context set NAME ENDPOINT`")
	}
	_, server, err := c.Find(name)
	return target{Access: server}, err
}

// setting returns a value that the command line or the environment gives.
func (a *App) setting(flag, variable string) (string, bool) {
	if f := a.Root.PersistentFlags().Lookup(flag); f.Changed {
		return f.Value.String(), true
	}
	text := os.Getenv(variable)
	return text, text != ""
}

// endpointSeparator stands between the endpoints of several servers.
const endpointSeparator = ","

// ParseEndpoints checks the endpoints of one or several servers.
func ParseEndpoints(text string) (string, error) {
	var endpoints []string
	for part := range strings.SplitSeq(text, endpointSeparator) {
		endpoint, err := parseEndpoint(strings.TrimSpace(part))
		if err != nil {
			return "", err
		}
		if !slices.Contains(endpoints, endpoint) {
			endpoints = append(endpoints, endpoint)
		}
	}
	return strings.Join(endpoints, endpointSeparator), nil
}

// parseEndpoint checks an endpoint and adds the port where it has none.
func parseEndpoint(text string) (string, error) {
	if scheme, _, ok := strings.Cut(text, "://"); ok {
		return "", Usagef("endpoint %s: omit %s://, the format is HOST:PORT, such as localhost:%s", text, scheme, defaultPort)
	}
	host, port, err := net.SplitHostPort(text)
	if addr := new(net.AddrError); errors.As(err, &addr) && addr.Err == "missing port in address" {
		host = strings.Trim(text, "[]")
		port = defaultPort
		err = nil
	}
	if err != nil || host == "" || strings.ContainsAny(host, " /@") {
		return "", Usagef("endpoint %q: must be HOST:PORT, such as localhost:%s", text, defaultPort)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", Usagef("endpoint %q: port %q is not a number from 1 to 65535", text, port)
	}
	return net.JoinHostPort(host, port), nil
}

// checkToken refuses what cannot be sent in a header.
func checkToken(token string) error {
	for _, r := range token {
		if r <= ' ' || r > '~' {
			return Usagef("the token contains an invalid character: it must be printable ASCII without spaces")
		}
	}
	return nil
}
