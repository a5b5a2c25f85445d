package peer

import (
	"crypto/x509"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestWrongCertificateIsRefused(t *testing.T) {
	ours := newAuthority(t)
	for _, c := range []struct {
		name   string
		signer *authority
		change func(*x509.Certificate)
		want   string
	}{
		{"for servers only", ours, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] }, "incompatible key usage"},
		{"for clients only", ours, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:] }, "incompatible key usage"},
		{"another authority", newAuthority(t), func(*x509.Certificate) {}, "unknown authority"},
		{"expired", ours, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }, "is after"},
		{"not yet valid", ours, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(30 * time.Minute) }, "is before"},
		{"another name", ours, func(c *x509.Certificate) { c.IPAddresses = nil }, "IP SANs"},
	} {
		t.Run(c.name, func(t *testing.T) {
			wrong := member()
			c.change(wrong)
			clock := &manualClock{at: time.Now()}
			log := &logged{}
			config := c.signer.files(t, wrong, ours)
			config.Now = clock.now
			config.Logger = log.logger()
			n := start(t, config, named("itself"))
			if !strings.Contains(log.String(), "will refuse") {
				t.Errorf("no warning at the start: %s", log)
			}
			refuses := func(signer *authority, certificate *x509.Certificate) bool {
				signer.write(t, config, certificate, ours)
				later(t, config.Cert, clock)
				return n.Stats().FilesInvalid
			}
			if refuses(c.signer, wrong) {
				t.Error("a renewal was refused in favor of a certificate that is no better")
			}
			if refuses(ours, member()) {
				t.Error("a good certificate was refused")
			}
			before := len(log.String())
			if !refuses(c.signer, wrong) {
				t.Error("a wrong certificate replaced a good one")
			}
			if said := log.String()[before:]; !strings.Contains(said, c.want) {
				t.Errorf("the log lacks %q: %s", c.want, said)
			}
			answers(t, n, n.Address(), "itself")
		})
	}
}

// later lets a change be noticed, even within the resolution of file times.
func later(t *testing.T, file string, clock *manualClock) {
	t.Helper()
	changed := clock.now().Add(time.Hour)
	if err := os.Chtimes(file, changed, changed); err != nil {
		t.Fatal(err)
	}
	clock.move(2 * time.Second)
}

func TestRefusedCertificateIsTriedAgain(t *testing.T) {
	before := newAuthority(t)
	after := newAuthority(t)
	clock := &manualClock{at: time.Now()}
	config := before.files(t, member(), before)
	config.Now = clock.now
	n := start(t, config, nil)

	renewed := member()
	renewed.NotBefore = time.Now().Add(2 * time.Second).Truncate(time.Second)
	renewed.NotAfter = renewed.NotBefore.Add(2 * time.Hour)
	after.write(t, config, renewed, before)
	later(t, config.Cert, clock)
	if !n.Stats().FilesInvalid {
		t.Fatal("a certificate was accepted before its authority")
	}
	if err := os.WriteFile(config.CA, slices.Concat(before.pem, after.pem), 0o600); err != nil {
		t.Fatal(err)
	}
	until(t, "the certificate is in use", func() bool {
		clock.move(2 * time.Second)
		s := n.Stats()
		return !s.FilesInvalid && s.CertificateExpires.Equal(renewed.NotAfter)
	})
	if time.Now().Before(renewed.NotBefore) {
		t.Error("a certificate was accepted before its time")
	}
}
