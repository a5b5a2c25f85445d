// Package openfga copies the stores of an OpenFGA into Pemba, with their ids and times, and
// follows them until the switch.
//
// A store in Pemba either holds a state that the source had, or is suspended and answers
// no checks. The first copy replays the history into a suspended store, and compare.go makes
// its tuples equal to the source's. From then on, step.go moves it from one state of the
// source to the next: window.go reads such a state from the changes, history.go corrects
// their order, and write.go stores them together with new models and the progress.
// superseded.go keeps them from undoing what clients have written to Pemba since, and
// discard.go does the same for whole copies.
//
// run.go schedules the stores, lag.go reports on them, client.go calls the source, verify.go
// compares answers, and file.go imports a store file.
package openfga

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/protocol/staleness"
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
	Settle     time.Duration // how long a write at the source can take
	Checks     int           // to verify each store by; 0 verifies nothing
	Forever    bool          // Follow comes next, so Copy keeps finished stores up to date

	// DiscardThrough lets Replace undo what clients have done to an imported store, up to this revision.
	DiscardThrough uint64

	Interval     time.Duration  // between the steps of a store during Copy; 0 means a second
	CompareEvery time.Duration  // how often Follow compares all tuples; 0 means never
	MaxStaleness *time.Duration // after which a store stops answering; 0 means never, and nil keeps the stored limit

	// Explain puts an explanation of Pemba into words.
	Explain func(*pembav1.ExplainResponse, error) string
}

// Import is one run of an import.
type Import struct {
	Config
	from, to fga.OpenFGAServiceClient
	imports  pembav1.StoreServiceClient
	stores   []*store
	listedAt time.Time     // when stores was read
	turns    chan struct{} // held by a store that is copied or compared
	followed atomic.Int64  // changes applied since the copy

	documents pembav1.DocumentServiceClient
	skipped   map[string]bool // ids of the stores that Pemba has deleted
}

// New prepares an import.
func New(c Config) *Import {
	retrying := func(conn grpc.ClientConnInterface) *patient {
		return &patient{ClientConnInterface: conn, backoff: migrate.Backoff{Reporter: c.Reporter}, calls: make(chan struct{}, callsAtOnce)}
	}
	source, pemba := retrying(c.Source), retrying(c.Pemba)
	c.Interval = cmp.Or(c.Interval, time.Second)
	return &Import{
		Config: c, from: fga.NewOpenFGAServiceClient(source), to: fga.NewOpenFGAServiceClient(pemba), imports: pembav1.NewStoreServiceClient(pemba),
		turns:     make(chan struct{}, storesAtOnce),
		documents: pembav1.NewDocumentServiceClient(pemba), skipped: map[string]bool{},
	}
}

// Result is what a run did with one store.
type Result struct {
	ID           string           `json:"id"`
	Name         string           `json:"name"`
	Models       int              `json:"models"`
	ModelID      string           `json:"model_id,omitempty"` // of a store file's model, whether or not it is new
	Changes      int              `json:"changes"`            // sent to Pemba by this run
	Tuples       int              `json:"tuples"`             // in Pemba
	Verification *migrate.Verdict `json:"verification,omitempty"`
	Repaired     int              `json:"repaired,omitempty"` // tuples on which the history and the source's tuples disagreed
	LeftOut      *Findings        `json:"left_out,omitempty"` // what was not copied
	Ignored      *Findings        `json:"ignored,omitempty"`  // tuples that the newest model does not count
	Error        string           `json:"error,omitempty"`    // why the store failed
}

// store is the import of one store.
type store struct {
	*Import
	Result
	limit    staleness.Limit // which the next write stores
	original *fga.Store
	unlisted bool // the source's catalog lacked it from the start, so it cannot show a deletion

	// mu serializes the steps that concurrent checks take. Otherwise one goroutine owns the store.
	mu sync.Mutex

	// What Pemba has.
	opened, begun bool // begun outlasts a failed write, so that --replace is done once
	progress      progress
	saved         string // the progress as Pemba has it
	state         *pembav1.ImportState
	newest        string // the id of a model
	mirror        bool   // only imports had written tuples when Pemba was last asked

	models  []*model                  // oldest first
	pending []*fga.AuthorizationModel // read, but not yet imported; oldest first
	roles   roles

	applied map[changeID]int         // the changes after the token; nil until recovered from the progress
	seen    map[changeID]time.Time   // when each was first read
	suspect map[string]bool          // keys whose changes did not add up
	recheck map[string]*fga.TupleKey // keys to read in the next step
	scan    *comparison              // the one in progress

	steppedAt, comparedAt time.Time
	differs               bool // the last comparison left differences
	warned                map[string]bool
	standing              atomic.Pointer[standing]
	deleted               atomic.Bool // at the source; only for a store that --store names
}

const (
	pageSize     = 100 // the most that OpenFGA allows
	storesAtOnce = 4   // that are copied or compared
	callsAtOnce  = 16  // to each server
)

