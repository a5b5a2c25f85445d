package testenv

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const s3Identities = `{"identities":[{"name":"test","credentials":[{"accessKey":"test-id","secretKey":"test-secret"}],"actions":["Read","Write","List"]}]}`

// S3 starts SeaweedFS on loopback, puts its endpoint and credentials into the environment, and
// returns the URL of an empty bucket.
func S3(t testing.TB) string {
	t.Helper()
	Long(t, "starts an S3 server")
	Tool(t, "weed", "SeaweedFS (the package seaweedfs of conda-forge)")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "s3.json"), []byte(s3Identities), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"-logtostderr", "server", "-s3", "-dir=.", "-s3.config=s3.json", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3.ip.bind=127.0.0.1",
		"-master.peers=none", "-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.minFreeSpace=0",
		"-s3.port.iceberg=0", "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
	}
	ports := freePorts(t, 8)
	urls := map[string]string{}
	for i, part := range []string{"master", "volume", "filer", "s3"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", part, ports[2*i]), fmt.Sprintf("-%s.port.grpc=%d", part, ports[2*i+1]))
		urls[part] = fmt.Sprintf("http://127.0.0.1:%d", ports[2*i])
	}
	var log strings.Builder
	weed := exec.CommandContext(t.Context(), "weed", args...)
	weed.Dir = dir
	weed.Env = []string{"HOME=" + dir}
	weed.Stderr = &log
	Bind(weed)
	if err := weed.Start(); err != nil {
		t.Fatal(err)
	}
	ready := false
	t.Cleanup(func() {
		if err := weed.Wait(); !ready {
			t.Logf("weed: %v\n%s", err, &log)
		}
	})
	bucket := urls["filer"] + "/buckets/backups/"
	Eventually(t, "the bucket is created", func() bool { return succeeds(t, http.MethodPost, bucket, "") })
	Eventually(t, "the bucket has a volume", func() bool { return succeeds(t, http.MethodGet, urls["master"]+"/dir/assign?collection=backups", "") })
	Eventually(t, "the S3 server answers", func() bool { return succeeds(t, http.MethodGet, urls["s3"]+"/status", "") })
	// Uploads hang for some seconds after the server begins to answer other requests.
	Eventually(t, "the bucket accepts an upload", func() bool { return succeeds(t, http.MethodPut, bucket+"probe", "probe") })
	Eventually(t, "the bucket is empty again", func() bool { return succeeds(t, http.MethodDelete, bucket+"probe", "") })
	ready = true
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "test-id", "AWS_SECRET_ACCESS_KEY": "test-secret", "AWS_SESSION_TOKEN": "", "AWS_REGION": "us-east-1", "AWS_ENDPOINT_URL_S3": urls["s3"],
	} {
		t.Setenv(name, value)
	}
	return "s3://backups"
}

func succeeds(t testing.TB, method, url, body string) bool {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	return err == nil && resp.Body.Close() == nil && resp.StatusCode < 300
}
