package pembaapi_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/cascademodel"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// This file writes the random histories of TestUndoEqualsReplay.

const historySchema = `use expiration
caveat flag(n int, want int) { n == want }
definition user {}
definition tenant { relation admin: user }
definition group { relation member: user | user with flag | user with expiration }
definition doc {
	relation tenant: tenant
	relation viewer: user | user with flag | user with expiration | user:* | group#member
	relation editor: user
	relation banned: user | user with flag | user with expiration | group#member
	permission edit = (editor + tenant->admin) - banned
	permission view = (viewer + edit) - banned
}`

// historyModel is historySchema for a store, which has no expirations.
const historyModel = `model
  schema 1.1
type user
type tenant
  relations
    define admin: [user]
type group
  relations
    define member: [user, user with flag]
type doc
  relations
    define tenant: [tenant]
    define viewer: [user, user with flag, user:*, group#member]
    define editor: [user]
    define banned: [user, user with flag, group#member]
    define edit: (editor or admin from tenant) but not banned
    define view: (viewer or edit) but not banned
condition flag(n: int, want: int) {
  n == want
}
`

const (
	jobActor, otherActor = "team0", "team1" // the names of servertest.TeamKeys

	historyDeleteLimit = 4
	longestLifetime    = 4 // seconds
)

// startWithDeleteLimit starts a server on which no change of these tests needs a suspension. change
// may be nil.
func startWithDeleteLimit(t *testing.T, limit int, change func(*server.Config)) *servertest.Stepper {
	s := &servertest.Stepper{SpanProcessor: sdktrace.NewSimpleSpanProcessor(tracetest.NewNoopExporter())}
	s.Harness = servertest.StartSmall(t, 10_000, func(c *server.Config) {
		c.Limits.Delete = limit
		c.Tracing = sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(s))
		if change != nil {
			change(c)
		}
	})
	return s
}

// storedState maps the keys of relationships to their traits, which may be nil.
type storedState map[engine.Relationship]*engine.Trait

func readState(s *servertest.Stepper, rev store.Revision) storedState {
	return place{}.readState(s, rev)
}

// line returns "" for an absent relationship.
func (s storedState) line(key engine.Relationship) string {
	trait, stored := s[key]
	if !stored {
		return ""
	}
	key.Trait = trait
	return key.String()
}

func (s storedState) lines() (lines []string) {
	for key := range s {
		lines = append(lines, s.line(key))
	}
	slices.Sort(lines)
	return lines
}

func (s storedState) relationships() (all []engine.Relationship) {
	for key, trait := range s {
		key.Trait = trait
		all = append(all, key)
	}
	return all
}

func (s storedState) aliveAt(now time.Time) storedState {
	alive := maps.Clone(s)
	maps.DeleteFunc(alive, func(_ engine.Relationship, t *engine.Trait) bool { return !t.Alive(now) })
	return alive
}

// take gives some relationships the state that they have in another.
func (s storedState) take(from storedState, keys ...engine.Relationship) {
	for _, key := range keys {
		delete(s, key)
		if trait, stored := from[key]; stored {
			s[key] = trait
		}
	}
}

// pastCommand leaves exactly puts of the relationships that it covers.
type pastCommand struct {
	name   string
	actor  string
	covers []engine.Relationship
	puts   storedState
	run    func(context.Context) error
	input  string // identifies a replacement or a cascade; empty for other commands
	filter string // identifies a delete by filter or of an object

	identified    bool // by a change ID
	coversObjects bool // whole, and not some of their relations or subjects
}

// pastStep is a revision of a command or, with the revision 0, the end of that command.
type pastStep struct {
	command       *pastCommand
	call          int
	revision      store.Revision
	before, after storedState
	covers        []engine.Relationship // what the revision changed, or all that the command covers
}

type history struct {
	*servertest.Stepper
	*rand.Rand
	place   place
	callers map[string]context.Context // by actor
	keys    []engine.Relationship      // all that can exist
	focus   []engine.Relationship      // those among the objects with the id 0

	caveats  bool
	initial  storedState
	commands []*pastCommand // in the order of their ends
	steps    []pastStep
	near     []engine.Relationship // what the job has changed
	seen     store.Revision
	present  storedState
}

