package spicedb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/encoding/prototext"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
)

// errorTraceKey is the key under which clients of authzed.api.v1 look for the trace
// of a failed check: in the metadata of the ErrorInfo, as protobuf text.
const errorTraceKey = "debug_trace_proto_text"

// maxErrorTrace is the largest size of such a trace. It is sent in a header,
// encoded in base64, and some clients accept only 8 KiB of headers.
const maxErrorTrace = 5_100 // bytes

// tracedError is an error with the trace that the caller asked for.
type tracedError struct {
	err   error
	trace string
}

func (e *tracedError) Error() string              { return e.err.Error() }
func (e *tracedError) Unwrap() error              { return e.err }
func (e *tracedError) Details() map[string]string { return map[string]string{errorTraceKey: e.trace} }

// withChain adds the chain of sets that was too deep to a depth error.
func withChain(err error, root *engine.Step, subject engine.Subject) error {
	if _, deep := errors.AsType[*engine.DepthError](err); !deep || root == nil {
		return err
	}
	chain := longestChain(root, nil)
	for most := len(chain); most > 0; most = most * 9 / 10 {
		if text := chainText(chain, most, subject); len(text) <= maxErrorTrace {
			return &tracedError{err, text}
		}
	}
	return err
}

// longestChain returns the sets from the first one of the check to the one at which
// the depth limit was reached.
func longestChain(s *engine.Step, above []*engine.Step) []*engine.Step {
	if s.Kind == engine.StepSet {
		if !s.Undecided {
			return nil
		}
		above = append(slices.Clip(above), s)
	}
	longest := above
	for _, child := range s.Steps {
		if c := longestChain(child, above); len(c) > len(longest) {
			longest = c
		}
	}
	return longest
}

// chainText prints a chain as a trace, in which each set has the next one as its
// only sub-problem. If the chain has more than most sets, those in the middle are
// replaced by one that shows their number.
func chainText(chain []*engine.Step, most int, subject engine.Subject) string {
	var below *v1.CheckDebugTrace
	add := func(resource *v1.ObjectReference, permission string) {
		set := &v1.CheckDebugTrace{Resource: resource, Permission: permission}
		if below != nil {
			set.Resolution = &v1.CheckDebugTrace_SubProblems_{SubProblems: &v1.CheckDebugTrace_SubProblems{Traces: []*v1.CheckDebugTrace{below}}}
		}
		below = set
	}
	first, last := (most+1)/2, len(chain)-most/2
	for i, s := range slices.Backward(chain) {
		switch {
		case i < first || i >= last:
			add(relproto.Object(s.Resource), s.Relation)
		case i == first:
			add(&v1.ObjectReference{ObjectType: "…", ObjectId: strconv.Itoa(last - first)}, "more")
		}
	}
	below.Subject = relproto.Subject(subject)
	text, err := prototext.Marshal(&v1.DebugInformation{Check: below})
	if err != nil {
		return ""
	}
	return string(text)
}

const (
	// deeper is the factor for the depth limit when looking for a cycle.
	deeper = 20
	// nobody is an id that no subject has. The walk for it never stops early at a
	// set that contains the subject, so it sees every set.
	nobody = "-nobody-is-called-so-"
)

// withCycle adds the cycle in the data to a depth error that ended a lookup, if a
// cycle was the cause. The resource of q is the one for which the lookup failed;
// its id is "" if that is unknown.
func (p *permissionsService) withCycle(ctx context.Context, a *backend.ReadView, q apiconv.CheckQuestion, err error) error {
	deep, ok := errors.AsType[*engine.DepthError](err)
	if !ok || q.Resource.ID == "" {
		return err
	}
	e := a.Engine
	e.Limits.Depth = deeper * deep.Limit
	e.Limits.Reads = maxTracedReads
	e.Cost = nil
	stranger := engine.Subject{Object: engine.Object{Type: q.Subject.Type, ID: nobody}, Relation: q.Subject.Relation}
	_, root, _ := e.Explain(ctx, q.Resource, q.Permission, stranger) // on an error, the steps until then are good enough
	if root == nil {
		return err
	}
	var text strings.Builder
	for _, set := range cycleIn(root, nil) {
		fmt.Fprintf(&text, "cycle_members:%q ", set)
		if text.Len() > maxErrorTrace {
			return err
		}
	}
	if text.Len() == 0 {
		return err
	}
	return &tracedError{err, text.String()}
}

// cycleIn returns the sets of the first cycle in a walk, each as
// "type:id#relation".
func cycleIn(s *engine.Step, above []*engine.Step) []string {
	if s.Kind == engine.StepSet {
		if s.Repeated && s.Elsewhere == nil {
			var cycle []string
			for _, other := range slices.Backward(above) {
				cycle = append(cycle, fmt.Sprintf("%s#%s", other.Resource, other.Relation))
				if other.Resource == s.Resource && other.Relation == s.Relation {
					slices.Reverse(cycle)
					return cycle
				}
			}
			return nil
		}
		above = append(slices.Clip(above), s)
	}
	for _, child := range s.Steps {
		if cycle := cycleIn(child, above); cycle != nil {
			return cycle
		}
	}
	return nil
}
