package servecmd

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/cli"
)

func TestFromHere(t *testing.T) {
	for addr, want := range map[string]string{
		"127.0.0.1:50051": "127.0.0.1:50051",
		"10.0.0.7:50051":  "10.0.0.7:50051",
		"0.0.0.0:50051":   "localhost:50051",
		"[::]:8080":       "localhost:8080",
		":8080":           "localhost:8080",
	} {
		if got := fromHere(addr); got != want {
			t.Errorf("%s is reached at %s, not %s", addr, want, got)
		}
	}
}

// TestFirstRun: a server with the portal and no company says how to create one.
func TestFirstRun(t *testing.T) {
	var out strings.Builder
	a := &cli.App{Stdout: &out, Format: "auto"}
	if err := printFirstRun(a, "http://127.0.0.1:8080/console/first", "a-code"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"http://127.0.0.1:8080/console/first", "a-code", "pemba company create NAME --admin EMAIL"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, &out)
		}
	}
}
