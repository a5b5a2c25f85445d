package testenv

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A small heap and only the first-tier compiler keep a short run cheap.
const searchJVM = `-Xms512m
-Xmx512m
-XX:TieredStopAtLevel=1
-XX:+UseSerialGC
-javaagent:agent/opensearch-agent.jar
`

const searchLogging = `appender.console.type=Console
appender.console.name=console
rootLogger.level=warn
rootLogger.appenderRef.console.ref=console
`

const searchSettings = `discovery.type: single-node
network.host: 127.0.0.1
http.port: %d
transport.port: %d
path.data: %q
path.logs: %q
cluster.routing.allocation.disk.threshold_enabled: false
`

// OpenSearch starts a single node on loopback and returns its URL. PEMBA_TEST_OPENSEARCH
// names a running one instead.
func OpenSearch(t testing.TB) string {
	t.Helper()
	Long(t, "needs OpenSearch")
	if url := os.Getenv("PEMBA_TEST_OPENSEARCH"); url != "" {
		return url
	}
	Tool(t, "opensearch", "OpenSearch (the package opensearch of conda-forge)")
	ports := freePorts(t, 2)
	server := searchCommand(t, ports[0], ports[1])
	var log strings.Builder
	server.Stdout = &log
	server.Stderr = &log
	Bind(server)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	var exit error
	exited := make(chan struct{})
	go func() { exit = server.Wait(); close(exited) }()
	t.Cleanup(func() { <-exited })
	url := fmt.Sprintf("http://127.0.0.1:%d", ports[0])
	deadline := time.After(5 * waitTimeout)
	for !succeeds(t, http.MethodGet, url+"/_cluster/health?wait_for_status=yellow", "") {
		select {
		case <-exited:
			t.Fatalf("opensearch: %v\n%s", exit, &log)
		case <-deadline:
			t.Fatal("timed out waiting until OpenSearch answers")
		case <-time.After(100 * pollInterval):
		}
	}
	return url
}

func searchCommand(t testing.TB, httpPort, transportPort int) *exec.Cmd {
	dir, err := os.MkdirTemp("", "pemba-opensearch-") // t.TempDir's parent is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	settings := fmt.Sprintf(searchSettings, httpPort, transportPort, filepath.Join(dir, "data"), filepath.Join(dir, "logs"))
	for name, text := range map[string]string{"jvm.options": searchJVM, "log4j2.properties": searchLogging, "opensearch.yml": settings} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	c := exec.CommandContext(t.Context(), "opensearch")
	c.Dir = dir
	c.Env = append(os.Environ(), "OPENSEARCH_PATH_CONF="+dir, "OPENSEARCH_TMPDIR="+dir)
	if os.Getuid() == 0 { // OpenSearch refuses to run as root
		const nobody = 65534
		c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		err = errors.Join(err, os.Chown(dir, nobody, nobody))
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}
