package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// packagedNode is a directory with the package's scripts, whose paths lead into it.
type packagedNode struct{ root string }

func newPackagedNode(t *testing.T, debian bool) packagedNode {
	t.Helper()
	n := packagedNode{t.TempDir()}
	moved := strings.NewReplacer("/usr/local/bin/pemba", pemba, "/run/", n.root+"/run/", "/etc/pemba", n.root+"/etc",
		"/usr/lib/pemba", n.root, "/var/lib/pemba", n.root+"/lib")
	for name, from := range map[string]string{
		"postinstall": "package/postinstall.sh", "check-service": "package/check-service.sh",
		"etc/pemba.env": "package/pemba.env", "pemba.service": "systemd/pemba.service",
	} {
		n.write(t, name, moved.Replace(read(t, "deploy/"+from)))
	}
	n.write(t, "etc/keys", "admin admin sha256:"+strings.Repeat("0", 64)+"\n")
	n.write(t, "override.conf", "")
	n.write(t, "run/systemd/system/other.service", "")
	standIns := []string{"systemctl", "getent"}
	if debian {
		standIns = append(standIns, "deb-systemd-helper", "deb-systemd-invoke")
	}
	for _, name := range standIns {
		n.write(t, "bin/"+name, read(t, "deploy/testdata/systemctl.sh"))
	}
	for _, name := range []string{"awk", "cat", "cp", "rm", "sed", "tail"} {
		path, err := exec.LookPath(name)
		if err == nil {
			err = os.Symlink(path, filepath.Join(n.root, "bin", name))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return n
}

func (n packagedNode) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(n.root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

func (n packagedNode) read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(n.root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// upgrade returns what the script prints, and whether it restarts the node.
func (n packagedNode) upgrade(t *testing.T, args ...string) (string, bool) {
	t.Helper()
	n.write(t, "calls", "")
	c := exec.CommandContext(t.Context(), filepath.Join(n.root, "postinstall"), args...)
	c.Env = []string{"PATH=" + n.root + "/bin", "ROOT=" + n.root}
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, pattern := range []string{"run/pemba-*", "run/systemd/system/pemba-*", "lib"} {
		if left, _ := filepath.Glob(filepath.Join(n.root, pattern)); len(left) > 0 {
			t.Errorf("the check has left %v", left)
		}
	}
	return string(out), strings.Contains(n.read(t, "calls"), "restart pemba.service")
}

func TestPackageChecksBeforeRestart(t *testing.T) {
	for format, args := range map[string][]string{"deb": {"configure", "0.11.0"}, "rpm": {"2"}} {
		t.Run(format, func(t *testing.T) {
			n := newPackagedNode(t, format == "deb")
			for _, c := range []struct {
				override, want string
				restarts       bool
			}{
				{"", "the settings are valid", true},
				{"[Service]\nEnvironment=PEMBA_TLSCERT=x\n", "did you mean PEMBA_TLS_CERT", false},
				{"[Service]\nExecStart=\nExecStart=" + pemba + " serve \\\n# why\n  --in-memory --data-dir d\n", "are alternatives", false},
				{"[Unit]\nOnFailure=page.service\n[Service]\nExecStopPost=/bin/false\n", "the settings are valid", true},
			} {
				n.write(t, "override.conf", c.override)
				out, restarted := n.upgrade(t, args...)
				if restarted != c.restarts || !strings.Contains(out, c.want) || strings.Contains(out, "NOT restarted") == c.restarts {
					t.Errorf("with %q, restarted: %t\n%s", c.override, restarted, out)
				}
			}
			unit := n.read(t, "started.service")
			for text, want := range map[string]bool{"User=pemba": true, "ProtectSystem=strict": true, "Restart=": false, "OnFailure": false, "ExecStopPost": false, "WantedBy": false} {
				if strings.Contains(unit, text) != want {
					t.Errorf("%s should be in the unit: %t\n%s", text, want, unit)
				}
			}
			n.write(t, "stopped", "")
			if out, restarted := n.upgrade(t, args...); restarted || out != "" {
				t.Errorf("a stopped node was restarted (%t) or checked: %s", restarted, out)
			}
		})
	}
}
