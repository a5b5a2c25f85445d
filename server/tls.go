package server

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"time"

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
	current, err := reload.New(c.Logger, c.Now, c.load, files...)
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

func (c TLSConfig) load() (loadedTLS, error) {
	config := loadedTLS{Config: &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"}}}
	var faults []error
	cert, err := textfile.KeyPair(c.Cert, c.Key)
	if err != nil {
		faults = append(faults, fmt.Errorf("TLS certificate %s with key %s: %w", c.Cert, c.Key, err))
	}
	if key, ok := cert.PrivateKey.(crypto.Signer); ok {
		cert.PrivateKey = newQueuedSigner(key)
	}
	config.Certificates = []tls.Certificate{cert}
	config.expires = certwatch.ChainExpiry(cert)
	if c.ClientCA != "" {
		config.ClientAuth = tls.RequireAndVerifyClientCert
		config.ClientCAs = x509.NewCertPool()
		pem, err := textfile.ReadPEM(c.ClientCA)
		switch {
		case err != nil:
			faults = append(faults, fmt.Errorf("TLS client CA: %w", err))
		case !config.ClientCAs.AppendCertsFromPEM(pem):
			faults = append(faults, fmt.Errorf("TLS client CA %s: the file has no certificate in PEM format", c.ClientCA))
		}
		config.clientCAExpires = certwatch.AuthorityExpiry(pem, nil)
		config.clientCADigest = digestOfAuthorities(pem)
	}
	return config, errors.Join(faults...)
}
