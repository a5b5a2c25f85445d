package rpc

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/metrics"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/service/openfgaapi"
	"github.com/pemba-authz/pemba/internal/service/pembaapi"
	"github.com/pemba-authz/pemba/internal/store"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func (s *Server) registerOpenFGA(r grpc.ServiceRegistrar) {
	if s.openFGA == nil {
		pembav1.RegisterStoreServiceServer(r, withoutStores{server: s})
		return
	}
	fga.RegisterOpenFGAServiceServer(r, s.openFGA)
	pembav1.RegisterStoreServiceServer(r, storeService{StoreTools: openfgaapi.NewStoreTools(s.backend), StoreWrites: pembaapi.NewStoreWrites(s.runner), server: s})
}

// withoutStores is pemba.v1.StoreService while OpenFGA's API is off.
type withoutStores struct {
	pembav1.UnimplementedStoreServiceServer
	server *Server
}

// WatchAll remains, because it also has the changes of the main schema.
func (s withoutStores) WatchAll(r *pembav1.WatchAllRequest, stream grpc.ServerStreamingServer[pembav1.WatchAllResponse]) error {
	return s.server.spiceDB.WatchAll(r, stream)
}

// openFGAHost implements openfga.Host.
type openFGAHost struct{ *Server }

// Checked counts a check of a store.
func (h openFGAHost) Checked(batch bool, answer engine.Answer, err error) {
	method := metrics.StoreCheck
	if batch {
		method = metrics.StoreBatchCheck
	}
	h.backend.Checked(method, answer, err)
}

func (h openFGAHost) Snapshot(ctx context.Context, mode replica.Mode, atLeast string) (*replica.Snapshot, error) {
	if mode != replica.MinimizeLatency && strings.HasPrefix(atLeast, sourcestate.TokenPrefix) { // that commit may not be in the log yet
		snap, err := h.backend.Snapshot(ctx, atLeastAsFresh(atLeast))
		if err != nil {
			return nil, err
		}
		snap.Close()
	}
	switch {
	case mode == replica.Acknowledged:
		return h.backend.Snapshot(ctx, apiconv.Acknowledged)
	case mode == replica.FullyConsistent:
		return h.backend.Snapshot(ctx, apiconv.FullyConsistent)
	case atLeast != "":
		return h.backend.Snapshot(ctx, atLeastAsFresh(atLeast))
	}
	return h.backend.Snapshot(ctx, nil)
}

func (h openFGAHost) Propose(ctx context.Context, tx store.Transaction, idempotencyKey string) (replica.Result, error) {
	return h.backend.ProposeKeyed(backend.WithWriter(ctx, backend.ByStore), tx, idempotencyKey)
}

func (h openFGAHost) IsAdmin(ctx context.Context) bool { return h.backend.Access.IsAdmin(ctx) }

func (h openFGAHost) Work(ctx context.Context, long bool) (func(), error) {
	return h.backend.Work(ctx, long)
}

func (openFGAHost) SetHeader(ctx context.Context, md metadata.MD) {
	c := backend.CallOf(ctx)
	md["x-request-id"] = []string{c.ID}
	if age := c.Staleness.Load(); age != 0 && !c.Stream { // the header of a stream has it already
		md[headers.Staleness] = []string{strconv.FormatInt(age-1, 10)}
	}
	_ = grpc.SetHeader(ctx, md) // it only fails when the caller has left
}

func (openFGAHost) Call(ctx context.Context) (id, name string) {
	return backend.RequestID(ctx), backend.CallerName(ctx)
}

// withOpenFGACode gives the errors of OpenFGA's API its codes. It is the last step of a call,
// because logs and metrics know only those of gRPC.
func (s *Server) withOpenFGACode(ctx context.Context, method string, err error) error {
	if err == nil || !openfga.Serves(method) {
		return err
	}
	return openfga.Status(err, s.callers.OpenFGACode(ctx, err))
}

// storeService is pemba.v1.StoreService.
type storeService struct {
	pembav1.UnsafeStoreServiceServer // the methods of the usual default would clash with the embedded ones
	openfgaapi.StoreTools
	pembaapi.StoreWrites
	server *Server
}

// WatchStore streams the changes of a store.
func (s storeService) WatchStore(r *pembav1.WatchStoreRequest, stream grpc.ServerStreamingServer[v1.WatchResponse]) error {
	if r.StoreId == "" {
		return apiconv.Invalid("store_id is missing")
	}
	return s.server.spiceDB.WatchIn(r.StoreId, cmp.Or(r.Watch, &v1.WatchRequest{}), stream)
}

// WatchAll streams the changes of the main schema and of all stores.
func (s storeService) WatchAll(r *pembav1.WatchAllRequest, stream grpc.ServerStreamingServer[pembav1.WatchAllResponse]) error {
	return s.server.spiceDB.WatchAll(r, stream)
}

// ExplainCheck answers a check in a store with its steps and, for a denial, its remedies.
func (s storeService) ExplainCheck(ctx context.Context, r *pembav1.ExplainCheckRequest) (*pembav1.ExplainResponse, error) {
	if r.Remedies > pembaapi.MaxRemedies {
		return nil, apiconv.Invalid("remedies is %d; at most %d are allowed", r.Remedies, pembaapi.MaxRemedies)
	}
	x, err := s.server.backend.Stores.Explain(ctx, r)
	if err != nil {
		return nil, err
	}
	resp := &pembav1.ExplainResponse{CheckedAt: apiconv.FromToken(x.Token), Undecided: x.Undecided}
	if x.Undecided == "" {
		resp.Permissionship = apiconv.FromState(x.State)
		resp.PartialCaveatInfo = apiconv.FromMissing(x.Missing)
	}
	if resp.Steps, resp.StepsLeftOut, err = pembaapi.FromSteps(x.Root); err != nil {
		return nil, err
	}
	if resp.Remedies, err = pembaapi.FromRemedies(x.Remedies); err != nil {
		return nil, err
	}
	snap, err := s.server.backend.Replica.AnyClock().SnapshotAt(x.Revision)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	return resp, pembaapi.AddAuthors(ctx, snap.Snapshot, resp.Steps, x.Prefix.StoredKey)
}
