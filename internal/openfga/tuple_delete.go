package openfga

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// FilterDelete is an accepted request of DeleteTuples, which package largechange carries out. Unlike
// a cascade, it works while another change has suspended the store, and fails on a new model.
type FilterDelete struct {
	PartWriter
	Snapshot *replica.Snapshot // the newest when the call began
	Filter   store.Filter
	PartSize int
	Usersets []string // of the filter's user, whose tuples stay
}

// OpenDelete validates a request. The caller must close the result.
func (s *Service) OpenDelete(ctx context.Context, r *pembav1.DeleteTuplesRequest) (*FilterDelete, error) {
	if r.GetUser()+r.GetRelation()+r.GetObject() == "" {
		return nil, invalid("the filter is empty: specify a user, a relation or an object")
	}
	v, err := s.openStore(ctx, r.GetStoreId())
	if err != nil {
		return nil, err
	}
	d, err := v.newFilterDelete(ctx, r)
	if err != nil {
		v.close(ctx)
	}
	return d, err
}

func (v *view) newFilterDelete(ctx context.Context, r *pembav1.DeleteTuplesRequest) (*FilterDelete, error) {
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
	usersets, err := v.remainingUsersets(ctx, filter, w.models)
	if err != nil {
		return nil, err
	}
	parts := PartWriter{State: v.stateWith(nil), Models: w.models, writer: w, outdated: errNewModel}
	return &FilterDelete{PartWriter: parts, Snapshot: v.snap, Filter: filter, PartSize: deleteBatch, Usersets: usersets}, nil
}

// Token returns that of the last write, or else of the snapshot.
func (d *FilterDelete) Token() string { return cmp.Or(d.writer.written, d.Snapshot.Token()) }

// Close sets the headers of the response, and releases the snapshot.
func (d *FilterDelete) Close(ctx context.Context) { d.writer.close(ctx) }

// StoppedDeleteError reports that a delete failed after it had deleted some tuples.
type StoppedDeleteError struct {
	Deleted uint64
	Token   string // of its last transaction
	Err     error
}

func (e *StoppedDeleteError) Error() string {
	return fmt.Sprintf("stopped after %d tuples; repeat the call for the rest: %v", e.Deleted, e.Err)
}

func (e *StoppedDeleteError) Unwrap() error { return e.Err }

// Details returns the metadata of the error, with the same keys as in the main schema.
func (e *StoppedDeleteError) Details() map[string]string {
	return map[string]string{"relationships_deleted_count": strconv.FormatUint(e.Deleted, 10), "last_written_at": e.Token}
}
