package e2e_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/internal/service/rpc"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// TestServiceTokenScope uses the token that Automation gets for the company's administrator.
func TestServiceTokenScope(t *testing.T) {
	s := &exampleService{reports: openReports(t)}
	s.operators = portalv1.NewOperatorServiceClient(s.pemba.Conn())
	automation := s.subscribe(s.administrator, "acme", portalv1.Service_SERVICE_AUTOMATION)
	workspaces := s.url + "/portal/v1/workspaces/"
	if got := s.fetch(automation.token, http.MethodGet, workspaces+automation.workspace); !strings.Contains(got, "Claims") {
		t.Errorf("its own project: %s", got)
	}
	if got := s.fetch(automation.token, http.MethodDelete, workspaces+s.model); !strings.Contains(got, "valid only within that service") {
		t.Errorf("a model: %s", got)
	}

	registered := grpc.NewServer()
	s.server.Register(registered)
	conn := servertest.DialAs(t, s.address, automation.token)
	for service, info := range registered.GetServiceInfo() {
		if strings.HasPrefix(service, "grpc.") || service == "pemba.portal.v1.WorkspaceService" || service == "pemba.portal.v1.DiagramService" {
			continue
		}
		for _, m := range info.Methods {
			method := fmt.Sprintf("/%s/%s", service, m.Name)
			if method == portalv1.SessionService_GetMe_FullMethodName || rpc.PolicyOf(method).Has(rpc.Anonymous) {
				continue
			}
			if !rpc.IsPortal(method) && m.Name != "CheckPermission" { // the server blocks an address after repeated wrong keys
				continue
			}
			err := conn.Invoke(t.Context(), method, &emptypb.Empty{}, &emptypb.Empty{})
			if status.Code(err) != codes.PermissionDenied {
				t.Errorf("%s: got %v", method, err)
			}
		}
	}
}
