package servecmd

import (
	"strings"
	"testing"
)

func TestWildcardWarning(t *testing.T) {
	for _, c := range []struct {
		httpAddr, public string
		want             int
	}{
		{"0.0.0.0:8080", "", 1},
		{"[::]:8080", "", 1},
		{":8080", "", 1},
		{"127.0.0.1:8080", "http://0.0.0.0:8080", 1},
		{"127.0.0.1:8080", "http://[::]", 1},
		{"0.0.0.0:8080", "https://authz.example.com", 0},
		{"10.0.0.7:8080", "", 0},
		{"127.0.0.1:8080", "", 0},
	} {
		f := serveFlags{httpAddr: c.httpAddr, public: c.public, inMemory: true}
		if got := strings.Count(strings.Join(f.warnings(), "\n"), "--public-url"); got != c.want {
			t.Errorf("--http-addr %q with --public-url %q: %d warnings, want %d", c.httpAddr, c.public, got, c.want)
		}
	}
}
