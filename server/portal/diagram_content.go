package portal

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Limits of the content of a diagram, in bytes.
const (
	maxContent = 256 << 10
	maxPlain   = 40 << 10 // as JSON; more is stored compressed, to fit into a document
	maxPacked  = 32 << 10
)

// contentDoc is the content of a diagram, in one of its two fields.
type contentDoc struct {
	Text string `json:"text"`
	Gzip []byte `json:"gzip,omitempty"`
}

// readContent checks the content of a diagram, and returns its stored form.
func readContent(text string) (contentDoc, error) {
	d := contentDoc{Text: text}
	if len(text) > maxContent {
		return d, invalid("content", "it has %d bytes; at most %d are allowed: split the diagram", len(text), maxContent)
	}
	if plain, err := json.Marshal(d); err != nil || len(plain) <= maxPlain {
		return d, err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := io.WriteString(w, text)
	if err := errors.Join(err, w.Close()); err != nil {
		return d, err
	}
	if packed.Len() > maxPacked {
		return d, invalid("content", "it has %d bytes when compressed; at most %d are allowed: split the diagram", packed.Len(), maxPacked)
	}
	return contentDoc{Gzip: packed.Bytes()}, nil
}

// content returns the content of a diagram of the caller's company.
func (v *view) content(id string) (string, error) {
	var d contentDoc
	if _, err := v.document(contentKey(v.caller.Company, id), &d); err != nil || d.Gzip == nil {
		return d.Text, err
	}
	var text []byte
	r, err := gzip.NewReader(bytes.NewReader(d.Gzip))
	if err == nil {
		text, err = io.ReadAll(r)
	}
	if err != nil {
		return "", fmt.Errorf("unpacking the content of the diagram %s: %w", id, err)
	}
	return string(text), nil
}
