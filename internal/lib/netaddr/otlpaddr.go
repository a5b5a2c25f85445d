package netaddr

import (
	"cmp"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
)

// Address says where a collector is, and how to connect to it.
type Address struct {
	Target   string // for gRPC
	Insecure bool   // without TLS
}

// grpcSchemes are the schemes of the targets that gRPC resolves.
var grpcSchemes = []string{"dns", "passthrough", "unix", "unix-abstract"}

// ParseCollector accepts HOST:PORT, an http or https URL, or a gRPC target such as unix:///run/otlp.sock.
// The connection has TLS unless insecure is set or the scheme is http. Errors do not repeat the
// endpoint, which may contain a secret.
func ParseCollector(endpoint string, insecure bool) (Address, error) {
	scheme, _, isURL := strings.Cut(endpoint, "://")
	if !isURL || slices.Contains(grpcSchemes, strings.ToLower(scheme)) {
		return Address{Target: endpoint, Insecure: insecure}, nil
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Hostname() == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return Address{}, errors.New("must be HOST:PORT, https://HOST:PORT or http://HOST:PORT")
	}
	if (u.Path != "" && u.Path != "/") || u.RawQuery != "" || u.Fragment != "" || u.User != nil {
		return Address{}, errors.New("the URL must have only a host and a port: OTLP is sent over gRPC, usually to port 4317")
	}
	if u.Scheme == "http" {
		return Address{Target: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80")), Insecure: true}, nil
	}
	if insecure {
		return Address{}, errors.New("an https URL requires TLS, which --otlp-insecure turns off; remove one of them")
	}
	return Address{Target: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443"))}, nil
}

// SchemeURL returns a URL for an exporter's option WithEndpointURL. That is the only option that
// overrides the OTEL_ variables that turn TLS off, and still honors those that name certificates.
// Not every target fits into a URL, so the host is a placeholder: WithEndpoint must follow.
func (a Address) SchemeURL() string {
	if a.Insecure {
		return "http://localhost"
	}
	return "https://localhost"
}
