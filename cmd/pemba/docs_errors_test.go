package main

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/codes"
)

func errorReference(t *testing.T, sources []string) string {
	all := strings.NewReplacer("reservedReason,", `"RESERVED",`).Replace(strings.Join(sources, "\n"))
	text := "# Errors\n\nMatch the status code and reason rather than the message. The reason is in the `google.rpc.ErrorInfo` detail; not every error has one. " +
		"Over HTTP, the body's `code` is the gRPC number, and a stream can end with an `error` line after status 200.\n" +
		"\n## Status codes\n\n| Status | gRPC | HTTP | Typical causes |\n|---|---|---|---|\n"
	for _, c := range slices.Sorted(maps.Keys(statusDescriptions)) {
		text += fmt.Sprintf("| %s | %d | %d | %s |\n", c, c, runtime.HTTPStatusFromCode(c), statusDescriptions[c])
	}
	const header = "| Reason | Status | Description |\n|---|---|---|\n"
	// A reason without a code next to it is that of a apiconv.RequestError.
	api := reasonStatuses(all, `(?:codes\.(\w+)(?:, |\s+[\w.]+ :?= )|RequestError\{\s*(?:Reason:\s*)?|TooMany\()v1\.ErrorReason_(ERROR_REASON_\w+)`)
	api["ERROR_REASON_UNSPECIFIED"] = "any"
	for _, m := range regexp.MustCompile(`ErrorReason_(ERROR_REASON_\w+)`).FindAllStringSubmatch(all, -1) {
		if api[m[1]] == "" {
			t.Errorf("errorReference finds no status code for %s", m[1])
		}
	}
	return text + violationsSection + "\n## Permissions API\n\n" + header + reasonRows(t, api) +
		"\n## Pemba\n\nThese reasons have the domain `pemba`. OpenFGA's API has them only over gRPC.\n\n" + header + reasonRows(t, pembaReasons(t, all)) +
		"\n## Customer Portal\n\n" + header + reasonRows(t, reasonStatuses(all, `\{codes\.(\w+), "([A-Z_]+)"`)) +
		"\n## OpenFGA\n\nThe [OpenFGA API](../build/openfga.md) returns the name as `code` over HTTP, and the number as the gRPC status. " +
		"A write conflict is `Aborted` (10, HTTP 409). Errors in an HTTP stream use the [standard codes](#status-codes).\n" +
		"\n| Code | gRPC | HTTP | Description |\n|---|---|---|---|\n" + reasonRows(t, openFGAStatuses(all))
}

var violationsSection = strings.ReplaceAll(`
## Guards and constraints

A write that a [guard](../build/writing.md) or a [constraint](../model/language.md#constraints) refuses has the status FailedPrecondition, and the reason ´ERROR_REASON_UNSPECIFIED´, because SpiceDB's list has none for it. Nothing was written, and a retry does not help. Match the metadata ´violation´ of the ´ErrorInfo´; over HTTP, that is ´details[0].metadata.violation´.

| ´violation´ | Further metadata | Go client | TypeScript client |
|---|---|---|---|
| ´guard´ | ´guard_resource´, ´guard_permission´, ´guard_subject´, ´guard_must_hold´, ´answer´ | ´errors.Is(err, client.ErrGuard)´ | the reason ´GUARD_FAILED´ |
| ´constraint´ | ´constraint_name´, ´constraint_kind´, ´resource_type´, ´resource_object_id´ | ´client.ViolatedConstraint(err)´ | the reason ´CONSTRAINT_VIOLATED´, and ´constraint´ |

The refusal of a [retry](writes.md#idempotency-keys) may have ´details_omitted´ instead of the further metadata.
`, "´", "`")

// reasonStatuses lists the status codes of each reason. The pattern captures a code and a reason.
func reasonStatuses(source, pattern string) map[string]string {
	found, cells := map[string][]string{}, map[string]string{}
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(source, -1) {
		found[m[2]] = append(found[m[2]], cmp.Or(m[1], "InvalidArgument"))
	}
	for reason, list := range found {
		slices.Sort(list)
		cells[reason] = strings.Join(slices.Compact(list), ", ")
	}
	return cells
}

