package session

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

const (
	// noteEvery is how often the times of last use are written.
	noteEvery = time.Minute
	// urgentAfter is the age of the stored time from which a use is written at once. Other
	// members judge by that time, so urgentAfter plus noteEvery must be less than the shortest
	// idle timeout, five minutes.
	urgentAfter = 3 * time.Minute
	// urgentPause separates such writes, so that many sessions share one.
	urgentPause = 250 * time.Millisecond
	// urgentRetry is the pause after such a write has failed, as during an election.
	urgentRetry = 2 * time.Second
	// sweepEvery is how often expired sessions are deleted.
	sweepEvery = time.Hour
	// batch is the largest number of documents in one transaction.
	batch = 500
)

// Config has the dependencies of a Manager. Replica is required.
type Config struct {
	Replica *replica.Replica
	Logger  *slog.Logger     // nil: slog.Default()
	Now     func() time.Time // nil: time.Now

	// Beside returns an update that is written together with the time of last use of a
	// user's session. If it is nil, there is none.
	Beside func(company, user string, at time.Time) store.DocumentUpdate
}

// Manager records when sessions were last used, about once a minute for each. It also
// deletes expired sessions. It is safe for concurrent use.
type Manager struct {
	config Config

	mu   sync.Mutex
	used map[string]use // recent uses, by session id

	urgent chan struct{} // signals a use that cannot wait for noteEvery

	end     context.CancelFunc
	running sync.WaitGroup
}

type use struct {
	company, user string
	at            time.Time
	urgent        bool
}

// Open starts a Manager. The caller must close it before the replica.
func Open(c Config) *Manager {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	k := &Manager{config: c, used: map[string]use{}, urgent: make(chan struct{}, 1)}
	ctx, end := context.WithCancel(context.Background())
	k.end = end
	k.running.Go(func() { k.run(ctx) })
	return k
}

// Close writes the uses that are not written yet, and stops the Manager.
func (k *Manager) Close() {
	k.end()
	k.running.Wait()
}

func (k *Manager) now() time.Time { return k.config.Now().UTC().Truncate(time.Millisecond) }

// Use records that a session is used now.
func (k *Manager) Use(s *Session) {
	now := k.now()
	urgent := !s.Machine && now.Sub(s.Seen) >= urgentAfter
	k.mu.Lock()
	k.used[s.ID] = use{company: s.Company, user: s.User, at: now, urgent: urgent}
	k.mu.Unlock()
	if urgent {
		k.wake()
	}
}

func (k *Manager) wake() {
	select {
	case k.urgent <- struct{}{}:
	default:
	}
}

// Over reports whether a session has expired, or was not used for longer than idle. If
// idle is 0, the session can be unused for any time. Tokens of machines have no such
// limit.
func (k *Manager) Over(s *Session, idle time.Duration) bool {
	now := k.now()
	if !now.Before(s.Expires) {
		return true
	}
	return !s.Machine && idle > 0 && now.Sub(k.Seen(s)) > idle
}

// Seen returns when a session was last used, as far as this member knows.
func (k *Manager) Seen(s *Session) time.Time {
	k.mu.Lock()
	defer k.mu.Unlock()
	if u, ok := k.used[s.ID]; ok && u.at.After(s.Seen) {
		return u.at
	}
	return s.Seen
}

func (k *Manager) run(ctx context.Context) {
	note := time.NewTicker(noteEvery)
	sweep := time.NewTicker(sweepEvery)
	defer note.Stop()
	defer sweep.Stop()
	urgent := k.urgent // nil during a pause
	var resume <-chan time.Time
	for {
		select {
		case <-note.C:
			k.warn(ctx, "the last-used times of sessions could not be recorded yet", k.Flush(ctx))
		case <-urgent:
			pause := urgentPause
			if err := k.flush(ctx, true); err != nil {
				pause = urgentRetry // the periodic write logs a lasting failure
				k.wake()
			}
			urgent = nil
			resume = time.After(pause)
		case <-resume:
			urgent = k.urgent
		case <-sweep.C:
			k.warn(ctx, "expired sessions could not be deleted yet", k.Sweep(ctx))
		case <-ctx.Done():
			last, end := context.WithTimeout(context.Background(), time.Second)
			defer end()
			k.warn(last, "the last-used times of sessions could not be recorded yet", k.Flush(last))
			return
		}
	}
}

