package archive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/backup/objstore"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Config configures continuous backup. Only Key is optional.
type Config struct {
	To        objstore.Store
	Key       backup.Key
	Interval  time.Duration // between segments
	FullEvery time.Duration
	Retention time.Duration
	Logger    *slog.Logger
	Now       func() time.Time
}

// Periods, in multiples of Config.Interval.
const (
	heartbeatIntervals = 3  // an idle member rewrites its marker
	surveyIntervals    = 6  // a member reads the markers of the others
	auditIntervals     = 30 // the chain from the newest full backup is checked for gaps
)

const (
	leaderPoll = 250 * time.Millisecond
	lagMargin  = 10 * time.Second // beyond the usual lag, before Warning reports it
	closeTime  = 10 * time.Second
)

// unknownLag is the value of backup.Status.Lag that the metric reports as +Inf.
const unknownLag time.Duration = math.MaxInt64

// Shipper runs continuous backup on one member. One goroutine ships segments and another takes
// full backups, so that neither delays the other.
type Shipper struct {
	Config
	replica *replica.Replica
	node    string

	cancel  context.CancelFunc
	stop    chan struct{}
	done    chan struct{}
	audit   chan struct{} // requests an audit
	tail    tail
	audited audited

	mu        sync.Mutex
	active    bool   // this member ships
	chain     *chain // nil until it has found where to continue
	status    backup.Status
	activated time.Time    // when active last changed
	failed    bool         // a task has failed since then
	safe      time.Time    // when the location last had everything; zero if not since then
	reported  time.Time    // when a failure was last logged
	failing   [tasks]error // the result of each task's last run
}

// task is an activity that can fail while the others succeed.
type task int

const (
	shipTask task = iota
	fullTask
	surveyTask
	tasks
)

// chain is an unbroken series of segments. Its fields are changed under Shipper.mu.
type chain struct {
	timeline   string
	end        store.Point
	restorable bool // a full backup leads to it
}

// Start starts continuous backup. Close must be called before the replica is closed.
func Start(r *replica.Replica, c Config) *Shipper {
	s := newShipper(r, c)
	r.ReportBackup(s.Warning)
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	go func() {
		defer close(s.done)
		var full sync.WaitGroup
		full.Go(func() { s.runFull(ctx) })
		s.runChanges(ctx)
		s.finish(ctx)
		cancel()
		full.Wait()
	}()
	return s
}

func newShipper(r *replica.Replica, c Config) *Shipper {
	return &Shipper{
		Config: c, replica: r, node: r.Status().ID, status: backup.Status{Continuous: true, FullEvery: c.FullEvery},
		stop: make(chan struct{}), done: make(chan struct{}), audit: make(chan struct{}, 1),
	}
}

// Close ships the remaining changes, for at most closeTime.
func (s *Shipper) Close() {
	close(s.stop)
	select {
	case <-s.done:
	case <-time.After(closeTime): // a write to a directory cannot be cancelled
		s.Logger.Error("continuous backup did not finish before shutdown; the location may lack the newest writes", "waited", closeTime.String())
	}
	s.cancel()
}

func (s *Shipper) runChanges(ctx context.Context) {
	for {
		began := time.Now()
		pause := min(s.Interval, leaderPoll)
		if s.replica.Leading() {
			s.setActive(true)
		}
		if s.active {
			s.report(ctx, shipTask, s.ship(ctx, false))
			pause = s.Interval
		}
		if time.Since(s.tail.surveyed) >= surveyIntervals*s.Interval {
			s.report(ctx, surveyTask, s.survey(ctx))
		}
		select {
		case <-time.After(pause - time.Since(began)):
		case <-s.stop:
			return
		}
	}
}

// finish also runs on a standby, which may be the last member to stop.
func (s *Shipper) finish(ctx context.Context) {
	s.setActive(true)
	failures := s.Status().Failures
	if err := s.ship(ctx, true); err != nil {
		s.Logger.Error("continuous backup failed at shutdown; the location may lack the newest writes", "error", err)
		return
	}
	s.requestAudit()
	for ctx.Err() == nil && s.Status().Failures == failures {
		if c, now := s.current(); c == nil || now.restorable {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (s *Shipper) runFull(ctx context.Context) {
	for pause := s.Interval; ; {
		select {
		case <-time.After(pause):
		case <-s.audit:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		pause = min(auditIntervals*s.Interval, s.FullEvery)
		err := s.maintain(ctx)
		s.report(ctx, fullTask, err)
		if err != nil {
			pause = max(s.Interval, 4*time.Since(began)) // limits the load of attempts that fail late
		}
	}
}

func (s *Shipper) requestAudit() {
	select {
	case s.audit <- struct{}{}:
	default:
	}
}

func (s *Shipper) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// current returns the chain, if there is one, and a copy of it.
func (s *Shipper) current() (*chain, chain) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.chain == nil {
		return nil, chain{}
	}
	return s.chain, *s.chain
}

func (s *Shipper) setActive(active bool) {
	if s.active == active {
		return
	}
	s.update(func() {
		s.active = active
		s.activated = time.Now()
		s.chain = nil
		s.safe = time.Time{}
		s.failed = false
		s.failing = [tasks]error{}
	})
}

// report records the result of a task, and logs at most one failure a minute.
func (s *Shipper) report(ctx context.Context, t task, err error) {
	if ctx.Err() != nil {
		return
	}
	if errors.Is(err, store.ErrSealed) {
		err = fmt.Errorf("%w: pass --backup-key FILE, with a key from `pemba backup key`", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failing[t] = err
	if err == nil {
		return
	}
	s.failed = true
	s.status.Failures++
	if time.Since(s.reported) >= time.Minute {
		s.reported = time.Now()
		s.Logger.Error("continuous backup failed; retrying", "error", err, "failures", s.status.Failures)
	}
}

// Status returns the state for metrics.
func (s *Shipper) Status() backup.Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.status
	status.Lag = s.lag()
	return status
}

// lag returns how far the location may be behind. The caller holds mu.
//
// A member that has just taken over assumes that its predecessor was current, so that a healthy
// failover raises no alert. If it then fails or stalls, the outage may be of any age.
func (s *Shipper) lag() time.Duration {
	switch waited := time.Since(s.activated); {
	case !s.active:
		return 0
	case !s.safe.IsZero():
		return time.Since(s.safe)
	case s.failed || waited > s.toleratedLag():
		return unknownLag
	default:
		return waited
	}
}

func (s *Shipper) toleratedLag() time.Duration { return (heartbeatIntervals+1)*s.Interval + lagMargin }

// Warning returns why the backup is failing on this member, "" if it is not.
func (s *Shipper) Warning() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, err := range s.failing {
		if err != nil {
			return strings.ToValidUTF8(err.Error(), "?") // it may quote a server, and goes into a protobuf string
		}
	}
	switch lag := s.lag(); {
	case lag == unknownLag:
		return "the location may lack writes of any age: this member has not yet brought it up to date"
	case lag > s.toleratedLag():
		return fmt.Sprintf("the location may lack the writes of the last %v", lag.Round(time.Second))
	}
	return ""
}

func (s *Shipper) source() (store.Shipping, error) { return s.replica.Shipping(s.Key.Public != "") }

func (s *Shipper) header(o object) Header {
	h := s.replica.Timeline()
	return Header{
		Format: format, Name: o.name(), Written: s.Now().UTC(),
		Cluster: fmt.Sprintf("%016x", h.Cluster), Epoch: h.Epoch, Token: s.replica.Token(o.Revision),
		Retention: backup.RetentionOf(s.replica.Retention()),
	}
}
