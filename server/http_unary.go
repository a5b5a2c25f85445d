package server

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/pemba-authz/pemba/server/internal/rpc"
	"github.com/pemba-authz/pemba/server/internal/wire"
	"github.com/pemba-authz/pemba/server/openfga"
)

// unaryRoutes serves the unary RPCs whose request is the body of a POST. It replaces only the
// routing and the gRPC client of a gateway, which cost more than a check. The gateway's own code
// still decodes requests and writes responses and errors, and it gets every unusual request.
type unaryRoutes struct {
	server     *Server
	direct     *rpc.DirectCalls
	gateway    *runtime.ServeMux
	passHeader runtime.HeaderMatcherFunc
	json       runtime.Marshaler
	routes     map[unaryPath]unaryRoute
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

// withUnaryRoutes returns a handler that answers as the gateway does. passHeader is the gateway's.
func (s *Server) withUnaryRoutes(direct *rpc.DirectCalls, gateway *runtime.ServeMux, passHeader runtime.HeaderMatcherFunc) http.Handler {
	u := &unaryRoutes{server: s, direct: direct, gateway: gateway, passHeader: passHeader, routes: map[unaryPath]unaryRoute{}}
	u.json, _ = runtime.MarshalerForRequest(gateway, &http.Request{}) // it has one for all content types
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
	path, inStore := strings.CutPrefix(rule.GetPost(), openfga.Path+"/{store_id}/")
	request, err := protoregistry.GlobalTypes.FindMessageByName(definition.Input().FullName())
	if err != nil || path == "" || strings.Contains(path, "{") || rule.GetBody() != "*" || rule.GetResponseBody() != "" {
		return
	}
	route := unaryRoute{method: method, request: request}
	if inStore {
		route.storeID = definition.Input().Fields().ByName("store_id")
	}
	u.routes[unaryPath{inStore, path}] = route
}

func (u *unaryRoutes) find(r *http.Request) (route unaryRoute, storeID string, found bool) {
	if r.Method != http.MethodPost || r.URL.RawPath != "" {
		return route, "", false
	}
	path, inStore := strings.CutPrefix(r.URL.Path, openfga.Path+"/")
	if inStore {
		storeID, path, _ = strings.Cut(path, "/")
	}
	route, found = u.routes[unaryPath{inStore, path}]
	return route, storeID, found && (!inStore || openfga.IsID(storeID))
}

// ServeHTTP implements http.Handler.
func (u *unaryRoutes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	route, storeID, found := u.find(r)
	if !found {
		u.gateway.ServeHTTP(w, r)
		return
	}
	md, ordinary := wire.Metadata(r, u.passHeader)
	if !ordinary {
		u.gateway.ServeHTTP(w, r)
		return
	}
	result, err := u.call(r, route, storeID, md)
	ctx := runtime.NewServerMetadataContext(r.Context(), runtime.ServerMetadata{HeaderMD: result.Header})
	if err != nil {
		runtime.HTTPError(ctx, u.gateway, u.json, w, r, err)
		return
	}
	result.Call.SetStaleness(w.Header())
	runtime.ForwardResponseMessage(ctx, u.gateway, u.json, w, r, result.Response, u.gateway.GetForwardResponseOptions()...)
}

func (u *unaryRoutes) call(r *http.Request, route unaryRoute, storeID string, md metadata.MD) (rpc.Result, error) {
	message := route.request.New()
	request := message.Interface()
	if err := u.json.NewDecoder(r.Body).Decode(request); err != nil && !errors.Is(err, io.EOF) {
		return rpc.Result{}, status.Error(codes.InvalidArgument, err.Error())
	}
	if route.storeID != nil {
		message.Set(route.storeID, protoreflect.ValueOfString(storeID))
	}
	if err := cmp.Or(u.checkSize(r, request), u.server.checkQuery(r.Context(), request)); err != nil {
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
