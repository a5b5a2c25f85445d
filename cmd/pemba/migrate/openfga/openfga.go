// Package openfga copies the stores of an OpenFGA into Pemba, with their ids and times, and
// follows them until the switch.
//
// A store's changes are its whole history in order, so copying, resuming and following are
// one loop. Pemba stores the place in that history in the transaction of each batch.
//
// client.go calls the source, models.go and changes.go copy a store, verify.go compares it,
// and file.go imports a store file.
package openfga

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Config describes an import.
type Config struct {
	Source   *Source                  // nil for a file
	Pemba    grpc.ClientConnInterface // its errors have gRPC's codes, not OpenFGA's
	Reporter migrate.Reporter

	Stores     []string      // ids; none means all
	FromTuples bool          // copy the tuples instead of their history, unless that was done
	Replace    bool          // copy the tuples, whatever Pemba's store has
	Settle     time.Duration // how old a change must be to be taken
	Checks     int           // to verify each store by; 0 verifies nothing
	Forever    bool          // keep trying while a server is away

	// Explain puts an explanation of Pemba into words.
	Explain func(*pembav1.ExplainResponse, error) string
}

// Import is one run of an import.
type Import struct {
	Config
	from, to fga.OpenFGAServiceClient
	imports  pembav1.StoreServiceClient
	stores   []*store
}

// New prepares an import.
func New(c Config) *Import {
	backoff := migrate.Backoff{Reporter: c.Reporter, Forever: c.Forever}
	source, pemba := &patient{ClientConnInterface: c.Source, backoff: backoff}, &patient{ClientConnInterface: c.Pemba, backoff: backoff}
	return &Import{Config: c, from: fga.NewOpenFGAServiceClient(source), to: fga.NewOpenFGAServiceClient(pemba), imports: pembav1.NewStoreServiceClient(pemba)}
}

// Result is what a run did with one store.
type Result struct {
	ID           string           `json:"id"`
	Name         string           `json:"name"`
	Models       int              `json:"models"`
	Changes      int              `json:"changes"` // sent to Pemba by this run
	Tuples       int              `json:"tuples"`  // in Pemba
	Verification *migrate.Verdict `json:"verification,omitempty"`
}

// store is the import of one store.
type store struct {
	*Import
	Result
	original *fga.Store

	models     []*model // oldest first
	assertedAt time.Time
	warning    sync.Once // about users without a type
	opened     bool
	progress   progress
	saved      string // the progress as Pemba has it
}

const (
	pageSize     = 100 // the most that OpenFGA allows
	storesAtOnce = 4
)

// Copy brings every store up to date, and verifies it.
func (m *Import) Copy(ctx context.Context) ([]Result, error) {
	err := m.eachStore(ctx, func(ctx context.Context, s *store) error {
		if err := s.sync(ctx); err != nil {
			return err
		}
		if m.Checks > 0 {
			if err := s.verify(ctx); err != nil {
				return fmt.Errorf("it is copied, but not verified: %w", err)
			}
		}
		return s.count(ctx)
	})
	results := make([]Result, len(m.stores))
	for i, s := range m.stores {
		results[i] = s.Result
	}
	return results, err
}

// Follow brings every store up to date after each interval, until ctx ends.
func (m *Import) Follow(ctx context.Context, interval time.Duration) error {
	var applied atomic.Int64
	for told := int64(-1); ; {
		before := applied.Load()
		err := m.eachStore(ctx, func(ctx context.Context, s *store) error {
			s.Changes = 0
			err := s.sync(ctx)
			applied.Add(int64(s.Changes))
			if _, refused := errors.AsType[*SourceError](err); refused && s.deleted(ctx) {
				return nil // the next round reports it
			}
			return err
		})
		if err != nil {
			return err
		}
		if applied.Load() == before && told != before {
			told = before
			m.Reporter.Note("0 behind; %d applied since the copy", told)
		}
		if err := migrate.Pause(ctx, interval); err != nil {
			return err
		}
	}
}

// deleted reports whether the source has certainly stopped listing the store.
func (s *store) deleted(ctx context.Context) bool {
	listed, err := s.sourceStores(ctx)
	return err == nil && !slices.ContainsFunc(listed, func(l *fga.Store) bool { return l.GetId() == s.ID })
}