func startHistory(t *testing.T, random *rand.Rand, inStore bool) *history {
	callers, withKeys := servertest.TeamKeys(t, "", "")
	h := &history{Stepper: startWithDeleteLimit(t, historyDeleteLimit, withKeys), Rand: random}
	for i, caller := range callers { // the plain model of a delete keeps no ban
		callers[i] = metadata.AppendToOutgoingContext(caller, headers.AllowGain, "true")
	}
	h.callers = map[string]context.Context{jobActor: callers[0], otherActor: callers[1]}
	if inStore {
		h.place = newStorePlace(callers[0], h.Stepper, historyModel)
	} else {
		_, err := h.Schemas.WriteSchema(callers[0], &v1.WriteSchemaRequest{Schema: historySchema})
		h.Require(err)
	}
	const users, groups = " user:0 user:1 user:2", " group:0#member group:1#member"
	for _, kind := range []string{
		"tenant:%d#admin" + users, "group:%d#member" + users, "doc:%d#tenant tenant:0 tenant:1", "doc:%d#editor" + users,
		"doc:%d#viewer user:*" + users + groups, "doc:%d#banned" + users + groups,
	} {
		for id := range 2 {
			words := strings.Fields(fmt.Sprintf(kind, id))
			for _, subject := range words[1:] {
				h.keys = append(h.keys, servertest.ParseRelationship(t, words[0]+"@"+subject))
			}
		}
	}
	h.focus = h.keysWhere(func(key engine.Relationship) bool {
		return key.Resource.ID == "0" && (key.Subject.ID == "0" || key.Subject.IsWildcard())
	})
	return h
}

// writeNext writes a new history, whose first command is by the job and changes something.
func (h *history) writeNext() {
	h.caveats = h.IntN(2) == 0
	h.initial = storedState{}
	for _, key := range h.keys {
		if h.IntN(7) == 0 || slices.Contains(h.focus, key) && h.IntN(3) == 0 {
			h.initial[key] = h.drawTrait(key)
		}
	}
	h.Require(h.writeNamed(h.callers[otherActor], h.keys, h.initial))
	h.seen = h.Replica.Head()
	h.present = h.initial
	h.commands = nil
	h.steps = nil
	h.near = nil
	for len(h.near) == 0 {
		h.perform(h.drawCommand(jobActor))
	}
	for range h.IntN(5) {
		h.Clock.Set(h.Clock.Now().Add(time.Duration(h.IntN(2)) * time.Second))
		h.perform(h.drawCommand(h.drawActor()))
	}
}

func (h *history) drawActor() string { return []string{jobActor, otherActor}[h.IntN(2)] }

func (h *history) drawTrait(key engine.Relationship) *engine.Trait {
	if key.Subject.Type != "user" || key.Subject.IsWildcard() || key.Relation == "admin" || key.Relation == "editor" {
		return nil
	}
	switch n := h.IntN(6); {
	case n == 0 && !h.place.isStore():
		return &engine.Trait{Expires: h.Clock.Now().Add(time.Duration(1+h.IntN(longestLifetime)) * time.Second)}
	case (n == 1 || n == 2) && h.caveats:
		return servertest.ParseRelationship(h, fmt.Sprintf(`%s[flag:{"want":%d}]`, key, n)).Trait
	}
	return nil
}

// drawKey prefers the relationships that the job has changed, and those that decide one check.
func (h *history) drawKey() engine.Relationship {
	switch n := h.IntN(5); {
	case n < 2 && len(h.near) > 0:
		return h.near[h.IntN(len(h.near))]
	case n < 4:
		return h.focus[h.IntN(len(h.focus))]
	}
	return h.keys[h.IntN(len(h.keys))]
}

