package deploy

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
	"helm.sh/helm/v3/pkg/chart"
	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"
)

const usualValues = `
image: {digest: "sha256:0000000000000000000000000000000000000000000000000000000000000000"}
extraArgs: [--smtp-password-file=/etc/smtp/password]
extraVolumes: [{name: smtp, secret: {secretName: smtp}}]
extraVolumeMounts: [{name: smtp, mountPath: /etc/smtp}]
extraContainers: [{name: sidecar, image: sidecar}]
initContainers: [{name: init, image: init}]
podSecurityContext: {runAsUser: 1000, fsGroup: null}
securityContext: {runAsGroup: 2000}
serviceAccount: {name: authz, annotations: {role: backups}}
service: {type: LoadBalancer, annotations: {a: b}}
serviceAnnotations: {c: d}
ingress: {enabled: true, className: nginx, hosts: [{host: authz.example.com}], tls: [{secretName: web}]}
affinity: {nodeAffinity: {}}
topologySpreadConstraints: [{topologyKey: rack, maxSkew: 1}]
commonLabels: {team: iam}
tls: {enabled: true, clientCertificates: true, clientSecret: oncall}
`

func checkUsualValues(t *testing.T, o *objects) {
	pod, service := o.set.Spec.Template.Spec, o.services["pemba"]
	for what, ok := range map[string]bool{
		"digest":           strings.HasPrefix(o.pod().Image, "pemba@sha256:"),
		"containers":       len(pod.Containers) == 2 && len(pod.InitContainers) == 1,
		"security context": *pod.SecurityContext.RunAsUser == 1000 && pod.SecurityContext.FSGroup == nil && *o.pod().SecurityContext.RunAsGroup == 2000,
		"service account":  o.accounts["authz"].Annotations["role"] == "backups",
		"service":          service.Spec.Type == core.ServiceTypeLoadBalancer && len(service.Annotations) == 2 && service.Labels["team"] == "iam",
		"ingress":          o.ingress.Spec.Rules[0].HTTP.Paths[0].Backend.Service.Name == service.Name,
		"placement":        pod.Affinity.NodeAffinity != nil && pod.Affinity.PodAntiAffinity != nil && pod.TopologySpreadConstraints[0].TopologyKey == "rack",
		"client secret":    slices.Contains(o.pod().Env, core.EnvVar{Name: "PEMBA_CERT", Value: "/etc/pemba/client/tls.crt"}),
	} {
		if !ok {
			t.Errorf("not rendered as given: %s", what)
		}
	}
}

const bucketValues = `
backup: {to: "s3://b/p?region=r&endpoint=http://127.0.0.1:1", credentialsSecret: s3, keySecret: public}
maintenance: {args: [cluster, recover], member: 2, createClaim: true}
`

func checkBucket(t *testing.T, o *objects) {
	job := o.job.Spec.Template
	for _, c := range []core.Container{o.pod(), job.Spec.Containers[0]} {
		if len(c.EnvFrom) != 1 || c.EnvFrom[0].SecretRef.Name != "s3" {
			t.Errorf("%s has no credentials", c.Args)
		}
	}
	if o.claim.Name != "data-pemba-2" || job.Spec.Volumes[0].PersistentVolumeClaim.ClaimName != o.claim.Name || len(job.Labels) > 0 {
		t.Errorf("the claim is %s, and the job %+v", o.claim.Name, job)
	}
}

func TestChartRequiresTransport(t *testing.T) {
	for _, c := range []struct {
		values             string
		refused, plaintext bool
	}{
		{values: "", refused: true},
		{values: "tls: {enabled: false}", refused: true}, // as in a copy of an earlier values.yaml
		{values: "tls: {enabled: true}"},
		{values: "tls: {allowPlaintext: true}", plaintext: true},
		{values: "maintenance: {args: [cluster, recover]}"},
	} {
		loaded, err := loader.LoadDir("helm/pemba")
		if err != nil {
			t.Fatal(err)
		}
		files, err := renderChart(loaded, c.values, chartutil.ReleaseOptions{Name: "pemba", Namespace: namespace, IsInstall: true}, nil)
		namesBoth := strings.Contains(fmt.Sprint(err), "tls.enabled=true") && strings.Contains(fmt.Sprint(err), "tls.allowPlaintext=true")
		if (err != nil) != c.refused || namesBoth != c.refused {
			t.Errorf("%q: %v", c.values, err)
		}
		if got := strings.Contains(files["statefulset.yaml"], "PEMBA_ALLOW_PLAINTEXT"); got != c.plaintext {
			t.Errorf("%q: plain text is allowed: %t", c.values, got)
		}
	}
}

