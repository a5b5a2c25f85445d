package relationshipcmd

import (
	"context"
	"errors"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/spf13/cobra"

	"github.com/pemba-authz/pemba/internal/backup"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/attribution"
	"github.com/pemba-authz/pemba/internal/protocol/liveness"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// watchFlags are what a watch may be given.
type watchFlags struct {
	types, filters []string
	from           string
	store          storeFlag
	file           string
	once           bool
}

func WatchCommand(a *cli.App) *cobra.Command {
	var f watchFlags
	c := &cobra.Command{
		Use:   "watch",
		Short: "Print changes as they happen",
		Long: `Prints every change to relationships, and every schema write, from now on or after
the revision of --from. If the connection is lost, it reconnects and continues without a gap or
a duplicate, until Ctrl-C. With -o jsonl it prints one JSON object per line.

With --append, it keeps a record in a file instead: every change of the main schema and of all
stores, with its time, author and reason, as one JSON object per line. A new file begins with the
oldest retained change, or after --from. An existing one is continued from its last line, so that
each change is there exactly once, also after a crash. If the server no longer has the changes
after that line, the command writes nothing and exits with 4.`,
		Example: "  pemba watch --type document\n  pemba watch --filter 'document#viewer' --from REVISION -o jsonl\n  pemba watch --append changes.jsonl",
		Args:    cli.ExactArgs(0, ""),
		RunE: func(c *cobra.Command, _ []string) error {
			if a.Format != "auto" && a.Format != "jsonl" {
				return cli.Usagef("watch -o %s: a stream can only be printed as text or jsonl", a.Format)
			}
			if c.Flags().Changed("append") {
				return appendChanges(c.Context(), a, &f)
			}
			if f.once {
				return cli.Usagef("--once needs --append FILE; to list past changes, use pemba relationship changes")
			}
			request, err := f.request()
			if err != nil {
				return err
			}
			return a.WithClient(c.Context(), func(cl *cli.Client) error {
				cl = cl.ForFollower()
				from, err := cl.Token(c.Context(), "--from", f.from)
				if err != nil {
					return err
				}
				if from != "" {
					request.OptionalStartCursor = &v1.ZedToken{Token: from}
				}
				id, err := f.store.id(c.Context(), cl)
				if err != nil {
					return err
				}
				if err := checkWatchable(c.Context(), cl, id, request); err != nil {
					return err
				}
				return watch(c.Context(), a, cl, id, request)
			})
		},
	}
	c.Flags().StringArrayVar(&f.types, "type", nil, "only relationships of resources of this type (repeatable)")
	c.Flags().StringArrayVar(&f.filters, "filter", nil, "only relationships that match, such as document:plan#owner@user; parts can be omitted (repeatable)")
	c.Flags().StringVar(&f.from, "from", "", "start after this revision instead of now: "+cli.RevisionForms)
	f.store.declare(c)
	c.Flags().StringVar(&f.file, "append", "", "append the changes of the main schema and all stores to this file, and resume from its last line")
	c.Flags().BoolVar(&f.once, "once", false, "with --append, exit when the file has caught up")
	c.MarkFlagsMutuallyExclusive("type", "filter", "append")
	c.MarkFlagsMutuallyExclusive("store", "append")
	return c
}

func (f *watchFlags) request() (*v1.WatchRequest, error) {
	request := &v1.WatchRequest{
		OptionalObjectTypes: f.types,
		OptionalUpdateKinds: []v1.WatchKind{
			v1.WatchKind_WATCH_KIND_INCLUDE_RELATIONSHIP_UPDATES,
			v1.WatchKind_WATCH_KIND_INCLUDE_SCHEMA_UPDATES,
			v1.WatchKind_WATCH_KIND_INCLUDE_CHECKPOINTS,
		},
	}
	for _, name := range f.types {
		if err := checkNames(name, "", false); (err != nil && f.store == "") || strings.ContainsAny(name, ":#@ ") {
			return nil, cli.Usagef("--type %q is not a type name", name)
		}
	}
	for _, text := range f.filters {
		parsed, err := f.store.filter(text)
		if err != nil {
			return nil, err
		}
		request.OptionalRelationshipFilters = append(request.OptionalRelationshipFilters, spellings(parsed, f.store != "")...)
	}
	return request, nil
}

// checkWatchable refuses a filter that can match neither now nor at the start of the watch.
func checkWatchable(ctx context.Context, cl *cli.Client, storeID string, request *v1.WatchRequest) error {
	filters := request.OptionalRelationshipFilters
	for _, name := range request.OptionalObjectTypes {
		filters = append(filters, &v1.RelationshipFilter{ResourceType: name})
	}
	for _, f := range filters {
		err := checkMatchable(ctx, cl, storeID, "", f, "--filter @")
		if from := request.OptionalStartCursor; err != nil && from != nil {
			err = checkMatchable(ctx, cl, storeID, from.Token, f, "--filter @")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// watch follows the changes until ctx ends. It goes on after a connection was
// lost, once one was made.
func watch(ctx context.Context, a *cli.App, cl *cli.Client, storeID string, request *v1.WatchRequest) error {
	if request.OptionalStartCursor == nil { // a place to go on from, whatever comes
		token, err := newestToken(ctx, cl, storeID)
		if err != nil {
			return err
		}
		request.OptionalStartCursor = &v1.ZedToken{Token: token}
	}
	w := &watcher{app: a, out: a.List(), request: request, storeID: storeID}
	err := w.run(ctx, a, func() error { return w.follow(ctx, cl) })
	return errors.Join(w.out.Close(), err)
}

// reconnector keeps a stream open.
type reconnector struct {
	monitor  liveness.Monitor
	opened   bool // a request has reached a server
	received int  // responses
}

// run calls follow for each connection, until it returns nil or a lasting error, or ctx ends.
func (r *reconnector) run(ctx context.Context, a *cli.App, follow func() error) error {
	loop := retry.Loop{Retryable: r.resumes}
	reported := ""
	loop.Notify = func(err error, pause time.Duration) {
		if loop.Failures() == 1 || (pause >= retry.MaxPause && cli.Message(err) != reported) { // such as a certificate that is now refused
			reported = cli.Message(err)
			a.Note("pemba: %s; reconnecting", reported)
		}
	}
	err := loop.Run(ctx, func() error {
		before := r.received
		err := follow()
		if r.received > before {
			loop.Reset()
		}
		return err
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// resumes reports whether to reconnect after an error. An idle watch can lose its server
// before the first response.
func (r *reconnector) resumes(err error) bool {
	return liveness.Lost(err) || (r.received > 0 && retry.Unanswered(err)) || (r.opened && retry.Transient(err))
}

func newestToken(ctx context.Context, cl *cli.Client, storeID string) (string, error) {
	if storeID != "" {
		_, token, err := storeNow(ctx, cl, storeID)
		return token, err
	}
	stored, err := cl.SchemaText(ctx, "")
	if err != nil {
		return "", err
	}
	return stored.ReadAt, nil
}

// watcher is one watch over all of its connections.
type watcher struct {
	reconnector
	app     *cli.App
	out     *cli.Printer
	request *v1.WatchRequest // its cursor is the last checkpoint
	storeID string           // "" for the main schema

	printed int // events since the checkpoint
	skip    int // events after the checkpoint that an earlier connection printed
}

func (w *watcher) open(ctx context.Context, cl *cli.Client) (v1.WatchService_WatchClient, error) {
	if w.storeID != "" {
		return cl.Stores.WatchStore(ctx, &pembav1.WatchStoreRequest{StoreId: w.storeID, Watch: w.request})
	}
	return cl.Watches.Watch(ctx, w.request)
}

// follow prints what one connection brings.
func (w *watcher) follow(ctx context.Context, cl *cli.Client) error {
	w.skip = max(w.skip, w.printed)
	w.printed = 0
	stream, err := liveness.Open(ctx, &w.monitor, func(ctx context.Context) (v1.WatchService_WatchClient, error) {
		return w.open(ctx, cl)
	})
	if err != nil {
		return err
	}
	w.opened = true
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		w.received++
		if err := w.show(r); err != nil {
			return err
		}
	}
}

// show prints the events of one response. Only a checkpoint is a place to go on
// from: the changes of a revision may come in several responses.
func (w *watcher) show(r *v1.WatchResponse) error {
	at := r.GetChangesThrough().GetToken()
	actor, claim := attribution.FromWatch(r.GetOptionalTransactionMetadata().AsMap())
	for _, u := range r.GetUpdates() {
		e := updateEvent(at, u)
		e.Actor = actor
		e.Claim = claim
		if err := w.event(e); err != nil {
			return err
		}
	}
	if r.GetSchemaUpdated() {
		if err := w.event(watchJSON{Revision: at, Operation: "schema", Actor: actor, Claim: claim}); err != nil {
			return err
		}
	}
	if r.GetIsCheckpoint() {
		w.request.OptionalStartCursor = r.GetChangesThrough()
		w.printed = 0
		w.skip = 0
		w.monitor.Checkpoint()
	}
	return w.out.Out.Flush()
}

// event prints one event, unless an earlier connection did.
func (w *watcher) event(e watchJSON) error {
	w.printed++
	if w.printed <= w.skip {
		return nil
	}
	return w.out.Add(e.item(w.app.Palette()))
}

// watchJSON is an event as data.
type watchJSON struct {
	Revision     string               `json:"revision"`
	Operation    string               `json:"operation"` // touch, delete or schema
	Relationship *backup.Relationship `json:"relationship,omitempty"`
	Actor        string               `json:"actor,omitempty"` // only with a claim
	attribution.Claim
	text string // of the relationship
}

func updateEvent(at string, u *v1.RelationshipUpdate) watchJSON {
	r := cli.RelationshipFrom(u.GetRelationship())
	data := backup.RelationshipData(r)
	e := watchJSON{Revision: at, Operation: "touch", Relationship: &data, text: r.String()}
	if u.GetOperation() == v1.RelationshipUpdate_OPERATION_DELETE {
		e.Operation = "delete"
	}
	return e
}

func (e watchJSON) item(color cli.Palette) cli.Item {
	paint := map[string]func(string) string{"touch": color.Good, "delete": color.Bad, "schema": color.Maybe}[e.Operation]
	text := color.Dim(e.Revision) + " " + paint(e.Operation)
	if e.text != "" {
		text += " " + e.text
	}
	return cli.Item{Text: cli.Words(text, cli.By(e.Actor, e.Claim)), Value: e}
}
