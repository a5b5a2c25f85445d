// Package authzen serves the OpenID AuthZEN Authorization API 1.0 over HTTP.
package authzen

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"strconv"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/backend/throttle"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/objectid"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	pathEvaluation     = "/access/v1/evaluation"
	pathEvaluations    = "/access/v1/evaluations"
	pathSearchSubject  = "/access/v1/search/subject"
	pathSearchResource = "/access/v1/search/resource"
	pathSearchAction   = "/access/v1/search/action"
	pathDiscovery      = "/.well-known/authzen-configuration"
)

// API serves the AuthZEN API. It makes gRPC calls to the same server.
// batch.go has the batches; search.go has the searches; names.go maps names and contexts; store.go adapts stores.
type API struct {
	config      Config
	actions     actionTable
	ids         objectid.Code
	conn        Conn
	permissions permissionsClient
	queries     pembav1.StoreQueryServiceClient
	store       *storeClient     // nil for the main schema
	backend     *backend.Backend // for its schema only; gRPC calls authenticate the caller
}

// Config configures the API. server.AuthZENConfig and server.HTTPConfig document the fields.
type Config struct {
	Actions      map[string]string
	Relations    bool
	Capabilities []string
	PublicURL    string
	MaxBody      int64
}

// Conn leads to the gRPC side of the same server. It copies the freshness of each answer to the
// HTTP header in the context (backend.HeaderKey).
type Conn interface {
	grpc.ClientConnInterface // for streams

	// Check runs a unary check. It takes ownership of the request, which must be valid UTF-8.
	Check(ctx context.Context, method string, request proto.Message) (proto.Message, error)

	// CheckBatch is Check for a request that build makes once the caller is authenticated and
	// admitted. It leaves the limit of its size to build.
	CheckBatch(ctx context.Context, method string, build func(context.Context) (proto.Message, error)) (proto.Message, error)

	// Screen returns the error that a call would get for its credential, or for lack of memory.
	Screen(ctx context.Context, method string, md metadata.MD) error
}

// New returns the API.
func New(b *backend.Backend, c Config, conn Conn) *API {
	return &API{
		config: c, actions: newActionTable(c.Actions), ids: objectid.ID, backend: b, conn: conn,
		queries: pembav1.NewStoreQueryServiceClient(conn), permissions: v1.NewPermissionsServiceClient(conn),
	}
}

// Register adds the endpoints to mux.
func (z *API) Register(mux *http.ServeMux) {
	bases := []string{""}
	if z.backend.Stores != nil {
		bases = append(bases, pathStores+"{store}")
		mux.HandleFunc("GET "+pathDiscovery+"/{store}", z.discovery) // where OpenFGA has it
	}
	for _, base := range bases {
		mux.HandleFunc("POST "+base+pathEvaluation, z.handle((*API).evaluation))
		mux.HandleFunc("POST "+base+pathEvaluations, z.handle((*API).evaluations))
		mux.HandleFunc("POST "+base+pathSearchSubject, z.handle((*API).searchSubject))
		mux.HandleFunc("POST "+base+pathSearchResource, z.handle((*API).searchResource))
		mux.HandleFunc("POST "+base+pathSearchAction, z.handle((*API).searchAction))
		mux.HandleFunc("GET "+pathDiscovery+base, z.discovery)
	}
}

// entity is a subject or a resource.
type entity struct {
	Type       string         `json:"type"`
	ID         string         `json:"id"`
	Properties map[string]any `json:"properties"`
}

type action struct {
	Name       string         `json:"name"`
	Properties map[string]any `json:"properties"`
}

// authZENRequest is the request of every endpoint; each endpoint reads the fields
// that it needs.
type authZENRequest struct {
	Subject  *entity        `json:"subject"`
	Action   *action        `json:"action"`
	Resource *entity        `json:"resource"`
	Context  map[string]any `json:"context"`

	Evaluations []json.RawMessage `json:"evaluations"`
	Options     struct {
		Semantic string `json:"evaluations_semantic"`
	} `json:"options"`
	Page struct {
		Limit *int   `json:"limit"`
		Token string `json:"token"`
	} `json:"page"`
}

// decision is the answer to one evaluation.
type decision struct {
	Decision bool           `json:"decision"`
	Context  map[string]any `json:"context,omitempty"`
}

// errorDecision is the answer to an evaluation that fails.
func errorDecision(code int, msg string) decision {
	return decision{Context: map[string]any{"error": map[string]any{"status": code, "message": msg}}}
}

