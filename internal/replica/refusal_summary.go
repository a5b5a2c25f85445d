package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// summarizeRefusal returns the JSON of a refusalForm that has only what determines the code and
// reason of an error. It contains nothing from the request, so there are few distinct summaries.
func summarizeRefusal(err error) string {
	kind := refusalKind(err)
	inner := errors.Unwrap(err)
	switch {
	case kind == "" && inner == nil:
		return fmt.Sprintf(`{"kind":%q}`, plain)
	case kind == "":
		return summarizeRefusal(inner)
	case inner == nil:
		return fmt.Sprintf(`{"kind":%q,"value":%s}`, kind, summaryFields(err))
	}
	return fmt.Sprintf(`{"kind":%q,"value":%s,"inner":%s}`, kind, summaryFields(err), summarizeRefusal(inner))
}

// summaryFields returns, as JSON, the fields on which the code of an error depends, and
// placeholders for lists that are never empty.
func summaryFields(err error) string {
	switch e := err.(type) {
	case *store.TupleError:
		return fmt.Sprintf(`{"Fault":%q}`, string(e.Fault))
	case *ClusterError:
		return fmt.Sprintf(`{"Fault":%d}`, e.Fault)
	case syntax.ErrorList:
		kind := syntax.TypeError
		if slices.ContainsFunc(e, func(one *syntax.Error) bool { return one.Kind == syntax.ParseError }) {
			kind = syntax.ParseError
		}
		return fmt.Sprintf(`[{"Kind":%d,"Msg":"the schema is invalid"}]`, kind)
	case *engine.CycleError:
		return `{"Path":[""]}`
	case *store.ConstraintError:
		return `{"Relations":[""]}`
	}
	return "{}"
}

// refusalFromSummary returns an encoded refusal that matches retry.ErrNoDetails and wraps the
// summarized error. Earlier releases can decode it.
//
// The message is not a truncated original, because names that a scoped key must not see are
// removed from messages by means of the fields that a summary lacks.
func refusalFromSummary(summary string) string {
	return fmt.Sprintf(`{"kind":%q,"text":%q,"inner":%s}`, wrapped, retry.ErrNoDetails.Error(), summary)
}

// withoutContext returns a copy of a refusal without its caveat context, which no response shows.
func withoutContext(err error) error {
	switch e := err.(type) {
	case *store.AlreadyExistsError:
		return &store.AlreadyExistsError{Relationship: relationshipWithoutContext(e.Relationship)}
	case *store.DuplicateUpdateError:
		return &store.DuplicateUpdateError{Relationship: relationshipWithoutContext(e.Relationship)}
	case *store.UpdateError:
		stripped := *e
		stripped.Update.Relationship = relationshipWithoutContext(e.Update.Relationship)
		return &stripped
	case *store.GuardError:
		stripped := *e
		stripped.Guard.Context = nil
		return &stripped
	}
	return err
}

func relationshipWithoutContext(r engine.Relationship) engine.Relationship {
	if r.Trait != nil {
		r.Trait = &engine.Trait{Caveat: r.Trait.Caveat, Expires: r.Trait.Expires}
	}
	return r
}
