package certwatch

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"testing"
	"time"
)

func day(n int) time.Time { return time.Date(2030, 1, n, 0, 0, 0, 0, time.UTC) }

// issue returns a certificate whose name and key follow from a letter.
func issue(t *testing.T, subject, issuer byte, until int) []byte {
	t.Helper()
	key := func(b byte) ed25519.PrivateKey {
		return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{b}, ed25519.SeedSize))
	}
	template := func(b byte) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: string(b)}, NotAfter: day(until), IsCA: true, BasicConstraintsValid: true}
	}
	der, err := x509.CreateCertificate(rand.Reader, template(subject), template(issuer), key(subject).Public(), key(issuer))
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func TestExpiry(t *testing.T) {
	chain := [][]byte{issue(t, 'l', 'i', 20), issue(t, 'i', 'r', 15)}
	if got := ChainExpiry(tls.Certificate{Certificate: chain}); !got.Equal(day(15)) {
		t.Errorf("the chain expires at %v, and not with its intermediate", got)
	}
	root, renewed, old, next := issue(t, 'r', 'r', 10), issue(t, 'r', 'r', 25), issue(t, 'o', 'o', 2), issue(t, 'n', 'n', 30)
	for name, c := range map[string]struct {
		bundle, chain [][]byte
		want          int
	}{
		"only the issuer counts": {[][]byte{old, root, next}, chain, 10},
		"a renewed issuer":       {[][]byte{root, renewed}, chain, 25},
		"authorities of clients": {[][]byte{next, {1}, old}, nil, 2},
	} {
		var bundle []byte
		for _, der := range c.bundle {
			bundle = append(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		}
		if got := AuthorityExpiry(bundle, c.chain); !got.Equal(day(c.want)) {
			t.Errorf("%s: %v, want %v", name, got, day(c.want))
		}
	}
}

func TestWarning(t *testing.T) {
	for today, want := range map[int]string{
		6:  "",
		7:  "the peer certificate (--peer-cert) expires at 2030-01-20T00:00:00Z",
		21: "the peer certificate (--peer-cert) expired at 2030-01-20T00:00:00Z",
	} {
		if got := Warning(KindPeer, day(20), day(today)); got != want {
			t.Errorf("day %d: %q, want %q", today, got, want)
		}
	}
}
