package relationshipcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// gainsTimeout bounds the comparison for a warning, including its wait on a busy node.
const gainsTimeout = 3 * comparisonPatience

// gainsModels bounds the models of a store that are compared for a warning.
const gainsModels = 2

// gains says whom the deletes of a proposal give access, by lifting a ban for example. It returns ""
// if they give none. The warning is no guard, so a failed comparison only makes it less precise.
func (r *changeRun) gains(ctx context.Context, p *proposal) string {
	if p == nil || p.deletes == nil || !p.plan.GetDeletesMayGrant() {
		return ""
	}
	result, err := r.compareQuietly(ctx, p)
	totals := slices.DeleteFunc(result.total.Totals, isLoss)
	switch {
	case len(totals) > 0:
		result.total.Totals = totals
		warning := fmt.Sprintf("the %s gives access: %s (%s)", r.name, result.sentence(), gainers(totals[0]))
		if p.plan.Added+p.plan.Changed > 0 { // these may include a ban that takes its place
			warning += ", counting only its deletes"
		}
		return warning
	case err != nil || !result.total.Complete:
		return fmt.Sprintf("the %s removes exclusions, so it may give access; the comparison did not finish, but pemba access diff can compare two revisions", r.name)
	case result.total.Coverage.GetScoped():
		return fmt.Sprintf("the %s may give access outside the scope of this key, which was not compared", r.name)
	}
	return ""
}

func isLoss(t *pembav1.AccessTotal) bool { return t.Kind == pembav1.AccessDifference_KIND_LOST }

func hasGain(totals []*pembav1.AccessTotal) bool {
	return slices.ContainsFunc(totals, func(t *pembav1.AccessTotal) bool { return !isLoss(t) })
}

// compareQuietly stops at the first gain, unless the end is near.
func (r *changeRun) compareQuietly(ctx context.Context, p *proposal) (*accessResult, error) {
	ctx, cancel := context.WithTimeout(ctx, gainsTimeout)
	defer cancel()
	request, err := p.deletes()
	if err != nil {
		return newAccessResult(&pembav1.RelatedComparison{}), err
	}
	request.StoreId = r.flags.storeID
	quiet := *r.app
	quiet.Stderr = io.Discard
	began := time.Now()
	run := &accessRun{app: &quiet, client: r.client, request: request, maxCompared: gainsModels, decides: func(s *pembav1.AccessSummary) bool {
		return hasGain(s.GetTotals()) || time.Since(began) > comparisonPatience
	}}
	err = run.compareAll(ctx)
	for _, result := range run.results { // a store has one for each model
		if hasGain(result.total.Totals) || !result.total.Complete {
			return result, err
		}
	}
	return run.results[0], err
}

// gainers names the first subjects of a total.
func gainers(t *pembav1.AccessTotal) string {
	if t.Everybody {
		return engine.Object{Type: t.SubjectType, ID: engine.Wildcard}.String()
	}
	var names []string
	for _, id := range t.SubjectIds {
		names = append(names, engine.Object{Type: t.SubjectType, ID: id}.String())
	}
	return firstOf(names, int(t.Subjects))
}

// planBefore proposes a named delete again at the revision before its first transaction. It asks no
// question, and does that afterward, so that nothing delays a revocation.
func (r *changeRun) planBefore(ctx context.Context, w *pembav1.ProposedWrite, first uint64) *proposal {
	if first < 2 { // it deleted nothing
		return nil
	}
	token, err := r.client.Token(ctx, "revision", fmt.Sprint(first-1))
	var p *proposal
	if err == nil {
		p, err = planWrite(ctx, r.client, r.flags.storeID, w, token)
	}
	if err != nil {
		return nil // the delete has succeeded, and nothing suggests a gain
	}
	return p
}
