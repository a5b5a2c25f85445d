package relationshipcmd

import (
	"testing"
	"testing/synctest"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/cli"
)

func TestWhileOverloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			code     codes.Code
			refusals int
			want     codes.Code
		}{
			{codes.ResourceExhausted, 10, codes.OK},
			{codes.ResourceExhausted, 1000, codes.ResourceExhausted},
			{codes.Unavailable, 1, codes.Unavailable}, // the write may have been applied
		} {
			refusal, err := status.New(c.code, "refused").WithDetails(&errdetails.RetryInfo{})
			if err != nil {
				t.Fatal(err)
			}
			calls := 0
			err = whileOverloaded(t.Context(), func() error {
				if calls++; calls > c.refusals {
					return nil
				}
				return cli.CallError("server", refusal.Err())
			})
			if status.Code(err) != c.want {
				t.Errorf("%+v: %v after %d calls", c, err, calls)
			}
		}
	})
}
