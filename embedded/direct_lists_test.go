package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"testing"
	"weak"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/embedded"
	"github.com/pemba-authz/pemba/internal/testenv"
)

// listedDocuments is more than the queue of a list holds.
const listedDocuments = 2000

func writeDocuments(tb testing.TB, db *embedded.DB) {
	tb.Helper()
	var texts []string
	for i := range listedDocuments {
		texts = append(texts, fmt.Sprintf("doc:%036d#viewer@user:ana%s", i, []string{"", "", `[badge:{"id":9007199254740993}]`}[i%3]))
	}
	for part := range slices.Chunk(texts, 500) {
		if err := db.Write(tb.Context(), part...); err != nil {
			tb.Fatal(err)
		}
	}
}

var readDocuments = &v1.ReadRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "doc"}}

// listOf describes everything that a caller gets from a list, except its cursors, which have the time.
func listOf(t *testing.T, conn grpc.ClientConnInterface, method string, request, result proto.Message) []string {
	t.Helper()
	var trailer metadata.MD
	ctx := metadata.AppendToOutgoingContext(t.Context(), "x-request-id", "list", "io.spicedb.requestversion", "true")
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method, grpc.Trailer(&trailer))
	must(t, err)
	must(t, stream.SendMsg(request))
	must(t, stream.CloseSend())
	header, err := stream.Header()
	must(t, err)
	lines := []string{fmt.Sprint(len(header.Get("io.spicedb.debug.version")))}
	for {
		if err := stream.RecvMsg(result); err != nil {
			return append(lines, fmt.Sprint(err, status.Convert(err).Details(), trailer.Get("io.spicedb.respmeta.requestid")))
		}
		fields := result.ProtoReflect()
		fields.Clear(fields.Descriptor().Fields().ByName("after_result_cursor"))
		text, err := proto.MarshalOptions{Deterministic: true}.Marshal(result)
		must(t, err)
		lines = append(lines, string(text))
	}
}

func TestDirectListsEqualThePipe(t *testing.T) {
	db := open(t, t.TempDir())
	writeDocuments(t, db)
	ana := &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}}
	for _, c := range []struct {
		method          string
		request, result proto.Message
		results         int
	}{
		{"ReadRelationships", readDocuments, &v1.ReadRelationshipsResponse{}, listedDocuments},
		{"LookupResources", &v1.LookupResourcesRequest{ResourceObjectType: "doc", Permission: "view", Subject: ana}, &v1.LookupResourcesResponse{}, listedDocuments},
		{"LookupResources", &v1.LookupResourcesRequest{ResourceObjectType: "doc", Permission: "unknown", Subject: ana}, &v1.LookupResourcesResponse{}, 0},
		{"LookupSubjects", &v1.LookupSubjectsRequest{}, &v1.LookupSubjectsResponse{}, 0},
	} {
		method := "/authzed.api.v1.PermissionsService/" + c.method
		got := listOf(t, db.Client().Conn(), method, c.request, c.result)
		want := listOf(t, db.Conn(), method, c.request, c.result)
		if !slices.Equal(got, want) || len(got) != c.results+2 {
			t.Errorf("%s: %d lines from %q to %q, want %d from %q to %q", c.method, len(got), got[0], got[len(got)-1], len(want), want[0], want[len(want)-1])
		}
	}
}

func TestUnfinishedListIsCancelled(t *testing.T) {
	for _, by := range []string{"its context", "Close"} {
		db := open(t, t.TempDir())
		writeDocuments(t, db)
		ctx, cancel := context.WithCancel(t.Context())
		stream, err := v1.NewPermissionsServiceClient(db.Client().Conn()).ReadRelationships(ctx, readDocuments)
		must(t, err)
		_, err = stream.Recv()
		must(t, err)
		if by == "its context" {
			cancel()
		}
		must(t, db.Close())
		for err == nil {
			_, err = stream.Recv()
		}
		if errors.Is(err, io.EOF) || status.Code(err) != codes.Canceled {
			t.Errorf("cancelled by %s, the list ended with %v", by, err)
		}
		cancel()
	}
}

func TestEndedListIsFreed(t *testing.T) {
	db := open(t, t.TempDir())
	writeDocuments(t, db)
	type key struct{}
	for _, results := range []int{0, 1, listedDocuments + 1} {
		value := new([64]byte)
		held := weak.Make(value)
		ctx, cancel := context.WithCancel(context.WithValue(t.Context(), key{}, value))
		stream, err := v1.NewPermissionsServiceClient(db.Client().Conn()).ReadRelationships(ctx, readDocuments)
		must(t, err)
		for range results {
			if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
				must(t, err)
			}
		}
		cancel()
		testenv.Eventually(t, fmt.Sprint("the context is freed after ", results, " reads"), func() bool {
			runtime.GC()
			return held.Value() == nil
		})
	}
}

// BenchmarkEmbeddedBatch compares a batch with a loop of the same checks.
func BenchmarkEmbeddedBatch(b *testing.B) {
	ctx := b.Context()
	db, err := embedded.Open(ctx, b.TempDir())
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	if err := db.WriteSchema(ctx, schema); err != nil {
		b.Fatal(err)
	}
	writeDocuments(b, db)
	for _, size := range []int{2, 50, 500} {
		var queries []client.Query
		for i := range size {
			document := client.Object{Type: "doc", ID: fmt.Sprintf("%036d", 3*i)}
			queries = append(queries, client.Query{Resource: document, Permission: "view", Subject: client.Subject{Type: "user", ID: "ana"}})
		}
		b.Run(fmt.Sprint("loop of ", size), func(b *testing.B) {
			for b.Loop() {
				for _, q := range queries {
					if ok, err := db.Client().Allowed(ctx, q); !ok {
						b.Fatal(err)
					}
				}
			}
		})
		b.Run(fmt.Sprint("batch of ", size), func(b *testing.B) {
			for b.Loop() {
				if _, err := db.Client().AllowedEach(ctx, queries...); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
