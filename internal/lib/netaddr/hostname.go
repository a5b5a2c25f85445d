// Package netaddr classifies hosts and parses the addresses of collectors, without resolving them.
package netaddr

import (
	"net/netip"
	"strings"
)

// Loopback reports whether only this machine can reach a host.
func Loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || (err == nil && ip.IsLoopback())
}

// URLLoopback is Loopback for the host of a URL. It rejects an IPv6 zone, which is arbitrary text.
func URLLoopback(host string) bool { return !strings.Contains(host, "%") && Loopback(host) }

// Unspecified reports whether a host stands for all addresses of a machine.
func Unspecified(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || (err == nil && ip.IsUnspecified())
}
