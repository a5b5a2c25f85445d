// Package netaddr classifies hosts and parses the addresses of collectors, without resolving them.
package netaddr

import (
	"net/netip"
	"net/url"
	"strings"
)

// Loopback reports whether only this machine can reach a host.
func Loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || (err == nil && ip.IsLoopback())
}

// URLLoopback is Loopback for the host of a URL. It rejects an IPv6 zone, which is arbitrary text.
func URLLoopback(host string) bool { return !strings.Contains(host, "%") && Loopback(host) }

// LocalAuthority reports whether the HOST or HOST:PORT that a client has dialed can only mean the
// client's own machine. That includes the names below localhost (RFC 6761), and the unspecified address.
func LocalAuthority(authority string) bool {
	host := (&url.URL{Host: authority}).Hostname()
	if URLLoopback(host) || Unspecified(host) {
		return true
	}
	name := strings.ToLower(strings.TrimSuffix(host, "."))
	return name == "localhost" || strings.HasSuffix(name, ".localhost")
}

// ContainerHost reports whether HOST or HOST:PORT is the name by which a container of Docker or
// Podman calls its host. Public DNS cannot assign these names, because .internal is reserved.
// They are no LocalAuthority: a request for them leaves the container.
func ContainerHost(authority string) bool {
	host := (&url.URL{Host: authority}).Hostname()
	name := strings.ToLower(strings.TrimSuffix(host, "."))
	return name == "host.docker.internal" || name == "host.containers.internal"
}

// PlaintextOnNetwork reports whether a request for u would leave this machine without TLS.
func PlaintextOnNetwork(u *url.URL) bool { return u.Scheme == "http" && !LocalAuthority(u.Host) }

// Unspecified reports whether a host stands for all addresses of a machine.
func Unspecified(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || (err == nil && ip.IsUnspecified())
}
