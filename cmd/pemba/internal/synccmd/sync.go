package synccmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/served"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/liveness"
)

func Commands(a *cli.App) *cobra.Command {
	return withStoreFlag(cli.Group("sync", "Synchronize permission sets to another database", `Copies the rows of synced permissions into an application's own database and keeps them up
to date, so that the application can join them with its own tables. "pemba sets" manages the
list of synced permissions.`,
		syncPostgresCommand(a),
		syncOpenSearchCommand(a),
	))
}

// syncFlags are what a synchronisation may be given.
type syncFlags struct {
	follow      []string
	every       time.Duration
	metricsAddr string

	once, rebuild, verify, print bool
	takeOver                     *bool
}

// command makes the command of a keeper, with the flags that all of them have.
func (f *syncFlags) command(a *cli.App, k *keeper, print string) *cobra.Command {
	c := &cobra.Command{
		Args: cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			s := &syncer{app: a, flags: f, keeper: k}
			err := a.WithClient(c.Context(), func(cl *cli.Client) (err error) {
				if s.cl, err = newSetsClient(c, cl.ForFollower()); err != nil {
					return err
				}
				return s.run(c.Context())
			})
			s.warnOfStaleRows(err)
			return err
		},
	}
	flags := c.Flags()
	flags.StringArrayVar(&f.follow, "follow", nil, "permission to sync, such as document#view@user (repeatable; default: the cluster's list)")
	flags.DurationVar(&f.every, "every", 200*time.Millisecond, "time window for batching changes")
	flags.StringVar(&f.metricsAddr, "metrics-addr", "", "address of Prometheus metrics, such as 127.0.0.1:9091 (default: none)")
	flags.BoolVar(&f.once, "once", false, "exit when the rows are up to date")
	flags.BoolVar(&f.rebuild, "rebuild", false, "start with a full reload")
	flags.BoolVar(&f.verify, "verify", false, "compare the rows with the server at their revision, and exit, with 3 if they differ")
	flags.BoolVar(&f.print, print, false, "print a query for each permission, and exit")
	f.takeOver = cli.TakeOverFlag(c)
	c.MarkFlagsMutuallyExclusive("once", "verify", print)
	c.MarkFlagsMutuallyExclusive("take-over", "verify", print)
	return c
}

// keeper is a kind of database that keeps rows.
type keeper struct {
	open  func(ctx context.Context, waiting func()) (setrows.Target, error)
	lost  func(error) bool // it may be there again soon
	query func(root *setrows.Root, subjectType string) (string, error)

	attach func(*syncer) // unless nil, called before all else
}

// syncer keeps the rows of one list of permissions.
type syncer struct {
	app   *cli.App
	cl    setsClient
	flags *syncFlags
	syncPlan

	keeper  *keeper
	claim   served.Claim
	target  setrows.Target
	rebuild string // why the tables have to be filled anew; "": they need not be
	reached bool   // the tables were brought to a revision since the last failure
	started bool   // they were at least once
	metrics *syncMetrics

	listMonitor, watchMonitor liveness.Monitor // their limits outlast a session

	selected bool // checkSelection has accepted the permissions
}

