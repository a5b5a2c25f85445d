package bench_test

import (
	"math/rand/v2"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// BenchmarkSourceToken repeats the cheapest check, where a token's share of the cost is largest.
func BenchmarkSourceToken(b *testing.B) {
	n := servertest.StartNode(b)
	n.WriteSchema(b, servertest.SourceSchema)
	h := &servertest.Harness{TB: b, Conn: n.Conn}
	version := h.Transact(b.Context(), codes.OK, servertest.SourceRequest(b, "app", 0, servertest.OwnsViewers))
	h.Transact(b.Context(), codes.OK, servertest.SourceRequest(b, "app", version, servertest.OwnsViewers+servertest.ReachedPosition, "doc:a#viewer@user:ana"))
	with := func(name, consistency string) contender {
		request := servertest.ParseRequest(b, servertest.FindMethod(b, "CheckPermission").Input(), consistency+servertest.AnaViews).(*v1.CheckPermissionRequest)
		return contender{name, func(*rand.Rand) (int, error) {
			_, err := n.Permissions.CheckPermission(b.Context(), request)
			return 1, err
		}}
	}
	contest(b, 32, with("latency", "consistency { minimize_latency: true } "), with("token", servertest.WithSourceToken))
}
