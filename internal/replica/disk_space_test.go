package replica

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/dirimage"
	peerv1 "github.com/pemba-authz/pemba/server/api/pemba/peer/v1"
)

// disk is a small disk that also has other files. It is a real disk if the machine
// allows the test to mount one, otherwise a simulated one.
type disk struct {
	dir  string
	real bool
	free atomic.Uint64 // free space of a simulated disk
}

const diskSize = 192 << 20

func newDisk(t *testing.T) *disk {
	d := &disk{dir: t.TempDir()}
	d.real = mountDisk(t, d.dir, diskSize)
	t.Logf("the disk is real: %t", d.real)
	d.free.Store(diskSize)
	return d
}

// config has a member on the disk.
func (d *disk) config(c Config) Config {
	c.Dir = filepath.Join(d.dir, c.Name)
	if !d.real {
		c.Store.Disk = func(string) (free, total uint64, err error) { return d.free.Load(), diskSize, nil }
	}
	return c
}

// leave uses up space until only the given amount is left.
func (d *disk) leave(t *testing.T, r *Replica, want uint64) {
	t.Helper()
	if !d.real {
		d.free.Store(want)
		return
	}
	file := filepath.Join(d.dir, "others")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	free, _, err := r.store.Space()
	if err != nil || free < want {
		t.Fatalf("%d bytes are free, %v; not even %d", free, err, want)
	}
	if err := os.WriteFile(file, make([]byte, free-want), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestDiskFills fills the disk of one member while all are being read. First,
// writes are refused everywhere, then also deletes. Then the member stops, and the
// others continue without it. When it has space again, it comes back.
func TestDiskFills(t *testing.T) {
	small := newDisk(t)
	grouped(t, func(t *testing.T, g *group) {
		const minFree = 32 << 20
		join := []string{"n1:1", "n2:1", "n3:1"}
		var all []*Replica
		for _, name := range []string{"n1", "n2", "n3"} {
			c := g.config(name, 3, join...)
			c.Store.MinFree = minFree
			if name == "n3" {
				c = small.config(c)
			}
			all = append(all, g.open(c))
		}
		g.until("the cluster serves", func() bool {
			return all[0].Serving() == nil && all[1].Serving() == nil && all[2].Serving() == nil && g.leader() != nil
		})
		full := all[2]
		propose(t, all[0], Proposal{Tx: schemaOf(testSchema)})
		propose(t, all[0], Proposal{Tx: touch(t, "document:a#viewer@user:anne", "document:b#viewer@user:anne")})

		refused := func(r *Replica, tx store.Transaction) bool {
			_, err := r.Propose(t.Context(), Proposal{Tx: tx})
			var what *store.DiskFullError
			if err != nil && !errors.As(err, &what) {
				t.Fatal(err)
			}
			return err != nil
		}
		remove := func(text string) store.Transaction {
			return store.Transaction{Updates: []store.Update{{Op: store.Delete, Relationship: relationship(t, text)}}}
		}
		small.leave(t, full, minFree*3/4)
		for _, r := range all {
			g.until("writes are refused", func() bool { return refused(r, touch(t, "document:a#viewer@user:anne")) })
			if refused(r, remove("document:a#viewer@user:anne")) {
				t.Error("a delete is refused")
			}
		}
		c, err := all[0].Cluster(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range c.Members {
			if m.NearlyFull != (m.ID == string(full.id)) || m.TotalBytes == 0 {
				t.Errorf("%+v", m)
			}
		}

		small.leave(t, full, minFree*7/32)
		for _, r := range all {
			g.until("deletes are refused", func() bool { return refused(r, remove("document:b#viewer@user:anne")) })
			sn, err := r.Snapshot(t.Context(), Consistency{Mode: FullyConsistent})
			if err != nil {
				t.Fatal(err)
			}
			sn.Close()
		}
		leader := g.leader()
		if err := leader.proposeOwn(t.Context(), store.Transaction{Floor: leader.Head()}); err != nil {
			t.Errorf("moving the floor: %v", err)
		}

		small.leave(t, full, minFree/16)
		<-full.Failed()
		if err := full.Serving(); err == nil || !strings.Contains(err.Error(), "free disk space") {
			t.Errorf("it stopped, and says %v", err)
		}
		g.kill(full)
		others := all[:2]
		for _, r := range others {
			g.until("writes are taken", func() bool {
				_, err := r.Propose(t.Context(), Proposal{Tx: touch(t, "document:c#viewer@user:anne")})
				return err == nil
			})
		}
		if _, err := Open(t.Context(), full.config); err == nil {
			t.Error("it starts again without room")
		}
		small.leave(t, full, 2*minFree)
		full = g.again(full)
		g.until("it is back", func() bool {
			return full.Head() >= g.leader().Head() && !refused(full, touch(t, "document:d#viewer@user:anne"))
		})
		g.same()
	})
}

// No other member could continue, so a sole voter serves reads on a disk that is completely full.
func TestSoleVoterServesOnFullDisk(t *testing.T) {
	const minFree = 32 << 20
	small := newDisk(t)
	r := open(t, small.config(Config{Name: "n1", Store: store.Config{MinFree: minFree, Retention: time.Nanosecond}}))
	propose(t, r, Proposal{Tx: schemaOf(testSchema)})
	propose(t, r, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
	small.leave(t, r, 0)
	watch := &spaceWatch{config: &r.config, life: &r.lifecycle, node: r.node, disk: r.space, survey: r.survey, halt: r.machine.halt}
	watch.exhausted = time.Now().Add(-spaceGrace)
	watch.review(r.space.own())
	if _, err := r.Propose(t.Context(), Proposal{}); !errors.As(err, new(*store.DiskFullError)) {
		t.Errorf("a write: %v", err)
	}
	head := r.Head()
	if err := r.doLeaderTasks(t.Context(), &leaderTasks{}); err != nil || r.Head() != head {
		t.Errorf("the leader's tasks wrote up to revision %d after %d: %v", r.Head(), head, err)
	}
	if err := r.membership.set(t.Context(), func(s settings) settings { return s.hold("n2", true) }); !isDiskFull(err) {
		t.Errorf("a change of the settings: %v", err)
	}
	if err := r.node.snapshot(); err == nil || !strings.Contains(err.Error(), "enlarge the volume") {
		t.Errorf("a snapshot of the log: %v", err)
	}
	answers(t, r)
	small.leave(t, r, 2*minFree)
	propose(t, r, Proposal{Tx: touch(t, "document:b#viewer@user:anne")})
	shut(t, r)
}

// Another program takes the last space after a write was admitted.
func TestAdmittedWriteWaitsForSpace(t *testing.T) {
	const minFree = 32 << 20
	var taken, armed atomic.Bool
	c := Config{Dir: t.TempDir(), Store: store.Config{MinFree: minFree}}
	c.Store.Disk = func(dir string) (free, total uint64, err error) {
		if dir != c.Dir && armed.Swap(false) { // only the database asks about its own directory
			taken.Store(true)
		}
		if taken.Load() {
			return 0, diskSize, nil
		}
		return diskSize, diskSize, nil
	}
	r := open(t, c)
	propose(t, r, Proposal{Tx: schemaOf(testSchema)})
	writeOnFullDisk := func(text string) <-chan error {
		armed.Store(true)
		tx := touch(t, text)
		ended := make(chan error, 1)
		go func() {
			_, err := r.Propose(t.Context(), Proposal{Tx: tx})
			ended <- err
		}()
		testenv.Eventually(t, "the space is taken", taken.Load)
		select {
		case err := <-ended:
			t.Fatalf("the write did not wait: %v", err)
		case <-time.After(2 * spaceEvery):
		}
		answers(t, r)
		if _, err := r.Cluster(t.Context()); err != nil { // a member also decides by this whether to stop
			t.Fatal(err)
		}
		return ended
	}
	ended := writeOnFullDisk("document:a#viewer@user:anne")
	taken.Store(false)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}

	ended = writeOnFullDisk("document:b#viewer@user:anne")
	shut(t, r)
	t.Log("the caller of the interrupted write got:", <-ended)
	// The database cannot be closed on a full disk, so its lock ends only with the process.
	r = open(t, Config{Dir: dirimage.Read(t, c.Dir).Write(t)})
	if !readable(t, r, "document:b#viewer@user:anne") {
		t.Error("the committed write is lost")
	}
	shut(t, r)
}

func isDiskFull(err error) bool { return errors.As(err, new(*store.DiskFullError)) }

// answers checks that a member serves fully consistent reads, and so has neither stopped nor
// counts as damaged.
func answers(t *testing.T, r *Replica) {
	t.Helper()
	sn, err := r.Snapshot(t.Context(), Consistency{Mode: FullyConsistent})
	if err != nil {
		t.Fatalf("%s: %v", r.config.Name, err)
	}
	sn.Close()
}

// volumes has the free space of simulated disks, by the name of their member.
type volumes map[string]*atomic.Uint64

func (g *group) foundOnVolumes(minFree uint64) volumes {
	v := volumes{}
	g.foundWith(func(c *Config) {
		free := new(atomic.Uint64)
		free.Store(1 << 30)
		v[c.Name] = free
		c.Store.MinFree = minFree
		c.Store.Retention = time.Second
		c.Store.Disk = func(string) (uint64, uint64, error) { return free.Load(), 1 << 30, nil }
	})
	return v
}

// Equal volumes fill within moments of each other, and the leader's may be the last.
func TestEqualVolumesFill(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		const minFree = 32 << 20
		v := g.foundOnVolumes(minFree)
		leader := g.leader()
		overfill(t, leader) // so the floor is due to rise
		g.same()
		for name, r := range g.nodes {
			if r != leader {
				v[name].Store(0)
				pause(t.Context(), spaceGrace/4)
			}
		}
		last := leader.node.raft.LastIndex()
		for _, onLeader := range []uint64{minFree, 0} {
			v[leader.config.Name].Store(onLeader)
			if err := leader.MoveFloor(t.Context()); !isDiskFull(err) {
				t.Errorf("raising the floor: %v", err)
			}
			pause(t.Context(), 2*choresEvery)
			for _, r := range g.nodes {
				if _, err := r.Propose(t.Context(), Proposal{}); !isDiskFull(err) {
					t.Errorf("a delete: %v", err)
				}
				answers(t, r)
			}
		}
		if now := leader.node.raft.LastIndex(); now != last {
			t.Errorf("the log grew from entry %d to %d", last, now)
		}
		for _, free := range v {
			free.Store(2 * minFree)
		}
		g.until("the floor rises", func() bool { return leader.store.Floor() > 0 })
		propose(t, g.follower(), Proposal{Tx: touch(t, "document:b#viewer@user:anne")})
		g.same()
	})
}

// writeLarge writes relationships with ids of a kilobyte, and returns the delete of all of them.
func writeLarge(t *testing.T, r *Replica, n int) store.Transaction {
	for first := 0; first < n; first += 100 {
		var texts []string
		for i := range 100 {
			texts = append(texts, fmt.Sprintf("document:%d%s#viewer@user:anne", first+i, strings.Repeat("d", 1000)))
		}
		propose(t, r, Proposal{Tx: touch(t, texts...)})
	}
	return store.Transaction{Deletes: []store.FilterDelete{{Filter: store.Filter{ResourceType: "document"}}}}
}

func TestDeleteMustFit(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		const minFree = 1 << 20
		v := g.foundOnVolumes(minFree)
		all := writeLarge(t, g.leader(), 300)
		g.same()
		tight := g.follower()
		v[tight.config.Name].Store(minFree / 2)
		pause(t.Context(), 2*surveyEvery)
		for _, r := range g.nodes {
			_, err := r.Propose(t.Context(), Proposal{Tx: all})
			if !isDiskFull(err) || !strings.Contains(err.Error(), "delete fewer") {
				t.Errorf("deleting all through %s: %v", r.config.Name, err)
			}
		}

		all.Deletes[0].Limit = 10
		all.Deletes[0].Partial = true
		tight.space.deleting.Add(minFree) // by other deletes
		time.AfterFunc(time.Second, func() { tight.space.deleting.Add(-minFree) })
		propose(t, tight, Proposal{Tx: all})
		if reserved := tight.space.deleting.Load(); reserved != 0 {
			t.Errorf("it did not wait for other deletes, or keeps its space: %d bytes are reserved", reserved)
		}
	})
}

