package server_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

func TestLocalOnly(t *testing.T) {
	p := servertest.Listen(t, func(c *server.Config) { c.LocalOnly = true })
	web, err := p.NewHTTP(server.HTTPConfig{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = web.Close() })
	for _, c := range []struct {
		host, header string
		refused      bool
	}{
		{host: "localhost"},
		{host: "LOCALHOST.:8080"},
		{host: "authz.localhost:8080"},
		{host: "127.0.0.2:8080"},
		{host: "[::1]:8080"},
		{host: "0.0.0.0:8080"},
		{host: "host.docker.internal:8080"},
		{host: "Host.Containers.Internal."},
		{host: "host.docker.internal.example.com", refused: true},
		{host: "authz.internal:8080", refused: true},
		{host: "host.docker.internal", header: "X-Forwarded-For", refused: true},
		{host: "authz.example.com", refused: true},
		{host: "localhost.example.com:8080", refused: true},
		{host: "notlocalhost", refused: true},
		{host: "192.0.2.1:8080", refused: true},
		{host: "localhost", header: "X-Forwarded-For", refused: true},
		{host: "localhost", header: "X-Forwarded-Host", refused: true},
		{host: "localhost", header: "X-Forwarded-Proto", refused: true},
		{host: "localhost", header: "X-Real-IP", refused: true},
		{host: "localhost", header: "Forwarded", refused: true},
		{host: "localhost", header: "Via", refused: true},
	} {
		ctx := t.Context()
		header := http.Header{"Content-Type": {"application/json"}}
		if c.header != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, c.header, "192.0.2.7")
			header.Set(c.header, "192.0.2.7")
		}
		for _, route := range []string{"POST /v1/schema/read", "POST /v1/relationships/exportbulk", "GET /stores", "GET /console/", "GET /livez"} {
			method, path, _ := strings.Cut(route, " ")
			r := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader("{}"))
			r.Host = c.host
			r.Header = header.Clone()
			out := httptest.NewRecorder()
			web.ServeHTTP(out, r)
			if want := c.refused && path != "/livez"; (out.Code == http.StatusForbidden) != want {
				t.Errorf("%+v, %s: %d %.200s", c, route, out.Code, out.Body)
			}
		}

		conn := p.Dial(t, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithAuthority(c.host))
		_, unary := v1.NewSchemaServiceClient(conn).ReadSchema(ctx, &v1.ReadSchemaRequest{})
		export, streamed := v1.NewPermissionsServiceClient(conn).ExportBulkRelationships(ctx, &v1.ExportBulkRelationshipsRequest{})
		if streamed == nil {
			_, streamed = export.Recv()
		}
		for _, err := range []error{unary, streamed} {
			refused := status.Code(err) == codes.PermissionDenied && strings.Contains(err.Error(), "--allow-unauthenticated")
			if refused != c.refused {
				t.Errorf("%+v, gRPC: %v", c, err)
			}
		}
		if _, err := healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{}); err != nil {
			t.Errorf("%+v, health: %v", c, err)
		}
	}
}

func TestProfilesBeyondLoopback(t *testing.T) {
	const admin, writer, scoped = "an-admin-key-of-this-test", "a-write-key-of-this-test", "a-scoped-key-of-this-test"
	keyFile := filepath.Join(t.TempDir(), "keys")
	line := fmt.Sprintf("team admin sha256:%x types=doc\n", sha256.Sum256([]byte(scoped)))
	if err := os.WriteFile(keyFile, []byte(line), 0o600); err != nil {
		t.Fatal(err)
	}
	keyed := servertest.Listen(t, func(c *server.Config) {
		keys := []server.Key{servertest.MustKey(t, admin), servertest.MustKey(t, "write="+writer)}
		c.Auth = servertest.MustAuth(t, server.AuthConfig{Keys: keys, KeyFile: keyFile})
	})
	keyless := servertest.Listen(t, func(c *server.Config) { c.LocalOnly = true })
	const near, far = "127.0.0.1:1", "192.0.2.7:1"
	for _, c := range []struct {
		server         *servertest.Port
		from, url, key string
		want           int
	}{
		{keyed, near, "localhost/debug/pprof/heap", "", http.StatusOK},
		{keyed, near, "metrics.example.com/debug/pprof/heap", "", http.StatusUnauthorized},
		{keyed, far, "localhost/debug/pprof/heap", "", http.StatusUnauthorized},
		{keyed, far, "localhost/debug/pprof/cmdline", "wrong", http.StatusForbidden},
		{keyed, far, "localhost/debug/pprof/heap", writer, http.StatusForbidden},
		{keyed, far, "localhost/debug/pprof/heap", scoped, http.StatusForbidden},
		{keyed, far, "metrics.example.com/debug/pprof/heap", admin, http.StatusOK},
		{keyed, far, "metrics.example.com/metrics", "", http.StatusOK},
		{keyed, far, "metrics.example.com/livez", "", http.StatusOK},
		{keyless, near, "localhost/debug/pprof/heap", "", http.StatusOK},
		{keyless, far, "localhost/debug/pprof/heap", "", http.StatusForbidden},
		{keyless, far, "metrics.example.com/metrics", "", http.StatusOK},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+c.url, nil)
		r.RemoteAddr = c.from
		r.Header.Set("Authorization", "Bearer "+c.key)
		out := httptest.NewRecorder()
		c.server.MetricsHandler().ServeHTTP(out, r)
		if out.Code != c.want || strings.Contains(out.Body.String(), "not valid here") != (c.key == "wrong") {
			t.Errorf("%+v: %d %.200q", c, out.Code, out.Body)
		}
	}
}
