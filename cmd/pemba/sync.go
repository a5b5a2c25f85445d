package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/cmd/pemba/pgsync"
	"github.com/pemba-authz/pemba/cmd/pemba/setrows"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func syncCommands(a *app) *cobra.Command {
	return group("sync", "Keep permission sets in another database", `Copies the rows of followed permissions into an application's own database and keeps them up
to date, so that the application can join them with its own tables. "pemba sets" manages the
list of followed permissions.`,
		syncPostgresCommand(a),
		syncOpenSearchCommand(a),
	)
}

// syncFlags are what a synchronisation may be given.
type syncFlags struct {
	follow      []string
	every       time.Duration
	metricsAddr string

	once, rebuild, verify, print bool
}

func syncPostgresCommand(a *app) *cobra.Command {
	f := syncFlags{}
	url, schema := "", "pemba"
	c := f.command(a, &keeper{
		open: func(ctx context.Context, waiting func()) (setrows.Target, error) {
			return pgsync.Open(ctx, url, schema, waiting)
		},
		lost: pgsync.Lost,
		query: func(root *setrows.Root, subjectType string) (string, error) {
			return pgsync.Query(schema, root, subjectType), nil
		},
	}, "print-sql")
	c.Use, c.Short = "postgres", "Keep permission sets in PostgreSQL"
	c.Long = `Creates tables of permission sets in a PostgreSQL database, fills them, and then applies
every change, until Ctrl-C. After a crash it continues where it was. When everything has to
be read again, it fills new tables, and the old ones stay in use until the new ones are
ready. If several processes run for the same tables, one writes and the others wait to take
over.

Without --url it uses the environment variables of PostgreSQL's own tools: PGHOST, PGUSER,
PGSERVICE and the others.`
	c.Example = "  pemba sync postgres --url postgres://app@db/app --follow document#view@user\n  pemba sync postgres --follow document#view@user --print-sql"
	c.Flags().StringVar(&url, "url", "", "address of the database, as postgres://USER:PASSWORD@HOST/DATABASE")
	c.Flags().StringVar(&schema, "schema", schema, "schema of the tables")
	return c
}

// command makes the command of a keeper, with the flags that all of them have.
func (f *syncFlags) command(a *app, k *keeper, print string) *cobra.Command {
	c := &cobra.Command{
		Args: exactly(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			return a.withClient(c.Context(), func(cl *client) error { return (&syncer{app: a, cl: cl, flags: f, keeper: k}).run(c.Context()) })
		},
	}
	flags := c.Flags()
	flags.StringArrayVar(&f.follow, "follow", nil, "permission to follow, such as document#view@user (repeatable; default: those that the cluster follows)")
	flags.DurationVar(&f.every, "every", 200*time.Millisecond, "changes that come within this time are written together")
	flags.StringVar(&f.metricsAddr, "metrics-addr", "", "address of Prometheus metrics, such as 127.0.0.1:9091 (default: none)")
	flags.BoolVar(&f.once, "once", false, "exit when the rows are up to date")
	flags.BoolVar(&f.rebuild, "rebuild", false, "start by reading all rows again")
	flags.BoolVar(&f.verify, "verify", false, "compare the rows with the server at their revision, and exit, with 3 if they differ")
	flags.BoolVar(&f.print, print, false, "print a query for each permission, and exit")
	c.MarkFlagsMutuallyExclusive("once", "verify", print)
	return c
}

// keeper is a kind of database that keeps rows.
type keeper struct {
	open  func(ctx context.Context, waiting func()) (setrows.Target, error)
	lost  func(error) bool // it may be there again soon
	query func(root *setrows.Root, subjectType string) (string, error)
}

// syncer keeps the rows of one list of permissions.
type syncer struct {
	app    *app
	cl     *client
	flags  *syncFlags
	follow []*pembav1.FollowedPermission

	keeper   *keeper
	followed setrows.Followed
	target   setrows.Target
	rebuild  string // why the tables have to be filled anew; "": they need not be
	reached  bool   // the tables were brought to a revision since the last failure
	metrics  *syncMetrics
}

