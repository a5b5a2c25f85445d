package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/shapes"
	"github.com/pemba-authz/pemba/server"
)

const (
	firstPage       = 100
	shapeConditions = "condition on_site(office: bool) {\n office\n}"
)

var inOffice = &structpb.Struct{Fields: map[string]*structpb.Value{"office": structpb.NewBoolValue(true)}}

// shapeCall asks one fully consistent question about a page, a user or both.
type shapeCall func(ctx context.Context, page engine.Object, user engine.Subject) error

// shapeTarget is one API of one server.
type shapeTarget struct {
	name  string
	write func(some []engine.Relationship, remove bool) error
	calls map[string]shapeCall // check, resources, subjects
}

// BenchmarkShapes measures checks and the first page of both lookups on each shape, beside 20
// structural writes a second. Ratios are to the shape "flat".
func BenchmarkShapes(b *testing.B) {
	n := startCaching(b, 4*companies**scale)
	n.writeSchema(b, shapes.Schema)
	var all []*shapes.Shape
	for _, name := range shapes.Names() {
		all = append(all, shapes.New(name, 3000**scale))
	}
	own := spiceDBTarget(b, "pemba", n.permissions)
	stores := fga.NewOpenFGAServiceClient(n.conn)
	targets := []shapeTarget{own, openFGATarget("store", stores, newBenchStore(b, stores, modelOf(b, shapes.Schema, shapeConditions)), "")}
	for _, target := range targets {
		b.Run(target.name, func(b *testing.B) {
			for _, shape := range all {
				if err := target.write(shape.Relationships, false); err != nil {
					b.Fatal(err)
				}
			}
			measured := target.churn(b, all[0])
			for _, call := range []string{"check", "resources", "subjects"} {
				var contenders []contender
				for i, name := range shapes.Names() {
					contenders = append(contenders, shapeContender(name, all[i], target.calls[call], measured))
				}
				b.Run(call, func(b *testing.B) { contest(b, max(1, map[string]int{"check": 16}[call]), contenders...) })
			}
			if target.name == own.name {
				b.Run("http", func(b *testing.B) {
					contest(b, 16, shapeContender("grpc", all[0], own.calls["check"], measured), shapeContender("http", all[0], httpCheck(b, n), measured))
				})
			}
		})
	}
}

// shapeContender asks new random questions. One that takes 10 s, or that the server gives up
// for its own deadline, counts as unanswered.
func shapeContender(name string, shape *shapes.Shape, call shapeCall, measured *atomic.Pointer[shapes.Shape]) contender {
	var asked atomic.Uint64
	return contender{name, func(*rand.Rand) (int, error) {
		measured.Store(shape)
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		page, user := shape.Question(rand.New(rand.NewPCG(asked.Add(1), 7)))
		err := call(ctx, page, user)
		if err != nil && strings.Contains(strings.ToLower(err.Error()), "deadline") {
			return 0, nil
		}
		return 1, err
	}}
}

// churn changes the structure of the shape that is being measured, until the benchmark ends.
func (t shapeTarget) churn(b *testing.B, first *shapes.Shape) *atomic.Pointer[shapes.Shape] {
	var measured atomic.Pointer[shapes.Shape]
	var writing sync.WaitGroup
	measured.Store(first)
	b.Cleanup(writing.Wait)
	ctx := b.Context()
	writing.Go(func() {
		random, tick := rand.New(rand.NewPCG(1, 0)), time.Tick(time.Second/20)
		for ctx.Err() == nil {
			change := measured.Load().Churn(random)
			for _, remove := range []bool{false, true} {
				<-tick
				if err := t.write(change, remove); err != nil {
					b.Logf("a write beside the questions failed: %v", err)
				}
			}
		}
	})
	return &measured
}

