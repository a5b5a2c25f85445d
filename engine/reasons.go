package engine

import (
	"fmt"
	"strings"

	"github.com/pemba-authz/pemba/schema"
)

// Reasons for denials that no relationship shows, because the schema never lets a
// set hold such a subject.

// tooFar is the reason for a set beyond the depth limit.
const tooFar = "not evaluated: beyond the depth limit"

// Reasons for steps that a long walk leaves out.
const (
	detour         = "not evaluated here: a shorter path leads to it"
	onlyCandidates = "relationships that cannot lead to the subject may be omitted"
)

// kind returns the kind of the subject: "service", or "group#member".
func (w *walk) kind() string {
	if w.subject.Relation != "" {
		return w.subject.Type + "#" + w.subject.Relation
	}
	return w.subject.Type
}

// neverHolds says that the schema lets no subject of this kind into a set, and
// which types it does.
func (w *walk) neverHolds(r *schema.Relation) string {
	reason := fmt.Sprintf("%s#%s cannot contain a subject of type %s: the schema ", r.Type.Name, r.Name, w.kind())
	var holds []string
	for _, t := range w.engine.Schema.Types() {
		if r.ReachesType(t) {
			holds = append(holds, t.Name)
		}
	}
	if len(holds) == 0 {
		return reason + "allows no subjects"
	}
	return reason + "allows only: " + strings.Join(holds, ", ")
}

// noteUnreachable gives the current step a reason, if nothing was read for it
// because the sets that it leads to never hold such a subject.
func (w *walk) noteUnreachable(allowed []*schema.Allowed, target func(i int) *schema.Relation) {
	if w.record == nil || !w.record.bare() {
		return
	}
	var reasons []string
	for i := range allowed {
		if r := target(i); r != nil && firstOfKind(allowed, i) && !w.reachable(r) {
			reasons = append(reasons, w.neverHolds(r))
		}
	}
	if len(reasons) > 0 {
		w.record.because(strings.Join(reasons, "; "))
	}
}

// bare reports whether the current step has no steps below it.
func (r *recorder) bare() bool {
	top := r.stack[len(r.stack)-1]
	return len(top.Steps)+top.LeftOut == 0
}
