//go:build linux

package chaos

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

var recordDir = flag.String("record", "", "directory in which BenchmarkFaults and BenchmarkSlowness save each node's metrics every second, as FAULT/NODE-UNIXMILLIS.prom")

const scrapeTimeout = 10 * time.Second // Prometheus's default

// recordMetrics implements -record until stop is called. A failed scrape leaves no file.
func (c *cluster) recordMetrics(b *testing.B) (stop func()) {
	if *recordDir == "" {
		return func() {}
	}
	_, fault, _ := strings.Cut(b.Name(), "/")
	dir := filepath.Join(*recordDir, strings.ReplaceAll(fault, "/", "-"))
	must(b, os.MkdirAll(dir, 0o755))
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	for _, n := range c.nodes {
		running.Go(func() {
			for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
				name := fmt.Sprintf("%s-%d.prom", n.name(), time.Now().UnixMilli())
				text, err := get(ctx, "http://"+n.metrics()+"/metrics", scrapeTimeout)
				if err != nil {
					continue
				}
				if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// get returns the body of a successful response.
func get(ctx context.Context, url string, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", url, resp.Status, body)
	}
	return body, err
}
