package bench_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// BenchmarkDecisionLog measures checks without a decision log, with a log of all
// decisions, with one of every hundredth, and with paths.
func BenchmarkDecisionLog(b *testing.B) {
	var contenders []contender
	for _, kind := range []struct {
		name   string
		config *decisionlog.Config
	}{
		{"without", nil}, {"all", &decisionlog.Config{Sample: 1}}, {"sample", &decisionlog.Config{Sample: .01}}, {"paths", &decisionlog.Config{Sample: 1, Paths: true}},
	} {
		var log *decisionlog.Log
		if kind.config != nil {
			var err error
			if kind.config.To, err = decisionlog.ToFile(filepath.Join(b.TempDir(), kind.name)); err != nil {
				b.Fatal(err)
			}
			if log, err = decisionlog.Open(*kind.config); err != nil {
				b.Fatal(err)
			}
		}
		h := servertest.Start(b, func(c *server.Config) { c.Decisions = log })
		if log != nil {
			b.Cleanup(func() {
				written, full, failed := log.Counts()
				b.Logf("%s: %d written, %d found no room, %d failed", kind.name, written, full, failed)
				if err := log.Close(); err != nil {
					b.Error(err)
				}
			})
		}
		h.WriteSchema(servertest.DecidedSchema)
		var all []string
		for i := range variety * *scale {
			all = append(all, fmt.Sprintf("document:d%d#viewer@group:g%d#member", i, i%100), fmt.Sprintf("group:g%d#member@user:u%d", i%100, i%1000))
		}
		slices.Sort(all)
		h.Write(slices.Compact(all)...)
		contenders = append(contenders, contender{kind.name, func(random *rand.Rand) (int, error) {
			_, err := h.Permissions.CheckPermission(context.Background(), &v1.CheckPermissionRequest{
				Resource:   &v1.ObjectReference{ObjectType: "document", ObjectId: fmt.Sprint("d", random.IntN(variety**scale))},
				Permission: "view", Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: fmt.Sprint("u", random.IntN(1000))}},
			})
			return 1, err
		}})
	}
	for _, callers := range []int{1, 32} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) { contest(b, callers, contenders...) })
	}
}
