package pgsource

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/cli"
)

// Identity distinguishes a database from its dumps and logical replicas. A failover or a
// physical restore keeps it.
type Identity struct {
	System   string `json:"system"` // empty if the role may not read it
	Database uint32 `json:"database"`

	// pg_upgrade changes the above, but not the oid of the table state.
	Table   uint32 `json:"table"`
	Version int    `json:"version"`
}

// server describes the connected PostgreSQL server.
type server struct {
	start     time.Time // pg_postmaster_start_time()
	addresses []string  // digests of all in the URL
	connected []string  // those that lead to this server
}

func (s *Source) identify(ctx context.Context) error {
	var permitted bool
	var start time.Time
	d := Identity{}
	err := s.query(ctx, s.sql(`SELECT oid, coalesce(to_regclass('@.state')::oid, 0), current_setting('server_version_num')::int / 10000, pg_postmaster_start_time(),
		has_function_privilege('pg_control_system()', 'EXECUTE') FROM pg_database WHERE datname = current_database()`), &d.Database, &d.Table, &d.Version, &start, &permitted)
	if permitted {
		err = s.query(ctx, "SELECT system_identifier::text FROM pg_control_system()", &d.System)
	}
	if err != nil {
		return err
	}
	all, connected := s.db.Addresses()
	s.database = d
	s.server = server{start: start, addresses: all, connected: connected}
	return nil
}

// isFollowed reports whether the document belongs to the connected database.
func (s *Source) isFollowed() bool {
	was, is := s.doc.Database, s.database
	same := was.System == is.System && was.Database == is.Database && was.Table == is.Table
	upgraded := was.Version < is.Version && was.Table == is.Table && s.hasLastRound()
	return s.doc.ID == s.id && (was == Identity{} || same || upgraded)
}

// hasLastRound reports whether Pemba's last round came from the database as it was loaded.
func (s *Source) hasLastRound() bool {
	return s.doc.Nonce == "" || slices.Contains(s.nonces[:], s.doc.Nonce)
}

func (s *Source) checkID() error {
	switch {
	case s.isFollowed() || s.doc.Begun == 0 || s.Replace:
		return nil
	case s.doc.ID == s.id:
		return s.errCopy()
	}
	return cli.Refusedf("the source %s follows another database (id %s, not %s): check --url, or use --replace with setup or follow", s.Name, s.doc.ID, s.id)
}

func (s *Source) errCopy() error {
	return cli.Refusedf("the source %s follows another database, of which this is a copy: check --url, or use --replace with setup or follow", s.Name)
}

func (s *Source) errMoved() error {
	return cli.Refusedf("the source %s follows a database at other hosts or ports, so this is a copy unless it has moved: "+
		"check --url, or use --replace with setup or follow", s.Name)
}

// loadBoth reads the document and the state, again if a follower's rounds came between them.
func (s *Source) loadBoth(ctx context.Context) (err error) {
	for attempt := 0; err == nil && (attempt == 0 || (attempt < 50 && !s.hasLastRound())); attempt++ {
		_, err = s.readDocument(ctx)
		err = cmp.Or(err, s.load(ctx))
	}
	return err
}

// databaseID is the form of an Identity in tokens. Its format has @ for the source's schema.
const databaseID = "(SELECT oid FROM pg_database WHERE datname = current_database()) || '-' || '@.state'::regclass::oid"

func (d Identity) id() string { return fmt.Sprintf("%d-%d", d.Database, d.Table) }

// isAdoptedSQL tests that a follower has adopted this database, or one of which it is a physical copy.
func (s *Source) isAdoptedSQL() string {
	return s.sql("obj_description('@.state'::regclass, 'pg_class') IS NOT DISTINCT FROM '%s'", s.database.id())
}

// adopt records that this database is followed, so that the tokens of its copies differ. A comment
// stays cheap to read, unlike a row that every round updates.
func (f *Follower) adopt(ctx context.Context) error {
	var recorded bool
	err := f.query(ctx, "SELECT "+f.isAdoptedSQL(), &recorded)
	if err != nil || recorded {
		return err
	}
	return f.db.Write(ctx, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, f.sql("COMMENT ON TABLE @.state IS '%s'", f.database.id()))
		return err
	})
}
