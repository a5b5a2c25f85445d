package openfga

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// progress is how far the import of a store has come. Pemba keeps it as JSON.
type progress struct {
	Token   string    `json:"token,omitempty"`   // of the source's changes
	Since   time.Time `json:"since,omitzero"`    // where they begin if the tuples were copied
	Copying bool      `json:"copying,omitempty"` // a copy of the tuples has not ended
	File    bool      `json:"file,omitempty"`    // the store comes from a file
	Batch   string    `json:"batch"`             // random: shows whether a batch whose answer was lost is written
}

const (
	batchChanges = 9_000       // a batch is full with this many; the page that fills it still fits
	batchBytes   = 512 << 10   // or with this size
	maxSkew      = time.Minute // between the source's clock and ours
)

// batch is changes that are written together, and the progress after them.
type batch struct {
	changes []*pembav1.TupleChange
	bytes   int
	after   progress
}

func (b *batch) add(k *fga.TupleKey, remove bool, at *timestamppb.Timestamp) {
	c := &pembav1.TupleChange{Tuple: wireTuple(k), Delete: remove, Time: at}
	b.changes, b.bytes = append(b.changes, c), b.bytes+proto.Size(c)
}

func (b *batch) full() bool { return len(b.changes) >= batchChanges || b.bytes >= batchBytes }

func wireTuple(k *fga.TupleKey) *pembav1.Tuple {
	return &pembav1.Tuple{User: k.GetUser(), Relation: k.GetRelation(), Object: k.GetObject(), Condition: k.GetCondition().GetName(), Context: k.GetCondition().GetContext()}
}

func (s *store) loadProgress(ctx context.Context) error {
	described, err := s.imports.DescribeStore(ctx, &pembav1.DescribeStoreRequest{StoreId: s.ID})
	if err != nil {
		return err
	}
	s.Tuples, s.saved, s.progress = int(described.GetTuples()), described.GetImportProgress(), progress{}
	if s.saved != "" && json.Unmarshal([]byte(s.saved), &s.progress) != nil && !s.Replace {
		return migrate.Conflictf("another program has imported this store; --replace starts over")
	}
	return nil
}

