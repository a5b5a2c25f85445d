package e2e

import (
	"net/http"
	"slices"
	"sync"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/server"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

func TestOneOfConcurrentModelsHasTheVersion(t *testing.T) {
	n := start(t, server.Config{})
	storeID := n.newStore(t, "")
	m := parseModel(t, "type user")
	version := "none"
	var winners []string
	for range 10 {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "pemba-if-version", version)
		written := make([]string, 8)
		var writers sync.WaitGroup
		for i := range written {
			writers.Go(func() {
				var err error
				written[i], err = n.writeModel(ctx, storeID, m)
				if err != nil && status.Code(err) != codes.Aborted {
					t.Error(err)
				}
			})
		}
		writers.Wait()
		written = slices.DeleteFunc(written, func(id string) bool { return id == "" })
		if len(written) != 1 {
			t.Fatalf("the models %q were written after %s, want one", written, version)
		}
		version = written[0]
		winners = slices.Insert(winners, 0, version)
	}

	var listed []string
	for r := (&consolev1.ListSchemasRequest{StoreId: storeID, OptionalLimit: 3}); ; {
		page, err := consolev1.NewSchemaToolsServiceClient(n.conn).ListSchemas(t.Context(), r)
		must(t, err)
		for _, s := range page.Schemas {
			listed = append(listed, s.ModelId)
		}
		r.OptionalCursor = page.AfterResultCursor
		if r.OptionalCursor == nil {
			break
		}
	}
	if !slices.Equal(listed, winners) {
		t.Errorf("the store has the models %q, want %q", listed, winners)
	}
}

func TestModelVersionOverHTTP(t *testing.T) {
	n := start(t, server.Config{})
	storeID := n.newStore(t, "type user")
	models, err := n.ReadAuthorizationModels(t.Context(), &fga.ReadAuthorizationModelsRequest{StoreId: storeID})
	must(t, err)
	newest := models.AuthorizationModels[0].Id
	for _, c := range []struct {
		version string
		status  int
	}{
		{"", http.StatusBadRequest},
		{newest + "é", http.StatusBadRequest},
		{"none", http.StatusConflict},
		{newest, http.StatusCreated},
		{newest, http.StatusConflict},
	} {
		resp, text := n.request(t, http.MethodPost, "/stores/"+storeID+"/authorization-models",
			`{"schema_version": "1.1", "type_definitions": [{"type": "user"}]}`, "Pemba-If-Version", c.version)
		if resp.StatusCode != c.status {
			t.Errorf("version %q: got %s %s, want %d", c.version, resp.Status, text, c.status)
		}
	}
}
