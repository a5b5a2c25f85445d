package bench_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	cryptorand "crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/authzed/grpcutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const deploymentTurn = 750 * time.Millisecond

// program returns the binary in PEMBA_BENCH_NEW, or else builds this tree's.
func program(b *testing.B) string {
	if binary := os.Getenv("PEMBA_BENCH_NEW"); binary != "" {
		return binary
	}
	binary := filepath.Join(b.TempDir(), "pemba")
	if out, err := exec.Command("go", "build", "-o", binary, "../../cmd/pemba").CombinedOutput(); err != nil {
		b.Fatalf("building pemba: %v\n%s", err, out)
	}
	return binary
}

// deployment is a node or a cluster of real processes. Its addresses are those of the only
// node, or of a follower.
type deployment struct {
	pids                     []int
	grpcAddress, httpAddress string
}

// deploy starts the members and waits until they are ready. Each has its own working directory.
func deploy(b *testing.B, binary string, members int, flags ...string) *deployment {
	var addresses [][]string // of each member: gRPC, HTTP, metrics and Raft
	var peers []string
	for range members {
		own := testenv.FreeAddresses(b, 4)
		addresses = append(addresses, own)
		peers = append(peers, own[3])
	}
	if members > 1 {
		flags = slices.Concat(flags, []string{"--bootstrap-expect", fmt.Sprint(members), "--join", strings.Join(peers, ",")})
	}
	d := &deployment{}
	for i, own := range addresses {
		cmd := exec.Command(binary, "serve", "--data-dir", "data", "--node-name", fmt.Sprint("node", i), "--log-level", "error",
			"--grpc-addr", own[0], "--http-addr", own[1], "--metrics-addr", own[2], "--raft-addr", own[3])
		cmd.Args = append(cmd.Args, flags...)
		cmd.Dir = b.TempDir()
		cmd.Stderr = os.Stderr
		d.pids = append(d.pids, startProcess(b, cmd))
	}
	for _, own := range addresses {
		testenv.Eventually(b, "a member is ready", func() bool { return page("http://"+own[2]+"/readyz") != "" })
	}
	called := 0
	if members > 1 && strings.Contains(page("http://"+addresses[0][2]+"/metrics"), "\npemba_raft_leader 1") {
		called = 1
	}
	d.grpcAddress = addresses[called][0]
	d.httpAddress = addresses[called][1]
	return d
}

// page returns the body of a successful response, or "".
func page(url string) string {
	resp, err := http.Get(url)
	if err != nil {
		return ""
	}
	text, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close() // it has been read
	if err != nil || resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(text)
}

// dial connects with TLS unless config is nil, and sends a token unless it is "".
func (d *deployment) dial(b *testing.B, config *tls.Config, token string) *grpc.ClientConn {
	transport := insecure.NewCredentials()
	if config != nil {
		transport = credentials.NewTLS(config)
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(transport)}
	if token != "" {
		options = append(options, grpcutil.WithInsecureBearerToken(token))
	}
	conn, err := grpc.NewClient(d.grpcAddress, options...)
	must(b, err)
	b.Cleanup(func() { must(b, conn.Close()) })
	return conn
}

func (d *deployment) cpuTime(b *testing.B) (total time.Duration) {
	for _, pid := range d.pids {
		total += cpuTimeOf(b, pid)
	}
	return total
}

// workload is a call that is repeated against a deployment.
type workload struct {
	name string
	on   *deployment
	call func(random *rand.Rand) error
}

// compareWorkloads lets the workloads take turns. It reports the medians of the members' CPU
// time for a call, of its ratio to the first workload's, of calls a second, and of the latency.
func compareWorkloads(b *testing.B, workloads ...workload) {
	var asked atomic.Uint64
	measure := func(w workload) (cost, rate, latency float64) {
		before := w.on.cpuTime(b)
		rate, _, calls := takeTurn(b, deploymentTurn, routeCallers, contender{w.name, func(*rand.Rand) (int, error) {
			return 1, w.call(rand.New(rand.NewPCG(asked.Add(1), 1)))
		}})
		spent := w.on.cpuTime(b) - before
		if b.Failed() {
			b.FailNow()
		}
		slices.Sort(calls)
		return float64(spent.Microseconds()) / float64(len(calls)), rate, calls[len(calls)/2].Seconds() * 1000
	}
	for _, w := range workloads { // warm up
		measure(w)
	}
	results := map[string][]float64{}
	note := func(unit string, value float64) { results[unit] = append(results[unit], value) }
	for b.Loop() {
		var first float64
		for i, w := range workloads {
			cost, rate, latency := measure(w)
			note(w.name+"-cpu-µs", cost)
			note(w.name+"/s", rate)
			note(w.name+"-p50-ms", latency)
			if i == 0 {
				first = cost
			} else {
				note(w.name+"-cpu-ratio", cost/first)
			}
		}
	}
	for unit, values := range results {
		b.ReportMetric(median(values), unit)
	}
	b.ReportMetric(0, "ns/op")
}

// certificate is self-signed, and serves as the authority, and for servers, peers and clients.
type certificate struct {
	file, keyFile string
	client        *tls.Config // trusts the certificate, and presents it on request
}

func newCertificate(b *testing.B) certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), cryptorand.Reader)
	must(b, err)
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "shop", OrganizationalUnit: []string{"Platform"}, Organization: []string{"Acme"}},
		NotAfter:    time.Now().AddDate(1, 0, 0),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		IsCA:        true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(cryptorand.Reader, template, template, key.Public(), key)
	must(b, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	must(b, err)
	dir := b.TempDir()
	c := certificate{file: filepath.Join(dir, "tls.crt"), keyFile: filepath.Join(dir, "tls.key")}
	must(b, os.WriteFile(c.file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	must(b, os.WriteFile(c.keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600))
	pair, err := tls.LoadX509KeyPair(c.file, c.keyFile)
	must(b, err)
	c.client = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	c.client.RootCAs.AddCert(pair.Leaf)
	return c
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
