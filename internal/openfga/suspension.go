package openfga

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/upstream"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// unfinished begins storeDocument.Suspended if a Writer has set it. Any other text is an import's.
const unfinished = "a large change is incomplete: "

func suspensionBy(change string) string { return fmt.Sprintf("%s%.900s", unfinished, change) }

// describeSuspension returns nil if the store is not suspended.
func (k *knownStore) describeSuspension() *pembav1.Suspension {
	if k.Suspended == "" {
		return nil
	}
	d := &pembav1.Suspension{StoreId: k.id, Cause: pembav1.Suspension_CAUSE_CHANGE}
	why := k.Suspended
	repeat := "run it again with the same input and --suspend"
	if !strings.HasPrefix(why, unfinished) {
		d.Cause = pembav1.Suspension_CAUSE_IMPORT
		why = "`pemba import openfga` has not brought it up to date: " + why
		repeat = "run it again"
	} else if name, ok := strings.CutPrefix(why, unfinished+sourcestate.Operation("")); ok {
		d.Operation = sourcestate.Operation(name)
		repeat = fmt.Sprintf("run `pemba source follow %s --once --suspend`", name)
	}
	d.Description = fmt.Sprintf("store '%s' is suspended because %s", k.id, why)
	d.Remedy = fmt.Sprintf("wait for it, or %s if it has stopped; to serve the incomplete data, run `pemba schema end-suspension --store %s`", repeat, k.id)
	return d
}

// suspendedStores caches the stores that are suspended or follow an import, because every scrape
// of the metrics and every status asks for them. It is exact at revision.
type suspendedStores struct {
	mu       sync.Mutex
	revision store.Revision
	byID     map[string]*knownStore
	scanned  int // stores at the last scan
}

// Suspensions returns the suspended stores at this node's newest revision, ordered by id.
// s is nil if OpenFGA's API is off.
func (s *Service) Suspensions(ctx context.Context) ([]*pembav1.Suspension, error) {
	stores, err := s.notableStores(ctx)
	var all []*pembav1.Suspension
	for _, k := range stores {
		if d := k.describeSuspension(); d != nil {
			all = append(all, d)
		}
	}
	return all, err
}

// FollowedImports returns the imports that stores follow at this node's newest revision, by the
// stores' ids. s is nil if OpenFGA's API is off.
func (s *Service) FollowedImports(ctx context.Context) (map[string]*upstream.Copy, error) {
	stores, err := s.notableStores(ctx)
	all := map[string]*upstream.Copy{}
	for _, k := range stores {
		if k.followsImport() {
			all[k.id] = new(k.upstream())
		}
	}
	return all, err
}

func (k *knownStore) followsImport() bool {
	c := k.upstream()
	return c.Limited() || !c.AsOf.IsZero()
}

func (k *knownStore) isNotable() bool { return k.Suspended != "" || k.followsImport() }

// notableStores returns the cached stores, ordered by id.
func (s *Service) notableStores(ctx context.Context) ([]*knownStore, error) {
	if s == nil {
		return nil, nil
	}
	c := &s.suspended
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refresh(ctx, s.config.Replica); err != nil {
		return nil, err
	}
	byID := func(a, b *knownStore) int { return strings.Compare(a.id, b.id) }
	return slices.SortedFunc(maps.Values(c.byID), byID), nil
}

// refresh advances to the newest revision. The caller holds mu.
func (c *suspendedStores) refresh(ctx context.Context, r *replica.Replica) error {
	head := r.Head()
	if head == c.revision {
		return nil
	}
	snap, err := r.AnyClock().SnapshotAt(head)
	if err != nil {
		return err
	}
	defer snap.Close()
	return c.advance(ctx, snap.Snapshot)
}

// advance reads the new revisions or all stores, whichever are fewer.
func (c *suspendedStores) advance(ctx context.Context, snap *store.Snapshot) error {
	if to := snap.Revision(); to > c.revision && to-c.revision <= store.Revision(c.scanned) {
		if err := c.replay(ctx, snap); err == nil {
			return nil
		}
		// The records may have been pruned. The scan reports any other fault.
	}
	return c.scan(ctx, snap)
}

func (c *suspendedStores) replay(ctx context.Context, snap *store.Snapshot) error {
	changed := map[string]bool{}
	for r, err := range snap.Records(ctx, c.revision, nil) {
		if err != nil {
			return err
		}
		for d := range r.Documents(StoresPrefix) {
			changed[d.Key] = true
		}
		if err := r.Err(); err != nil {
			return err
		}
	}
	next := maps.Clone(c.byID)
	for key := range changed {
		found := &knownStore{id: strings.TrimPrefix(key, StoresPrefix)}
		if !IsID(found.id) {
			continue
		}
		if _, err := get(snap, key, &found.storeDocument); err != nil {
			return err
		}
		delete(next, found.id)
		if found.isNotable() {
			next[found.id] = found
		}
	}
	c.byID = next
	c.revision = snap.Revision()
	return nil
}

func (c *suspendedStores) scan(ctx context.Context, snap *store.Snapshot) error {
	next := map[string]*knownStore{}
	count := 0
	for found, err := range storesAfter(ctx, snap, "") {
		if err != nil {
			return err
		}
		count++
		if found.isNotable() {
			next[found.id] = found
		}
	}
	c.byID = next
	c.revision = snap.Revision()
	c.scanned = count
	return nil
}

// EndSuspension makes a store answer from its incomplete data, and keeps its staleness limit. It
// returns the suspension, or nil if there was none. s is nil if OpenFGA's API is off.
func (s *Service) EndSuspension(ctx context.Context, id string) (ended *pembav1.Suspension, err error) {
	if s == nil {
		return nil, errNoStores
	}
	err = s.update(ctx, id, func(v *View) error {
		ended = v.describeSuspension()
		if ended == nil {
			return nil
		}
		doc := v.storeDocument
		doc.Suspended = ""
		return v.save(ctx, doc)
	})
	return ended, err
}
