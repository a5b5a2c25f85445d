package pgsource

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// If the rules name an OpenFGA store, the calls in this file replace those to the main schema.
// Rounds treat its tuples as relationships; store_tuples.go converts between the two.

// storePageSize is the maximum of OpenFGA's API.
const storePageSize = 100

// storeModels are the models of a store. It is immutable, because tasks share it.
type storeModels struct {
	newest   *fgamodel.Model
	newestID string // of the last one written, which may repeat an earlier model

	distinct map[[sha256.Size]byte]*fgamodel.Model
}

func (s *Source) feedsStore() bool { return s.Store != "" }

// StoreID returns the store that the source feeds, or "". It is known once a session has begun.
func (s *Source) StoreID() string { return s.storeID }

// findStore resolves the name in the rules only once, so that a source survives a rename of its
// store, and a second store of that name.
func (s *Source) findStore(ctx context.Context) error {
	if !s.feedsStore() {
		s.storeID = ""
		return nil
	}
	if s.doc.StoreName == s.Store {
		s.storeID = s.doc.Store
		return nil
	}
	return s.watched(ctx, "Pemba", func(ctx context.Context) (err error) {
		s.storeID, err = s.Client.FindStore(ctx, s.Store)
		if err != nil {
			return fmt.Errorf("the store of the rules: %w", err)
		}
		return nil
	})
}

// readModels is readSchema for a store. Applications may pin any of its models, so all of them
// decide which changes revoke. Only the newest decides which rows are valid, as it does for Write.
func (s *Source) readModels(ctx context.Context) error {
	if err := s.findStore(ctx); err != nil {
		return err
	}
	known := cmp.Or(s.models, &storeModels{})
	added, err := s.modelsAfter(ctx, known.newestID)
	if err != nil {
		return err
	}
	if len(added) == 0 && known.newest == nil {
		return cli.Refusedf("the store %s has no model; write it first", s.Store)
	}
	if len(added) == 0 {
		return nil
	}
	next := &storeModels{newestID: added[0].GetId(), distinct: map[[sha256.Size]byte]*fgamodel.Model{}}
	maps.Copy(next.distinct, known.distinct)
	var newestSum [sha256.Size]byte
	for i, source := range added {
		sum, err := next.add(source)
		if i > 0 {
			continue // an invalid model answers nothing
		}
		if err != nil {
			return cli.Refusedf("the newest model of the store %s is not valid: %v", s.Store, err)
		}
		newestSum = sum
	}
	next.newest = next.distinct[newestSum]
	s.models = next
	s.schemaHash = fmt.Sprintf("%x", newestSum)
	s.usage = usageOf(next.newest.Schema)
	for _, m := range next.distinct {
		if m != next.newest {
			s.include(usageOf(m.Schema))
		}
	}
	return nil
}

// modelsAfter returns the models that are newer than an id, the newest first.
func (s *Source) modelsAfter(ctx context.Context, id string) (models []*fga.AuthorizationModel, err error) {
	request := &fga.ReadAuthorizationModelsRequest{StoreId: s.storeID, PageSize: wrapperspb.Int32(1)} // a model may have 256 KiB
	err = s.watched(ctx, "Pemba", func(ctx context.Context) error {
		for {
			s.allow(1)
			page, err := s.Client.OpenFGA.ReadAuthorizationModels(ctx, request)
			if err != nil {
				return err
			}
			for _, m := range page.GetAuthorizationModels() {
				if m.GetId() == id {
					return nil
				}
				models = append(models, m)
			}
			request.ContinuationToken = page.GetContinuationToken()
			if request.ContinuationToken == "" {
				return nil
			}
		}
	})
	return models, err
}

// add compiles equal models once, because some applications write theirs at every start.
func (m *storeModels) add(source *fga.AuthorizationModel) (sum [sha256.Size]byte, _ error) {
	source.Id = ""
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(source)
	sum = sha256.Sum256(encoded)
	if err != nil || m.distinct[sum] != nil {
		return sum, err
	}
	compiled, err := fgamodel.Compile(source, "", caveat.NewOpenFGA(0)) // no condition is evaluated here
	if err == nil {
		m.distinct[sum] = compiled
	}
	return sum, err
}

// exportTuples is export for a store. Without a revision, the pages may come from several. That
// suffices, because only this source writes the kind.
func (s *Source) exportTuples(ctx context.Context, at string, g sourcestate.Kind, k key, visit func(engine.Relationship) error) error {
	request := &fga.ReadRequest{
		StoreId: s.storeID, TupleKey: k.tupleFilter(g), PageSize: wrapperspb.Int32(storePageSize),
		Consistency: fga.ConsistencyPreference_HIGHER_CONSISTENCY,
	}
	if at != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, headers.At, at)
	}
	for {
		s.allowExport(k)
		page, err := s.Client.OpenFGA.Read(ctx, request)
		if err != nil {
			return err
		}
		for _, tuple := range page.GetTuples() {
			if r := relationshipOfTuple(tuple.GetKey()); sourcestate.KindOf(&r) == g {
				if err := visit(r); err != nil {
					return err
				}
			}
		}
		request.ContinuationToken = page.GetContinuationToken()
		if request.ContinuationToken == "" {
			return nil
		}
	}
}

// writeToStore sends a transaction whose ids are already OpenFGA's own.
func (s *Source) writeToStore(ctx context.Context, storeID string, tx *pembav1.WriteTransactionRequest) (*pembav1.WriteTransactionResponse, error) {
	return pembav1.NewStoreServiceClient(s.Client.Conn).WriteSourceRound(ctx, &pembav1.WriteSourceRoundRequest{
		StoreId: storeID, Document: tx.DocumentUpdates[0], Deletes: tx.Deletes, Updates: tx.Updates,
	})
}

// checkTupleKind is checkGives for a store.
func (s *Source) checkTupleKind(r *rule) error {
	g := r.Gives
	if _, err := s.models.newest.Type(g.Type, g.Relation); err != nil {
		return err
	}
	direct := s.models.newest.Direct(g.Type, g.Relation)
	if direct == nil || !slices.ContainsFunc(direct.Allowed, r.givesSubject) {
		return fmt.Errorf("the newest model does not allow %s; it has: %s", g, s.definition(g))
	}
	return nil
}

func (s *Source) definition(g sourcestate.Kind) string {
	return "define " + g.Relation + ": " + s.models.newest.Declarations()["relation "+g.Type+"#"+g.Relation]
}

// checkTupleColumns is checkRequired for a store.
func (s *Source) checkTupleColumns(r *rule) error {
	if r.Columns["expires"] != "" {
		return errors.New("a tuple cannot expire: " + conditionAdvice)
	}
	for _, a := range s.relation(r.Gives).Allowed {
		if r.givesSubject(a) && (a.Caveat == nil || r.caveatColumn() != "") {
			return nil
		}
	}
	return fmt.Errorf("the rule needs a query with a column condition, because the model has: %s", s.definition(r.Gives))
}

const conditionAdvice = "return the deadline in the context of a condition that compares it with the current time"
