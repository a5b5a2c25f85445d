// Package humanize formats counts, words and values for people.
package humanize

import (
	"bytes"
	"encoding/json"
	"strings"
	"unicode/utf8"
)

// Capital capitalizes the first letter of a sentence.
func Capital(text string) string {
	_, size := utf8.DecodeRuneInString(text)
	return strings.ToUpper(text[:size]) + text[size:]
}

// Indefinite adds the article to the name of a role: "an editor", "a user".
func Indefinite(role string) string {
	if strings.IndexAny(role, "aeio") == 0 {
		return "an " + role
	}
	return "a " + role
}

// JSON encodes a value on one line, without escaping characters for HTML.
func JSON(value any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(value); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}
