package graph

import "sync"

// Series has the views after each of several consecutive steps. Only the last is made at once, because
// most others are never read. It is safe for concurrent use.
//
// All its views share the symbols of the last one, so deriving one changes nothing that others read.
// An object of a later step is then a node without edges, like one whose relationships were deleted.
type Series struct {
	last    *View
	before  *tree   // the delta before the first step
	entries []entry // two for each change, in the order of the changes
	ends    []int

	mu    sync.Mutex
	views []*View // of each step; nil until it is derived
}

// ApplySeries is Apply for steps, of which step i ends before changes[ends[i]]. No step may be empty.
// It retains ends.
func (v *View) ApplySeries(changes []Change, ends []int) *Series {
	last := *v
	s := &Series{last: &last, before: v.delta, entries: last.entries(changes), ends: ends, views: make([]*View, len(ends))}
	last.addEntries(s.entries)
	s.views[len(ends)-1] = s.last
	return s
}

// Last returns the view after all steps. It is the only one on which Apply may be called.
func (s *Series) Last() *View { return s.last }

// After returns the view after a step. It continues from the nearest view that is known, so
// reading every step costs about as much as applying each would have.
func (s *Series) After(step int) *View {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.views[step] != nil {
		return s.views[step]
	}
	view := *s.last
	view.delta = s.before
	start := 0
	for known := step - 1; known >= 0; known-- {
		if s.views[known] != nil {
			view.delta = s.views[known].delta
			start = s.ends[known]
			break
		}
	}
	view.addEntries(s.entries[2*start : 2*s.ends[step]])
	s.views[step] = &view
	return &view
}
