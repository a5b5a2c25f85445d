package main

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/clitest"
)

// TestTransport tries TLS and plain text against both, and what the errors
// suggest.
func TestTransport(t *testing.T) {
	web := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	defer web.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	empty := filepath.Join(t.TempDir(), "empty.pem")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	none := func(g *grpc.Server) { v1.RegisterSchemaServiceServer(g, &v1.UnimplementedSchemaServiceServer{}) }
	secure, _ := clitest.ListenAt(t, "127.0.0.1:0", none, grpc.Creds(credentials.NewServerTLSFromCert(&web.TLS.Certificates[0])))
	plain, _ := clitest.ListenAt(t, "127.0.0.1:0", none)
	closed, stop := clitest.ListenAt(t, testenv.FreeAddresses(t, 1)[0], none)
	stop()
	httpPort := httptest.NewServer(http.NotFoundHandler())
	defer httpPort.Close()
	const reached = "does not implement this method"
	for _, c := range []struct {
		name string
		args []string
		code int
		want string
	}{
		{"TLS by the given CA", []string{"--endpoint", secure, "--ca", ca}, cli.ExitRefused, reached},
		{"TLS by nobody known", []string{"--endpoint", secure}, cli.ExitUnavailable, "--ca FILE"},
		{"plain text to TLS", []string{"--endpoint", secure, "--insecure"}, cli.ExitUnavailable, "omit --insecure"},
		{"plain text", []string{"--endpoint", plain, "--insecure"}, cli.ExitRefused, reached},
		{"a token in plain text", []string{"--endpoint", plain, "--insecure", "--token", "key"}, cli.ExitRefused, reached},
		{"TLS to plain text", []string{"--endpoint", plain}, cli.ExitUnavailable, "pass --insecure"},
		{"an HTTP port", []string{"--endpoint", httpPort.Listener.Addr().String(), "--insecure"}, cli.ExitUnavailable, "is an HTTP port"},
		{"nobody there", []string{"--endpoint", closed, "--insecure"}, cli.ExitUnavailable, "cannot be reached: dial tcp " + closed + ": connect: connection refused"},
		{"no certificate in the file", []string{"--endpoint", secure, "--ca", empty}, cli.ExitUsage, "has no certificate"},
		{"no such file", []string{"--endpoint", secure, "--ca", ca + "x"}, cli.ExitFailure, "no such file"},
	} {
		var stdout, stderr strings.Builder
		code := run(append([]string{"schema", "read"}, c.args...), strings.NewReader(""), &stdout, &stderr)
		if code != c.code || !strings.Contains(stderr.String(), c.want) || stdout.Len() > 0 {
			t.Errorf("%s: exit code %d, want %d; stdout %q, stderr %q, want %q in it", c.name, code, c.code, &stdout, &stderr, c.want)
		}
	}
	var out strings.Builder
	code := run([]string{"company", "list", "--endpoint", plain, "--insecure", "--token", "key"}, strings.NewReader(""), &out, &out)
	if code != cli.ExitRefused || !strings.Contains(out.String(), "runs without --portal") {
		t.Errorf("a portal command without the portal: exit code %d, %q", code, &out)
	}
}
