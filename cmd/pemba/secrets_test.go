package main

import (
	"archive/zip"
	"compress/gzip"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/cli"
)

// secretMarker is a part of every secret that TestSecrets plants.
const secretMarker = "zq7marker4secret9"

// In the tables below, $S is the marker, $FILE a file that contains it, and $PEER a server that
// refuses every request. ␣ is a space within an argument. A line may begin with variables.

// plantedVariables are set for every command.
const plantedVariables = `PEMBA_TOKEN=$S ZED_TOKEN=$S FGA_API_TOKEN=$S FGA_CLIENT_SECRET=$S PGPASSWORD=$S PGSSLPASSWORD=$S
	AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=$S AWS_SESSION_TOKEN=$S AWS_REGION=here AWS_ENDPOINT_URL=http://$PEER
	SPICEDB_GRPC_PRESHARED_KEY=$S SPICEDB_DATASTORE_CONN_URI=postgres://u:$S@$PEER/db
	OPENFGA_AUTHN_METHOD=preshared OPENFGA_AUTHN_PRESHARED_KEYS=$S-2 OPENFGA_DATASTORE_PASSWORD=$S
	OTEL_EXPORTER_OTLP_HEADERS=key=$S,Authorization:␣$S OTEL_EXPORTER_OTLP_TRACES_HEADERS=key=$S%
	OTEL_EXPORTER_OTLP_LOGS_HEADERS=Authorization:␣$S== PEMBA_MODELER_CLIENT_SECRET=$S PEMBA_MODELER_KEY=$S`

const plantedMail = " --portal --smtp-addr $PEER --smtp-from a@example.com --smtp-user u "

// plantedServers start, and accept the marker as a key.
var plantedServers = map[string]string{
	"flags": `serve --grpc-preshared-key $S --grpc-preshared-key=read=$S-3 --public-url http://u:$S@$PEER
		--oidc-issuer http://u:$S@$PEER --oidc-issuer-alias http://$PEER,http://u:$S@$PEER --oidc-audience a --oidc-role a=admin
		--otlp-endpoint u:$S@$PEER --otlp-insecure --trace-ratio 1
		--decision-log otlp --decision-log-hide user --decision-log-key $FILE` + plantedMail + `--smtp-password-file $FILE`,
	"variables": `PEMBA_GRPC_PRESHARED_KEY=$S serve --smtp-token-url http://u:$S@$PEER/?client_secret=$S` + plantedMail +
		`--smtp-client-id c --smtp-client-secret-file $FILE --smtp-refresh-token-file $FILE`,
	"file":         `serve --config settings.yaml --backup-to s3://bucket/prefix --bootstrap-new-cluster`,
	"foreign keys": `serve`,
}

// plantedCommand is a command line, and a text that proves that it got as far as intended.
type plantedCommand struct{ line, prints string }

// plantedFollowers keep retrying, and serve metrics meanwhile.
var plantedFollowers = []plantedCommand{
	{"sync postgres --follow doc#viewer@user --token $S --url postgres://u:$S@$PEER/db", "failed to connect"},
	{"source follow app --url postgres://u@$PEER/db?password=$S", "failed to connect"},
	{"sync opensearch --follow doc#viewer@user --url http://u:$S@$PEER/busy", "503"},
	{"sync opensearch --follow doc#viewer@user --url http://u@$PEER/busy --password-file $FILE", "503"},
}

