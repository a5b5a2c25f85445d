package backend

import (
	"context"
	"fmt"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/lib/timeparse"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/protocol/staleness"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/upstream"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Copies are the SpiceDB import and the sources at a revision. Its maps are by store, with "" for
// the main schema.
type Copies struct {
	All map[string][]*upstream.Copy

	limited  map[string][]*upstream.Copy
	chosen   map[string][]*upstream.Copy // those of limited whose limit is not the default
	imported importstate.State
	keys     []string // of the documents that describe them
	revision store.Revision

	awaitsSwitch bool // the import has the default limit, and no client has written since the import did
}

func (s *Backend) headCopies() (*Copies, error) {
	known := s.copies.Load()
	head := s.Replica.Head()
	if known != nil && known.revision == head {
		return known, nil
	} else if head == 0 {
		return &Copies{}, nil
	}
	snap, err := s.Replica.AnyClock().SnapshotAt(head)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	if known, err = s.CopiesAt(snap); err == nil {
		s.copies.Store(known)
	}
	return known, err
}

// CopiesAt reads the documents only if they may have changed.
func (s *Backend) CopiesAt(snap *replica.Snapshot) (*Copies, error) {
	known := s.copies.Load()
	changed := func(key string) bool { return !snap.DocumentUnchanged(key, known.revision) }
	if known == nil || known.revision > snap.Revision() || slices.ContainsFunc(known.keys, changed) {
		return readCopies(snap)
	}
	next := *known
	next.revision = snap.Revision()
	return &next, nil
}

func readCopies(snap *replica.Snapshot) (*Copies, error) {
	c := &Copies{
		All: map[string][]*upstream.Copy{}, limited: map[string][]*upstream.Copy{}, chosen: map[string][]*upstream.Copy{},
		revision: snap.Revision(), keys: []string{importstate.Key, importstate.SwitchedKey, store.ClaimsKey},
	}
	doc, _, err := snap.Document(importstate.Key)
	if err != nil {
		return nil, err
	}
	c.imported, _ = importstate.Parse(doc.Value) // no import wrote it, so it sets no limit
	switched, _, err := snap.Document(importstate.SwitchedKey)
	if err != nil {
		return nil, err
	}
	hasDefault := c.imported.LimitOrigin == staleness.ByDefault
	lapsed := hasDefault && switched.Version > doc.Version
	c.awaitsSwitch = hasDefault && !lapsed
	if at := c.imported; !lapsed && !at.CurrentAsOf.IsZero() && (at.Following || at.MaxStaleness > 0) {
		c.add("", &upstream.Copy{
			Name: "the copy of SpiceDB", AsOf: at.CurrentAsOf, Heartbeat: at.CurrentAsOf,
			Remedy: "run `pemba import spicedb --follow`, or after the switch `pemba import spicedb --finish`",
		}, staleness.Limit{Max: time.Duration(at.MaxStaleness * float64(time.Second)), Origin: at.LimitOrigin})
	}
	if doc, _, err = snap.Document(store.ClaimsKey); err != nil {
		return nil, err
	}
	listed := listedSources(doc.Value)
	for _, name := range listed.Names {
		c.keys = append(c.keys, sourcestate.Key(name))
		state, err := readSource(snap, name)
		if err != nil {
			return nil, err
		} else if state == nil {
			continue
		}
		owned := map[string]bool{}
		for _, g := range state.Owns {
			stored := storedKind(listed.Prefixes[name], g)
			owned[g.Type+"#"+stored.Relation] = true
		}
		copied := &upstream.Copy{
			Name: fmt.Sprintf("source %q", name), AsOf: state.RevokedAsOf(), Relations: owned,
			Remedy: fmt.Sprintf("see `pemba source status`, and run `pemba source follow %s`, or lift the limit with `pemba source limit %[1]s 0`", name),
		}
		c.add(state.Store, copied, state.Limit())
	}
	return c, nil
}

func (c *Copies) add(storeID string, one *upstream.Copy, limit staleness.Limit) {
	c.All[storeID] = append(c.All[storeID], one)
	if limit.Max <= 0 {
		return
	}
	one.StaleAt = one.AsOf.Add(limit.Max)
	c.limited[storeID] = append(c.limited[storeID], one)
	if limit.Chosen() {
		c.chosen[storeID] = append(c.chosen[storeID], one)
	}
}

// copyGate decides which permissions may be evaluated at a time. The zero value allows all.
type copyGate struct {
	replica *replica.Replica
	limited []*upstream.Copy
	now     time.Time
	code    codes.Code
}

// copyGate returns the gate of a store, or of the main schema if storeID is "". The default limit
// protects applications from a connector that has stopped. It is pointless for a question about the
// past, and in a directory that nobody serves.
func (s *Backend) copyGate(storeID string, past bool) (copyGate, error) {
	copies, err := s.headCopies()
	if err != nil || len(copies.limited[storeID]) == 0 {
		return copyGate{}, err
	}
	limited := copies.limited[storeID]
	if past || s.Offline {
		limited = copies.chosen[storeID]
	}
	return copyGate{s.Replica, limited, s.Clock(), codes.FailedPrecondition}, nil
}

// callGate returns the gate for a call that decides access or serves permission sets.
func (s *Backend) callGate(ctx context.Context, storeID string, sets, past bool) (copyGate, error) {
	gate, err := s.copyGate(storeID, past)
	if sets || storeID != "" { // OpenFGA's clients take FAILED_PRECONDITION for their own mistake
		gate.code = codes.Unavailable
	}
	if !gate.open() && apiconv.Header(ctx, headers.ImportVerify) != "" {
		gate.limited = slices.DeleteFunc(slices.Clone(gate.limited), func(c *upstream.Copy) bool { return sets || c.Relations == nil })
	}
	return gate, err
}

// open reports cheaply that the gate refuses nothing.
func (g copyGate) open() bool {
	return !slices.ContainsFunc(g.limited, func(c *upstream.Copy) bool { return c.Stale(g.now) || g.replica.ClockFault() != nil })
}

// refuse fails if r depends on a stale copy; see upstream.Copy.Feeds for nil.
func (g copyGate) refuse(current *schema.Schema, r *schema.Relation) error {
	if g.open() {
		return nil
	}
	for _, c := range g.limited {
		if !c.Feeds(current, r) {
			continue
		}
		if err := c.Check(g.replica, g.now, func() error {
			return reason.StaleCopy.Errorf(g.code, "%s is stale: it may lack changes since %s, and --max-staleness is %gs; %s",
				c.Name, c.AsOf.UTC().Format(time.RFC3339), c.StaleAt.Sub(c.AsOf).Seconds(), c.Remedy)
		}); err != nil {
			return err
		}
	}
	return nil
}

// isPast reports whether a token, or the value of headers.At, names a time or a superseded revision.
// The newest revision is the present, also for a client that pins it.
func (s *Backend) isPast(at string) bool {
	m, err := timeparse.Parse(at)
	if err != nil {
		return false
	}
	_, isTime := m.At(s.Clock())
	_, hasTime := replica.TokenTime(m.Token)
	_, ofToken := replica.SplitToken(m.Token)
	revision := store.Revision(max(m.Revision, ofToken))
	return isTime || hasTime || (revision > 0 && revision < s.Replica.Head())
}

// CheckCurrent fails if storeID is "" and the whole main schema is a stale copy. Otherwise the views
// that the call opens afterwards refuse the permissions that depend on a stale source. moments returns
// the revisions that the call asks about, with "" for the present.
func (s *Backend) CheckCurrent(ctx context.Context, storeID string, consistency *v1.Consistency, sets bool, moments func() []string) error {
	gate, err := s.callGate(ctx, storeID, sets, false)
	if err != nil || !gate.open() {
		snap, err := s.Snapshot(ctx, consistency) // this node may only be behind
		if err != nil {
			return err
		}
		snap.Close()
		// Rows of permission sets decide access long after their revision.
		past := !sets && !slices.ContainsFunc(moments(), func(at string) bool { return !s.isPast(at) })
		if gate, err = s.callGate(ctx, storeID, sets, past); err != nil {
			return err
		}
	}
	if c := CallOf(ctx); c != nil {
		c.copies = gate
	}
	return gate.refuse(nil, nil)
}

// CheckSetsCurrent fails if one of the permissions depends on a stale copy.
func (s *Backend) CheckSetsCurrent(ctx context.Context, storeID string, current *schema.Schema, permissions []*schema.Relation) error {
	gate, err := s.callGate(ctx, storeID, true, false)
	if err != nil || gate.open() {
		return err
	}
	for _, r := range permissions {
		if err := gate.refuse(current, r); err != nil {
			return err
		}
	}
	return nil
}

// StaleGuard returns the result of CheckCurrent as an Engine.Refuse for a schema, or nil if it refuses nothing.
func StaleGuard(ctx context.Context, current *schema.Schema) func(*schema.Relation) error {
	c := CallOf(ctx)
	if c == nil || c.copies.open() {
		return nil
	}
	gate := c.copies
	return func(r *schema.Relation) error { return gate.refuse(current, current.Relation(r.Type.Name, r.Name)) }
}

// restrictCopies applies the result of CheckCurrent to a view.
func restrictCopies(ctx context.Context, a *ReadView) {
	if refuse := StaleGuard(ctx, a.Engine.Schema); refuse != nil {
		a.alsoRefuse(refuse)
	}
}

// checkGuardsOnCopy refuses guards where a check would fail. A guard that must not hold would
// otherwise pass because of what the copy lacks.
func (a *admission) checkGuardsOnCopy(context.Context) error {
	if len(a.tx.Guards) == 0 {
		return nil
	} else if err := a.SuspensionOf(a.stored).refuseAll(); err != nil {
		return err
	}
	gate, err := a.copyGate("", false)
	if err != nil || gate.open() {
		return err
	}
	schemas := []*schema.Schema{a.stored}
	if a.tx.Schema != nil {
		if next, err := a.nextSchema(); err == nil { // the store reports errors
			schemas = append(schemas, next)
		}
	}
	for _, s := range schemas {
		for _, g := range a.tx.Guards {
			if err := gate.refuse(s, s.Relation(g.Resource.Type, g.Permission)); err != nil {
				return err
			}
		}
	}
	return nil
}
