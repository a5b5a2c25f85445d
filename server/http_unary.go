package server

import (
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/request/checkjson"
	"github.com/pemba-authz/pemba/internal/service/openfgaapi"
	"github.com/pemba-authz/pemba/internal/service/rpc"
)

// unaryRoutes serves the unary RPCs whose request is the body of a POST. It replaces only the
// routing and the gRPC client of a gateway, which cost more than a check. The gateway's own code
// still decodes requests and writes errors and metadata, and it gets every unusual request, such as
// one with a query.
type unaryRoutes struct {
	server *Server
	direct *rpc.DirectCalls
	routes map[unaryPath]unaryRoute
	date   dateCache

	storeHeaders map[string]string // the canonical form of each of OpenFGA's response headers
}

type unaryPath struct {
	inStore bool
	path    string // in a store, what follows its id
}

type unaryRoute struct {
	method  string
	request protoreflect.MessageType
	storeID protoreflect.FieldDescriptor // nil unless the path has it
}

// newRequest avoids reflection for single checks, which are so cheap that it would show.
func (r unaryRoute) newRequest() proto.Message {
	switch r.method {
	case v1.PermissionsService_CheckPermission_FullMethodName:
		return &v1.CheckPermissionRequest{}
	case fga.OpenFGAService_Check_FullMethodName:
		return &fga.CheckRequest{}
	}
	return r.request.New().Interface()
}

func (s *Server) newUnaryRoutes(direct *rpc.DirectCalls) *unaryRoutes {
	u := &unaryRoutes{server: s, direct: direct, routes: map[unaryPath]unaryRoute{}, storeHeaders: map[string]string{}}
	for _, name := range openfgaapi.ResponseHeaders() {
		u.storeHeaders[name] = http.CanonicalHeaderKey(name)
	}
	for method := range direct.Methods() {
		u.add(method)
	}
	return u
}

// add adds the route that the definition of a method declares, or leaves it to the gateway.
func (u *unaryRoutes) add(method string) {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.Replace(method[1:], "/", ".", 1)))
	if err != nil {
		return
	}
	definition := found.(protoreflect.MethodDescriptor)
	rule := proto.GetExtension(definition.Options(), annotations.E_Http).(*annotations.HttpRule)
	path, inStore := strings.CutPrefix(rule.GetPost(), openfgaapi.Path+"/{store_id}/")
	request, err := protoregistry.GlobalTypes.FindMessageByName(definition.Input().FullName())
	if err != nil || path == "" || strings.Contains(path, "{") || rule.GetBody() != "*" || rule.GetResponseBody() != "" {
		return
	}
	if strings.HasPrefix(path, openfgaapi.Path) { // without a store id, before would choose the other gateway
		return
	}
	route := unaryRoute{method: method, request: request}
	if inStore {
		route.storeID = definition.Input().Fields().ByName("store_id")
	}
	u.routes[unaryPath{inStore, path}] = route
}

func (u *unaryRoutes) find(r *http.Request) (route unaryRoute, storeID string, found bool) {
	if r.Method != http.MethodPost || r.URL.RawPath != "" || r.URL.RawQuery != "" {
		return route, "", false
	}
	path, inStore := strings.CutPrefix(r.URL.Path, openfgaapi.Path+"/")
	if inStore {
		storeID, path, _ = strings.Cut(path, "/")
	}
	route, found = u.routes[unaryPath{inStore, path}]
	return route, storeID, found && (!inStore || openfga.IsID(storeID))
}

// before passes these routes to the handlers that mux would choose after a much longer search.
func (u *unaryRoutes) before(mux, api, stores http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, storeID, found := u.find(r); {
		case !found:
			mux.ServeHTTP(w, r)
		case storeID == "":
			api.ServeHTTP(w, r)
		default:
			stores.ServeHTTP(w, r)
		}
	})
}

// unaryHandler serves the routes of one gateway.
type unaryHandler struct {
	*unaryRoutes
	gateway    *runtime.ServeMux
	passHeader runtime.HeaderMatcherFunc
	json       runtime.Marshaler
}

