// Package cafile reads a PEM file of certificate authorities that changes while it is in use. An
// authority that is removed loses its trust whatever else is wrong, but none loses it because the
// file is unreadable or half-written.
package cafile

import (
	"crypto/x509"
	"fmt"
	"regexp"
	"strings"

	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/lib/reload"
)

// File holds the authorities that were last read from a file.
type File struct {
	Name string
	Pool *x509.CertPool // nil until an authority has been read; replaced, and never changed
	PEM  []byte         // the blocks in Pool, and those that it skipped as invalid
}

// block matches from the first character of a PEM block to its last, or to the end of a file that
// was cut off.
var block = regexp.MustCompile(`(?ms)^-.*?(^-----END [^\n]*-----|\z)`)

// Read reads the file again, and applies as much as it can even if it returns an error.
func (f *File) Read() error {
	text, err := textfile.ReadPEM(f.Name)
	if err != nil {
		return err
	}
	blocks, cutOff := reload.Complete(block.FindAllString(string(text), -1), block.FindAllString(string(f.PEM), -1), false)
	var fault error
	if cutOff {
		fault = fmt.Errorf("%s: the file ends in the middle of a certificate", f.Name)
	}
	pem := strings.Join(blocks, "\n")
	if f.Pool != nil && pem == string(f.PEM) {
		return fault // a new pool would have every connection verified again
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(pem)) {
		return fmt.Errorf("%s: the file has no certificate in PEM format", f.Name)
	}
	f.Pool = pool
	f.PEM = []byte(pem)
	return fault
}