// sourceStore returns a store that --store names. OpenFGA also serves models and tuples under an
// id that is not in its catalog, because the store was never created or has been deleted.
func (m *Import) sourceStore(ctx context.Context, id string) (_ *fga.Store, unlisted bool, _ error) {
	s, err := m.from.GetStore(ctx, &fga.GetStoreRequest{StoreId: id})
	if err == nil {
		return &fga.Store{Id: id, Name: s.GetName(), CreatedAt: s.GetCreatedAt(), UpdatedAt: s.GetUpdatedAt()}, false, nil
	}
	unlisted = isUnlisted(err)
	if !unlisted && status.Code(err) != codes.PermissionDenied { // the credentials of a hosted store may read its content only
		return nil, false, err
	}
	models, modelsErr := m.from.ReadAuthorizationModels(ctx, &fga.ReadAuthorizationModelsRequest{StoreId: id, PageSize: wrapperspb.Int32(1)})
	if modelsErr != nil {
		return nil, false, modelsErr
	}
	if unlisted && len(models.GetAuthorizationModels()) == 0 { // a mistyped id
		return nil, false, err
	}
	return &fga.Store{Id: id, Name: id}, unlisted, nil
}

func isUnlisted(err error) bool {
	refused, ok := errors.AsType[*SourceError](err)
	return ok && refused.name == "store_id_not_found"
}

func listStores(ctx context.Context, api fga.OpenFGAServiceClient) (stores []*fga.Store, err error) {
	err = pages(func(token string) (string, error) {
		page, err := api.ListStores(ctx, &fga.ListStoresRequest{PageSize: wrapperspb.Int32(pageSize), ContinuationToken: token})
		stores = append(stores, page.GetStores()...)
		return page.GetContinuationToken(), err
	})
	return stores, err
}

var errSamePage = errors.New("the server returned the same page again; does a proxy drop the continuation token?")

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

// open creates the store in Pemba, or finds out how far its import has come.
func (s *store) open(ctx context.Context) (err error) {
	if s.opened {
		return nil
	}
	if s.original == nil {
		s.original, s.unlisted, err = s.sourceStore(ctx, s.ID)
		if err != nil {
			return err
		}
		if s.unlisted {
			s.Reporter.Note("the source has models for store %s, but does not list it: it was never created, or has been deleted", s.ID)
		}
	}
	s.Name = cmp.Or(s.original.GetName(), s.ID)
	s.applied = nil
	s.scan = nil
	needsMark, err := s.checkNotDeleted(ctx, s.ID)
	if err != nil {
		return err
	}
	_, err = s.imports.ImportStore(ctx, &pembav1.ImportStoreRequest{StoreId: s.ID, Name: s.Name, CreatedAt: s.original.GetCreatedAt(), UpdatedAt: s.original.GetUpdatedAt()})
	if err == nil && needsMark {
		err = s.mark(ctx)
	}
	if err == nil {
		err = s.loadProgress(ctx)
	}
	first := s.saved == "" || s.progress.File
	// A copy whose store has not answered since it began continues as if it had not been interrupted.
	resumes := s.progress.Copying && s.state.GetSuspended() == incomplete().Suspended
	ownWrites := !s.mirror && !first && !resumes
	if err == nil && ownWrites && s.Replace && !s.begun {
		err = s.checkDiscard(ctx)
	}
	mayCopy := s.Replace || !ownWrites
	switch {
	case err != nil:
	case !s.Replace && s.Tuples > 0 && first:
		err = migrate.Conflictf("Pemba has this store with tuples of its own; --replace makes it a copy of the source, and deletes all other tuples")
	case s.progress.Copying && !mayCopy && !s.begun:
		err = errOwnWrites
	case s.progress.Copying, s.awaitsCopy() && mayCopy, s.Replace && !s.begun:
		err = s.write(ctx, batch{after: progress{Unchecked: true, Copying: true, Since: time.Now().Add(-maxSkew - s.Settle)}, state: incomplete(), mirror: true})
	case first:
		err = s.write(ctx, batch{after: progress{Unchecked: true}, state: incomplete(), mirror: true})
	}
	s.opened = err == nil
	s.begun = s.begun || s.opened
	return err
}

// awaitsCopy reports whether --from-tuples asks for a copy that has not begun. If clients have
// written to the store, open begins none, and the tuples must be equal already.
func (s *store) awaitsCopy() bool { return s.FromTuples && s.progress.Since.IsZero() }

var errOwnWrites = migrate.Conflictf("Pemba's store may have writes of its own, which copying the tuples would undo; --replace makes it a copy of the source")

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
	calls   chan struct{}
}

func (p *patient) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) (last error) {
	backoff := p.backoff
	dispensable := method == fga.OpenFGAService_Check_FullMethodName || method == fga.OpenFGAService_ReadAssertions_FullMethodName
	err := backoff.Do(ctx, func() error {
		p.calls <- struct{}{}
		last = p.ClientConnInterface.Invoke(ctx, method, request, reply, options...)
		<-p.calls
		if refused, ok := errors.AsType[*SourceError](last); last == nil || (ok && (refused.name != "" || refused.pause > 0)) {
			p.reached.Store(true)
		}
		if ctx.Err() == nil && (!p.reached.Load() || (dispensable && unanswerable(last))) {
			return nil
		}
		return last
	})
	if err != nil {
		return err
	}
	return last
}
