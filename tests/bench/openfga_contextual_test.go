package bench_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// BenchmarkBatchTeams compares plain batches with batches whose items all repeat 20 contextual
// memberships, as when the teams come from the user's token.
func BenchmarkBatchTeams(b *testing.B) {
	size := workspaceSize{folders: 3000, teams: 200, users: 1000}
	store := newBatchStore(b, workspaceModel(6), size.tuples())
	withTeams := func(count int) func(*rand.Rand) (int, error) {
		return func(random *rand.Rand) (int, error) {
			user := anyOf(random, "user", size.users)
			teams := memberships(user, random.Perm(size.teams)[:count])
			return store.check(func() (*fga.CheckRequestTupleKey, []*fga.TupleKey) {
				return mayRead(anyOf(random, "folder", size.folders), user), teams
			})
		}
	}
	contest(b, batchCallers, contender{"plain", withTeams(0)}, contender{"teams20", withTeams(20)})
}

// BenchmarkBatchParents names the folder of each item in a contextual tuple. It compares a type of
// which other items have stored parents with a type that has no tuples. The model is large, so that
// planning each check again would show.
func BenchmarkBatchParents(b *testing.B) {
	const items = 2000
	size := workspaceSize{folders: 200, teams: 40, users: 400}
	tuples := size.tuples()
	for i := range items {
		tuples = append(tuples, inFolder(fmt.Sprint("item0:stored", i), i%size.folders))
	}
	store := newBatchStore(b, workspaceModel(80), tuples)
	ofType := func(itemType string) func(*rand.Rand) (int, error) {
		return func(random *rand.Rand) (int, error) {
			user := anyOf(random, "user", size.users)
			return store.check(func() (*fga.CheckRequestTupleKey, []*fga.TupleKey) {
				item := anyOf(random, itemType, items)
				return mayRead(item, user), []*fga.TupleKey{inFolder(item, random.IntN(size.folders))}
			})
		}
	}
	contest(b, batchCallers, contender{"stored", ofType("item0")}, contender{"unstored", ofType("item1")})
}

const (
	batchCallers = 4
	batchItems   = 50
)

type batchStore struct {
	client fga.OpenFGAServiceClient
	id     string
}

func newBatchStore(b *testing.B, model *fga.AuthorizationModel, tuples []*fga.TupleKey) batchStore {
	client := fga.NewOpenFGAServiceClient(servertest.StartNode(b).Conn)
	id := newBenchStore(b, client, model)
	writeTuples(b, client, id, tuples)
	return batchStore{client, id}
}

// check sends one batch, and fails if an item does. next returns a question and its contextual tuples.
func (s batchStore) check(next func() (*fga.CheckRequestTupleKey, []*fga.TupleKey)) (int, error) {
	request := &fga.BatchCheckRequest{StoreId: s.id}
	for i := range batchItems {
		question, contextual := next()
		item := &fga.BatchCheckItem{CorrelationId: strconv.Itoa(i), TupleKey: question}
		if len(contextual) > 0 {
			item.ContextualTuples = &fga.ContextualTupleKeys{TupleKeys: contextual}
		}
		request.Checks = append(request.Checks, item)
	}
	response, err := s.client.BatchCheck(context.Background(), request)
	if err != nil {
		return 0, err
	}
	for id, result := range response.GetResult() {
		if result.GetError() != nil {
			return 0, fmt.Errorf("item %s: %s", id, result.GetError().GetMessage())
		}
	}
	return len(response.GetResult()), nil
}
