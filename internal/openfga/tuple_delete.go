package openfga

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strconv"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// DeleteTuples deletes the tuples that match a filter.
func (s *Service) DeleteTuples(ctx context.Context, r *pembav1.DeleteTuplesRequest) (*pembav1.DeleteTuplesResponse, error) {
	return s.deleteTuples(ctx, r, nil)
}

// StreamDeleteTuples is DeleteTuples with a response after each transaction.
func (s *Service) StreamDeleteTuples(r *pembav1.DeleteTuplesRequest, stream grpc.ServerStreamingServer[pembav1.DeleteTuplesResponse]) error {
	resp, err := s.deleteTuples(stream.Context(), r, stream.Send)
	if err != nil {
		return err
	}
	return stream.Send(resp)
}

func (s *Service) deleteTuples(ctx context.Context, r *pembav1.DeleteTuplesRequest, progress func(*pembav1.DeleteTuplesResponse) error) (*pembav1.DeleteTuplesResponse, error) {
	if r.GetUser()+r.GetRelation()+r.GetObject() == "" {
		return nil, invalid("the filter is empty: specify a user, a relation or an object")
	}
	v, err := s.openStore(ctx, r.GetStoreId())
	if err != nil {
		return nil, err
	}
	defer v.close(ctx)
	filter, err := v.filter(r)
	if err == nil {
		err = v.checkForgottenRelation(ctx, filter, nil)
	}
	if err != nil {
		return nil, err
	}
	// The command line, which names its changes, has refused empty ids and asked for confirmation.
	confirmed := r.GetExpectedDigest() != "" || header(ctx, headers.ChangeID) != ""
	if filter.LacksIDs() && !confirmed && !r.GetDryRun() {
		return nil, invalid("the user %.300q has no id, so the filter would delete the tuples of all such users: "+
			"specify the id of a user or an object, or confirm the plan of a dry_run with expected_digest", r.GetUser())
	}
	w, err := v.newBulkWriter(ctx, fmt.Sprintf("delete of %.900s", fgamodel.KeyText(r)))
	if err != nil {
		return nil, err
	}
	w.filter = &filter
	w.progress = progress
	if w.usersets, err = v.remainingUsersets(ctx, filter, w.models); err != nil {
		return nil, err
	}
	if err := w.review(ctx); err != nil {
		return nil, err
	}
	if r.GetDryRun() || r.GetExpectedDigest() != "" {
		plan, err := w.planDelete(ctx, r.GetExpectedDigest())
		if err != nil {
			return nil, err
		}
		if r.GetDryRun() {
			return w.previewDelete(ctx, plan)
		}
		w.confirmed = true
	}
	err = w.deleteAll(ctx)
	if err == nil {
		err = w.verdict.Incomplete(w.prefix.Type)
	}
	if err != nil && w.deleted > 0 {
		err = &stoppedDeleteError{deleted: w.deleted, token: s.config.Replica.Token(w.last), err: err}
	}
	return w.totals(), err
}

func (w *bulkWriter) review(ctx context.Context) (err error) {
	w.verdict, err = w.reviewDelete(ctx, w.models, []store.Filter{*w.filter})
	return err
}

func (w *bulkWriter) totals() *pembav1.DeleteTuplesResponse {
	resp := &pembav1.DeleteTuplesResponse{Deleted: w.deleted, RemainingUsersets: w.usersets, KeptBans: w.keptBans(w.verdict)}
	if w.deleted > 0 {
		resp.FirstRevision = uint64(w.first)
		resp.LastRevision = uint64(w.last)
	}
	if w.progress != nil {
		resp.DeletedAt = &v1.ZedToken{Token: cmp.Or(w.written, w.snap.Token())}
	}
	return resp
}

// stoppedDeleteError reports that a delete failed after it had deleted some tuples.
type stoppedDeleteError struct {
	deleted uint64
	token   string // of its last transaction
	err     error
}

func (e *stoppedDeleteError) Error() string {
	return fmt.Sprintf("stopped after %d tuples; repeat the call for the rest: %v", e.deleted, e.err)
}

