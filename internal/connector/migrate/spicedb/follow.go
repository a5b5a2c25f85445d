package spicedb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"golang.org/x/sync/errgroup"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/connector/served"
	"github.com/pemba-authz/pemba/internal/lib/retry"
)

const (
	// idleSave is how often the state is saved without changes, so that its revision stays
	// within the source's garbage collection window and its time shows that the import runs.
	idleSave = 10 * time.Second
	// staleAfter is the lag that is reported. SpiceDB's heartbeat comes every 5 s.
	staleAfter = 15 * time.Second
	// announceWithin is how long a quiet watch may take to announce a schema that can be read.
	announceWithin = 3 * time.Second
	// abandonedAfter is the age from which clients may have switched to a copy.
	abandonedAfter = time.Hour
	// mostGoals bounds the revisions that are remembered while the copy is behind.
	mostGoals = 1_000
)

// recopy is a reason why the watch alone cannot lead to a state that the source had.
type recopy string

func (r recopy) Error() string { return string(r) }

// goal is the source's newest revision at some time.
type goal struct {
	position position
	at       time.Time
	applied  int  // changes until then
	passed   bool // the watch has sent its token
}

// follower is the state of Follow.
type follower struct {
	*Import
	interval time.Duration

	next      state // to be saved
	goals     []goal
	postponed chan transaction // one that did not fit into the last write to SpiceDB
	announces bool             // the watch has checkpoints, and so reports schema changes too

	applied, told            int
	saved, changed, reported time.Time
}

// Follow applies the changes of a running source after a complete copy, whole transactions
// of each interval together, until ctx ends.
func (m *Import) Follow(ctx context.Context, interval time.Duration) error {
	m.started = true
	f := &follower{Import: m, interval: interval, told: -1}
	for err := f.resume(); ; {
		if err == nil {
			err = f.follow(ctx)
		}
		reason, ok := errors.AsType[recopy](err)
		if f.state.ended() != nil {
			return err
		} else if !ok {
			return fmt.Errorf("%s is stale, and lacks changes since %s: %w", m.target(), timeText(m.state.current), err)
		}
		if !m.Replace && time.Since(m.state.current) > abandonedAfter {
			return migrate.Conflictf("%s, and copying again would undo what clients have written to %s, including revocations; "+
				"if they still write to the source, pass --replace", reason, m.target())
		}
		m.Reporter.Note("%s; comparing all relationships", reason)
		err = f.copyAgain(ctx)
	}
}

// resume recovers the schema and the placeholders at the position of an earlier run.
func (f *follower) resume() error {
	if f.held != nil { // this run has copied
		return nil
	}
	plain, err := withoutCaveats(f.stored, quarantineCaveat)
	switch same := f.state.schema == digest(f.Source.Schema); {
	case err != nil:
		return err
	case f.state.current.IsZero():
		return recopy("the copy was made by an older version")
	case same && len(differences(plain, f.schema)) > 0:
		return migrate.Conflictf("Pemba's schema is not the one to import; check --schema, or pass --replace to copy again")
	case !same && f.Schema != "":
		return migrate.Conflictf("the source's schema has changed since the copy; omit --schema, or update the file and pass --replace")
	case plain != f.stored:
		return recopy("the copy has quarantined relationships")
	}
	f.schema = plain
	f.held = map[string]*v1.Relationship{}
	return nil
}

// head reads the source's newest revision and schema.
func (f *follower) head(ctx context.Context) (now *Source, err error) {
	err = f.followBackoff().Do(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, staleAfter)
		defer cancel()
		if now, err = Server(ctx, f.Source.Name, f.Source.conn); err != nil {
			f.reportStale()
		}
		return err
	})
	if err != nil || !f.Back {
		return now, err
	}
	was := served.Of(f.Source.revision.GetToken())
	if is := served.Of(now.revision.GetToken()); !is.Continues(was) {
		return nil, migrate.Conflictf("the export began with %v, but is now connected to %v; if that is to replace SpiceDB's data, start the export again", was, is)
	}
	return now, nil
}

// adopt switches to the schema of a later revision. If that is impossible, no further
// revocation can arrive, so it suspends the target.
func (f *follower) adopt(ctx context.Context, now *Source) error {
	if f.Schema != "" && now.Schema != f.Source.Schema {
		f.Schema = ""
		f.Reporter.Note("warning: the source's schema has changed, so --schema no longer applies")
	}
	err := f.useSchema(cmp.Or(f.Schema, now.Schema))
	if err == nil {
		err = f.proveSchema(ctx)
	}
	if err != nil {
		f.Reporter.Note("%s grants no permission until the copy has a usable schema", f.target())
		return errors.Join(err, f.suspend(ctx, f.stored))
	}
	return nil
}

func (f *follower) copyAgain(ctx context.Context) error {
	now, err := f.head(ctx)
	if err == nil {
		err = f.adopt(ctx, now)
	}
	if err != nil {
		return err
	}
	f.Source = now
	f.Quarantine = true
	written, deleted, err := f.Copy(ctx)
	if err != nil {
		return err
	}
	f.applied += written + deleted
	if written+deleted > 0 {
		return nil
	}
	f.reportWaiting(now.readAt)
	return retry.Sleep(ctx, f.interval)
}

