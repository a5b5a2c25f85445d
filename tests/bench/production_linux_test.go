package bench_test

import (
	cryptorand "crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pemba-authz/pemba/internal/testenv/shapes"
)

// BenchmarkProduction measures random, fully consistent checks: SpiceDB's over gRPC, and
// OpenFGA's over HTTP/1.1.
//
//   - "bare" is one node with a preshared key.
//   - "logged" adds an unsampled decision log.
//   - "secured" also has TLS, and an RS256 token instead of the key.
//   - "production" is three such members with TLS between them. The client calls a follower.
func BenchmarkProduction(b *testing.B) {
	binary := program(b)
	cert := newCertificate(b)
	issuer, token := startIssuer(b)
	bare := []string{"--grpc-preshared-key", routeKey}
	log := []string{"--decision-log", "decisions.jsonl"}
	secured := slices.Concat(log, []string{
		"--tls-cert", cert.file, "--tls-key", cert.keyFile,
		"--oidc-issuer", issuer, "--oidc-audience", "pemba", "--oidc-role", "shop=admin",
	})
	peers := []string{"--peer-cert", cert.file, "--peer-key", cert.keyFile, "--peer-ca", cert.file}

	shape := shapes.New("drive", 3000**scale)
	var overGRPC, overHTTP []workload
	add := func(name string, d *deployment, config *tls.Config, token string) {
		grpcChecks, httpChecks := loadChecks(b, d, config, token, shape)
		overGRPC = append(overGRPC, workload{name, d, grpcChecks})
		overHTTP = append(overHTTP, workload{name, d, httpChecks})
	}
	add("bare", deploy(b, binary, 1, bare...), nil, routeKey)
	add("logged", deploy(b, binary, 1, slices.Concat(bare, log)...), nil, routeKey)
	add("secured", deploy(b, binary, 1, secured...), cert.client, token)
	add("production", deploy(b, binary, 3, slices.Concat(secured, peers)...), cert.client, token)
	b.Run("grpc", func(b *testing.B) { compareWorkloads(b, overGRPC...) })
	b.Run("http", func(b *testing.B) { compareWorkloads(b, overHTTP...) })
}

// loadChecks writes a shape through both APIs, and returns functions that make a random check.
func loadChecks(b *testing.B, d *deployment, config *tls.Config, token string, shape *shapes.Shape) (overGRPC, overHTTP func(*rand.Rand) error) {
	conn := d.dial(b, config, token)
	spiceDB := spiceDBServer(b, "spicedb", conn)
	must(b, spiceDB.write(shape.Relationships, false))
	openFGA := openFGAServer(b, "openfga", conn)
	must(b, openFGA.write(shape.Relationships, false))
	web := &routeServer{
		url: "http://" + d.httpAddress, token: token,
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: routeCallers, TLSClientConfig: config}},
	}
	if config != nil {
		web.url = "https://" + d.httpAddress
	}
	overGRPC = func(random *rand.Rand) error {
		resource, subject := shape.Question(random)
		_, err := spiceDB.queries["check"](resource, subject, false)
		return err
	}
	overHTTP = func(random *rand.Rand) error {
		const format = `{"authorization_model_id":%q,"consistency":"HIGHER_CONSISTENCY","tuple_key":{"object":%q,"relation":"view","user":%q}}`
		resource, subject := shape.Question(random)
		return web.post("/stores/"+openFGA.store+"/check", fmt.Sprintf(format, openFGA.model, resource, subject))
	}
	return overGRPC, overHTTP
}

// startIssuer publishes an RSA key on loopback. It returns its URL, and a token that it has signed.
func startIssuer(b *testing.B) (url, token string) {
	private, err := rsa.GenerateKey(cryptorand.Reader, 2048)
	must(b, err)
	key := jose.JSONWebKey{Key: private, KeyID: "1", Use: "sig"}
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var document any = map[string]string{"issuer": "http://" + r.Host, "jwks_uri": "http://" + r.Host + "/keys"}
		if r.URL.Path == "/keys" {
			document = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(document) // an error means that the client is gone
	}))
	b.Cleanup(issuer.Close)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: key}, nil)
	must(b, err)
	token, err = jwt.Signed(signer).Claims(map[string]any{
		"iss": issuer.URL, "aud": "pemba", "sub": "shop", "roles": []string{"shop"}, "exp": time.Now().Add(24 * time.Hour).Unix(),
	}).Serialize()
	must(b, err)
	return issuer.URL, token
}