// eachStore finds out which stores the source has now, and calls f for each.
func (m *Import) eachStore(ctx context.Context, f func(context.Context, *store) error) error {
	listed, err := m.sourceStores(ctx)
	if err != nil {
		return err
	}
	known := map[string]*store{}
	for _, s := range m.stores {
		known[s.ID] = s
	}
	m.stores = nil
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(storesAtOnce)
	for _, original := range listed {
		s := known[original.GetId()]
		if s == nil {
			s = &store{Import: m, original: original, Result: Result{ID: original.GetId(), Name: original.GetName()}}
		}
		delete(known, s.ID)
		m.stores = append(m.stores, s)
		group.Go(func() error {
			if err := f(ctx, s); err != nil {
				return fmt.Errorf("store %s %q: %w", s.ID, s.Name, err)
			}
			return nil
		})
	}
	for _, s := range known {
		m.Reporter.Note("store %s %q was deleted at the source; Pemba keeps it", s.ID, s.Name)
	}
	return group.Wait()
}

func (m *Import) sourceStores(ctx context.Context) (stores []*fga.Store, err error) {
	if len(m.Stores) == 0 {
		return listStores(ctx, m.from)
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(m.Stores))) {
		s, err := m.from.GetStore(ctx, &fga.GetStoreRequest{StoreId: id})
		if status.Code(err) == codes.PermissionDenied { // the credentials of a hosted store may read its content only
			s = &fga.GetStoreResponse{Name: id}
			_, err = m.from.ReadAuthorizationModels(ctx, &fga.ReadAuthorizationModelsRequest{StoreId: id, PageSize: wrapperspb.Int32(1)})
		}
		if err != nil {
			return nil, err
		}
		stores = append(stores, &fga.Store{Id: id, Name: s.GetName(), CreatedAt: s.GetCreatedAt(), UpdatedAt: s.GetUpdatedAt()})
	}
	return stores, nil
}

func listStores(ctx context.Context, api fga.OpenFGAServiceClient) (stores []*fga.Store, err error) {
	err = pages(func(token string) (string, error) {
		page, err := api.ListStores(ctx, &fga.ListStoresRequest{PageSize: wrapperspb.Int32(pageSize), ContinuationToken: token})
		stores = append(stores, page.GetStores()...)
		return page.GetContinuationToken(), err
	})
	return stores, err
}

var errSamePage = errors.New("the server answers with the same page again; does a proxy drop the continuation token?")

// pages calls read with the token that it returned last, until there is none.
func pages(read func(token string) (next string, err error)) error {
	for token := ""; ; {
		next, err := read(token)
		if err != nil || next == "" {
			return err
		}
		if next == token {
			return errSamePage
		}
		token = next
	}
}

// sync brings a store up to date.
func (s *store) sync(ctx context.Context) error {
	if !s.opened {
		if err := s.open(ctx); err != nil {
			return err
		}
		s.opened = true
	}
	if err := s.syncModels(ctx); err != nil {
		return err
	}
	return s.replay(ctx, func(string) {})
}

// open creates the store in Pemba or finds out how far it has come, and copies the tuples
// if its history is not to be used.
func (s *store) open(ctx context.Context) error {
	_, err := s.imports.ImportStore(ctx, &pembav1.ImportStoreRequest{StoreId: s.ID, Name: s.Name, CreatedAt: s.original.GetCreatedAt(), UpdatedAt: s.original.GetUpdatedAt()})
	if err == nil {
		err = s.loadProgress(ctx)
	}
	switch {
	case err != nil:
		return err
	case !s.Replace && s.Tuples > 0 && (s.saved == "" || s.progress.File):
		return migrate.Conflictf("Pemba has this store with tuples of its own; --replace makes it a copy of the source, and deletes all other tuples")
	case s.Replace, s.progress.Copying, s.FromTuples && s.progress.Since.IsZero():
		return s.copyTuples(ctx)
	}
	return nil
}

func (s *store) count(ctx context.Context) error {
	described, err := s.imports.DescribeStore(ctx, &pembav1.DescribeStoreRequest{StoreId: s.ID})
	s.Tuples = int(described.GetTuples())
	return err
}

// patient repeats calls that fail for the moment. A server that has never answered is not
// waited for: more likely, its address is wrong.
type patient struct {
	grpc.ClientConnInterface
	backoff migrate.Backoff
	reached atomic.Bool
}

func (p *patient) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) (last error) {
	backoff := p.backoff
	err := backoff.Do(ctx, func() error {
		last = p.ClientConnInterface.Invoke(ctx, method, request, reply, options...)
		if refused, ok := errors.AsType[*SourceError](last); last == nil || ok && (refused.name != "" || refused.pause > 0) {
			p.reached.Store(true)
		}
		if ctx.Err() == nil && (!p.reached.Load() || method == fga.OpenFGAService_Check_FullMethodName && unanswerable(last)) {
			return nil
		}
		return last
	})
	if err != nil {
		return err
	}
	return last
}
