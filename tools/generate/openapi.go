package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/authzed/authzed-go/proto"
)

// publicURL is the placeholder that package openapi replaces with the URL of the server.
const publicURL = "{public-url}"

// writeOpenAPI writes the documents that the server embeds.
func writeOpenAPI(out *output) error {
	for name, describe := range map[string]func() (map[string]any, error){"v2.json": openAPI, "v3.1.json": openAPI3} {
		document, err := describe()
		if err != nil {
			return err
		}
		text, err := json.MarshalIndent(document, "", "\t")
		if err != nil {
			return err
		}
		if err := out.put("../internal/service/openapi/"+name, append(text, '\n')); err != nil {
			return err
		}
	}
	return nil
}

// openAPI returns the description of the whole HTTP API in OpenAPI 2.0.
// openapi3.go has the description in OpenAPI 3.1, which
// describes AuthZEN in more detail.
func openAPI() (map[string]any, error) {
	all, err := describeRPCs()
	if err != nil {
		return nil, err
	}
	all["externalDocs"] = map[string]any{"description": "The same in OpenAPI 3.1", "url": publicURL + pathOpenAPI3}
	maps.Copy(all["paths"].(map[string]any), withStoreAuthZEN(otherPaths(), maps.Clone))
	return all, nil
}

// describeRPCs returns the descriptions of authzed.api.v1 and of our own APIs,
// merged into one, in OpenAPI 2.0.
func describeRPCs() (map[string]any, error) {
	var all map[string]any
	if err := json.Unmarshal([]byte(proto.OpenAPISchema), &all); err != nil {
		return nil, fmt.Errorf("the description of authzed.api.v1: %w", err)
	}
	all["info"] = map[string]any{
		"title": "Pemba", "version": "v1",
		"description": "authzed.api.v1, openfga.v1, pemba.v1, pemba.console.v1, pemba.portal.v1 and the OpenID AuthZEN Authorization API 1.0 over HTTP.",
	}
	for _, c := range clients {
		if err := describeToo(all, c.dir+c.name+".swagger.json"); err != nil {
			return nil, err
		}
	}
	describeStores(all)
	completeOperations(all["paths"].(map[string]any))
	return all, nil
}

// completeOperations adds what the generator leaves out: a summary for RPCs without a
// comment, which is their name in words, and the type of errors, without which typed
// clients cannot read them.
func completeOperations(paths map[string]any) {
	for _, item := range paths {
		for _, o := range item.(map[string]any) {
			operation := o.(map[string]any)
			if operation["summary"] == nil {
				_, rpc, _ := strings.Cut(operation["operationId"].(string), "_")
				words := strings.ToLower(upperCase.ReplaceAllString(rpc, " $0"))
				operation["summary"] = rpc[:1] + words[2:] + "."
			}
			responses := operation["responses"].(map[string]any)
			if ok, _ := responses["200"].(map[string]any); ok["description"] == "A successful response.(streaming responses)" {
				ok["description"] = streamDescription
			}
			if responses["default"] == nil {
				responses["default"] = map[string]any{
					"description": "An error.", "schema": map[string]any{"$ref": "#/definitions/rpcStatus"},
				}
			}
		}
	}
}

// streamDescription states the framing, which the media type does not: existing clients
// expect application/json.
const streamDescription = "A stream of newline-delimited JSON, not a single document. The schema describes one line. The last line may be an error, even with status 200."

var upperCase = regexp.MustCompile(`[A-Z]`)

// describeToo adds the description of one of our own APIs.
func describeToo(all map[string]any, name string) error {
	text, err := os.ReadFile(filepath.Join(apiDir, name))
	if err != nil {
		return err
	}
	var ours map[string]any
	if err := json.Unmarshal(text, &ours); err != nil {
		return fmt.Errorf("the description of %s: %w", name, err)
	}
	for _, section := range []string{"paths", "definitions"} {
		into, ok := all[section].(map[string]any)
		if !ok {
			return fmt.Errorf("the description of authzed.api.v1 has no %s", section)
		}
		from, ok := ours[section].(map[string]any)
		if !ok {
			return fmt.Errorf("the description of %s has no %s", name, section)
		}
		maps.Copy(into, from)
	}
	all["tags"] = joinTags(list(all["tags"]), list(ours["tags"]))
	return nil
}

// joinTags adds more to tags. Two services with the same name in different APIs
// share a tag, which then gets both descriptions.
func joinTags(tags, more []any) []any {
	for _, m := range more {
		added := m.(map[string]any)
		i := slices.IndexFunc(tags, func(t any) bool { return t.(map[string]any)["name"] == added["name"] })
		if i < 0 {
			tags = append(tags, added)
			continue
		}
		tag := tags[i].(map[string]any)
		if before, ok := tag["description"].(string); ok {
			tag["description"] = before + "\n\n" + added["description"].(string)
		} else {
			tag["description"] = added["description"]
		}
	}
	return tags
}

// otherPaths describes the paths that are not RPCs.
func otherPaths() map[string]any {
	paths := map[string]any{}
	describe := func(method, path, tag, summary string) {
		operation := map[string]any{
			"summary": summary, "operationId": tag + path, "tags": []string{tag},
			"responses": map[string]any{"200": map[string]any{"description": "The answer.", "schema": map[string]any{"type": "object"}}},
		}
		if method == "post" {
			operation["parameters"] = []any{map[string]any{"name": "body", "in": "body", "required": true, "schema": map[string]any{"type": "object"}}}
		} else {
			operation["security"] = []any{}
		}
		paths[path] = map[string]any{method: operation}
	}
	describe("post", "/access/v1/evaluation", "AuthZEN", "May the subject do the action on the resource?")
	describe("post", "/access/v1/evaluations", "AuthZEN", "The same for several requests.")
	describe("post", "/access/v1/search/subject", "AuthZEN", "Which subjects may do the action on the resource?")
	describe("post", "/access/v1/search/resource", "AuthZEN", "On which resources may the subject do the action?")
	describe("post", "/access/v1/search/action", "AuthZEN", "Which actions may the subject do on the resource?")
	describe("get", "/.well-known/authzen-configuration", "AuthZEN", "Where the endpoints are.")
	describe("get", "/healthz", "Health", "Should this server get requests?")
	describe("get", "/readyz", "Health", "Should this server get requests?")
	describe("get", "/livez", "Health", "Is the process sound?")
	return paths
}