// handle returns the handler of an endpoint. Requests and responses are JSON; an
// error is a JSON string.
func (z *API) handle(answer func(*API, context.Context, *authZENRequest) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		z := z.addressed(r)
		ctx := metadata.NewOutgoingContext(context.WithValue(r.Context(), backend.HeaderKey{}, w.Header()), passHeaders(r))
		request, err := z.read(w, r)
		var resp any
		_, refused := err.(callError)
		if err == nil {
			resp, err = answer(z, ctx, request)
		} else if !refused && apiconv.BodyStatus(err) == 0 {
			err = status.Error(codes.InvalidArgument, err.Error())
		}
		if failed, ok := err.(callError); ok {
			err = failed.error
		} else if status.Code(err) == codes.InvalidArgument {
			err = z.refuse(throttle.Exempt(ctx), err)
		}
		if err != nil {
			st := status.Convert(err)
			code := apiconv.BodyStatus(err)
			if code == 0 {
				code = httpStatus(st.Code())
			}
			apiconv.SetRetryAfter(w.Header(), err)
			apiconv.WriteJSON(w, code, st.Message())
			return
		}
		if d, ok := resp.(decision); ok && d.Context == nil {
			apiconv.WriteText(w, http.StatusOK, []byte(`{"decision":`+strconv.FormatBool(d.Decision)+`}`))
			return
		}
		apiconv.WriteJSON(w, http.StatusOK, resp)
	}
}

// callError is the error of a call, which has already checked the caller's token.
type callError struct{ error }

// refuse returns the error of a request that was found invalid before any call to
// the server. It authenticates the caller first: without a valid token, the caller
// gets the error about the token instead of err.
func (z *API) refuse(ctx context.Context, err error) error {
	md, _ := metadata.FromOutgoingContext(ctx)
	md.Delete(headers.IDPrefix) // valid for a search, but not for the check that authenticates it
	if _, denied := z.decide(metadata.NewOutgoingContext(ctx, md), nil); denied != nil {
		return denied
	}
	return err
}

// read reads the body of a request. It ignores unknown fields, unless they name a store.
func (z *API) read(w http.ResponseWriter, r *http.Request) (*authZENRequest, error) {
	if !isJSON(r.Header.Get("Content-Type")) {
		return nil, fmt.Errorf("the content type is %q; it must be application/json", r.Header.Get("Content-Type"))
	}
	bounded := apiconv.BoundBody(w, r, z.config.MaxBody)
	if bounded.MayBeLarge() {
		bounded.Screen(func() error { return z.conn.Screen(r.Context(), z.checkMethod(), passHeaders(r)) })
	}
	body, err := apiconv.ReadAll(bounded)
	if bounded.Refusal() != nil {
		return nil, callError{bounded.Refusal()}
	}
	if err != nil {
		return nil, fmt.Errorf("reading the request: %w", err)
	}
	request, err := decode("the request", body)
	if err != nil {
		return nil, err
	}
	return request, checkSelectors(r, body)
}

func isJSON(contentType string) bool {
	if contentType == "application/json" {
		return true
	}
	media, _, err := mime.ParseMediaType(contentType)
	return err == nil && media == "application/json"
}

// unmarshal parses JSON, and explains errors with the field names of the API.
func unmarshal(what string, text []byte, v any) error {
	var err error
	if json.Valid(text) {
		exact := json.NewDecoder(bytes.NewReader(text))
		exact.UseNumber() // keeps numbers exact: properties are passed to caveats
		err = exact.Decode(v)
	} else {
		err = json.Unmarshal(text, v) // returns a good description of the fault
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if wrong.Field == "" {
			return fmt.Errorf("%s is not a JSON object, but %s", what, wrong.Value)
		}
		return fmt.Errorf("%s: %s must not be %s", what, wrong.Field, wrong.Value)
	}
	if err != nil {
		return fmt.Errorf("%s is not JSON: %w", what, err)
	}
	return nil
}

// passHeaders returns the metadata for the gRPC calls that a request leads to.
func passHeaders(r *http.Request) metadata.MD {
	md, _ := apiconv.Metadata(r, apiconv.PassHeader)
	delete(md, apiconv.HTTPUserAgent) // no query needs it, and gRPC refuses one that is not ASCII
	return md
}

// httpStatus returns the HTTP status for the code of a failed call.
func httpStatus(code codes.Code) int {
	switch code {
	case codes.InvalidArgument, codes.FailedPrecondition, codes.OutOfRange: // the same request fails again
		return http.StatusBadRequest
	case codes.Unauthenticated:
		return http.StatusUnauthorized
	case codes.PermissionDenied:
		return http.StatusForbidden
	case codes.NotFound:
		return http.StatusNotFound
	case codes.ResourceExhausted:
		return http.StatusTooManyRequests
	case codes.Unavailable:
		return http.StatusServiceUnavailable
	case codes.DeadlineExceeded:
		return http.StatusGatewayTimeout
	}
	return http.StatusInternalServerError
}

