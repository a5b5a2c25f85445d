// Package gain keeps a delete from giving access as a side effect.
//
// A restriction is a relationship whose absence can give access: a ban, a membership of a group
// that can be banned, or a link through which a ban is inherited. [Delete.Review] compares access
// before and after a delete that matches one. If somebody would gain:
//
//   - The delete of a person proceeds, because a revocation is never withheld. It keeps the
//     restrictions that prevent the gains, unless they also grant her something (keep.go).
//   - Any other delete is refused.
//
// Deleting anything but restrictions gives nobody access. So if the comparison is too large, that
// part proceeds, and so does all that gives a deleted person access (revoke.go).
package gain

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// maxComparison bounds the time of a comparison.
const maxComparison = 10 * time.Second

// State is the data in which a delete is reviewed.
type State struct {
	Rules     *Rules
	Snap      *replica.Snapshot
	Namespace store.Namespace
	Engine    engine.Engine // without Schema and Reader; it must have Pause
	Scratch   spool.Config

	// ModelID finds the id of one of Rules.Schemas in a store. It may return "".
	ModelID func(context.Context, *replica.Snapshot, store.Namespace, *schema.Schema) (string, error)

	// AllowsRemaining accepts that a person keeps one of UndeclaredBans.
	AllowsRemaining bool

	// Work waits until the call may use a processor.
	Work func(ctx context.Context, long bool) (done func(), err error)
}

// Delete is a set of stored relationships.
type Delete struct {
	State
	All iter.Seq2[engine.Relationship, error] // may be read several times
	Has func(engine.Relationship) bool

	// Subject, unless it is zero, is the object whose access the delete is meant to end.
	Subject engine.Object

	// Erases reports whether an object is left without any relationship, as resource and as subject.
	Erases func(engine.Object) bool

	// Urgent permits a verdict that is Postponed.
	Urgent bool

	// Contended says that concurrent writes have outdated an earlier review. An urgent delete then
	// revokes before it compares, so that they cannot delay it again.
	Contended bool

	basis *basis // nil before Review

	filters []store.Filter // that select it, if any
}

// ByFilters returns the delete of all matches.
func (s State) ByFilters(ctx context.Context, filters []store.Filter) *Delete {
	d := &Delete{State: s, Subject: subjectOf(filters), filters: filters}
	d.Has = func(r engine.Relationship) bool { return matchesAny(filters, &r) }
	d.Erases = func(o engine.Object) bool { return erases(filters, o) }
	d.All = func(yield func(engine.Relationship, error) bool) {
		for i, f := range filters {
			for r, err := range s.Snap.Relationships(ctx, f, nil) {
				isNew := err != nil || !matchesAny(filters[:i], &r)
				if isNew && !yield(r, err) {
					return
				}
			}
		}
	}
	return d
}

func matchesAny(filters []store.Filter, r *engine.Relationship) bool {
	return slices.ContainsFunc(filters, func(f store.Filter) bool { return f.Matches(r) })
}

// Gain is a check that a delete turns from a denial into an allow, or may, by a caveat.
type Gain struct {
	Resource   engine.Object
	Permission string
	Subject    engine.Object // may be a wildcard

	schema *schema.Schema // under which it is gained
	model  string         // the words for that schema in a store; see nameModels
}

// Review decides what becomes of a delete. It returns nil if all of it may be written.
func (d *Delete) Review(ctx context.Context) (*Verdict, error) {
	if len(d.Rules.restrictions) == 0 {
		return nil, nil
	}
	d.basis = &basis{}
	c := &comparison{Delete: d}
	suspect, err := c.scan(ctx)
	urgent := d.Urgent && d.Rules.isPerson(d.Subject) && !c.streamed
	if err != nil || !(suspect || (urgent && d.Contended)) {
		return nil, err
	}
	done, err := d.Work(ctx, false)
	if err != nil {
		return nil, err
	}
	defer done()
	if urgent {
		return c.reviewUrgently(ctx)
	}
	return c.review(ctx, patience(ctx))
}

// review compares within a time limit. It leaves c unchanged.
func (c *comparison) review(ctx context.Context, limit time.Duration) (*Verdict, error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	attempt := c.restart()
	verdict, err := attempt.decide(limited)
	if err == nil {
		c.basis.comparison = attempt
	}
	isTooLarge := limited.Err() != nil || errtype.Is[*engine.LimitError](err) || errors.Is(err, errUnexplained)
	if err != nil && isTooLarge && ctx.Err() == nil {
		return c.withoutComparison(ctx)
	}
	c.nameModels(ctx, verdict)
	return verdict, err
}

// patience leaves half of a call's time to the delete itself.
func patience(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return maxComparison
	}
	return min(maxComparison, time.Until(deadline)/2)
}

// scan reads the delete once, and reports whether it needs a comparison, which can cost far more.
func (c *comparison) scan(ctx context.Context) (suspect bool, _ error) {
	kinds := map[effect.Kind]bool{}
	c.personal = c.Rules.isPerson(c.Subject)
	for r, err := range c.All {
		if err := cmp.Or(err, c.Engine.Pause(ctx)); err != nil {
			return false, err
		}
		c.list(r)
		if !r.Trait.Alive(c.Engine.Now) {
			continue
		}
		c.matches++
		if !c.Rules.Restricts(&r) {
			continue
		}
		c.restrictions++
		k := effect.KindOf(&r)
		c.personal = c.personal && c.isOwn(&r)
		// An erased object has no permission left, and affects others only through the links to it.
		if !kinds[k] && (!c.Erases(r.Resource) || c.Rules.usesSelf(k.Type)) {
			kinds[k] = true
		}
	}
	if len(kinds) == 0 {
		return false, nil
	}
	deletes := bulk.Deletes{
		Kinds: kinds, Filters: c.filters, Model: effect.Model{Schemas: c.Rules.Schemas}, Namespace: c.Namespace,
		Visible: func(string) bool { return true },
		Each:    func(visit func(engine.Relationship) error) error { return each(c.changed, visit) },
		EachMatch: func(f store.Filter, visit func(engine.Relationship) error) error {
			return each(c.Snap.Relationships(ctx, f, nil), visit)
		},
	}
	return deletes.MayGrant()
}

func each(all iter.Seq2[engine.Relationship, error], visit func(engine.Relationship) error) error {
	for r, err := range all {
		if err != nil {
			return err
		}
		if err := visit(r); err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) decide(ctx context.Context) (*Verdict, error) {
	if c.Rules.isPerson(c.Subject) {
		return c.keepBans(ctx)
	}
	first, err := c.firstGain(ctx)
	if first == nil {
		return nil, err
	}
	return &Verdict{gain: first}, nil
}
