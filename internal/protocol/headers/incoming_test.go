package headers

import (
	"context"
	"slices"
	"testing"

	"google.golang.org/grpc/metadata"
)

func TestValuesAgreeWithGRPC(t *testing.T) {
	received := metadata.NewIncomingContext(t.Context(), metadata.Pairs("Name", "a", "name", "b"))
	replaced := metadata.NewIncomingContext(received, metadata.Pairs("other", "c"))
	for _, ctx := range []context.Context{t.Context(), received, replaced, metadata.AppendToOutgoingContext(received, "other", "d")} {
		for _, name := range []string{"name", "other"} {
			if got, want := Values(ctx, name), metadata.ValueFromIncomingContext(ctx, name); !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
	}
	if _, ok := received.Value(metadataKey).(metadata.MD); !ok {
		t.Error("gRPC stores its metadata differently now, so Values saves nothing")
	}
}
