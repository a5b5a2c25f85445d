package peer

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/pemba-authz/pemba/internal/format/cafile"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/lib/certwatch"
	"github.com/pemba-authz/pemba/internal/lib/reload"
)

// protocol is the ALPN protocol of members, which no other program uses.
const protocol = "pemba-peer"

// trust is the certificate of this member with the authority that it trusts.
type trust struct{ current *reload.Value[loadedTrust] }

type loadedTrust struct {
	*tls.Config
	expires, authorityExpires time.Time
}

// Check returns the faults that Listen would find in the configuration and its files.
func (c Config) Check() error {
	c, err := c.withDefaults()
	if err != nil || c.Cert == "" {
		return err
	}
	_, err = newTrust(&c)
	return err
}

// newTrust reads the files. The error names every fault.
func newTrust(c *Config) (*trust, error) {
	host, _, err := net.SplitHostPort(cmp.Or(c.Advertise, c.Listen))
	if err != nil {
		return nil, err
	}
	loader := &trustLoader{config: c, host: host, authorities: cafile.File{Name: c.CA}}
	current, err := reload.New(c.Logger, c.Now, loader.load, c.Cert, c.Key, c.CA)
	if err != nil {
		return nil, err
	}
	return &trust{current}, nil
}

// trustLoader refuses to replace a good certificate with one that other members would refuse. Open
// connections would hide that mistake until the next election. Package reload serializes its calls,
// and repeats them after a refusal, so a certificate is taken once its authority or its time has come.
// The authorities follow their file in any case, because one may have been removed after a leak.
type trustLoader struct {
	config *Config
	host   string // that other members dial

	authorities cafile.File
	cert        tls.Certificate // in use; empty at the start
	proven      bool            // a certificate in use has passed verification
}

func (l *trustLoader) load() (loadedTrust, error) {
	if !l.proven && l.cert.Certificate != nil { // it may have become valid since it was loaded
		l.proven = l.verify(l.cert) == nil
	}
	var faults []error
	if err := l.authorities.Read(); err != nil {
		faults = append(faults, fmt.Errorf("peer CA: %w", err))
	}
	faults = append(faults, l.loadCertificate())
	config := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{protocol},
		Certificates:           []tls.Certificate{l.cert},
		RootCAs:                l.authorities.Pool,
		ClientCAs:              l.authorities.Pool,
		ClientAuth:             tls.RequireAndVerifyClientCert,
		SessionTicketsDisabled: true, // every connection must show its certificate
	}
	loaded := loadedTrust{config, certwatch.ChainExpiry(l.cert), certwatch.AuthorityExpiry(l.authorities.PEM, l.cert.Certificate)}
	return loaded, reload.Partial(errors.Join(faults...))
}

func (l *trustLoader) loadCertificate() error {
	c := l.config
	cert, err := textfile.KeyPair(c.Cert, c.Key)
	if err != nil {
		return fmt.Errorf("certificate %s with key %s: %w", c.Cert, c.Key, err)
	}
	if l.authorities.Pool == nil { // the start fails
		return nil
	}
	err = l.verify(cert)
	switch {
	case err == nil:
		l.proven = true
	case l.proven:
		return fmt.Errorf("other members would refuse the certificate %s: %w", c.Cert, err)
	default: // there is nothing better to keep, and a single node works with any certificate
		c.Logger.Warn("other members will refuse this peer certificate", "file", c.Cert, "error", err)
	}
	l.cert = cert
	return nil
}

// verify checks this member's certificate as a member with the same authorities does, in both directions.
func (l *trustLoader) verify(cert tls.Certificate) error {
	chain, err := x509.ParseCertificates(bytes.Join(cert.Certificate, nil))
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{Roots: l.authorities.Pool, Intermediates: x509.NewCertPool(), DNSName: l.host}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	// Verify is content with any one of several usages.
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := chain[0].Verify(options); err != nil {
			return fmt.Errorf("%w; it must be valid now, come from the peer CA, name %s, and allow serverAuth and clientAuth", err, l.host)
		}
	}
	return nil
}

// server returns the listening side of a connection.
func (t *trust) server(raw net.Conn) *tls.Conn { return tls.Server(raw, t.current.Get().Config) }

// client returns the dialing side of a connection to a host.
func (t *trust) client(raw net.Conn, host string) *tls.Conn {
	config := t.current.Get().Clone()
	config.ServerName = host
	return tls.Client(raw, config)
}

// watchPeer closes a connection when the other member's certificate is no longer valid.
func (n *Network) watchPeer(c *tls.Conn, usage x509.ExtKeyUsage) {
	roots := func() *x509.CertPool { return n.trust.current.Get().RootCAs }
	certwatch.Watch(c.NetConn(), certwatch.Peer{Chain: c.ConnectionState().PeerCertificates, Usage: usage, Roots: roots}, n.config.Logger)
}
