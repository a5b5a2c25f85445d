package certwatch

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"slices"
	"testing"
)

func TestTrustedBy(t *testing.T) {
	keys := map[string]ed25519.PrivateKey{}
	template := func(name string) *x509.Certificate {
		if keys[name] == nil {
			_, keys[name], _ = ed25519.GenerateKey(rand.Reader)
		}
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true}
	}
	issue := func(name, issuer string) []byte {
		own, parent := template(name), template(issuer)
		der, err := x509.CreateCertificate(rand.Reader, own, parent, keys[name].Public(), keys[issuer])
		if err != nil {
			t.Fatal(err)
		}
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	}
	root, other, third := issue("root", "root"), issue("other", "other"), issue("third", "third")
	left, right := issue("left", "root"), issue("right", "root")
	for name, c := range map[string]struct {
		bundle, other []byte
		trusted       bool
	}{
		"the same":          {root, root, true},
		"one of a bundle":   {slices.Concat(other, root), slices.Concat(third, root), true},
		"renewed":           {left, issue("left", "root"), true},
		"an intermediate":   {left, root, true},
		"the other's root":  {root, left, false},
		"two intermediates": {left, right, false},
		"unrelated":         {root, other, false},
	} {
		if got := TrustedBy(c.bundle, c.other) != nil; got != c.trusted {
			t.Errorf("%s: trusted is %t", name, got)
		}
	}
}
