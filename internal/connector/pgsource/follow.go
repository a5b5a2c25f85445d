package pgsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/pgwriter"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
)

const (
	pollEvery      = 20 * time.Millisecond
	heartbeatEvery = time.Second
	vacuumEvery    = 10 * time.Second
	unsafePause    = 5 * time.Second // between full comparisons that fail at a bad row
	onceAttempts   = 6
)

// Follower applies a source's changes to Pemba.
type Follower struct {
	*Source
	Metrics      *Metrics
	Once         bool
	AllowDeletes bool
	VerifyEvery  time.Duration  // 0 for never
	MaxStaleness *time.Duration // nil keeps the recorded limit

	loop     retry.Loop
	started  bool                 // it has found its source, so its settings are right
	preset   bool                 // see presetLimit
	accepted bool                 // the last session found the database to be the source's
	wasted   time.Duration        // by the round that just failed
	swept    sourcestate.Snapshot // the marks that it sees are deleted
	deleted  int64                // marks, since the last vacuum

	audit     audit
	revoker   *revoker // of the current round
	cursors   map[sourcestate.Kind]*cursor
	cursorsAt int64 // the complete round that they continue
	basis     basis // of the next revoker beside a round
}

// transient reports whether an attempt may succeed although nobody intervenes.
func transient(err error) bool {
	return pgwriter.Transient(err) || retry.Transient(err) ||
		slices.ContainsFunc([]error{errNewRules, errStalled, errAltered, errMigrating, errOvertaken}, func(e error) bool { return errors.Is(err, e) })
}

// Run follows until ctx ends. Once started it retries every error, because an exit would
// leave revoked access in place. With Once it returns after one round.
func (f *Follower) Run(ctx context.Context) error {
	var last error
	var logged string
	f.loop = retry.Loop{Retryable: func(err error) bool {
		return transient(err) || ((f.started || errors.Is(err, errDropped)) && !f.Once)
	}}
	if f.Once {
		f.loop.MaxAttempts = onceAttempts
	}
	f.loop.Wait = func(ctx context.Context, pause time.Duration) error {
		if f.accepted && !retry.Transient(last) {
			pause = min(pause, heartbeatEvery) // tokens wait for the end of a migration
		}
		if !transient(last) { // a failing comparison must not keep the database busy
			pause += min(f.wasted, time.Minute).Round(time.Second)
		}
		if text := cli.Message(last); text != logged || f.loop.Failures()%30 == 1 {
			f.Reporter.Note("pemba: %s; retrying in %v", text, pause)
			logged = text
		}
		deadline := time.Now().Add(pause)
		f.revokeUntil(ctx, deadline, last)
		return retry.Sleep(ctx, time.Until(deadline))
	}
	err := f.loop.Run(ctx, func() error {
		f.accepted = false
		f.wasted = 0
		f.swept = sourcestate.Snapshot{}
		last = f.connected(ctx, func() error { return f.session(ctx) })
		if !f.started && pgwriter.Transient(last) {
			last = cmp.Or(f.presetLimit(ctx), last)
		}
		if last != nil && ctx.Err() == nil {
			f.Metrics.failures.Inc()
		}
		return last
	})
	if err == nil || (ctx.Err() != nil && !f.Once) {
		return nil
	}
	f.revokeUntil(ctx, time.Now(), err)
	return err
}

// revokeUntil applies the revocations of the rules that a failure does not concern.
func (f *Follower) revokeUntil(ctx context.Context, deadline time.Time, cause error) {
	if f.accepted && f.schema != nil && !retry.Transient(cause) && !errors.Is(cause, pgwriter.ErrDisplaced) {
		f.newRevoker().run(ctx, deadline)
	}
}

