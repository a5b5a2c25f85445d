package openfga

import (
	"context"
	"crypto/sha256"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/store"
)

// Models returns the distinct models that applications may pin now, for core.Change.Models.
// The result is nil only for a nil State, which stands for the main schema.
func (t *State) Models(ctx context.Context) ([]*schema.Schema, error) {
	if t == nil {
		return nil, nil
	}
	v, err := t.service.openCurrent(ctx, scope{store: t.ID, consistent: true})
	if err != nil {
		return nil, err
	}
	defer v.snap.Close()
	return v.models(ctx)
}

// models compiles equal models once, because some applications write theirs at every start.
func (v *view) models(ctx context.Context) ([]*schema.Schema, error) {
	all, seen := []*schema.Schema{}, map[[sha256.Size]byte]bool{}
	err := forEach(v.snap.DocumentsBackward(ctx, v.Space.models(), ""), func(part store.Document) error {
		id, first := strings.CutSuffix(strings.TrimPrefix(part.Key, v.Space.models()), partKey("/", 0))
		if !first {
			return nil
		}
		source, err := v.readModel(ctx, id)
		if err != nil {
			return err
		}
		source.Id = ""
		encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(source)
		sum := sha256.Sum256(encoded)
		if err != nil || seen[sum] {
			return err
		}
		seen[sum] = true
		m, err := v.findModel(ctx, id)
		if is[*refusal](err) { // an invalid model answers nothing
			return nil
		} else if err == nil {
			all = append(all, m.Schema)
		}
		return err
	})
	return all, err
}
