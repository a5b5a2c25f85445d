// Package xmlfile converts an XML file to UTF-8 and back. The byte order mark and the line
// ends stay in the text, so the text and the name of the encoding reproduce the file.
// Encodings have the names that browsers use; "" is UTF-8.
package xmlfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
)

var declaration = regexp.MustCompile(`^\s*<\?xml[^>]*encoding\s*=\s*["']([\w.:-]+)`)

// Decode returns the text of a file and the name of its encoding.
func Decode(file []byte) (text, name string, err error) {
	text, name, err = decode(file)
	if strings.Contains(text, "\x00") { // which XML never has
		return "", "", errors.New("it is not UTF-8 text; save it as UTF-8")
	}
	return text, name, err
}

func decode(file []byte) (text, name string, err error) {
	switch {
	case bytes.HasPrefix(file, []byte("\xff\xfe")):
		name = "utf-16le"
	case bytes.HasPrefix(file, []byte("\xfe\xff")):
		name = "utf-16be"
	case utf8.Valid(file): // editors convert files without updating the declaration
		return string(file), "", nil
	default:
		if m := declaration.FindSubmatch(file); m != nil {
			name = strings.ToLower(string(m[1]))
		}
		if name == "" || strings.HasPrefix(name, "utf") {
			return "", "", errors.New("it is not UTF-8 and declares no other encoding; save it as UTF-8")
		}
	}
	e, err := lookup(name)
	if err != nil {
		return "", "", err
	}
	text, err = e.NewDecoder().String(string(file))
	// Decoders replace invalid bytes instead of failing.
	if back, backErr := Encode(text, name); err != nil || backErr != nil || !bytes.Equal(back, file) {
		return "", "", fmt.Errorf("it cannot be converted from %s without loss; save it as UTF-8", name)
	}
	return text, name, nil
}

// Encode returns the file that has a text in the named encoding.
func Encode(text, name string) ([]byte, error) {
	if name == "" {
		return []byte(text), nil
	}
	e, err := lookup(name)
	if err != nil {
		return nil, err
	}
	file, err := e.NewEncoder().Bytes([]byte(text))
	if err != nil {
		return nil, fmt.Errorf("the text has characters that %s cannot represent; use UTF-8", name)
	}
	return file, nil
}

func lookup(name string) (encoding.Encoding, error) {
	e, err := htmlindex.Get(name)
	if err != nil || e == encoding.Replacement || name != strings.TrimSpace(name) {
		return nil, fmt.Errorf("the encoding %.40q is not supported; use UTF-8", name)
	}
	return e, nil
}
