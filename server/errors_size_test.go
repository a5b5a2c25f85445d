package server_test

import (
	"errors"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// TestLongErrorsFitDefaultProxy allows as many headers as nginx does by default.
func TestLongErrorsFitDefaultProxy(t *testing.T) {
	conn := servertest.Start(t, nil).Dial(grpc.WithMaxHeaderListSize(4 << 10))
	_, err := v1.NewSchemaServiceClient(conn).WriteSchema(t.Context(), &v1.WriteSchemaRequest{
		Schema: "definition document {\n" + strings.Repeat("\trelation viewer: user\n", 100) + "}",
	})
	if status.Code(err) != codes.FailedPrecondition || !strings.HasSuffix(err.Error(), " more lines") {
		t.Errorf("got %.200v, want the first errors of the schema", err)
	}
}

func TestLongStatusIsShortenedOnce(t *testing.T) {
	text := strings.Repeat("a line of text\n", 1000)
	err := status.Error(codes.InvalidArgument, text)
	for pass := range 2 {
		inner, ok := errors.AsType[apiconv.StatusError](err)
		if !ok {
			t.Fatalf("%T is no status", err)
		}
		err = apiconv.PlainStatus(err, inner)
		if got := status.Convert(err).Message(); got != apiconv.Shorten(text) {
			t.Errorf("pass %d: got %d bytes, ending in %q", pass, len(got), got[len(got)-30:])
		}
	}
}