// run goes on after either side was gone for a while.
func (s *syncer) run(ctx context.Context) (err error) {
	s.metrics = newSyncMetrics()
	if s.flags.print || s.flags.verify {
		return s.session(ctx)
	}
	if s.flags.rebuild {
		s.rebuild = "--rebuild"
	}
	if s.flags.metricsAddr != "" {
		stop, err := s.app.serveMetrics(s.metrics.registry, s.flags.metricsAddr)
		if err != nil {
			return err
		}
		defer stop()
	}
	for pause := firstPause; ; pause = min(2*pause, mostPause) {
		err := s.session(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, setrows.ErrAgain):
			pause = firstPause
			continue
		case err == nil, !lost(err) && !s.keeper.lost(err):
			return err
		case s.reached:
			pause, s.reached = firstPause, false
		}
		s.app.note("pemba: %s; connecting again", message(err))
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// session is one connection to each side.
func (s *syncer) session(ctx context.Context) (err error) {
	if err := s.plan(ctx); err != nil {
		return err
	}
	if s.flags.print {
		return s.printQueries()
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	waited, err := s.open(ctx, cancel)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.target.Close()) }()
	if waited { // the schema may be another one by now
		if err := s.plan(ctx); err != nil {
			return err
		}
	}
	s.target.Keep(s.followed)
	at, ok, err := s.target.Position(ctx)
	switch {
	case err != nil:
		return err
	case s.flags.verify && !ok:
		return fmt.Errorf("there are no rows of %s", s.followed.Follow)
	case s.flags.verify:
		return s.verify(ctx, at)
	case !ok || s.rebuild != "":
		if at, err = s.load(ctx); err != nil {
			return err
		}
		s.metrics.loads.WithLabelValues(cmp.Or(s.rebuild, "there were no tables of what is followed")).Inc()
		s.rebuild = ""
	}
	return s.watch(ctx, at)
}

// verifyPatience is how long --verify waits for a writer, which may just be ending.
const verifyPatience = 5 * time.Second

var errWritten = errors.New("another process writes these tables, so they cannot be compared at one revision; stop it, verify, and start it again")

// open waits until no other process writes the tables. giveUp ends ctx.
func (s *syncer) open(ctx context.Context, giveUp context.CancelCauseFunc) (waited bool, err error) {
	var patience *time.Timer
	s.target, err = s.keeper.open(ctx, func() {
		if !s.flags.verify {
			s.app.note("another process writes these tables; waiting to take over")
		} else if !waited {
			patience = time.AfterFunc(verifyPatience, func() { giveUp(errWritten) })
		}
		waited = true
	})
	if patience != nil && !patience.Stop() && err != nil {
		return waited, errWritten
	}
	if err != nil {
		return waited, fmt.Errorf("the database: %w", err)
	}
	return waited, nil
}

// plan finds out what is followed, and which tables that takes.
func (s *syncer) plan(ctx context.Context) (err error) {
	if s.follow, err = toFollowed(s.flags.follow); err != nil {
		return err
	}
	if len(s.follow) == 0 {
		r, err := s.cl.sets.ReadFollowed(ctx, &pembav1.ReadFollowedRequest{Consistency: consistencyAt("")})
		if err != nil {
			return err
		}
		for _, f := range r.GetFollowed() {
			s.follow = append(s.follow, f.GetPermission())
		}
	}
	if len(s.follow) == 0 {
		return usagef("nothing is followed: give --follow document#view@user, or `pemba sets follow` it for the cluster")
	}
	compiled, err := s.cl.schema(ctx)
	if err != nil {
		return err
	}
	s.followed = setrows.Followed{Linked: map[string]bool{}}
	var roots []*schema.Relation
	var subjects []*schema.Type
	names := make([]string, 0, len(s.follow))
	for _, f := range s.follow {
		f.Wildcards = true // the queries know them
		r, err := engine.Resolve(compiled, f.GetResourceType(), f.GetPermission())
		if err != nil {
			return err
		}
		t := compiled.Type(f.GetSubjectType())
		if t == nil {
			return &engine.UnknownTypeError{Type: f.GetSubjectType()}
		}
		names, roots, subjects = append(names, followedName(f)), append(roots, r), append(subjects, t)
		i := slices.IndexFunc(s.followed.Roots, func(root setrows.Root) bool { return root.Set == r.String() })
		if i < 0 {
			i = len(s.followed.Roots)
			s.followed.Roots = append(s.followed.Roots, setrows.Root{Set: r.String()})
		}
		root := &s.followed.Roots[i]
		root.Subjects, root.Wild = append(root.Subjects, t.Name), root.Wild || engine.WildcardSource(r, t) != nil
	}
	slices.Sort(names)
	s.followed.Follow = strings.Join(names, " ")
	plan := engine.NewSetPlan(compiled, roots, subjects)
	for _, r := range compiled.Relations() {
		s.followed.Linked[r.String()] = plan.Linked(r)
	}
	return nil
}

func (s *syncer) printQueries() error {
	for i := range s.followed.Roots {
		root := &s.followed.Roots[i]
		for _, t := range root.Subjects {
			query, err := s.keeper.query(root, t)
			if err != nil {
				return err
			}
			s.app.note("-- %s@%s", root.Set, t)
			if _, err := fmt.Fprintln(s.app.stdout, query); err != nil {
				return err
			}
		}
	}
	return nil
}
