package server_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestHTTPListsEqualGRPC compares the bytes of each list with what the general encoder makes of
// the same list over gRPC.
func TestHTTPListsEqualGRPC(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	w.WriteSchema(`use expiration
		caveat known(value any, given bool) { given && value != 1 }
		definition user {}
		definition page { relation reader: user | user with known | user with expiration }`)
	traits := []string{"", "[known]", "[expiration:2099-01-02T03:04:05.678Z]", `[known:{"value":["<é>\n",null,0,1.5,9007199254740993,false,{"":""},[]]}]`}
	var relationships []string
	for i := range 300 {
		trait := traits[i%len(traits)]
		relationships = append(relationships, fmt.Sprintf("page:p%d#reader@user:ana%s", i, trait), fmt.Sprintf("page:all#reader@user:u%d%s", i, trait))
	}
	at := fmt.Sprintf(`{"consistency":{"atExactSnapshot":{"token":%q}},`, w.Write(relationships...))
	for _, c := range []struct {
		method, path, body string
		request, response  proto.Message
	}{
		{"ReadRelationships", "/v1/relationships/read", `"relationshipFilter":{"resourceType":"page"}}`, &v1.ReadRelationshipsRequest{}, &v1.ReadRelationshipsResponse{}},
		{"ExportBulkRelationships", "/v1/relationships/exportbulk", `"optionalLimit":7}`, &v1.ExportBulkRelationshipsRequest{}, &v1.ExportBulkRelationshipsResponse{}},
		{"LookupResources", "/v1/permissions/resources", `"resourceObjectType":"page","permission":"reader","subject":{"object":{"objectType":"user","objectId":"ana"}}}`, &v1.LookupResourcesRequest{}, &v1.LookupResourcesResponse{}},
		{"LookupSubjects", "/v1/permissions/subjects", `"resource":{"objectType":"page","objectId":"all"},"permission":"reader","subjectObjectType":"user"}`, &v1.LookupSubjectsRequest{}, &v1.LookupSubjectsResponse{}},
	} {
		if err := protojson.Unmarshal([]byte(at+c.body), c.request); err != nil {
			t.Fatal(err)
		}
		want := generalLines(t, w.Conn, "/authzed.api.v1.PermissionsService/"+c.method, c.request, c.response)
		_, body := w.Do(t, http.MethodPost, c.path, at+c.body, http.Header{})
		got := strings.Split(strings.TrimSuffix(body, "\n"), "\n")
		if len(got) != len(want) || len(want) < 50 {
			t.Fatalf("%s: %d lines instead of %d: %.300s", c.method, len(got), len(want), body)
		}
		for i := range got {
			if got[i] != want[i] {
				t.Fatalf(" got %s\nwant %s", got[i], want[i])
			}
		}
	}
}

func generalLines(t *testing.T, conn *grpc.ClientConn, method string, request, response proto.Message) (lines []string) {
	t.Helper()
	general := &runtime.JSONPb{MarshalOptions: protojson.MarshalOptions{EmitUnpopulated: true}}
	stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, method)
	if err == nil {
		err = stream.SendMsg(request)
	}
	for err == nil {
		if err = stream.RecvMsg(response); err == nil {
			var line []byte
			line, err = general.Marshal(map[string]any{"result": response})
			lines = append(lines, string(line))
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return lines
}