// pembaReasons lists the status codes of each constant of package reason.
func pembaReasons(t *testing.T, source string) map[string]string {
	known := map[string]string{
		"NO_SAFE_ORDER": "FailedPrecondition",
		"PLAN_CHANGED":  "Aborted",
		"SUSPENDED":     "FailedPrecondition, Unavailable",
		"STALE_COPY":    "FailedPrecondition, Unavailable",
		"STALE_NODE":    "Unavailable",

		"WOULD_GRANT":  "FailedPrecondition",
		"NOT_COMPARED": "FailedPrecondition",
		"INCOMPLETE":   "FailedPrecondition",

		"IMPORT_BESIDE_SOURCE": "FailedPrecondition",
		"SERVER_PAUSED":        "Unavailable",
		"BREAKS_ASSERTIONS":    "FailedPrecondition",

		"KEY_RATE_EXCEEDED": "ResourceExhausted",
		"INVALID_TOKEN":     "PermissionDenied",
		"OUT_OF_SCOPE":      "PermissionDenied",
		"STORES_DISABLED":   "Unimplemented",
		"IMPORT_DIVERGED":   "FailedPrecondition",

		"EVALUATION_LIMIT_EXCEEDED": "FailedPrecondition",

		"CONDITION_FAILED":        "InvalidArgument",
		"CONDITION_COST_EXCEEDED": "InvalidArgument",
	}
	cells := map[string]string{}
	for _, m := range regexp.MustCompile(` Reason = "([A-Z_]+)"`).FindAllStringSubmatch(source, -1) {
		cells[m[1]] = known[m[1]]
	}
	if !maps.Equal(cells, known) {
		t.Errorf("the sources define %v, but pembaReasons knows %v", cells, known)
	}
	return cells
}

func openFGAStatuses(source string) map[string]string {
	cells := map[string]string{}
	for _, enum := range []struct {
		name   string
		values map[string]int32
		status int
	}{
		{"ErrorCode", fga.ErrorCode_value, http.StatusBadRequest},
		{"AuthErrorCode", fga.AuthErrorCode_value, http.StatusUnauthorized},
		{"NotFoundErrorCode", fga.NotFoundErrorCode_value, http.StatusNotFound},
		{"InternalErrorCode", fga.InternalErrorCode_value, http.StatusInternalServerError},
	} {
		for name, number := range enum.values {
			status := enum.status
			if name == "forbidden" {
				status = http.StatusForbidden
			}
			if regexp.MustCompile(`fga\.` + enum.name + "_" + name + `\b`).MatchString(source) {
				cells[name] = fmt.Sprintf("%d | %d", number, status)
			}
		}
	}
	return cells
}

func reasonRows(t *testing.T, statuses map[string]string) (text string) {
	for _, name := range slices.Sorted(maps.Keys(statuses)) {
		description := reasonDescriptions[strings.TrimPrefix(name, "ERROR_REASON_")]
		if description == "" {
			t.Errorf("add %s to reasonDescriptions", name)
		}
		text += fmt.Sprintf("| `%s` | %s | %s |\n", name, statuses[name], referenceCell(description))
	}
	return text
}

var statusDescriptions = map[codes.Code]string{
	codes.Canceled:           "The caller cancelled the request.",
	codes.InvalidArgument:    "The request is malformed or too large.",
	codes.DeadlineExceeded:   "The request timed out. A write has an [unknown outcome](../build/writing.md#unknown-outcomes).",
	codes.NotFound:           "No schema has been written, or the requested item does not exist.",
	codes.AlreadyExists:      "The item to create exists.",
	codes.PermissionDenied:   "The caller may not make this request. A check that denies access is not an error.",
	codes.ResourceExhausted:  "The node is overloaded, or its disk is full.",
	codes.FailedPrecondition: "The schema or data does not permit the request, or evaluation exceeded a [limit](limits.md).",
	codes.Aborted:            "The request conflicted with a concurrent change.",
	codes.OutOfRange:         "The requested revision is no longer retained.",
	codes.Unimplemented:      "The method is not implemented.",
	codes.Internal:           "An unexpected failure. See the server log.",
	codes.Unavailable:        "The node has no leader, is behind or is shutting down. Retry with backoff; a write has an [unknown outcome](../build/writing.md#unknown-outcomes).",
	codes.Unauthenticated:    "The request has no usable credentials.",
}

