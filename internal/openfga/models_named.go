package openfga

import (
	"context"
	"strings"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// ModelID returns the id of one of State.Models, given the namespace of the store's tuples. Of equal
// models, it is the newest one's. It is "" if snap lacks the model, or the cache has dropped it since.
func (s *Service) ModelID(ctx context.Context, snap *replica.Snapshot, in store.Namespace, model *schema.Schema) (found string, _ error) {
	name := strings.TrimSuffix(string(in), ":")
	of := space(name[len(name)-spaceLength:])
	v := &View{knownStore: &knownStore{storeDocument: storeDocument{Space: of}}, service: s, snap: snap}
	err := v.eachModel(ctx, "", func(id string, m compiledModel) {
		if s.inStore(m, of.prefix()).Schema == model {
			found = id
		}
	})
	return found, err
}
