package main

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
)

// pathOpenAPI3 is the path of the description in OpenAPI 3.1. The one in OpenAPI
// 2.0 keeps its old path.
const pathOpenAPI3 = "/openapi/v3.1.json"

// openAPIPlain describes the paths that are not RPCs, in OpenAPI 3.1.
//
//go:embed openapi_plain.json
var openAPIPlain []byte

// openAPI3 returns the description of the whole HTTP API in OpenAPI 3.1.
// The generators for the RPCs can only write OpenAPI 2.0,
// so openAPI3 converts their output.
func openAPI3() (map[string]any, error) {
	all, err := describeRPCs()
	if err != nil {
		return nil, err
	}
	var plain struct {
		Paths   map[string]any
		Schemas map[string]any
	}
	if err := json.Unmarshal(openAPIPlain, &plain); err != nil {
		return nil, fmt.Errorf("openapi_plain.json: %w", err)
	}
	paths := map[string]any{}
	for path, item := range all["paths"].(map[string]any) {
		paths[path] = item3(item.(map[string]any))
	}
	maps.Copy(paths, withStoreAuthZEN(plain.Paths, parameter3))
	schemas := all["definitions"].(map[string]any)
	for name, s := range schemas {
		schemas[name] = schema3(s)
	}
	maps.Copy(schemas, plain.Schemas)
	info := all["info"].(map[string]any)
	info["license"] = map[string]any{"name": "Apache-2.0", "identifier": "Apache-2.0"}
	return map[string]any{
		"openapi": "3.1.0", "info": info, "tags": all["tags"],
		"servers": []any{map[string]any{"url": publicURL}},
		"paths":   paths,
		"components": map[string]any{
			"schemas": schemas,
			"securitySchemes": map[string]any{"token": map[string]any{
				"type": "http", "scheme": "bearer", "description": "A preshared key, a key of the key file or a token of the issuer.",
			}},
		},
		"security": []any{map[string]any{"token": []any{}}},
	}, nil
}

// item3 converts the operations of one path to OpenAPI 3.1.
func item3(item map[string]any) map[string]any {
	for _, o := range item {
		operation := o.(map[string]any)
		var parameters []any
		for _, p := range list(operation["parameters"]) {
			parameter := p.(map[string]any)
			if parameter["in"] == "body" {
				operation["requestBody"] = map[string]any{"required": true, "content": content3(parameter["schema"])}
				continue
			}
			parameters = append(parameters, parameter3(parameter))
		}
		delete(operation, "parameters")
		if parameters != nil {
			operation["parameters"] = parameters
		}
		for _, r := range operation["responses"].(map[string]any) {
			response := r.(map[string]any)
			if s, ok := response["schema"]; ok {
				response["content"] = content3(s)
				delete(response, "schema")
			}
		}
	}
	return item
}

// parameter3 converts a parameter. In OpenAPI 3, the type of a parameter is in a
// schema.
func parameter3(p map[string]any) map[string]any {
	schema, out := map[string]any{}, map[string]any{}
	for key, value := range p {
		switch key {
		case "name", "in", "required", "description":
			out[key] = value
		case "collectionFormat": // its value is the default in OpenAPI 3
		default:
			schema[key] = value
		}
	}
	out["schema"] = schema
	return out
}

func content3(schema any) map[string]any {
	return map[string]any{"application/json": map[string]any{"schema": schema3(schema)}}
}

// schema3 changes the references in a schema to the place of schemas in OpenAPI 3.
func schema3(node any) any {
	switch node := node.(type) {
	case map[string]any:
		for key, value := range node {
			if text, ok := value.(string); ok && key == "$ref" {
				node[key] = strings.Replace(text, "#/definitions/", "#/components/schemas/", 1)
				continue
			}
			node[key] = schema3(value)
		}
	case []any:
		for i := range node {
			node[i] = schema3(node[i])
		}
	}
	return node
}

func list(value any) []any {
	values, _ := value.([]any)
	return values
}
