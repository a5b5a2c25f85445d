package permsets

import (
	"context"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// finder searches the objects for resolved sets while there is no new revision. It also
// searches before and while revisions are compared, so that frequent writes cannot
// stop the search. It does not keep a snapshot: an object is read at the current
// revision, and later changes are followed.
type finder struct {
	plan     *engine.SetPlan // nil: the search has not started
	resolved *engine.Resolved
	types    []*schema.Type // that remain to be searched
	last     string         // id of the object of types[0] that was searched last
}

// atLeast is the number of objects that are searched before the next revision is
// compared.
const atLeast = 1000

// find searches objects until it has seen all, a new revision exists, or the time most
// has passed. It reports whether it has seen all.
func (f *finder) find(ctx context.Context, s *Source, v *View, most time.Duration) (all bool, err error) {
	if v.reader == nil {
		return true, nil
	}
	if f.plan != v.reader.Plan {
		*f = finder{plan: v.reader.Plan, resolved: engine.NewResolved()}
		for _, t := range f.plan.Schema().Types() {
			if f.plan.Resolves(t) {
				f.types = append(f.types, t)
			}
		}
	}
	v.reader.Resolved = f.resolved
	if len(f.types) == 0 {
		f.resolved.Complete()
		return true, nil
	}
	done, err := s.Work(ctx)
	if err != nil {
		return false, err
	}
	defer done()
	began := time.Now()
	return f.search(ctx, v, func(int) bool { return s.Replica.Head() > v.Revision() || time.Since(began) > most })
}

// lend lets the comparison of a view with the one before use and continue the search.
func (f *finder) lend(v *View) {
	v.reader.Resolved = f.resolved
	v.reader.Search = func(ctx context.Context, objects int) error {
		_, err := f.search(ctx, v, func(searched int) bool { return searched >= objects })
		return err
	}
}

// search searches objects until it has seen all, which it reports, or until it has seen enough.
func (f *finder) search(ctx context.Context, v *View, enough func(searched int) bool) (all bool, err error) {
	n := 0
	for ; len(f.types) > 0; f.types, f.last = f.types[1:], "" {
		for o, err := range v.snap.resources(ctx, f.types[0], f.last) {
			if err == nil {
				err = v.reader.FindResolved(ctx, o)
			}
			if err != nil {
				return false, err
			}
			f.last = o.ID
			n++
			if n%atLeast == 0 && enough(n) {
				return false, nil
			}
		}
	}
	f.resolved.Complete()
	return true, nil
}
