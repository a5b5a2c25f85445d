package server

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/pemba-authz/pemba/internal/format/cafile"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/lib/certwatch"
	"github.com/pemba-authz/pemba/internal/lib/reload"
)

// TLSConfig names the PEM files for a listener. They are read again when they
// change; open connections keep the old certificate. A connection is closed when its
// client's certificate expires or loses its authority.
type TLSConfig struct {
	Cert, Key string // certificate (with its chain) and private key of the server
	ClientCA  string // "": clients need no certificate

	Logger *slog.Logger     // nil: slog.Default()
	Now    func() time.Time // nil: time.Now
}

// TLS is the configuration of a listener that follows its files.
type TLS struct {
	Config  *tls.Config
	current *reload.Value[loadedTLS]
}

type loadedTLS struct {
	*tls.Config
	expires, clientCAExpires time.Time
	clientCADigest           []byte
}

// LoadTLS reads the files and reports all faults.
func LoadTLS(c TLSConfig) (*TLS, error) {
	if c.Cert == "" || c.Key == "" {
		return nil, errors.New("TLS needs a certificate and its key")
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	files := []string{c.Cert, c.Key}
	if c.ClientCA != "" {
		files = append(files, c.ClientCA)
	}
	loader := &tlsLoader{config: c, clientCA: cafile.File{Name: c.ClientCA}}
	current, err := reload.New(c.Logger, c.Now, loader.load, files...)
	if err != nil {
		return nil, err
	}
	base := current.Get().Clone()
	roots := func() *x509.CertPool { return current.Get().ClientCAs }
	base.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if c.ClientCA == "" {
			return current.Get().Config, nil
		}
		socket := hello.Conn
		config := current.Get().Clone()
		if counted, ok := socket.(*countedConn); ok {
			socket = counted.Conn
		}
		config.VerifyConnection = func(state tls.ConnectionState) error {
			certwatch.Watch(socket, certwatch.Peer{Chain: state.PeerCertificates, Usage: x509.ExtKeyUsageClientAuth, Roots: roots}, c.Logger)
			return nil
		}
		return config, nil
	}
	return &TLS{base, current}, nil
}

// tlsLoader loads the certificate and the client CAs independently, so that a fault in one does not
// hold back a change of the other. Its fields have what was last valid.
type tlsLoader struct {
	config   TLSConfig
	cert     tls.Certificate
	clientCA cafile.File
}

func (l *tlsLoader) load() (loadedTLS, error) {
	faults := []error{l.loadCertificate()}
	loaded := loadedTLS{
		Config:  &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}, Certificates: []tls.Certificate{l.cert}},
		expires: certwatch.ChainExpiry(l.cert),
	}
	if l.config.ClientCA != "" {
		if err := l.clientCA.Read(); err != nil {
			faults = append(faults, fmt.Errorf("TLS client CA: %w", err))
		}
		loaded.ClientAuth = tls.RequireAndVerifyClientCert
		loaded.ClientCAs = l.clientCA.Pool
		loaded.clientCAExpires = certwatch.AuthorityExpiry(l.clientCA.PEM, nil)
		loaded.clientCADigest = digestOfAuthorities(l.clientCA.PEM)
	}
	return loaded, reload.Partial(errors.Join(faults...))
}

func (l *tlsLoader) loadCertificate() error {
	cert, err := textfile.KeyPair(l.config.Cert, l.config.Key)
	if err != nil {
		return fmt.Errorf("TLS certificate %s with key %s: %w", l.config.Cert, l.config.Key, err)
	}
	if key, ok := cert.PrivateKey.(crypto.Signer); ok {
		cert.PrivateKey = newQueuedSigner(key)
	}
	l.cert = cert
	return nil
}
