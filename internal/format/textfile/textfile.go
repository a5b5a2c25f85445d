// Package textfile reads text files as people and their programs save them: in UTF-8 or
// what their byte order mark says, and with the line ends of any system. It returns UTF-8
// without a byte order mark, in which lines end with "\n" or "\r\n". It guesses no other
// encoding, because a wrong guess changes names and ids unnoticed.
package textfile

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Mark is the byte order mark as a string.
const Mark = "\ufeff"

// ErrEncoding is the cause of every EncodingError.
var ErrEncoding = errors.New("not UTF-8 text: save the file as UTF-8")

// EncodingError reports the first line that is not text.
type EncodingError struct {
	Line int // from 1
}

func (e *EncodingError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, ErrEncoding) }

// Unwrap returns ErrEncoding.
func (e *EncodingError) Unwrap() error { return ErrEncoding }

// ReadFile reads a whole file. Its errors name the file.
func ReadFile(name string) ([]byte, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text, err := Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// ReadDamaged is ReadFile for a file whose intact lines count even if others are not text. damage
// is the error that ReadFile returns for those.
func ReadDamaged(name string) (text string, damage, err error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return "", nil, err
	}
	if _, err := Decode(data); err != nil {
		damage = fmt.Errorf("%s: %w", name, err)
	}
	all, err := io.ReadAll(NewUncheckedReader(bytes.NewReader(data)))
	return string(all), damage, err
}

// Decode decodes the complete content of a file.
func Decode(data []byte) ([]byte, error) {
	return io.ReadAll(NewReader(bytes.NewReader(data)))
}

// ReadPEM reads a PEM file. Only its blocks need to be text: OpenSSL writes attributes above
// them in Latin-1.
func ReadPEM(name string) ([]byte, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(NewUncheckedReader(bytes.NewReader(data)))
}

// KeyPair reads a certificate and its key in PEM form.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// NewReader returns a reader that decodes a file while it is read. It delivers the text
// before an EncodingError, and then repeats that error. Its first read waits for three
// bytes, so it is not for a terminal.
func NewReader(r io.Reader) io.Reader {
	return &checkedReader{in: transform.NewReader(NewUncheckedReader(r), encoding.UTF8Validator)}
}

// NewUncheckedReader is NewReader for input that need not be text: it passes on the bytes
// that NewReader refuses.
func NewUncheckedReader(r io.Reader) io.Reader {
	return &reader{bufio.NewReader(transform.NewReader(r, unicode.BOMOverride(transform.Nop)))}
}

// checkedReader finds the line of an encoding error.
type checkedReader struct {
	in    io.Reader
	lines int   // complete lines that have been delivered
	fault error // once it is set, nothing more is delivered
}

func (r *checkedReader) Read(p []byte) (int, error) {
	if r.fault != nil {
		return 0, r.fault
	}
	n, err := r.in.Read(p)
	// Zero bytes are valid UTF-8, but occur only in binary files, UTF-32, and UTF-16 without a mark.
	text, _, hasZero := bytes.Cut(p[:n], []byte{0})
	r.lines += bytes.Count(text, []byte("\n"))
	if hasZero || errors.Is(err, encoding.ErrInvalidUTF8) {
		r.fault = &EncodingError{Line: r.lines + 1}
		return len(text), r.fault
	}
	return n, err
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
