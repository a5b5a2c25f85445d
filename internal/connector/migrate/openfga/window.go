package openfga

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// window is the source's changes after the stored token.
//
// OpenFGA orders changes by when their write began, not by when it committed, so a prefix of
// them need not be a state that it ever had. But all changes that are visible at one moment
// are. A window therefore extends to the end, and the token passes only pages that are
// settled: too old for a slow write to appear in them.
type window struct {
	pages    []changePage
	settled  int  // the number of settled pages, which come first
	complete bool // it extends to the end
}

type changePage struct {
	changes []*fga.TupleChange
	ids     []changeID
	next    string
	bytes   int
}

// changeID is a hash of a change, which has no id in the API. Equal changes are counted.
type changeID uint64

func idOf(c *fga.TupleChange) changeID {
	h := fnv.New64a()
	_, _ = fmt.Fprintln(h, c.GetTimestamp().AsTime().UnixNano(), removes(c), text(c.GetTupleKey())) // a hash does not fail
	return changeID(h.Sum64())
}

func removes(c *fga.TupleChange) bool {
	return c.GetOperation() == fga.TupleOperation_TUPLE_OPERATION_DELETE
}

const (
	maxSkew   = time.Minute // between the source's clock and ours
	mostTries = 10

	// windowBatches bounds the memory for a backlog. A longer one is treated as a first copy.
	windowBatches = 20
)

var errBusy = &SourceError{code: codes.Unavailable, msg: "the source changes too fast to read a consistent state of it"}

// tokenAt returns the token that a page is read with.
func (s *store) tokenAt(w *window, page int) string {
	if page == 0 {
		return s.progress.Token
	}
	return w.pages[page-1].next
}

// readWindow reads the unsettled part of a window anew. Changes are only added, so if the
// earlier pages are unchanged after the last was read, all show the moment of the last.
func (s *store) readWindow(ctx context.Context, w *window) error {
	from := w.settled
	for range mostTries {
		w.pages = w.pages[:from]
		if err := s.extend(ctx, w); err != nil {
			return err
		}
		// The newest pages are the most likely to have changed.
		from = -1
		for i := len(w.pages) - 2; i >= w.settled; i-- {
			again, err := s.readPage(ctx, s.tokenAt(w, i))
			if err != nil {
				return err
			}
			if !slices.Equal(again.ids, w.pages[i].ids) {
				from = i
				break
			}
		}
		if from < 0 {
			return nil
		}
	}
	return errBusy
}

// extend reads pages up to the end, or until the settled ones are enough for one step.
func (s *store) extend(ctx context.Context, w *window) error {
	batches := windowBatches
	if s.replaying() && s.progress.Ahead.Last == nil {
		batches = 1
	}
	for changes, bytes := 0, 0; ; {
		asked := time.Now()
		page, err := s.readPage(ctx, s.tokenAt(w, len(w.pages)))
		if err != nil {
			return err
		}
		if w.settled < len(w.pages) || !s.isSettled(page, asked) {
			for _, id := range page.ids {
				s.seen[id] = cmp.Or(s.seen[id], time.Now())
			}
			w.pages = append(w.pages, page)
			w.complete = len(page.ids) < pageSize
			if w.complete {
				return nil
			}
			continue
		}
		w.pages = append(w.pages, page)
		w.settled++
		w.complete = false
		changes += len(page.ids)
		bytes += page.bytes
		if changes+pageSize > batches*batchChanges || bytes+2*page.bytes > batches*batchBytes {
			return nil
		}
	}
}

// isSettled goes by when the changes were first seen, and trusts the source's clock only for
// old ones.
func (s *store) isSettled(page changePage, asked time.Time) bool {
	for i, c := range page.changes {
		seen, ok := s.seen[page.ids[i]]
		if (!ok || asked.Sub(seen) < s.Settle) && asked.Sub(c.GetTimestamp().AsTime()) < maxSkew+s.Settle {
			return false
		}
	}
	return len(page.changes) > 0
}

func (s *store) readPage(ctx context.Context, token string) (changePage, error) {
	request := &fga.ReadChangesRequest{StoreId: s.ID, PageSize: wrapperspb.Int32(pageSize), ContinuationToken: token}
	if token == "" && !s.progress.Since.IsZero() {
		request.StartTime = timestamppb.New(s.progress.Since)
	}
	answer, err := s.from.ReadChanges(ctx, request)
	if err != nil || len(answer.Changes) == 0 {
		return changePage{}, err
	}
	if answer.ContinuationToken == "" || answer.ContinuationToken == token {
		return changePage{}, errSamePage
	}
	page := changePage{changes: answer.Changes, next: answer.ContinuationToken, bytes: proto.Size(answer)}
	for _, c := range page.changes {
		page.ids = append(page.ids, idOf(c))
	}
	return page, nil
}

// ids returns the changes from a page on.
func (w *window) ids(from int) (ids []changeID) {
	for _, page := range w.pages[from:] {
		ids = append(ids, page.ids...)
	}
	return ids
}

// without returns the changes that are not applied yet.
func (w *window) without(applied map[changeID]int) (fresh []*fga.TupleChange) {
	left := maps.Clone(applied)
	for _, page := range w.pages {
		for i, id := range page.ids {
			if left[id] > 0 {
				left[id]--
			} else {
				fresh = append(fresh, page.changes[i])
			}
		}
	}
	return fresh
}

// remember notes that these are the applied changes after the token.
func (s *store) remember(ids []changeID) {
	s.applied = make(map[changeID]int, len(ids))
	for _, id := range ids {
		s.applied[id]++
	}
}

// ahead identifies the applied changes after the token, in bounded space. The last ones are
// listed, because slow writes are likely to appear among them.
type ahead struct {
	First int      `json:"first,omitempty"` // the number of the others
	Sum   changeID `json:"sum,omitempty"`   // of their ids
	Last  []byte   `json:"last,omitempty"`
}

func aheadOf(ids []changeID) ahead {
	const listed = 400
	a := ahead{First: max(len(ids)-listed, 0)}
	a.Sum = sum(ids[:a.First])
	for _, id := range ids[a.First:] {
		a.Last = binary.BigEndian.AppendUint64(a.Last, uint64(id))
	}
	return a
}

// among returns the applied changes, given those that the source shows now.
func (a ahead) among(ids []changeID) (applied []changeID, ok bool) {
	if a.First < 0 || a.First > len(ids) || sum(ids[:a.First]) != a.Sum {
		return nil, false
	}
	applied = slices.Clone(ids[:a.First])
	for rest := a.Last; len(rest) >= 8; rest = rest[8:] {
		applied = append(applied, changeID(binary.BigEndian.Uint64(rest)))
	}
	return applied, true
}

func sum(ids []changeID) (total changeID) {
	for _, id := range ids {
		total += id
	}
	return total
}
