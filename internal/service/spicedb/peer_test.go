package spicedb_test

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

// TestBehavesAsSpiceDB sends random requests, and compares each status and the stored data with
// peerModel. If PEMBA_TEST_SPICEDB is the address of `spicedb serve-testing`, it checks the model
// against that server instead.
func TestBehavesAsSpiceDB(t *testing.T) {
	seed := testenv.Seed(t)
	for round := range uint64(testenv.Size(4, 24)) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			ctx, conn := connectForRound(t, round)
			run := &peerRun{
				t:           t,
				ctx:         ctx,
				permissions: v1.NewPermissionsServiceClient(conn),
				schemas:     v1.NewSchemaServiceClient(conn),
				model:       &peerModel{stored: map[string]*v1.Relationship{}},
			}
			run.draw = peerRequests{rand.New(rand.NewPCG(seed, round)), run.model}
			run.writeSchema()
			for range testenv.Size(150, 400) {
				run.step()
			}
			t.Logf("compared the statuses of %d calls", run.calls)
		})
	}
}

// connectForRound returns a connection to an empty server.
func connectForRound(t *testing.T, round uint64) (context.Context, *grpc.ClientConn) {
	address := os.Getenv("PEMBA_TEST_SPICEDB")
	if address == "" {
		h := servertest.Start(t, func(c *server.Config) {
			if round%2 == 1 { // so that deletes take several transactions
				c.Limits.Delete = 5
			}
		})
		return t.Context(), h.Conn
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	})
	// serve-testing has a separate store for each key.
	return metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+cryptorand.Text()), conn
}

// peerRun sends the same requests to a server and to the model.
type peerRun struct {
	t           *testing.T
	ctx         context.Context
	permissions v1.PermissionsServiceClient
	schemas     v1.SchemaServiceClient
	model       *peerModel
	draw        peerRequests
	calls       int
}

func (p *peerRun) step() {
	switch n := p.draw.IntN(100); {
	case len(p.model.stored) < 20:
		p.write(p.draw.fill())
	case n < 30:
		p.write(p.draw.write())
	case n < 75:
		r := p.draw.delete(p.draw.filter())
		r.OptionalPreconditions = p.draw.preconditions()
		p.deleteInPages(r)
	case n < 94:
		p.compareRead(p.draw.filter(), uint32(p.draw.IntN(4)))
	case n < 97:
		p.writeSchema()
	default:
		p.cleanUp()
	}
}

// succeeded requires that err is one of the faults, or nil if there is none.
func (p *peerRun) succeeded(request any, err error, faults []peerStatus) bool {
	p.t.Helper()
	p.calls++
	got := peerStatus{code: status.Code(err)}
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && strings.HasPrefix(info.Reason, "ERROR_REASON_") {
			got.reason = strings.TrimPrefix(info.Reason, "ERROR_REASON_")
		}
	}
	if (err != nil || faults != nil) && !slices.Contains(faults, got) {
		p.t.Fatalf("%T %v:\ngot %s %s (%v)\nthe model has the faults %v", request, request, got.code, got.reason, err, faults)
	}
	return err == nil
}

// read returns all pages of a filter, by peerKey.
func (p *peerRun) read(f *v1.RelationshipFilter, limit uint32) (map[string]*v1.Relationship, error) {
	found := map[string]*v1.Relationship{}
	request := &v1.ReadRelationshipsRequest{
		Consistency:        &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}},
		RelationshipFilter: f,
		OptionalLimit:      limit,
	}
	for {
		before := len(found)
		stream, err := p.permissions.ReadRelationships(p.ctx, request)
		for err == nil {
			var r *v1.ReadRelationshipsResponse
			if r, err = stream.Recv(); err != nil {
				break
			}
			if found[peerKey(r.Relationship)] != nil {
				p.t.Fatalf("read %v: got %s twice", request, peerKey(r.Relationship))
			}
			found[peerKey(r.Relationship)] = r.Relationship
			request.OptionalCursor = r.AfterResultCursor
		}
		switch page := uint32(len(found) - before); {
		case !errors.Is(err, io.EOF):
			return nil, err
		case limit == 0 || page < limit:
			return found, nil
		case page > limit:
			p.t.Fatalf("read %v: got a page of %d", request, page)
		}
	}
}

