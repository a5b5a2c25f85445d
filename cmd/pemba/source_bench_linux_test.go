package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"
)

// BenchmarkSource measures the first load, the follower's peak memory, and the time from a
// commit to an answer with its token, at up to 500 commits a second.
func BenchmarkSource(b *testing.B) {
	b.Run("schema", func(b *testing.B) { benchmarkSource(b, false) })
	b.Run("store", func(b *testing.B) { benchmarkSource(b, true) })
}

func benchmarkSource(b *testing.B, inStore bool) {
	pg := &pgWorld{synced: newSynced(b, startPostgres(b))}
	pg.serve("--data-dir", b.TempDir(), "--raft-addr", "127.0.0.1:0")
	pg.connect()
	pg.dial()
	w := newAppWorld(pg)
	size := 200_000 * *benchScale
	rules := grantRules
	viewAt := w.viewAt
	if inStore {
		w.createFedStore("type doc", "type document")
		rules += "store: docs\n"
		viewAt = w.viewInStoreAt
	}
	w.exec(fmt.Sprintf("CREATE TABLE grants AS SELECT n / 10 AS doc, 'u' || n %% 9973 AS login FROM generate_series(1, %d) n; CREATE INDEX ON grants (doc); ANALYZE", size))
	w.run(w.command("setup", w.file(rules))...)
	began := time.Now()
	loader := w.start(w.command("follow", "app")...)
	w.awaitNote(loader, "up to date")
	load := time.Since(began)
	loadMB := w.peakMB(loader)
	loader.kill()

	w.exec("UPDATE pemba_app.state SET compared = '2000-01-01'") // a full comparison is due
	began = time.Now()
	follower := w.start(w.command("follow", "app")...)
	w.awaitNote(follower, "found no difference")
	comparison := time.Since(began)
	var delays []time.Duration
	for b.Loop() {
		delays = append(delays, w.commitDelays(len(delays), viewAt)...)
	}
	slices.Sort(delays)
	b.ReportMetric(float64(size)/load.Seconds(), "loaded/s")
	b.ReportMetric(float64(size)/comparison.Seconds(), "compared/s")
	b.ReportMetric(max(loadMB, w.peakMB(follower)), "follower-MB")
	b.ReportMetric(float64(len(delays))/b.Elapsed().Seconds(), "commits/s")
	b.ReportMetric(delays[len(delays)/2].Seconds()*1000, "p50-ms")
	b.ReportMetric(delays[len(delays)*99/100].Seconds()*1000, "p99-ms")

	follower.kill()
	w.exec("CREATE TABLE plain (LIKE bans INCLUDING ALL)")
	plainTime, plainWAL := w.insertCost("plain")
	markedTime, markedWAL := w.insertCost("bans")
	b.ReportMetric(markedTime-plainTime, "trigger-µs")
	b.ReportMetric(markedWAL-plainWAL, "trigger-WAL-B")
	_, roundWAL := w.rowCost(func() {
		w.ok(w.once())
		w.ok(w.once()) // deletes the marks
	})
	b.ReportMetric(markedWAL-plainWAL+roundWAL, "total-WAL-B")
}

const costRows = 50_000

func (w *appWorld) insertCost(table string) (microseconds, bytes float64) {
	return w.rowCost(func() { w.exec(fmt.Sprintf("INSERT INTO %s SELECT generate_series(1, %d), 'a'", table, costRows)) })
}

// rowCost returns the time and WAL of f for each inserted row.
func (w *appWorld) rowCost(f func()) (microseconds, bytes float64) {
	before, began := w.answer("SELECT pg_current_wal_insert_lsn()"), time.Now()
	f()
	w.ok(w.db.QueryRow(w.Context(), "SELECT pg_current_wal_insert_lsn() - $1::text::pg_lsn", before).Scan(&bytes))
	return float64(time.Since(began).Microseconds()) / costRows, bytes / costRows
}

// awaitNote has no deadline, because the time depends on the scale.
func (w *appWorld) awaitNote(follower *background, text string) {
	for tick := time.Tick(20 * time.Millisecond); !strings.Contains(follower.stderr.String(), text); <-tick {
		if log := follower.stderr.String(); strings.Count(log, "pemba:") > 3 || w.peakMB(follower) == 0 {
			w.Fatal(log)
		}
	}
}

// peakMB returns 0 for a process that has exited.
func (w *appWorld) peakMB(b *background) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", b.cmd.Process.Pid))
	w.ok(err)
	var kilobytes float64
	if _, peak, found := strings.Cut(string(status), "VmHWM:"); found {
		_, err = fmt.Sscan(peak, &kilobytes)
		w.ok(err)
	}
	return kilobytes / 1000
}

func (w *appWorld) viewInStoreAt(document, user, token string) (bool, error) {
	ctx := metadata.AppendToOutgoingContext(w.Context(), "pemba-at-least", token)
	key := &fga.CheckRequestTupleKey{Object: "document:" + document, Relation: "view", User: "user:" + user}
	r, err := w.cl.OpenFGA.Check(ctx, &fga.CheckRequest{StoreId: fedStore, TupleKey: key})
	return r.GetAllowed(), err
}

func (w *appWorld) commitDelays(first int, viewAt func(document, user, token string) (bool, error)) []time.Duration {
	delays := make([]time.Duration, 1000)
	tick := time.Tick(2 * time.Millisecond)
	var checks sync.WaitGroup
	defer checks.Wait()
	for i := range delays {
		<-tick
		var token string
		w.ok(w.db.QueryRow(w.Context(), "INSERT INTO grants VALUES ($1, 'new') RETURNING pemba_app.token()", first+i).Scan(&token))
		committed := time.Now()
		checks.Go(func() {
			if allowed, err := viewAt(fmt.Sprint(first+i), "new", token); !allowed {
				w.Errorf("the grant is not visible with its token: %v", err)
			}
			delays[i] = time.Since(committed)
		})
	}
	return delays
}
