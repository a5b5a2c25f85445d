package fgafile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUnreadStoreContent(t *testing.T) {
	const model = "model: >\n  model\n    schema 1.1\n  type user\n\n  # a wrapped\n  comment\n"
	for text, want := range map[string]string{
		model + "\n  type doc\n": "<nil>",
		model + "  type doc\n":   `:8: YAML joins "type doc"`,
		model + "tests: [{check: [{context: {assertions: {viewer: true}}}]}]":      `inside "context"`,
		model + "tests: [{list_objects: [{context: {assertions: {viewer: []}}}]}]": `inside "context"`,
		model + "tests: [{list_users: [{context: {assertions: {viewer: {}}}}]}]":   `inside "context"`,
	} {
		path := filepath.Join(t.TempDir(), "store.fga.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, readErr := ReadStore(path)
		_, uploadErr := ParseUpload(path, []byte(text))
		if !strings.Contains(fmt.Sprint(readErr), want) || !strings.Contains(fmt.Sprint(uploadErr), want) {
			t.Errorf("%q: got %v and %v, want %s", text, readErr, uploadErr, want)
		}
	}
}