func TestChartAsDependency(t *testing.T) {
	for _, enabled := range []bool{true, false} {
		child, err := loader.LoadDir("helm/pemba")
		if err != nil {
			t.Fatal(err)
		}
		dependency := &chart.Dependency{Name: "pemba", Version: child.Metadata.Version, Condition: "pemba.enabled"}
		parent := &chart.Chart{Metadata: &chart.Metadata{Name: "shop", Dependencies: []*chart.Dependency{dependency}}}
		parent.AddDependency(child)
		values := fmt.Sprintf("pemba: {enabled: %t, tls: {allowPlaintext: true}}\nglobal: {region: eu}", enabled)
		files, err := renderChart(parent, values, chartutil.ReleaseOptions{Name: "shop", Namespace: namespace}, nil)
		if err != nil || (len(files) > 0) != enabled {
			t.Errorf("%s: %d files, %v", values, len(files), err)
		}
	}
}

// overlappingLabels sets every map of labels to keys that the chart or another map has too.
const overlappingLabels = `
commonLabels: {team: iam, tier: common, prometheus-job: x, app.kubernetes.io/name: x, app.kubernetes.io/component: x, app.kubernetes.io/version: x}
podLabels: {tier: pod, app.kubernetes.io/name: pemba, app.kubernetes.io/instance: x, app.kubernetes.io/component: z}
serviceMonitor: {enabled: true, labels: {tier: monitor}}
prometheusRule: {enabled: true, labels: {tier: monitor}}
dashboard: {enabled: true, labels: {tier: monitor}}
sync: {app: {args: [postgres], existingSecret: app}}
maintenance: {args: [cluster, recover], createClaim: true}
`

func TestChartMergesLabels(t *testing.T) {
	files, err := render(overlappingLabels)
	if err != nil {
		t.Fatal(err)
	}
	monitors := []string{"ServiceMonitor", "PodMonitor", "PrometheusRule", "ConfigMap"}
	for _, text := range files {
		for _, doc := range documents(text) {
			var o unstructured.Unstructured
			if err := yaml.Unmarshal([]byte(doc), &o.Object); err != nil {
				t.Fatal(err)
			}
			if o.GetKind() == "" {
				continue // comments alone
			}
			tier := "common"
			if slices.Contains(monitors, o.GetKind()) {
				tier = "monitor"
			}
			if got := o.GetLabels(); got["team"] != "iam" || got["tier"] != tier {
				t.Errorf("%s %s has the labels %v", o.GetKind(), o.GetName(), got)
			}
			checkPodLabels(t, &o)
		}
	}
	checkMonitoring(t, decode(t, files["monitoring.yaml"]+"\n---\n"+files["service.yaml"]+"\n---\n"+files["service-peers.yaml"]))
}

// checkPodLabels checks the pods of an object, if it has any, under overlappingLabels.
func checkPodLabels(t *testing.T, o *unstructured.Unstructured) {
	pod, hasPods, _ := unstructured.NestedStringMap(o.Object, "spec", "template", "metadata", "labels")
	if !hasPods {
		return
	}
	if pod["team"] != "iam" || pod["tier"] != "pod" {
		t.Errorf("the pods of the %s lack the given labels: %v", o.GetKind(), pod)
	}
	if isNode := pod["app.kubernetes.io/name"] == "pemba"; isNode != (o.GetKind() == "StatefulSet") {
		t.Errorf("the Services must select only nodes, but the pods of the %s have %v", o.GetKind(), pod)
	}
	selector, _, _ := unstructured.NestedStringMap(o.Object, "spec", "selector", "matchLabels")
	for key, value := range selector {
		if pod[key] != value {
			t.Errorf("the %s selects %v, but its pods have %v", o.GetKind(), selector, pod)
		}
	}
}