// plantedMistakes end by themselves.
var plantedMistakes = []plantedCommand{
	{`serve --grpc-preshared-key $S"`, "invalid value"},
	{`serve --grpc-preshared-key $S␣x`, "printable ASCII"},
	{`serve --grpc-preshared-key a, $S`, "takes no arguments"},
	{`serve -grpc-preshared-key=$S`, "unknown shorthand"},
	{`serve ---grpc-preshared-key=$S`, "bad flag syntax"},
	{`serve --grpc-preshared-key␣$S==`, "unknown flag"},
	{`serve --grpc-preshared-kye=$S`, "unknown flag"},
	{`serve␣--grpc-preshared-key␣$S`, "unknown command"},
	{`serve --log-level --grpc-preshared-key=$S`, "must be one of"},
	{`serve PEMBA_GRPC_PRESHARED_KEY=$S`, "takes no arguments"},
	{`serve --token $S`, "client flag"},
	{`serve --datastore-conn-uri␣postgres://u:$S@$PEER/db?sslmode=disable`, "unknown flag"},
	{`run --authn-preshared-keys $S --datastore-uri=postgres://u:$S@$PEER`, "a setting of"},
	{`PEMBA_GRPC_PRESHARED_KEY=$S" serve`, "parse error"},
	{`SPICEDB_GRPC_PRESHARED_KEY=$S" OPENFGA_AUTHN_PRESHARED_KEYS=$S␣x serve`, "comma-separated"},
	{`OPENFGA_AUTHN_METHOD= OPENFGA_AUTHN_OIDC_ISSUER=http://u:$S@$PEER serve`, "asks for OIDC"},
	{`serve --config anchor.yaml`, "not YAML"},
	{`serve --config $FILE`, "must be a mapping"},
	{`serve --key-file $FILE --backup-key $FILE --tls-cert $FILE --tls-key $FILE`, "not a key"},
	{`serve --data-dir data --bootstrap-expect 1 --peer-cert $FILE --peer-ca $FILE --peer-key $FILE`, "PEM"},
	{`PEMBA_TLS_KEY=-----BEGIN␣PRIVATE␣KEY-----$S serve --tls-cert $FILE`, cli.Hidden},
	{`PEMBA_BACKUP_KEY=AGE-SECRET-KEY-$S serve`, cli.Hidden},
	{`PEMBA_BACKUP_KEY=AGE-SECRET-KEY-$S backup restore --help`, cli.Hidden},
	{`serve --oidc-issuer http://u:$S/x@$PEER`, "not a valid URL"},
	{`serve --portal --smtp-from a@example.com --smtp-addr smtp://u:$S@$PEER`, cli.Hidden},
	{`serve --backup-to s3://id:$S@bucket`, "expected s3://"},
	{`AWS_ENDPOINT_URL_S3=http://u:$S@$PEER serve --backup-to s3://bucket`, "the endpoint must be"},
	{`AWS_ACCESS_KEY_ID= AWS_SHARED_CREDENTIALS_FILE=aws backup verify s3://bucket/file`, "Access Denied"},
	{`AWS_ACCESS_KEY_ID= AWS_SHARED_CREDENTIALS_FILE=$FILE backup verify s3://bucket/file`, "NAME = VALUE"},
	{`backup verify s3://bucket/file`, "Access Denied"},
	{`schema read --token wrong-$S`, "token"},
	{`schema read --token $S␣x`, "invalid character"},
	{`schema read --endpoint https://u:$S@$PEER`, "omit https://"},
	{`PEMBA_ENDPOINT=u:$S@$PEER schema read`, "must be HOST:PORT"},
	{`PEMBA_INSECURE= schema read --cert $FILE --key $FILE`, "PEM"},
	{`PEMBA_INSECURE= PEMBA_KEY=$FILE schema read --cert $FILE`, "PEM"},
	{`context set saved $PEER $S`, "saved"},
	{`context list -o json`, "saved"},
	{`login --password-stdin --link http://$PEER/invite/$S`, "InspectLink"},
	{`settings authenticators save sso --secret-file $FILE`, "portal"},
	{`source verify app --url postgres://u:x@$S@$PEER/db`, "percent-encoded"},
	{`source verify app --url postgres://u:x/$S@$PEER/db`, "percent-encoded"},
	{`source verify app --url postgres://u:$S%@$PEER/db`, "percent-encoded"},
	{`source verify app --url postgresql+psycopg://u:$S@$PEER/db?sslmode=disable`, "percent-encoded"},
	{`source verify app --url password=x␣$S`, "single quotes"},
	{`source verify app --url password␣=␣$S␣connect_timeout=x`, "connect_timeout"},
	{`sync postgres postgres://u:$S@$PEER/db`, "takes no arguments"},
	{`sync postgres --url user=u password=$S`, "takes no arguments"},
	{`sync opensearch --follow doc#viewer@user --url http://u:$S%@$PEER`, "percent-encoded"},
	{`import openfga --api-url http://u:$S@$PEER`, "must be the address"},
	{`import openfga --api-url http://$PEER --api-token $S`, "403"},
	{`import openfga --api-url http://$PEER --client-id c --client-secret $S --token-issuer http://u:$S@$PEER`, "403"},
	{`import spicedb --source $PEER --source-token $S --source-cert $FILE --source-key $FILE`, "PEM"},
	{`export spicedb --target $PEER --target-token $S --target-cert $FILE --target-key $FILE`, "PEM"},
}

