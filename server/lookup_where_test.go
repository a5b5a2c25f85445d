package server_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/internal/request/decisionlog"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
)

const filteredLookup = "resource_object_type: 'document' permission: 'view' subject `user:ana` where { relation: 'viewer' subject `user:bo` }"

func TestOtherLookupsRefuseAFilter(t *testing.T) {
	h := servertest.Start(t, nil)
	h.WriteSchema(servertest.DecidedSchema)
	request := servertest.ParseRequest(t, servertest.FindMethod(t, "LookupResourcesWhere").Input(), filteredLookup)
	for _, method := range []string{"PermissionsService.LookupResources", "LookupService.LookupResources", "ContextualService.LookupResources"} {
		_, _, err := h.Call(t.Context(), method, request)
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "only LookupResourcesWhere") {
			t.Errorf("%s: %v", method, err)
		}
	}
}

func TestDecisionsRecordAFilter(t *testing.T) {
	var out lines
	log, err := decisionlog.Open(decisionlog.Config{To: decisionlog.ToWriter(&out), Sample: 1, Hide: []string{"user"}, Key: []byte("0123456789abcdef")})
	if err != nil {
		t.Fatal(err)
	}
	h := servertest.Start(t, func(c *server.Config) { c.Decisions = log })
	h.WriteSchema(servertest.DecidedSchema)
	h.Replies(codes.OK, "", "LookupResourcesWhere", filteredLookup)
	testenv.Eventually(t, "the filter with a hidden id", func() bool { return strings.Contains(out.String(), `"where":"viewer@user:hmac-`) })
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
}

// A suspended permission is stored as nil, so as a filter it would match nothing.
func TestSuspendedFilterIsRefused(t *testing.T) {
	h := servertest.Start(t, nil)
	h.PortalWrites(store.Transaction{Schema: new(suspendedSchema())})
	const lookup = "resource_object_type: 'one/doc' permission: 'viewer' subject `user:ana` "
	h.Replies(codes.OK, "", "LookupResourcesWhere", lookup+"where { relation: 'editor' subject `user:bo` }")
	h.Replies(codes.FailedPrecondition, "suspended", "LookupResourcesWhere", lookup+"where { relation: 'view' subject `user:bo` }")
}
