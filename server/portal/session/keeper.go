package session

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

const (
	// noteEvery is how often the times of last use are written.
	noteEvery = time.Minute
	// sweepEvery is how often expired sessions are deleted.
	sweepEvery = time.Hour
	// batch is the largest number of documents in one transaction.
	batch = 500
)

// Config has the dependencies of a Keeper. Replica is required.
type Config struct {
	Replica *replica.Replica
	Logger  *slog.Logger     // nil: slog.Default()
	Now     func() time.Time // nil: time.Now

	// Beside returns an update that is written together with the time of last use of a
	// user's session. If it is nil, there is none.
	Beside func(company, user string, at time.Time) store.DocumentUpdate
}

// Keeper records when sessions were last used, at most once a minute for each. It also
// deletes expired sessions. It is safe for concurrent use.
type Keeper struct {
	config Config

	mu   sync.Mutex
	used map[string]use // uses since the last write, by session id

	end     context.CancelFunc
	running sync.WaitGroup
}

type use struct {
	company, user string
	at            time.Time
}

// Open starts a Keeper. The caller must close it before the replica.
func Open(c Config) *Keeper {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	k := &Keeper{config: c, used: map[string]use{}}
	ctx, end := context.WithCancel(context.Background())
	k.end = end
	k.running.Go(func() { k.run(ctx) })
	return k
}

// Close writes the uses that are not written yet, and stops the Keeper.
func (k *Keeper) Close() {
	k.end()
	k.running.Wait()
}

func (k *Keeper) now() time.Time { return k.config.Now().UTC().Truncate(time.Millisecond) }

// Use records that a session is used now.
func (k *Keeper) Use(s *Session) {
	now := k.now()
	if now.Sub(s.Seen) < noteEvery {
		return
	}
	k.mu.Lock()
	k.used[s.ID] = use{s.Company, s.User, now}
	k.mu.Unlock()
}

// Over reports whether a session has expired, or was not used for longer than idle. If
// idle is 0, the session can be unused for any time. Tokens of machines have no such
// limit.
func (k *Keeper) Over(s *Session, idle time.Duration) bool {
	now := k.now()
	if !now.Before(s.Expires) {
		return true
	}
	return !s.Machine && idle > 0 && now.Sub(k.Seen(s)) > idle
}

// Seen returns when a session was last used, as far as this member knows.
func (k *Keeper) Seen(s *Session) time.Time {
	k.mu.Lock()
	defer k.mu.Unlock()
	if u, ok := k.used[s.ID]; ok && u.at.After(s.Seen) {
		return u.at
	}
	return s.Seen
}

func (k *Keeper) run(ctx context.Context) {
	note, sweep := time.NewTicker(noteEvery), time.NewTicker(sweepEvery)
	defer note.Stop()
	defer sweep.Stop()
	for {
		select {
		case <-note.C:
			k.warn(ctx, "the last-used times of sessions could not be recorded yet", k.Flush(ctx))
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

func (k *Keeper) warn(ctx context.Context, msg string, err error) {
	if err != nil && ctx.Err() == nil {
		k.config.Logger.Warn(msg, "error", err)
	}
}

// Flush writes when sessions were last used. If that fails, the next call tries again.
func (k *Keeper) Flush(ctx context.Context) error {
	k.mu.Lock()
	used := k.used
	k.used = map[string]use{}
	k.mu.Unlock()
	var updates []store.DocumentUpdate
	people := map[[2]string]bool{} // a transaction can write each document only once
	for id, u := range used {
		updates = append(updates, store.DocumentUpdate{Key: seenKey(id), Class: store.ClassSealed, Value: text(seen{u.at})})
		if who := [2]string{u.company, u.user}; k.config.Beside != nil && u.user != "" && !people[who] {
			people[who] = true
			updates = append(updates, k.config.Beside(u.company, u.user, u.at))
		}
	}
	err := k.write(ctx, updates)
	if err == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for id, u := range used {
		if _, newer := k.used[id]; !newer {
			k.used[id] = u
		}
	}
	return err
}

// Sweep deletes expired sessions, and the times of last use of sessions that no longer
// exist.
func (k *Keeper) Sweep(ctx context.Context) error {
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

func (k *Keeper) write(ctx context.Context, updates []store.DocumentUpdate) error {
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
