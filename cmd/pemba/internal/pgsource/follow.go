package pgsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	"github.com/pemba-authz/pemba/internal/pgwriter"
	"github.com/pemba-authz/pemba/internal/sourcestate"
)

const (
	pollEvery      = 20 * time.Millisecond
	heartbeatEvery = time.Second
	vacuumEvery    = 10 * time.Second
	onceAttempts   = 6
)

// Follower applies a source's changes to Pemba.
type Follower struct {
	*Source
	Metrics      *Metrics
	Once         bool
	AllowDeletes bool
	VerifyEvery  time.Duration // 0 for never

	started  bool          // it has found its source, so its settings are right
	failures int           // since the last complete round
	wasted   time.Duration // by the round that just failed
	deleted  int64         // marks, since the last vacuum
	ignored  bool          // an old server may have ignored deletes
}

// Run follows until ctx ends. Once started it retries every error, because an exit would
// leave revoked access in place. With Once it returns after one round.
func (f *Follower) Run(ctx context.Context) error {
	for {
		err := f.connected(ctx, func() error { return f.session(ctx) })
		if err == nil || ctx.Err() != nil && !f.Once {
			return nil
		}
		f.failures++
		f.Metrics.failures.Inc()
		transient := pgwriter.Transient(err) || cli.ConnectionLost(err) || errors.Is(err, errNewRules) || errors.Is(err, errStalled)
		if !transient && (f.Once || !f.started) || f.Once && (f.failures == onceAttempts || ctx.Err() != nil) {
			return err
		}
		pause := min(cli.FirstPause<<min(f.failures-1, 10), cli.MaxPause)
		if !transient { // a failing comparison must not keep the database busy
			pause += min(f.wasted, time.Minute).Round(time.Second)
		}
		f.wasted = 0
		f.Reporter.Note("pemba: %s; retrying in %v", cli.Message(err), pause)
		_ = migrate.Pause(ctx, pause) // the next attempt notices a cancellation
	}
}

func (f *Follower) acquire(ctx context.Context) error {
	for pause := pollEvery; ; pause = min(2*pause, 250*time.Millisecond) {
		// Loading first keeps the lease from creating the schema in a wrong database.
		if err := f.load(ctx); err != nil {
			return err
		}
		var acquired bool
		err := f.watched(ctx, "PostgreSQL", func(ctx context.Context) (err error) {
			acquired, err = f.db.TryAcquire(ctx)
			return err
		})
		if acquired || err != nil {
			return err
		}
		if pause == pollEvery {
			f.Reporter.Note("another process follows this source; waiting to take over")
		}
		if err := migrate.Pause(ctx, pause); err != nil {
			return err
		}
	}
}

func (f *Follower) session(ctx context.Context) error {
	for _, step := range []func(context.Context) error{f.acquire, f.claim, f.checkClone} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if !f.started { // an unsuitable key is a wrong setting
		if err := f.readSchema(ctx); err != nil {
			return err
		}
	}
	f.started, f.Replace = true, false
	for first, vacuumAt := true, time.Now().Add(vacuumEvery); ; first = false {
		began := time.Now()
		if err := f.round(ctx, first); err != nil {
			f.wasted = time.Since(began)
			f.report(ctx, err)
			return err
		}
		if f.Once {
			return nil
		}
		if now := time.Now(); now.After(vacuumAt) || f.deleted > maxMarks {
			f.vacuum(ctx)
			vacuumAt, f.deleted = now.Add(max(vacuumEvery, min(200*time.Since(now), time.Minute))), 0
		}
		if err := f.awaitMarks(ctx, began); err != nil {
			return err
		}
	}
}

func (f *Follower) round(ctx context.Context, first bool) error {
	if err := cmp.Or(f.markIgnored(ctx), f.readSchema(ctx)); err != nil {
		return err
	}
	for _, r := range f.rules {
		if err := f.checkGives(r); err != nil {
			return err
		}
	}
	rd, before := &round{}, f.doc
	defer rd.rows.close()
	err := f.snapshot(ctx, rd, func(ctx context.Context, tx pgx.Tx) error {
		for _, step := range []func(context.Context, pgx.Tx, *round) error{f.stamp, f.readMarks, f.readRows, f.recordBadRows} {
			if err := step(ctx, tx, rd); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := f.apply(ctx, rd); err != nil {
		f.ignored = errors.Is(err, errOldServer)
		return errors.Join(err, f.markIgnored(ctx))
	}
	f.failures, f.stalls = 0, 0
	f.Metrics.rounds.Inc()
	f.Metrics.badRows.Set(float64(f.doc.BadRows))
	if f.doc.BadRows > 0 && (first || f.doc.BadRows > before.BadRows) {
		f.Reporter.Note("warning: bad rows omitted: %d, such as %s; see the table %s.bad_rows", f.doc.BadRows, f.doc.BadRow, f.namespace())
	}
	if f.doc.Warning != "" && (first || f.doc.Warning != before.Warning) {
		f.Reporter.Note("warning: %s", f.doc.Warning)
	}
	if first || rd.all || rd.audit || rd.rows.lines >= sourcestate.MaxUpdates {
		f.Reporter.Note("%s is up to date (round %d, rows read: %d)", f.Name, f.doc.Done, rd.rows.lines)
	}
	return nil
}

// markIgnored requests a full comparison after a round went to an old server.
func (f *Follower) markIgnored(ctx context.Context) error {
	if !f.ignored {
		return nil
	}
	err := f.query(ctx, f.sql("INSERT INTO @.marks (entry) VALUES (%d) RETURNING entry", markAll), new(int))
	f.ignored = err != nil
	return err
}

// report stores why a round failed, for status. Failures that setup or a takeover can cause
// are stored only if they repeat, to avoid a conflict with the other process's write.
func (f *Follower) report(ctx context.Context, cause error) {
	doc := f.doc
	doc.Problem = fmt.Sprintf("%.1000s", cause)
	if doc.Problem != f.doc.Problem && !cli.ConnectionLost(cause) && (f.failures > 3 || !pgwriter.Transient(cause)) {
		_ = f.write(ctx, doc, nil, nil) // the cause is logged, and the lag grows in any case
	}
}

// awaitMarks returns when there are new marks or a heartbeat is due.
func (f *Follower) awaitMarks(ctx context.Context, lastRound time.Time) error {
	for polled, found := lastRound, false; !found && time.Since(lastRound) < heartbeatEvery; polled = time.Now() {
		if err := migrate.Pause(ctx, pollEvery-time.Since(polled)); err != nil {
			return err
		}
		if err := f.query(ctx, f.sql("SELECT EXISTS (SELECT FROM @.marks WHERE round IS NULL)"), &found); err != nil {
			return err
		}
	}
	return nil
}

// vacuum keeps polling cheap, which autovacuum runs too rarely to do.
func (f *Follower) vacuum(ctx context.Context) {
	err := f.watched(ctx, "PostgreSQL", func(ctx context.Context) error {
		f.allow(1 + int(f.deleted/(10*maxMarks)))
		return f.db.Maintain(ctx, f.sql("VACUUM (SKIP_LOCKED, INDEX_CLEANUP ON, TRUNCATE false) @.marks, @.state"))
	})
	if err != nil && ctx.Err() == nil {
		f.Reporter.Note("warning: vacuuming the marks: %v", err)
	}
}
