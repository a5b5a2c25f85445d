//go:build linux

package chaos

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const (
	deployDir = "../../deploy/"

	// rehearsalTimeout is reached only by a failing test. It exceeds the 70 s after which nginx
	// ends a silent watch.
	rehearsalTimeout = 90 * time.Second
)

// rehearsal is a cluster with the programs around it.
type rehearsal struct {
	*backupRun
	keys map[string]string // by role
	tls  *tls.Config       // of clients

	nginx, haproxy proxy
	patientNginx   proxy // waits for an hour on a silent watch, as the files up to 0.7.0 do
	prometheus     string
	postgres       string

	main, store            *dataset // the main schema, and an OpenFGA store
	watchCopies, sqlCopies []accessCopy
}

type proxy struct{ name, address string }

func newRehearsal(t *testing.T) *rehearsal {
	for _, program := range []string{"openssl", "nginx", "haproxy", "prometheus"} {
		testenv.Tool(t, program, program)
	}
	postgres := testenv.Postgres(t)
	c := emptyCluster(t, setting{nodes: 3, plain: *rehearsedBinary == "", program: *rehearsedBinary})
	r := &rehearsal{backupRun: &backupRun{cluster: c, t: t}, postgres: postgres}
	r.main = newDataset(t, "main")
	r.store = newDataset(t, "store")
	r.createCredentials()
	r.must(os.Mkdir(r.path("volume"), 0o700))
	r.mountBackups(r.path("volume"))
	for i := range r.nodes {
		r.configureNode(i)
	}
	r.startNodes(r.nodes...)
	r.haproxy = r.startHAProxy()
	r.nginx = r.startNginx("nginx")
	r.patientNginx = r.startNginx("patient-nginx", "grpc_read_timeout 70s", "grpc_read_timeout 1h")
	r.startPrometheus()
	return r
}

func (r *rehearsal) path(names ...string) string {
	return filepath.Join(r.dir, filepath.Join(names...))
}

func (r *rehearsal) readFile(path string) string {
	content, err := os.ReadFile(path)
	r.must(err)
	return string(content)
}

func (r *rehearsal) writeFile(name, content string) (path string) {
	r.must(os.WriteFile(r.path(name), []byte(content), 0o600))
	return r.path(name)
}

// shipped returns a file of deploy/ with the nodes' addresses, and with pairs of replacements.
func (r *rehearsal) shipped(name string, replace ...string) string {
	content := r.readFile(deployDir + name)
	for i := 0; i < len(replace); i += 2 {
		if !strings.Contains(content, replace[i]) {
			r.t.Fatalf("deploy/%s no longer contains %q", name, replace[i])
		}
	}
	for _, n := range r.nodes {
		replace = append(replace, hostName(n)+":7000", n.door, hostName(n)+":", n.host+":")
	}
	return strings.NewReplacer(replace...).Replace(content)
}

func hostName(n *node) string { return fmt.Sprintf("node-%d.example.com", n.number) }

func (r *rehearsal) createCredentials() {
	r.keys = map[string]string{}
	var keyFile strings.Builder
	for _, role := range []string{"admin", "read"} {
		out := r.run("key", "create", role, "--role", role)
		r.keys[role] = regexp.MustCompile(`key: *(\S+)`).FindStringSubmatch(out)[1]
		keyFile.WriteString(regexp.MustCompile(`line: *(.+\n)`).FindStringSubmatch(out)[1])
	}
	r.writeFile("keys", keyFile.String())

	issue := func(ca, names string) {
		out, err := exec.Command("sh", deployDir+"compose/peer-certs.sh", r.path(ca), names).CombinedOutput()
		if err != nil {
			r.t.Fatalf("peer-certs.sh: %v\n%s", err, out)
		}
	}
	issue("api", "proxy,authz.example.com,127.0.0.1")
	for _, n := range r.nodes {
		issue("peer", hostName(n)+",127.0.0.1")
		issue("api", hostName(n)+",authz.example.com")
	}
	r.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "authz.example.com"}
	r.tls.RootCAs.AppendCertsFromPEM([]byte(r.readFile(r.path("api", "ca.crt"))))
}

// configureNode gives a node the settings of its systemd unit. Flags override the listening addresses.
func (r *rehearsal) configureNode(i int) {
	n := r.nodes[i]
	settings := r.shipped("systemd/pemba.env",
		"NAME=node-1", "NAME="+n.name(),
		"ADVERTISE=node-1.example.com:7000", "ADVERTISE="+n.door,
		"/etc/pemba/peer", r.path("peer", hostName(n)),
		"/etc/pemba/tls", r.path("api", hostName(n)),
		"/etc/pemba/keys", r.path("keys"),
		"#PEMBA_BACKUP_TO=s3://backups/pemba", "PEMBA_BACKUP_TO="+r.backupLocation())
	n.env = regexp.MustCompile(`(?m)^PEMBA_.*`).FindAllString(settings, -1)
	n.args = []string{"--trusted-proxies", "127.0.0.1"}
	n.tls = true
	r.must(r.clients[i].conn.Close())
	r.clients[i] = r.dial(n.grpc())
}

func (r *rehearsal) startNodes(nodes ...*node) {
	r.t.Helper()
	for _, n := range nodes {
		r.must(n.start())
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), rehearsalTimeout)
	defer cancel()
	r.must(r.ready(ctx))
}

// expectPodReady waits until a node passes the readiness probe of the shipped StatefulSet.
func (r *rehearsal) expectPodReady(n *node) {
	r.t.Helper()
	probe := regexp.MustCompile(`(?s)readinessProbe:.*?path: (\S+)`)
	path := probe.FindStringSubmatch(r.shipped("kubernetes/statefulset.yaml"))[1]
	r.expect(func() error {
		_, err := get(r.t.Context(), "http://"+n.metrics()+path, requestDeadline)
		return err
	})
}

