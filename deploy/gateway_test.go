package deploy

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// njsModule is where Debian installs it.
const njsModule = "/usr/lib/nginx/modules/ngx_http_js_module.so"

// startGateway runs the recipe's files in nginx, before an application that echoes the path.
func startGateway(t *testing.T, pembaAddress, key string) string {
	t.Helper()
	if _, err := os.Stat(njsModule); err != nil {
		t.Skipf("%v: install nginx with njs", err)
	}
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "served "+r.RequestURI) // the test reads the result
	}))
	t.Cleanup(application.Close)
	address := freeAddress(t)
	config := strings.NewReplacer(
		"127.0.0.1:8000", address, "127.0.0.1:8080", pembaAddress, "127.0.0.1:3000", application.Listener.Addr().String(), "PEMBA_KEY", key,
		"/etc/nginx/pemba/authorize.js", tempFile(t, "authorize.js", read(t, "examples/recipes/gateway/authorize.js")),
		"/etc/nginx/pemba/users", tempFile(t, "users", "ana:{PLAIN}secret\nbo:{PLAIN}secret\ncy:{PLAIN}secret\neve@example.com:{PLAIN}secret\n"),
	).Replace(read(t, "examples/recipes/gateway/gateway.conf"))
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += fmt.Sprintf("%s_temp_path %[1]s;\n", module)
	}
	config = fmt.Sprintf("load_module %s; daemon off; master_process off; pid pid; events {}\nhttp { access_log off;\n%s}", njsModule, config)
	c := exec.CommandContext(t.Context(), "nginx", "-p", t.TempDir(), "-e", "stderr", "-c", tempFile(t, "nginx.conf", config))
	c.Stderr = t.Output()
	bind(c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() }) // the context kills it
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		response, err := http.Get("http://" + address)
		if err == nil && response.Body.Close() == nil {
			return address
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// throughGateway returns the status, and the path that the application has served.
func throughGateway(t *testing.T, address, credentials, method, path string) (status int, served string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+credentials+"@"+address+path, strings.NewReader("a body"))
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(response.Body)
	if err := errors.Join(err, response.Body.Close()); err != nil {
		t.Fatal(err)
	}
	_, served, _ = strings.Cut(string(body), "served ")
	return response.StatusCode, served
}

func TestGatewayRecipe(t *testing.T) {
	t.Parallel()
	node := start(t, []string{
		"serve", "--in-memory", "-o", "jsonl", "--bootstrap", "../examples/models/roles.yaml", "--grpc-preshared-key", testKey,
		"--grpc-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0", "--metrics-addr", "127.0.0.1:0",
	}, nil)
	pembaAddress := strings.TrimPrefix(node.HTTP, "http://")
	gateway := startGateway(t, pembaAddress, testKey)
	for _, c := range []struct {
		credentials, method, path string
		status                    int
		served                    string
	}{
		{"cy:secret", "GET", "/projects/apollo/issues?open", 200, "/projects/apollo/issues?open"},
		{"bo:secret", "POST", "/projects/apollo", 200, "/projects/apollo"},
		{"cy:secret", "GET", "/projects/gemini/../apollo", 200, "/projects/apollo"},
		{"cy:secret", "GET", "/projects/apollo/..;/gemini", 403, ""},
		{"cy:secret", "GET", "/projects/apollo/..%2Fgemini", 403, ""},
		{"cy:secret", "POST", "/projects/apollo", 403, ""},
		{"eve%40example.com:secret", "GET", "/projects/apollo", 403, ""},
		{"ana:secret", "PATCH", "/projects/apollo", 403, ""},
		{"ana:secret", "GET", "/projects/", 403, ""},
		{"ana:wrong", "GET", "/projects/apollo", 401, ""},
		{"ana:secret", "GET", "/evaluation", 404, ""},
	} {
		if status, served := throughGateway(t, gateway, c.credentials, c.method, c.path); status != c.status || served != c.served {
			t.Errorf("%+v: status %d, and %q was served", c, status, served)
		}
	}

	other := func(answer http.HandlerFunc) string {
		s := httptest.NewServer(answer)
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	for fault, address := range map[string]string{
		"a wrong key":   startGateway(t, pembaAddress, "wrong"),
		"no server":     startGateway(t, freeAddress(t), testKey),
		"an empty body": startGateway(t, other(func(http.ResponseWriter, *http.Request) {}), testKey),
		"a timeout": startGateway(t, other(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that nginx has given up
			<-r.Context().Done()
		}), testKey),
	} {
		if status, served := throughGateway(t, address, "ana:secret", "GET", "/projects/apollo"); status != 500 || served != "" {
			t.Errorf("with %s: status %d, and %q was served", fault, status, served)
		}
	}
}

func TestGatewayPageQuotesItsFiles(t *testing.T) {
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	files := words(read(t, "examples/recipes/gateway/authorize.js") + read(t, "examples/recipes/gateway/gateway.conf"))
	for i, block := range strings.Split(read(t, "docs/build/gateways.md"), "```") {
		if _, code, _ := strings.Cut(block, "\n"); i%2 == 1 && !strings.Contains(files, words(code)) {
			t.Errorf("the files lack\n%s", code)
		}
	}
}
