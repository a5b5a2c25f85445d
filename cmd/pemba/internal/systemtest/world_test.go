package systemtest

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/backupcmd"
	"github.com/pemba-authz/pemba/cmd/pemba/internal/relationshipcmd"
	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/cli/nodeserver"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
)

// world is one run of a history.
type world struct {
	ctx    context.Context
	t      *testing.T
	random *rand.Rand // of the current step
	log    []string

	dir     string
	paths   int
	key     backup.Key
	keyFile string
	portal  bool

	// Relationships expire in the middle of an hour after began, and the clock jumps by whole
	// hours. So the time that the steps really take decides nothing.
	began time.Time
	hours atomic.Int64

	nodes    []*node // that may be open
	primary  *node
	location string // of the cluster's continuous backup

	model
	past     []point // of the primary's cluster, oldest first
	undoable *undoable

	// What a client carries across routes. Only the delete continues in another cluster.
	keyed    []*keyedWrite
	listings []*listing
	deleting *v1.DeleteRelationshipsRequest

	keysIssued int
}

// point is the state at a revision.
type point struct {
	revision store.Revision
	model
}

func newWorld(ctx context.Context, t *testing.T, seed uint64) *world {
	// The model deletes whatever a request matches, so it asks for no bans to be kept.
	ctx = metadata.AppendToOutgoingContext(ctx, headers.AllowGain, "true")
	w := &world{ctx: ctx, t: t, random: rand.New(rand.NewPCG(seed, 1)), dir: t.TempDir(), began: time.Now(), model: newModel()}
	w.portal = seed%3 == 0
	t.Chdir(w.dir) // a restore into a server saves the changes that it discards there
	return w
}

func (w *world) begin() {
	secret := must(backup.GenerateSecret())
	w.key = backup.Key{Secret: secret, Public: secret.Recipient().String()}
	w.keyFile = w.path("key")
	check(os.WriteFile(w.keyFile, []byte(secret.String()+"\n"), 0o600))
	w.beginCluster(w.settings(w.path("data")))
	w.writeSchema(w.shape)
	w.record()
}

// beginCluster replaces the primary by the only node of another cluster, with its own backup.
func (w *world) beginCluster(s settings) {
	if w.primary != nil {
		w.primary.close()
	}
	w.past = nil
	w.keyed = nil
	w.undoable = nil
	w.location = w.path("location")
	w.primary = w.open(s)
	w.eventually("the first full backup exists", func() bool { return len(w.restorable()) > 0 })
	w.abandonListings()
}

func (w *world) close() {
	for _, n := range w.nodes {
		_ = attempt(n.close) // the history has ended, or has already failed
	}
	if err := os.RemoveAll(w.dir); err != nil { // a soak would otherwise fill the disk
		w.t.Error(err)
	}
}

func (w *world) now() time.Time { return time.Now().Add(time.Duration(w.hours.Load()) * time.Hour) }

func (w *world) path(kind string) string {
	w.paths++
	return filepath.Join(w.dir, fmt.Sprint(kind, w.paths))
}

// note adds details to the log line of the current step.
func (w *world) note(format string, args ...any) {
	if len(w.log) > 0 {
		w.log[len(w.log)-1] += ": " + fmt.Sprintf(format, args...)
	}
}

func (w *world) record() {
	w.past = append(w.past, point{w.primary.replica.Head(), w.clone()})
}

func (w *world) eventually(what string, holds func() bool) {
	for !holds() {
		if w.ctx.Err() != nil {
			failf("timed out waiting until %s", what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// command runs the command line in this process.
func (w *world) command(args ...string) {
	var output bytes.Buffer
	a := &cli.App{Stdin: new(bytes.Buffer), Stdout: &output, Stderr: &output, Thresholds: thresholds.Draw(w.random), NewNodeServer: nodeserver.New}
	root := cli.Group("pemba", "", "", backupcmd.BackupCommands(a), relationshipcmd.RelationshipCommands(a, nil))
	a.SetRoot(root)
	root.SetArgs(args)
	if err := root.ExecuteContext(w.ctx); err != nil {
		failf("pemba %v: %w\n%s", args, err, &output)
	}
}

// commandOn runs a command against a server.
func (w *world) commandOn(n *node, args ...string) {
	w.command(append(args, "--endpoint", n.endpoint, "--insecure")...)
}
