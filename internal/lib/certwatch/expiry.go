package certwatch

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"
)

// The kinds of certificates that a node uses, as metrics and the cluster status name them.
const (
	KindAPI      = "api"
	KindClientCA = "client_ca"
	KindPeer     = "peer"
	KindPeerCA   = "peer_ca"
)

// notice is how long before an expiry the warnings begin, as in PembaCertificateExpires.
const notice = 14 * 24 * time.Hour

// Warning describes a certificate that has expired or will soon, and returns "" for any other.
func Warning(kind string, expiry, now time.Time) string {
	if expiry.Sub(now) >= notice {
		return ""
	}
	name := kind + " certificate"
	switch kind {
	case KindAPI:
		name = "API certificate (--tls-cert)"
	case KindClientCA:
		name = "client CA certificate (--tls-client-ca)"
	case KindPeer:
		name = "peer certificate (--peer-cert)"
	case KindPeerCA:
		name = "peer CA certificate (--peer-ca)"
	}
	verb := "expires"
	if now.After(expiry) {
		verb = "expired"
	}
	return fmt.Sprintf("the %s %s at %s", name, verb, expiry.UTC().Format(time.RFC3339))
}

// ChainExpiry returns when a certificate or one of its intermediates expires.
func ChainExpiry(c tls.Certificate) time.Time { return firstExpiry(parse(c.Certificate)) }

// AuthorityExpiry returns when the authority in a PEM bundle that issued a chain expires.
// If none did, any of them may be in use, and it returns the first expiry.
func AuthorityExpiry(bundle []byte, chain [][]byte) time.Time {
	all, issued := parseBundle(bundle), parse(chain)
	issuers := slices.DeleteFunc(slices.Clone(all), func(ca *x509.Certificate) bool {
		return !slices.ContainsFunc(issued, func(c *x509.Certificate) bool { return c.CheckSignatureFrom(ca) == nil })
	})
	if len(issuers) == 0 {
		return firstExpiry(all)
	}
	return firstExpiry(issuers)
}

// parse skips what is not a certificate, as x509.CertPool does.
func parse(blocks [][]byte) (all []*x509.Certificate) {
	for _, der := range blocks {
		if c, err := x509.ParseCertificate(der); err == nil {
			all = append(all, c)
		}
	}
	return all
}

// firstExpiry ignores a certificate that was renewed with the same subject and key.
func firstExpiry(all []*x509.Certificate) time.Time {
	latest := map[string]time.Time{}
	for _, c := range all {
		if id := string(c.RawSubject) + string(c.RawSubjectPublicKeyInfo); c.NotAfter.After(latest[id]) {
			latest[id] = c.NotAfter
		}
	}
	if len(latest) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(slices.Collect(maps.Values(latest)), time.Time.Compare)
}
