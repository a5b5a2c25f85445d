package inprocess

import (
	"context"
	"log/slog"
	"strings"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/keysession"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/service/apiset"
	"github.com/pemba-authz/pemba/internal/service/rpc"
	"github.com/pemba-authz/pemba/internal/store"
)

// newAPIs returns the services of a node without authentication.
func newAPIs(r *replica.Replica, log *slog.Logger) *apiset.Set {
	valid := func(context.Context) error { return nil }
	allowed := func(context.Context) bool { return true }
	b := rpc.NewBackend(backend.Config{
		Replica: r, Log: log, Clock: time.Now,
		ScopedKeys: func() []backend.ScopedKey { return nil },
		Revoked:    refusePortalData,
		Mismatched: &replica.Consistency{Mode: replica.FullyConsistent},
		Access: backend.Access{
			Recheck: valid, RecheckIfOld: valid, AwaitRate: valid, MayTrace: allowed, IsAdmin: allowed,
			Charge: func(context.Context, int) {},
		},
	})
	return apiset.New(b, owner{}, apiset.Config{})
}

var errPortalData = status.Error(codes.FailedPrecondition,
	"the directory holds data of the Customer Portal, which an embedded database cannot back up without making revoked credentials valid again: "+
		"stop this program, and run `pemba backup create FILE --data-dir DIR --backup-key KEYFILE`")

// refusePortalData is a backend.RevokedFunc. A restore would make a revoked credential valid again,
// and only the portal can tell which ones are revoked. Sessions of keys are never revoked that way,
// and any server that has served the directory can have left some.
func refusePortalData(_ context.Context, _ *replica.Snapshot, doc store.Document) (bool, error) {
	if strings.HasPrefix(doc.Key, apiconv.PortalDocuments) && !keysession.IsDocument(doc.Key, doc.Value) {
		return false, errPortalData
	}
	return false, nil
}

// owner implements rpc.Callers for the process that owns the directory, and so may do everything.
type owner struct{}

func (owner) Authenticate(ctx context.Context, _ string) (context.Context, error) { return ctx, nil }
func (owner) Admit(context.Context, *backend.Call, any) error                     { return nil }
func (owner) Settle(*backend.Call, error)                                         {}
func (owner) Count(*backend.Call, error)                                          {}
func (owner) Throttled(error) bool                                                { return false }
func (owner) OpenFGACode(context.Context, error) fga.AuthErrorCode                { return 0 }
func (owner) Lease(context.Context) (context.Context, func())                     { return context.Background(), func() {} }
func (owner) StreamError(cause error, _ string, _ any) error                      { return cause }
func (owner) WatchContext(string) context.Context                                 { return context.Background() }

func (owner) Received(ctx context.Context, _ string, _ proto.Message) (context.Context, error) {
	return ctx, nil
}
