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

// site is what a proxy stands in front of. All three server lines lead to the same server.
type site struct {
	certs      string // the directory of tls.crt, tls.key and ca.crt, for both the server and the proxy
	http, grpc string // the server's addresses
	address    string // the proxy's address
}

func newSite(t *testing.T) site {
	t.Helper()
	dir := t.TempDir()
	address := freeAddress(t)
	host, _, _ := net.SplitHostPort(address)
	const names = "authz.example.com,node-1.example.com,node-2.example.com,node-3.example.com"
	must(t, "sh", "compose/peer-certs.sh", dir, host+","+names)
	return site{certs: filepath.Join(dir, host), address: address}
}

// config returns a shipped file with the server's addresses, and with further replacements.
func (s site) config(t *testing.T, name string, replace ...string) string {
	for i := range 3 {
		node := fmt.Sprintf("node-%d.example.com", i+1)
		replace = append(replace, node+":8080", s.http, node+":50051", s.grpc)
	}
	return strings.NewReplacer(replace...).Replace(read(t, name))
}

// client offers both versions of HTTP, like a browser, or only HTTP/2, like a gRPC client.
func (s site) client(t *testing.T, onlyHTTP2 bool) *http.Client {
	roots := x509.NewCertPool()
	if pem, err := os.ReadFile(s.certs + "/ca.crt"); err != nil || !roots.AppendCertsFromPEM(pem) {
		t.Fatalf("reading the CA in %s: %v", s.certs, err)
	}
	var protocols http.Protocols
	protocols.SetHTTP1(!onlyHTTP2)
	protocols.SetHTTP2(true)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, Protocols: &protocols}
	return &http.Client{Timeout: time.Minute, Transport: transport}
}

// runProxy runs a program until the test ends, and waits until the server answers through it.
func (s site) runProxy(t *testing.T, program string, args ...string) *os.Process {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("%s is not on PATH: install it", program)
	}
	c := exec.CommandContext(t.Context(), program, args...)
	c.Stderr = t.Output()
	bind(c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() }) // the context kills it
	s.awaitStatus(t, "/readyz", http.StatusOK)
	return c.Process
}

func (s site) awaitStatus(t *testing.T, path string, want int) {
	t.Helper()
	client := s.client(t, false)
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		response, err := client.Get("https://" + s.address + path)
		if err == nil && response.Body.Close() == nil && response.StatusCode == want {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v, %v; want status %d", path, response, err, want)
		}
	}
}

func startNginx(t *testing.T, s site) { startNginxWithLimit(t, s, "0") }

func startNginxWithLimit(t *testing.T, s site, bodyLimit string) {
	config := s.config(t, "deploy/nginx/pemba.conf", "listen 443", "listen "+s.address, "/etc/nginx/pemba", s.certs,
		"client_max_body_size 0", "client_max_body_size "+bodyLimit)
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += fmt.Sprintf("%s_temp_path %[1]s;\n", module)
	}
	config = "daemon off; master_process off; pid pid; events {}\nhttp { access_log off;\n" + config + "}"
	s.runProxy(t, "nginx", "-p", t.TempDir(), "-e", "stderr", "-c", tempFile(t, "nginx.conf", config))
}

func startHAProxy(t *testing.T, s site) {
	s.runProxy(t, "haproxy", "-dW", "-f", s.haproxyFile(t)) // -dW refuses warnings
}

// haproxyFile writes the shipped file for the site, with further replacements.
func (s site) haproxyFile(t *testing.T, replace ...string) string {
	pem := tempFile(t, "tls.pem", must(t, "cat", s.certs+"/tls.crt", s.certs+"/tls.key"))
	replace = append(replace, "bind :443", "bind "+s.address,
		"/etc/haproxy/pemba/tls.pem", pem, "/etc/haproxy/pemba", s.certs,
		"/dev/log", "stderr", "user haproxy", "", "group haproxy", "")
	return tempFile(t, "haproxy.cfg", s.config(t, "deploy/haproxy/haproxy.cfg", replace...))
}

