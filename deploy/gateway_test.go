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

// overrideHeaders change the method or the path in some frameworks. Every request of the test has them.
var overrideHeaders = []string{"X-HTTP-Method-Override", "X-HTTP-Method", "X-Method-Override", "X-Original-URL", "X-Rewrite-URL"}

// startGateway runs the recipe's files in nginx, before an application that echoes the path.
func startGateway(t *testing.T, pembaAddress, key string) string {
	t.Helper()
	if _, err := os.Stat(njsModule); err != nil {
		t.Skipf("%v: install nginx with njs", err)
	}
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		served := r.RequestURI
		for _, name := range overrideHeaders {
			served += r.Header.Get(name)
		}
		if user, _, _ := r.BasicAuth(); r.Header.Get("Remote-User") != user {
			served += " to another user"
		}
		_, _ = io.WriteString(w, "served "+served) // the test reads the result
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
	for _, name := range overrideHeaders {
		request.Header.Set(name, " with "+name)
	}
	request.Header.Set("Remote-User", "root")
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
		"serve", "--in-memory", "-o", "jsonl", "--bootstrap", "../examples/recipes/gateway/projects.yaml", "--grpc-preshared-key", testKey,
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
		{"bo:secret", "DELETE", "/projects/apollo", 403, ""},
		{"bo:secret", "POST", "/projects/apollo?_method=DELETE", 403, ""},
		{"bo:secret", "POST", "/projects/apollo?a=%ff&%5F%6dethod=DELETE", 403, ""},
		{"bo:secret", "POST", "/projects/apollo?a;.method=DELETE", 403, ""},
		{"bo:secret", "POST", "/projects/apollo?_method[]=DELETE", 403, ""},
		{"cy:secret", "GET", "/projects/apollo?_method=PUT", 403, ""},
		{"ana:secret", "POST", "/projects/apollo?_method=DELETE", 200, "/projects/apollo?_method=DELETE"},
		{"bo:secret", "POST", "/projects/apollo?payment_method=card", 200, "/projects/apollo?payment_method=card"},
		{"ana:wrong", "GET", "/projects/apollo", 401, ""},
		{"ana:secret", "GET", "/evaluation", 404, ""},
	} {
		if status, served := throughGateway(t, gateway, c.credentials, c.method, c.path); status != c.status || served != c.served {
			t.Errorf("%+v: status %d, and %q was served", c, status, served)
		}
	}

	strangersAtGateway(t, pembaAddress, gateway)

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

// strangersAtGateway acts as a second tenant that chooses Acme's ids, and as a removed member.
func strangersAtGateway(t *testing.T, pembaAddress, gateway string) {
	t.Helper()
	post := func(path, body string) string {
		request, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+pembaAddress+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Authorization", "Bearer "+testKey)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := io.ReadAll(response.Body)
		if err := errors.Join(err, response.Body.Close()); err != nil {
			t.Fatal(err)
		}
		return string(answer)
	}
	write := func(want, operation string, relationships ...string) {
		var updates []string
		for _, r := range relationships {
			f := strings.FieldsFunc(r, func(c rune) bool { return strings.ContainsRune(":#@", c) })
			updates = append(updates, fmt.Sprintf(`{"operation": "OPERATION_%s", "relationship": {"resource": {"objectType": %q, "objectId": %q},
				"relation": %q, "subject": {"object": {"objectType": %q, "objectId": %q}}}}`, operation, f[0], f[1], f[2], f[3], f[4]))
		}
		if answer := post("/v1/relationships/write", `{"updates": [`+strings.Join(updates, ",")+`]}`); !strings.Contains(answer, want) {
			t.Fatalf("%s %s: %s, want %s", operation, relationships, answer, want)
		}
	}
	expect := func(want int, user, method, project string) {
		if status, _ := throughGateway(t, gateway, user+":secret", method, "/projects/"+project); status != want {
			t.Errorf("%s of %s by %s: status %d, want %d", method, project, user, status, want)
		}
	}

	// Bo is removed from Acme, though his role is forgotten, and founds Globex.
	write("writtenAt", "DELETE", "org:acme#member@user:bo")
	write("writtenAt", "CREATE", "org:globex#member@user:bo")
	write("single_org", "CREATE", "project:apollo#org@org:globex", "project:apollo#admin@user:bo")
	for _, id := range []string{"zeus", "Apollo", "=_apollo=2ejson"} {
		write("writtenAt", "CREATE", "project:"+id+"#org@org:globex", "project:"+id+"#admin@user:bo")
	}
	expect(200, "bo", "GET", "zeus")
	expect(403, "ana", "GET", "zeus")
	for _, method := range []string{"GET", "HEAD", "POST", "PUT", "DELETE"} {
		for _, project := range []string{"apollo", "Apollo", "apollo.json", "zeus/../apollo", "zeus/%2e%2e/apollo", "zeus/..;/apollo", "zeus/..%5Capollo"} {
			expect(403, "bo", method, project)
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
