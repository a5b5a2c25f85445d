package aging

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/lib/pipe"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// cluster has three voters. The first is never restarted or compacted on request, because that
// would free what it has leaked.
type cluster struct {
	t         *testing.T
	retention time.Duration
	network   network
	addresses []string
	members   []*member
	skipped   atomic.Int64 // the wall clocks minus the fake clock
}

// member is a node, assembled as by `pemba serve --portal`.
type member struct {
	address, dir string

	endpoint *endpoint
	replica  *replica.Replica
	portal   *portal.Portal
	server   *server.Server
	pipe     *pipe.Pipe // nil while it is stopped
}

func startCluster(t *testing.T, retention time.Duration) *cluster {
	c := &cluster{
		t:         t,
		retention: retention,
		network:   network{endpoints: map[string]*endpoint{}},
		addresses: []string{"a.invalid:1", "b.invalid:1", "c.invalid:1"},
	}
	c.skip(time.Until(servertest.StartOfTime))
	t.Cleanup(func() { time.Sleep(time.Hour) }) // the fake clock stops with the test, so let timeouts end first
	for _, address := range c.addresses {
		m := &member{address: address, dir: filepath.Join(t.TempDir(), "data")}
		c.members = append(c.members, m)
		c.start(m)
		t.Cleanup(func() { c.stop(m) })
	}
	c.awaitMembers()
	c.check(c.members[0].portal.Install(t.Context()))
	return c
}

func (c *cluster) now() time.Time { return time.Now().Add(time.Duration(c.skipped.Load())) }

// skip moves all wall clocks.
func (c *cluster) skip(d time.Duration) { c.skipped.Add(int64(d)) }

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("on %s: %v", c.now().Format(time.DateOnly), err)
	}
}

// scaledThresholds are so low that every buffer and cache is full before the measurements begin.
func scaledThresholds() *thresholds.Set {
	scaled := thresholds.Default()
	scaled.MemTableBytes = 1 << 20
	scaled.KeyHistoryBytes = 64 << 10
	scaled.ResultAge = time.Second
	scaled.GraphFileBytes = 1
	scaled.GraphVersions = 4
	scaled.MergeBytes = 1
	scaled.TrailingEntries = 8
	scaled.SnapshotInterval = 2 * time.Second
	return scaled
}

func (c *cluster) start(m *member) {
	log := slog.New(slog.DiscardHandler)
	m.endpoint = c.network.attach(m.address)
	verifyEvery := time.Duration(-1) // it is expensive, and a leak would show only on the first member
	if m == c.members[0] {
		verifyEvery = month
	}
	var err error
	m.replica, err = replica.Open(c.t.Context(), replica.Config{
		Dir: m.dir, Name: m.address, Logger: log, Now: c.now,
		Network: m.endpoint, Join: c.addresses, Expect: len(c.addresses),
		SnapshotEvery: 32, VerifyEvery: verifyEvery, OwnsRetention: true,
		MaxClockSkew: -1, // or a background task that runs right after a skip would do nothing
		Store: store.Config{
			Retention:   c.retention,
			MinFree:     1 << 20,
			MemoryLimit: 1 << 40, // with any limit, the size of tables follows MemTableBytes
			Thresholds:  scaledThresholds(),
		},
	})
	c.check(err)
	m.portal, err = portal.Open(portal.Config{Replica: m.replica, Logger: log, Now: c.now, Resolver: servertest.NoRecords{}, AwaitServer: true})
	c.check(err)
	config := server.Config{
		Replica: m.replica, Logger: log, Now: c.now, Portal: m.portal,
		Reserved: &server.Reserved{Schema: portal.Schema, Documents: []string{portal.DocumentPrefix}},
	}
	servertest.WithKeys(c.t, servertest.NodeKey)(&config)
	m.server, err = server.New(config)
	c.check(err)
	g := grpc.NewServer(m.server.Options()...)
	m.server.Register(g)
	m.pipe, err = pipe.Serve(g, m.address)
	c.check(err)
}

func (c *cluster) stop(m *member) {
	if m.pipe == nil {
		return
	}
	err := m.pipe.Close()
	m.server.Close()
	m.portal.Close()
	err = errors.Join(err, m.replica.Close())
	*m = member{address: m.address, dir: m.dir}
	c.check(err)
}

// crash stops a member, and leaves its directory as a killed process would.
func (c *cluster) crash(m *member) {
	c.check(m.endpoint.Close())
	synctest.Wait()
	image := m.dir + ".image"
	for path := range c.files(m.dir) {
		c.check(copySparse(image+strings.TrimPrefix(path, m.dir), path))
	}
	c.stop(m)
	c.check(os.RemoveAll(m.dir))
	c.check(os.Rename(image, m.dir))
}

// await retries until attempt succeeds, for a minute of the fake clock.
func (c *cluster) await(attempt func() error) {
	c.t.Helper()
	deadline := time.Now().Add(time.Minute)
	err := attempt()
	for err != nil && time.Now().Before(deadline) {
		time.Sleep(100 * time.Millisecond)
		err = attempt()
	}
	c.check(err)
	synctest.Wait()
}

// awaitMembers waits until every running member has applied all acknowledged writes.
func (c *cluster) awaitMembers() {
	c.t.Helper()
	for _, m := range c.members {
		if m.pipe == nil {
			continue
		}
		c.await(func() error {
			snap, err := m.replica.Snapshot(c.t.Context(), replica.Consistency{Mode: replica.FullyConsistent})
			if err == nil {
				snap.Close()
			}
			return err
		})
	}
}

func (c *cluster) leader() *member {
	c.awaitMembers()
	return c.members[slices.IndexFunc(c.members, func(m *member) bool { return m.replica.Leading() })]
}

// compact is `pemba node compact`.
func (c *cluster) compact(m *member) {
	c.check(m.replica.StartCompaction())
	c.await(func() error {
		if state := m.replica.Compaction(); state.Running || state.Error != "" {
			return errors.New("the compaction has not succeeded: " + state.Error)
		}
		return nil
	})
}

// files returns the sizes of all files below dir, by path.
func (c *cluster) files(dir string) map[string]int64 {
	synctest.Wait()
	sizes := map[string]int64{}
	c.check(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			sizes[path] = info.Size()
		}
		return err
	}))
	return sizes
}

// copySparse does not write blocks of zeros, which are most of Badger's preallocated files.
func copySparse(to, from string) (err error) {
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	target, err := os.Create(to)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()

	var block, zeros [64 << 10]byte
	var offset int64
	for {
		n, err := source.Read(block[:])
		if errors.Is(err, io.EOF) {
			return target.Truncate(offset)
		}
		if err == nil && !bytes.Equal(block[:n], zeros[:n]) {
			_, err = target.WriteAt(block[:n], offset)
		}
		if err != nil {
			return err
		}
		offset += int64(n)
	}
}
