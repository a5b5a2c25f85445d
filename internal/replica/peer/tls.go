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

// newTrust reads the files. The error names every fault.
func newTrust(c *Config) (*trust, error) {
	host, _, err := net.SplitHostPort(cmp.Or(c.Advertise, c.Listen))
	if err != nil {
		return nil, err
	}
	loader := &trustLoader{config: c, host: host}
	current, err := reload.New(c.Logger, c.Now, loader.load, c.Cert, c.Key, c.CA)
	if err != nil {
		return nil, err
	}
	return &trust{current}, nil
}

// trustLoader refuses to replace a good certificate with one that other members would refuse. Open
// connections would hide that mistake until the next election. Package reload serializes its calls,
// and repeats them after a refusal, so a certificate is taken once its authority or its time has come.
type trustLoader struct {
	config *Config
	host   string // that other members dial

	inUse  *loadedTrust // nil at the start
	proven bool         // files in use have passed verification
}

func (l *trustLoader) load() (loadedTrust, error) {
	c := l.config
	loaded, err := loadTrust(c.Cert, c.Key, c.CA)
	if err != nil {
		return loadedTrust{}, err
	}
	if !l.proven && l.inUse != nil { // they may have become valid since they were loaded
		l.proven = l.inUse.verify(l.host) == nil
	}
	err = loaded.verify(l.host)
	switch {
	case err == nil:
		l.proven = true
	case l.proven:
		return loadedTrust{}, fmt.Errorf("other members would refuse the certificate %s: %w", c.Cert, err)
	default: // there is nothing better to keep, and a single node works with any certificate
		c.Logger.Warn("other members will refuse this peer certificate", "file", c.Cert, "error", err)
	}
	l.inUse = &loaded
	return loaded, nil
}

// verify checks this member's certificate as a member with the same authorities does, in both directions.
func (t loadedTrust) verify(host string) error {
	chain, err := x509.ParseCertificates(bytes.Join(t.Certificates[0].Certificate, nil))
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{Roots: t.RootCAs, Intermediates: x509.NewCertPool(), DNSName: host}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	// Verify is content with any one of several usages.
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := chain[0].Verify(options); err != nil {
			return fmt.Errorf("%w; it must be valid now, come from the peer CA, name %s, and allow serverAuth and clientAuth", err, host)
		}
	}
	return nil
}

func loadTrust(certFile, keyFile, caFile string) (loadedTrust, error) {
	var faults []error
	cert, err := textfile.KeyPair(certFile, keyFile)
	if err != nil {
		faults = append(faults, fmt.Errorf("certificate %s with key %s: %w", certFile, keyFile, err))
	}
	authorities := x509.NewCertPool()
	pem, err := textfile.ReadPEM(caFile)
	switch {
	case err != nil:
		faults = append(faults, fmt.Errorf("authority: %w", err))
	case !authorities.AppendCertsFromPEM(pem):
		faults = append(faults, fmt.Errorf("peer CA %s: the file has no certificate in PEM format", caFile))
	}
	config := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             []string{protocol},
		Certificates:           []tls.Certificate{cert},
		RootCAs:                authorities,
		ClientCAs:              authorities,
		ClientAuth:             tls.RequireAndVerifyClientCert,
		SessionTicketsDisabled: true, // every connection must show its certificate
	}
	return loadedTrust{config, certwatch.ChainExpiry(cert), certwatch.AuthorityExpiry(pem, cert.Certificate)}, errors.Join(faults...)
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
