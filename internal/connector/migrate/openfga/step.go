package openfga

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// step is the difference between Pemba's store and one state of the source.
type step struct {
	window
	at        time.Time // the source had that state at or after this time
	batch     batch
	histories map[string]*history
	readings  map[string]*reading
	reports   map[string]*pembav1.TupleReport // by the text of a tuple
}

// replaying reports whether a comparison is still to come, which corrects any wrong order.
func (s *store) replaying() bool { return s.progress.Unchecked && s.scan == nil }

// keepUp advances the store during long work, if that is due.
func (s *store) keepUp(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.steppedAt) < s.Interval {
		return nil
	}
	scan := s.scan
	err := s.advance(ctx)
	if errors.Is(err, errBusy) && s.scan == scan { // the lag shows it, and the work is not lost
		s.steppedAt = time.Now()
		return nil
	}
	return err
}

// advance applies everything that the source has now.
func (s *store) advance(ctx context.Context) error {
	for {
		if !s.opened {
			return errors.New("an earlier write to Pemba has failed")
		}
		st, err := s.readStep(ctx)
		if err == nil {
			err = s.apply(ctx, st)
		}
		if err != nil || st.complete {
			return err
		}
	}
}

// readStep reads changes, models and doubtful keys until all belong to the same moment.
func (s *store) readStep(ctx context.Context) (*step, error) {
	st := &step{readings: map[string]*reading{}, reports: map[string]*pembav1.TupleReport{}}
	for range mostTries {
		st.at = time.Now()
		if err := s.readWindow(ctx, &st.window); err != nil {
			return nil, err
		}
		if err := s.locate(ctx, &st.window); err != nil {
			return nil, err
		}
		if st.complete {
			if added, err := s.findModels(ctx); err != nil {
				return nil, err
			} else if added && !s.replaying() {
				continue // the model may rely on tuples that were written after the window
			}
		}
		previous := st.histories
		if err := s.plan(ctx, st); err != nil {
			return nil, err
		}
		for k, h := range st.histories {
			h.findLatest(cmp.Or(previous[k], &history{}))
		}
		unread := st.unread(previous == nil)
		if len(unread) == 0 {
			return st, nil
		}
		if err := s.readKeys(ctx, unread, st.readings); err != nil {
			return nil, err
		}
	}
	return nil, errBusy
}

// locate finds out which changes of a window an earlier run has applied. It suspends the
// store if the window does not lead to a state of the source.
func (s *store) locate(ctx context.Context, w *window) error {
	if s.applied == nil {
		applied, ok := s.progress.Ahead.among(w.ids(0))
		if !ok {
			if err := s.suspend(ctx, "its history differs from what the last run saw"); err != nil {
				return err
			}
		}
		s.remember(applied)
	}
	switch {
	case w.complete:
		return nil
	case s.scan != nil:
		s.scan = nil
		return errBusy
	}
	return s.suspend(ctx, "it is far behind")
}

// plan puts the new changes into the batch, and groups them by key.
func (s *store) plan(ctx context.Context, st *step) error {
	st.batch = batch{}
	st.histories = map[string]*history{}
	if s.progress.Copying && s.replaying() {
		return nil // the history is not wanted
	}
	fresh := st.without(s.applied)
	keys := make([]*fga.TupleKey, len(fresh))
	for i, c := range fresh {
		keys[i] = c.GetTupleKey()
	}
	keys = slices.AppendSeq(keys, maps.Values(s.recheck))
	reports, err := s.inspectOnce(ctx, st, keys)
	if err != nil {
		return err
	}
	superseded, err := s.findSuperseded(ctx, &st.window, keys) // after the inspection, which updates s.mirror
	if err != nil {
		return err
	}
	for i, k := range keys {
		if superseded[key(k)] {
			continue
		}
		h := &history{key: k}
		if !s.replaying() {
			h = cmp.Or(st.histories[key(k)], h)
			st.histories[key(k)] = h
		}
		h.stored = h.stored || reports[i].Stored
		if why := reports[i].Unstorable; why != "" {
			if h.unstorable == nil {
				h.unstorable = map[string]string{}
			}
			h.unstorable[text(k)] = why
			s.leaveOutTuple(k, why)
		}
		if i >= len(fresh) {
			h.doubtful = true
			continue
		}
		c := fresh[i]
		h.changes = append(h.changes, c)
		if reports[i].Unstorable == "" {
			st.batch.add(k, removes(c), c.GetTimestamp())
		}
		if why := reports[i].Ignored; why != "" && !removes(c) && !s.progress.Unchecked && len(s.addedModels()) == 0 {
			s.warn(why, "the newest model ignores a new tuple: "+why)
		}
		// A change from before a repair may be older than the tuple that the repair wrote.
		h.doubtful = h.doubtful || len(h.changes) > 1 || !h.addsUp() || s.suspect[key(k)] || c.GetTimestamp().AsTime().Before(s.progress.Repaired)
	}
	return nil
}

