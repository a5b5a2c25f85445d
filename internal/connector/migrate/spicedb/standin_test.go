package spicedb

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/pembatest"
)

// standIn behaves as SpiceDB does on PostgreSQL; a Pemba behind it keeps the data.
//
//   - The token of a transaction holds the snapshot at which it began, and its own id.
//   - A watch sends what its cursor lacks, and goes on from the last token and that batch, so
//     it repeats transactions that overlapped. A checkpoint ends each batch.
//   - The token of ReadSchema is never one that the watch sends.
//   - A watch from a collected revision succeeds, without the collected changes.
//   - DiffSchema reports a changed expression for caveats that differ in layout only.
type standIn struct {
	v1.UnimplementedSchemaServiceServer
	v1.UnimplementedPermissionsServiceServer
	v1.UnimplementedWatchServiceServer

	data *pembatest.Server
	old  bool // its watch has neither checkpoints nor schema changes

	mu        sync.Mutex
	log       []logged // the id of a transaction is its index plus 1
	collected uint64
}

type logged struct {
	token   string // of the Pemba
	updates []*v1.RelationshipUpdate
	overlap int // transactions that were committed while it ran
}

func (s *standIn) serve(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	g := grpc.NewServer()
	v1.RegisterSchemaServiceServer(g, s)
	v1.RegisterPermissionsServiceServer(g, s)
	v1.RegisterWatchServiceServer(g, s)
	go func() { _ = g.Serve(listener) }() // until Stop
	t.Cleanup(g.Stop)
	return listener.Addr().String()
}

func pgToken(s pgSnapshot, id uint64) *v1.ZedToken { return &v1.ZedToken{Token: s.token(id)} }

// translate points a consistency at the revision of the Pemba.
func (s *standIn) translate(c *v1.Consistency) (collected bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	token := c.GetAtExactSnapshot()
	last := positionOf(token.Token).seen.Max - 1
	token.Token = s.log[last-1].token
	return last < s.collected
}

func (s *standIn) ReadSchema(ctx context.Context, r *v1.ReadSchemaRequest) (*v1.ReadSchemaResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	read, err := s.data.Client().ReadSchema(ctx, r)
	return &v1.ReadSchemaResponse{SchemaText: read.GetSchemaText(), ReadAt: pgToken(pgSnapshot{Max: uint64(len(s.log) + 1)}, 0)}, err
}

func (s *standIn) DiffSchema(ctx context.Context, r *v1.DiffSchemaRequest) (*v1.DiffSchemaResponse, error) {
	s.translate(r.Consistency)
	diff, err := s.data.Client().DiffSchema(ctx, r)
	layout := &v1.ReflectionSchemaDiff{Diff: &v1.ReflectionSchemaDiff_CaveatExprChanged{CaveatExprChanged: &v1.ReflectionCaveat{Name: "tenant"}}}
	return &v1.DiffSchemaResponse{Diffs: append(diff.GetDiffs(), layout)}, err
}

func (s *standIn) ReflectSchema(ctx context.Context, r *v1.ReflectSchemaRequest) (*v1.ReflectSchemaResponse, error) {
	s.translate(r.Consistency)
	return s.data.Client().ReflectSchema(ctx, r)
}

func (s *standIn) CheckPermission(ctx context.Context, r *v1.CheckPermissionRequest) (*v1.CheckPermissionResponse, error) {
	if s.translate(r.Consistency) {
		return nil, status.Error(codes.OutOfRange, "the revision has expired")
	}
	return s.data.Client().CheckPermission(ctx, r)
}

func (s *standIn) ExportBulkRelationships(r *v1.ExportBulkRelationshipsRequest, out grpc.ServerStreamingServer[v1.ExportBulkRelationshipsResponse]) error {
	s.translate(r.Consistency)
	in, err := s.data.Client().ExportBulkRelationships(out.Context(), r)
	for err == nil {
		var page *v1.ExportBulkRelationshipsResponse
		if page, err = in.Recv(); errors.Is(err, io.EOF) {
			return nil
		} else if err == nil {
			err = out.Send(page)
		}
	}
	return err
}

func (s *standIn) Watch(r *v1.WatchRequest, out grpc.ServerStreamingServer[v1.WatchResponse]) error {
	for cursor := positionOf(r.OptionalStartCursor.Token).seen; retry.Sleep(out.Context(), time.Millisecond) == nil; {
		for _, response := range s.poll(cursor) {
			if s.old && len(response.Updates) == 0 {
				continue
			}
			if err := out.Send(response); err != nil {
				return err
			}
		}
	}
	return nil
}

// poll returns the next batch of a watch, and moves its cursor.
func (s *standIn) poll(cursor *pgSnapshot) (responses []*v1.WatchResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var last pgSnapshot
	for i, l := range s.log {
		if id := uint64(i + 1); !cursor.has(id) && id > s.collected {
			last = pgSnapshot{Max: id + 1}
			for p := id - uint64(min(l.overlap, i)); p < id; p++ {
				last.Pending = append(last.Pending, p)
			}
			responses = append(responses, &v1.WatchResponse{Updates: l.updates, SchemaUpdated: l.updates == nil, ChangesThrough: pgToken(last, id)})
		}
	}
	if responses == nil {
		return nil
	}
	last.Pending = slices.DeleteFunc(last.Pending, func(id uint64) bool { return !cursor.has(id) })
	*cursor = last
	return append(responses, &v1.WatchResponse{IsCheckpoint: true, ChangesThrough: pgToken(last, last.Max-1)})
}
