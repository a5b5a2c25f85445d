// Package pgsync keeps the rows of permission sets in tables of a PostgreSQL database,
// so that applications join them. docs/build/sync-to-postgresql.md has the functions and the query.
//
// The members of sets that others link to are in one table. Each followed permission has
// a table of its own, with what is in it: other sets, and single subjects, which count
// as sets of one. Sets have numbers, so that the tables are small.
package pgsync

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/connector/served"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// format is that of the tables; one that is greater was made by a newer program.
const format = 2

// Options configure a writer.
type Options struct {
	// MaxStaleness is the age of the heartbeat above which queries fail. Zero means no
	// limit, and nil keeps the stored limit.
	MaxStaleness *time.Duration

	// Once says that the process exits after its first heartbeat, and so sets no default limit.
	Once bool

	// ClusterList says that the followed permissions are those of the cluster.
	ClusterList bool

	// Sources, if set, lets wait_for confirm the tokens of sources.
	Sources sourceReader
}

// Tables are the tables in one schema of a database. They belong to one writer.
type Tables struct {
	setrows.Followed
	schema  string
	options Options
	conn    *pgwriter.Conn
	token   string // the stored position, which each write checks

	recorded string // the token at which sourcesTable was written

	tables map[string]string  // by permission, including those no longer followed
	exists map[string]bool    // relations in the schema
	kept   map[[2]string]kept // by the type of a set's object and the relation; nil until prepare
}

// kept says where the rows of some sets stand.
type kept struct {
	table  string // of what is in them, if they are followed
	linked bool   // their members are kept too
}

// Lost reports whether an error may be over soon, as in a restart or a failover.
func Lost(err error) bool { return pgwriter.Transient(err) }

// Connect connects without becoming the writer: see TryAcquire.
func Connect(ctx context.Context, url, schema string, options Options) (*Tables, error) {
	conn, err := pgwriter.Connect(ctx, url, schema, "pemba sync")
	if err != nil {
		return nil, err
	}
	return &Tables{schema: schema, options: options, conn: conn}, nil
}

// TryAcquire makes this process the writer, unless there is another. It fails if the tables serve
// another cluster.
func (t *Tables) TryAcquire(ctx context.Context, claim *served.Claim) (bool, error) {
	s, err := t.readState(ctx)
	if err != nil {
		return false, err
	}
	return t.conn.TryAcquire(ctx, pgwriter.Claimant{Claim: claim, Presumed: served.Of(s.Token)})
}

// TakeOver implements setrows.Target.
func (t *Tables) TakeOver(ctx context.Context, cluster served.Cluster) error {
	return t.conn.TakeOver(ctx, cluster)
}

// Keep implements setrows.Target.
func (t *Tables) Keep(f setrows.Followed) {
	t.Followed = f
	t.kept = nil
}

// Close ends the connection, and gives the tables to the next writer.
func (t *Tables) Close() error { return t.conn.Close() }

// state is the row of the table sync. It is read as JSON because older tables lack columns.
type state struct {
	Format      int
	Follow      string
	Revision    uint64
	Token       string
	Micros      int64   // the time of the revision
	ClusterList bool    `json:"cluster_list"`
	Age         float64 // in seconds
}

// readState returns the zero state if nothing is stored.
func (t *Tables) readState(ctx context.Context) (s state, err error) {
	err = t.conn.Read(ctx, func(tx pgx.Tx) error {
		var exists bool
		if err := tx.QueryRow(ctx, "SELECT to_regclass($1) IS NOT NULL", t.name("sync")).Scan(&exists); err != nil || !exists {
			return err
		}
		return tx.QueryRow(ctx, `SELECT coalesce((SELECT to_jsonb(s) || jsonb_build_object('micros', (extract(epoch FROM at) * 1e6)::bigint,
			'age', extract(epoch FROM clock_timestamp() - coalesce((to_jsonb(s) ->> 'heartbeat')::timestamptz, at))) FROM `+t.name("sync")+" s), '{}')").Scan(&s)
	})
	if err == nil && s.Format > format {
		err = fmt.Errorf("the tables in %s have format %d, created by a newer pemba; this version supports formats up to %d", t.schema, s.Format, format)
	}
	return s, err
}

// Abandoned returns the stored permissions that a list omits. It returns none if both
// lists are the cluster's, which was then changed deliberately.
func (t *Tables) Abandoned(ctx context.Context, follow string) ([]string, error) {
	s, err := t.readState(ctx)
	if err != nil || (s.ClusterList && t.options.ClusterList) {
		return nil, err
	}
	wanted := setrows.Permissions(follow)
	return slices.DeleteFunc(setrows.Permissions(s.Follow), func(p string) bool { return slices.Contains(wanted, p) }), nil
}

// StoredFollow returns the Followed.Follow of the stored rows; "" if there are none.
func (t *Tables) StoredFollow(ctx context.Context) (string, error) {
	s, err := t.readState(ctx)
	return s.Follow, err
}

// Position returns the revision of the tables. ok is false if there are none, or if they
// are of something else and have to be loaded again.
func (t *Tables) Position(ctx context.Context) (p setrows.Position, ok bool, err error) {
	s, err := t.prepare(ctx)
	return setrows.Position{Revision: s.Revision, Token: s.Token, Time: time.UnixMicro(s.Micros)}, err == nil && t.current(&s), err
}

// current reports whether the tables are complete, and hold what is followed.
func (t *Tables) current(s *state) bool {
	return s.Format == format && s.Follow == t.Follow && !slices.ContainsFunc(t.names(), func(n string) bool { return !t.exists[n] })
}

// Age implements setrows.Target. Without a heartbeat, the time of the revision counts.
func (t *Tables) Age(ctx context.Context) (age time.Duration, ok bool, err error) {
	s, err := t.readState(ctx)
	return time.Duration(s.Age * float64(time.Second)), s.Format != 0, err
}

// Heartbeat implements setrows.Target.
func (t *Tables) Heartbeat(ctx context.Context, age time.Duration) error {
	proven := time.Now().Add(-age)
	if err := t.recordSources(ctx); err != nil {
		return err
	}
	return t.conn.Write(ctx, func(tx pgx.Tx) error {
		// now() is the start of the transaction, so a delay only makes the heartbeat older.
		if err := t.updateState(ctx, tx, "heartbeat = now() - make_interval(secs => $2)", time.Since(proven).Seconds()); err != nil {
			return err
		}
		return t.keepDefaultLimit(ctx, tx, age)
	})
}

// updateState fails if the position is not the one that this writer left.
func (t *Tables) updateState(ctx context.Context, tx pgx.Tx, assignments string, args ...any) error {
	updated, err := tx.Exec(ctx, "UPDATE "+t.name("sync")+" SET "+assignments+" WHERE token = $1", append([]any{t.token}, args...)...)
	if err == nil && updated.RowsAffected() != 1 {
		return pgwriter.ErrDisplaced
	}
	return err
}
