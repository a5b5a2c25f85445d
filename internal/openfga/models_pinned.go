package openfga

import (
	"context"
	"strings"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Models returns the distinct models that applications may pin now.
// The result is nil only for a nil State, which stands for the main schema.
func (t *State) Models(ctx context.Context) ([]*schema.Schema, error) {
	if t == nil {
		return nil, nil
	}
	v, err := t.service.OpenCurrent(ctx, Scope{Store: t.ID, Mode: replica.FullyConsistent})
	if err != nil {
		return nil, err
	}
	defer v.snap.Close()
	return v.models(ctx)
}

// Earlier returns the store under each distinct model before its newest, newest first. Copies of
// the newest model are omitted if the other side of the comparison also has that model.
func (t *State) Earlier(ctx context.Context, snap *replica.Snapshot, other *State) (earlier []*State, _ error) {
	if t.Model == nil {
		return nil, nil
	}
	skip := ""
	if other.Model.ID != t.Model.ID {
		skip = t.Model.ID
	}
	err := (&View{knownStore: t.known, service: t.service, snap: snap}).eachModel(ctx, skip, func(id string, m compiledModel) {
		if pinned := *t; id != t.Model.ID {
			pinned.Model = t.service.inStore(m, t.Prefix).withID(id)
			earlier = append(earlier, &pinned)
		}
	})
	return earlier, err
}

// models returns the distinct models of the store, with stored names.
func (v *View) models(ctx context.Context) ([]*schema.Schema, error) {
	all := []*schema.Schema{}
	err := v.eachModel(ctx, "", func(_ string, m compiledModel) { all = append(all, v.service.inStore(m, v.prefix).Schema) })
	return all, err
}

// eachModel visits equal models once, because some applications write theirs at every start.
func (v *View) eachModel(ctx context.Context, skipID string, visit func(id string, m compiledModel)) error {
	seen := map[digest]bool{}
	return forEach(v.snap.DocumentsBackward(ctx, v.Space.models(), ""), func(part store.Document) error {
		id, first := strings.CutSuffix(strings.TrimPrefix(part.Key, v.Space.models()), partKey("/", 0))
		if !first || id == skipID {
			return nil
		}
		m, err := v.findCompiled(ctx, id)
		if errtype.Is[*Refusal](err) { // an invalid model answers nothing
			return nil
		}
		if err == nil && !seen[m.digest] {
			seen[m.digest] = true
			visit(id, m)
		}
		return err
	})
}
