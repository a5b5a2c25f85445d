package scim

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"strings"
	"time"
)

// The URNs of schemas and messages.
const (
	userSchema       = "urn:ietf:params:scim:schemas:core:2.0:User"
	groupSchema      = "urn:ietf:params:scim:schemas:core:2.0:Group"
	enterpriseSchema = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User"
	listSchema       = "urn:ietf:params:scim:api:messages:2.0:ListResponse"
	errorSchema      = "urn:ietf:params:scim:api:messages:2.0:Error"
)

// attributes is a resource as requests see it. Names are in lower case, because they are
// case-insensitive (RFC 7643, 2.1). Values are strings, numbers, booleans, []any and
// attributes.
type attributes map[string]any

// enterprise is the key of the attributes of the enterprise extension.
var enterprise = strings.ToLower(enterpriseSchema)

// lower converts the names in a JSON value to lower case.
func lower(value any) any {
	switch v := value.(type) {
	case map[string]any:
		out := make(attributes, len(v))
		for name, value := range v {
			out[strings.ToLower(name)] = lower(value)
		}
		return out
	case []any:
		for i := range v {
			v[i] = lower(v[i])
		}
	}
	return value
}

// text returns an attribute that must be a string, or "" if it is missing.
func (a attributes) text(name string) (string, error) {
	switch v := a[name].(type) {
	case nil:
		return "", nil
	case string:
		return strings.TrimSpace(v), nil
	}
	return "", invalidValue(name + ": must be a string")
}

// values returns an attribute as a list. A single value becomes a list of one.
func (a attributes) values(name string) []any {
	switch v := a[name].(type) {
	case nil:
		return nil
	case []any:
		return v
	default:
		return []any{v}
	}
}

// single unwraps a single value from the forms {"value": x} and [{"value": x}], which
// Entra ID sends.
func single(value any) any {
	if list, ok := value.([]any); ok && len(list) == 1 {
		value = list[0]
	}
	if fields, ok := value.(attributes); ok {
		return fields["value"]
	}
	return value
}

// truth parses a boolean. It accepts the strings "True" and "False" too, because Entra ID
// sends them.
func truth(value any) (is, ok bool) {
	switch v := value.(type) {
	case bool:
		return v, true
	case string:
		switch strings.ToLower(strings.TrimSpace(v)) {
		case "true":
			return true, true
		case "false":
			return false, true
		}
	}
	return false, false
}

// meta has the attributes that the server sets.
type meta struct {
	Type     string    `json:"resourceType"`
	Created  time.Time `json:"created,omitzero"`
	Location string    `json:"location"`
	Version  string    `json:"version,omitempty"`
}

// versionOf returns the version of a resource. It is a hash of the content, so every
// change results in a new version.
func versionOf(resource any) string {
	text, err := json.Marshal(resource)
	if err != nil {
		panic("scim: a resource cannot be encoded as JSON: " + err.Error()) // all are structs of this package
	}
	sum := sha256.Sum256(text)
	return `W/"` + base64.RawURLEncoding.EncodeToString(sum[:12]) + `"`
}

// selection has the attributes that the response should include or leave out.
type selection struct{ only, without map[string]bool }

func selectionOf(r *http.Request) selection {
	names := func(list string) map[string]bool {
		var out map[string]bool
		for name := range strings.SplitSeq(list, ",") {
			name = attributeName(strings.TrimSpace(name))
			if name == "" {
				continue
			}
			if out == nil {
				out = map[string]bool{}
			}
			out[name] = true
		}
		return out
	}
	return selection{names(r.URL.Query().Get("attributes")), names(r.URL.Query().Get("excludedAttributes"))}
}

// attributeName returns the first part of a path, which is name for name.givenName.
func attributeName(text string) string {
	p, err := parsePath(text)
	switch {
	case err != nil:
		return ""
	case p.extension:
		return enterprise
	}
	return p.attribute
}

// has reports whether the response should have an attribute.
func (s selection) has(name string) bool {
	return (s.only == nil || s.only[name]) && !s.without[name]
}

// of returns a resource without the attributes that are not selected. It always keeps id
// and schemas.
func (s selection) of(resource any) any {
	if s.only == nil && s.without == nil {
		return resource
	}
	text, err := json.Marshal(resource)
	all := map[string]json.RawMessage{}
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	if err != nil {
		panic("scim: a resource is not a JSON object: " + err.Error()) // all are structs of this package
	}
	for name := range all {
		if name != "id" && name != "schemas" && !s.has(strings.ToLower(name)) {
			delete(all, name)
		}
	}
	return all
}