func TestWarningWhileCompactionFits(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		const minFree = 1 << 20
		var free atomic.Uint64
		free.Store(1 << 30)
		c := g.config("n1", 1)
		c.Store.MinFree = minFree
		c.Store.Disk = func(string) (uint64, uint64, error) { return free.Load(), 1 << 30, nil }
		r := g.open(c)
		warns := func(left uint64, want string) {
			t.Helper()
			free.Store(left)
			seen, err := r.Cluster(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			m := seen.Members[0]
			if !m.Healthy || m.NearlyFull || !strings.Contains(m.DiskWarning, want) || (m.DiskWarning == "") != (want == "") || r.Status().CompactionSpaceLow != (want != "") {
				t.Errorf("with %d bytes free, want %q: %+v", left, want, m)
			}
		}
		compact := func() {
			t.Helper()
			if _, _, err := r.rewriteDatabase(store.Garbage{TotalBytes: 1 << 30}); err != nil {
				t.Fatal(err)
			}
			g.until("the request has ended", func() bool { return !r.Compaction().Running })
		}
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
		compact() // which writes tables
		warns(minFree, "")

		free.Store(1 << 30)
		writeLarge(t, r, 500)
		compact()
		size := r.store.CompactionSpace().Copy
		warns(minFree+2*size, "")
		warns(minFree+size*4/3, "while it still fits")
		compact()
		warns(minFree+size/2, "only a larger volume helps")
	})
}

