package pgsource

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/retry"
)

const (
	rivalSilence = 3 * heartbeatEvery // after which a copy counts as a restore or failover
	eventShown   = 24 * time.Hour
)

// checkClone refuses a physical clone of the followed database. It precedes the claim, which may
// erase the record of the last round. A rival gets a new id, so that it cannot take over when the
// other follower restarts.
func (f *Follower) checkClone(ctx context.Context) error {
	if _, err := f.readDocument(ctx); err != nil || !f.isFollowed() {
		return err
	}
	moved := f.isMovedCopy()
	if !moved && f.hasLastRound() {
		return nil
	}
	if !f.Replace || !moved { // a new id requires admin, so a mere restore must not get one
		if found, err := f.hasRival(ctx); err != nil || (!found && !moved) {
			return err
		} else if !found {
			return f.errMoved()
		}
	}
	err := f.watched(ctx, "PostgreSQL", func(ctx context.Context) error {
		return f.db.Write(ctx, func(tx pgx.Tx) error { // proves that the lease was held throughout
			return tx.QueryRow(ctx, f.sql("UPDATE @.state SET id = DEFAULT RETURNING id")).Scan(&f.id)
		})
	})
	if err != nil || f.Replace {
		return err
	}
	err = f.amend(ctx, func() error {
		doc := f.doc
		doc.CloneRefused = doc.Position.Time
		return f.write(ctx, doc, nil, nil)
	})
	return errors.Join(cli.Refusedf("another process follows a copy of this database as %s: check --url, or use --replace if this is the right one", f.Name), err)
}

// hasRival reports whether rounds arrive although this process has the database's lease.
// One round may be a displaced follower's last; a second must come from another database.
func (f *Follower) hasRival(ctx context.Context) (bool, error) {
	for rounds, written := 0, time.Now(); time.Since(written) < rivalSilence; {
		version := f.version
		nonce := f.doc.Nonce
		if err := retry.Sleep(ctx, 5*pollEvery); err != nil {
			return false, err
		}
		if _, err := f.readDocument(ctx); err != nil {
			return false, err
		}
		if f.version != version {
			written = time.Now()
		}
		if f.doc.Nonce != nonce && f.doc.Nonce != "" {
			rounds++
			if rounds == 2 {
				return true, nil
			}
		}
	}
	return false, nil
}

// isMovedCopy reports whether the connected server is at none of the recorded addresses. Only the
// operator knows whether it is a clone, a restore or the new primary. The exception is the followed
// server itself under another name, such as a pooler's, which its start time identifies.
func (s *Source) isMovedCopy() bool {
	if !s.isFollowed() || s.doc.Addresses == nil { // release 0.3 recorded none
		return false
	}
	recorded := slices.ContainsFunc(s.server.connected, func(a string) bool { return slices.Contains(s.doc.Addresses, a) })
	return !recorded && !s.server.start.Equal(s.doc.serverStart())
}

// serverStart falls back on the position, because release 0.4 recorded nothing else.
func (d *Document) serverStart() time.Time { return cmp.Or(d.ServerStart, d.Position.Start) }

// warning reports recent events. After a refused clone, the wrong database may have been kept.
func (d *Document) warning() string {
	switch {
	case d.Position.Time.Sub(d.CloneRefused) < eventShown:
		return "a source connector on a copy of the database was refused at " + d.CloneRefused.UTC().Format(time.RFC3339) + ": check that it reads the right database"
	case d.Position.Time.Sub(d.Repaired) < eventShown:
		return "the periodic comparison found unmarked differences at " + d.Repaired.UTC().Format(time.RFC3339) + ": see the source connector's log"
	}
	return ""
}