func (r *rehearsal) leadingNode() *node {
	leader, err := r.leader(r.t.Context())
	r.must(err)
	return r.nodes[leader]
}

func (r *rehearsal) backupLocation() string { return r.path("mount", "backups") }

// mountBackups replaces the volume that holds the backup's location, in one step.
func (r *rehearsal) mountBackups(volume string) {
	r.must(os.Symlink(volume, r.path("mount.new")))
	r.must(os.Rename(r.path("mount.new"), r.path("mount")))
}

// spawn runs a program until the test ends. Its output is in NAME.log, beside that of the nodes.
func (r *rehearsal) spawn(name, program string, args ...string) {
	log, err := os.Create(r.path(name + ".log"))
	r.must(err)
	cmd := exec.CommandContext(r.t.Context(), program, args...)
	cmd.Stdout = log
	cmd.Stderr = log
	testenv.Bind(cmd)
	r.must(errors.Join(cmd.Start(), log.Close()))
	r.t.Cleanup(func() { _ = cmd.Wait() }) // the context kills it
}

func (r *rehearsal) startNginx(name string, replace ...string) proxy {
	p := proxy{name, testenv.FreeAddresses(r.t, 1)[0]}
	replace = append(replace, "listen 443", "listen "+p.address, "/etc/nginx/pemba", r.path("api", "proxy"))
	config := r.shipped("nginx/pemba.conf", replace...)
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += fmt.Sprintf("%s_temp_path %[1]s;\n", module)
	}
	config = "daemon off; master_process off; pid pid; events {}\nhttp { access_log off;\n" + config + "}"
	r.spawn(name, "nginx", "-p", r.t.TempDir(), "-e", "stderr", "-c", r.writeFile(name+".conf", config))
	r.awaitProxy(p)
	return p
}

func (r *rehearsal) startHAProxy() proxy {
	p := proxy{"haproxy", testenv.FreeAddresses(r.t, 1)[0]}
	certs := r.path("api", "proxy")
	r.writeFile("api/proxy/tls.pem", r.readFile(certs+"/tls.crt")+r.readFile(certs+"/tls.key"))
	config := r.shipped("haproxy/haproxy.cfg", "bind :443", "bind "+p.address, "/etc/haproxy/pemba", certs,
		"/dev/log", "stderr", "user haproxy", "", "group haproxy", "")
	r.spawn(p.name, "haproxy", "-f", r.writeFile("haproxy.cfg", config))
	r.awaitProxy(p)
	return p
}

func (r *rehearsal) awaitProxy(p proxy) {
	web := r.web(p)
	testenv.Eventually(r.t, p.name+" reaches a node", func() bool { return web.get(r.t.Context(), "/readyz", nil) == nil })
}

const prometheusConfig = `
global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [rules.yaml]
scrape_configs:
  - {job_name: pemba, static_configs: [targets: [%q, %q, %q]]}
  - {job_name: sync-pemba, static_configs: [targets: [%q, %q]]}
`

func (r *rehearsal) startPrometheus() {
	r.prometheus = testenv.FreeAddresses(r.t, 1)[0]
	r.writeFile("rules.yaml", r.shipped("prometheus/rules.yaml"))
	config := fmt.Sprintf(prometheusConfig, r.nodes[0].metrics(), r.nodes[1].metrics(), r.nodes[2].metrics(),
		r.main.syncMetrics, r.store.syncMetrics)
	r.spawn("prometheus", "prometheus", "--config.file", r.writeFile("prometheus.yaml", config),
		"--storage.tsdb.path", r.path("prometheus"), "--web.listen-address", r.prometheus)
}

// series is a result of a Prometheus query.
type series struct {
	Metric struct{ Alertname, Instance string }
}

func (r *rehearsal) query(expression string) ([]series, error) {
	address := "http://" + r.prometheus + "/api/v1/query?query=" + url.QueryEscape(expression)
	body, err := get(r.t.Context(), address, requestDeadline)
	if err != nil {
		return nil, err
	}
	var response struct{ Data struct{ Result []series } }
	err = json.Unmarshal(body, &response)
	return response.Data.Result, err
}

// expectQuery waits until an expression has a result.
func (r *rehearsal) expectQuery(expression string) (result []series) {
	r.t.Helper()
	r.expect(func() (err error) {
		result, err = r.query(expression)
		if err != nil || len(result) > 0 {
			return err
		}
		alerts, err := r.query("ALERTS")
		return errors.Join(err, fmt.Errorf("%s does not hold; the active alerts are %v", expression, alerts))
	})
	return result
}

// expectAlerts waits until the alerts' conditions hold. They would fire only minutes later.
func (r *rehearsal) expectAlerts(names ...string) {
	r.t.Helper()
	for _, name := range names {
		r.expectQuery(fmt.Sprintf("ALERTS{alertname=%q}", name))
	}
}

// nodeServing waits until a node has received a call of a gRPC method.
func (r *rehearsal) nodeServing(method string) *node {
	for _, s := range r.expectQuery(fmt.Sprintf("grpc_server_started_total{grpc_method=%q} > 0", method)) {
		for _, n := range r.nodes {
			if n.metrics() == s.Metric.Instance {
				return n
			}
		}
	}
	r.t.Fatalf("no node serves %s", method)
	return nil
}

// expect waits until check succeeds. After a failure the rehearsal continues, to show all faults in one run.
func (r *rehearsal) expect(check func() error) {
	r.t.Helper()
	deadline := time.Now().Add(rehearsalTimeout)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			r.t.Errorf("after %v: %v", rehearsalTimeout, err)
			return
		}
		time.Sleep(500 * time.Millisecond)
	}
}