func (h *history) drawKeys(most int) (keys []engine.Relationship) {
	for range 1 + h.IntN(most) {
		if key := h.drawKey(); !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// drawFilter returns a filter that matches a key.
func (h *history) drawFilter(key engine.Relationship) *v1.RelationshipFilter {
	f := &v1.RelationshipFilter{ResourceType: key.Resource.Type, OptionalResourceId: key.Resource.ID}
	switch h.IntN(6) {
	case 0:
		f.OptionalResourceId = ""
		f.OptionalRelation = key.Relation
	case 1:
		f.OptionalResourceId = ""
		f.OptionalSubjectFilter = &v1.SubjectFilter{SubjectType: key.Subject.Type, OptionalSubjectId: key.Subject.ID}
	case 2, 3:
		f.OptionalRelation = key.Relation
	}
	return f
}

func (h *history) keysWhere(holds func(engine.Relationship) bool) []engine.Relationship {
	return slices.DeleteFunc(slices.Clone(h.keys), func(key engine.Relationship) bool { return !holds(key) })
}

// matching returns all keys for nil.
func (h *history) matching(f *v1.RelationshipFilter) []engine.Relationship {
	if f == nil {
		return h.keys
	}
	filter, err := apiconv.ToFilter(f)
	h.Require(err)
	return h.keysWhere(func(key engine.Relationship) bool { return filter.Matches(&key) })
}

func (h *history) drawCommand(actor string) *pastCommand {
	c := &pastCommand{actor: actor, puts: storedState{}}
	kinds := []func(*pastCommand){h.drawWrite, h.drawWrite, h.drawImport, h.drawImport, h.drawReplacement, h.drawDelete, h.drawObjectDelete, h.drawCascade}
	kinds[h.IntN(len(kinds))](c)
	return c
}

func (h *history) drawWrite(c *pastCommand) {
	c.covers = h.drawKeys(map[string]int{jobActor: 8, otherActor: 2}[c.actor])
	h.drawPuts(c, 2)
	c.name = fmt.Sprint("write ", c.covers)
	c.run = func(ctx context.Context) error { return h.writeNamed(ctx, c.covers, c.puts) }
}

// drawPuts deletes one of some covered relationships.
func (h *history) drawPuts(c *pastCommand, some int) {
	for _, key := range c.covers {
		if h.IntN(some) > 0 {
			c.puts[key] = h.drawTrait(key)
		}
	}
}

func updateLines(keys []engine.Relationship, puts storedState) (lines []string) {
	for _, key := range keys {
		line := puts.line(key)
		if line == "" {
			line = "-" + key.String()
		}
		lines = append(lines, line)
	}
	return lines
}

func (h *history) writeNamed(ctx context.Context, keys []engine.Relationship, puts storedState) error {
	return h.place.write(ctx, h.Stepper, updateLines(keys, puts)...)
}

func (h *history) drawImport(c *pastCommand) {
	c.covers = h.drawKeys(8)
	h.drawPuts(c, 3)
	options := &pembav1.WriteBulkOptions{BatchSize: uint32(1 + h.IntN(2))}
	c.name = fmt.Sprint("import ", c.covers)
	c.run = func(ctx context.Context) error {
		return writeBulk(h.place.selected(ctx), h.Stepper, options, updateLines(c.covers, c.puts)...)
	}
}

func (h *history) drawReplacement(c *pastCommand) {
	f := h.drawFilter(h.drawKey())
	c.covers = h.matching(f)
	c.puts.take(h.present.aliveAt(h.Clock.Now()), c.covers...)
	for range h.IntN(6) {
		key := c.covers[h.IntN(len(c.covers))]
		if _, stored := c.puts[key]; stored && h.IntN(4) > 0 {
			delete(c.puts, key)
		} else {
			c.puts[key] = h.drawTrait(key)
		}
	}
	options := &pembav1.ReplaceOptions{Filters: []*v1.RelationshipFilter{f}, AllowDeletes: true, AllowEmpty: true, BatchSize: 1}
	c.name = fmt.Sprint("replace ", f)
	c.coversObjects = f.OptionalRelation == "" && f.OptionalSubjectFilter == nil
	c.input = fmt.Sprint(c.name, c.puts.lines())
	c.run = func(ctx context.Context) error {
		_, err := replaceWith(h.place.selected(ctx), h.Harness, options, c.puts.lines()...)
		return err
	}
}

func (h *history) drawDelete(c *pastCommand) {
	f := h.drawFilter(h.drawKey())
	c.covers = h.matching(f)
	c.filter = f.String()
	c.coversObjects = f.OptionalRelation == "" && f.OptionalSubjectFilter == nil
	pageSize := uint32(h.IntN(3))
	if h.place.isStore() { // only SpiceDB's call has pages
		pageSize = 0
	}
	confirmed := pageSize == 0 && h.IntN(2) == 0
	c.name = fmt.Sprint("delete ", f, " page size ", pageSize, " confirmed ", confirmed)
	c.run = func(ctx context.Context) (err error) {
		if pageSize > 0 {
			_, err = deleteInPages(ctx, h.Stepper, f, pageSize)
			return err
		}
		var plan *pembav1.ChangePlan
		if confirmed {
			plan, err = planOfWrite(h.place.selected(ctx), h.Stepper, &pembav1.ProposedWrite{Deletes: []*v1.RelationshipFilter{f}})
		}
		if err != nil {
			return err
		}
		return deleteWithDigest(h.place.selected(ctx), h.Stepper, f, plan.GetDigest())
	}
}

func (h *history) drawObjectDelete(c *pastCommand) {
	key := h.drawKey()
	object := key.Resource
	if !key.Subject.IsWildcard() && h.IntN(3) > 0 {
		object = key.Subject.Object
	}
	c.covers = h.keysWhere(func(key engine.Relationship) bool { return key.Resource == object || key.Subject.Object == object })
	matches := storedState{}
	matches.take(h.present, c.covers...)
	if len(matches) > historyDeleteLimit {
		h.drawDelete(c)
		return
	}
	c.name = fmt.Sprint("delete object ", object)
	c.filter = c.name
	c.coversObjects = true
	c.run = func(ctx context.Context) error {
		_, err := pembav1.NewTransactionServiceClient(h.Conn).DeleteObject(h.place.selected(ctx), &pembav1.DeleteObjectRequest{Object: servertest.Object(h, object.String())})
		return err
	}
}

func (h *history) drawCascade(c *pastCommand) {
	root := engine.Object{Type: "tenant", ID: fmt.Sprint(h.IntN(2))}
	c.covers = h.keysWhere(cascademodel.Deleted(h.present.relationships(), root, "doc#tenant"))
	c.name = fmt.Sprint("cascade ", root)
	c.input = c.name
	c.coversObjects = true
	c.run = func(ctx context.Context) error {
		return h.place.deleteCascade(ctx, h.Stepper, root, "doc#tenant")
	}
}

// perform may interrupt a command, or lose its response. It then repeats it, possibly after another write.
func (h *history) perform(c *pastCommand) {
	caller := h.callers[c.actor]
	c.identified = h.IntN(2) == 0
	if c.identified {
		caller = withChangeID(caller, changeid.ID(h.Uint64()|1))
	}
	ctx, cancel := context.WithCancel(caller)
	defer cancel()
	if h.IntN(2) == 0 {
		beforeTransaction(h.Stepper, 2+h.IntN(3), func(call context.Context) {
			cancel()
			<-call.Done()
		})
	}
	err := c.run(ctx)
	beforeTransaction(h.Stepper, 0, nil)
	h.readSteps(c, 1)
	if lost := err == nil && c.identified && h.IntN(3) == 0; lost || status.Code(err) == codes.Canceled {
		if !lost { // otherwise the repetition could be a new command
			h.interpose()
		}
		err = c.run(caller)
		h.readSteps(c, 2)
	}
	h.Require(err)
	h.end(c)
}

func (h *history) interpose() {
	key := h.drawKey()
	if h.IntN(2) == 0 || key.Relation == "tenant" { // that would change what a cascade covers
		return
	}
	c := &pastCommand{name: fmt.Sprint("write meanwhile ", key), actor: h.drawActor(), covers: []engine.Relationship{key}, puts: storedState{}}
	h.drawPuts(c, 2)
	h.Require(h.writeNamed(h.callers[c.actor], c.covers, c.puts))
	h.readSteps(c, 1)
	h.end(c)
}

func (h *history) end(c *pastCommand) {
	h.commands = append(h.commands, c)
	h.steps = append(h.steps, pastStep{command: c, covers: c.covers})
}

// readSteps attributes the new revisions to a call.
func (h *history) readSteps(c *pastCommand, call int) {
	snap, err := h.Replica.SnapshotAt(h.Replica.Head())
	h.Require(err)
	defer snap.Close()
	for r, err := range snap.Records(h.Context(), h.seen, nil) {
		h.Require(err)
		step := pastStep{command: c, call: call, revision: r.Revision, before: h.present, after: maps.Clone(h.present)}
		for change := range r.Changes(store.Select(h.place.filter())) {
			changed := h.place.plain(h, change.Relationship)
			key := changed.Key()
			step.covers = append(step.covers, key)
			step.after[key] = changed.Trait
			if change.Op == store.Delete {
				delete(step.after, key)
			}
		}
		h.Require(r.Err())
		h.present = step.after
		if r.Expiry {
			continue
		}
		h.steps = append(h.steps, step)
		if c.actor == jobActor {
			h.near = append(h.near, step.covers...)
		}
	}
	h.seen = snap.Revision()
}

func (h *history) String() string {
	var b strings.Builder
	fmt.Fprintln(&b, "initially", h.initial.lines())
	for _, step := range h.steps {
		if c := step.command; step.revision == 0 {
			fmt.Fprintln(&b, "  was", c.name, "by", c.actor, "leaving", c.puts.lines())
		} else {
			fmt.Fprintln(&b, "revision", step.revision, "call", step.call, updateLines(step.covers, step.after))
		}
	}
	fmt.Fprintln(&b, "it is now", h.Clock.Now())
	return b.String()
}
