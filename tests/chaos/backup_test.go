//go:build linux

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/testenv"
)

// backupRun is a cluster with continuous backup.
type backupRun struct {
	*cluster
	t testing.TB

	mu           sync.Mutex
	acknowledged map[string]time.Time // relationships that are never deleted
}

func newBackupRun(t testing.TB, args ...string) *backupRun {
	r := &backupRun{cluster: newCluster(t, setting{nodes: 3, plain: true, args: args}), t: t, acknowledged: map[string]time.Time{}}
	_, err := r.clients[0].WriteSchema(t.Context(), &v1.WriteSchemaRequest{Schema: schemaOf("first", 0)})
	r.must(err)
	return r
}

func (r *backupRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *backupRun) try(args ...string) (string, error) {
	out, err := exec.CommandContext(r.t.Context(), r.nodes[0].program, args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("pemba %v: %w: %s%s", args, err, out, exit.Stderr)
	}
	return string(out), err
}

func (r *backupRun) run(args ...string) string {
	r.t.Helper()
	out, err := r.try(args...)
	r.must(err)
	return out
}

// load writes and deletes through all members until stop is called.
func (r *backupRun) load() (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var writers sync.WaitGroup
	for i, client := range r.clients {
		writers.Go(func() {
			for n := i; wait(ctx, 10*time.Millisecond) == nil; n += len(r.clients) {
				kept := fmt.Sprintf("flag:%d", n)
				_, err := client.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: []*v1.RelationshipUpdate{
					{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: relationship(kept, "p")},
					{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: relationship("flag:churn", fmt.Sprint(n%17))},
					{Operation: v1.RelationshipUpdate_OPERATION_DELETE, Relationship: relationship("flag:churn", fmt.Sprint((n+7)%17))},
				}})
				if r.mu.Lock(); err == nil {
					r.acknowledged[kept+"#lamp@person:p"] = time.Now()
				}
				r.mu.Unlock()
			}
		})
	}
	return func() {
		cancel()
		writers.Wait()
	}
}

func (r *backupRun) awaitWrites(n int) {
	count := func() int {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.acknowledged)
	}
	n += count()
	testenv.Eventually(r.t, "writes are acknowledged", func() bool { return count() >= n })
}

// backupRange is a series of restorable revisions without a gap.
type backupRange struct {
	History                     string
	FirstRevision, LastRevision int `json:",string"`
	Until                       time.Time
}

// awaitRange waits until a location reaches the present, and returns the range that does so and
// any older ones.
func (r *backupRun) awaitRange(location string) (newest backupRange, older []backupRange) {
	var out string
	var err error
	defer func() {
		if r.t.Failed() {
			r.t.Logf("the last listing, with error %v:\n%s", err, out)
		}
	}()
	var ranges []backupRange
	now := time.Now()
	testenv.Eventually(r.t, "the location reaches the present", func() bool {
		out, err = r.try("backup", "list", location, "-o", "jsonl")
		if err != nil {
			return false
		}
		ranges = nil
		for line := range strings.Lines(out) {
			var listed backupRange
			r.must(json.Unmarshal([]byte(line), &listed))
			ranges = append(ranges, listed)
		}
		return len(ranges) > 0 && ranges[len(ranges)-1].Until.After(now)
	})
	return ranges[len(ranges)-1], ranges[:len(ranges)-1]
}

func (r *backupRun) killLeader() *node {
	leader, err := r.leader(r.t.Context())
	r.must(err)
	r.must(r.nodes[leader].kill())
	return r.nodes[leader]
}

func (r *backupRun) loseAllDisks() {
	for _, n := range r.nodes {
		r.must(errors.Join(n.kill(), n.wipe()))
	}
}

func (r *backupRun) export(args ...string) string {
	return r.run(append([]string{"relationship", "export"}, args...)...)
}

func (r *backupRun) restored(args ...string) string {
	dir := r.t.TempDir()
	r.run(append([]string{"backup", "restore", "--data-dir", dir, "--new-cluster"}, args...)...)
	return r.export("--data-dir", dir)
}

// lost returns the times at which writes were acknowledged that an export lacks, in order.
func (r *backupRun) lost(export string) []time.Time {
	missing := maps.Clone(r.acknowledged)
	for line := range strings.FieldsSeq(export) {
		delete(missing, line)
	}
	return slices.SortedFunc(maps.Values(missing), time.Time.Compare)
}

