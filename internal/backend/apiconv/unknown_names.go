package apiconv

import (
	"slices"
	"strings"
	"unicode"
)

// fieldName is the name of an unknown field, as lower-case words. Its methods say what the name
// asks for, so that dryRun, dry_run and X-Dry-Run are treated alike.
type fieldName []string

// parseFieldName splits a name at separators and capitals, and drops a prefix without meaning.
func parseFieldName(name string) fieldName {
	const longest = 100 // bounds the work for a hostile name
	var spaced strings.Builder
	previous := ' '
	for _, c := range name[:min(len(name), longest)] {
		if c == '_' || c == '-' {
			c = ' '
		}
		if unicode.IsUpper(c) && unicode.IsLower(previous) {
			spaced.WriteByte(' ')
		}
		spaced.WriteRune(unicode.ToLower(c))
		previous = c
	}
	words := fieldName(strings.Fields(spaced.String()))
	if len(words) > 1 && words.startsWith("optional", "is", "x") {
		return words[1:]
	}
	return words
}

func (n fieldName) joined() string { return strings.Join(n, "") }

func (n fieldName) is(names ...string) bool { return slices.Contains(names, n.joined()) }

func (n fieldName) startsWith(words ...string) bool {
	return len(n) > 0 && slices.Contains(words, n[0])
}

func (n fieldName) has(words ...string) bool {
	return slices.ContainsFunc(n, func(word string) bool { return slices.Contains(words, word) })
}

// contains finds a part of the name even if its words are not separated.
func (n fieldName) contains(parts ...string) bool {
	joined := n.joined()
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(joined, part) })
}

// hasValue reports whether a JSON value differs from those that SDKs send for unset fields.
func hasValue(value any) bool {
	switch value := value.(type) {
	case bool:
		return value
	case float64:
		return value != 0
	case string:
		return value != "" && value != "UNSPECIFIED" && !strings.HasSuffix(value, "_UNSPECIFIED")
	case []any:
		return len(value) > 0
	case map[string]any:
		return len(value) > 0
	}
	return false
}

func (n fieldName) asksForDryRun(value any) bool {
	switch strings.TrimSuffix(strings.TrimSuffix(n.joined(), "only"), "mode") {
	case "dry", "preview", "validate", "simulate", "simulated", "simulation", "previewchanges", "pretend", "whatif", "noop":
		return hasValue(value)
	case "plan", "check", "test", "verify": // with a text, these are rather labels
		return value == true
	case "commit", "apply", "execute", "persist", "confirm":
		return value == false || value == "false"
	}
	if mode, isText := value.(string); isText && n.is("mode", "action") {
		return parseFieldName(mode).asksForDryRun(true)
	}
	if flags, isList := value.([]any); isList && n.is("flags", "options") {
		return slices.ContainsFunc(flags, func(flag any) bool { return fieldName{"mode"}.asksForDryRun(flag) })
	}
	return n.contains("dryrun") && hasValue(value)
}

func (n fieldName) asksForGuard(value any) bool {
	guards := n.startsWith("if", "unless", "when", "require", "requires", "required", "requirement", "requirements", "forbid", "expect", "expected", "must", "assert") ||
		n.has("guard", "guards", "only") || n.is("digest") || (n.has("plan") && n.has("digest")) || n.contains("precond", "ifversion", "ifmatch") ||
		n.is("etag", "digest", "seen", "schemaseen", "presentrole")
	// Version 0 requires that a document does not exist.
	return guards && (hasValue(value) || (value == 0.0 && n.contains("version")))
}

// limitsGrant reports whether the name is that of a caveat or an expiration.
func (n fieldName) limitsGrant() bool {
	return n.contains("expir", "caveat") || n.has("condition", "conditions", "ttl", "until") || n.is("notafter", "validto")
}

// narrowsFilter reports whether the name, beside a filter, reads as a part of it or as a limit.
func (n fieldName) narrowsFilter() bool {
	return n.contains("subject", "resource", "object", "prefix", "limit") ||
		n.has("relation", "relations", "relationship", "relationships", "permission", "max", "maximum",
			"where", "within", "member", "membership", "match", "matching", "selector", "query", "scope", "principal", "except", "exclude", "excluded", "keep", "before", "after", "since", "older") ||
		n.is("id", "ids", "type", "types", "user", "users", "userid", "userids", "usertype", "username", "useremail", "tenant", "tenantid", "count", "pagesize")
}

// annotates reports whether the name is that of a remark about the request, which selects nothing.
func (n fieldName) annotates() bool {
	return n.startsWith("comment", "comments", "note", "notes", "reason", "description", "ticket", "trace", "traceid", "traceparent", "tracestate",
		"span", "correlation", "client", "sdk", "audit", "meta", "metadata", "labels", "tags", "annotations", "idempotency", "timestamp") ||
		n.is("requestid", "requestedby", "useragent", "apiversion", "maxretries")
}
