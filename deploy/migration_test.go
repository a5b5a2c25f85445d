package deploy

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
)

// imageEnvironment returns the variables of the image, with its file system under root.
func imageEnvironment(t *testing.T, root string) []string {
	t.Helper()
	line := regexp.MustCompile(`(?m)^ENV (.*)`).FindStringSubmatch(read(t, "deploy/Dockerfile"))[1]
	return strings.Fields(strings.ReplaceAll(line, "=/", "="+root+"/"))
}

// TestImageDefaultDirectory checks that serve without --data-dir writes to the image's volume.
func TestImageDefaultDirectory(t *testing.T) {
	root := t.TempDir()
	args := []string{"serve", "-o", "jsonl"}
	for _, port := range []string{"grpc", "http", "metrics", "raft"} {
		args = append(args, "--"+port+"-addr=127.0.0.1:0")
	}
	start(t, args, append(imageEnvironment(t, root), "HOME="+root))
	if _, err := os.Stat(filepath.Join(root, "var/lib/pemba/data/raft")); err != nil {
		t.Error(err)
	}
}

// guideService loads the Compose service of a migration guide.
func guideService(t *testing.T, name string) types.ServiceConfig {
	t.Helper()
	guide := read(t, "docs/migrate/from-"+name+".md")
	block := regexp.MustCompile("(?s)```yaml\n(services:.*?)```").FindStringSubmatch(guide)
	if block == nil {
		t.Fatal("the guide has no Compose service")
	}
	file := filepath.Join(t.TempDir(), "compose.yaml")
	if err := os.WriteFile(file, []byte(block[1]), 0o600); err != nil {
		t.Fatal(err)
	}
	options, err := cli.NewProjectOptions([]string{file}, cli.WithEnv([]string{"AUTHZ_KEY=" + testKey}))
	if err != nil {
		t.Fatal(err)
	}
	p, err := options.LoadProject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return p.Services[name]
}

// TestMigrationServices runs the command, environment and health check of each guide's service,
// on loopback and with a directory as its volume.
func TestMigrationServices(t *testing.T) {
	for _, name := range []string{"spicedb", "openfga"} {
		t.Run(name, func(t *testing.T) {
			s := guideService(t, name)
			if s.Environment["PEMBA_ALLOW_PLAINTEXT"] == nil {
				t.Error("on all interfaces, the service would refuse to serve its keys without TLS")
			}
			root := t.TempDir()
			volume := filepath.Join(root, s.Volumes[0].Target)
			command := strings.Join(s.Command, "\n")
			replace := []string{s.Volumes[0].Target, volume}
			for _, port := range s.Ports {
				listen := fmt.Sprint("0.0.0.0:", port.Target)
				if !strings.Contains(command, listen) || port.HostIP != "127.0.0.1" {
					t.Fatalf("port %d must be served on all interfaces, and published on loopback", port.Target)
				}
				address := freeAddress(t)
				replace = append(replace, listen, address, fmt.Sprint("127.0.0.1:", port.Target), address)
			}
			local := func(args []string) []string {
				return strings.Split(strings.NewReplacer(replace...).Replace(strings.Join(args, "\n")), "\n")
			}
			env := append(imageEnvironment(t, root), "PEMBA_METRICS_ADDR=127.0.0.1:0", "PEMBA_RAFT_ADDR=127.0.0.1:0")
			for variable, value := range s.Environment {
				env = append(env, variable+"="+*value)
			}
			n := start(t, append(local(s.Command), "-o", "jsonl"), env)
			n.await(t, "/readyz", func(code int, _ string) bool { return code == http.StatusOK })

			health := local(s.HealthCheck.Test)
			checked(t, health[1:])
			if out, err := run(t, pemba, health[2:]...); err != nil {
				t.Errorf("the health check: %v: %s", err, out)
			}
			if out, err := n.cli(t, "openfga", "store", "list"); err != nil {
				t.Errorf("with the key: %v: %s", err, out)
			}
			out, err := run(t, pemba, "openfga", "store", "list", "--endpoint", n.GRPC, "--insecure")
			if err == nil || !strings.Contains(out, "token") {
				t.Errorf("without the key: %v: %s", err, out)
			}
			if _, err := os.Stat(filepath.Join(volume, "data", "raft")); err != nil {
				t.Errorf("the data is not in the volume: %v", err)
			}
		})
	}
}
