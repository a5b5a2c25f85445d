package openfga

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/graph"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// A replacement compares at the newest revision, and commits the difference with its filters. The
// store refuses that if a later revision has covered a tuple of the difference, by name or by filter.
//
//   - The difference therefore commutes with all writes in between: the result is that of running the
//     replacement first.
//   - Another replacement with the same filters covers the whole difference, so lists never mix.
//   - Writes to other tuples cause no retry.
//
// Transaction.UnchangedMatches cannot be used, because the log omits the namespace of its filters.

const (
	// replaceAttempts is generous, because each failure means that another write has succeeded.
	replaceAttempts  = 200
	maxListedUpdates = 50_000
)

// ReplaceTuples makes the matches of filters equal to a list, in one transaction.
func (s *Service) ReplaceTuples(ctx context.Context, r *pembav1.ReplaceTuplesRequest) (*pembav1.ReplaceTuplesResponse, error) {
	if len(r.Tuples) == 0 && !r.AllowEmpty {
		return nil, invalid("the list of tuples is empty, which would delete every match; set allow_empty if that is intended")
	}
	keyed := keyedReplacement(ctx, r)
	for attempt := 1; attempt <= replaceAttempts; attempt++ {
		resp, err := s.tryReplace(ctx, r, keyed)
		// A mismatch means that another copy of the request has used the attempt's key, and was refused.
		if !errtype.Is[*store.OvertakenError](err) && !errtype.Is[*replica.RetryMismatchError](err) {
			return resp, err
		}
		if err := retry.Sleep(ctx, rand.N(time.Duration(attempt)*time.Millisecond)); err != nil {
			return nil, err
		}
	}
	return nil, refuse(codes.Aborted, "other clients keep writing the same tuples, so nothing was replaced; repeat the call")
}

// replacement is one attempt.
type replacement struct {
	*view
	filters []store.Filter
	desired []engine.Relationship // sorted, so that neither the digest nor the label depends on their order

	summary *bulk.Summary
	updates []store.Update // as bulk.Counts takes them

	usersets []string      // that keep their tuples
	verdict  *gain.Verdict // nil unless the list is empty
}

func (s *Service) tryReplace(ctx context.Context, r *pembav1.ReplaceTuplesRequest, keyed *keyedRequest) (*pembav1.ReplaceTuplesResponse, error) {
	v, err := s.openModel(ctx, r.StoreId, r.ModelId)
	if err != nil {
		return nil, err
	}
	defer v.snap.Close()
	key, err := v.attemptKey(ctx, keyed)
	if err != nil {
		return nil, err
	}
	var resp *pembav1.ReplaceTuplesResponse
	first, err := v.once(ctx, key, func() (err error) {
		p := &replacement{view: v, summary: bulk.NewSummary()}
		resp, err = p.run(ctx, r)
		return err
	})
	if first != nil {
		resp, err = v.committedResponse(ctx, r, first)
	}
	if err != nil {
		return nil, err
	}
	v.setHeaders(ctx)
	return resp, nil
}

func (p *replacement) run(ctx context.Context, r *pembav1.ReplaceTuplesRequest) (*pembav1.ReplaceTuplesResponse, error) {
	if err := p.plan(ctx, r); err != nil {
		return nil, err
	}
	resp := &pembav1.ReplaceTuplesResponse{
		Added: p.summary.Added, Changed: p.summary.Changed, Deleted: p.summary.Deleted, Unchanged: p.summary.Unchanged,
		RemainingUsersets: p.usersets, KeptBans: p.keptBans(p.verdict),
	}
	if r.DryRun {
		return resp, p.preview(ctx, resp)
	}
	if err := p.write(ctx, resp); err != nil {
		return nil, err
	}
	if err := p.verdict.Incomplete(p.prefix.Type); err != nil {
		return nil, &StoppedDeleteError{Deleted: resp.Deleted, Token: p.written, Err: err}
	}
	return resp, nil
}

