package releases

import (
	"fmt"
	"slices"

	openfga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/engine"
)

// storeModel is the tenants' schema with all features that OpenFGA has.
const storeModel = `model
  schema 1.1
type user
type group
  relations
    define member: [user, group#member, user with on_site]
type tenant
  relations
    define member: [user]
type folder
  relations
    define parent: [folder]
    define viewer: [user, group#member, user:*, user with on_site]
    define banned: [user, group#member]
    define barred: banned or barred from parent
    define view: (viewer or view from parent) but not barred
type document
  relations
    define tenant: [tenant]
    define parent: [folder]
    define viewer: [user]
    define shared: viewer or view from parent
    define view: shared and member from tenant
condition on_site(office: bool) {
  office
}
`

// The limits of the OpenFGA API.
const (
	maxTuplesPerWrite = 100
	maxChecksPerBatch = 50
	maxTuplesPerPage  = 100
)

// storeWork is the life of an application on an OpenFGA store.
type storeWork struct {
	*run
	world *world
}

func openFGAWork(r *run) {
	w := storeWork{r, tenantWorld(r.Rand, allFeatures&^expirations, 1500)}
	model, err := transformer.TransformDSLToProto(storeModel)
	must(r.t, err)
	r.require("store creation", action{"", func(s *side) (any, error) {
		response, err := s.unary(overHTTP, openFGAService+"CreateStore", &openfga.CreateStoreRequest{Name: "documents"})
		s.store = textField(response, "id")
		return field(response, "name"), err
	}})
	r.require("model write", action{"", func(s *side) (any, error) {
		_, err := s.unary(overGRPC, openFGAService+"WriteAuthorizationModel", &openfga.WriteAuthorizationModelRequest{
			StoreId: s.store, SchemaVersion: model.SchemaVersion, TypeDefinitions: model.TypeDefinitions, Conditions: model.Conditions,
		})
		return nil, err
	}})
	var writes []action
	for batch := range slices.Chunk(w.world.relationships, maxTuplesPerWrite) {
		writes = append(writes, writeTuples(overGRPC, batch, nil))
	}
	r.require(named("first tuples", overGRPC), writes...)

	r.repeat(func() {
		for _, via := range apiRoutes() {
			w.queries(via)
			some := w.world.sample(r.Rand, 20)
			r.require(named("tuple delete", via), writeTuples(via, nil, some), expectRefusal(writeTuples(via, nil, some)))
			r.read(named("store batch check after a write", via), w.batchCheck(via, maxChecksPerBatch))
			r.require(named("tuple write", via), writeTuples(via, some, nil), expectRefusal(writeTuples(via, some, nil)))
		}
		authZEN(r, w.world, "/stores/{store_id}")
	})

	r.require(named("tuple delete by filter", overCLI), action{"", func(s *side) (any, error) {
		return s.command("openfga", "tuple", "delete", "--store", s.store, "--object", "document", "--relation", "parent", "--force")
	}})
	r.read(named("store read", overGRPC), readTuples(overGRPC, nil))
	r.read(named("store changes", overGRPC), readChanges())
}

// storeCall sends the request that it makes for the side's store.
func storeCall(via route, method string, input any, request func(store string) proto.Message) action {
	return action{fmt.Sprint(input), func(s *side) (any, error) { return s.unary(via, openFGAService+method, request(s.store)) }}
}

