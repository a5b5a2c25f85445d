package openfga

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/lib/retry"
)

// Copy brings every store up to date, and verifies it. A store that fails does not stop the
// others: its result has the error, and the first such error is returned too.
func (m *Import) Copy(ctx context.Context) ([]Result, error) {
	if err := migrate.CheckDiscard(ctx, m.Pemba, m.DiscardThrough); err != nil {
		return nil, err
	}
	if _, err := m.findStores(ctx); err != nil {
		return nil, err
	}
	if err := m.reportOrphans(ctx); err != nil {
		m.Reporter.Note("warning: cannot tell whether the source has deleted stores: %v", err)
	}
	results := make([]Result, len(m.stores))
	failures := make([]error, len(m.stores))
	var copying, running sync.WaitGroup
	copied := make(chan struct{})
	for i, s := range m.stores {
		copying.Add(1)
		running.Go(func() {
			err := s.copy(ctx)
			results[i] = s.Result
			if err != nil {
				results[i].Error = err.Error()
				failures[i] = fmt.Errorf("store %s %q: %w", s.ID, s.Name, err)
				s.fail(err)
			}
			copying.Done()
			if m.Forever {
				s.follow(ctx, copied)
			}
		})
	}
	copying.Wait()
	close(copied)
	running.Wait()
	return results, cmp.Or(ctx.Err(), cmp.Or(failures...))
}

// reportOrphans names the stores of earlier runs that the source does not list.
func (m *Import) reportOrphans(ctx context.Context) error {
	if len(m.Stores) > 0 {
		return nil
	}
	listed := map[string]bool{}
	for _, s := range m.stores {
		listed[s.ID] = true
	}
	stored, err := listStores(ctx, m.to)
	if err != nil {
		return err
	}
	for _, own := range stored {
		if listed[own.GetId()] {
			continue
		}
		s := m.newStore(own.GetId(), nil)
		if err := s.loadProgress(ctx); err != nil {
			return err
		}
		if s.saved != "" && !s.progress.File {
			m.Reporter.Note("warning: store %s %q was imported, but this source does not have it; Pemba keeps it", s.ID, own.GetName())
		}
	}
	return nil
}

func (s *store) copy(ctx context.Context) error {
	if err := s.open(ctx); err != nil {
		return err
	}
	if err := s.awaitTurn(ctx); err != nil {
		return err
	}
	defer func() { <-s.turns }()
	var c *comparison
	err := s.advance(ctx)
	if err == nil && (s.Checks > 0 || s.progress.Unchecked || s.awaitsCopy()) {
		c, err = s.compare(ctx)
	}
	if err == nil && s.awaitsCopy() && s.differs {
		return errOwnWrites
	}
	if err == nil {
		err = s.syncAssertions(ctx)
	}
	if err != nil {
		return err
	}
	if s.Checks > 0 {
		if err := s.verify(ctx, c); err != nil {
			return fmt.Errorf("it is copied, but not verified: %w", err)
		}
	}
	if why := s.state.GetSuspended(); why != "" {
		return fmt.Errorf("it is suspended: %s; run the import again", why)
	}
	return s.count(ctx)
}

// awaitTurn waits until the store may be copied or compared. A store that has readers
// already is followed meanwhile.
func (s *store) awaitTurn(ctx context.Context) error {
	for {
		select {
		case s.turns <- struct{}{}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(s.Interval):
		}
		if s.Forever && !s.progress.Unchecked {
			if err := s.advance(ctx); err != nil {
				return err
			}
		}
	}
}

// Follow brings every store up to date after each interval, until ctx ends. Each store has
// its own goroutine, so that none waits for another.
func (m *Import) Follow(ctx context.Context, interval time.Duration) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m.Interval = interval
	m.followed.Store(0)
	lag := &lagReport{Import: m}
	stops := map[*store]context.CancelFunc{}
	lag.listed.Store(&listing{at: m.listedAt, stores: m.stores, beforeCopy: true})
	running.Go(func() { lag.run(ctx) })
	loop := retry.Loop{
		Retryable: func(err error) bool { return !retry.RefusedKey(err) },
		Notify: func(err error, pause time.Duration) {
			m.Reporter.Note("warning: cannot list the stores: %v; retrying in %v", err, pause)
		},
	}
	for pause := time.Duration(0); ; pause = interval {
		for _, s := range m.stores {
			if stops[s] == nil {
				following, stop := context.WithCancel(ctx)
				stops[s] = stop
				running.Go(func() { s.follow(following, nil) })
			}
		}
		if err := cmp.Or(retry.Sleep(ctx, pause), m.allEnded()); err != nil {
			return err
		}
		var deleted []*store
		if err := loop.Run(ctx, func() (err error) { deleted, err = m.findStores(ctx); return err }); err != nil {
			return err
		}
		for _, s := range deleted {
			m.Reporter.Note("store %s was deleted at the source; Pemba keeps it", s.ID)
			stops[s]()
			delete(stops, s)
		}
		lag.listed.Store(&listing{at: m.listedAt, stores: m.stores})
	}
}

