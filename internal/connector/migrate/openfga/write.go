package openfga

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/internal/cli/refusal"
	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/protocol/staleness"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// progress is how far the import of a store has come. Pemba keeps it as JSON.
type progress struct {
	Token   string    `json:"token,omitempty"`   // of the source's changes; those before it are settled and applied
	Since   time.Time `json:"since,omitzero"`    // where they begin if the tuples were copied
	Copying bool      `json:"copying,omitempty"` // a copy of the tuples has not ended
	File    bool      `json:"file,omitempty"`    // the store comes from a file
	Batch   string    `json:"batch"`             // random: shows whether a batch whose answer was lost is written

	Ahead     ahead     `json:"ahead,omitzero"`      // what is applied after Token
	Unchecked bool      `json:"unchecked,omitempty"` // the store is suspended until its tuples are compared
	Repaired  time.Time `json:"repaired,omitzero"`   // when tuples were last taken from a comparison
	Lossy     bool      `json:"lossy,omitempty"`     // a tuple is left out that a new model could make a ban

	Staleness staleness.Limit `json:"staleness,omitzero"` // the server reads it too
}

// Limits of one transaction.
const (
	batchChanges = 10_000
	batchBytes   = 640 << 10 // as JSON, contexts can be six times as large
)

// batch is one transaction, and the progress after it.
type batch struct {
	changes []*pembav1.TupleChange
	models  [][]byte
	state   *pembav1.ImportState // nil leaves it unchanged
	mirror  bool
	after   progress
}

func (b *batch) add(k *fga.TupleKey, remove bool, at *timestamppb.Timestamp) {
	b.changes = append(b.changes, &pembav1.TupleChange{Tuple: wireTuple(k), Delete: remove, Time: at})
}

// fitting returns how many of the first messages fit into a request: at least one.
func fitting[M proto.Message](messages []M, most int) int {
	bytes := 0
	for i, m := range messages {
		bytes += proto.Size(m)
		if i == most || (i > 0 && bytes > batchBytes) {
			return i
		}
	}
	return len(messages)
}

func wireTuple(k *fga.TupleKey) *pembav1.Tuple {
	return &pembav1.Tuple{User: k.GetUser(), Relation: k.GetRelation(), Object: k.GetObject(), Condition: k.GetCondition().GetName(), Context: k.GetCondition().GetContext()}
}

func (s *store) loadProgress(ctx context.Context) error {
	described, err := s.imports.DescribeStore(ctx, &pembav1.DescribeStoreRequest{StoreId: s.ID})
	if err != nil {
		return err
	}
	s.Tuples = int(described.GetTuples())
	s.saved = described.GetImportProgress()
	s.progress = progress{}
	s.newest = described.GetModelId()
	s.state = described.GetImportState()
	s.mirror = described.GetMirror()
	if s.saved != "" && json.Unmarshal([]byte(s.saved), &s.progress) != nil && !s.Replace {
		return migrate.Conflictf("another program has imported this store; --replace starts over")
	}
	s.limit = s.storedLimit().With(s.MaxStaleness)
	return nil
}

// storedLimit returns the limit that a run takes over. One that does not follow ends the migration,
// and so removes it.
func (s *store) storedLimit() staleness.Limit {
	switch {
	case !s.Forever:
		return staleness.Limit{}
	case s.progress.Staleness == (staleness.Limit{}) && s.state.GetStaleAt() != nil && s.state.GetCurrentAsOf() != nil:
		// Earlier releases stored only the deadline.
		return staleness.Limit{Max: s.state.GetStaleAt().AsTime().Sub(s.state.GetCurrentAsOf().AsTime())}
	}
	return s.progress.Staleness
}

func incomplete() *pembav1.ImportState {
	return &pembav1.ImportState{Suspended: "its copy is incomplete"}
}

// publish writes changes and the pending models so that readers see all of them or none. If
// they take several transactions, the store is suspended in between.
func (s *store) publish(ctx context.Context, b batch) error {
	added := s.addedModels()
	inOne := fitting(b.changes, batchChanges) == len(b.changes) && fitting(added, pageSize) == len(added)
	if inOne && !s.progress.Unchecked {
		for _, m := range added {
			encoded, err := proto.Marshal(m)
			if err != nil {
				return err
			}
			b.models = append(b.models, encoded)
		}
		return s.write(ctx, b)
	}
	if err := s.suspend(ctx, "its changes do not fit into one transaction"); err != nil {
		return err
	}
	if err := s.importModels(ctx); err != nil {
		return err
	}
	for n := fitting(b.changes, batchChanges); n < len(b.changes); n = fitting(b.changes, batchChanges) {
		if err := s.write(ctx, batch{changes: b.changes[:n], after: s.progress}); err != nil {
			return err
		}
		b.changes = b.changes[n:]
	}
	return s.write(ctx, b)
}

// suspend stops the store from answering, unless it has stopped already.
func (s *store) suspend(ctx context.Context, why string) error {
	if s.progress.Unchecked && s.state.GetSuspended() != "" {
		return nil
	}
	after := s.progress
	after.Unchecked = true
	if err := s.write(ctx, batch{after: after, state: incomplete()}); err != nil {
		return err
	}
	s.Reporter.Note("store %s is suspended while it catches up: %s", s.ID, why)
	return nil
}

// write writes a batch, exactly once.
func (s *store) write(ctx context.Context, b batch) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	b.after.Batch = rand.Text()
	b.after.Staleness = s.limit
	encoded, err := json.Marshal(b.after)
	if err != nil {
		return err
	}
	writing, written := withGrace(ctx)
	defer written()
	_, err = s.imports.ImportChanges(writing, &pembav1.ImportChangesRequest{
		StoreId: s.ID, Changes: b.changes, Models: b.models, State: b.state, MarkMirror: b.mirror, PreviousProgress: s.saved, Progress: string(encoded),
	})
	if refusal.ImportBesideSource.Matches(err) {
		return migrate.Conflictf("%v", err)
	}
	if status.Code(err) == codes.Aborted {
		if err = s.loadProgress(ctx); err == nil && s.progress.Batch != b.after.Batch {
			return migrate.Conflictf("another `pemba import openfga` writes to it; run one at a time")
		}
	}
	if err != nil {
		s.opened = false // the batch may be written or not
		return err
	}
	s.saved = string(encoded)
	s.progress = b.after
	s.state = cmp.Or(b.state, s.state)
	s.Changes += len(b.changes)
	s.Reporter.Progress("changes applied", len(b.changes))
	return nil
}

// grace is how long an interrupted import waits for the write that is under way.
const grace = 10 * time.Second

// withGrace returns a context that ends some time after ctx. A write that was given up could
// still be applied after the next run has begun, which would mistake it for another import's.
func withGrace(ctx context.Context) (context.Context, func()) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(grace, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}