func writeTuples(via route, written, deleted []engine.Relationship) action {
	var writes *openfga.WriteRequestWrites
	if len(written) > 0 {
		writes = &openfga.WriteRequestWrites{}
	}
	for _, r := range written {
		key := &openfga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
		if r.Trait != nil {
			key.Condition = &openfga.RelationshipCondition{Name: r.Trait.Caveat, Context: structMessage(r.Trait.Context)}
		}
		writes.TupleKeys = append(writes.TupleKeys, key)
	}
	var deletes *openfga.WriteRequestDeletes
	if len(deleted) > 0 {
		deletes = &openfga.WriteRequestDeletes{}
	}
	for _, r := range deleted {
		key := &openfga.TupleKeyWithoutCondition{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
		deletes.TupleKeys = append(deletes.TupleKeys, key)
	}
	return storeCall(via, "Write", describe(slices.Concat(written, deleted)), func(store string) proto.Message {
		return &openfga.WriteRequest{StoreId: store, Writes: writes, Deletes: deletes}
	})
}

func checkKey(q question) *openfga.CheckRequestTupleKey {
	return &openfga.CheckRequestTupleKey{Object: q.Resource.String(), Relation: q.Relation, User: q.Subject.String()}
}

func (w storeWork) queries(via route) {
	read := func(method string, n int, request func(q question, store string) proto.Message) {
		w.read(named("store "+method, via), times(n, func() action {
			q := w.world.question(w.Rand)
			return storeCall(via, method, q, func(store string) proto.Message { return request(q, store) })
		})...)
	}
	read("Check", 20, func(q question, store string) proto.Message {
		return &openfga.CheckRequest{StoreId: store, TupleKey: checkKey(q), Context: structMessage(q.context)}
	})
	read("ListObjects", 5, func(q question, store string) proto.Message {
		return &openfga.ListObjectsRequest{
			StoreId: store, Type: q.Resource.Type, Relation: q.Relation, User: q.Subject.String(), Context: structMessage(q.context),
		}
	})
	read("ListUsers", 5, func(q question, store string) proto.Message {
		return &openfga.ListUsersRequest{
			StoreId: store, Object: &openfga.Object{Type: q.Resource.Type, Id: q.Resource.ID}, Relation: q.Relation,
			UserFilters: []*openfga.UserTypeFilter{{Type: q.Subject.Type}}, Context: structMessage(q.context),
		}
	})
	read("Expand", 5, func(q question, store string) proto.Message {
		return &openfga.ExpandRequest{StoreId: store, TupleKey: &openfga.ExpandRequestTupleKey{Object: q.Resource.String(), Relation: q.Relation}}
	})
	w.read(named("store batch check", via), w.batchCheck(via, maxChecksPerBatch), w.batchCheck(via, maxChecksPerBatch+1))
	w.read(named("store read of an object", via), times(5, func() action {
		return readTuples(via, &openfga.ReadRequestTupleKey{Object: w.world.question(w.Rand).Resource.String()})
	})...)
}

func (w storeWork) batchCheck(via route, n int) action {
	questions := w.world.questions(w.Rand, n)
	var items []*openfga.BatchCheckItem
	for i, q := range questions {
		items = append(items, &openfga.BatchCheckItem{TupleKey: checkKey(q), Context: structMessage(q.context), CorrelationId: fmt.Sprint(i)})
	}
	return action{fmt.Sprint(questions), func(s *side) (any, error) {
		response, err := s.unary(via, openFGAService+"BatchCheck", &openfga.BatchCheckRequest{StoreId: s.store, Checks: items})
		answers := make([]any, n)
		for i := range answers {
			answers[i] = field(response, "result", fmt.Sprint(i))
		}
		return numbered(answers, "error"), err
	}}
}

func readTuples(via route, key *openfga.ReadRequestTupleKey) action {
	return storePages(via, "Read", "tuples", key, func(store, token string) proto.Message {
		return &openfga.ReadRequest{StoreId: store, TupleKey: key, PageSize: wrapperspb.Int32(maxTuplesPerPage), ContinuationToken: token}
	})
}

func readChanges() action {
	return storePages(overGRPC, "ReadChanges", "changes", "", func(store, token string) proto.Message {
		return &openfga.ReadChangesRequest{StoreId: store, PageSize: wrapperspb.Int32(maxTuplesPerPage), ContinuationToken: token}
	})
}

// storePages concatenates the lists of all pages.
func storePages(via route, method, list string, input any, request func(store, token string) proto.Message) action {
	return action{fmt.Sprint(input), func(s *side) (any, error) {
		all := []any{}
		token := ""
		for {
			response, err := s.unary(via, openFGAService+method, request(s.store, token))
			if err != nil {
				return nil, err
			}
			page := listField(response, list)
			all = append(all, page...)
			token = textField(response, "continuation_token")
			if token == "" || len(page) == 0 {
				return all, nil
			}
		}
	}}
}
