package bench_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// BenchmarkHTTPLists compares streams of 1,000 results over HTTP with one response that has as many.
func BenchmarkHTTPLists(b *testing.B) {
	const schema = "definition user {}\ndefinition page { relation reader: user }"
	w := servertest.StartHTTP(b, server.HTTPConfig{}, nil)
	w.WriteSchema(schema)
	client := fga.NewOpenFGAServiceClient(w.Conn)
	store := newBenchStore(b, client, modelOf(b, schema, ""))
	for range 10 {
		var relationships []string
		writes := &fga.WriteRequestWrites{}
		for range 100 {
			page := fmt.Sprintf("page:%016x%016x", rand.Uint64(), rand.Uint64())
			relationships = append(relationships, page+"#reader@user:ana")
			writes.TupleKeys = append(writes.TupleKeys, &fga.TupleKey{Object: page, Relation: "reader", User: "user:ana"})
		}
		w.Write(relationships...)
		if _, err := client.Write(b.Context(), &fga.WriteRequest{StoreId: store, Writes: writes}); err != nil {
			b.Fatal(err)
		}
	}
	post := func(name, path, body string) contender {
		return contender{name, func(*rand.Rand) (int, error) {
			resp, err := http.Post(w.URL+path, "application/json", strings.NewReader(body))
			if err != nil {
				return 0, err
			}
			defer func() { _ = resp.Body.Close() }()
			size, err := io.Copy(io.Discard, resp.Body)
			if err == nil && size < 32_000 {
				err = fmt.Errorf("status %d with only %d bytes", resp.StatusCode, size)
			}
			return 1, err
		}}
	}
	const objects = `{"type":"page","relation":"reader","user":"user:ana"}`
	contest(b, 1,
		post("list", "/stores/"+store+"/list-objects", objects),
		post("streamed", "/stores/"+store+"/streamed-list-objects", objects),
		post("lookup", "/v1/permissions/resources", `{"resourceObjectType":"page","permission":"reader","subject":{"object":{"objectType":"user","objectId":"ana"}}}`),
		post("read", "/v1/relationships/read", `{"relationshipFilter":{"resourceType":"page"}}`))
}
