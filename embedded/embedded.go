// Package embedded runs Pemba inside a Go program, on a data directory that `pemba serve`
// can open later. It opens no network port.
//
// Writes are durable when they return, and later reads see them. Requests pass through
// the same validation and limits as on a server, and their errors carry a gRPC status. A write
// whose context ends can fail with client.ErrUnknownOutcome, which client.Settle resolves.
//
// DB.Client returns the client that also serves a cluster. The other methods take text, as on the
// command line: pass untrusted IDs through client.EncodeID, because "*" and "#" are syntax.
package embedded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/embedded/internal/inprocess"
	"github.com/pemba-authz/pemba/internal/lib/logqueue"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Config holds the optional settings of a DB.
type Config struct {
	CacheBytes int64         // for recent changes to the graph index; 0 means 64 MiB, a negative number disables the index
	Retention  time.Duration // how long old revisions stay readable; 0 keeps the directory's, initially 7 days (24 h in memory)
	Logger     *slog.Logger  // called in the background; nil logs errors to standard error
	InMemory   bool          // keep the data in memory until Close; the directory must be ""
}

// DB is an open data directory. It is safe for concurrent use.
type DB struct {
	replica *replica.Replica
	conn    *inprocess.Conn
	client  *client.Client
	close   func() error
}

// Open opens dir, creating it if necessary, and locks it until Close. The context applies
// only to opening.
func Open(ctx context.Context, dir string) (*DB, error) { return OpenConfig(ctx, dir, Config{}) }

// OpenConfig is Open with settings.
func OpenConfig(ctx context.Context, dir string, c Config) (*DB, error) {
	switch {
	case dir == "" && !c.InMemory:
		return nil, errors.New("opening Pemba: a data directory is required, or Config.InMemory")
	case dir != "" && c.InMemory:
		return nil, fmt.Errorf("opening Pemba: Config.InMemory would store nothing in %q; specify one of them", dir)
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	}
	log := logqueue.NewHandler(c.Logger.Handler()) // raft and requests must not wait for the application's handler
	c.Logger = slog.New(log)
	r, err := replica.Open(ctx, replica.Config{
		Dir: dir, Logger: c.Logger, Store: store.Config{CacheBytes: c.CacheBytes, Retention: c.Retention, Sync: !c.InMemory},
		OwnsRetention: c.Retention != 0, InMemory: c.InMemory,
	})
	if err != nil {
		log.Flush()
		return nil, fmt.Errorf("opening Pemba: %w", err)
	}
	// A short-lived program exits before the periodic cleanup. A failure, such as a full
	// disk, must not prevent reads.
	if err := r.MoveFloor(ctx); err != nil {
		c.Logger.Warn("could not discard old revisions", "error", err)
	}
	conn, err := inprocess.Connect(r, c.Logger)
	if err != nil {
		defer log.Flush()
		return nil, errors.Join(fmt.Errorf("opening Pemba: %w", err), r.Close())
	}
	db := &DB{replica: r, conn: conn, client: client.New(conn)}
	db.close = sync.OnceValue(func() error {
		defer log.Flush()
		err := errors.Join(conn.Close(), r.Close())
		return errors.Join(db.Err(), err) // the storage can also fail while it closes
	})
	return db, nil
}

// Client returns the client of db. It is valid until db is closed.
func (db *DB) Client() *client.Client { return db.client }

// WithContextual returns the same database for checks and lookups that treat more relationships,
// such as "group:eng#member@user:ana", as stored; see client.Client.WithContextual. The result
// needs no Close of its own: closing either closes both.
func (db *DB) WithContextual(relationships ...string) (*DB, error) {
	parsed, err := parseRelationships(relationships)
	if err != nil {
		return nil, err
	}
	derived := *db
	derived.client = db.client.WithContextual(parsed...)
	return &derived, nil
}

// Conn returns a connection for generated clients. It has the gRPC services of a server
// except KeyService and those of the Customer Portal. That includes stored assertions, health
// checks and reflection.
func (db *DB) Conn() grpc.ClientConnInterface { return db.conn.Pipe() }

// Failed returns a channel that is closed if the storage fails permanently, for example because the
// process ran out of file descriptors. Every request fails from then on, and the application must
// restart its process to recover. Acknowledged writes are kept. A successful Close leaves it open.
func (db *DB) Failed() <-chan struct{} { return db.replica.Failed() }

// Err returns nil until the channel of Failed is closed, and then the cause.
func (db *DB) Err() error {
	if err := db.replica.Failure(); err != nil {
		return fmt.Errorf("the Pemba database has failed; remove the cause, and restart this process: %w", err)
	}
	return nil
}

// Close waits for checks, cancels other requests and unlocks the directory. It may be called repeatedly.
// If the database has failed, it returns Err, and the directory may stay locked until the process ends.
func (db *DB) Close() error { return db.close() }
