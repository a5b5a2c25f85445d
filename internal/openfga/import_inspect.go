package openfga

import (
	"context"
	"encoding/json"
	"fmt"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Inspect reports how the store and one of its models would treat some tuples.
func (v *View) Inspect(ctx context.Context, modelID string, r *pembav1.DescribeStoreRequest) ([]*pembav1.TupleReport, error) {
	if n := len(r.GetInspect()); n > MaxImportedChanges {
		return nil, reason.MarkOversize(Invalid("inspect has %d tuples; at most %d are allowed", n, MaxImportedChanges))
	}
	m, err := v.findModel(ctx, modelID)
	if err != nil && (r.GetModelId() != "" || !errtype.Is[*Refusal](err)) { // a store may have no valid model yet
		return nil, err
	}
	reports := make([]*pembav1.TupleReport, len(r.GetInspect()))
	for i, t := range r.GetInspect() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		key := tupleKey(t)
		report := &pembav1.TupleReport{}
		reports[i] = report
		stored, err := v.storable(key)
		if err != nil {
			report.Unstorable = fmt.Sprintf("%.500s", err)
			continue
		}
		if m != nil {
			if _, err := m.Tuple(key); err != nil {
				report.Ignored = fmt.Sprintf("%.500s", err)
			}
		}
		if r.GetFindStored() {
			if report.Stored, err = v.hasTuple(ctx, stored); err != nil {
				return nil, err
			}
		}
	}
	return reports, nil
}

func (v *View) storable(key *fga.TupleKey) (engine.Relationship, error) {
	r, err := v.prefix.Relationship(key)
	if err != nil || r.Trait == nil {
		return r, err
	}
	text, err := json.Marshal(r.Trait.Context)
	if len(text) > store.MaxTupleContext {
		err = fmt.Errorf("its context takes %d bytes; at most %d are allowed", len(text), store.MaxTupleContext)
	}
	return r, err
}

func (v *View) hasTuple(ctx context.Context, r engine.Relationship) (bool, error) {
	filter := store.Filter{
		Namespace: v.Space.namespace(), ResourceType: r.Resource.Type, ResourceID: r.Resource.ID, Relation: r.Relation,
		Subject: &store.SubjectFilter{Type: r.Subject.Type, ID: r.Subject.ID, Relation: &r.Subject.Relation},
	}
	for _, err := range v.snap.Tuples(ctx, filter, nil) {
		return err == nil, err
	}
	return false, nil
}
