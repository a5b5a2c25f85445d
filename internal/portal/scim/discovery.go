package scim

import (
	"net/http"
	"strings"
)

// Descriptions of what the server supports, in the form of the protocol (RFC 7643, 5 to
// 7).

type dict = map[string]any

func (h *handler) serviceProviderConfig(*http.Request) (*reply, error) {
	no := dict{"supported": false}
	return &reply{status: http.StatusOK, body: dict{
		"schemas": []string{"urn:ietf:params:scim:schemas:core:2.0:ServiceProviderConfig"},
		"patch":   dict{"supported": true}, "etag": dict{"supported": true}, "filter": dict{"supported": true, "maxResults": maxPage},
		"bulk": dict{"supported": false, "maxOperations": 0, "maxPayloadSize": 0}, "changePassword": no, "sort": no,
		"authenticationSchemes": []dict{{
			"type": "oauthbearertoken", "name": "Bearer token", "description": "A token that an administrator of the company makes in Settings", "primary": true,
		}},
		"meta": dict{"resourceType": "ServiceProviderConfig", "location": h.url("ServiceProviderConfig")},
	}}, nil
}

func (h *handler) resourceTypes(r *http.Request) (*reply, error) {
	schema := "urn:ietf:params:scim:schemas:core:2.0:ResourceType"
	return described(r, []dict{
		{
			"schemas": []string{schema}, "id": "User", "name": "User", "endpoint": "/Users", "description": "People of the company", "schema": userSchema,
			"schemaExtensions": []dict{{"schema": enterpriseSchema, "required": false}},
			"meta":             dict{"resourceType": "ResourceType", "location": h.url("ResourceTypes", "User")},
		},
		{
			"schemas": []string{schema}, "id": "Group", "name": "Group", "endpoint": "/Groups", "description": "Groups of the company", "schema": groupSchema,
			"meta": dict{"resourceType": "ResourceType", "location": h.url("ResourceTypes", "Group")},
		},
	})
}

// described returns all descriptions, or only the one that the request names.
func described(r *http.Request, all []dict) (*reply, error) {
	id := r.PathValue("id")
	if id == "" {
		out := make([]any, len(all))
		for i := range all {
			out[i] = all[i]
		}
		return listOf(out, len(all), page{}), nil
	}
	for _, d := range all {
		if strings.EqualFold(d["id"].(string), id) {
			return &reply{status: http.StatusOK, body: d}, nil
		}
	}
	return nil, &fault{http.StatusNotFound, "", "there is no resource of that name"}
}

// attribute returns the description of an attribute. It is a string that can be changed,
// unless more says otherwise.
func attribute(name, description string, more dict) dict {
	out := dict{
		"name": name, "type": "string", "multiValued": false, "description": description, "required": false, "caseExact": false,
		"mutability": "readWrite", "returned": "default", "uniqueness": "none",
	}
	for key, value := range more {
		out[key] = value
	}
	return out
}

func (h *handler) schemas(r *http.Request) (*reply, error) {
	readOnly := dict{"mutability": "readOnly"}
	parts := func(subs ...dict) dict { return dict{"type": "complex", "subAttributes": subs} }
	many := func(subs ...dict) dict { return dict{"type": "complex", "multiValued": true, "subAttributes": subs} }
	all := []dict{
		{"id": userSchema, "name": "User", "description": "People of the company", "attributes": []dict{
			attribute("userName", "The name by which the directory knows the user", dict{"required": true, "uniqueness": "server"}),
			attribute("name", "What the user is called", parts(
				attribute("formatted", "The name as a whole", readOnly), attribute("givenName", "Given name", nil), attribute("familyName", "Surname", nil))),
			attribute("displayName", "The name as a whole", readOnly),
			attribute("title", "Job title", nil),
			attribute("active", "Whether the user has any right at all", dict{"type": "boolean"}),
			attribute("emails", "The address that the user signs in with: one is kept, the primary one", many(
				attribute("value", "The address", dict{"uniqueness": "server"}), attribute("type", "work", readOnly), attribute("primary", "true", dict{"type": "boolean", "mutability": "readOnly"}))),
		}},
		{"id": groupSchema, "name": "Group", "description": "Groups of the company, without those of its subscriptions", "attributes": []dict{
			attribute("displayName", "The name of the group", dict{"required": true, "uniqueness": "server"}),
			attribute("members", "Users and groups", many(
				attribute("value", "The id of the member", dict{"mutability": "immutable", "caseExact": true}),
				attribute("$ref", "The address of the member", dict{"type": "reference", "referenceTypes": []string{"User", "Group"}, "mutability": "readOnly"}),
				attribute("type", "User or Group", readOnly), attribute("display", "What the member is called", readOnly))),
		}},
		{"id": enterpriseSchema, "name": "EnterpriseUser", "description": "The place of the user in the company", "attributes": []dict{
			attribute("manager", "The manager of the user", parts(
				attribute("value", "The id of the manager", dict{"caseExact": true}),
				attribute("$ref", "The address of the manager", dict{"type": "reference", "referenceTypes": []string{"User"}, "mutability": "readOnly"}),
				attribute("displayName", "What the manager is called", readOnly))),
		}},
	}
	for _, s := range all {
		s["schemas"] = []string{"urn:ietf:params:scim:schemas:core:2.0:Schema"}
		s["meta"] = dict{"resourceType": "Schema", "location": h.url("Schemas", s["id"].(string))}
	}
	return described(r, all)
}