func (k *Manager) warn(ctx context.Context, msg string, err error) {
	if err != nil && ctx.Err() == nil {
		k.config.Logger.Warn(msg, "error", err)
	}
}

// Flush writes when sessions were last used. If that fails, the next call tries again.
func (k *Manager) Flush(ctx context.Context) error { return k.flush(ctx, false) }

func (k *Manager) flush(ctx context.Context, urgentOnly bool) error {
	k.mu.Lock()
	used := maps.Clone(k.used) // Seen needs the uses while they are being written
	k.mu.Unlock()
	if urgentOnly {
		maps.DeleteFunc(used, func(_ string, u use) bool { return !u.urgent })
	}
	if len(used) == 0 {
		return nil
	}
	updates, err := k.planUses(ctx, used)
	if err != nil {
		return err
	}
	return k.write(ctx, updates)
}

// planUses returns the updates for the uses that are newer than the stored times. It forgets
// the others: they have been written, another member has written a later one, or the session
// has ended.
func (k *Manager) planUses(ctx context.Context, used map[string]use) ([]store.DocumentUpdate, error) {
	snap, err := k.config.Replica.Snapshot(ctx, replica.Consistency{Mode: replica.FullyConsistent})
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	var updates []store.DocumentUpdate
	people := map[[2]string]bool{} // a transaction can write each document only once
	for id, u := range used {
		stored, err := Get(snap, id)
		if err != nil {
			return nil, err
		}
		if stored == nil || !u.at.After(stored.Seen) {
			k.forget(id, u)
			continue
		}
		updates = append(updates, store.DocumentUpdate{Key: seenKey(id), Class: store.ClassSealed, Value: text(seen{u.at})})
		if who := [2]string{u.company, u.user}; k.config.Beside != nil && u.user != "" && !people[who] {
			people[who] = true
			updates = append(updates, k.config.Beside(u.company, u.user, u.at))
		}
	}
	return updates, nil
}

// forget removes a use, unless the session has been used again.
func (k *Manager) forget(id string, u use) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.used[id].at.Equal(u.at) {
		delete(k.used, id)
	}
}

// Sweep deletes expired sessions, and the times of last use of sessions that no longer
// exist.
func (k *Manager) Sweep(ctx context.Context) error {
	if k.config.Replica.ClockFault() != nil {
		return nil
	}
	snap, err := k.config.Replica.Snapshot(ctx, replica.Consistency{Mode: replica.MinimizeLatency})
	if err != nil {
		return err
	}
	defer snap.Close()
	var updates []store.DocumentUpdate
	now := k.config.Replica.ConfirmedTime(k.now())
	for doc, err := range snap.Documents(ctx, prefix, "") {
		if err != nil {
			return err
		}
		s := &Session{ID: doc.Key[len(prefix):]}
		if err := read(doc, &s.Record); err != nil {
			return err
		}
		if !now.Before(s.Expires) {
			updates = append(updates, s.End()...)
		}
	}
	for doc, err := range snap.Documents(ctx, seenPrefix, "") {
		if err != nil {
			return err
		}
		if _, ok, err := snap.Document(key(doc.Key[len(seenPrefix):])); err != nil {
			return err
		} else if !ok {
			updates = append(updates, store.DocumentUpdate{Key: doc.Key})
		}
	}
	return k.write(ctx, updates)
}

func (k *Manager) write(ctx context.Context, updates []store.DocumentUpdate) error {
	var faults []error
	for len(updates) > 0 {
		n := min(len(updates), batch)
		if _, err := k.config.Replica.Propose(ctx, replica.Proposal{Tx: store.Transaction{Actor: "portal", Documents: updates[:n]}}); err != nil {
			faults = append(faults, err)
		}
		updates = updates[n:]
	}
	return errors.Join(faults...)
}
