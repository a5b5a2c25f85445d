//go:build linux

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/encoding/protojson"
)

// plainAPI is a client without retries or keepalive. Its requests are about the permission lit
// of person:ana on a flag.
type plainAPI interface {
	write(ctx context.Context, id string, grant bool) error
	check(ctx context.Context, id string) (allowed bool, err error)
	// page lists one flag.
	page(ctx context.Context, cursor string) (id, next string, err error)
}

const flagModel = `{"schema_version": "1.1", "type_definitions": [{"type": "person"}, {"type": "flag",
	"relations": {"lit": {"this": {}}},
	"metadata": {"relations": {"lit": {"directly_related_user_types": [{"type": "person"}]}}}}]}`

// createData writes the schema and the store, with enough flags for two pages.
func (r *rehearsal) createData() {
	ctx := r.t.Context()
	_, err := r.clients[0].WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: schemaOf("first", 0)})
	r.must(err)
	web := r.web(r.haproxy)
	var store struct{ ID string }
	r.must(web.post(ctx, "/stores", `{"name": "rehearsal"}`, &store))
	r.store.storeID = store.ID
	r.must(web.post(ctx, "/stores/"+store.ID+"/authorization-models", flagModel, nil))
	for _, id := range []string{"a", "b"} {
		r.must(spiceDBAPI{r.clients[0]}.write(ctx, id, true))
		r.must(openFGAAPI{web, store.ID}.write(ctx, id, true))
	}
}

// signIn sends the request of the console's sign-in form.
func (r *rehearsal) signIn() {
	web := r.web(r.haproxy)
	web.key = r.keys["read"]
	r.must(web.post(r.t.Context(), "/portal/v1/session/key", fmt.Sprintf(`{"key": %q}`, web.key), nil))
}

type bearerKey string

func (bearerKey) RequireTransportSecurity() bool { return true }

func (k bearerKey) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(k)}, nil
}

func (r *rehearsal) dial(address string) *client {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(r.tls)),
		grpc.WithPerRPCCredentials(bearerKey(r.keys["admin"])))
	r.must(err)
	r.t.Cleanup(func() { _ = conn.Close() })
	return newClient(conn)
}

// webClient exchanges JSON through a proxy.
type webClient struct {
	client       *http.Client
	address, key string
}

func (r *rehearsal) web(p proxy) webClient {
	transport := &http.Transport{TLSClientConfig: r.tls.Clone(), ForceAttemptHTTP2: true}
	r.t.Cleanup(transport.CloseIdleConnections)
	return webClient{&http.Client{Transport: transport, Timeout: requestDeadline}, p.address, r.keys["admin"]}
}

func (w webClient) get(ctx context.Context, path string, result any) error {
	return w.send(ctx, http.MethodGet, path, "", result)
}

func (w webClient) post(ctx context.Context, path, body string, result any) error {
	return w.send(ctx, http.MethodPost, path, body, result)
}

func (w webClient) send(ctx context.Context, method, path, body string, result any) error {
	request, err := http.NewRequestWithContext(ctx, method, "https://"+w.address+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+w.key)
	request.Header.Set("Content-Type", "application/json")
	response, err := w.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %s: %s", path, response.Status, content)
	}
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(content, result)
}

// spiceDBAPI uses gRPC.
type spiceDBAPI struct{ *client }

func flagWrite(id string, grant bool) *v1.WriteRelationshipsRequest {
	// Unlike TOUCH, CREATE fails if a proxy repeats it.
	operation := v1.RelationshipUpdate_OPERATION_CREATE
	if !grant {
		operation = v1.RelationshipUpdate_OPERATION_DELETE
	}
	return &v1.WriteRelationshipsRequest{
		Updates: []*v1.RelationshipUpdate{{Operation: operation, Relationship: relationship("flag:"+id, "ana")}},
	}
}

func (a spiceDBAPI) write(ctx context.Context, id string, grant bool) error {
	_, err := a.WriteRelationships(ctx, flagWrite(id, grant))
	return err
}

func (a spiceDBAPI) check(ctx context.Context, id string) (bool, error) {
	asked := relationship("flag:"+id, "ana")
	response, err := a.CheckPermission(ctx, &v1.CheckPermissionRequest{
		Resource: asked.Resource, Permission: "lit", Subject: asked.Subject,
		Consistency: &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}},
	})
	return response.GetPermissionship() == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION, err
}

func (a spiceDBAPI) page(ctx context.Context, cursor string) (id, next string, err error) {
	request := &v1.ReadRelationshipsRequest{RelationshipFilter: filter("flag:", "ana"), OptionalLimit: 1}
	if cursor != "" {
		request.OptionalCursor = &v1.Cursor{Token: cursor}
	}
	stream, err := a.ReadRelationships(ctx, request)
	if err != nil {
		return "", "", err
	}
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return id, next, nil
		}
		if err != nil {
			return "", "", err
		}
		id = response.Relationship.Resource.ObjectId
		next = response.AfterResultCursor.GetToken()
	}
}

// authZENAPI has no writes of its own, and sends SpiceDB's over HTTP.
type authZENAPI struct{ webClient }

const authZENQuestion = `"subject": {"type": "person", "id": "ana"}, "action": {"name": "lit"}`

func (a authZENAPI) write(ctx context.Context, id string, grant bool) error {
	return a.post(ctx, "/v1/relationships/write", protojson.Format(flagWrite(id, grant)), nil)
}

func (a authZENAPI) check(ctx context.Context, id string) (bool, error) {
	var response struct{ Decision bool }
	body := fmt.Sprintf(`{%s, "resource": {"type": "flag", "id": %q}}`, authZENQuestion, id)
	err := a.post(ctx, "/access/v1/evaluation", body, &response)
	return response.Decision, err
}

func (a authZENAPI) page(ctx context.Context, cursor string) (id, next string, err error) {
	var response struct {
		Results [1]struct{ ID string }
		Page    struct {
			Next string `json:"next_token"`
		}
	}
	body := fmt.Sprintf(`{%s, "resource": {"type": "flag"}, "page": {"limit": 1, "token": %q}}`, authZENQuestion, cursor)
	err = a.post(ctx, "/access/v1/search/resource", body, &response)
	return response.Results[0].ID, response.Page.Next, err
}

// openFGAAPI uses HTTP, as OpenFGA's SDKs do.
type openFGAAPI struct {
	webClient
	storeID string
}

func flagTuple(id string) string {
	return fmt.Sprintf(`{"user": "person:ana", "relation": "lit", "object": "flag:%s"}`, id)
}

func (a openFGAAPI) write(ctx context.Context, id string, grant bool) error {
	field := "writes"
	if !grant {
		field = "deletes"
	}
	return a.post(ctx, "/stores/"+a.storeID+"/write", fmt.Sprintf(`{%q: {"tuple_keys": [%s]}}`, field, flagTuple(id)), nil)
}

func (a openFGAAPI) check(ctx context.Context, id string) (bool, error) {
	var response struct{ Allowed bool }
	err := a.post(ctx, "/stores/"+a.storeID+"/check", `{"tuple_key": `+flagTuple(id)+`}`, &response)
	return response.Allowed, err
}

func (a openFGAAPI) page(ctx context.Context, cursor string) (id, next string, err error) {
	var response struct {
		Tuples [1]struct{ Key struct{ Object string } }
		Next   string `json:"continuation_token"`
	}
	body := fmt.Sprintf(`{"page_size": 1, "continuation_token": %q}`, cursor)
	err = a.post(ctx, "/stores/"+a.storeID+"/read", body, &response)
	return response.Tuples[0].Key.Object, response.Next, err
}
