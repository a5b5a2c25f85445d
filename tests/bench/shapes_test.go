package bench_test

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

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/internal/testenv/shapes"
	"github.com/pemba-authz/pemba/server"
)

// BenchmarkShapes measures checks and the first page of both lookups on each shape, beside 20
// structural writes a second. Ratios are to the shape "flat".
func BenchmarkShapes(b *testing.B) {
	n := startCaching(b, 4*companies**scale)
	n.WriteSchema(b, shapes.Schema)
	var all []*shapes.Shape
	for _, name := range shapes.Names() {
		all = append(all, shapes.New(name, 3000**scale))
	}
	own := servertest.SpiceDBTarget(b, "pemba", n.Permissions)
	stores := fga.NewOpenFGAServiceClient(n.Conn)
	targets := []servertest.ShapeTarget{own, openFGATarget("store", stores, newBenchStore(b, stores, modelOf(b, shapes.Schema, servertest.ShapeConditions)), "")}
	for _, target := range targets {
		b.Run(target.Name, func(b *testing.B) {
			for _, shape := range all {
				if err := target.Write(shape.Relationships, false); err != nil {
					b.Fatal(err)
				}
			}
			measured := churn(b, target, all[0])
			for _, call := range []string{"check", "resources", "subjects"} {
				var contenders []contender
				for i, name := range shapes.Names() {
					contenders = append(contenders, shapeContender(name, all[i], target.Calls[call], measured))
				}
				b.Run(call, func(b *testing.B) { contest(b, max(1, map[string]int{"check": 16}[call]), contenders...) })
			}
			if target.Name == own.Name {
				b.Run("http", func(b *testing.B) {
					contest(b, 16, shapeContender("grpc", all[0], own.Calls["check"], measured), shapeContender("http", all[0], httpCheck(b, n), measured))
				})
			}
		})
	}
}

// shapeContender asks new random questions. One that takes 10 s, or that the server gives up
// for its own deadline, counts as unanswered.
func shapeContender(name string, shape *shapes.Shape, call servertest.ShapeCall, measured *atomic.Pointer[shapes.Shape]) contender {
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
func churn(b *testing.B, t servertest.ShapeTarget, first *shapes.Shape) *atomic.Pointer[shapes.Shape] {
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
				if err := t.Write(change, remove); err != nil {
					b.Logf("a write beside the questions failed: %v", err)
				}
			}
		}
	})
	return &measured
}

func openFGATarget(name string, c fga.OpenFGAServiceClient, store, model string) servertest.ShapeTarget {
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
		return metadata.AppendToOutgoingContext(ctx, "pemba-limit", fmt.Sprint(servertest.FirstPage))
	}
	return servertest.ShapeTarget{Name: name, Write: write, Calls: map[string]servertest.ShapeCall{
		"check": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			_, err := c.Check(ctx, &fga.CheckRequest{
				StoreId: store, Consistency: full, Context: servertest.InOffice, TupleKey: &fga.CheckRequestTupleKey{Object: page.String(), Relation: "view", User: user.String()},
			})
			return err
		},
		"resources": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			_, err := c.ListObjects(paged(ctx), &fga.ListObjectsRequest{StoreId: store, Consistency: full, Context: servertest.InOffice, Type: page.Type, Relation: "view", User: user.String()})
			return err
		},
		"subjects": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			_, err := c.ListUsers(paged(ctx), &fga.ListUsersRequest{
				StoreId: store, Consistency: full, Context: servertest.InOffice, Object: &fga.Object{Type: page.Type, Id: page.ID}, Relation: "view", UserFilters: []*fga.UserTypeFilter{{Type: user.Type}},
			})
			return err
		},
	}}
}

func httpCheck(b *testing.B, n *servertest.Node) servertest.ShapeCall {
	side, err := n.Server.NewHTTP(server.HTTPConfig{})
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
		request.Header.Set("Authorization", "Bearer "+servertest.NodeKey)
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
