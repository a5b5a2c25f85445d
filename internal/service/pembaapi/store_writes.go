package pembaapi

import (
	"cmp"
	"context"
	"errors"
	"io"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/largechange"
	"github.com/pemba-authz/pemba/internal/change/gain"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// StoreWrites are the changes of pemba.v1.StoreService. They have the forms of OpenFGA's SDKs, and only
// convert between those and the jobs that the main schema has too.
type StoreWrites struct{ runner *largechange.Runner }

// NewStoreWrites returns the handlers.
func NewStoreWrites(runner *largechange.Runner) StoreWrites { return StoreWrites{runner} }

// withStore calls f with a store and the snapshot at which it was opened.
func (s StoreWrites) withStore(ctx context.Context, id, modelID string, f func(*largechange.StoreTarget, *replica.Snapshot) error) error {
	snap, err := s.runner.SnapshotForWrite(ctx, 0)
	if err != nil {
		return err
	}
	defer snap.Close()
	target, err := s.runner.OpenStore(ctx, snap, id, modelID)
	if err != nil {
		return err
	}
	return f(target, snap)
}

// DeleteTuples implements pemba.v1.
func (s StoreWrites) DeleteTuples(ctx context.Context, r *pembav1.DeleteTuplesRequest) (*pembav1.DeleteTuplesResponse, error) {
	resp, err := s.deleteTuples(ctx, r, func(*pembav1.DeleteTuplesResponse) error { return nil })
	if err != nil {
		return nil, err
	}
	resp.DeletedAt = nil // the header has it
	return resp, nil
}

// StreamDeleteTuples implements pemba.v1.
func (s StoreWrites) StreamDeleteTuples(r *pembav1.DeleteTuplesRequest, stream pembav1.StoreService_StreamDeleteTuplesServer) error {
	resp, err := s.deleteTuples(stream.Context(), r, stream.Send)
	if err != nil {
		return err
	}
	return stream.Send(resp)
}

func (s StoreWrites) deleteTuples(ctx context.Context, r *pembav1.DeleteTuplesRequest, send func(*pembav1.DeleteTuplesResponse) error) (resp *pembav1.DeleteTuplesResponse, _ error) {
	if r.User+r.Relation+r.Object == "" {
		return nil, apiconv.Invalid("the filter is empty: specify a user, a relation or an object")
	}
	err := s.withStore(ctx, r.StoreId, "", func(t *largechange.StoreTarget, snap *replica.Snapshot) error {
		defer func() { t.SetHeaders(ctx, t.Token()) }()
		filter, err := t.ToDeleteFilter(r)
		if err != nil {
			return err
		}
		tx := s.runner.Deleting(filter)
		if r.DryRun {
			resp, err = s.planDelete(ctx, t, snap, tx, r.ExpectedDigest)
			return err
		}
		// The command line, which names its changes, has refused empty ids and asked for confirmation.
		if filter.LacksIDs() && r.ExpectedDigest == "" && apiconv.Header(ctx, headers.ChangeID) == "" {
			return apiconv.Invalid("the user %.300q has no id, so the filter would delete the tuples of all such users: "+
				"specify the id of a user or an object, or confirm the plan of a dry_run with expected_digest", r.User)
		}
		if _, err := t.Models(ctx, snap); err != nil {
			return err
		}
		usersets, err := t.RemainingUsersets(ctx, snap, []store.Filter{filter})
		if err != nil {
			return err
		}
		var first store.Revision
		totals := func(done backend.Written) *pembav1.DeleteTuplesResponse {
			first = cmp.Or(first, done.Revision)
			totals := &pembav1.DeleteTuplesResponse{
				Deleted: done.Count, RemainingUsersets: usersets, KeptBans: gain.KeptBans(done.Kept, t.State.Plain), DeletedAt: apiconv.FromToken(t.Token()),
			}
			if done.Count > 0 {
				totals.FirstRevision = uint64(first)
				totals.LastRevision = uint64(done.Revision)
			}
			return totals
		}
		progress := func(done backend.Written) error { return send(totals(done)) }
		done, err := s.runner.Delete(ctx, largechange.Deletion{Target: t, Tx: tx, Digest: r.ExpectedDigest, Progress: progress})
		if err != nil {
			return done.Stopped(err)
		}
		resp = totals(done)
		return nil
	})
	return resp, err
}

func (s StoreWrites) planDelete(ctx context.Context, t largechange.Target, snap *replica.Snapshot, tx store.Transaction, digest string) (*pembav1.DeleteTuplesResponse, error) {
	p, err := s.runner.PlanWrite(ctx, t, snap, tx)
	if err == nil {
		err = p.Summary.Confirm(digest)
	}
	if err != nil {
		return nil, err
	}
	plan, err := fromTuplePlan(s.runner.Backend, t.Store(), p, p.At)
	if err != nil {
		return nil, err
	}
	return &pembav1.DeleteTuplesResponse{Deleted: plan.Deleted, Plan: plan, RemainingUsersets: plan.RemainingUsersets, KeptBans: plan.KeptBans}, nil
}

// fromTuplePlan is fromPlan, but as in OpenFGA, a delete has no condition.
func fromTuplePlan(b *backend.Backend, in *openfga.State, p *largechange.Plan, at store.Revision) (*pembav1.ChangePlan, error) {
	plan, err := fromPlan(b, in, p, at)
	dropConditionsOfDeletes(plan.GetExamples())
	return plan, err
}

func dropConditionsOfDeletes(updates []*v1.RelationshipUpdate) {
	for _, u := range updates {
		if u.Operation == v1.RelationshipUpdate_OPERATION_DELETE {
			u.Relationship.OptionalCaveat = nil
		}
	}
}

// maxListedTuples bounds the updates in the dry run of ReplaceTuples.
const maxListedTuples = 50_000

// ReplaceTuples implements pemba.v1.
func (s StoreWrites) ReplaceTuples(ctx context.Context, r *pembav1.ReplaceTuplesRequest) (resp *pembav1.ReplaceTuplesResponse, _ error) {
	if len(r.Tuples) == 0 && !r.AllowEmpty {
		return nil, apiconv.Invalid("the list of tuples is empty, which would delete every match; set allow_empty if that is intended")
	}
	err := s.withStore(ctx, r.StoreId, r.ModelId, func(t *largechange.StoreTarget, snap *replica.Snapshot) (err error) {
		if err := t.RequireModel(); err != nil {
			return err
		}
		resp, err = s.replaceTuples(ctx, t, snap, r)
		if err == nil {
			t.SetHeaders(ctx, cmp.Or(resp.ReplacedAt.GetToken(), t.Token()))
		}
		return err
	})
	return resp, err
}

func (s StoreWrites) replaceTuples(ctx context.Context, t *largechange.StoreTarget, snap *replica.Snapshot, r *pembav1.ReplaceTuplesRequest) (*pembav1.ReplaceTuplesResponse, error) {
	filters, err := t.ToReplaceFilters(ctx, snap, r.Filters)
	if err != nil {
		return nil, err
	}
	key, err := t.ReplacementKey(ctx, snap, r)
	if err != nil {
		return nil, err
	}
	if first := s.runner.EarlierResult(ctx, key); first != nil {
		return s.replacedBefore(ctx, t, snap, r, filters, first)
	}
	desired, err := t.ToDesired(r.Tuples, filters)
	if err != nil {
		return nil, err
	}
	var listed []store.Update
	list := func(part []store.Update) error {
		listed = append(listed, part[:min(len(part), maxListedTuples+1-len(listed))]...)
		return nil
	}
	done, err := s.runner.Replace(ctx, largechange.Replacement{
		Target: t, Filters: filters, Key: key, DryRun: r.DryRun, AllowEmpty: true, AllowDeletes: true, Digest: r.ExpectedDigest,
		Receive: receiveOnce(desired), List: list,
	})
	if done.Repeated { // another copy of the request was faster
		return s.replacedBefore(ctx, t, snap, r, filters, s.runner.EarlierResult(ctx, key))
	}
	if err != nil {
		return nil, err
	}
	p := done.Plan
	resp := &pembav1.ReplaceTuplesResponse{
		Added: p.Summary.Added, Changed: p.Summary.Changed, Deleted: p.Summary.Deleted, Unchanged: p.Summary.Unchanged,
		Revision: uint64(done.Revision), RemainingUsersets: p.Usersets, KeptBans: gain.KeptBans(p.Verdict.Bans(), t.State.Plain),
	}
	if first := s.runner.EarlierResult(ctx, key); first != nil { // as its repetitions will
		resp.ReplacedAt = apiconv.FromToken(first.Token)
		return resp, nil
	}
	if !r.DryRun { // an empty difference conflicts with nothing, so another list may have followed its comparison
		resp.ReplacedAt = apiconv.FromToken(s.runner.Replica.Token(cmp.Or(done.Revision, done.PlannedAt)))
		return resp, nil
	}
	if len(listed) <= maxListedTuples {
		resp.Updates, err = fromUpdates(t.State, listed)
		dropConditionsOfDeletes(resp.Updates)
	}
	if err != nil {
		return nil, err
	}
	resp.Plan, err = fromTuplePlan(s.runner.Backend, t.State, p, done.PlannedAt)
	return resp, err
}

// replacedBefore derives the response from the recorded result, so that all copies of a request return the same.
func (s StoreWrites) replacedBefore(ctx context.Context, t *largechange.StoreTarget, snap *replica.Snapshot, r *pembav1.ReplaceTuplesRequest, filters []store.Filter, first *replica.Result) (_ *pembav1.ReplaceTuplesResponse, err error) {
	distinct := map[[3]string]bool{}
	for _, tuple := range r.Tuples {
		distinct[[3]string{tuple.GetObject(), tuple.GetRelation(), tuple.GetUser()}] = true
	}
	resp := &pembav1.ReplaceTuplesResponse{
		Added: uint64(first.Created), Changed: uint64(first.Touched), Deleted: uint64(first.Deleted),
		Unchanged: uint64(len(distinct) - first.Created - first.Touched), ReplacedAt: apiconv.FromToken(first.Token),
	}
	if resp.Added+resp.Changed+resp.Deleted > 0 {
		resp.Revision = uint64(first.Revision)
	}
	if len(r.Tuples) == 0 {
		verdict, err := s.runner.ReviewBefore(ctx, first.Revision, t.State, filters)
		if err != nil {
			return nil, err
		}
		if err := verdict.Incomplete(t.State.PlainType); err != nil && verdict.IsPersonal() {
			return nil, err
		}
		resp.KeptBans = gain.KeptBans(verdict.Bans(), t.State.Plain)
	}
	// A key can outlast the retention of its revision. The present usersets are then the best answer.
	if then, err := s.runner.Replica.AnyClock().SnapshotAt(first.Revision); err == nil {
		defer then.Close()
		snap = then
	}
	resp.RemainingUsersets, err = t.RemainingUsersets(ctx, snap, filters)
	return resp, err
}

// maxRefusedTuples bounds what skip_invalid reports.
const maxRefusedTuples = 10_000

// WriteTuples implements pemba.v1.
func (s StoreWrites) WriteTuples(stream pembav1.StoreService_WriteTuplesServer) error {
	ctx := stream.Context()
	first, err := stream.Recv()
	if errors.Is(err, io.EOF) {
		return apiconv.Invalid("the stream is empty: send at least one message with store_id")
	} else if err != nil {
		return err
	}
	return s.withStore(ctx, first.StoreId, "", func(t *largechange.StoreTarget, snap *replica.Snapshot) error {
		if first.Model != "" {
			err = t.PrepareModel(ctx, snap, first.Model)
		}
		if err := cmp.Or(err, t.RequireModel()); err != nil {
			return err
		}
		input := &tupleInput{stream: stream, target: t, snap: snap, first: first, next: first}
		in := largechange.Import{Target: t, Op: store.Touch, PartSize: partSize(s.runner.Backend, 0), AfterInput: true, Receive: input.receive}
		if _, err := s.runner.Import(ctx, in); err != nil {
			return err
		}
		input.resp.ModelId = t.ModelID()
		t.SetHeaders(ctx, t.Token())
		return stream.SendAndClose(&input.resp)
	})
}

// tupleInput reads the messages of WriteTuples.
type tupleInput struct {
	stream pembav1.StoreService_WriteTuplesServer
	target *largechange.StoreTarget
	snap   *replica.Snapshot
	first  *pembav1.WriteTuplesRequest
	next   *pembav1.WriteTuplesRequest // received, but not converted; or nil
	resp   pembav1.WriteTuplesResponse
}

func (in *tupleInput) receive() (updates []store.Update, err error) {
	r := in.next
	in.next = nil
	if r == nil {
		r, err = in.stream.Recv()
	}
	if err != nil {
		return nil, err
	}
	if r != in.first && (r.StoreId != in.first.StoreId || r.Model != "" || r.SkipInvalid) {
		return nil, apiconv.Invalid("all messages must have the same store_id, and only the first may have model or skip_invalid")
	}
	for _, tuple := range r.Tuples {
		u, err := in.target.ToAddition(in.snap, tuple)
		switch {
		case openfga.IsRefusal(err) && in.first.SkipInvalid && len(in.resp.Refused) < maxRefusedTuples:
			index := in.resp.Written + uint64(len(in.resp.Refused))
			in.resp.Refused = append(in.resp.Refused, &pembav1.RefusedItem{Index: index, Reason: err.Error()})
		case err != nil:
			return nil, err
		default:
			in.resp.Written++
			updates = append(updates, u)
		}
	}
	return updates, nil
}

// StreamDeleteTuplesCascade implements pemba.v1.
func (s StoreWrites) StreamDeleteTuplesCascade(r *pembav1.DeleteTuplesCascadeRequest, stream pembav1.StoreService_StreamDeleteTuplesCascadeServer) error {
	return deleteTuplesCascade(stream.Context(), s.runner, r, stream.Send)
}

// DeleteTuplesCascade merges the responses of the stream. Over HTTP, a stream that fails late has the
// status 200, which OpenFGA's SDKs would take for success.
func (s StoreWrites) DeleteTuplesCascade(ctx context.Context, r *pembav1.DeleteTuplesCascadeRequest) (*pembav1.DeleteCascadeResponse, error) {
	result := &pembav1.DeleteCascadeResponse{}
	err := deleteTuplesCascade(ctx, s.runner, r, func(next *pembav1.DeleteCascadeResponse) error {
		if next.Plan != nil && result.Revision == 0 {
			result.Plan = next.Plan
		}
		result.Deleted = next.Deleted
		result.Revision = cmp.Or(next.Revision, result.Revision)
		result.Complete = next.Complete
		result.DeletedAt = next.DeletedAt
		return nil
	})
	if err != nil {
		return nil, err
	}
	return result, nil
}

// DeleteTuplesWithin implements pemba.v1.
func (s StoreWrites) DeleteTuplesWithin(r *pembav1.DeleteTuplesWithinRequest, stream pembav1.StoreService_DeleteTuplesWithinServer) error {
	return deleteTuplesWithin(stream.Context(), s.runner, r, stream.Send)
}

// ReadTuplesCascade implements pemba.v1.
func (s StoreWrites) ReadTuplesCascade(r *pembav1.ReadTuplesCascadeRequest, stream pembav1.StoreService_ReadTuplesCascadeServer) error {
	return readTuplesCascade(stream.Context(), s.runner, r, stream.Send)
}
