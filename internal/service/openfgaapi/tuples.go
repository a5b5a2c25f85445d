package openfgaapi

import (
	"cmp"
	"context"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	timestamppb "google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// Write deletes and writes tuples in one transaction.
func (a *API) Write(ctx context.Context, r *fga.WriteRequest) (*fga.WriteResponse, error) {
	// A model never changes, so only the search for the newest has to be consistent. So has the search
	// for an attempt with another model, which the log would not recognize.
	keyed := openfga.KeyedWrite(ctx, r)
	mode := replica.MinimizeLatency
	if r.GetAuthorizationModelId() == "" || keyed != nil {
		mode = replica.FullyConsistent
	}
	v, err := a.stores.OpenCurrent(ctx, openfga.Scope{Store: r.GetStoreId(), WithModel: true, Model: r.GetAuthorizationModelId(), Mode: mode})
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	key, err := v.KeyInUse(ctx, keyed, "")
	if err != nil {
		return nil, err
	}
	_, err = v.Once(ctx, key, func() error {
		updates, err := a.requestedUpdates(v, r)
		if err != nil {
			return err
		}
		return v.WriteTuples(ctx, updates)
	})
	if errtype.Is[*replica.RetryMismatchError](err) { // the refused attempt had the same tuples in another order
		err = openfga.Refuse(fga.ErrorCode_write_failed_due_to_invalid_input, "%v", retry.ErrNoDetails)
	}
	return &fga.WriteResponse{}, err
}

// requestedUpdates validates a request, and returns its deletes followed by its writes.
func (a *API) requestedUpdates(v *openfga.View, r *fga.WriteRequest) ([]store.TupleUpdate, error) {
	writes, badWrite := requestedWrites(v, r.GetWrites())
	deletes, badDelete := requestedDeletes(v, r.GetDeletes())
	if err := cmp.Or(badWrite, badDelete); err != nil {
		return nil, err
	}
	updates := append(deletes, writes...)
	seen := make(map[engine.Relationship]bool, len(updates))
	for i := range updates {
		key := updates[i].Relationship.Key()
		if seen[key] {
			return nil, openfga.Refuse(fga.ErrorCode_cannot_allow_duplicate_tuples_in_one_request, "duplicate tuple in write: %s", openfga.TupleFields(v.KeyOf(key)))
		}
		seen[key] = true
	}
	switch n := len(writes) + len(r.GetDeletes().GetTupleKeys()); {
	case n == 0:
		return nil, openfga.Refuse(fga.ErrorCode_invalid_write_input, "Invalid input. Make sure you provide at least one write, or at least one delete")
	case n > a.limits.TuplesPerWrite:
		return nil, reason.MarkOversize(openfga.Refuse(fga.ErrorCode_exceeded_entity_limit, "The number of write operations exceeds the allowed limit of %d: the request has %d tuples (--openfga-max-tuples-per-write)", a.limits.TuplesPerWrite, n))
	}
	return updates, nil
}

// ignores reads on_duplicate or on_missing.
func ignores(field, word string) (bool, error) {
	if word != "" && word != "error" && word != "ignore" {
		return false, openfga.Invalid(`%s is %.40q; it must be "error" or "ignore"`, field, word)
	}
	return word == "ignore", nil
}

func requestedWrites(v *openfga.View, w *fga.WriteRequestWrites) (updates []store.TupleUpdate, err error) {
	lenient, err := ignores("on_duplicate", w.GetOnDuplicate())
	if err != nil {
		return nil, err
	}
	for _, key := range w.GetTupleKeys() {
		r, err := v.Writable(key)
		if err != nil {
			return nil, err
		}
		updates = append(updates, store.TupleUpdate{Op: store.Create, Relationship: r, Lenient: lenient})
	}
	return updates, nil
}

// requestedDeletes does not ask the model, so that the tuples of older models can be deleted.
func requestedDeletes(v *openfga.View, d *fga.WriteRequestDeletes) (updates []store.TupleUpdate, err error) {
	lenient, err := ignores("on_missing", d.GetOnMissing())
	if err != nil {
		return nil, err
	}
	for _, key := range d.GetTupleKeys() {
		r, err := v.Prefix().Relationship(&fga.TupleKey{Object: key.GetObject(), Relation: key.GetRelation(), User: key.GetUser()})
		switch {
		case err == nil:
			updates = append(updates, store.TupleUpdate{Op: store.Delete, Relationship: r, Lenient: lenient})
		case !couldBeUser(key.GetUser()):
			return nil, openfga.Invalid("%v", err)
		case !lenient: // a malformed tuple cannot exist
			return nil, openfga.RefusedTuple(key, store.TupleMissing)
		}
	}
	return updates, nil
}

// couldBeUser reports whether a text is a user, or a bare word as models of schema 1.0 had them.
func couldBeUser(text string) bool {
	_, err := fgamodel.ParseUser(text)
	return err == nil || (text != "" && !strings.ContainsAny(text, ":# \t\r\n"))
}

// Read lists the stored tuples that match a filter.
func (a *API) Read(ctx context.Context, r *fga.ReadRequest) (*fga.ReadResponse, error) {
	v, err := a.stores.OpenAt(ctx, openfga.Scope{Store: r.GetStoreId(), Mode: a.stores.ReadMode(ctx, r.GetConsistency())}, "", a.stores.OpenCurrent)
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	filter, err := v.Filter(r.GetTupleKey())
	if errtype.Is[openfga.ImpossibleUser](err) {
		return &fga.ReadResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	after, err := lastRead(v, r.GetContinuationToken(), &filter)
	if err != nil {
		return nil, err
	}
	resp := &fga.ReadResponse{}
	for found, err := range v.Snapshot().Tuples(ctx, filter, after) {
		if err != nil {
			return nil, err
		}
		if n := len(resp.Tuples); n == pageSize(r.GetPageSize()) {
			last := resp.Tuples[n-1].Key
			resp.ContinuationToken = newToken("tuples", last.Object, last.Relation, last.User)
			break
		}
		key, err := v.Prefix().TupleKey(found.Relationship)
		if err != nil {
			return nil, err
		}
		resp.Tuples = append(resp.Tuples, &fga.Tuple{Key: key, Timestamp: timestamppb.New(found.Time)})
	}
	return resp, nil
}

// lastRead returns the tuple in a token of Read, nil if there is no token.
func lastRead(v *openfga.View, token string, f *store.Filter) (*engine.Relationship, error) {
	parts, err := parseToken(token, "tuples", 3)
	if err != nil || token == "" {
		return nil, err
	}
	last, err := v.Prefix().Relationship(&fga.TupleKey{Object: parts[0], Relation: parts[1], User: parts[2]})
	if err != nil || !f.Matches(&last) {
		return nil, errToken
	}
	return &last, nil
}