// inspectOnce is inspect for the tuples that no earlier try of the step has asked about.
func (s *store) inspectOnce(ctx context.Context, st *step, keys []*fga.TupleKey) ([]*pembav1.TupleReport, error) {
	if s.replaying() {
		return s.inspect(ctx, keys, false)
	}
	unknown := slices.DeleteFunc(slices.Clone(keys), func(k *fga.TupleKey) bool { return st.reports[text(k)] != nil })
	reports, err := s.inspect(ctx, unknown, true)
	for i, r := range reports {
		st.reports[text(unknown[i])] = r
	}
	reports = make([]*pembav1.TupleReport, len(keys))
	for i, k := range keys {
		reports[i] = st.reports[text(k)]
	}
	return reports, err
}

// unread returns the doubtful keys that need a reading. After the first try, those are only
// the keys that counting does not decide, so that each try is shorter than the one before.
func (st *step) unread(first bool) (unread []*history) {
	for k, h := range st.histories {
		if r := st.readings[k]; h.doubtful && !r.holds(h) {
			if _, decided := h.outcome(r); first || !decided {
				unread = append(unread, h)
			}
		}
	}
	return unread
}

// apply writes a step.
func (s *store) apply(ctx context.Context, st *step) error {
	b := &st.batch
	unsettled := st.ids(st.settled)
	b.after = s.progress
	b.after.Token = s.tokenAt(&st.window, st.settled)
	b.after.Ahead = aheadOf(unsettled)
	for _, k := range slices.Sorted(maps.Keys(st.histories)) {
		s.correct(b, st.histories[k], st.readings[k])
	}
	added := len(s.addedModels()) > 0
	b.after.Unchecked = b.after.Unchecked || (added && b.after.Lossy) // what was left out may now be a ban
	if s.scan != nil {
		s.repair(b)
	}
	if s.Forever && !b.after.Unchecked {
		s.limit = s.limit.OrDefault(time.Since(st.at))
	}
	b.after.Staleness = s.limit
	b.state = s.stateAfter(b.after, st.at)
	busy := added || len(b.changes) > 0
	if busy || !reflect.DeepEqual(b.after, s.progress) || !proto.Equal(b.state, s.state) {
		if err := s.publish(ctx, *b); err != nil {
			s.opened = false // this step has changed what is in memory
			return err
		}
	}
	s.remember(unsettled)
	maps.DeleteFunc(s.seen, func(id changeID, _ time.Time) bool { return s.applied[id] == 0 })
	if s.scan != nil && s.scan.done && !s.progress.Unchecked {
		s.scan = nil
	}
	s.steppedAt = time.Now()
	s.followed.Add(int64(len(b.changes)))
	s.stand(st.at, busy || len(s.recheck) > 0)
	return s.importModels(ctx)
}

// correct adds the change that gives a key its true outcome, if its history does not.
func (s *store) correct(b *batch, h *history, r *reading) {
	k := key(h.key)
	tuple, _ := h.outcome(r)
	delete(s.recheck, k)
	if h.doubtful && !r.holds(h) {
		s.recheck[k] = h.key
	}
	if !h.addsUp() {
		s.suspect[k] = true // the missing change may still appear
	}
	if s.scan != nil {
		certain, again := s.scan.changed[k]
		s.scan.changed[k] = certain || (!again && s.scan.restEqual) || r.holds(h) || h.balance() != 0
		delete(s.scan.lost, k)
	}
	if tuple != nil && h.unstorable[text(tuple)] != "" {
		if s.scan != nil {
			s.scan.lost[k] = tuple
		}
		b.after.Lossy = b.after.Lossy || typed(tuple)
		b.after.Unchecked = b.after.Unchecked || s.roles.mayBan(tuple)
		return
	}
	at := s.correctionTime(h)
	switch replayed := h.replayed(); {
	case tuple != nil && (replayed == nil || text(replayed) != text(tuple)):
		b.add(tuple, false, at)
	case tuple == nil && replayed != nil && h.unstorable[text(replayed)] == "":
		b.add(replayed, true, at)
	case tuple == nil && len(h.changes) == 0 && h.stored:
		b.add(h.key, true, at)
	}
}

// idleSave is how often a followed store records that it is current, for the heartbeat of sync.
const idleSave = 15 * time.Second

// stateAfter returns whether, and until when, the store answers after a step.
func (s *store) stateAfter(after progress, at time.Time) *pembav1.ImportState {
	switch left := s.state.GetStaleAt().AsTime().Sub(at); {
	case after.Unchecked:
		if ban := s.lostBan(); ban != "" {
			return &pembav1.ImportState{Suspended: fmt.Sprintf("Pemba cannot store the tuple %.200s, which may be a ban; delete or replace it at the source", strconv.Quote(ban))}
		}
		return incomplete()
	case !s.Forever:
		return &pembav1.ImportState{}
	case at.Sub(s.state.GetCurrentAsOf().AsTime()) >= idleSave:
	case s.limit.Max == 0 && s.state.GetStaleAt() == nil, left > s.limit.Max*3/4 && left <= s.limit.Max:
		return s.state // an idle store is not written at every step
	}
	state := &pembav1.ImportState{CurrentAsOf: timestamppb.New(at)}
	if s.limit.Max > 0 {
		state.StaleAt = timestamppb.New(at.Add(s.limit.Max))
	}
	return state
}
