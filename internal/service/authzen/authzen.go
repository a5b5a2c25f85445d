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
// search.go has the searches; names.go maps names and contexts; store.go adapts stores.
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
		if err != nil && apiconv.BodyStatus(err) == 0 {
			err = status.Error(codes.InvalidArgument, err.Error())
		} else if err == nil {
			resp, err = answer(z, ctx, request)
		}
		if status.Code(err) == codes.InvalidArgument {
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
	body, err := apiconv.ReadAll(apiconv.BoundBody(w, r, z.config.MaxBody))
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

// semantics maps each value of options.evaluations_semantic to the decision after
// which the list of answers ends, or to nil if all evaluations are answered.
var semantics = map[string]*bool{
	"":                       nil,
	"execute_all":            nil,
	"deny_on_first_deny":     new(false),
	"permit_on_first_permit": new(true),
}

// evaluations answers several evaluations at one revision.
func (z *API) evaluations(ctx context.Context, r *authZENRequest) (any, error) {
	if len(r.Evaluations) == 0 {
		return z.evaluation(ctx, r)
	}
	last, ok := semantics[r.Options.Semantic]
	if !ok {
		return nil, status.Errorf(codes.InvalidArgument,
			"evaluations_semantic is %.80q; it must be execute_all, deny_on_first_deny or permit_on_first_permit", r.Options.Semantic)
	}
	answers := make([]decision, len(r.Evaluations))
	var items []*v1.CheckBulkPermissionsRequestItem
	var places []int // index in answers of each item
	for i, raw := range r.Evaluations {
		item, err := z.itemOf(r, raw)
		switch unknown, ok := errors.AsType[*unknownNameError](err); {
		case ok:
			answers[i] = errorDecision(http.StatusNotFound, unknown.Error())
		case err != nil:
			answers[i] = errorDecision(http.StatusBadRequest, err.Error())
		default:
			items = append(items, item)
			places = append(places, i)
		}
	}
	decisions, err := z.decide(ctx, items)
	if err != nil {
		return nil, err
	}
	for n, i := range places {
		answers[i] = decisions[n]
	}
	if last != nil {
		for i, a := range answers {
			if a.Decision == *last {
				answers = answers[:i+1]
				break
			}
		}
	}
	return map[string]any{"evaluations": answers}, nil
}

// itemOf parses one of several evaluations. Fields that it does not have are taken
// from the request around it.
func (z *API) itemOf(r *authZENRequest, raw json.RawMessage) (*v1.CheckBulkPermissionsRequestItem, error) {
	item, err := decode("the evaluation", raw)
	if err != nil {
		return nil, err
	}
	if item.Subject == nil {
		item.Subject = r.Subject
	}
	if item.Action == nil {
		item.Action = r.Action
	}
	if item.Resource == nil {
		item.Resource = r.Resource
	}
	if item.Context == nil {
		item.Context = r.Context
	}
	return z.toCheck(item.Subject, item.Action, item.Resource, item.Context)
}

// decide asks the server for decisions. The server also authenticates the caller,
// so decide is useful even without items.
func (z *API) decide(ctx context.Context, items []*v1.CheckBulkPermissionsRequestItem) ([]decision, error) {
	pairs, err := z.check(ctx, items)
	if err != nil {
		return nil, err
	}
	out := make([]decision, len(pairs))
	for i, pair := range pairs {
		out[i] = toDecision(pair)
	}
	return out, nil
}

func (z *API) check(ctx context.Context, items []*v1.CheckBulkPermissionsRequestItem) ([]*v1.CheckBulkPermissionsPair, error) {
	if z.store != nil {
		return z.checkInStore(ctx, items)
	}
	request := &v1.CheckBulkPermissionsRequest{Consistency: z.backend.DefaultConsistency(), Items: items}
	resp, err := z.conn.Check(ctx, v1.PermissionsService_CheckBulkPermissions_FullMethodName, request)
	if err != nil {
		return nil, err
	}
	return resp.(*v1.CheckBulkPermissionsResponse).Pairs, nil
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
