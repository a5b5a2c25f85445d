package openfga

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// findSuperseded returns those of the keys that a client has changed in Pemba after their last
// change at the source. A step leaves them alone: otherwise, an import that is restarted after
// the switch would apply an old grant on top of its revocation.
//
// Imported changes keep the source's times, so a later one in Pemba's history is a client's.
func (s *store) findSuperseded(ctx context.Context, w *window, keys []*fga.TupleKey) (map[string]bool, error) {
	if s.mirror || s.progress.Copying || len(keys) == 0 {
		return nil, nil
	}
	theirs := w.latest()
	since := map[string]time.Time{}
	for _, k := range keys {
		since[key(k)] = s.steppedAt // for a key that is only read again
		if c := theirs[key(k)]; c != nil {
			since[key(k)] = timeOf(c)
		}
	}
	ours, err := s.changesInPemba(ctx, since)
	if err != nil {
		return nil, fmt.Errorf("reading its changes in Pemba: %w", err)
	}
	superseded := map[string]bool{}
	for _, k := range slices.Sorted(maps.Keys(ours)) {
		superseded[k] = true
		delete(s.recheck, k)
		if !sameOutcome(ours[k], theirs[k]) {
			s.leaveOut("a change of the tuple "+strconv.Quote(k), "it was changed later in Pemba")
		} else if s.scan != nil {
			s.scan.changed[k] = true // a client writes to both sides, which is no difference
		}
	}
	return superseded, nil
}

// changesInPemba returns the last change of each key that has one after the given time.
func (s *store) changesInPemba(ctx context.Context, since map[string]time.Time) (map[string]*fga.TupleChange, error) {
	start := timestamppb.New(slices.MinFunc(slices.Collect(maps.Values(since)), time.Time.Compare))
	found := map[string]*fga.TupleChange{}
	longest := 0
	err := pages(func(token string) (string, error) {
		// The server chooses the size of a page, because its limit is configurable.
		page, err := s.to.ReadChanges(ctx, &fga.ReadChangesRequest{StoreId: s.ID, StartTime: start, ContinuationToken: token})
		if err != nil {
			return "", err
		}
		for _, c := range page.Changes {
			k := key(c.GetTupleKey())
			if at, ok := since[k]; ok && timeOf(c).After(at) {
				found[k] = c
			}
		}
		if n := len(page.Changes); n == 0 || n < longest { // a busy store may never return an empty page
			return "", nil
		}
		longest = len(page.Changes)
		return page.ContinuationToken, nil
	})
	return found, err
}

// latest returns the change of each key that has the latest time.
func (w *window) latest() map[string]*fga.TupleChange {
	latest := map[string]*fga.TupleChange{}
	for _, page := range w.pages {
		for _, c := range page.changes {
			k := key(c.GetTupleKey())
			if latest[k] == nil || !timeOf(c).Before(timeOf(latest[k])) {
				latest[k] = c
			}
		}
	}
	return latest
}

// correctionTime returns the time for a correction of a key. With the present time, it would pass
// for a client's change, even if clients begin to write only afterward.
func (s *store) correctionTime(h *history) *timestamppb.Timestamp {
	if len(h.changes) == 0 {
		return timestamppb.New(s.steppedAt)
	}
	return h.changes[len(h.changes)-1].GetTimestamp()
}

func timeOf(c *fga.TupleChange) time.Time { return c.GetTimestamp().AsTime() }

func sameOutcome(a, b *fga.TupleChange) bool {
	if removes(a) || removes(b) {
		return removes(a) == removes(b)
	}
	return text(a.GetTupleKey()) == text(b.GetTupleKey())
}
