package systemtest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backup/archive"
	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// The weight of a route is how often a history takes it.
var routes = []action{
	{"RESTART", 1, func(w *world) { w.restart(w.redraw(w.primary.settings)) }},
	{"CRASH", 1, (*world).crash},
	{"FOLLOWER", 1, (*world).moveToFollower},
	{"SNAPSHOT INSTALL", 1, (*world).installSnapshot},
	{"COMPACTION", 1, (*world).compact},
	{"FULL BACKUP", 1, func(w *world) { w.restoreDirectory(w.fullBackup()) }},
	{"CONTINUOUS BACKUP", 2, func(w *world) { w.restoreDirectory(w.continuousBackup()) }},
	{"ONLINE RESTORE", 1, (*world).restoreOnline},
	{"EXPORT AND IMPORT", 1, (*world).exportAndImport},
}

func (w *world) restart(s settings) {
	w.primary.close()
	s.join = nil
	w.primary = w.open(s)
}

// crash continues on a copy of the open directory, which is what a killed process leaves.
func (w *world) crash() {
	w.primary.stopBackup() // what the original still writes belongs to no history
	s := w.redraw(w.primary.settings)
	s.dir = w.path("data")
	w.eventually("no file changes during a copy", func() bool {
		check(os.RemoveAll(s.dir))
		before, err := describeFiles(w.primary.dir)
		err = errors.Join(err, os.CopyFS(s.dir, os.DirFS(w.primary.dir)))
		after, errAfter := describeFiles(w.primary.dir)
		return errors.Join(err, errAfter) == nil && before == after
	})
	w.restart(s)
}

func describeFiles(dir string) (string, error) {
	var all strings.Builder
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			fmt.Fprintln(&all, path, info.Size(), info.ModTime())
		}
		return err
	})
	return all.String(), err
}

// join adds a member, which gets the data from the log or from a snapshot, as the primary has them.
func (w *world) join() *node {
	w.eventually("the primary has recorded its address", func() bool { // a restored directory has another
		cluster, err := w.primary.replica.Cluster(w.ctx)
		return err == nil && cluster.Members[0].Address == w.primary.raftAddress
	})
	s := w.settings(w.path("data"))
	s.join = []string{w.primary.raftAddress}
	follower := w.open(s)
	w.awaitCatchUp(follower)
	return follower
}

func (w *world) awaitCatchUp(follower *node) {
	w.eventually("the follower has caught up", func() bool {
		return follower.replica.Serving() == nil && follower.replica.Head() >= w.primary.replica.Head()
	})
}

func (w *world) moveToFollower() {
	follower := w.join()
	w.writeSome()
	w.writeConcurrently(follower)
	w.continueDelete(follower)
	w.record()
	w.compare(follower)
	w.handOver(follower)
}

// handOver makes a follower the only member.
func (w *world) handOver(follower *node) {
	old := w.primary.replica
	id := follower.replica.Status().ID
	w.eventually("the follower leads", func() bool {
		// Either may be refused while the member's health is being established.
		_ = old.Promote(w.ctx, id)
		_, _ = old.TransferLeader(w.ctx, id)
		return follower.replica.Leading()
	})
	w.eventually("the old member is removed", func() bool {
		_, _ = old.TransferLeader(w.ctx, id) // a busy machine may have elected it again
		_ = follower.replica.Remove(w.ctx, old.Status().ID, false)
		return follower.replica.Status().Members == 1 && follower.replica.Leading()
	})
	w.primary.close()
	w.primary = follower
}

// installSnapshot has a follower miss entries that the log then drops, and reads it meanwhile.
func (w *world) installSnapshot() {
	s := w.redraw(w.primary.settings)
	s.snapshotEvery = 2
	s.store.Thresholds.TrailingEntries = 1
	s.store.Thresholds.SnapshotInterval = 20 * time.Millisecond
	s.store.RetentionRevisions = 1_000_000 // for the reader's revision
	w.restart(s)
	follower := w.join()
	old := point{follower.replica.Head(), w.clone()}
	// A voter would take the quorum with it.
	w.eventually("the follower has no vote", func() bool {
		_ = w.primary.replica.Demote(w.ctx, follower.replica.Status().ID)
		return w.primary.replica.Status().Voters == 1 && w.primary.replica.Leading()
	})
	follower.close()

	missed := w.primary.replica.Status().LastIndex
	w.continueDelete(w.primary)
	w.writeAndDeleteRun()
	w.eventually("the log has dropped the missed entries", func() bool {
		w.changeDocument()
		return w.primary.replica.Status().Snapshot > missed+4
	})
	w.record()

	follower = w.open(w.redraw(follower.settings))
	ctx, stop := context.WithCancel(w.ctx)
	defer stop()
	read := make(chan error, 1)
	go func() { read <- attempt(func() { w.readUntil(ctx, follower, old) }) }()
	w.awaitCatchUp(follower)
	stop()
	check(<-read)
	w.note("%d installed", follower.replica.Status().SnapshotInstalls)
	w.compare(follower)
	w.handOver(follower)
}