func TestReserveBesideCopy(t *testing.T) {
	for _, test := range []struct{ free, forDeletes, want uint64 }{
		{900, 64, 256},
		{500, 64, 64},   // writes are refused although more than minFree is free
		{500, 300, 300}, // one of Badger's compactions is running
		{500, 600, 64},  // deletes are refused too
	} {
		if got := reserveBesideCopy(space{free: test.free, total: 2000}, 256, 700, test.forDeletes); got != test.want {
			t.Errorf("%+v: %d", test, got)
		}
	}
}

func storeWithMinFree(t *testing.T, minFree uint64) *store.Store {
	s, err := store.OpenAt(store.Config{InMemory: true, CacheBytes: -1, MinFree: minFree}, func() ([]byte, error) { return nil, nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// TestReviewSpace checks that a lack of space is logged once, and its end once, even
// if the free space goes up and down.
func TestReviewSpace(t *testing.T) {
	var log bytes.Buffer
	var stopped error
	known := &spaceWatch{
		disk:   &diskSpace{store: storeWithMinFree(t, 800)},
		config: &Config{Logger: slog.New(slog.NewTextHandler(&log, nil)), Store: store.Config{MinFree: 800}},
		halt:   func(err error) { stopped = err },
	}
	for _, step := range []struct {
		free uint64
		full bool
		says string
	}{
		{1000, false, ""}, {800, false, ""}, {799, true, "nearly full"}, {500, true, ""}, {850, true, ""}, {799, true, ""},
		{900, false, "is available again"}, {850, false, ""}, {100, true, "nearly full"},
	} {
		log.Reset()
		known.review(space{free: step.free, total: 10_000})
		if got := log.String(); known.full != step.full || !strings.Contains(got, step.says) || (step.says == "") != (got == "") {
			t.Errorf("%d free: full %t, %q; want %t, %q", step.free, known.full, got, step.full, step.says)
		}
	}
	known.full = false
	known.review(space{})
	if known.full {
		t.Error("a disk that is not known is full")
	}
	if stopped != nil {
		t.Fatal(stopped)
	}
}

// TestNearlyFullDoesNotVote checks that a member that would stop all writes does
// not become a voter until it has space.
func TestNearlyFullDoesNotVote(t *testing.T) {
	now := time.Unix(1000, 0)
	seen := autopilotPolicy{"new": {healthy: now.Add(-time.Minute)}}
	for _, full := range []bool{true, false} {
		c := &Cluster{Members: []Member{{ID: "new", Healthy: true, NearlyFull: full}}, Autopilot: Autopilot{}.withDefaults()}
		if id := seen.nextVoter(c, nil, now); (id == "") != full {
			t.Errorf("nearly full %t: %q is due", full, id)
		}
	}
}

// TestMemberFull checks that the refusal of a write names the member without space,
// and what it lacks.
func TestMemberFull(t *testing.T) {
	d := &diskSpace{store: storeWithMinFree(t, store.DefaultMinFree)}
	for few, want := range map[bool]string{true: "22 inodes free, and 128 must", false: "44 MiB free, and 256 MiB must"} {
		var m Member
		m.fillFrom(&peerv1.StateResponse{FreeBytes: 44 << 20, NearlyFull: true, FewInodes: few})
		if err := d.memberFull(&m); !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %q", err, want)
		}
	}
}

func TestVoterWithSmallerMinimum(t *testing.T) {
	const free = 1200 << 20
	members := &survey{}
	d := &diskSpace{members: members.recent}
	for _, c := range []struct {
		reserve, bytes    uint64
		veryFull, refused bool
	}{
		{reserve: 2 * free, bytes: 100},
		{reserve: 2 * free, bytes: free / 3, refused: true},
		{reserve: 2 * free, veryFull: true, refused: true},
		{reserve: free / 2, bytes: free / 3},
	} {
		other := Member{Voter: true, FreeBytes: free, TotalBytes: free, veryFull: c.veryFull}
		members.health.Store(&memberHealth{at: time.Now(), cluster: &Cluster{Members: []Member{other}}})
		if err := d.requireOnOtherVoters(c.reserve, c.bytes); isDiskFull(err) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The runbook demotes a full voter to unblock writes. Its own clients must then be served too.
func TestFullReadReplicaForwardsWrites(t *testing.T) {
	grouped(t, func(t *testing.T, g *group) {
		leader := g.found(1)[0]
		c := g.config("n2", 0, "n1:1")
		c.NonVoter = true
		c.Store.MinFree = 1 << 30
		c.Store.Disk = func(string) (free, total uint64, _ error) { return 1 << 29, 1 << 40, nil }
		full := g.open(c)
		propose(t, leader, Proposal{Tx: schemaOf(testSchema)})
		g.until("the replica serves", func() bool { return full.Serving() == nil && full.Head() == leader.Head() })
		propose(t, full, Proposal{Tx: touch(t, "document:a#viewer@user:anne")})
	})
}
