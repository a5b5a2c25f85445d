package systemtest

import (
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/pemba-authz/pemba/internal/backup/archive"
	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/portal"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/replica/peer"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/server"
)

// settings are what a node is opened with.
type settings struct {
	dir, raftAddress string
	join             []string
	portal           bool
	snapshotEvery    uint64
	deleteLimit      int
	store            store.Config
}

// settings draws those of a node with a new address.
func (w *world) settings(dir string) settings {
	return w.redraw(settings{dir: dir, raftAddress: testenv.FreeAddresses(w.t, 1)[0]})
}

// redraw keeps only the identity of a node.
func (w *world) redraw(s settings) settings {
	s.portal = w.portal
	s.snapshotEvery = oneOf[uint64](w.random, 4, 0)
	s.deleteLimit = oneOf(w.random, 5, store.MaxDelete)
	s.store = store.Config{
		CacheBytes:         oneOf[int64](w.random, -1, 1<<20, 1<<20, 64<<20),
		Retention:          10_000 * time.Hour,
		RetentionRevisions: oneOf[uint64](w.random, 10, 1_000_000),
		MinFree:            1 << 20,
		Thresholds:         thresholds.Draw(w.random),
	}
	return s
}

// node is a member, put together as by `pemba serve`.
type node struct {
	settings
	*cli.Client
	replica  *replica.Replica
	endpoint string
	closers  []func() error // run in reverse

	stopBackup func()
}

func (w *world) open(s settings) *node {
	log := slog.New(slog.DiscardHandler)
	n := &node{settings: s}
	w.nodes = append(w.nodes, n)
	network := must(peer.Listen(w.ctx, peer.Config{Listen: s.raftAddress, Logger: log}))
	n.replica = must(replica.Open(w.ctx, replica.Config{
		Dir: s.dir, Store: s.store, OwnsRetention: true, SnapshotEvery: s.snapshotEvery,
		Network: network, RaftAddr: s.raftAddress, Name: s.raftAddress, Join: s.join,
		Logger: log, Now: w.now, MaxClockSkew: -1, VerifyEvery: -1,
		MaxStaleness: -1, MaxTokenWait: time.Minute, DiskStall: time.Hour, DiskStallExit: -1, // a busy machine is no fault
	}))
	n.closers = append(n.closers, n.replica.Close)

	shipper := archive.Start(n.replica, archive.Config{
		To: objstore.Directory(w.location), Key: w.key, Logger: log, Now: w.now,
		Interval: 50 * time.Millisecond, FullEvery: oneOf[time.Duration](w.random, 2, 1000) * time.Hour, Retention: 10_000 * time.Hour,
	})
	n.stopBackup = sync.OnceFunc(shipper.Close)
	n.onClose(n.stopBackup)

	config := server.Config{Replica: n.replica, Logger: log, Now: w.now, Limits: server.Limits{Heartbeat: 10 * time.Millisecond, Delete: s.deleteLimit}}
	if s.portal {
		config.Portal = must(portal.Open(portal.Config{Replica: n.replica, Logger: log, Now: w.now, AwaitServer: true}))
		config.Reserved = &server.Reserved{Schema: portal.Schema, Documents: []string{portal.DocumentPrefix}}
		n.onClose(config.Portal.Close)
	}
	n.serve(must(server.New(config)))
	if len(s.join) == 0 {
		w.eventually("the node leads", n.replica.Leading)
	}
	return n
}

func (n *node) serve(api *server.Server) {
	n.onClose(api.Close)
	g := grpc.NewServer(api.Options()...)
	api.Register(g)
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	var serving sync.WaitGroup
	serving.Go(func() { _ = g.Serve(listener) }) // the calls fail if it does
	n.onClose(serving.Wait)
	n.onClose(g.Stop)
	n.endpoint = listener.Addr().String()
	conn := must(grpc.NewClient(n.endpoint, grpc.WithTransportCredentials(insecure.NewCredentials())))
	n.closers = append(n.closers, conn.Close)
	n.Client = cli.NewClient(conn)
}

// hasDropped reports whether a read failed because its revision is no longer retained.
func (n *node) hasDropped(revision store.Revision, err error) bool {
	return revision < n.replica.Status().Floor && cli.IsCode(err, codes.OutOfRange)
}

func (n *node) onClose(f func()) {
	n.closers = append(n.closers, func() error {
		f()
		return nil
	})
}

// close may be called repeatedly.
func (n *node) close() {
	var err error
	for _, closer := range slices.Backward(n.closers) {
		err = errors.Join(err, closer())
	}
	n.closers = nil
	check(err)
}
