package bench_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"go.etcd.io/bbolt"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
)

// writers returns a node with a schema, and a server with handlers that do nothing.
func writers(b *testing.B) (names []string, clients []v1.PermissionsServiceClient) {
	b.Helper()
	s := servertest.StartNode(b)
	s.WriteSchema(b, flatSchema)
	g := grpc.NewServer()
	v1.RegisterPermissionsServiceServer(g, &emptyHandlers{logs: openLogs(b), token: s.Replica.Token(s.Replica.Head())})
	names = []string{"empty", "pemba"}
	clients = []v1.PermissionsServiceClient{v1.NewPermissionsServiceClient(servertest.Dial(b, servertest.ListenAndServe(b, g))), s.Permissions}
	return names, clients
}

const flatSchema = "definition user {}\n\ndefinition document {\n\trelation viewer: user\n\tpermission view = viewer\n}\n"

// WriteRelationships appends the request to a log store of raft, with a sync.
func (e *emptyHandlers) WriteRelationships(_ context.Context, r *v1.WriteRelationshipsRequest) (*v1.WriteRelationshipsResponse, error) {
	data, err := proto.Marshal(r)
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.next++
	err = e.logs.Update(func(tx *bbolt.Tx) error {
		entries, err := tx.CreateBucketIfNotExists([]byte("logs"))
		if err != nil {
			return err
		}
		return entries.Put(binary.BigEndian.AppendUint64(nil, e.next), data)
	})
	if err != nil {
		return nil, err
	}
	return &v1.WriteRelationshipsResponse{WrittenAt: &v1.ZedToken{Token: e.token}}, nil
}

// ImportBulkRelationships counts what it receives.
func (e *emptyHandlers) ImportBulkRelationships(in grpc.ClientStreamingServer[v1.ImportBulkRelationshipsRequest, v1.ImportBulkRelationshipsResponse]) error {
	n := 0
	for {
		m, err := in.Recv()
		if errors.Is(err, io.EOF) {
			return in.SendAndClose(&v1.ImportBulkRelationshipsResponse{NumLoaded: uint64(n)})
		}
		if err != nil {
			return err
		}
		n += len(m.Relationships)
	}
}

// BenchmarkWrite writes new relationships, one and a thousand in each call, to stores of
// 100,000. The empty handler appends an entry of about the same size to a log store of raft.
func BenchmarkWrite(b *testing.B) {
	names, clients := writers(b)
	stored := viewerMessages(wide**scale, fmt.Sprintf("earlier_%x", rand.Uint32()))
	for _, client := range clients {
		if err := servertest.ImportMessages(client, stored); err != nil {
			b.Fatal(err)
		}
	}
	var next atomic.Int64
	for _, c := range []struct{ size, callers int }{{1, 1}, {1, 32}, {1, 256}, {1000, 1}, {1000, 4}} {
		var contenders []contender
		for i, client := range clients {
			contenders = append(contenders, contender{names[i], func(*rand.Rand) (int, error) {
				r := &v1.WriteRelationshipsRequest{Updates: make([]*v1.RelationshipUpdate, c.size)}
				for n := range r.Updates {
					r.Updates[n] = &v1.RelationshipUpdate{
						Operation:    v1.RelationshipUpdate_OPERATION_TOUCH,
						Relationship: wireViewer(fmt.Sprintf("written_%d", next.Add(1)), "anne"),
					}
				}
				_, err := client.WriteRelationships(context.Background(), r)
				return c.size, err
			}})
		}
		b.Run(fmt.Sprintf("size=%d/callers=%d", c.size, c.callers), func(b *testing.B) { contest(b, c.callers, contenders...) })
	}
}

// wireViewer is viewer as a message. The helpers of tests take too long to be used while the
// time runs.
func wireViewer(document, user string) *v1.Relationship {
	return &v1.Relationship{
		Resource: &v1.ObjectReference{ObjectType: "document", ObjectId: document}, Relation: "viewer",
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: user}},
	}
}

// viewerMessages returns an import that makes a user the viewer of some documents.
func viewerMessages(documents int, user string) (messages []*v1.ImportBulkRelationshipsRequest) {
	for i := range documents {
		if i%1000 == 0 {
			messages = append(messages, &v1.ImportBulkRelationshipsRequest{})
		}
		m := messages[len(messages)-1]
		m.Relationships = append(m.Relationships, wireViewer(fmt.Sprintf("imported_%06d", i), user))
	}
	return messages
}

// BenchmarkImportBulk imports streams of 200,000 new relationships.
func BenchmarkImportBulk(b *testing.B) {
	names, clients := writers(b)
	size := 200_000 * *scale
	messages := viewerMessages(size, "")
	round := 0
	var contenders []contender
	for i, client := range clients {
		contenders = append(contenders, contender{names[i], func(*rand.Rand) (int, error) {
			round++
			user := fmt.Sprintf("user_%d", round)
			for _, m := range messages {
				for _, r := range m.Relationships {
					r.Subject.Object.ObjectId = user
				}
			}
			return size, servertest.ImportMessages(client, messages)
		}})
	}
	contest(b, 1, contenders...)
	b.ReportMetric(peakMB(), "peak-MB")
}