var reasonDescriptions = map[string]string{
	"ATTEMPT_TO_RECREATE_RELATIONSHIP":                "The relationship already exists. Use TOUCH instead of CREATE.",
	"CANNOT_UPDATE_PERMISSION":                        "A write names a permission instead of a relation.",
	"CAVEAT_EVALUATION_ERROR":                         "A caveat could not be evaluated. In a query, the metadata `exceeds_cost_limit` marks one that reached its [cost limit](limits.md).",
	"CAVEAT_PARAMETER_TYPE_ERROR":                     "A context value does not match the caveat's parameters.",
	"COUNTER_ALREADY_REGISTERED":                      "The counter already exists.",
	"COUNTER_NOT_REGISTERED":                          "The counter does not exist.",
	"EXCEEDS_MAXIMUM_ALLOWABLE_LIMIT":                 "The requested limit exceeds the server's maximum.",
	"INVALID_CURSOR":                                  "The cursor is malformed, or belongs to a different request (FailedPrecondition).",
	"INVALID_FILTER":                                  "The relationship filter is invalid, or names a permission as its relation.",
	"INVALID_SUBJECT_TYPE":                            "The relation does not allow this combination of subject type, caveat and expiration.",
	"MAXIMUM_DEPTH_EXCEEDED":                          "Evaluation exceeded `--max-depth`.",
	"MAX_RELATIONSHIP_CONTEXT_SIZE":                   "A relationship's caveat context is too large.",
	"SCHEMA_PARSE_ERROR":                              "The schema has a syntax error.",
	"SCHEMA_TYPE_ERROR":                               "The schema is invalid, or a new schema conflicts with stored relationships (InvalidArgument). The metadata `has_undefined_name` marks a reference to an undefined name.",
	"SERIALIZATION_FAILURE":                           "The transaction conflicted with a concurrent schema change. Retry it.",
	"SERVICE_READ_ONLY":                               "The address is read-only. Retrying there cannot succeed.",
	"TOO_MANY_CHECKS_IN_REQUEST":                      "The bulk check has too many items.",
	"TOO_MANY_PRECONDITIONS_IN_REQUEST":               "The request has too many preconditions.",
	"TOO_MANY_RELATIONSHIPS_FOR_TRANSACTIONAL_DELETE": "The filter matches more relationships than the deletion's limit.",
	"TOO_MANY_UPDATES_IN_REQUEST":                     "The write has too many updates.",
	"TRANSACTION_METADATA_TOO_LARGE":                  "The transaction metadata is too large.",
	"UNKNOWN_DEFINITION":                              "The schema does not define the object type.",
	"UNKNOWN_RELATION_OR_PERMISSION":                  "The type has no such relation or permission, or a reflection call names a relation instead of a permission (InvalidArgument).",
	"UNSPECIFIED":                                     "No specific reason applies. See the status code and message.",
	"UPDATES_ON_SAME_RELATIONSHIP":                    "The write updates one relationship more than once.",
	"WILDCARD_NOT_ALLOWED":                            "The subject of a check or lookup is a wildcard.",
	"WRITE_OR_DELETE_PRECONDITION_FAILURE":            "A precondition failed. Nothing was changed.",

	"NO_SAFE_ORDER": "A large change cannot be split safely. Split it, or send `pemba-suspend: true` or `pemba-unordered: true`; see [Large changes](../build/large-changes.md#without-a-safe-order).",
	"PLAN_CHANGED":  "The change would no longer write the plan that `expected_digest` confirms. Preview it again; see [Large changes](../build/large-changes.md#review-and-confirm).",

	"WOULD_GRANT":  "The delete would give somebody access, so nothing was deleted. Delete the grants too, or send `pemba-allow-gain: true`; see [Writes and deletes](writes.md#gains-and-remaining-access).",
	"NOT_COMPARED": "The delete was too large to compare, so it kept what can restrict access. Repeat it, or send `pemba-allow-gain: true`.",
	"INCOMPLETE":   "A removal has deleted, but access remains; or an export would miss objects, or a cascade would strand their grants and has deleted nothing. Add the relations that the message names, or send `pemba-allow-remaining: true`. If a revocation has lifted a ban, ban the subject directly.",

	"SUSPENDED":         "A large change, an import or a restore is incomplete, so a permission, a schema write or a store (Unavailable) is refused. See [the runbook](../operate/runbook.md#checks-are-suspended).",
	"BREAKS_ASSERTIONS": "The schema would break a [stored assertion](testing.md#stored-assertions) that passes now. Update the assertion first, or set `skip_assertions`.",
	"SERVER_PAUSED":     "The write may have waited for a paused server, and was not applied. Send it again if it is still wanted, as the commands do.",
	"STALE_COPY":        "A source or an import is further behind than its `--max-staleness`. Stores and permission sets return Unavailable.",
	"STALE_NODE":        "The node's data is older than the `--max-staleness` of `pemba serve`. Retry on another node.",

	"IMPORT_BESIDE_SOURCE": "A PostgreSQL source and an import that follows or suspends would write to the same store, or both to the main schema. The message says which to end.",

	"KEY_RATE_EXCEEDED": "The key exceeded its rate. The call had no effect; retry it after the delay in `RetryInfo`.",
	"INVALID_TOKEN":     "The server does not accept the token.",
	"OUT_OF_SCOPE":      "The key is valid, but the request lies outside its [scope](keys.md#scopes).",
	"STORES_DISABLED":   "The request names a store, but the server runs with `--openfga=false`.",
	"IMPORT_DIVERGED":   "An import from SpiceDB could undo another client's revocations.",

	"CONDITION_FAILED":          "In a store, the answer depends on a condition whose values are missing or invalid. OpenFGA's API has the code `validation_error`.",
	"EVALUATION_LIMIT_EXCEEDED": "In a store, a query exceeded the limit named in the message. OpenFGA's API has the code `resource_exhausted`.",
	"CONDITION_COST_EXCEEDED":   "In a store, a condition exceeded `--openfga-max-condition-cost`. OpenFGA's API has the code `validation_error`.",

	"NOT_SIGNED_IN": "Credentials are missing or invalid.",
	"NOT_ALLOWED":   "The caller lacks a required permission.",
	"NOT_FOUND":     "The object does not exist or belongs to another company.",
	"INVALID_FIELD": "A request field is invalid.",
	"TAKEN":         "The object already exists.",
	"RULE":          "A domain rule forbids the change.",
	"CONFLICT":      "Another user changed data that the request depends on.",
	"LOCKED":        "There were too many attempts. Retry later.",
	"RESERVED":      "The data is reserved for the portal, or a schema conflicts with reserved names (FailedPrecondition).",

	"assertions_too_many_items":                     "The request has too many assertions.",
	"authorization_model_not_found":                 "The store has no model with this ID.",
	"authorization_model_resolution_too_complex":    "Evaluation exceeded the maximum depth.",
	"bearer_token_missing":                          "The request has no bearer token.",
	"cancelled":                                     "The request was cancelled.",
	"cannot_allow_duplicate_tuples_in_one_request":  "The write names a tuple more than once.",
	"deadline_exceeded":                             "The request timed out. A write has an [unknown outcome](../build/writing.md#unknown-outcomes).",
	"exceeded_entity_limit":                         "A write, model or set of assertions exceeds the limit named in the message.",
	"forbidden":                                     "The caller may not make this request.",
	"internal_error":                                "An internal error, or one without an equivalent in OpenFGA.",
	"invalid_authorization_model":                   "The model is invalid.",
	"invalid_claims":                                "The JWT was rejected.",
	"invalid_continuation_token":                    "The token is not valid for this list, for example after a restore. Start again without it.",
	"invalid_expand_input":                          "Expand requires an object and a relation.",
	"invalid_start_time":                            "`start_time` is before 1970.",
	"invalid_tuple":                                 "A contextual tuple is invalid.",
	"invalid_write_input":                           "The request has neither writes nor deletes.",
	"latest_authorization_model_not_found":          "The store has no model.",
	"page_size_invalid":                             "The page size is out of range.",
	"query_string_type_continuation_token_mismatch": "The ReadChanges token was issued for another type.",
	"relation_not_found":                            "A list request names an undefined relation.",
	"resource_exhausted":                            "The disk is full. An exceeded evaluation limit returns HTTP 400, and overload 429 with `Retry-After`.",
	"store_id_not_found":                            "The store does not exist.",
	"tuple_key_value_not_specified":                 "`tuple_key` is missing.",
	"type_definitions_too_few_items":                "The model has no types.",
	"type_invalid_pattern":                          "A type name is malformed.",
	"type_not_found":                                "A list request names an undefined type.",
	"unauthenticated":                               "The credentials were rejected.",
	"unavailable":                                   "The node cannot serve the request, or the store is suspended or stale.",
	"undefined_endpoint":                            "The route does not exist.",
	"unimplemented":                                 "The method is not implemented.",
	"validation_error":                              "The request is invalid, or a condition lacks parameters or cannot be evaluated.",
	"write_failed_due_to_invalid_input":             "A written tuple exists, or a deleted one does not. Set `on_duplicate` or `on_missing` to `ignore`.",
}