// Follows reports whether the source had a store when it was last asked. It must not be called
// during Copy or Follow.
func (m *Import) Follows(id string) bool {
	return slices.ContainsFunc(m.stores, func(s *store) bool { return s.ID == id })
}

// allEnded returns an error if conflicts have ended the following of every store.
func (m *Import) allEnded() (err error) {
	for _, s := range m.stores {
		st := s.standing.Load()
		if !st.ended() {
			return nil
		}
		err = fmt.Errorf("store %s: %w", s.ID, st.failure)
	}
	return err
}

// follow repeats rounds until ctx ends, stop is closed, or another import takes the store.
func (s *store) follow(ctx context.Context, stop <-chan struct{}) {
	for told := ""; !s.standing.Load().ended(); {
		select {
		case <-ctx.Done():
			return
		case <-stop:
			return
		case <-time.After(s.Interval):
		}
		err := s.round(ctx)
		if err == nil || ctx.Err() != nil {
			told = ""
			continue
		}
		s.fail(err)
		if err.Error() != told {
			told = err.Error()
			s.Reporter.Note("warning: store %s is not up to date: %v", s.ID, err)
		}
	}
}

func (s *store) round(ctx context.Context) error {
	if len(s.Stores) > 0 && !s.unlisted { // OpenFGA goes on serving the changes of a deleted store
		_, err := s.from.GetStore(ctx, &fga.GetStoreRequest{StoreId: s.ID})
		if isUnlisted(err) && s.begun {
			s.deleted.Store(true)
			return nil
		}
	}
	if err := s.open(ctx); err != nil {
		return err
	}
	if s.replaying() || (s.CompareEvery > 0 && time.Since(s.comparedAt) >= s.CompareEvery) {
		if err := s.awaitTurn(ctx); err != nil {
			return err
		}
		_, err := s.compare(ctx)
		<-s.turns
		if err != nil {
			return err
		}
	}
	if err := s.advance(ctx); err != nil {
		return err
	}
	return s.syncAssertions(ctx)
}

// findStores updates the list of stores, and returns those that the source has deleted.
func (m *Import) findStores(ctx context.Context) (deleted []*store, err error) {
	known := map[string]*store{}
	now := []*store{}
	asked := time.Now()
	for _, s := range m.stores {
		known[s.ID] = s
	}
	keep := func(id string, original *fga.Store) {
		if known[id] == nil {
			known[id] = m.newStore(id, original)
		}
		now = append(now, known[id])
		delete(known, id)
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(m.Stores))) {
		if m.stores == nil || (known[id] != nil && !known[id].deleted.Load()) {
			keep(id, nil)
		}
	}
	if len(m.Stores) == 0 {
		listed, err := listStores(ctx, m.from)
		if err != nil {
			return nil, err
		}
		for _, original := range listed {
			if known[original.GetId()] == nil {
				skip, err := m.skips(ctx, original.GetId())
				if err != nil {
					return nil, err
				}
				if skip {
					continue
				}
			}
			keep(original.GetId(), original)
		}
	}
	m.stores = now
	m.listedAt = asked
	return slices.Collect(maps.Values(known)), nil
}

func (m *Import) newStore(id string, original *fga.Store) *store {
	s := &store{
		Import: m, original: original, Result: Result{ID: id}, comparedAt: time.Now(), roles: roles{map[string]bool{}, map[string]bool{}},
		seen: map[changeID]time.Time{}, suspect: map[string]bool{}, recheck: map[string]*fga.TupleKey{}, warned: map[string]bool{},
	}
	s.standing.Store(&standing{problem: "it is not copied yet"})
	return s
}