func (p *peerRun) compareRead(f *v1.RelationshipFilter, limit uint32) {
	found, err := p.read(f, limit)
	if p.succeeded(f, err, p.model.filterFaults(f)) {
		p.compare(f, p.model.matching(f), found)
	}
}

func (p *peerRun) readAll() map[string]*v1.Relationship {
	all := map[string]*v1.Relationship{}
	for name := range p.model.schema {
		found, err := p.read(&v1.RelationshipFilter{ResourceType: name}, 0)
		if err != nil {
			p.t.Fatalf("reading %s: %v", name, err)
		}
		maps.Copy(all, found)
	}
	return all
}

func (p *peerRun) compare(request any, want, got map[string]*v1.Relationship) {
	p.t.Helper()
	for _, side := range []map[string]*v1.Relationship{want, got} {
		for key := range side {
			if !want[key].EqualVT(got[key]) {
				p.t.Fatalf("after %T %v:\nthe model has %v\nthe server has %v", request, request, want[key], got[key])
			}
		}
	}
}

func (p *peerRun) write(r *v1.WriteRelationshipsRequest) {
	_, err := p.permissions.WriteRelationships(p.ctx, r)
	p.succeeded(r, err, p.model.write(r))
	p.compare(r, p.model.stored, p.readAll())
}

func (p *peerRun) writeSchema() {
	next := pickOne(p.draw.Rand, peerSchemas)
	r := &v1.WriteSchemaRequest{Schema: next.String()}
	_, err := p.schemas.WriteSchema(p.ctx, r)
	p.succeeded(r, err, p.model.writeSchema(next))
	p.compare(r, p.model.stored, p.readAll())
}

// cleanUp does what an application's tests do between two cases.
func (p *peerRun) cleanUp() {
	names := slices.Sorted(maps.Keys(p.model.schema))
	for _, i := range p.draw.Perm(len(names)) {
		r := p.draw.delete(&v1.RelationshipFilter{ResourceType: names[i]})
		r.OptionalAllowPartialDeletions = r.OptionalLimit > 0
		p.deleteInPages(r)
	}
	p.writeSchema()
}

func (p *peerRun) deleteInPages(r *v1.DeleteRelationshipsRequest) {
	for {
		resp, err := p.permissions.DeleteRelationships(p.ctx, r)
		if !p.succeeded(r, err, p.model.deleteFaults(r)) {
			p.compare(r, p.model.stored, p.readAll())
			return
		}
		p.compareDelete(r, resp)
		if resp.DeletionProgress == v1.DeleteRelationshipsResponse_DELETION_PROGRESS_COMPLETE {
			return
		}
		r.OptionalCursor = resp.AfterResultCursor // only some of SpiceDB's datastores return one
	}
}

// compareDelete removes the matches from the model that the server has chosen.
func (p *peerRun) compareDelete(r *v1.DeleteRelationshipsRequest, resp *v1.DeleteRelationshipsResponse) {
	left := p.readAll()
	var deleted, kept uint64
	for key := range p.model.matching(r.RelationshipFilter) {
		if left[key] != nil {
			kept++
		} else {
			delete(p.model.stored, key)
			deleted++
		}
	}
	p.compare(r, p.model.stored, left)
	// SpiceDB calls every full page partial, even the last one, which Pemba calls complete.
	limit := uint64(r.OptionalLimit)
	isRight := kept == 0
	if resp.DeletionProgress == v1.DeleteRelationshipsResponse_DELETION_PROGRESS_PARTIAL {
		isRight = limit > 0 && deleted == limit && (kept == 0 || r.OptionalAllowPartialDeletions)
	}
	if !isRight || resp.RelationshipsDeletedCount != deleted || (limit > 0 && deleted > limit) {
		p.t.Fatalf("delete %v:\ngot %v, and %d matches were deleted and %d kept", r, resp, deleted, kept)
	}
}