func (p *replacement) plan(ctx context.Context, r *pembav1.ReplaceTuplesRequest) error {
	done, err := p.service.host.Work(ctx, false)
	if err != nil {
		return err
	}
	defer done()
	p.filters, err = p.replaceFilters(ctx, r.Filters)
	if err != nil {
		return err
	}
	if len(r.Tuples) == 0 && len(p.filters) == 1 {
		if err := p.checkForgottenRelation(ctx, p.filters[0], nil); err != nil {
			return err
		}
	}
	if len(r.Tuples) == 0 { // a list says what is to be, including its bans
		if err := p.review(ctx); err != nil {
			return err
		}
	}
	wanted, err := p.readDesired(ctx, r.Tuples)
	if err != nil {
		return err
	}
	if err := p.compare(ctx, wanted); err != nil {
		return err
	}
	p.usersets, err = p.unselectedUsersets(ctx, p.filters)
	if err != nil {
		return err
	}
	return p.summary.Confirm(r.ExpectedDigest)
}

func (p *replacement) review(ctx context.Context) error {
	models, err := p.models(ctx)
	if err != nil {
		return err
	}
	p.verdict, err = p.reviewDelete(ctx, models, p.filters)
	return err
}

// conditions maps the keys of tuples to their conditions, which may be nil.
type conditions map[engine.Relationship]*engine.Trait

func (p *replacement) readDesired(ctx context.Context, tuples []*pembav1.DesiredTuple) (conditions, error) {
	wanted := make(conditions, len(tuples))
	for i, t := range tuples {
		if err := p.service.config.Engine.Pause(ctx); err != nil {
			return nil, err
		}
		if t.GetUser() == "" || t.GetRelation() == "" || t.GetObject() == "" {
			return nil, invalid("tuples[%d] needs a user, a relation and an object; of a result of Read, send the key", i)
		}
		key := &fga.TupleKey{User: t.GetUser(), Relation: t.GetRelation(), Object: t.GetObject()}
		if c := t.GetCondition(); c != nil {
			key.Condition = &fga.RelationshipCondition{Name: c.Name, Context: c.Context}
		}
		r, err := p.writable(key)
		if err != nil {
			return nil, err
		}
		if err := p.service.host.CheckOwner(&r); err != nil {
			return nil, err
		}
		switch earlier, duplicate := wanted[r.Key()]; {
		case !matchesAny(p.filters, &r):
			return nil, invalid("tuples[%d], '%s', matches no filter: remove it, or add a filter for it", i, fgamodel.KeyText(key))
		case !duplicate:
			wanted[r.Key()] = r.Trait
			p.desired = append(p.desired, r)
		case !sameCondition(earlier, r.Trait):
			return nil, invalid("tuples[%d], '%s', is listed twice with different conditions: keep one", i, fgamodel.KeyText(key))
		}
	}
	slices.SortFunc(p.desired, compareKeys)
	return wanted, nil
}

func compareKeys(a, b engine.Relationship) int {
	return cmp.Or(
		cmp.Compare(a.Resource.Type, b.Resource.Type), cmp.Compare(a.Resource.ID, b.Resource.ID),
		cmp.Compare(a.Relation, b.Relation),
		cmp.Compare(a.Subject.Type, b.Subject.Type), cmp.Compare(a.Subject.ID, b.Subject.ID),
		cmp.Compare(a.Subject.Relation, b.Subject.Relation),
	)
}

func matchesAny(filters []store.Filter, r *engine.Relationship) bool {
	return slices.ContainsFunc(filters, func(f store.Filter) bool { return f.Matches(r) })
}

// sameCondition compares the stored forms.
func sameCondition(a, b *engine.Trait) bool {
	first, _, errFirst := (*graph.TraitFields)(a).Encode()
	second, _, errSecond := (*graph.TraitFields)(b).Encode()
	return errFirst == nil && errSecond == nil && bytes.Equal(first, second)
}

func (p *replacement) compare(ctx context.Context, wanted conditions) error {
	found := make(map[engine.Relationship]bool, len(wanted)) // filters may overlap
	for _, f := range p.filters {
		err := forEach(p.snap.Relationships(ctx, f, nil), func(stored engine.Relationship) error {
			if err := p.service.config.Engine.Pause(ctx); err != nil || found[stored.Key()] {
				return err
			}
			found[stored.Key()] = true
			return p.compareStored(stored, wanted)
		})
		if err != nil {
			return err
		}
	}
	for _, r := range p.desired {
		if found[r.Key()] {
			continue
		}
		if err := p.add(store.Create, r); err != nil {
			return err
		}
	}
	return nil
}

