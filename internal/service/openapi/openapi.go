// Package openapi holds the descriptions of the HTTP API, which `make gen` writes.
package openapi

import (
	"bytes"
	_ "embed"
	"encoding/json"
)

var (
	//go:embed v2.json
	v2 []byte
	//go:embed v3.1.json
	v3 []byte
)

// V2 returns the description in OpenAPI 2.0 of the server at publicURL.
func V2(publicURL string) ([]byte, error) { return withURL(v2, publicURL) }

// V3 returns the description in OpenAPI 3.1 of the server at publicURL.
func V3(publicURL string) ([]byte, error) { return withURL(v3, publicURL) }

func withURL(document []byte, publicURL string) ([]byte, error) {
	quoted, err := json.Marshal(publicURL)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = json.Compact(&out, bytes.ReplaceAll(document, []byte("{public-url}"), quoted[1:len(quoted)-1]))
	return out.Bytes(), err
}
