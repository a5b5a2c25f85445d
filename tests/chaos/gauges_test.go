//go:build linux

package chaos

import (
	"bufio"
	"context"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// gauges look at the metrics of all nodes all the time, for what only they tell.
// They may miss something, and invent nothing.
type gauges struct {
	client  *http.Client
	running sync.WaitGroup

	mu       sync.Mutex
	leaders  map[leadership]bool
	received map[int]float64 // snapshots by the process

	deepBytes map[int]float64 // of the tables below level 0, by the process
	deepened  map[int]int     // how often that has grown, by the process
}

// leadership is one node in one term.
type leadership struct {
	node int
	term float64
}

func watchGauges(t testing.TB, c *cluster) *gauges {
	client := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableCompression: true}}
	g := &gauges{client: client, leaders: map[leadership]bool{}, received: map[int]float64{}, deepBytes: map[int]float64{}, deepened: map[int]int{}}
	if c.setting.direct {
		return g
	}
	ctx, cancel := context.WithCancel(context.Background())
	for i := range c.nodes {
		g.running.Go(func() {
			for ctx.Err() == nil {
				g.look(ctx, c, i)
				_ = wait(ctx, 200*time.Millisecond)
			}
		})
	}
	t.Cleanup(func() {
		cancel()
		g.running.Wait()
		client.CloseIdleConnections()
	})
	return g
}

func (g *gauges) look(ctx context.Context, c *cluster, i int) {
	pid := c.nodes[i].pid()
	if pid == 0 {
		return
	}
	values := g.scrape(ctx, c.nodes[i])
	g.mu.Lock()
	defer g.mu.Unlock()
	if values["pemba_raft_leader"] == 1 {
		g.leaders[leadership{i, values["pemba_raft_term"]}] = true
	}
	g.received[pid] = max(g.received[pid], values["pemba_raft_snapshot_installs_total"])
	if deep, ok := belowLevelZero(values); ok && c.nodes[i].pid() == pid {
		if last, seen := g.deepBytes[pid]; seen && deep > last {
			g.deepened[pid]++
		}
		g.deepBytes[pid] = deep
	}
}

// belowLevelZero returns the size of the tables in the other levels, if a scrape has it.
func belowLevelZero(values map[string]float64) (size float64, ok bool) {
	for name, value := range values {
		if level, found := strings.CutPrefix(name, "pemba_badger_level_bytes"); found && level != `{level="0"}` {
			size += value
			ok = true
		}
	}
	return size, ok
}

// scrape returns what a node exports without labels.
func (g *gauges) scrape(ctx context.Context, n *node) map[string]float64 {
	values := map[string]float64{}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.metrics()+"/metrics", nil)
	if err != nil {
		return values
	}
	resp, err := g.client.Do(req)
	if err != nil {
		return values // it is down
	}
	defer func() { _ = resp.Body.Close() }()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if v, err := strconv.ParseFloat(value, 64); err == nil {
			values[name] = v
		}
	}
	return values
}

// elections is how often a node began to lead; the first, which founds the
// cluster, does not count.
func (g *gauges) elections() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return max(len(g.leaders)-1, 0)
}

// installs is how often a node took its state from another.
func (g *gauges) installs() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := 0.0
	for _, received := range g.received {
		n += received
	}
	return int(n)
}

// compactions is how often a node moved data out of level 0. Processes that installed a snapshot
// do not count, because that also fills the other levels.
func (g *gauges) compactions() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := 0
	for pid, times := range g.deepened {
		if g.received[pid] == 0 {
			n += times
		}
	}
	return n
}