// TestIngressExample checks that the manual's values serve the console and advertise their host.
func TestIngressExample(t *testing.T) {
	example := regexp.MustCompile("(?s)```text\n(ingress:.*?)```").FindStringSubmatch(read(t, "docs/operate/kubernetes.md"))[1]
	files, err := render(example)
	if err != nil {
		t.Fatal(err)
	}
	o := decode(t, files["statefulset.yaml"]+"\n---\n"+files["ingress.yaml"])
	o.serves(t)
	host := o.ingress.Spec.Rules[0].Host
	if tls := o.ingress.Spec.TLS; len(tls) != 1 || !slices.Contains(tls[0].Hosts, host) {
		t.Errorf("%s has no TLS, which the console needs", host)
	}
	if !slices.Contains(o.pod().Args, "--public-url=https://"+host) {
		t.Errorf("the nodes do not advertise %s: %s", host, o.pod().Args)
	}
}

// TestPodBacksUpAndJobRestores runs the rendered containers as processes.
func TestPodBacksUpAndJobRestores(t *testing.T) {
	files, err := render(`
replicas: 1
drain: 0s
maxClusterVersion: 11
retention: 90d
tls: {enabled: true, clientCertificates: true}
backup: {to: /var/backups, existingClaim: shared, keySecret: public, retention: 30d, fullEvery: 1d12h}
maintenance: {args: [backup, restore, /var/backups, --supersede], keySecret: private}`)
	if err != nil {
		t.Fatal(err)
	}
	o, dir := decode(t, files["statefulset.yaml"]+"\n---\n"+files["maintenance.yaml"]), t.TempDir()
	host, _, _ := strings.Cut(freeAddress(t), ":")
	for _, secret := range []string{"peer", "tls"} { // each has a CA of its own
		ca := t.TempDir()
		must(t, "sh", "compose/peer-certs.sh", ca, secret+","+host)
		must(t, "mv", filepath.Join(ca, secret), dir)
	}
	must(t, "sh", "-ec", `cd "$1"; mkdir keys backup restore backups
		"$0" key create oncall --role admin > oncall; sed -n 's/^line: *//p' oncall > keys/keys
		"$0" backup key > restore/backup.key; grep -o 'age1.*' restore/backup.key > backup/backup.pub`, pemba, dir)
	local := strings.NewReplacer("$(POD_NAME).pemba-peers.$(NAMESPACE).svc", host, "0.0.0.0", host, "/etc/pemba", dir, "/var/lib/pemba", dir, "/var", dir)
	args := func(c core.Container) []string { return strings.Split(local.Replace(strings.Join(c.Args, "\n")), "\n") }
	env := []string{"PEMBA_TOKEN=" + strings.TrimSpace(must(t, "sed", "-n", "s/^key: *//p", filepath.Join(dir, "oncall")))}
	for _, v := range o.pod().Env {
		if v.ValueFrom == nil {
			env = append(env, v.Name+"="+local.Replace(v.Value))
		}
	}
	inPod := func(t *testing.T, args ...string) string {
		return must(t, "env", slices.Concat(env, []string{pemba}, args)...)
	}
	serve := func(t *testing.T) *process {
		n := start(t, append(args(o.pod()), "-o", "jsonl"), env)
		n.await(t, "/readyz", func(code int, _ string) bool { return code == http.StatusOK })
		return n
	}
	t.Run("before the loss", func(t *testing.T) {
		n := serve(t)
		if out := inPod(t, "cluster", "status"); !strings.Contains(out, "held at 11") {
			t.Errorf("the version is not held:\n%s", out)
		}
		inPod(t, "schema", "write", tempFile(t, "schema.zed", viewerSchema))
		n.await(t, "/metrics", func(_ int, body string) bool {
			return strings.Count(body, "\npemba_certificate_expiry_timestamp_seconds{") == 4 && !strings.Contains(body, `timestamp_seconds{kind="full"} 0`)
		})
		inPod(t, "relationship", "create", "document:plan", "viewer", "user:anne")
	})
	if err := os.RemoveAll(filepath.Join(dir, "data")); err != nil {
		t.Fatal(err)
	}
	job := o.job.Spec.Template.Spec.Containers[0]
	var jobEnv []string
	for _, v := range job.Env {
		jobEnv = append(jobEnv, v.Name+"="+v.Value)
	}
	must(t, "env", slices.Concat(jobEnv, []string{pemba}, args(job))...)
	n := serve(t)
	if out := inPod(t, "cluster", "status"); !strings.Contains(out, "held at 11") {
		t.Errorf("the restore has ended the hold:\n%s", out)
	}
	if out := inPod(t, "check", "document:plan", "viewer", "user:anne"); out != "allow\n" {
		t.Errorf("after the restore: %s", out)
	}
	must(t, "rm", filepath.Join(dir, "peer", "ca.crt"), filepath.Join(dir, "tls", "tls.key"))
	for _, listener := range []string{"api", "peer"} {
		n.await(t, "/metrics", func(_ int, body string) bool {
			return strings.Contains(body, fmt.Sprintf("pemba_certificate_files_valid{listener=%q} 0", listener))
		})
	}
}

