package backend

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/testenv/faketime"
)

func TestDeferralEndsLongBeforeTimeout(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		stream := func(timeout time.Duration) context.Context {
			return &CallContext{Context: t.Context(), Call: Call{Start: time.Now(), Timeout: timeout}}
		}
		limited, cancel := context.WithTimeout(stream(math.MaxInt64), time.Minute)
		defer cancel()
		byClient := pacerWithin(limited)
		byServer := pacerWithin(stream(time.Minute))
		unlimited := pacerWithin(stream(math.MaxInt64))
		for _, want := range []bool{false, true} {
			time.Sleep(2 * time.Second)
			if byClient.Urgent() != want || byServer.Urgent() != want || unlimited.Urgent() {
				t.Errorf("urgent by the client: %t, by the server: %t, want %t; without a limit: %t", byClient.Urgent(), byServer.Urgent(), want, unlimited.Urgent())
			}
		}
	})
}
