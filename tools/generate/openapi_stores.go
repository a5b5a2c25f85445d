package main

import (
	"maps"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

type object = map[string]any

// storeTypes are the definitions of an OpenAPI 2.0 document.
type storeTypes object

// describeStores adds OpenFGA's API. It reads only the structure of the descriptors: their
// annotations document another server's limits and flags.
func describeStores(all object) {
	paths := all["paths"].(object)
	types := storeTypes(all["definitions"].(object))
	types["openfga.v1.Error"] = objectOf(object{"code": object{"type": "string"}, "message": object{"type": "string"}})
	all["tags"] = append(list(all["tags"]), object{"name": "OpenFGAService", "description": "OpenFGA's API: stores with their own models and tuples."})
	methods := fga.File_openfga_v1_openfga_service_proto.Services().ByName("OpenFGAService").Methods()
	for i := range methods.Len() {
		m := methods.Get(i)
		rule := proto.GetExtension(m.Options(), annotations.E_Http).(*annotations.HttpRule)
		for verb, path := range map[string]string{"get": rule.GetGet(), "post": rule.GetPost(), "put": rule.GetPut(), "patch": rule.GetPatch(), "delete": rule.GetDelete()} {
			if path == "" {
				continue
			}
			if paths[path] == nil {
				paths[path] = object{}
			}
			paths[path].(object)[verb] = object{
				"operationId": "OpenFGAService_" + string(m.Name()), "tags": []string{"OpenFGAService"},
				"parameters": types.parameters(m.Input().Fields(), path, rule.GetBody() != ""), "responses": types.responses(m),
			}
		}
	}
}

func objectOf(properties object) object { return object{"type": "object", "properties": properties} }
func reference(name string) object      { return object{"$ref": "#/definitions/" + name} }

func pathParameter(name string) object {
	return object{"name": name, "in": "path", "required": true, "type": "string"}
}

func (t storeTypes) parameters(fields protoreflect.FieldDescriptors, path string, hasBody bool) (all []any) {
	body := object{}
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case strings.Contains(path, "{"+f.TextName()+"}"):
			all = append(all, pathParameter(f.TextName()))
		case hasBody:
			body[f.JSONName()] = t.field(f)
		default:
			query := t.field(f)
			query["name"] = f.TextName()
			query["in"] = "query"
			all = append(all, query)
		}
	}
	if hasBody {
		all = append(all, object{"name": "body", "in": "body", "required": true, "schema": objectOf(body)})
	}
	return all
}

// responses follows setStatus in internal/service/openfgaapi/http.go.
func (t storeTypes) responses(m protoreflect.MethodDescriptor) object {
	all := object{"default": object{"description": "An error.", "schema": reference("openfga.v1.Error")}}
	switch name := m.Name(); {
	case name == "DeleteStore", name == "WriteAssertions":
		all["204"] = object{"description": "Done."}
	case name == "CreateStore", name == "WriteAuthorizationModel":
		all["201"] = object{"description": "Created.", "schema": t.message(m.Output())}
	case m.IsStreamingServer():
		all["200"] = object{"description": streamDescription, "schema": objectOf(object{"result": t.message(m.Output()), "error": reference("rpcStatus")})}
	default:
		all["200"] = object{"description": "A successful response.", "schema": t.message(m.Output())}
	}
	return all
}

func (t storeTypes) field(f protoreflect.FieldDescriptor) object {
	switch {
	case f.IsMap():
		return object{"type": "object", "additionalProperties": t.value(f.MapValue())}
	case f.IsList():
		return object{"type": "array", "items": t.value(f)}
	}
	return t.value(f)
}

func (t storeTypes) value(f protoreflect.FieldDescriptor) object {
	switch f.Kind() {
	case protoreflect.MessageKind:
		return t.message(f.Message())
	case protoreflect.BoolKind:
		return object{"type": "boolean"}
	case protoreflect.Int32Kind, protoreflect.Uint32Kind:
		return object{"type": "integer"}
	case protoreflect.EnumKind:
		var names []protoreflect.Name
		for i := range f.Enum().Values().Len() {
			names = append(names, f.Enum().Values().Get(i).Name())
		}
		return object{"type": "string", "enum": names}
	}
	return object{"type": "string"}
}

func (t storeTypes) message(m protoreflect.MessageDescriptor) object {
	name := string(m.FullName())
	switch name {
	case "google.protobuf.Struct":
		return object{"type": "object", "additionalProperties": true}
	case "google.protobuf.Timestamp":
		return object{"type": "string", "format": "date-time"}
	case "google.protobuf.Int32Value":
		return object{"type": "integer"}
	}
	if t[name] == nil {
		properties := object{}
		t[name] = objectOf(properties) // before its fields, which may refer to it
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			properties[f.JSONName()] = t.field(f)
		}
	}
	return reference(name)
}

// withStoreAuthZEN adds a store's variant of each AuthZEN path. convert puts a parameter into
// the document's version of OpenAPI.
func withStoreAuthZEN(paths object, convert func(object) object) object {
	all := maps.Clone(paths)
	for path, item := range paths {
		parameters := []any{convert(pathParameter("store_id"))}
		switch {
		case strings.HasPrefix(path, "/access/"):
			path = "/stores/{store_id}" + path
			parameters = append(parameters, convert(object{"name": "Openfga-Authorization-Model-Id", "in": "header", "type": "string"}))
		case strings.HasSuffix(path, "/authzen-configuration"):
			path += "/stores/{store_id}"
		default:
			continue
		}
		for verb, o := range item.(object) {
			operation := maps.Clone(o.(object))
			operation["operationId"] = "Store" + operation["operationId"].(string)
			operation["parameters"] = append(parameters, list(operation["parameters"])...)
			all[path] = object{verb: operation}
		}
	}
	return all
}