// readUntil reads one revision again and again: from a snapshot that it keeps open, and through the API.
func (w *world) readUntil(ctx context.Context, n *node, p point) {
	want := texts(p.alive(nil, w.now()))
	var held *replica.Snapshot
	for last := false; !last; time.Sleep(time.Millisecond) {
		last = ctx.Err() != nil
		if held == nil {
			if held, _ = n.replica.SnapshotAt(p.revision); held == nil { // the node is still starting
				continue
			}
			defer held.Close()
		}
		var got []engine.Relationship
		for r, err := range held.Relationships(w.ctx, store.Filter{}, nil) {
			check(err)
			if r.Trait.Alive(w.now()) {
				got = append(got, r)
			}
		}
		equalSets("a snapshot that was open during the install", texts(got), want)
		got = nil
		var refusal error
		for r, err := range n.Exported(w.ctx, held.Token()) {
			got = append(got, r)
			refusal = err
		}
		if !cli.IsCode(refusal, codes.Unavailable) {
			check(refusal)
			equalSets("an export during the install", texts(got), want)
		}
	}
}

func (w *world) compact() {
	r := w.primary.replica
	check(r.MoveFloor(w.ctx))
	runs := r.Compaction().Runs
	check(r.StartCompaction())
	w.writeSome()
	w.eventually("the compaction has ended", func() bool { return r.Compaction().Runs > runs })
	if fault := r.Compaction().Error; fault != "" {
		failf("the compaction failed: %s", fault)
	}
}

// fullBackup returns the arguments for restoring a single backup.
func (w *world) fullBackup() []string {
	file := w.path("backup")
	w.commandOn(w.primary, "backup", "create", file, "--backup-key", w.keyFile, oneOf(w.random, "--compress", "--encrypt"))
	w.command("backup", "verify", file, "--backup-key", w.keyFile)
	w.counter = false // only continuous backup has counters
	return []string{file}
}

func (w *world) restorable() (ranges []archive.Range) {
	location := objstore.Directory(w.location)
	histories, _ := archive.Timelines(w.ctx, location) // there is none at first
	for _, name := range histories {
		ranges = append(ranges, must(archive.ReadCatalog(w.ctx, location, name)).Ranges()...)
	}
	return ranges
}

// continuousBackup returns the arguments for restoring some point, and sets the model back to it.
func (w *world) continuousBackup() []string {
	head := w.primary.replica.Head()
	var ranges []archive.Range
	w.eventually("the backup has the newest revision", func() bool {
		ranges = w.restorable()
		return len(ranges) > 0 && ranges[len(ranges)-1].Last.Revision >= head
	})
	w.primary.close()
	if w.random.IntN(3) == 0 && len(ranges) == 1 {
		w.command("backup", "verify", w.location, "--backup-key", w.keyFile)
	}
	points := slices.DeleteFunc(slices.Clone(w.past), func(p point) bool {
		return !slices.ContainsFunc(ranges, func(r archive.Range) bool { return r.First.Revision <= p.revision && p.revision <= r.Last.Revision })
	})
	if len(points) == 0 || w.random.IntN(2) == 0 {
		w.note("the end")
		return []string{w.location}
	}
	p := pick(w.random, points[len(points)/2:]) // an earlier one would leave little data
	w.note("revision %d", p.revision)
	w.model = p.clone()
	return []string{w.location, "--at", fmt.Sprint(p.revision)}
}

func (w *world) restoreDirectory(source []string) {
	dir := w.path("data")
	w.command(append([]string{"backup", "restore", "--data-dir", dir, "--new-cluster", "--backup-key", w.keyFile}, source...)...)
	w.beginCluster(w.settings(dir))
}

// beginEmptyCluster has no portal, which would write a schema.
func (w *world) beginEmptyCluster() {
	s := w.settings(w.path("data"))
	s.portal = false
	w.beginCluster(s)
}

func (w *world) restoreOnline() {
	source := oneOf(w.random, w.fullBackup, w.continuousBackup)()
	w.beginEmptyCluster()
	w.commandOn(w.primary, append([]string{"backup", "restore", "--backup-key", w.keyFile}, source...)...)
	if w.portal {
		w.restart(w.redraw(w.primary.settings))
	}
}

// exportAndImport copies only the application's relationships.
func (w *world) exportAndImport() {
	file := w.path("export") + oneOf(w.random, ".txt", ".csv", ".ndjson")
	w.commandOn(w.primary, "relationship", "export", file)
	w.beginEmptyCluster()
	w.writeSchema(w.shape)
	if len(w.alive(nil, w.now())) > 0 { // import refuses an empty file
		w.commandOn(w.primary, "relationship", "import", file, oneOf(w.random, "--create", "--touch"), "--batch", oneOf(w.random, "50", "10000"))
	}
	// The portal's relationships mean nothing without its documents.
	deleted := map[string]bool{}
	for _, r := range w.alive(nil, w.now()) {
		if name := r.Resource.Type; !isOwnType(name) && !deleted[name] {
			deleted[name] = true
			w.deleteMatching(&v1.RelationshipFilter{ResourceType: name})
		}
	}
	kept := newModel()
	kept.shape = w.shape
	for _, r := range w.alive(nil, w.now()) {
		kept.put(r)
	}
	w.model = kept
	if w.portal {
		w.keyed = nil // a node with the portal does not authorize those deletes
		w.restart(w.redraw(w.primary.settings))
	}
}
