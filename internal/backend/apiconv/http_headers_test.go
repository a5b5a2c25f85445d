package apiconv

import (
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/internal/testenv"
)

func TestMetadataAgreesWithGateway(t *testing.T) {
	names := strings.Fields(`Authorization X-Forwarded-For User-Agent Traceparent Pemba-At Pemba-At-Least Dry-Run Accept X-Other
		Grpc-Timeout Grpc-Metadata-Authorization Grpc-Metadata-X-Forwarded-For Grpc-Metadata-A-Bin Io.spicedb.a-Bin`)
	values := []string{"", "1S", "Bearer key", "192.0.2.1, 192.0.2.2", "YQ==", "é", "a\tb"}
	addresses := []string{"192.0.2.3:1", "[2001:db8::1]:1", "@"}
	gateway := runtime.NewServeMux(runtime.WithIncomingHeaderMatcher(PassHeader))
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	compared := 0
	for range 2000 {
		r := httptest.NewRequest(http.MethodPost, "/", nil)
		r.RemoteAddr = addresses[random.IntN(len(addresses))]
		for range 1 + random.IntN(4) {
			r.Header.Add(names[random.IntN(len(names))], values[random.IntN(len(values))])
		}
		got, ordinary := Metadata(r, PassHeader)
		if !ordinary {
			continue
		}
		compared++
		ctx, err := runtime.AnnotateContext(t.Context(), gateway, r, "")
		if err != nil {
			t.Fatalf("%q: %v", r.Header, err)
		}
		want, _ := metadata.FromOutgoingContext(ctx)
		delete(want, "x-forwarded-host") // nothing reads it
		if _, timed := ctx.Deadline(); timed || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q: got %q, want %q; deadline: %t", r.Header, got, want, timed)
		}
	}
	if compared < 200 {
		t.Errorf("only %d requests were ordinary", compared)
	}
}