func forEachProxy(t *testing.T, test func(t *testing.T, startProxy func(*testing.T, site))) {
	t.Run("nginx", func(t *testing.T) { test(t, startNginx) })
	t.Run("HAProxy", func(t *testing.T) { test(t, startHAProxy) })
}

// siteWithNode starts a node with TLS.
func siteWithNode(t *testing.T) site {
	s, _ := siteAndNode(t)
	return s
}

func siteAndNode(t *testing.T, flags ...string) (site, *process) {
	s := newSite(t)
	node := start(t, append([]string{
		"serve", "--in-memory", "-o", "jsonl", "--bootstrap", tempFile(t, "schema.zed", viewerSchema),
		"--grpc-preshared-key", testKey, "--tls-cert", s.certs + "/tls.crt", "--tls-key", s.certs + "/tls.key",
		"--grpc-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0", "--metrics-addr", "127.0.0.1:0",
	}, flags...), nil)
	s.http = strings.TrimPrefix(node.HTTP, "https://")
	s.grpc = node.GRPC
	return s, node
}

func (s site) cli(t *testing.T, args ...string) string {
	t.Helper()
	return must(t, pemba, append(args, "--endpoint", s.address, "--ca", s.certs+"/ca.crt", "--token", testKey)...)
}

// importCount relationships are 1.5 MB in one request; nginx allows 1 MiB by default.
const importCount = 3000

func (s site) importOverGRPC(t *testing.T, wantTotal int) {
	var lines strings.Builder
	for i := range importCount {
		fmt.Fprintf(&lines, "document:%0500d#viewer@user:grpc\n", i)
	}
	s.cli(t, "relationship", "import", tempFile(t, "import.txt", lines.String()))
	if got := strings.Count(s.cli(t, "relationship", "export"), "#viewer@"); got != wantTotal {
		t.Errorf("the export has %d relationships, want %d", got, wantTotal)
	}
}

func TestImportSplitsBatchesForProxy(t *testing.T) {
	s := siteWithNode(t)
	startNginxWithLimit(t, s, "1m")
	s.importOverGRPC(t, importCount)
}

func TestProxyPassesLongErrors(t *testing.T) { forEachProxy(t, repeatLongRelationship) }

// repeatLongRelationship causes an error that has each id several times in its details.
func repeatLongRelationship(t *testing.T, startProxy func(*testing.T, site)) {
	s := siteWithNode(t)
	startProxy(t, s)
	id := strings.Repeat("XZ", 512) // letters that HPACK cannot compress
	create := []string{"relationship", "create", "document:" + id, "viewer", "user:" + id}
	s.cli(t, create...)
	out, err := run(t, pemba, append(create, "--endpoint", s.address, "--ca", s.certs+"/ca.crt", "--token", testKey)...)
	if err == nil || !strings.Contains(out, id[:100]) {
		t.Errorf("got %v, want a refusal that names the relationship: %.300s", err, out)
	}
}

func TestProxyStreams(t *testing.T) { forEachProxy(t, watchAndImport) }

func watchAndImport(t *testing.T, startProxy func(*testing.T, site)) {
	s := siteWithNode(t)
	startProxy(t, s)
	client := s.client(t, false)
	firstLine := func(path, body, want string) string {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+s.address+path, strings.NewReader(body))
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
	s.cli(t, "relationship", "create", "document:plan", "viewer", "user:anne")
	firstLine("/v1/watch", fmt.Sprintf(`{"optionalStartCursor":{"token":%q}}`, token), `"anne"`)

	var messages strings.Builder
	for i := range importCount {
		fmt.Fprintf(&messages, `{"relationships":[{"resource":{"objectType":"document","objectId":"%0500d"},"relation":"viewer","subject":{"object":{"objectType":"user","objectId":"http"}}}]}`+"\n", i)
	}
	firstLine("/v1/relationships/importbulk", messages.String(), fmt.Sprintf(`"numLoaded":"%d"`, importCount))
	s.importOverGRPC(t, 2*importCount+1)
}