// wrap returns a handler that answers as the gateway does. passHeader is the gateway's.
func (u *unaryRoutes) wrap(gateway *runtime.ServeMux, passHeader runtime.HeaderMatcherFunc) http.Handler {
	json, _ := runtime.MarshalerForRequest(gateway, &http.Request{}) // it has one for all content types
	handler := &unaryHandler{unaryRoutes: u, gateway: gateway, passHeader: passHeader, json: json}
	runtime.WithMetadata(handler.screenRouted)(gateway)
	return handler
}

// serveGateway drops a malformed Content-Type. The gateway would ignore it too, but log an error.
func (u *unaryHandler) serveGateway(w http.ResponseWriter, r *http.Request) {
	r.Header["Content-Type"] = slices.DeleteFunc(r.Header["Content-Type"], func(value string) bool {
		_, _, err := mime.ParseMediaType(value)
		return err != nil
	})
	u.gateway.ServeHTTP(w, r)
}

// ServeHTTP implements http.Handler.
func (u *unaryHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	route, storeID, found := u.find(r)
	if !found {
		u.serveGateway(w, r)
		return
	}
	md, ordinary := apiconv.Metadata(r, u.passHeader)
	if !ordinary {
		u.serveGateway(w, r)
		return
	}
	u.screen(r, route.method)
	result, err := u.call(r, route, storeID, md)
	if err != nil {
		runtime.HTTPError(withHeader(r, result.Header), u.gateway, u.json, w, r, err)
		return
	}
	w.Header()["Date"] = u.date.header(time.Now())
	result.Call.SetStaleness(w.Header())
	if result.Header == nil || storeID != "" { // then the gateway would add only these headers to the response of a check
		text, ok := checkjson.Marshal(result.Response)
		if ok {
			u.copyStoreHeaders(w.Header(), result.Header)
			w.Header()["Content-Type"] = []string{"application/json"}
			_, _ = w.Write(text) // an error means that the client is gone
			return
		}
	}
	runtime.ForwardResponseMessage(withHeader(r, result.Header), u.gateway, u.json, w, r, result.Response, u.gateway.GetForwardResponseOptions()...)
}

// withHeader returns the context in which the gateway finds the metadata of a response.
func withHeader(r *http.Request, header metadata.MD) context.Context {
	return runtime.NewServerMetadataContext(r.Context(), runtime.ServerMetadata{HeaderMD: header})
}

// copyStoreHeaders sets the headers that OpenFGA's gateway derives from the metadata of a response.
func (u *unaryRoutes) copyStoreHeaders(to http.Header, from metadata.MD) {
	for name, values := range from {
		key, ok := u.storeHeaders[name]
		if ok {
			to[key] = slices.Clip(values)
		}
	}
	backend.CopyFreshness(to, from)
}

func (u *unaryHandler) call(r *http.Request, route unaryRoute, storeID string, md metadata.MD) (rpc.Result, error) {
	request := route.newRequest()
	if err := u.json.NewDecoder(r.Body).Decode(request); err != nil && !errors.Is(err, io.EOF) {
		return rpc.Result{}, status.Error(codes.InvalidArgument, err.Error())
	}
	if check, ok := request.(*fga.CheckRequest); ok {
		check.StoreId = storeID
	} else if route.storeID != nil {
		request.ProtoReflect().Set(route.storeID, protoreflect.ValueOfString(storeID))
	}
	if err := u.checkSize(r, request); err != nil {
		return rpc.Result{}, err
	}
	return u.direct.Call(r.Context(), route.method, md, request)
}

// maxExpansion bounds the size of a message relative to its JSON. The worst case is a list of
// digits in a context, where 2 bytes become 11.
const maxExpansion = 16

// checkSize measures only a message that could be too large, because that needs reflection.
func (u *unaryRoutes) checkSize(r *http.Request, request proto.Message) error {
	if r.ContentLength > 0 && r.ContentLength < int64(u.server.backend.Limits.Message/maxExpansion) {
		return nil
	}
	return u.server.checkSize(request)
}
