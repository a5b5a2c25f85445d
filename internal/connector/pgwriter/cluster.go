package pgwriter

import (
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/connector/served"
)

// Claimant is a process that wants the lease.
type Claimant struct {
	*served.Claim

	// Presumed is the cluster of a database without a record, which is what releases before 0.13.0 leave.
	Presumed served.Cluster

	// CopyRefusal, if set, keeps the process from adopting a copy of another cluster's database.
	CopyRefusal error
}

// record says which cluster a database serves. It is the comment on the table of leases, which
// survives a crash although the rows do not, and which publications and earlier releases ignore.
type record struct {
	Cluster served.Cluster `json:"cluster"`

	// A copy of the database has the record too, and may serve another cluster.
	Objects   string   `json:"objects"` // the OIDs of the database and the table, which differ in a logical copy
	Started   string   `json:"started"` // the server's start
	Addresses []string `json:"addresses"`
}

// records are the stored record, and the one that this connection would store.
type records struct {
	stored, own record
	copied      bool // stored was made in another database
	writable    bool // the role owns the table
}

func (c *Conn) readRecords(ctx context.Context, tx pgx.Tx) (r records, err error) {
	var comment []byte
	var started time.Time
	err = tx.QueryRow(ctx, `SELECT obj_description(c.oid, 'pg_class'), concat(d.oid, '-', c.oid), pg_postmaster_start_time(),
		coalesce(pg_has_role(c.relowner, 'USAGE'), false)
		FROM pg_database d LEFT JOIN pg_class c ON c.oid = to_regclass($1) WHERE datname = current_database()`, c.leases()).
		Scan(&comment, &r.own.Objects, &started, &r.writable)
	if err != nil {
		return r, err
	}
	all, connected := c.Addresses()
	r.own.Started = started.UTC().Format(time.RFC3339Nano)
	r.own.Addresses = all
	if json.Unmarshal(comment, &r.stored) != nil {
		r.stored = record{}
		return r, nil
	}
	// Only its address tells a physical clone from a server that has restarted or failed over.
	sameServer := r.stored.Started == r.own.Started ||
		slices.ContainsFunc(connected, func(a string) bool { return slices.Contains(r.stored.Addresses, a) })
	r.copied = r.stored.Objects != r.own.Objects || !sameServer
	return r, nil
}

// admit fails if the database serves another cluster. A copy is free for any cluster, unless it has a
// writer. The lease in a dump is that of the original's writer, so there the process waits for its end.
func (r *records) admit(who Claimant, hasWriter bool) error {
	err := who.Admit(cmp.Or(r.stored.Cluster, who.Presumed))
	isDump := r.stored.Objects != r.own.Objects
	if err != nil && r.copied && (isDump || !hasWriter) {
		return who.CopyRefusal
	}
	return err
}

func (c *Conn) writeRecord(ctx context.Context, tx pgx.Tx, r records, cluster served.Cluster) error {
	r.own.Cluster = cluster
	if reflect.DeepEqual(r.own, r.stored) {
		return nil
	}
	text, err := json.Marshal(r.own)
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, "COMMENT ON TABLE "+c.leases()+" IS '"+strings.ReplaceAll(string(text), "'", "''")+"'")
	return err
}

// Admit fails if the database serves another cluster. It is for changes that need no lease.
func (c *Conn) Admit(ctx context.Context, who Claimant) error {
	return c.Read(ctx, func(tx pgx.Tx) error {
		r, err := c.readRecords(ctx, tx)
		if err != nil {
			return err
		}
		return r.admit(who, false)
	})
}

// TakeOver makes the database serve a cluster, and ends the lease of another cluster's process.
func (c *Conn) TakeOver(ctx context.Context, cluster served.Cluster) error {
	return c.Read(ctx, func(tx pgx.Tx) error {
		if err := c.createLease(ctx, tx); err != nil {
			return err
		}
		r, err := c.readRecords(ctx, tx)
		if err != nil || r.stored.Cluster == cluster {
			return err
		}
		if _, err := tx.Exec(ctx, "UPDATE "+c.leases()+" SET owner = NULL, expires = '-infinity' WHERE name = $1", c.name); err != nil {
			return err
		}
		return c.writeRecord(ctx, tx, r, cluster)
	})
}
