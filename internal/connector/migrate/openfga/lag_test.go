package openfga

import (
	"testing"
	"time"
)

func TestListFromBeforeTheCopyIsBehind(t *testing.T) {
	l := &lagReport{Import: &Import{Config: Config{Interval: time.Hour}}}
	for _, beforeCopy := range []bool{true, false} {
		l.listed.Store(&listing{at: time.Now(), beforeCopy: beforeCopy})
		if line, idle := l.describe(); idle == beforeCopy {
			t.Errorf("beforeCopy=%v: %s", beforeCopy, line)
		}
	}
}

func TestFollowedStoreRecordsItsTime(t *testing.T) {
	s, start := &store{Import: &Import{Config: Config{Forever: true}}}, time.Now()
	for _, step := range []struct{ at, want time.Duration }{{0, 0}, {time.Second, 0}, {idleSave, idleSave}} {
		s.state = s.stateAfter(progress{}, start.Add(step.at))
		if !s.state.GetCurrentAsOf().AsTime().Equal(start.Add(step.want)) || s.state.GetStaleAt() != nil {
			t.Errorf("after %v: %v", step.at, s.state)
		}
	}
	if s.Forever = false; s.stateAfter(progress{}, start).GetCurrentAsOf() != nil {
		t.Error("a run without --follow left a time that would hold back sync")
	}
}
