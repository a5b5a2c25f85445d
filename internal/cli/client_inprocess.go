package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/internal/lib/pipe"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Node is a cluster of one in this process, without a listener: what --data-dir
// is to commands.
type Node struct {
	Replica *replica.Replica
	Server  NodeServer
	pipe    *pipe.Pipe
	Conn    *grpc.ClientConn
}

// NodeServer is what commands need of a server.Server.
type NodeServer interface {
	Options() []grpc.ServerOption
	Register(*grpc.Server)
	FirstLoad(ctx context.Context, storeID string) (store.FirstLoadConfig, error)
	Close()
}

// NewNodeServer builds the server of an open replica; see package nodeserver.
type NewNodeServer func(*replica.Replica, *slog.Logger, NodePurpose) (NodeServer, error)

// NodePurpose selects the rules of a NodeServer.
type NodePurpose int

const (
	// ForDirectory serves the commands that are given --data-dir.
	ForDirectory NodePurpose = iota
	// ForRestore is ForDirectory without the protection of the portal's data.
	ForRestore
	// ForStoreFiles lifts the limits on the size of models, which are for remote callers.
	ForStoreFiles
)

// WithNode runs f on the node of a directory. Only a command that writes a
// schema makes a new one: any other word on an empty directory is a wrong
// directory.
func (a *App) WithNode(ctx context.Context, dir string, create bool, f func(*Node) error) error {
	config, err := a.StoreConfig()
	if err != nil {
		return err
	}
	if !create {
		switch entries, err := os.ReadDir(dir); {
		case errors.Is(err, fs.ErrNotExist) || (err == nil && len(entries) == 0):
			return fmt.Errorf("there is no store in %s: `pemba schema write FILE --data-dir %s` creates one", dir, dir)
		case err != nil:
			return fmt.Errorf("data directory %s: %w", dir, err)
		}
	}
	n, err := a.StartNode(ctx, dir, config)
	if err != nil {
		return err
	}
	err = f(n)
	if err == nil {
		err = n.Replica.MoveFloor(ctx) // the node lives too short to do it by itself
	}
	return errors.Join(err, n.Stop())
}

// StoreConfig is what the flags say of a store.
func (a *App) StoreConfig() (store.Config, error) {
	size, err := ParseSize("cache-size", a.CacheSize)
	if err != nil {
		return store.Config{}, err
	}
	if a.Retention < 0 {
		return store.Config{}, Usagef("--retention %v: must not be negative", a.Retention)
	}
	c := store.Config{CacheBytes: size, Sync: true, Thresholds: cmp.Or(a.Thresholds, thresholds.Default())}
	if a.Root != nil {
		c.Retention, c.RetentionRevisions = a.ExplicitRetention(a.Root.PersistentFlags().Changed)
	}
	return c, nil
}

// ExplicitRetention returns the retention flags, with 0 for one that was not given: a default
// must not override the retention of a data directory.
func (a *App) ExplicitRetention(given func(flag string) bool) (age time.Duration, revisions uint64) {
	if given("retention") {
		age = a.Retention
	}
	if given("retention-revisions") {
		revisions = a.RetentionRevisions
	}
	return age, revisions
}

// QuietLog is the log of a node in this process: what went wrong comes back with
// the call, and the log is for what no call caused.
func (a *App) QuietLog() *slog.Logger {
	return slog.New(slog.NewTextHandler(a.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
}

// StartNode opens a directory and serves it to this process alone.
func (a *App) StartNode(ctx context.Context, dir string, config store.Config) (*Node, error) {
	return a.StartNodeOf(ctx, replica.Config{Dir: dir, Store: config, Logger: a.QuietLog(), VerifyEvery: -1})
}

func (a *App) StartNodeOf(ctx context.Context, config replica.Config) (*Node, error) {
	return a.startNode(ctx, config, ForDirectory)
}

// StartNodeForRestore is StartNodeOf without the protection of the portal's data.
func (a *App) StartNodeForRestore(ctx context.Context, config replica.Config) (*Node, error) {
	return a.startNode(ctx, config, ForRestore)
}

func (a *App) startNode(ctx context.Context, config replica.Config, purpose NodePurpose) (*Node, error) {
	r, err := replica.Open(ctx, config)
	if err != nil {
		return nil, err
	}
	s, err := a.NewNodeServer(r, config.Logger, purpose)
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	n, err := ServeInProcess(config.Dir, r, s)
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return n, nil
}

// ServeInProcess serves an open replica to this process alone, and takes over closing s. Errors
// call it by name.
func ServeInProcess(name string, r *replica.Replica, s NodeServer) (*Node, error) {
	g := grpc.NewServer(s.Options()...)
	s.Register(g)
	p, err := pipe.Serve(g, name, callOptions(name)...)
	if err != nil {
		s.Close()
		return nil, err
	}
	return &Node{Replica: r, Server: s, Conn: p.Conn, pipe: p}, nil
}

// Stop ends the node.
func (n *Node) Stop() error { return errors.Join(n.StopServing(), n.Replica.Close()) }

// StopServing leaves the replica open.
func (n *Node) StopServing() error {
	defer n.Server.Close()
	return n.pipe.Close()
}

// sizeUnits are what a size may end with.
var sizeUnits = []struct {
	suffix string
	bytes  int64
}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {"B", 1}, {"", 1}}

// ParseSize reads "512MiB" as a flag has it, with -1 for 0: none. The empty text
// is a quarter of the memory.
func ParseSize(flag, text string) (int64, error) {
	if text == "" {
		return MemoryBytes() / 4, nil
	}
	for _, u := range sizeUnits {
		digits, ok := strings.CutSuffix(text, u.suffix)
		if !ok {
			continue
		}
		n, err := strconv.ParseInt(digits, 10, 64)
		if err != nil || n < 0 || n > (1<<62)/u.bytes {
			break
		}
		if n == 0 {
			return -1, nil
		}
		return n * u.bytes, nil
	}
	return 0, Usagef("--%s %s: must be a number with KiB, MiB or GiB, such as 512MiB; 0 means none", flag, text)
}

// ScratchCacheBytes is the cache size of a temporary in-memory store, in bytes.
const ScratchCacheBytes = 4 << 20