// secretsWorld plants the marker and searches for it.
type secretsWorld struct {
	*sandbox
	placeholders *strings.Replacer
}

func newSecretsWorld(t *testing.T) *secretsWorld {
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status := http.StatusForbidden
		if strings.HasPrefix(r.URL.Path, "/busy") {
			status = http.StatusServiceUnavailable
		}
		w.WriteHeader(status)
	}))
	t.Cleanup(peer.Close)
	w := &secretsWorld{
		// The peer does not answer PostgreSQL's protocol.
		sandbox:      newSandbox(t, "PGCONNECT_TIMEOUT=1", "PGSSLMODE=disable"),
		placeholders: strings.NewReplacer("$S", secretMarker, "$FILE", "planted", "$PEER", peer.Listener.Addr().String(), "␣", " "),
	}
	w.sandbox, _ = w.parse(plantedVariables)
	w.stdin = secretMarker + "\n"
	w.write("planted", secretMarker)
	w.write("settings.yaml", "grpc-preshared-key: "+secretMarker)
	w.write("aws", "[default]\naws_access_key_id = id\naws_secret_access_key = "+secretMarker)
	w.write("anchor.yaml", "grpc-preshared-key: *"+secretMarker)
	w.write("schema.zed", "definition user {}\ndefinition doc { relation viewer: user }")
	return w
}

// parse returns a sandbox with the variables of a line, and the arguments.
func (w *secretsWorld) parse(line string) (*sandbox, []string) {
	s := &sandbox{T: w.T, dir: w.dir, stdin: w.stdin, env: slices.Clone(w.env)}
	var args []string
	for word := range strings.FieldsSeq(line) {
		word = w.placeholders.Replace(word)
		if args == nil && strings.Contains(word, "=") {
			s.env = append(s.env, word)
		} else {
			args = append(args, word)
		}
	}
	return s, args
}

// search fails if a text, which may be compressed, contains the marker.
func (w *secretsWorld) search(where, text string) {
	w.Helper()
	if packed, err := gzip.NewReader(strings.NewReader(text)); err == nil {
		plain, err := io.ReadAll(packed)
		w.ok(err)
		text = string(plain)
	}
	if before, _, found := strings.Cut(text, secretMarker); found {
		w.Errorf("%s reveals a secret after %q", where, before[max(0, len(before)-200):])
	}
}

// openRoutes are requested on every port, so that one that moves stays covered.
const openRoutes = `/ /metrics /healthz /livez /readyz /debug/vars /debug/pprof/ /debug/pprof/cmdline /debug/pprof/cmdline/
	/debug/pprof/heap /debug/pprof/allocs?debug=1 /debug/pprof/goroutine?debug=1 /debug/pprof/goroutine?debug=2
	/debug/pprof/profile?seconds=0.01 /debug/pprof/trace?seconds=0.01 /debug/pprof/symbol /console/ /openapi.json
	/openapi/v3.1.json /.well-known/authzen-configuration /oidc/.well-known/openid-configuration
	/scim/v2/ServiceProviderConfig /stores`

func (w *secretsWorld) searchRoutes(base string) {
	for route := range strings.FieldsSeq(openRoutes) {
		_, body := w.request(http.MethodGet, base+route, "", "")
		w.search(route, body)
	}
}

func (w *secretsWorld) searchBundle(s *sandbox) {
	if out, code := s.run("debug", "bundle", "bundle.zip"); code != cli.ExitOK {
		w.Fatal(out)
	}
	bundle, err := zip.OpenReader(filepath.Join(w.dir, "bundle.zip"))
	w.ok(err)
	for _, file := range bundle.File {
		text, err := fs.ReadFile(bundle, file.Name)
		w.ok(err)
		w.search("the bundle's "+file.Name, string(text))
	}
	w.ok(bundle.Close())
}