// evaluation answers a single evaluation.
func (z *API) evaluation(ctx context.Context, r *authZENRequest) (any, error) {
	item, err := z.toCheck(r.Subject, r.Action, r.Resource, r.Context)
	if err != nil {
		if unknown, ok := errors.AsType[*unknownNameError](err); ok {
			_, refused := z.decide(ctx, nil) // for the caller's token and headers
			return errorDecision(http.StatusNotFound, unknown.Error()), refused
		}
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	decisions, err := z.decide(ctx, []*v1.CheckBulkPermissionsRequestItem{item})
	if err != nil {
		return nil, err
	}
	return decisions[0], nil
}

// decide asks the server for decisions. The server also authenticates the caller,
// so decide is useful even without items.
func (z *API) decide(ctx context.Context, items []*v1.CheckBulkPermissionsRequestItem) ([]decision, error) {
	resp, err := z.conn.Check(ctx, z.checkMethod(), z.checkRequest(items))
	if err != nil {
		return nil, err
	}
	return toDecisions(resp), nil
}

// decideBatch is decide for items that are made only once the caller is authenticated and admitted.
// They may share their contexts, and convert must limit their size.
func (z *API) decideBatch(ctx context.Context, convert func(context.Context) ([]*v1.CheckBulkPermissionsRequestItem, error)) ([]decision, error) {
	resp, err := z.conn.CheckBatch(ctx, z.checkMethod(), func(ctx context.Context) (proto.Message, error) {
		items, err := convert(ctx)
		return z.checkRequest(items), err
	})
	if err != nil {
		return nil, callError{err}
	}
	return toDecisions(resp), nil
}

func (z *API) checkMethod() string {
	if z.store != nil {
		return pembav1.StoreQueryService_Evaluate_FullMethodName
	}
	return v1.PermissionsService_CheckBulkPermissions_FullMethodName
}

func (z *API) checkRequest(items []*v1.CheckBulkPermissionsRequestItem) proto.Message {
	if z.store != nil {
		return z.toEvaluateRequest(items)
	}
	return &v1.CheckBulkPermissionsRequest{Consistency: z.backend.DefaultConsistency(), Items: items}
}

// toDecisions converts the response of checkMethod.
func toDecisions(resp proto.Message) []decision {
	var pairs []*v1.CheckBulkPermissionsPair
	switch resp := resp.(type) {
	case *pembav1.EvaluateResponse:
		pairs = resp.Results
	case *v1.CheckBulkPermissionsResponse:
		pairs = resp.Pairs
	}
	out := make([]decision, len(pairs))
	for i, pair := range pairs {
		out[i] = toDecision(pair)
	}
	return out
}

const missingContext = "missing_context"

// toDecision converts an answer. If the answer depends on missing context, the
// decision is false and lists what is missing.
func toDecision(pair *v1.CheckBulkPermissionsPair) decision {
	if failed := pair.GetError(); failed != nil {
		return errorDecision(itemStatus(status.FromProto(failed)), failed.Message)
	}
	switch item := pair.GetItem(); item.GetPermissionship() {
	case v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION:
		return decision{Decision: true}
	case v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION:
		return decision{Context: map[string]any{missingContext: item.GetPartialCaveatInfo().GetMissingRequiredContext()}}
	}
	return decision{}
}

// itemStatus returns the HTTP status for an evaluation that failed.
func itemStatus(st *status.Status) int {
	if isUnknownName(st) {
		return http.StatusNotFound
	}
	return httpStatus(st.Code())
}

// isUnknownName reports whether a call failed because it names something that the
// schema does not define.
func isUnknownName(st *status.Status) bool {
	switch apiconv.ReasonOf(st) {
	case v1.ErrorReason_ERROR_REASON_UNKNOWN_DEFINITION, v1.ErrorReason_ERROR_REASON_UNKNOWN_RELATION_OR_PERMISSION:
		return true
	}
	return false
}

// discovery lists the endpoints.
func (z *API) discovery(w http.ResponseWriter, r *http.Request) {
	base := z.config.PublicURL
	if id := r.PathValue("store"); id != "" { // needs no token, so it does not reveal whether the store exists
		base += pathStores + url.PathEscape(id)
	}
	document := map[string]any{
		"policy_decision_point":       base,
		"access_evaluation_endpoint":  base + pathEvaluation,
		"access_evaluations_endpoint": base + pathEvaluations,
		"search_subject_endpoint":     base + pathSearchSubject,
		"search_resource_endpoint":    base + pathSearchResource,
		"search_action_endpoint":      base + pathSearchAction,
	}
	if len(z.config.Capabilities) > 0 {
		document["capabilities"] = z.config.Capabilities
	}
	apiconv.WriteJSON(w, http.StatusOK, document)
}