func (p *replacement) compareStored(r engine.Relationship, wanted conditions) error {
	if p.verdict.Keeps(&r) {
		return nil
	}
	condition, stays := wanted[r.Key()]
	if !stays {
		return p.add(store.Delete, r)
	}
	if sameCondition(r.Trait, condition) {
		p.summary.Unchanged++
		return nil
	}
	if err := p.summary.Overwrites(r); err != nil {
		return err
	}
	r.Trait = condition
	return p.add(store.Touch, r)
}

func (p *replacement) add(op store.Op, r engine.Relationship) error {
	if err := p.service.host.CheckOwner(&r); err != nil { // a delete: the wanted tuples were checked before
		return ForDelete(err)
	}
	if err := p.summary.Add(store.Update{Op: op, Relationship: r}); err != nil {
		return err
	}
	if op == store.Delete {
		r = r.Key()
	}
	p.updates = append(p.updates, store.Update{Op: op, Relationship: r})
	if limit := p.service.config.Replica.MaxAtomic(); len(p.updates)+int(p.summary.Changed) > limit {
		return reason.MarkOversize(invalid("the difference exceeds the %d writes and deletes of one transaction "+
			"(--max-import-relationships), so nothing was written: narrow the filters, or delete by filter first", limit))
	}
	return nil
}

func (p *replacement) preview(ctx context.Context, resp *pembav1.ReplaceTuplesResponse) error {
	models, err := p.models(ctx)
	if err != nil {
		return err
	}
	deletes := bulk.Deletes{Each: func(visit func(engine.Relationship) error) error {
		for _, u := range p.updates {
			if u.Op != store.Delete {
				continue
			}
			if err := visit(u.Relationship); err != nil {
				return err
			}
		}
		return nil
	}}
	if len(p.desired) == 0 {
		deletes.Filters = p.filters
	}
	resp.Plan, err = p.changePlan(ctx, p.summary, models, deletes)
	if err != nil {
		return err
	}
	resp.Plan.KeptBans = resp.KeptBans
	if len(p.updates) <= maxListedUpdates {
		resp.Updates, err = p.plainUpdates(p.updates)
	}
	return err
}

// write records the filters even without a difference, so that no undo restores what the list omits.
func (p *replacement) write(ctx context.Context, resp *pembav1.ReplaceTuplesResponse) error {
	tx := store.Transaction{Bulk: true, UnnamedSince: p.snap.Revision(), Label: p.label(ctx)}
	for _, f := range p.filters {
		tx.PartOf = append(tx.PartOf, store.Deletion{Filter: f})
	}
	// As in OpenFGA, ReadChanges shows the deletes first.
	var writes []store.TupleUpdate
	for _, u := range bulk.TupleUpdates(p.updates, p.service.config.Replica.MaxAtomic(), false) {
		if u.Op == store.Delete {
			tx.Tuples = append(tx.Tuples, u)
		} else {
			writes = append(writes, u)
		}
	}
	tx.Tuples = append(tx.Tuples, writes...)
	result, err := p.propose(ctx, &tx)
	if err != nil {
		return err
	}
	if len(p.updates) > 0 {
		resp.Revision = uint64(result.Revision)
	} else {
		p.written = p.snap.Token() // an empty difference conflicts with nothing, so another list may have followed
	}
	resp.ReplacedAt = &v1.ZedToken{Token: p.written}
	return nil
}

// label identifies the input, so that an undo recognizes a job that repeats it. The removal of a
// user has no label, like a delete by filter, because its repetition may be a revocation.
func (p *replacement) label(ctx context.Context) store.Label {
	namesUser := func(f store.Filter) bool { return f.Subject != nil && f.Subject.ID != "" }
	if len(p.desired) == 0 && slices.ContainsFunc(p.filters, namesUser) {
		return store.Label{}
	}
	input := fmt.Appendln(nil, p.filters)
	if len(p.desired) == 0 { // all empty lists are equal, so another key's is no repetition
		_, caller := p.service.host.Call(ctx)
		input = append(input, caller...)
	}
	for _, r := range p.desired {
		input = append(append(input, r.String()...), '\n')
	}
	sum := sha256.Sum256(input)
	return store.Label{ID: max(binary.BigEndian.Uint64(sum[:]), 2), First: true} // 0 is no label, and package undo uses 1
}