// run goes on after either side was gone for a while.
func (s *syncer) run(ctx context.Context) (err error) {
	s.metrics = newSyncMetrics()
	if s.keeper.attach != nil {
		s.keeper.attach(s)
	}
	if s.flags.print || s.flags.verify {
		return s.session(ctx)
	}
	if *s.flags.takeOver {
		s.flags.once = true // it gives up likewise
		return s.repeat(ctx, s.session)
	}
	if s.flags.rebuild {
		s.rebuild = "--rebuild"
	}
	if s.flags.metricsAddr != "" {
		stop, err := s.app.ServeMetrics(s.metrics.registry, s.flags.metricsAddr)
		if err != nil {
			return err
		}
		defer stop()
	}
	if !s.flags.once {
		// The heartbeat includes the age of a stale source, which must not hold back other revocations.
		ctx = metadata.AppendToOutgoingContext(ctx, headers.ImportVerify, "true")
	}
	err = s.repeat(ctx, s.session)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// oncePatience is how long --once retries without progress. A server refuses the rows of a stale
// source or import like any other temporary failure, but only an operator may be able to end that.
const oncePatience = 30 * time.Second

// repeat runs sessions until one succeeds, or its failure is final.
func (s *syncer) repeat(ctx context.Context, session func(context.Context) error) error {
	loop := retry.Loop{Retryable: s.retries, Notify: func(err error, _ time.Duration) { s.noteReconnection(err) }}
	if s.flags.once {
		loop.MaxWait = oncePatience
	}
	err := loop.Run(ctx, func() error {
		for {
			err := session(ctx)
			if s.reached {
				s.started = true
				s.reached = false
				loop.Reset()
			}
			if !errors.Is(err, setrows.ErrAgain) || ctx.Err() != nil {
				return err
			}
			s.rebuild = cmp.Or(s.rebuild, "the database requires it")
		}
	})
	if err != nil && s.retries(err) {
		return fmt.Errorf("the rows are not up to date, and --once retries for at most %v: %w", oncePatience, err)
	}
	return err
}

// warnOfStaleRows says what it means for the application that sync has lost its key or its store.
func (s *syncer) warnOfStaleRows(err error) {
	const stale = "warning: revocations are not synchronized, and rows written earlier still grant access, up to any staleness limit"
	switch {
	case s.flags.print, s.flags.verify:
	case retry.RefusedKey(err):
		s.app.Note("%s; restart sync with a key that may read them", stale)
	case s.target == nil && s.cl.storeGone(err), cli.Is[cli.NoStoreError](err):
		s.app.Note("%s; if the store was deleted, remove them by running sync with --store ID and --follow", stale)
	}
}

func (s *syncer) retries(err error) bool {
	return retry.Transient(err) || errors.Is(err, errClusterChanged) || s.keeper.lost(err) || (s.started && !s.flags.once && !retry.RefusedKey(err))
}

// session is one connection to each side.
func (s *syncer) session(ctx context.Context) (err error) {
	if err := s.plan(ctx); err != nil {
		return err
	}
	if s.fault != nil && (s.flags.print || (s.flags.verify && s.head.gone != nil)) {
		return s.fault
	}
	if s.flags.print {
		return s.printQueries()
	}
	s.claim.Cluster = served.Of(s.head.Token)
	waited := false
	waiting := func() {
		if !waited && !s.flags.verify {
			s.app.Note("another process writes these tables; waiting to take over")
		}
		waited = true
	}
	if s.target, err = s.keeper.open(ctx, waiting); err != nil {
		return fmt.Errorf("the database: %w", err)
	}
	defer func() { err = errors.Join(err, s.target.Close()) }()
	if err := s.checkSelection(ctx); err != nil {
		return err
	}
	if *s.flags.takeOver {
		return s.takeOver(ctx)
	}
	err = s.acquire(ctx, waiting)
	if waited && (err == nil || errors.Is(err, served.ErrOther)) {
		err = s.replan(ctx, err)
	}
	if err != nil {
		return err
	}
	return s.write(ctx)
}

// write loads the rows if necessary, and follows their changes.
func (s *syncer) write(ctx context.Context) error {
	if t, ok := s.target.(setrows.Skipper); ok {
		t.OnSkip(func(what string) {
			s.metrics.skipped.Inc()
			s.app.Note("skipped: %s", what)
		})
	}
	s.target.Keep(s.followed)
	at, ok, err := s.target.Position(ctx)
	if err != nil {
		return err
	}
	if s.flags.verify {
		return s.verify(ctx, at.Token)
	}
	s.notePermissionsWithoutRows()
	s.metrics.missing.Set(float64(len(s.followed.Missing)))
	if err := s.readLag(ctx); err != nil {
		return err
	}
	if ok && s.rebuild == "" {
		if err := s.checkResumable(ctx, at); err != nil {
			return err
		}
	} else {
		if at, err = s.load(ctx); err != nil {
			return err
		}
		s.metrics.loads.WithLabelValues(cmp.Or(s.rebuild, "there were no tables of what is followed")).Inc()
		s.rebuild = ""
	}
	return cmp.Or(s.watch(ctx, at), s.fault)
}

// sharedTarget is a target for which several processes compete.
type sharedTarget interface {
	listKeeper
	TryAcquire(ctx context.Context, claim *served.Claim) (bool, error)
	Abandoned(ctx context.Context, follow string) ([]string, error)
}

const (
	// verifyPatience is how long --verify waits for a writer, which may just have died.
	verifyPatience = 6 * time.Second
	acquireEvery   = 500 * time.Millisecond
)

var errWritten = errors.New("another process writes these tables, so they cannot be compared at one revision; stop it, verify, and start it again")

// acquire waits until no other process writes the tables.
func (s *syncer) acquire(ctx context.Context, waiting func()) error {
	t, shared := s.target.(sharedTarget)
	if !shared {
		return nil
	}
	for began := time.Now(); ; {
		acquired, err := t.TryAcquire(ctx, &s.claim)
		if errors.Is(err, served.ErrOther) {
			return err
		} else if err != nil {
			return fmt.Errorf("the database: %w", err)
		}
		stored, err := t.StoredFollow(ctx)
		if err != nil {
			return err
		}
		if owner, differs := setrows.OtherOwner(stored, s.followed.Follow); differs && (s.rebuild != "--rebuild" || s.fault != nil) {
			return cmp.Or(s.fault, cli.Refusedf("the tables hold the permissions of %s: check --store, use another --schema, or pass --rebuild to replace them", owner))
		}
		switch abandoned, err := t.Abandoned(ctx, s.followed.Follow); {
		case err != nil:
			return err
		case len(abandoned) > 0 && s.rebuild != "--rebuild" && !s.flags.verify:
			return cli.Refusedf("the tables hold %s, which this process does not follow: add it with --follow, use another --schema, or pass --rebuild to delete its rows", strings.Join(abandoned, ", "))
		case acquired:
			return nil
		case s.flags.verify && time.Since(began) > verifyPatience:
			return errWritten
		}
		if err := s.readLag(ctx); err != nil {
			return err
		}
		waiting()
		if err := retry.Sleep(ctx, acquireEvery); err != nil {
			return err
		}
	}
}

// readLag sets the lag metric from the stored heartbeat.
func (s *syncer) readLag(ctx context.Context) error {
	age, ok, err := s.target.Age(ctx)
	if ok && err == nil {
		s.metrics.fresh.Store(new(time.Now().Add(-age)))
	}
	return err
}

func (s *syncer) printQueries() error {
	for i := range s.followed.Roots {
		root := &s.followed.Roots[i]
		for _, t := range root.Subjects {
			query, err := s.keeper.query(root, t)
			if err != nil {
				return err
			}
			s.app.Note("-- %s@%s", root.Set, t)
			if _, err := fmt.Fprintln(s.app.Stdout, query); err != nil {
				return err
			}
		}
	}
	return nil
}
