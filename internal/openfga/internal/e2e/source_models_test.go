package e2e

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func (n *node) planRefusal(t *testing.T, storeID string, m *fga.AuthorizationModel) string {
	t.Helper()
	request := &pembav1.CompareAccessRequest{StoreId: storeID, After: &pembav1.CompareAccessRequest_Model{Model: protojson.Format(m)}}
	stream, err := pembav1.NewAccessServiceClient(n.conn).CompareAccess(t.Context(), request)
	must(t, err)
	for {
		response, err := stream.Recv()
		must(t, err)
		if plan := response.GetSummary().GetModelPlan(); plan != nil {
			return plan.Refusal
		}
	}
}

func bans(count int) (tuples []string) {
	for i := range count {
		tuples = append(tuples, fmt.Sprintf("doc:%d#blocked@user:u", i))
	}
	return tuples
}

// An old instance writes its model, which lacks a condition, while the first ban with that condition
// arrives. Whichever has more to validate is overtaken by the other.
func TestModelAndRoundCannotBothCommit(t *testing.T) {
	const ban = `doc:0#blocked@user:eve?level{"n":1}`
	n := start(t, server.Config{})
	current := parseModel(t, sourcedModel)
	old := parseModel(t, strings.Replace(sourcedModel, "[user, user with level]", "[user]", 1))
	f := n.claim(t, n.newStore(t, sourcedModel), "doc#blocked@user")
	for _, c := range []struct{ stored, inRound []string }{{inRound: bans(2000)}, {stored: bans(5000)}} {
		must(t, f.round(nil, c.stored...))
		for delay := range 12 {
			var modelErr error
			var racing sync.WaitGroup
			racing.Go(func() {
				time.Sleep(time.Duration(delay*len(c.inRound)) * time.Microsecond / 2)
				_, modelErr = n.writeModel(t.Context(), f.storeID, old)
			})
			roundErr := f.round(nil, append([]string{ban}, c.inRound...)...)
			racing.Wait()
			if (modelErr == nil) == (roundErr == nil) {
				t.Fatalf("exactly one must commit; the model: %v; the round: %v", modelErr, roundErr)
			}
			_, err := n.writeModel(t.Context(), f.storeID, current)
			must(t, err)
			deletes := []string{"-doc:0#blocked@user:eve"}
			for _, text := range c.inRound {
				deletes = append(deletes, "-"+text)
			}
			must(t, f.round(nil, deletes...))
		}
	}
}

// Each is conditional on a document that the other rewrites, but neither may fail for that.
func TestModelsAndRoundsBothMakeProgress(t *testing.T) {
	n := start(t, server.Config{})
	f := n.claim(t, n.newStore(t, sourcedModel), "doc#blocked@user")
	must(t, f.round(nil, bans(5000)...))
	var done atomic.Bool
	var connector sync.WaitGroup
	defer connector.Wait()
	defer done.Store(true)
	connector.Go(func() {
		for i := 0; !done.Load(); i++ {
			if err := f.round(nil, fmt.Sprintf("doc:new%d#blocked@user:u", i)); err != nil {
				t.Error(err)
				return
			}
			time.Sleep(2 * time.Millisecond)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 5 {
		for _, allowed := range []string{"[user]", "[user, user with level]"} {
			_, err := n.writeModel(ctx, f.storeID, parseModel(t, strings.Replace(sourcedModel, "[user, user with level]", allowed, 1)))
			must(t, err)
		}
	}
}

// bulkAroundModel writes a model once the first of many parts has committed.
func (f *feed) bulkAroundModel(model string) error {
	stream, err := f.WriteSourceBulk(f.t.Context())
	must(f.t, err)
	var tuples []string
	for i := range 500 {
		tuples = append(tuples, fmt.Sprintf("doc:%d#viewer@user:u%d", i, f.version))
	}
	for _, r := range []*pembav1.WriteBulkRequest{{Options: &pembav1.WriteBulkOptions{Progress: f.document(), BatchSize: 1}}, {Updates: f.updates(tuples)}} {
		must(f.t, stream.Send(&pembav1.WriteSourceBulkRequest{StoreId: f.storeID, Request: r}))
	}
	must(f.t, stream.CloseSend())
	written := false
	for {
		r, err := stream.Recv()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		f.version = max(f.version, r.Revision)
		if r.Written > 0 && !written {
			_, err := f.writeModel(f.t.Context(), f.storeID, parseModel(f.t, model))
			must(f.t, err)
			written = true
		}
	}
}

func TestLargeRoundSurvivesOnlyRepeatedModel(t *testing.T) {
	n := start(t, server.Config{})
	earlier := strings.Replace(sourcedModel, "owner", "author", 1)
	f := n.claim(t, n.newStore(t, earlier), "doc#viewer@user")
	testenv.Eventually(t, "the return to an earlier model overtakes a round", func() bool {
		_, err := n.writeModel(t.Context(), f.storeID, parseModel(t, sourcedModel))
		must(t, err)
		must(t, f.bulkAroundModel(sourcedModel))
		err = f.bulkAroundModel(earlier)
		if err != nil {
			wantText(t, "an earlier model", err, "different model")
		}
		return err != nil
	})
}

func TestCascadeWaitsForTheSource(t *testing.T) {
	const model = `type user
type folder
type doc
  relations
    define parent: [folder]
    define viewer: [user]`
	n := start(t, server.Config{})
	f := n.claim(t, n.newStore(t, model, "doc:a#parent@folder:old", "doc:a#viewer@user:ana"), "doc#viewer@user")
	result := make(chan error, 1)
	go func() {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "pemba-at-least", servertest.ReachedToken)
		_, err := n.DeleteTuplesCascade(ctx, &pembav1.DeleteTuplesCascadeRequest{StoreId: f.storeID, Object: "folder:old", Relations: []string{"doc#parent"}})
		result <- err
	}()
	select {
	case err := <-result:
		t.Fatalf("the cascade did not wait: %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	f.fields = servertest.ReachedPosition
	must(t, f.round(nil, "-doc:a#viewer@user:ana"))
	must(t, <-result)
}
