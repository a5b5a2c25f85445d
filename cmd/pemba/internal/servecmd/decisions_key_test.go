package servecmd

import (
	"os"
	"path/filepath"
	"testing"
)

// TestHashKeyIsStable has the keys that 0.11.0 reads from these files.
func TestHashKeyIsStable(t *testing.T) {
	for file, want := range map[string]string{
		"\ufeffkey\r\n":           "key",
		"\x93\xe9\x00\r\x80\r\nk": "\x93\xe9\x00\n\x80\r\nk",
		"\xff\xfek\x00":           "k",
		"k\x00\xe9\x00":           "ké",
		"\x00k\xd8\x00":           "k\ufffd",
		"\x00\x00k\xe9":           "\x00\x00k\xe9",
	} {
		name := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := readHashKey(name); err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v; want %q", file, got, err, want)
		}
	}
}