func (f *follower) follow(ctx context.Context) error {
	f.next = f.state
	f.goals = nil
	f.changed = time.Now()
	f.postponed = make(chan transaction, 1)
	transactions := make(chan transaction, 256)
	w := &watcher{f.Source, f.backoff(), f.state.position, transactions}
	watching, stop := context.WithCancel(ctx)
	defer stop()
	group, watching := errgroup.WithContext(watching)
	group.Go(func() error { return w.run(watching) })
	for {
		changes, schemaAt := f.gather(watching, transactions)
		if watching.Err() != nil {
			return group.Wait()
		}
		// A failing watch must not cancel a write, whose outcome would be unknown.
		if err := f.step(ctx, changes, schemaAt); err != nil {
			stop()
			_ = group.Wait() // it was canceled
			return err
		}
	}
}

// gather joins the transactions of an interval, up to a batch, and returns the token of the
// last that changed the schema.
func (f *follower) gather(ctx context.Context, transactions <-chan transaction) (changes batch, schemaAt string) {
	ctx, cancel := context.WithTimeout(ctx, f.interval)
	defer cancel()
	for !changes.full() && ctx.Err() == nil {
		from := transactions
		if len(f.postponed) > 0 {
			from = f.postponed
		}
		select {
		case t := <-from:
			if n := len(changes.updates); f.Back && n > 0 && (t.newSchema || n+len(t.updates) > spiceDBUpdates) {
				f.postponed <- t
				return changes, schemaAt
			}
			for _, u := range t.updates {
				plainSubject(u.GetRelationship())
				changes.add(u)
			}
			if t.newSchema {
				schemaAt = t.position.token
			}
			for i, g := range f.goals {
				f.goals[i].passed = g.passed || g.position.token == t.position.token
			}
			f.next.position = t.position
			f.announces = f.announces || t.checkpoint
			f.applied += len(t.updates)
			if f.Back && t.newSchema {
				return changes, schemaAt
			}
		case <-ctx.Done():
		}
	}
	return changes, schemaAt
}

// step writes what was gathered, and reports how current the copy is.
func (f *follower) step(ctx context.Context, changes batch, schemaAt string) error {
	now, err := f.head(ctx)
	if err != nil {
		return err
	}
	idle := len(changes.updates) == 0 && schemaAt == ""
	if !idle {
		if err := f.chooseSchema(ctx, now, schemaAt); err != nil {
			return err
		}
	}
	sameSchema := digest(now.Schema) == f.next.schema
	caughtUp := sameSchema && f.reach(now)
	switch quiet, patience := time.Since(f.changed), max(staleAfter, 10*f.scanTime)+2*f.interval; {
	case !idle:
		err = f.apply(ctx, changes, schemaAt != "")
		f.saved = time.Now()
		f.changed = time.Now()
	case !sameSchema && min(quiet, time.Since(f.next.current)) > announceWithin+2*f.interval:
		return recopy("the watch did not report the source's new schema")
	case min(quiet, time.Since(f.next.current)) > patience:
		return recopy("the watch does not reach the source's newest revision")
	case f.saveDue():
		f.saved = time.Now()
		err = f.commit(ctx, f.stored, nil, f.next)
	}
	if err != nil {
		return err
	}
	if idle && caughtUp {
		f.reportWaiting(f.next.current)
	} else {
		f.reportStale()
	}
	return nil
}

// saveDue reports whether the state must be saved without changes: at the start, periodically,
// and when a stale copy has caught up.
func (f *follower) saveDue() bool {
	every := min(idleSave, cmp.Or(f.state.limit.Max/4, idleSave))
	return time.Since(f.saved) >= every || f.next.current.Sub(f.state.current) >= every
}

// reach notes the source's newest revision as a goal, and reports whether a goal is reached
// after which no change has arrived.
func (f *follower) reach(now *Source) bool {
	f.goals = append(f.goals[:min(len(f.goals), mostGoals)], goal{position: positionOf(now.revision.GetToken()), at: now.readAt, applied: f.applied})
	for i, g := range slices.Backward(f.goals) {
		if g.passed || f.next.position.includes(g.position) {
			f.next.current = g.at
			f.goals = f.goals[i+1:]
			return g.applied == f.applied
		}
	}
	return false
}

func (f *follower) reportWaiting(current time.Time) {
	if f.told == f.applied {
		return
	}
	line := fmt.Sprintf("waiting for changes; %d applied so far; current as of %s", f.applied, timeText(current))
	f.told = f.applied
	if len(f.held) > 0 {
		line += fmt.Sprintf("; %d quarantined", len(f.held))
	}
	f.Reporter.Note("%s", line)
}

func (f *follower) reportStale() {
	if at := f.next.current; !at.IsZero() && time.Since(at) > staleAfter+2*f.interval && time.Since(f.reported) > staleAfter {
		f.told = -1
		f.reported = time.Now()
		f.Reporter.Note("%s is stale: it may lack changes since %s", f.target(), timeText(at))
	}
}
