package permsets

import (
	"context"
	"errors"

	"github.com/pemba-authz/pemba/engine"
)

// Answers returns the answers that the step changed, as of After. See engine.DiffAnswers.
// With the reason TooMuch, it returns them too, or else an *engine.LimitError.
func (s *Step) Answers(ctx context.Context) (map[engine.MemberRow]engine.State, error) {
	if s.Rebuild == TooMuch {
		return s.resolvedAnswers(ctx, &engine.LimitError{What: "permission set rows affected by one change", Limit: engine.MostChangedRows})
	}
	if s.Changes.Len() == 0 {
		return nil, nil
	}
	answers, err := engine.DiffAnswers(ctx, s.Before.reader, s.After.reader, &s.Changes)
	if limit, exceeded := errors.AsType[*engine.LimitError](err); exceeded {
		return s.resolvedAnswers(ctx, limit)
	}
	return answers, err
}

// resolvedAnswers compares the revisions without derived sets, after their layout has exceeded a
// limit. A folder's first ban replaces the links of all documents below it, and so touches the
// answers of all their readers; resolved rows change only for the banned subject.
func (s *Step) resolvedAnswers(ctx context.Context, exceeded *engine.LimitError) (map[engine.MemberRow]engine.State, error) {
	if s.changed == nil || s.After.oldestLayout() == resolvedLayout {
		return nil, exceeded
	}
	source := s.After.source
	plan := s.After.plan(resolvedLayout)
	before := source.reader(s.Before, plan)
	after := source.reader(s.After, plan)
	changes, err := source.diffSets(ctx, before, after, s.changed)
	if err != nil {
		return nil, err
	}
	return engine.DiffAnswers(ctx, before, after, &changes)
}
