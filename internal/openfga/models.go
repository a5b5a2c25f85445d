package openfga

import (
	"cmp"
	"context"
	"iter"
	"strings"

	"github.com/oklog/ulid/v2"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/lib/errtype"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/store"
)

// WriteModel adds a model, which becomes the newest, and sets its id.
func (s *Service) WriteModel(ctx context.Context, storeID string, m *fga.AuthorizationModel) error {
	m.Id = ulid.Make().String() // it counts toward the size
	if err := s.checkModelSize(m); err != nil {
		return err
	}
	if _, err := s.compileNew(ctx, m); err != nil {
		return err
	}
	var check ownedCheck
	return s.update(ctx, storeID, func(v *View) (err error) {
		// A concurrent model fails the commit, because both rewrite the store's document. This then runs again.
		if err := v.checkVersion(ctx); err != nil {
			return err
		}
		if m.Id, err = idAfter(v.Newest); err != nil {
			return err
		}
		return v.addModel(ctx, m, &check)
	})
}

// checkVersion refuses a call whose header IfVersion does not name the newest model. An empty value,
// as from an unset variable, must not disable the condition.
func (v *View) checkVersion(ctx context.Context) error {
	given := headers.Values(ctx, headers.IfVersion)
	if len(given) == 0 {
		return nil
	}
	expected := strings.Join(given, ",")
	if !IsID(expected) && expected != headers.NoModel {
		return Invalid("the version %.80q (Pemba-If-Version) is not the id of a model; for a store without one, it is %q", expected, headers.NoModel)
	}
	if newest := cmp.Or(v.Newest, headers.NoModel); newest != expected {
		return Refuse(codes.Aborted, "the model was not written, because the store's newest model is %s, and not %s: plan the change again", newest, expected)
	}
	return nil
}

// parseModel validates a model in JSON as WriteModel would.
func (s *Service) parseModel(ctx context.Context, text, id string) (*fga.AuthorizationModel, compiledModel, error) {
	source := &fga.AuthorizationModel{}
	if err := protojson.Unmarshal([]byte(text), source); err != nil {
		return nil, compiledModel{}, Invalid("the model is not the JSON of an authorization model: %v", err)
	}
	source.Id = id
	err := cmp.Or(s.checkModelSize(source), Validate(&fga.WriteAuthorizationModelRequest{
		StoreId: id, SchemaVersion: source.SchemaVersion, TypeDefinitions: source.TypeDefinitions, Conditions: source.Conditions,
	}))
	if err != nil {
		return nil, compiledModel{}, err
	}
	compiled, err := s.compileNew(ctx, source)
	return source, compiled, err
}

// compileNew is compile for a model that the caller has sent.
func (s *Service) compileNew(ctx context.Context, source *fga.AuthorizationModel) (compiledModel, error) {
	m, err := s.compile(ctx, source)
	if errtype.Is[invalidModel](err) {
		err = Refuse(fga.ErrorCode_invalid_authorization_model, "%v", err)
	}
	return m, err
}

func (s *Service) checkModelSize(m *fga.AuthorizationModel) error {
	if n := len(m.TypeDefinitions); n > s.limits.TypesPerModel {
		return reason.MarkOversize(Refuse(fga.ErrorCode_exceeded_entity_limit, "the model has %d types; at most %d are allowed (--openfga-max-types-per-model)", n, s.limits.TypesPerModel))
	}
	if n := proto.Size(m); n > s.limits.ModelBytes {
		return reason.MarkOversize(Refuse(fga.ErrorCode_exceeded_entity_limit, "the model has %d bytes; at most %d are allowed (--openfga-max-model-bytes)", n, s.limits.ModelBytes))
	}
	return nil
}

// idAfter returns an id that is greater than another, even if a faster clock made that one.
func idAfter(newest string) (string, error) {
	id := ulid.Make()
	if id.String() > newest {
		return id.String(), nil
	}
	last, err := ulid.Parse(newest)
	if err != nil || id.SetTime(last.Time()+1) != nil {
		return "", Invalid("cannot generate an id greater than that of the newest model, '%s'", newest)
	}
	return id.String(), nil
}

func (v *View) addModel(ctx context.Context, m *fga.AuthorizationModel, check *ownedCheck) error {
	unchanged, err := check.run(ctx, v, m)
	if err != nil {
		return err
	}
	parts, err := putParts(v.Space.model(m.Id), m)
	if err != nil {
		return err
	}
	doc := v.storeDocument
	doc.Newest = max(doc.Newest, m.Id)
	update, err := put(v.key, doc, v.version)
	if err != nil {
		return err
	}
	_, err = v.propose(ctx, &store.Transaction{DocumentPreconditions: unchanged, Documents: append(parts, update)})
	return err
}

// WrittenModel is a model of a store, with the revision that wrote it.
type WrittenModel struct {
	ID       string
	Revision store.Revision
}

// modelsBefore returns the models that precede an id, or all for "", the newest first.
func (k *knownStore) modelsBefore(ctx context.Context, snap *store.Snapshot, id string) iter.Seq2[WrittenModel, error] {
	return func(yield func(WrittenModel, error) bool) {
		last := id
		before := ""
		if id != "" {
			before = k.Space.model(id)
		}
		for part, err := range snap.DocumentsBackward(ctx, k.Space.models(), before) {
			if err != nil {
				yield(WrittenModel{}, err)
				return
			}
			next, _, _ := strings.Cut(strings.TrimPrefix(part.Key, k.Space.models()), "/")
			if next != last && !yield(WrittenModel{next, part.Version}, nil) {
				return
			}
			last = next
		}
	}
}

// ModelsBefore returns the models that precede an id, or all for "", the newest first.
func (t *State) ModelsBefore(ctx context.Context, snap *store.Snapshot, id string) iter.Seq2[WrittenModel, error] {
	return t.known.modelsBefore(ctx, snap, id)
}

// ModelsBefore returns the models that precede an id, or all for "", the newest first.
func (v *View) ModelsBefore(ctx context.Context, id string) iter.Seq2[WrittenModel, error] {
	return v.modelsBefore(ctx, v.snap.Snapshot, id)
}

// ModelBytes returns the size of a model as protobuf.
func (t *State) ModelBytes(ctx context.Context, snap *store.Snapshot, id string) (int, error) {
	encoded, err := readParts(ctx, snap, t.known.Space.model(id))
	return len(encoded), err
}
