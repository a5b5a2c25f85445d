package inprocess

import (
	"context"
	"encoding/json"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
	"github.com/pemba-authz/pemba/server/internal/core"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// fullAccess and trusted allow everything: the caller can read and write the data directory anyway.
var fullAccess = core.Access{
	Recheck:      func(context.Context) error { return nil },
	RecheckIfOld: func(context.Context) error { return nil },
	MayTrace:     func(context.Context) bool { return true },
	IsAdmin:      func(context.Context) bool { return true },
	Charge:       func(context.Context, int) {},
	AwaitRate:    func(context.Context) error { return nil },
}

// trusted implements rpc.Callers.
type trusted struct{}

func (trusted) Authenticate(ctx context.Context, _ string) (context.Context, error) { return ctx, nil }

func (trusted) Received(ctx context.Context, _ string, _ proto.Message) (context.Context, error) {
	return ctx, nil
}

func (trusted) Admit(context.Context, *core.Call, any) error         { return nil }
func (trusted) Count(*core.Call, error)                              {}
func (trusted) Throttled(error) bool                                 { return false }
func (trusted) OpenFGACode(context.Context, error) fga.AuthErrorCode { return 0 }
func (trusted) StreamError(cause error, _ string, _ any) error       { return cause }
func (trusted) WatchContext(string) context.Context                  { return context.Background() }

func (trusted) Lease(context.Context) (context.Context, func()) {
	return context.Background(), func() {}
}

type noKeys struct {
	pembav1.UnimplementedKeyServiceServer
}

func (noKeys) ListKeys(context.Context, *pembav1.ListKeysRequest) (*pembav1.ListKeysResponse, error) {
	return nil, status.Error(codes.FailedPrecondition, "an embedded node has no key file")
}

// refusePortalCredentials fails a backup that could revive a revoked credential, which only the portal recognizes.
func refusePortalCredentials(_ context.Context, _ *replica.Snapshot, doc store.Document) (bool, error) {
	var of struct{ Company string }
	if strings.HasPrefix(doc.Key, wire.PortalDocuments) && json.Unmarshal(doc.Value, &of) == nil && of.Company != "" {
		return false, status.Error(codes.FailedPrecondition, "the directory holds credentials of the Customer Portal: back it up with `pemba backup create --data-dir`")
	}
	return false, nil
}
