package openfga

import (
	"context"
	"crypto/sha256"
	"sync"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/lib/errtype"
)

// Stores with equal models share one compiled model, whose types begin with SharedPrefix.
//
// Invariant: a compiled model depends only on the bytes of its digest, and nothing that is derived
// from a store's tuples is kept under it alone. What separates the stores instead:
//
//   - Tuples, both stored and contextual: the engine reads only through View.Reader, which confines
//     every type to the store. No tuple is stored under SharedPrefix.
//   - Cached results and plans: the graph source of that reader adds the store to their keys.
//   - Cursors: a list's name has the store's own prefix (View.ListName).
//   - Staleness, suspension and the scopes of keys: the store's id selects them, before a model is opened.
//   - Errors, explanations and the decision log: they remove SharedPrefix, and take the ids of the
//     store and the model from the view. A compiled model has neither.
//
// The features that analyze a schema together with stored relationships, such as large changes and
// permission sets, get a renamed copy from inStore. That belongs to one store.

// SharedPrefix has the length of a store's prefix, but no space contains a zero.
const SharedPrefix fgamodel.Prefix = "~0000000000:"

// digest identifies a model apart from its id.
type digest [sha256.Size]byte

// modelKey names a model of a store. Models are immutable.
type modelKey struct {
	space space
	id    string
}

// copyKey names the copy of a model for a store.
type copyKey struct {
	digest digest
	prefix fgamodel.Prefix
}

// compiledModel is a model with SharedPrefix, or its copy for a store.
type compiledModel struct {
	*fgamodel.Model // without an id
	digest          digest
	bytes           uint32 // an estimate; see models_eviction.go

	excluding func() map[effect.Kind]bool // excludingSets, computed once; nil in a copy
}

// The estimate of a compiled model's memory. A copy shares the definitions and the conditions.
const (
	bytesPerByte      = 40
	bytesPerCondition = 64 << 10
	copiesPerModel    = 3
)

func (m compiledModel) withID(id string) *fgamodel.Model {
	named := *m.Model
	named.ID = id
	return &named
}

// invalidModel is the first fault of a model. Callers from several stores may receive the same one.
type invalidModel struct{ error }

// findModel returns a model of the store, with SharedPrefix.
func (v *View) findModel(ctx context.Context, id string) (*fgamodel.Model, error) {
	m, err := v.findCompiled(ctx, id)
	if err != nil {
		return nil, err
	}
	return m.withID(id), nil
}

// useModel sets the view's model.
func (v *View) useModel(ctx context.Context, id string) error {
	m, err := v.findCompiled(ctx, id)
	if err != nil {
		return err
	}
	v.model = m.withID(id)
	v.excluding = m.excluding
	return nil
}

// findStoredModel returns a model of the store, with the names under which its tuples are stored.
func (v *View) findStoredModel(ctx context.Context, id string) (*fgamodel.Model, error) {
	m, err := v.findCompiled(ctx, id)
	if err != nil {
		return nil, err
	}
	return v.service.inStore(m, v.prefix).withID(id), nil
}

func (v *View) findCompiled(ctx context.Context, id string) (compiledModel, error) {
	s := v.service
	key := modelKey{v.Space, id}
	if sum, ok := s.digests.Get(key); ok {
		if m, ok := s.models.Get(sum); ok {
			return m, nil
		}
	}
	m, err := s.load(ctx, func() ([]byte, error) { return v.encodedModel(ctx, id) })
	if errtype.Is[invalidModel](err) { // only an import stores such a model
		return m, Invalid("authorization model '%s' is not valid: %v", id, err)
	}
	if err == nil {
		s.digests.Set(key, m.digest)
	}
	return m, err
}

// compile returns a model that need not be stored. Its fault is an invalidModel.
func (s *Service) compile(ctx context.Context, source *fga.AuthorizationModel) (compiledModel, error) {
	return s.load(ctx, func() ([]byte, error) { return encode(source) })
}

// load compiles an encoded model unless an equal one is cached. Few calls do so at once, because each
// may hold megabytes that the cache does not count yet.
func (s *Service) load(ctx context.Context, read func() ([]byte, error)) (compiledModel, error) {
	select {
	case s.loading <- struct{}{}:
		defer func() { <-s.loading }()
	case <-ctx.Done():
		return compiledModel{}, ctx.Err()
	}
	encoded, err := read()
	if err != nil {
		return compiledModel{}, err
	}
	encoded = withoutID(encoded)
	sum := digest(sha256.Sum256(encoded))
	return s.models.Load(ctx, sum, func() (compiledModel, error) {
		source := &fga.AuthorizationModel{}
		if err := proto.Unmarshal(encoded, source); err != nil {
			return compiledModel{}, err
		}
		s.compilations.Add(1)
		m, err := fgamodel.Compile(source, SharedPrefix, s.conditions)
		if err != nil {
			return compiledModel{}, invalidModel{err}
		}
		select {
		case s.compiled <- struct{}{}:
		default: // keepEvicting is about to wake anyway
		}
		return compiledModel{
			Model: m, digest: sum,
			bytes:     uint32(bytesPerByte*len(encoded) + bytesPerCondition*len(source.GetConditions())),
			excluding: sync.OnceValue(func() map[effect.Kind]bool { return excludingSets(m.Schema) }),
		}, nil
	})
}

// withoutID removes the id of an encoded model, which is its first field.
func withoutID(encoded []byte) []byte {
	const idField = 1
	if field, _, size := protowire.ConsumeField(encoded); size > 0 && field == idField {
		return encoded[size:]
	}
	return encoded
}

// inStore returns a copy of a model with the prefix of a store.
func (s *Service) inStore(m compiledModel, prefix fgamodel.Prefix) compiledModel {
	return s.copies.GetOrMake(copyKey{m.digest, prefix}, func() compiledModel {
		return compiledModel{Model: m.WithPrefix(prefix), digest: m.digest, bytes: m.bytes / copiesPerModel}
	})
}
