package pembaapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

func TestChangesOfATenantKeepTheRequestsMemory(t *testing.T) {
	h := servertest.Start(t, func(c *server.Config) { c.Limits.Engine.CandidateBytes = 50_000 })
	h.WriteSchema("definition org {}\ndefinition doc { relation org: org }")
	links := []string{"doc:only#org@org:small"}
	for i := range 200 {
		links = append(links, fmt.Sprintf("doc:%d#org@org:large", i))
	}
	h.Write(links...)
	list := func(tenant string) (*pembav1.ListChangesResponse, error) {
		within := &pembav1.Cascade{Object: servertest.Object(t, tenant), Relations: []string{"doc#org"}}
		return pembav1.NewChangeServiceClient(h.Conn).ListChanges(t.Context(), &pembav1.ListChangesRequest{Within: within})
	}
	if small, err := list("org:small"); err != nil || len(small.Changes) != 1 {
		t.Errorf("the small tenant has %v (%v)", small, err)
	}
	if _, err := list("org:large"); !strings.Contains(fmt.Sprint(err), "50000 bytes of memory for the objects of the tenant") {
		t.Errorf("the large tenant returns %v", err)
	}
}
