package deploy

import (
	"bytes"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	apps "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

func TestChartSync(t *testing.T) {
	const values = `
serviceMonitor: {enabled: true}
networkPolicy: {clientsFrom: [{podSelector: {matchLabels: {app: web}}}]}
sync: {app: {args: [postgres, "--follow=document#view@user", --max-staleness=1m], existingSecret: app, replicas: 2}}
`
	for tls, flag := range map[string]string{"": "--insecure", "tls: {enabled: true, clientCertificates: true, clientSecret: client}": "--key=/etc/pemba/tls/tls.key"} {
		files, err := render(values + tls)
		if err != nil {
			t.Fatal(err)
		}
		var deployment apps.Deployment
		var monitor monitoring.PodMonitor
		for i, object := range []any{&deployment, &monitor} {
			if err := yaml.UnmarshalStrict([]byte(strings.Split(files["sync.yaml"], "---\n")[i+1]), object); err != nil {
				t.Fatal(err)
			}
		}
		pod, o := deployment.Spec.Template, decode(t, files["service.yaml"]+"\n---\n"+files["networkpolicy.yaml"])
		selects := func(s map[string]string) bool { return labels.SelectorFromSet(s).Matches(labels.Set(pod.Labels)) }
		args := pod.Spec.Containers[0].Args
		_, err = run(t, pemba, append(args, "--help")...)
		for what, ok := range map[string]bool{
			"flags":          err == nil && slices.Contains(args, flag),
			"deployment":     *deployment.Spec.Replicas == 2 && selects(deployment.Spec.Selector.MatchLabels),
			"service":        !selects(o.services["pemba"].Spec.Selector),
			"monitor":        selects(monitor.Spec.Selector.MatchLabels) && pod.Labels[monitor.Spec.JobLabel] == "sync-pemba",
			"network policy": selects(o.policies[0].Spec.Ingress[1].From[1].PodSelector.MatchLabels),
		} {
			if !ok {
				t.Errorf("wrong %s:\n%s", what, files["sync.yaml"])
			}
		}
	}
	if _, err := render(strings.Replace(values, "postgres", "opensearch", 1)); err == nil {
		t.Error("two writers of one index were accepted")
	}
}

func TestChartSources(t *testing.T) {
	files, err := render("sources: {my_app: {existingSecret: app, replicas: 2}}\nnetworkPolicy: {clientsFrom: [{podSelector: {matchLabels: {app: web}}}]}")
	if err != nil {
		t.Fatal(err)
	}
	var deployment apps.Deployment
	if err := yaml.UnmarshalStrict([]byte(strings.Split(files["sync.yaml"], "---\n")[1]), &deployment); err != nil {
		t.Fatal(err)
	}
	pod := deployment.Spec.Template
	admitted := decode(t, files["networkpolicy.yaml"]).policies[0].Spec.Ingress[1].From[1].PodSelector.MatchLabels
	args := pod.Spec.Containers[0].Args
	if _, err := run(t, pemba, append(args, "--help")...); err != nil || deployment.Name != "pemba-source-my-app" ||
		!slices.Equal(args[:3], []string{"source", "follow", "my_app"}) || !labels.SelectorFromSet(admitted).Matches(labels.Set(pod.Labels)) {
		t.Errorf("%v:\n%s", err, files["sync.yaml"])
	}
}

func TestSourceUnit(t *testing.T) {
	flags := regexp.MustCompile(`SOURCE_ARGS="(.*)"`).FindStringSubmatch(read(t, "deploy/systemd/source.env"))[1]
	command := regexp.MustCompile(`ExecStart=\S+ (.*)`).FindStringSubmatch(read(t, "deploy/systemd/pemba-source@.service"))[1]
	args := strings.Fields(strings.NewReplacer("%i", "app", "$SOURCE_ARGS", flags).Replace(command))
	if out, err := run(t, pemba, append(args, "--help")...); err != nil || !strings.Contains(out, "--allow-deletes") {
		t.Errorf("%s: %v\n%s", args, err, out)
	}
}

// addSyncMetrics adds the metrics of the unit's command, whose database is unreachable.
func (n *process) addSyncMetrics(t *testing.T, names map[string]bool) {
	t.Helper()
	args := strings.Fields("sync " + regexp.MustCompile(`SYNC_ARGS="(.*)"`).FindStringSubmatch(read(t, "deploy/systemd/sync.env"))[1])
	address := freeAddress(t)
	sync := &process{Metrics: "http://" + address, log: new(bytes.Buffer)}
	c := exec.CommandContext(t.Context(), pemba, append(args, "--metrics-addr", address, "--url", "host="+t.TempDir(), "--endpoint", n.GRPC, "--insecure", "--token", testKey)...)
	bind(c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() })
	sync.await(t, "/metrics", func(status int, body string) bool {
		for _, name := range regexp.MustCompile(`(?m)^\w+`).FindAllString(body, -1) {
			names[name] = true
		}
		return status == http.StatusOK && strings.Contains(body, "pemba_sync_lag_seconds +Inf")
	})
}
