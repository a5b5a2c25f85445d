package pembaapi_test

import (
	"log/slog"
	"sync/atomic"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestCommandsWithoutEffectSucceedOnAFullDisk(t *testing.T) {
	const minFree = 1 << 30
	var free atomic.Uint64
	free.Store(100 * minFree)
	disk := func(string) (uint64, uint64, error) { return free.Load(), 100 * minFree, nil }
	s := &servertest.Stepper{Harness: &servertest.Harness{TB: t}}
	s.Clock.Set(servertest.StartOfTime)
	r, err := replica.Open(t.Context(), replica.Config{
		Dir: t.TempDir(), Now: s.Clock.Now, Logger: slog.New(slog.DiscardHandler), Store: store.Config{MinFree: minFree, Disk: disk},
	})
	s.Require(err)
	s.Serve(r, nil)
	s.WriteSchema(confirmedSchema)
	mistake := deleteByMistake(s, eveViews)
	s.Write(eveViews)

	free.Store(minFree / 6) // enough to run, but not to delete
	s.Fails(writeBulk(t.Context(), s, &pembav1.WriteBulkOptions{}, "-"+eveViews), codes.ResourceExhausted, "")
	_, err = replaceWith(t.Context(), s.Harness, &pembav1.ReplaceOptions{Filters: []*v1.RelationshipFilter{{ResourceType: "document"}}}, eveViews)
	s.Require(err)
	s.Require(cascadeWithDigest(s, "", "document:root", "document#parent"))
	s.Require(runUndo(t.Context(), s, mistake))
}
