package deploy

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const viewerSchema = "definition user {}\ndefinition document {\n\trelation viewer: user\n}\n"

func must(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := run(t, program, args...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
	return out
}

func tempFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// startNginx runs nginx/pemba.conf in front of a node, and returns its address and CA file.
func startNginx(t *testing.T, n *process, bodyLimit string) (address, ca string) {
	t.Helper()
	dir, address, probe := t.TempDir(), freeAddress(t), freeAddress(t)
	host, _, _ := net.SplitHostPort(address)
	must(t, "sh", "compose/peer-certs.sh", dir, host)
	site := strings.NewReplacer("127.0.0.1:8080", strings.TrimPrefix(n.HTTP, "http://"), "127.0.0.1:50051", n.GRPC,
		"client_max_body_size 0", "client_max_body_size "+bodyLimit,
		"listen 443", "listen "+address, "/etc/nginx/pemba", filepath.Join(dir, host)).Replace(read(t, "deploy/nginx/pemba.conf"))
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		site += fmt.Sprintf("%s_temp_path %[1]s;\n", module)
	}
	config := fmt.Sprintf("daemon off; master_process off; pid pid; events {}\nhttp { access_log off;\n%s server { listen %s; return 200; } }", site, probe)
	c := exec.CommandContext(t.Context(), "nginx", "-p", dir, "-e", "stderr", "-c", tempFile(t, "nginx.conf", config))
	c.Stderr = t.Output()
	bind(c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() }) // the context kills it
	(&process{Metrics: "http://" + probe}).await(t, "/", func(code int, _ string) bool { return code == http.StatusOK })
	return address, filepath.Join(dir, "ca.crt")
}

// TestNginx watches and imports through nginx, whose response buffering is on.
func TestNginx(t *testing.T) {
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("nginx is not on PATH: install nginx")
	}
	node := start(t, []string{
		"serve", "--in-memory", "-o", "jsonl", "--grpc-preshared-key", testKey, "--bootstrap", tempFile(t, "schema.zed", viewerSchema),
		"--grpc-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0", "--metrics-addr", "127.0.0.1:0",
	}, nil)
	address, ca := startNginx(t, node, "0")
	cli := func(args ...string) string {
		return must(t, pemba, append(args, "--endpoint", address, "--ca", ca, "--token", testKey)...)
	}
	roots := x509.NewCertPool()
	if pem, err := os.ReadFile(ca); err != nil || !roots.AppendCertsFromPEM(pem) {
		t.Fatalf("reading %s: %v", ca, err)
	}
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	firstLine := func(path, body, want string) string {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+address+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Authorization", "Bearer "+testKey)
		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = response.Body.Close() }()
		line, err := bufio.NewReader(response.Body).ReadString('\n')
		_, after, found := strings.Cut(strings.ReplaceAll(line, " ", ""), want)
		if !found {
			t.Fatalf("%s: %s, %q, %v; want %s", path, response.Status, line, err, want)
		}
		return after
	}

	token, _, _ := strings.Cut(firstLine("/v1/schema/read", "{}", `"token":"`), `"`)
	cli("relationship", "create", "document:plan", "viewer", "user:anne")
	firstLine("/v1/watch", fmt.Sprintf(`{"optionalStartCursor":{"token":%q}}`, token), `"anne"`)

	const count = 3000 // 1.5 MB in one request; nginx allows 1 MiB by default
	var lines, messages strings.Builder
	for i := range count {
		fmt.Fprintf(&lines, "document:%0500d#viewer@user:grpc\n", i)
		fmt.Fprintf(&messages, `{"relationships":[{"resource":{"objectType":"document","objectId":"%0500d"},"relation":"viewer","subject":{"object":{"objectType":"user","objectId":"http"}}}]}`+"\n", i)
	}
	cli("relationship", "import", tempFile(t, "import.txt", lines.String()))
	firstLine("/v1/relationships/importbulk", messages.String(), fmt.Sprintf(`"numLoaded":"%d"`, count))

	address, ca = startNginx(t, node, "1m") // the command splits its batches
	cli("relationship", "import", tempFile(t, "import.txt", strings.ReplaceAll(lines.String(), "grpc", "split")))
	if got := strings.Count(cli("relationship", "export"), "#viewer@"); got != 3*count+1 {
		t.Errorf("the export has %d relationships, want %d", got, 3*count+1)
	}
}
