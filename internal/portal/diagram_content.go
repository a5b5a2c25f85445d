package portal

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/pemba-authz/pemba/internal/format/xmlfile"
)

// Limits of the content of a diagram, in bytes.
const (
	maxContent = 2 << 20
	maxPlain   = 40 << 10 // as JSON; more is stored compressed
	maxPacked  = 32 << 10 // compressed, in one document
)

// contentDoc is the content of a diagram, in Text or Gzip. A gzip stream that does not fit
// continues in further documents, so a release that ignores them fails to read the content
// instead of returning a part.
type contentDoc struct {
	Text     string `json:"text"`
	Gzip     []byte `json:"gzip,omitempty"`
	More     int    `json:"more,omitempty"`     // number of further documents
	Encoding string `json:"encoding,omitempty"` // of the file that the text came from
}

// contentPartKey is the key of the i-th document of a content.
func contentPartKey(company, id string, i int) string {
	if i == 0 {
		return contentKey(company, id)
	}
	return contentKey(company, id) + "/" + strconv.Itoa(i)
}

// readContent checks the content of a diagram, and returns its documents.
func readContent(text, encoding string) ([]contentDoc, error) {
	file, err := xmlfile.Encode(text, encoding)
	if err != nil {
		return nil, invalid("encoding", "%v", err)
	}
	if len(file) > maxContent {
		return nil, invalid("content", "the content has %d bytes; at most %d (2 MiB) are allowed: split the diagram", len(file), maxContent)
	}
	if len(text) <= maxPlain {
		d := contentDoc{Text: text, Encoding: encoding}
		if plain, err := json.Marshal(d); err != nil || len(plain) <= maxPlain {
			return []contentDoc{d}, err
		}
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = io.WriteString(w, text)
	if err := errors.Join(err, w.Close()); err != nil {
		return nil, err
	}
	var parts []contentDoc
	for part := range slices.Chunk(packed.Bytes(), maxPacked) {
		parts = append(parts, contentDoc{Gzip: part})
	}
	parts[0].More = len(parts) - 1
	parts[0].Encoding = encoding
	return parts, nil
}

// replaceContent plans to replace the content of a diagram; no parts delete it. The action
// fails if the content is saved meanwhile, which could leave parts behind.
func (v *view) replaceContent(ctx context.Context, a *action, id string, parts []contentDoc) error {
	head := contentKey(v.caller.Company, id)
	version, err := v.document(head, &struct{}{})
	if err != nil {
		return err
	}
	first := drop(head)
	if len(parts) > 0 {
		first = put(head, parts[0])
	}
	a.document(at(version, first))
	written := map[string]bool{}
	for i := 1; i < len(parts); i++ {
		key := contentPartKey(v.caller.Company, id, i)
		written[key] = true
		a.document(put(key, parts[i]))
	}
	for doc, err := range v.snap.Documents(ctx, head+"/", "") {
		if err != nil {
			return err
		}
		if !written[doc.Key] {
			a.document(drop(doc.Key))
		}
	}
	return nil
}

// content returns the content of a diagram of the caller's company.
func (v *view) content(id string) (text, encoding string, err error) {
	var d contentDoc
	if _, err := v.document(contentKey(v.caller.Company, id), &d); err != nil || d.Gzip == nil {
		return d.Text, d.Encoding, err
	}
	for i := 1; i <= d.More; i++ {
		var part contentDoc
		if _, err := v.document(contentPartKey(v.caller.Company, id, i), &part); err != nil {
			return "", "", err
		}
		d.Gzip = append(d.Gzip, part.Gzip...)
	}
	var unpacked []byte
	r, err := gzip.NewReader(bytes.NewReader(d.Gzip))
	if err == nil {
		unpacked, err = io.ReadAll(r)
	}
	if err != nil {
		return "", "", fmt.Errorf("decompressing the content of the diagram %s: %w", id, err)
	}
	return string(unpacked), d.Encoding, nil
}