// TestBackupRandomPoints restores random revisions from a bucket, after leaders were killed
// under writes, and compares them with what the cluster had at those revisions.
func TestBackupRandomPoints(t *testing.T) {
	location, key := testenv.S3(t)+"/pemba", filepath.Join(t.TempDir(), "key")
	text, err := exec.Command(build(t, setting{plain: true}), "backup", "key").Output()
	if err := errors.Join(err, os.WriteFile(key, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PEMBA_BACKUP_KEY", key)
	r := newBackupRun(t, "--backup-to", location, "--backup-interval", "300ms", "--backup-full-every", "5s")
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	before, _ := r.awaitRange(location)
	first := before.LastRevision
	stop := r.load()
	defer stop()
	for range 3 {
		r.awaitWrites(50 + random.IntN(200))
		killed := r.killLeader()
		r.awaitWrites(50)
		r.must(errors.Join(killed.start(), killed.ready(t.Context())))
	}
	stop()
	// A range before first is no fault: while the first upload of the leader hangs, other
	// members begin at a later revision.
	after, older := r.awaitRange(location)
	if after.FirstRevision > first {
		t.Fatalf("the backup has a gap after revision %d: it has %+v and %+v", first, older, after)
	}
	recorded := map[string]string{}
	for range 10 {
		at := strconv.Itoa(first + random.IntN(after.LastRevision-first+1))
		recorded[at] = r.export("--at", at, "--endpoint", r.nodes[0].grpc(), "--insecure")
	}
	r.loseAllDisks()
	r.run("backup", "verify", location)
	for at, want := range recorded {
		if got := r.restored(location, "--at", at); got != want {
			t.Errorf("revision %s is restored as\n%s\nbut was\n%s", at, got, want)
		}
	}
	if lost := r.lost(r.restored(location)); len(lost) > 0 {
		t.Errorf("the end of the backup lacks %d acknowledged writes", len(lost))
	}
	at := r.lost("")[random.IntN(len(r.acknowledged))]
	if lost := r.lost(r.restored(location, "--at", at.Format(time.RFC3339Nano))); len(lost) > 0 && !lost[0].After(at) {
		t.Errorf("the restore to %v lacks a write of %v", at, lost[0])
	}
}

// TestBackupToSeparateDisks gives each member its own directory. Each must be complete, whoever led.
func TestBackupToSeparateDisks(t *testing.T) {
	testenv.Long(t, "builds a server and kills its leader")
	r := newBackupRun(t)
	for _, n := range r.nodes {
		n.args = append(n.args, "--backup-to", n.dir+".backups", "--backup-interval", "100ms")
		r.must(errors.Join(n.kill(), n.start(), n.ready(t.Context())))
	}
	stop := r.load()
	defer stop()
	r.awaitWrites(100)
	killed := r.killLeader()
	r.awaitWrites(100)
	r.must(killed.start())
	stop()
	for _, n := range r.nodes {
		if newest, older := r.awaitRange(n.dir + ".backups"); len(older) > 0 {
			t.Errorf("the directory of %s has a gap: it has %+v and %+v", n.name(), older, newest)
		}
		if lost := r.lost(r.restored(n.dir + ".backups")); len(lost) > 0 {
			t.Errorf("the directory of %s lacks %d acknowledged writes", n.name(), len(lost))
		}
	}
}

// BenchmarkBackupLoss reports the age of the oldest acknowledged write that is lost with all
// disks, at the default settings. With failover, they are lost as soon as a new leader writes.
func BenchmarkBackupLoss(b *testing.B) {
	bucket := testenv.S3(b)
	for _, failover := range []bool{false, true} {
		b.Run(fmt.Sprintf("failover=%t", failover), func(b *testing.B) {
			var worst time.Duration
			for b.Loop() {
				location := fmt.Sprintf("%s/%x", bucket, rand.Uint64())
				r := newBackupRun(b, "--backup-to", location)
				stop := r.load()
				r.awaitRange(location)
				r.awaitWrites(200 + rand.IntN(400))
				if failover {
					r.killLeader()
					r.awaitWrites(4)
				}
				r.loseAllDisks()
				ended := time.Now()
				stop()
				if lost := r.lost(r.restored(location)); len(lost) > 0 {
					worst = max(worst, ended.Sub(lost[0]))
				}
			}
			b.ReportMetric(worst.Seconds(), "s-lost")
		})
	}
}

// BenchmarkBackupOverhead alternates between two clusters, one of which backs up to a directory,
// and reports the ratios of their write throughput and of their total processor time.
func BenchmarkBackupOverhead(b *testing.B) {
	const rounds = 6
	for b.Loop() {
		location := b.TempDir()
		runs := [2]*backupRun{newBackupRun(b), newBackupRun(b, "--backup-to", location)}
		var took [2]time.Duration
		for turn := range 2 * rounds {
			i := (turn + 1) / 2 % 2 // ABBA cancels a drift of the machine
			took[i] += share(b, 32, benchWrites, func(ctx context.Context, client, n int) error {
				return runs[i].touch(ctx, client%3, turn*benchWrites+n)
			})
			if i == 1 { // the last segment must not slow the other cluster
				runs[1].awaitRange(location)
			}
		}
		b.ReportMetric(rounds*benchWrites/took[0].Seconds(), "writes/s-without")
		b.ReportMetric(took[0].Seconds()/took[1].Seconds(), "throughput-ratio")
		b.ReportMetric(runs[1].processorTime(b).Seconds()/runs[0].processorTime(b).Seconds(), "cpu-ratio")
		runs[0].end()
		runs[1].end()
	}
}
