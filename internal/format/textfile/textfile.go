// Package textfile reads text files as people and their programs save them: with a byte
// order mark, in UTF-16, and with the line ends of any system. It returns UTF-8 without a
// byte order mark, in which lines end with "\n" or "\r\n". Other bytes that are not valid
// UTF-8 stay as they are: the caller knows the format of the file, and can report the
// line.
package textfile

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Mark is the byte order mark as a string.
const Mark = "\ufeff"

// ReadFile reads a whole file.
func ReadFile(name string) ([]byte, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return Decode(data)
}

// Decode decodes the complete content of a file.
func Decode(data []byte) ([]byte, error) {
	return io.ReadAll(NewReader(bytes.NewReader(data)))
}

// KeyPair reads a certificate and its key in PEM form.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// NewReader returns a reader that decodes a file while it is read.
func NewReader(r io.Reader) io.Reader {
	return &reader{bufio.NewReader(transform.NewReader(r, unicode.BOMOverride(transform.Nop)))}
}

// reader ends a line at a lone carriage return. Otherwise a comment would hide the lines after it.
type reader struct{ in *bufio.Reader }

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	for rest := p[:n]; ; {
		i := bytes.IndexByte(rest, '\r')
		if i < 0 {
			return n, err
		}
		next := rest[i+1:]
		if len(next) == 0 {
			next, _ = r.in.Peek(1) // next is empty at the end of the file
		}
		if len(next) == 0 || next[0] != '\n' {
			rest[i] = '\n'
		}
		rest = rest[i+1:]
	}
}
