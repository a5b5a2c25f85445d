package deploy

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestManualOnKubernetes runs the kubectl and helm blocks of the manual, in order, against a real
// API server and its controllers. testdata/manual.sh stands in for the kubelet and the storage.
func TestManualOnKubernetes(t *testing.T) {
	for _, program := range []string{"bash", "etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "helm"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not on PATH: install it as .ci/run does", program)
		}
	}
	dir := t.TempDir()
	startKubernetes(t, dir)

	manual := read(t, "docs/operate/kubernetes.md")
	var blocks strings.Builder
	for _, m := range regexp.MustCompile("(?s)```sh kubernetes\n(.*?)```").FindAllStringSubmatch(manual, -1) {
		blocks.WriteString(m[1] + "after_block\n")
	}

	var values strings.Builder
	for _, m := range regexp.MustCompile("(?s)```text\n(.*?)```").FindAllStringSubmatch(manual, -1) {
		values.WriteString(m[1])
	}
	transcript := must(t, "env", "KUBECONFIG="+filepath.Join(dir, "kubeconfig"), "HOME="+dir,
		"PATH="+filepath.Dir(pemba)+string(os.PathListSeparator)+os.Getenv("PATH"),
		"bash", "testdata/manual.sh", dir, tempFile(t, "values.yaml", values.String()), tempFile(t, "blocks.sh", blocks.String()))
	t.Log(transcript)
}

const kubeconfig = `
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://%s", certificate-authority: api/ca.crt}}]
users: [{name: test, user: {token: %s}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test
`

// startKubernetes starts a control plane on loopback, and writes its kubeconfig into dir.
func startKubernetes(t *testing.T, dir string) {
	address := freeAddress(t)
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	must(t, "sh", "compose/peer-certs.sh", dir, "api,"+host)
	if err := os.WriteFile(filepath.Join(dir, "kubeconfig"), fmt.Appendf(nil, kubeconfig, address, testKey), 0o600); err != nil {
		t.Fatal(err)
	}
	spawn := func(program string, args ...string) {
		var log strings.Builder
		c := exec.CommandContext(t.Context(), program, args...)
		c.Dir = dir
		c.Stderr = &log
		bind(c)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			err := c.Wait() // the context kills it
			if text := log.String(); t.Failed() {
				t.Logf("%s ended with %v:\n%s", program, err, text[max(0, len(text)-2000):])
			}
		})
	}
	etcd := "http://" + freeAddress(t)
	spawn("etcd", "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd, "--listen-peer-urls=http://"+freeAddress(t), "--unsafe-no-fsync")
	spawn("kube-apiserver", "--etcd-servers="+etcd, "--bind-address="+host, "--advertise-address="+host, "--secure-port="+port,
		"--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/24",
		"--tls-cert-file=api/tls.crt", "--tls-private-key-file=api/tls.key",
		"--token-auth-file="+tempFile(t, "tokens.csv", testKey+",admin,admin,system:masters\n"),
		"--service-account-issuer=https://"+address, "--service-account-key-file=api/tls.key", "--service-account-signing-key-file=api/tls.key")
	must(t, "timeout", "120", "sh", "-c", `until kubectl --kubeconfig "$0/kubeconfig" --cache-dir "$0" get --raw /readyz; do sleep 1; done`, dir)
	spawn("kube-controller-manager", "--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false",
		"--controllers=statefulset,deployment,replicaset,job,garbagecollector,serviceaccount,pvc-protection")
}