// TestSecrets plants a marker in every secret flag and variable, and searches for it in the
// unauthenticated routes, logs, errors, metrics, settings and the debug bundle.
func TestSecrets(t *testing.T) {
	for name, line := range plantedServers {
		t.Run(name, func(t *testing.T) {
			w := newSecretsWorld(t)
			s, args := w.parse(line + " --log-level debug --slow-request 1ns")
			server, at := s.serve(args...)
			w.searchBundle(s)
			for key, want := range map[string]int{secretMarker: http.StatusOK, "x" + secretMarker: http.StatusUnauthorized} {
				status, body := w.request(http.MethodPost, at.HTTP+"/pemba/console/v1/node/settings", key, "{}")
				if status != want {
					t.Errorf("the settings: status %d, want %d: %s", status, want, body)
				}
				w.search("the settings", body)
			}
			w.searchRoutes(at.HTTP)
			w.searchRoutes(strings.TrimSuffix(at.Metrics, "/metrics"))
			w.ok(server.cmd.Process.Signal(os.Interrupt))
			w.ok(server.cmd.Wait())
			w.search("the log", server.stderr.String())
		})
	}
	t.Run("commands", func(t *testing.T) {
		w := newSecretsWorld(t)
		server, _ := w.serve("serve", "--in-memory", "--bootstrap=schema.zed", "--log-level=debug")
		for _, c := range plantedMistakes {
			s, args := w.parse(c.line)
			out, _ := s.run(args...)
			w.search(c.line, out)
			if !strings.Contains(out, c.prints) {
				t.Errorf("%s did not print %q:\n%s", c.line, c.prints, out)
			}
		}
		for _, c := range plantedFollowers {
			s, args := w.parse(c.line + " --metrics-addr 127.0.0.1:0")
			follower := s.launch(args...)
			_, metrics, _ := strings.Cut(s.awaitLine(follower, "metrics are at "), " at ")
			s.awaitLine(follower, c.prints)
			w.searchRoutes(strings.TrimSuffix(metrics, "/metrics"))
			follower.kill()
			w.search(c.line, follower.stderr.String())
		}
		w.search("the log", server.stderr.String())
	})
}

// notSecret are the flags and variables that only sound as if they carried a secret.
const notSecret = `--key-column --key-group --key-type --mismatch-zed-token-behavior --issuer --portal-url --workspace-url --diagram-url
	--redirect-url --logout-url --backchannel-logout-url INVALID_TOKEN KEY_RATE_EXCEEDED`

// TestSecretsArePlanted fails if TestSecrets omits a flag or variable that may carry a secret.
func TestSecretsArePlanted(t *testing.T) {
	lines := []string{notSecret, plantedVariables}
	for _, line := range plantedServers {
		lines = append(lines, line)
	}
	for _, c := range slices.Concat(plantedFollowers, plantedMistakes) {
		lines = append(lines, c.line)
	}
	covered := strings.Fields(strings.ReplaceAll(strings.Join(lines, " "), "=", " "))
	suspect := regexp.MustCompile(`(?i)key|token|secret|pass|credential|bearer|ur[il]\b|dsn|issuer|endpoint|header`)
	check := func(name string, secret bool) {
		if (secret || suspect.MatchString(name)) && !slices.Contains(covered, name) {
			t.Errorf("%s may carry a secret: plant one in it for TestSecrets, or list it in notSecret", name)
			covered = append(covered, name)
		}
	}
	root := newRoot(&cli.App{})
	for _, c := range append(cli.Commands(root), root) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if strings.HasPrefix(f.Value.Type(), "string") {
				check("--"+f.Name, cli.IsSecretFlag(f.Name))
			}
		})
	}
	variable := regexp.MustCompile(`"([A-Z]+(?:_[A-Z0-9]+)+|PG[A-Z]+)"`)
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, m := range variable.FindAllSubmatch(source, -1) {
			check(string(m[1]), false)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