func (e *stoppedDeleteError) Unwrap() error { return e.err }

// Details returns the metadata of the error, with the same keys as in the main schema.
func (e *stoppedDeleteError) Details() map[string]string {
	return map[string]string{"relationships_deleted_count": strconv.FormatUint(e.deleted, 10), "last_written_at": e.token}
}

// planDelete also confirms the digest, unless that is empty.
func (w *bulkWriter) planDelete(ctx context.Context, digest string) (*bulk.Summary, error) {
	plan := bulk.NewSummary()
	err := forEach(w.snap.Relationships(ctx, *w.filter, nil), func(r engine.Relationship) error {
		if w.verdict.Keeps(&r) {
			return nil
		}
		if err := w.service.host.CheckOwner(&r); err != nil {
			return ForDelete(err)
		}
		return plan.Add(store.Update{Op: store.Delete, Relationship: r})
	})
	if err != nil {
		return nil, err
	}
	return plan, plan.Confirm(digest)
}

func (w *bulkWriter) previewDelete(ctx context.Context, summary *bulk.Summary) (*pembav1.DeleteTuplesResponse, error) {
	if summary.Deleted > deleteBatch { // it may have no safe order
		w.dryRun = true
		if err := w.deleteAll(ctx); !errors.Is(err, errWouldWrite) {
			return nil, err
		}
	}
	each := func(visit func(engine.Relationship) error) error {
		return forEach(w.snap.Relationships(ctx, *w.filter, nil), visit)
	}
	plan, err := w.changePlan(ctx, summary, w.models, bulk.Deletes{Filters: []store.Filter{*w.filter}, Each: each})
	if err != nil {
		return nil, err
	}
	plan.KeptBans = w.keptBans(w.verdict)
	return &pembav1.DeleteTuplesResponse{Deleted: summary.Deleted, Plan: plan, RemainingUsersets: w.usersets, KeptBans: plan.KeptBans}, nil
}

// deleteAll records the filter even without a match, so that no undo restores what it selects.
func (w *bulkWriter) deleteAll(ctx context.Context) error {
	if err := w.deleteListed(ctx, w.snap.Relationships(ctx, *w.filter, nil)); err != nil {
		return err
	}
	// An undo may have restored matches between the listing and the first record of the filter.
	w.suspended = false
	return w.update(ctx, func(v *view) error {
		if w.confirmed { // it counts as earlier than all concurrent writes, so only that undo must yield
			return w.deleteListed(ctx, w.restoredMeanwhile(ctx, v))
		}
		return w.deleteListed(ctx, v.snap.Relationships(ctx, *w.filter, nil))
	})
}

// restoredMeanwhile yields the matches that undos have created between the listing and the first transaction.
func (w *bulkWriter) restoredMeanwhile(ctx context.Context, v *view) iter.Seq2[engine.Relationship, error] {
	return func(yield func(engine.Relationship, error) bool) {
		for r, err := range v.snap.Records(ctx, w.snap.Revision(), context.Context.Err) {
			if err != nil {
				yield(engine.Relationship{}, err)
				return
			}
			if r.Revision >= w.first {
				return
			}
			isUndo := r.Metadata()["undoes"] != nil
			for c := range r.Changes(store.Select(*w.filter)) {
				if isUndo && c.Op == store.Create && !yield(c.Relationship, nil) {
					return
				}
			}
			if err := r.Err(); err != nil {
				yield(engine.Relationship{}, err)
				return
			}
		}
	}
}

func (w *bulkWriter) deleteListed(ctx context.Context, tuples iter.Seq2[engine.Relationship, error]) error {
	return w.run(ctx, store.Delete, func(add func(...store.Update) error) error {
		err := forEach(tuples, func(r engine.Relationship) error {
			if w.verdict.Keeps(&r) {
				return nil
			}
			if err := w.service.host.CheckOwner(&r); err != nil {
				return ForDelete(err)
			}
			w.remaining++
			return add(store.Update{Op: store.Delete, Relationship: r.Key()})
		})
		if err == nil && w.remaining == 0 && w.first == 0 {
			err = w.write(ctx, nil)
		}
		return err
	})
}