// write writes a batch, exactly once.
func (s *store) write(ctx context.Context, b batch) error {
	if half := len(b.changes) / 2; b.bytes > 2*batchBytes && half > 0 { // a page of large contexts; its token comes with the last part
		if err := s.write(ctx, batch{b.changes[:half], b.bytes - size(b.changes[half:]), s.progress}); err != nil {
			return err
		}
		return s.write(ctx, batch{b.changes[half:], size(b.changes[half:]), b.after})
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	b.after.Batch = rand.Text()
	encoded, err := json.Marshal(b.after)
	if err != nil {
		return err
	}
	writing, written := withGrace(ctx)
	defer written()
	_, err = s.imports.ImportChanges(writing, &pembav1.ImportChangesRequest{StoreId: s.ID, Changes: b.changes, PreviousProgress: s.saved, Progress: string(encoded)})
	if status.Code(err) == codes.Aborted {
		if err = s.loadProgress(ctx); err == nil && s.progress.Batch != b.after.Batch {
			return migrate.Conflictf("another `pemba import openfga` writes to it; run one at a time")
		}
	}
	if err != nil {
		return err
	}
	s.saved, s.progress = string(encoded), b.after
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

func size(changes []*pembav1.TupleChange) (bytes int) {
	for _, c := range changes {
		bytes += proto.Size(c)
	}
	return bytes
}

// replay applies the changes that the source has up to now, one batch while the next is
// read. It calls changed with the key of each.
func (s *store) replay(ctx context.Context, changed func(key string)) error {
	writing, ctx := errgroup.WithContext(ctx)
	writing.SetLimit(1)
	began, at := time.Now(), s.progress
	for more := true; more; {
		b := batch{after: at}
		var err error
		for more && !b.full() {
			more, err = s.readChanges(ctx, &b, began, changed)
		}
		at = b.after
		writing.Go(func() error {
			if err != nil || b.after.Token == s.progress.Token {
				return err
			}
			return s.write(ctx, b) // if the batch before has failed, ctx has ended
		})
	}
	return writing.Wait()
}

// readChanges adds a page to a batch, and reports whether changes from before began may follow.
//
// OpenFGA orders changes by when their write began, not by when it was committed. So a slow
// write can appear before a token that was handed out already, and would never be read. That
// is why a page with young changes is read again once they have settled.
func (s *store) readChanges(ctx context.Context, b *batch, began time.Time, changed func(key string)) (more bool, err error) {
	request := &fga.ReadChangesRequest{StoreId: s.ID, PageSize: wrapperspb.Int32(pageSize), ContinuationToken: b.after.Token}
	if b.after.Token == "" && !b.after.Since.IsZero() {
		request.StartTime = timestamppb.New(b.after.Since)
	}
	page, err := s.from.ReadChanges(ctx, request)
	if err != nil || len(page.Changes) == 0 {
		return false, err
	}
	if age := time.Since(lastTime(page)); s.Settle > 0 && age < s.Settle && age > -maxSkew {
		if err := migrate.Pause(ctx, s.Settle-max(age, 0)); err != nil {
			return false, err
		}
		request.PageSize.Value = int32(len(page.Changes))
		if page, err = s.from.ReadChanges(ctx, request); err != nil || len(page.Changes) == 0 {
			return false, err
		}
	}
	if page.ContinuationToken == "" || page.ContinuationToken == b.after.Token {
		return false, errSamePage
	}
	for _, c := range page.Changes {
		if s.untyped(c.GetTupleKey()) {
			continue
		}
		b.add(c.GetTupleKey(), c.GetOperation() == fga.TupleOperation_TUPLE_OPERATION_DELETE, c.GetTimestamp())
		changed(key(c.GetTupleKey()))
	}
	b.after.Token = page.ContinuationToken
	// A busy source never runs out of changes. A time in the future is from a wrong clock, and says nothing.
	return lastTime(page).Before(began) || time.Until(lastTime(page)) > 0, nil
}

// untyped reports whether a tuple has a user without a type, as schema 1.0 allowed. Pemba
// cannot store it, and no model that OpenFGA still evaluates counts it.
func (s *store) untyped(k *fga.TupleKey) bool {
	if strings.Contains(k.GetUser(), ":") {
		return false
	}
	s.warning.Do(func() {
		s.Reporter.Note("warning: store %s has or had tuples whose user has no type, such as %s; they grant nothing, and are left out", s.ID, key(k))
	})
	return true
}

func lastTime(page *fga.ReadChangesResponse) time.Time {
	return page.Changes[len(page.Changes)-1].GetTimestamp().AsTime()
}

// copyTuples makes Pemba's tuples those that Read shows at the source. Read is not a
// snapshot, so the changes from shortly before it are replayed afterwards.
func (s *store) copyTuples(ctx context.Context) error {
	since, b := time.Now().Add(-maxSkew), batch{after: progress{Copying: true}}
	add := func(k *fga.TupleKey, remove bool, at *timestamppb.Timestamp) (err error) {
		if b.add(k, remove, at); b.full() {
			err, b = s.write(ctx, b), batch{after: b.after}
		}
		return err
	}
	stored, err := s.eachMissing(ctx, &migrate.Sample[*fga.TupleKey]{}, func(t *fga.Tuple) error { return add(t.GetKey(), false, t.GetTimestamp()) })
	if err == nil { // now, so that a tuple with a new condition is not taken for surplus
		err, b = s.write(ctx, b), batch{after: b.after}
	}
	if err == nil {
		err = s.eachSurplus(ctx, stored, func(t *fga.Tuple) error { return add(t.GetKey(), true, nil) })
	}
	if err != nil {
		return fmt.Errorf("copying its tuples: %w", err)
	}
	b.after = progress{Since: since}
	return s.write(ctx, b)
}
