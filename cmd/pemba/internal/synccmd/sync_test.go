package synccmd

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/cli"
)

func TestOnlyOnceGivesUpOnAStaleSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			once     bool
			failures int
			givesUp  bool
		}{{true, 5, false}, {true, 1000, true}, {false, 1000, false}} {
			s := &syncer{app: &cli.App{Stderr: io.Discard}, flags: &syncFlags{once: c.once}}
			attempts := 0
			err := s.repeat(t.Context(), func(context.Context) error {
				attempts++
				if attempts > c.failures {
					return nil
				}
				return status.Error(codes.Unavailable, `source "app" is stale`)
			})
			if (err != nil) != c.givesUp || err != nil && !strings.Contains(err.Error(), "is stale") {
				t.Errorf("%+v: %v after %d attempts", c, err, attempts)
			}
		}
	})
}
