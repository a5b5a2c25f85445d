package pgwriter

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// The lease is a row that every write locks and checks, so safety does not depend on
// time. Its table is unlogged: a crash or failover, which may lose commits, ends the lease
// even if a pooler hides the event.
//
// A writer also holds a shared advisory lock, for the whole session unless it is pooled.
// That reveals its death before the lease expires.
const (
	leaseEnd   = "clock_timestamp() + interval '5 seconds'"
	renewEvery = time.Second
)

// ErrDisplaced means that the process is no longer the writer.
var ErrDisplaced = errors.New("another process has taken over, or the database has failed over")

func (c *Conn) leases() string  { return pgx.Identifier{c.schema, "pemba:writers"}.Sanitize() }
func (c *Conn) lockKey() string { return c.name + " " + c.schema }

// TryAcquire takes the lease if it is free, and renews it until Close. It creates the
// schema if that is missing. It fails if the database serves another cluster (cluster.go).
func (c *Conn) TryAcquire(ctx context.Context, who Claimant) (acquired bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.owner != "" {
		return true, nil
	}
	owner := rand.Text()
	var r records
	err = c.transact(ctx, func(tx pgx.Tx) error {
		if err := c.createLease(ctx, tx); err != nil {
			return err
		}
		// A pooler reports a process id of its own to the client.
		taken, err := tx.Exec(ctx, `UPDATE `+c.leases()+` SET owner = $2, expires = `+leaseEnd+`,
			pid = CASE WHEN pg_backend_pid() <> $4::bigint THEN NULL WHEN pg_try_advisory_lock_shared(hashtext($3)) THEN pg_backend_pid() END
			WHERE CASE WHEN name = (SELECT name FROM `+c.leases()+` w WHERE name = $1 AND (expires < clock_timestamp()
				OR pid IS NOT NULL AND NOT EXISTS (SELECT FROM pg_locks l WHERE l.locktype = 'advisory' AND l.pid = w.pid))
				FOR UPDATE SKIP LOCKED) THEN pg_try_advisory_xact_lock_shared(hashtext($3)) END`,
			c.name, owner, c.lockKey(), int64(c.conn.PgConn().PID()))
		if err != nil {
			return err
		}
		acquired = taken.RowsAffected() == 1
		r, err = c.readRecords(ctx, tx)
		if err != nil {
			return err
		}
		if err := r.admit(who, !acquired); err != nil { // the rollback frees the lease
			return err
		}
		if !acquired || !r.writable { // a role with mere grants must still apply revocations
			return nil
		}
		return c.writeRecord(ctx, tx, r, who.Cluster)
	})
	if Code(err) == "42501" {
		err = fmt.Errorf("%w; the role must own the schema %s and its tables, or have CREATE on the database to create them", err, c.schema)
	}
	if err != nil || !acquired {
		return false, err
	}
	if r.writable {
		who.Recorded()
	}
	renewing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	c.owner = owner
	c.stop = func() {
		cancel()
		<-done
	}
	go func() {
		defer close(done)
		c.renew(renewing)
	}()
	return true, nil
}

// createLease looks before it creates, because IF NOT EXISTS requires the privilege even
// if the object exists.
func (c *Conn) createLease(ctx context.Context, tx pgx.Tx) error {
	if _, err := tx.Exec(ctx, "SELECT pg_advisory_xact_lock(hashtext($1))", c.leases()); err != nil {
		return err
	}
	var schema, table bool
	err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_namespace WHERE nspname = $1),
		EXISTS (SELECT FROM pg_tables WHERE schemaname = $1 AND tablename = 'pemba:writers')`, c.schema).Scan(&schema, &table)
	if err != nil {
		return err
	}
	b := &pgx.Batch{}
	if !schema {
		b.Queue("CREATE SCHEMA " + pgx.Identifier{c.schema}.Sanitize())
	}
	if !table {
		b.Queue("CREATE UNLOGGED TABLE " + c.leases() + " (name text PRIMARY KEY, owner text, pid int, expires timestamptz NOT NULL DEFAULT '-infinity')")
	}
	b.Queue("INSERT INTO "+c.leases()+" (name) SELECT $1::text EXCEPT SELECT name FROM "+c.leases(), c.name)
	return tx.SendBatch(ctx, b).Close()
}

// Write runs f in a transaction during which no other process can acquire the lease. It
// returns ErrDisplaced if this process does not have it.
func (c *Conn) Write(ctx context.Context, f func(pgx.Tx) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.write(ctx, f)
}

func (c *Conn) write(ctx context.Context, f func(pgx.Tx) error) error {
	return c.transact(ctx, func(tx pgx.Tx) error {
		if err := c.extend(ctx, tx); err != nil {
			return err
		}
		if err := f(tx); err != nil || time.Since(c.renewed) < renewEvery {
			return err
		}
		return c.extend(ctx, tx)
	})
}

func (c *Conn) extend(ctx context.Context, tx pgx.Tx) error {
	c.renewed = time.Now()
	held, err := tx.Exec(ctx, "UPDATE "+c.leases()+" SET expires = "+leaseEnd+
		" WHERE name = $1 AND owner = $2 AND pg_try_advisory_xact_lock_shared(hashtext($3))", c.name, c.owner, c.lockKey())
	if err == nil && held.RowsAffected() == 0 {
		return ErrDisplaced
	}
	return err
}

// renew keeps the lease while the process has nothing to write.
func (c *Conn) renew(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(renewEvery):
		}
		c.mu.Lock()
		if time.Since(c.renewed) > renewEvery {
			renewing, cancel := context.WithTimeout(ctx, responseTimeout) // every other call waits for mu
			c.failed = c.write(renewing, func(pgx.Tx) error { return nil })
			cancel()
		}
		c.mu.Unlock()
	}
}

func (c *Conn) release() {
	if c.stop == nil {
		return
	}
	c.stop()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	// If this fails, the lease expires.
	_, _ = c.conn.Exec(ctx, "UPDATE "+c.leases()+" SET owner = NULL, expires = '-infinity' WHERE name = $1 AND owner = $2", c.name, c.owner)
}
