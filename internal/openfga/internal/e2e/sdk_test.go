package e2e

import (
	"encoding/json"
	"errors"
	"testing"

	sdk "github.com/openfga/go-sdk"
	"github.com/openfga/go-sdk/client"
	"github.com/openfga/go-sdk/credentials"
	"github.com/openfga/language/pkg/go/transformer"
)

// TestGoSDK uses OpenFGA's SDK for Go as it is.
func TestGoSDK(t *testing.T) {
	ctx, n := t.Context(), start(t, withKeys(t, "admin"))
	c, err := client.NewSdkClient(&client.ClientConfiguration{ApiUrl: n.url, Credentials: &credentials.Credentials{
		Method: credentials.CredentialsMethodApiToken, Config: &credentials.Config{ApiToken: "key-of-admin"},
	}})
	must(t, err)
	// expect compares an answer by its JSON.
	expect := func(got any, want string) {
		t.Helper()
		if text, err := json.Marshal(got); err != nil || string(text) != want {
			t.Errorf("got %s, want %s (%v)", text, want, err)
		}
	}
	created, err := c.CreateStore(ctx).Body(client.ClientCreateStoreRequest{Name: "docs"}).Execute()
	must(t, err)
	must(t, c.SetStoreId(created.Id))
	var m client.ClientWriteAuthorizationModelRequest
	must(t, json.Unmarshal([]byte(transformer.MustTransformDSLToJSON("model\n  schema 1.1\n"+pages)), &m))
	written, err := c.WriteAuthorizationModel(ctx).Body(m).Execute()
	must(t, err)
	latest, err := c.ReadLatestAuthorizationModel(ctx).Execute()
	must(t, err)
	expect(latest.AuthorizationModel.Id, `"`+written.AuthorizationModelId+`"`)
	must(t, c.SetAuthorizationModelId(written.AuthorizationModelId))

	yes := &map[string]any{"x": true}
	tuples := []client.ClientTupleKey{
		{Object: "page:1", Relation: "reader", User: "user:jo"},
		{Object: "page:2", Relation: "reader", User: "user:jo", Condition: &sdk.RelationshipCondition{Name: "cc"}},
	}
	_, err = c.WriteTuples(ctx).Body(tuples).Execute()
	must(t, err)
	_, err = c.WriteTuples(ctx).Body(tuples).Execute()
	if e, ok := errors.AsType[sdk.FgaApiValidationError](err); !ok || e.ResponseCode() != sdk.ERRORCODE_WRITE_FAILED_DUE_TO_INVALID_INPUT || e.RequestId() == "" {
		t.Errorf("writing again: %v", err)
	}

	check, err := c.Check(ctx).Body(client.ClientCheckRequest{Object: "page:2", Relation: "reader", User: "user:jo", Context: yes}).Execute()
	must(t, err)
	expect(check.Allowed, "true")
	batch, err := c.BatchCheck(ctx).Body(client.ClientBatchCheckRequest{Checks: []client.ClientBatchCheckItem{
		{CorrelationId: "a", Object: "page:1", Relation: "reader", User: "user:jo"}, {CorrelationId: "b", Object: "page:2", Relation: "reader", User: "user:jo"},
	}}).Execute()
	must(t, err)
	expect([]any{batch.GetResult()["a"].Allowed, batch.GetResult()["b"].Error.GetInputError()}, `[true,"validation_error"]`)
	objects, err := c.ListObjects(ctx).Body(client.ClientListObjectsRequest{Type: "page", Relation: "reader", User: "user:jo", Context: yes}).Execute()
	must(t, err)
	expect(objects.Objects, `["page:1","page:2"]`)
	found, err := c.ListUsers(ctx).Body(client.ClientListUsersRequest{
		Object: sdk.FgaObject{Type: "page", Id: "1"}, Relation: "reader", UserFilters: []sdk.UserTypeFilter{{Type: "user"}},
	}).Execute()
	must(t, err)
	expect(found.Users, `[{"object":{"id":"jo","type":"user"}}]`)
	tree, err := c.Expand(ctx).Body(client.ClientExpandRequest{Object: "page:1", Relation: "reader"}).Execute()
	must(t, err)
	expect(tree.Tree.Root.Leaf, `{"users":{"users":["user:jo"]}}`)

	read, err := c.Read(ctx).Body(client.ClientReadRequest{}).Execute()
	must(t, err)
	changes, err := c.ReadChanges(ctx).Body(client.ClientReadChangesRequest{Type: "page"}).Execute()
	must(t, err)
	expect([]int{len(read.Tuples), len(changes.Changes)}, "[2,2]")
	_, err = c.WriteAssertions(ctx).Body([]client.ClientAssertion{{Object: "page:1", Relation: "reader", User: "user:jo", Expectation: true}}).Execute()
	must(t, err)
	assertions, err := c.ReadAssertions(ctx).Execute()
	must(t, err)
	expect(len(assertions.GetAssertions()), "1")

	_, err = c.DeleteStore(ctx).Execute()
	must(t, err)
	_, err = c.GetStore(ctx).Execute()
	if e, ok := errors.AsType[sdk.FgaApiNotFoundError](err); !ok || e.ResponseCode() != sdk.NOTFOUNDERRORCODE_STORE_ID_NOT_FOUND {
		t.Errorf("a deleted store: %v", err)
	}
}