func readFirstPage[M any](stream interface{ Recv() (M, error) }, err error) error {
	for i := 0; i < firstPage && err == nil; i++ {
		_, err = stream.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func spiceDBTarget(b testing.TB, name string, c v1.PermissionsServiceClient) shapeTarget {
	full := modes["fully_consistent"]
	ref := func(o engine.Object) *v1.ObjectReference {
		return &v1.ObjectReference{ObjectType: o.Type, ObjectId: o.ID}
	}
	write := func(some []engine.Relationship, remove bool) error {
		op := map[bool]v1.RelationshipUpdate_Operation{false: v1.RelationshipUpdate_OPERATION_TOUCH, true: v1.RelationshipUpdate_OPERATION_DELETE}[remove]
		for part := range slices.Chunk(some, 1000) {
			request := &v1.WriteRelationshipsRequest{}
			for _, r := range part {
				request.Updates = append(request.Updates, &v1.RelationshipUpdate{Operation: op, Relationship: fromRelationship(b, r)})
			}
			if _, err := c.WriteRelationships(context.Background(), request); err != nil {
				return err
			}
		}
		return nil
	}
	return shapeTarget{name, write, map[string]shapeCall{
		"check": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			_, err := c.CheckPermission(ctx, &v1.CheckPermissionRequest{
				Consistency: full, Context: inOffice, Resource: ref(page), Permission: "view", Subject: &v1.SubjectReference{Object: ref(user.Object)},
			})
			return err
		},
		"resources": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			return readFirstPage(c.LookupResources(ctx, &v1.LookupResourcesRequest{
				Consistency: full, Context: inOffice, ResourceObjectType: page.Type, Permission: "view", Subject: &v1.SubjectReference{Object: ref(user.Object)}, OptionalLimit: firstPage,
			}))
		},
		"subjects": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			return readFirstPage(c.LookupSubjects(ctx, &v1.LookupSubjectsRequest{
				Consistency: full, Context: inOffice, Resource: ref(page), Permission: "view", SubjectObjectType: user.Type, OptionalConcreteLimit: firstPage,
			}))
		},
	}}
}

func openFGATarget(name string, c fga.OpenFGAServiceClient, store, model string) shapeTarget {
	const full = fga.ConsistencyPreference_HIGHER_CONSISTENCY
	write := func(some []engine.Relationship, remove bool) error {
		for part := range slices.Chunk(some, 100) {
			writes, deletes := &fga.WriteRequestWrites{}, &fga.WriteRequestDeletes{}
			for _, r := range part {
				key := &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
				if r.Trait != nil {
					key.Condition = &fga.RelationshipCondition{Name: r.Trait.Caveat}
				}
				writes.TupleKeys = append(writes.TupleKeys, key)
				deletes.TupleKeys = append(deletes.TupleKeys, &fga.TupleKeyWithoutCondition{Object: key.Object, Relation: key.Relation, User: key.User})
			}
			request := &fga.WriteRequest{StoreId: store, AuthorizationModelId: model, Writes: writes}
			if remove {
				request.Writes, request.Deletes = nil, deletes
			}
			if _, err := c.Write(context.Background(), request); err != nil {
				return err
			}
		}
		return nil
	}
	paged := func(ctx context.Context) context.Context { // OpenFGA has no pages; it stops at 1,000 results
		return metadata.AppendToOutgoingContext(ctx, "pemba-limit", fmt.Sprint(firstPage))
	}
	return shapeTarget{name, write, map[string]shapeCall{
		"check": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			_, err := c.Check(ctx, &fga.CheckRequest{
				StoreId: store, Consistency: full, Context: inOffice, TupleKey: &fga.CheckRequestTupleKey{Object: page.String(), Relation: "view", User: user.String()},
			})
			return err
		},
		"resources": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			_, err := c.ListObjects(paged(ctx), &fga.ListObjectsRequest{StoreId: store, Consistency: full, Context: inOffice, Type: page.Type, Relation: "view", User: user.String()})
			return err
		},
		"subjects": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			_, err := c.ListUsers(paged(ctx), &fga.ListUsersRequest{
				StoreId: store, Consistency: full, Context: inOffice, Object: &fga.Object{Type: page.Type, Id: page.ID}, Relation: "view", UserFilters: []*fga.UserTypeFilter{{Type: user.Type}},
			})
			return err
		},
	}}
}

func httpCheck(b *testing.B, n *node) shapeCall {
	side, err := n.server.NewHTTP(server.HTTPConfig{})
	if err != nil {
		b.Fatal(err)
	}
	web, client := httptest.NewServer(side), &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	b.Cleanup(func() {
		web.Close()
		if err := side.Close(); err != nil {
			b.Error(err)
		}
	})
	return func(ctx context.Context, page engine.Object, user engine.Subject) error {
		body := fmt.Sprintf(`{"resource":{"objectType":%q,"objectId":%q},"permission":"view","subject":{"object":{"objectType":%q,"objectId":%q}},`+
			`"context":{"office":true},"consistency":{"fullyConsistent":true}}`, page.Type, page.ID, user.Type, user.ID)
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, web.URL+"/v1/permissions/check", strings.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Authorization", "Bearer "+nodeKey)
		resp, err := client.Do(request)
		if err != nil {
			return err
		}
		if _, err = io.Copy(io.Discard, resp.Body); resp.StatusCode != http.StatusOK {
			err = errors.New(resp.Status)
		}
		return errors.Join(err, resp.Body.Close())
	}
}
