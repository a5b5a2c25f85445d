package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestNoteOnSourceWithoutLimit(t *testing.T) {
	h := startForTokens(t, time.Minute, nil)
	h.WriteSchema("definition user {}\ndefinition group { relation member: user }")
	var version uint64
	for _, limit := range []time.Duration{0, time.Minute, 0} {
		version = h.Transact(t.Context(), codes.OK, servertest.SourceRequest(t, "app", version, fmt.Sprintf(
			`"id": "1", "owns": ["group#member@user"], "max_staleness": %d, "position": {"time": %q}`, limit, h.Clock.Now().Format(time.RFC3339))))
		s, err := pembav1.NewClusterServiceClient(h.Conn).Status(t.Context(), &pembav1.StatusRequest{})
		noted := strings.Contains(strings.Join(s.GetNotes(), "\n"), `no staleness limit for source "app"`)
		if err != nil || noted != (limit == 0) {
			t.Errorf("with the limit %v: %q, %v", limit, s.GetNotes(), err)
		}
	}
}