func (f *Follower) acquire(ctx context.Context) error {
	for pause := pollEvery; ; pause = min(2*pause, 250*time.Millisecond) {
		// Loading first keeps the lease from creating the schema in a wrong database.
		if err := f.load(ctx); err != nil {
			return err
		}
		acquired, err := f.tryAcquire(ctx)
		if acquired || err != nil {
			return err
		}
		if pause == pollEvery {
			f.Reporter.Note("another process follows this source; waiting to take over")
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

func (f *Follower) tryAcquire(ctx context.Context) (acquired bool, err error) {
	if err := f.identify(ctx); err != nil {
		return false, err
	}
	who, err := f.claimant(ctx)
	if err != nil {
		return false, err
	}
	err = f.watched(ctx, "PostgreSQL", func(ctx context.Context) (err error) {
		acquired, err = f.db.TryAcquire(ctx, who)
		return err
	})
	return acquired, err
}

func (f *Follower) session(ctx context.Context) (err error) {
	defer f.audit.stop()
	for _, step := range []func(context.Context) error{f.acquire, f.load, f.identify, f.checkClone, f.checkDropped, f.claim, f.adopt, f.readSchema, f.addDecisionColumn} {
		err = step(ctx)
		if (errors.Is(err, errUnclaimed) || errors.Is(err, errDropped)) && f.isFollowed() {
			f.accepted = true
			f.Rules = slices.DeleteFunc(f.Rules, func(r *rule) bool { return !slices.Contains(f.doc.Owns, r.Gives) })
			f.report(ctx, err)
		}
		if err != nil {
			return err
		}
	}
	starting := !f.started
	f.started = true
	f.accepted = true
	f.Replace = false
	err = f.setLimit(ctx, f.MaxStaleness)
	if err == nil && starting {
		f.warnOfLimit()
	}
	if err == nil {
		err = f.bind(ctx)
	}
	if err == nil {
		err = f.rounds(ctx)
	}
	if err != nil {
		f.report(ctx, err)
	}
	return err
}

func (f *Follower) rounds(ctx context.Context) error {
	for first, vacuumAt := true, time.Now().Add(vacuumEvery); ; first = false {
		began := time.Now()
		rd := &round{}
		err := f.round(ctx, rd, first)
		if err == errAltered { // the connection is still usable
			f.audit.stop()
			if err = f.bind(ctx); err == nil {
				err = f.round(ctx, rd, first)
			}
		}
		if err != nil {
			f.wasted = time.Since(began)
			if slices.ContainsFunc(rd.rules, func(r *rule) bool { return (rd.unsafe != nil || rd.spoiled != nil) && rd.scope(r).whole() }) {
				f.wasted = max(f.wasted, unsafePause)
			}
			return err
		}
		if err := f.setDefaultLimit(ctx); err != nil {
			return err
		}
		if (first || !f.Once) && f.audit.startIfDue(ctx, f, rd) && f.Once {
			<-f.audit.done
			continue
		} else if f.Once {
			return f.audit.err
		}
		if now := time.Now(); now.After(vacuumAt) || f.deleted > maxMarks {
			f.vacuum(ctx)
			vacuumAt = now.Add(max(vacuumEvery, min(200*time.Since(now), time.Minute)))
			f.deleted = 0
		}
		if err := f.awaitMarks(ctx, began); err != nil {
			return err
		}
	}
}

// read fills a round in its snapshot.
func (f *Follower) read(ctx, roundCtx context.Context, tx pgx.Tx, rd *round) error {
	if rd.unbound != nil {
		return rd.unbound
	} else if err := f.stamp(ctx, tx, rd); err != nil {
		return err
	} else if err := f.readMarks(ctx, tx, rd, f.doc.Position.Snapshot); err != nil {
		return err
	}
	for _, r := range rd.rules {
		if rd.altered[r.Gives] && f.loop.Failures() == 0 {
			f.Reporter.Note("comparing all relationships %s", r.Gives)
		}
	}
	f.revokeBeside(roundCtx, rd)
	if err := f.readRows(ctx, tx, rd); err != nil {
		return err
	}
	return f.recordBadRows(ctx, tx, rd)
}

func (f *Follower) round(ctx context.Context, rd *round, first bool) error {
	if err := f.readSchema(ctx); err != nil {
		return err
	}
	for _, r := range f.Rules {
		if err := f.checkGives(r); err != nil {
			return err
		}
	}
	before := f.doc
	rd.rules = f.Rules
	f.revoker = nil
	defer rd.rows.close()
	defer f.stopRevoker()
	if err := f.snapshot(ctx, rd, func(watched context.Context, tx pgx.Tx) error { return f.read(watched, ctx, tx, rd) }); err != nil {
		return err
	}
	if err := f.apply(ctx, rd); err != nil {
		return err
	}
	f.stalls = 0
	f.basis = schemaOrGraph
	f.loop.Reset()
	f.Metrics.rounds.Inc()
	f.Metrics.badRows.Set(float64(f.doc.BadRows))
	if f.doc.BadRows > 0 && (first || f.doc.BadRows > before.BadRows || f.doc.Kept > before.Kept) {
		f.Reporter.Note("warning: bad rows: %d, such as %s; see the table %s.bad_rows", f.doc.BadRows, f.doc.BadRow, f.namespace())
	}
	if f.doc.Warning != "" && (first || f.doc.Warning != before.Warning) {
		f.Reporter.Note("warning: %s", f.doc.Warning)
	}
	if first || rd.all || slices.Contains(slices.Collect(maps.Values(rd.altered)), true) || rd.rows.lines >= sourcestate.MaxUpdates {
		f.Reporter.Note("%s is up to date (round %d, rows read: %d)", f.Name, f.doc.Done, rd.rows.lines)
	}
	return nil
}

// report stores why a round failed, for status. Failures that setup or a takeover can cause
// are stored only if they repeat, to avoid a conflict with the other process's write.
func (f *Follower) report(ctx context.Context, cause error) {
	doc := f.doc
	doc.Problem = fmt.Sprintf("%.1000s", cause)
	doc.ServerStart = f.server.start // the setup that ends the failure may connect at another address
	changed := doc.Problem != f.doc.Problem || !doc.ServerStart.Equal(f.doc.ServerStart)
	if changed && !retry.Transient(cause) && (f.loop.Failures() > 3 || !transient(cause)) {
		_ = f.write(ctx, doc, nil, nil) // the cause is logged, and the lag grows in any case
	}
}

// awaitMarks returns when there are new marks, a comparison has ended, or a heartbeat is due.
func (f *Follower) awaitMarks(ctx context.Context, lastRound time.Time) error {
	for polled, found := lastRound, false; !found && !f.audit.hasResult() && time.Since(lastRound) < heartbeatEvery; polled = time.Now() {
		if err := retry.Sleep(ctx, pollEvery-time.Since(polled)); err != nil {
			return err
		}
		if err := f.query(ctx, f.sql("SELECT EXISTS (SELECT FROM @.marks WHERE %s)", after(f.doc.Position.Snapshot)), &found); err != nil {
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
