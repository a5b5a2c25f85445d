package e2e_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/client"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// reports is a portal with a model of ada's, and a report in it that bea may read.
type reports struct {
	*front
	administrator            *browser
	address                  string // of gRPC
	pemba                    *client.Client
	subscription, model, bea string
}

const beasPassword = "Bea-counts-28-goats"

func openReports(t *testing.T) *reports {
	r := &reports{front: open(t, true)}
	r.subscribed()
	r.administrator = r.ada()
	r.bea = r.person(r.administrator, "bea", beasPassword)
	var listed struct{ Subscriptions []struct{ ID string } }
	r.check(json.Unmarshal([]byte(r.administrator.get("/portal/v1/subscriptions").body), &listed))
	r.subscription = listed.Subscriptions[0].ID
	r.administrator.must("/portal/v1/subscriptions/"+r.subscription+"/users", fmt.Sprintf(`{"members": [{"user": %q}], "role": "user"}`, r.bea))
	var created struct{ Workspace struct{ ID string } }
	r.check(json.Unmarshal([]byte(r.administrator.must("/portal/v1/subscriptions/"+r.subscription+"/workspaces", `{"name": "Claims"}`).body), &created))
	r.model = created.Workspace.ID

	g := grpc.NewServer(r.server.Options()...)
	r.server.Register(g)
	r.address = servertest.ListenAndServe(t, g)
	r.pemba = client.New(servertest.DialAs(t, r.address, operatorKey))
	stored, err := v1.NewSchemaServiceClient(r.pemba.Conn()).ReadSchema(t.Context(), &v1.ReadSchemaRequest{})
	r.check(err)
	own, err := os.ReadFile(servertest.RepositoryPath(t, "examples/reports/reports.zed"))
	r.check(err)
	_, err = r.pemba.WriteSchema(t.Context(), stored.SchemaText+"\n"+string(own))
	r.check(err)
	report := client.Object{Type: "report", ID: "q3"}
	_, err = r.pemba.Touch(t.Context(),
		client.Relationship{Resource: report, Relation: "model", Subject: client.Subject{Type: "model", ID: r.model}},
		client.Relationship{Resource: report, Relation: "reader", Subject: client.Subject{Type: "user", ID: r.bea}})
	r.check(err)
	return r
}

func (r *reports) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func TestDeleteObjectBesideThePortal(t *testing.T) {
	r := openReports(t)
	remove := func(object string) (*pembav1.DeleteObjectResponse, error) {
		return pembav1.NewTransactionServiceClient(r.pemba.Conn()).DeleteObject(t.Context(), &pembav1.DeleteObjectRequest{Object: servertest.Object(t, object)})
	}
	if _, err := remove("model:" + r.model); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a model of the portal: %v", err)
	}
	if resp, err := remove("user:" + r.bea); err != nil || resp.Deleted != 1 || !resp.KeptInPortal {
		t.Errorf("a user of the portal: %v, %v", resp, err)
	}
	member := client.Query{Resource: client.Object{Type: "subscription", ID: r.subscription}, Permission: "member", Subject: client.Subject{Type: "user", ID: r.bea}}
	if allowed, err := r.pemba.Allowed(t.Context(), member); err != nil || !allowed {
		t.Errorf("the user has left the subscription: %v", err)
	}

	if a, _ := r.administrator.send(http.MethodDelete, "/portal/v1/workspaces/"+r.model, ""); a.status != http.StatusOK {
		t.Fatal(a.body)
	}
	var resp *pembav1.DeleteObjectResponse
	testenv.Eventually(t, "the portal has removed the model", func() bool {
		resp, _ = remove("model:" + r.model)
		return resp != nil
	})
	if resp.Deleted != 1 || resp.KeptInPortal {
		t.Errorf("a deleted model: %v", resp)
	}
	if resp, err := remove("group:unknown"); err != nil || resp.Deleted != 0 {
		t.Errorf("an object that no other type allows: %v, %v", resp, err)
	}
}