// TestReleasesWatchOnlyThemselves checks every selector of the rendered rules.
func TestReleasesWatchOnlyThemselves(t *testing.T) {
	seen := map[string]bool{}
	for _, release := range []chartutil.ReleaseOptions{{Name: "pemba", Namespace: "a"}, {Name: "pemba", Namespace: "b"}, {Name: "staging", Namespace: "a"}} {
		files, err := renderRelease("serviceMonitor: {enabled: true}\nprometheusRule: {enabled: true}", release, nil)
		if err != nil {
			t.Fatal(err)
		}
		o := decode(t, files["monitoring.yaml"]+"\n---\n"+files["service-peers.yaml"])
		job, space := "", fmt.Sprintf("namespace=%q", release.Namespace)
		for _, s := range o.services {
			job = fmt.Sprintf("job=%q", s.Labels[o.monitors[0].Spec.JobLabel])
		}
		if seen[job+space] {
			t.Errorf("two releases have %s and %s", job, space)
		}
		seen[job+space] = true
		for _, g := range o.rules[0].Spec.Groups {
			for _, r := range g.Rules {
				expr, err := parser.NewParser(parser.Options{}).ParseExpr(r.Expr.StrVal)
				if err != nil {
					t.Fatalf("%s: %v", r.Alert, err)
				}
				job := job
				if g.Name == "pemba-sync" {
					job = strings.Replace(job, `"`, `"sync-`, 1)
				}
				for _, matchers := range parser.ExtractSelectors(expr) {
					if text := fmt.Sprint(matchers); !strings.Contains(text, job) || !strings.Contains(text, space) {
						t.Errorf("%s selects %s", r.Alert, text)
					}
				}
			}
		}
	}
}

func TestUpgradeChecks(t *testing.T) {
	for _, c := range []struct {
		running             int
		claim, values, want string
	}{
		{3, "data-pemba-4", "replicas: 5", "data-pemba-4 is left"},
		{3, "data-pemba-4", "replicas: 5\npersistence: {reuseClaims: true}", ""},
		{3, "data-pemba-2", "replicas: 5", ""},
		{5, "data-pemba-4", "replicas: 3", ""},
		{0, "data-pemba-0", "replicas: 3", ""},
		{3, "data-pemba-0", "maintenance: {args: [cluster, recover]}", "helm template"},
	} {
		existing := liveObjects{"pemba": {"spec": map[string]any{"replicas": c.running}}, c.claim: {"kind": "PersistentVolumeClaim"}}
		_, err := renderRelease(c.values, chartutil.ReleaseOptions{Name: "pemba", Namespace: namespace, IsUpgrade: true}, existing)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// liveObjects is what the chart's lookups find, by name.
type liveObjects map[string]map[string]any

func (l liveObjects) GetClientFor(_, _ string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return liveClient{objects: l}, false, nil
}

type liveClient struct {
	dynamic.NamespaceableResourceInterface
	objects liveObjects
}

func (c liveClient) Get(_ context.Context, name string, _ meta.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	if object, ok := c.objects[name]; ok {
		return &unstructured.Unstructured{Object: object}, nil
	}
	return nil, apierrors.NewNotFound(core.Resource("objects"), name)
}

func (liveClient) List(context.Context, meta.ListOptions) (*unstructured.UnstructuredList, error) {
	return nil, apierrors.NewNotFound(core.Resource("objects"), "")
}
