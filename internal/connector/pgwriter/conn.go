// Package pgwriter connects a long-running process to an application's PostgreSQL
// database as the only writer of something. Every transaction checks a lease (lease.go)
// and sets its own timeouts, so it also works through a pooler in transaction mode.
// Only the processes of one Pemba cluster get the lease (cluster.go).
package pgwriter

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// responseTimeout limits steps that do no work, to detect a server that has vanished.
const responseTimeout = 15 * time.Second

// begin overrides the application's defaults. The idle timeout releases the locks of a
// frozen writer. Without row_security a policy raises an error instead of hiding rows
// from a DELETE.
const begin = "BEGIN ISOLATION LEVEL READ COMMITTED;" + settings + firstQuery

const settings = `
SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = '5s'; SET LOCAL row_security = off;
SET LOCAL idle_in_transaction_session_timeout = '30s';`

const firstQuery = `
SELECT set_config('transaction_timeout', '0', true) WHERE current_setting('transaction_timeout', true) IS NOT NULL`

// Conn is a connection to a database. After an error, close it and connect again.
type Conn struct {
	schema, name string
	resolved     map[string][]string // the IP addresses of the URL's hosts
	dialed       string              // the IP address and port, or the socket, of the connection

	mu      sync.Mutex // the lease is renewed in the background
	conn    *pgx.Conn
	owner   string // of the lease; "" until it is acquired
	begin   string // replaces the default during Snapshot
	renewed time.Time
	failed  error  // of a renewal
	stop    func() // ends the renewals
}

// Connect connects to a database. Processes with the same schema and name exclude each
// other. The name is also the application_name.
func Connect(ctx context.Context, url, schema, name string) (*Conn, error) {
	return connect(ctx, url, schema, name, func(config *pgx.ConnConfig) {
		if config.ValidateConnect == nil {
			config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
		}
	})
}

// ConnectReader is Connect for a process that never acquires the lease, so it also accepts a
// standby or a read-only role. It passes the server's notices to a function.
func ConnectReader(ctx context.Context, url, schema, name string, notice pgconn.NoticeHandler) (*Conn, error) {
	return connect(ctx, url, schema, name, func(config *pgx.ConnConfig) { config.OnNotice = notice })
}

func connect(ctx context.Context, url, schema, name string, configure func(*pgx.ConnConfig)) (*Conn, error) {
	if schema == "" || len(schema) > 63 {
		return nil, fmt.Errorf("the schema name %q must have 1 to 63 bytes", schema)
	}
	config, err := parseAddress(url)
	if err != nil {
		return nil, fmt.Errorf("invalid database address: %w", err)
	}
	config.RuntimeParams["application_name"] = name
	config.RuntimeParams["client_encoding"] = "UTF8"    // the default is the database's
	config.DefaultQueryExecMode = pgx.QueryExecModeExec // prepared statements would stay in a pool
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, responseTimeout)
	configure(config)
	resolved := map[string][]string{}
	lookup := config.LookupFunc
	config.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		ips, err := lookup(ctx, host)
		resolved[host] = append(resolved[host], ips...)
		return ips, err
	}
	// The remote address of a socket is the server's own name for it, which a link or mount changes.
	var dialed atomic.Pointer[string] // cancel requests also dial, in the background
	dial := config.DialFunc
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		dialed.Store(&address)
		return dial(ctx, network, address)
	}
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	return &Conn{schema: schema, name: name, resolved: resolved, dialed: *dialed.Load(), conn: conn}, nil
}

// Addresses returns the host and port of each server that the URL names, sorted, and those among
// them that lead to the connected server. They are digests, which hide host names from their readers.
func (c *Conn) Addresses() (all, connected []string) {
	config := c.conn.Config()
	for _, server := range append(config.Fallbacks, &pgconn.FallbackConfig{Host: config.Host, Port: config.Port}) {
		_, address := pgconn.NetworkAddress(server.Host, server.Port)
		all = append(all, address)
		if c.leadsHere(server.Host, server.Port) {
			connected = append(connected, address)
		}
	}
	slices.Sort(all)
	return digests(slices.Compact(all)), digests(connected)
}

func digests(addresses []string) (all []string) {
	for _, a := range addresses {
		all = append(all, fmt.Sprintf("%.8x", sha256.Sum256([]byte(a))))
	}
	return all
}

func (c *Conn) leadsHere(host string, port uint16) bool {
	return slices.ContainsFunc(append([]string{host}, c.resolved[host]...), func(host string) bool {
		_, address := pgconn.NetworkAddress(host, port)
		return address == c.dialed
	})
}

// Read runs f in a transaction that does not require the lease.
func (c *Conn) Read(ctx context.Context, f func(pgx.Tx) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.transact(ctx, f)
}

// Snapshot runs f in a REPEATABLE READ transaction: like Write once the lease was acquired,
// otherwise like Read. The statements in prelude run before the snapshot is taken.
func (c *Conn) Snapshot(ctx context.Context, prelude string, f func(pgx.Tx) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.begin = "BEGIN ISOLATION LEVEL REPEATABLE READ;" + settings + prelude + ";" + firstQuery
	defer func() { c.begin = "" }()
	if c.owner == "" {
		return c.transact(ctx, f)
	}
	return c.write(ctx, f)
}

func (c *Conn) transact(ctx context.Context, f func(pgx.Tx) error) error {
	if c.failed != nil {
		return c.failed
	}
	err := c.attempt(ctx, f)
	switch {
	case Code(err) == "08P01" && strings.Contains(err.Error(), "statement pooling"):
		return errors.New("the pooler does not allow transactions: set its pool_mode to transaction or session")
	case err != nil && c.conn.IsClosed(): // the driver reports that in many ways
		return fmt.Errorf("%w: %w", errDisconnected, err)
	}
	return err
}

var errDisconnected = errors.New("the connection was lost")

func (c *Conn) attempt(ctx context.Context, f func(pgx.Tx) error) error {
	starting, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	tx, err := c.conn.BeginTx(starting, pgx.TxOptions{BeginQuery: cmp.Or(c.begin, begin)})
	if err != nil {
		return err
	}
	if err := f(tx); err != nil {
		ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = tx.Rollback(ending) // a failure closes the connection
		return err
	}
	return tx.Commit(ctx)
}

// Maintain runs a statement such as VACUUM, which is not allowed in a transaction. The
// database's own timeouts apply.
func (c *Conn) Maintain(ctx context.Context, statement string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err := c.conn.Exec(ctx, statement)
	return err
}

// Close releases the lease and disconnects.
func (c *Conn) Close() error {
	c.release()
	return c.conn.Close(context.Background())
}

// Code returns the SQLSTATE of an error, or "" if it does not come from the server.
func Code(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// Transient reports whether a new connection may succeed without a change of settings.
func Transient(err error) bool {
	if code := Code(err); code != "" {
		// Connection, read-only or idle transaction, rollback, resources, lock timeout,
		// cancellation or shutdown, I/O.
		for _, prefix := range []string{"08", "25", "40", "53", "55P03", "57", "58"} {
			if strings.HasPrefix(code, prefix) {
				return true
			}
		}
		return false
	}
	_, connecting := errors.AsType[*pgconn.ConnectError](err)
	_, network := errors.AsType[*net.OpError](err)
	return connecting || network || pgconn.SafeToRetry(err) || pgconn.Timeout(err) || errors.Is(err, ErrDisplaced) ||
		errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, errDisconnected) || errors.Is(err, net.ErrClosed)
}
