package pembaapi_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestRetryOfLargeRefusal(t *testing.T) {
	s := servertest.StartStepper(t, 4)
	s.WriteSchema(servertest.OwnedSchema)
	document := "document:" + strings.Repeat("a", 1000)
	s.Write(document+"#owner@user:ana", document+"#viewer@user:bo")
	for name, write := range map[string]func() error{
		"existing relationship": func() error {
			_, err := s.Load(keyed(t.Context(), "import"), document+"#owner@user:ana")
			return err
		},
		"constraint": func() error {
			request := &pembav1.DeleteObjectRequest{Object: servertest.Object(t, "user:ana"), IdempotencyKey: "delete"}
			_, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteObject(t.Context(), request)
			return err
		},
	} {
		first := status.Convert(write())
		again := status.Convert(write())
		if !strings.Contains(first.Message(), document) || again.Code() != first.Code() || apiconv.ReasonOf(again) != apiconv.ReasonOf(first) {
			t.Fatalf("%s: %v, and then %v", name, first, again)
		}
		if text := servertest.PrintError(t, again.Err()); !strings.Contains(text, retry.ErrNoDetails.Error()) || !strings.Contains(text, "details_omitted") {
			t.Errorf("%s: the retry does not say that its details are omitted: %s", name, text)
		}
	}
}
