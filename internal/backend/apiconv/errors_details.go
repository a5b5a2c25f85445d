package apiconv

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// Metadata that errors.go adds to an error, besides its code and reason.

// detailedError is an error with metadata that the wrapped error does not have.
type detailedError interface {
	error
	Details() map[string]string
}

// addDetails adds the metadata of a detailedError that wraps the error.
func (v *Verdict) addDetails(err error) {
	e, ok := errors.AsType[detailedError](err)
	if !ok {
		return
	}
	all := maps.Clone(v.metadata) // a copy, because the map belongs to the table
	if all == nil {
		all = map[string]string{}
	}
	maps.Copy(all, e.Details())
	v.metadata = all
}

// withMetadata adds to the ErrorInfo among the details of a status, which it creates if necessary.
func withMetadata(details []*anypb.Any, metadata map[string]string) []*anypb.Any {
	info := &errdetails.ErrorInfo{Reason: v1.ErrorReason_ERROR_REASON_UNSPECIFIED.String(), Domain: errorDomain}
	var others []*anypb.Any
	for _, d := range details {
		if !d.MessageIs(info) {
			others = append(others, d)
		} else if err := d.UnmarshalTo(info); err != nil {
			return details
		}
	}
	proto.Merge(info, &errdetails.ErrorInfo{Metadata: metadata})
	encoded, err := anypb.New(info)
	if err != nil {
		return details
	}
	return append([]*anypb.Any{encoded}, others...)
}

// schemaVerdict returns the verdict for a schema that does not compile. If there
// are both syntax errors and others, it reports a syntax error.
func schemaVerdict(faults syntax.ErrorList) Verdict {
	v := Verdict{codes.FailedPrecondition, v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR, nil, nil}
	if len(faults) == 0 {
		return v
	}
	at := faults[0]
	for _, f := range faults {
		if f.Kind == syntax.ParseError {
			v.Code = codes.InvalidArgument
			v.Reason = v1.ErrorReason_ERROR_REASON_SCHEMA_PARSE_ERROR
			at = f
			break
		}
	}
	if at.Pos.IsValid() { // clients count from 0
		line := strconv.Itoa(at.Pos.Line - 1)
		column := strconv.Itoa(at.Pos.Column - 1)
		v.metadata = map[string]string{
			"start_line_number": line, "start_column_position": column,
			"end_line_number": line, "end_column_position": column, "source_code": at.Source,
		}
		undefined := func(f *syntax.Error) bool { return f.Kind == syntax.TypeError && f.Code == syntax.UnknownName }
		if slices.ContainsFunc(faults, undefined) {
			v.metadata["has_undefined_name"] = "true"
		}
	}
	return v
}

// SchemaTextError reports that a schema does not compile. It holds the text of the
// schema.
type SchemaTextError struct {
	Faults syntax.ErrorList
	Text   string
}

func (e *SchemaTextError) Error() string { return e.Faults.Error() }

// verdict is schemaVerdict plus the name of the definition or caveat with the first
// fault, if the text can be parsed.
func (e *SchemaTextError) verdict() Verdict {
	v := schemaVerdict(e.Faults)
	if v.Reason != v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR || v.metadata == nil {
		return v
	}
	file, _ := syntax.Parse(e.Text)
	at := e.Faults[0].Pos.Offset
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *syntax.Definition:
			if d.Pos.Offset <= at && at <= d.Close.Offset {
				v.metadata["definition_name"] = d.Name.Name
			}
		case *syntax.Caveat:
			if d.Pos.Offset <= at && at <= d.Close.Offset {
				v.metadata["caveat_name"] = d.Name.Name
			}
		}
	}
	return v
}

func relationshipMetadata(r engine.Relationship) map[string]string {
	return map[string]string{
		"relationship":  r.Key().String(),
		"resource_type": r.Resource.Type, "resource_object_id": r.Resource.ID, "resource_relation": r.Relation,
		"subject_type": r.Subject.Type, "subject_object_id": r.Subject.ID, "subject_relation": r.Subject.Relation,
	}
}

// inUseMetadata describes the first conflict: a relationship that the schema does
// not allow, and how many of its kind there are.
func inUseMetadata(e *store.SchemaInUseError) map[string]string {
	if len(e.Conflicts) == 0 {
		return nil
	}
	c := &e.Conflicts[0]
	m := relationshipMetadata(c.Example)
	if t := c.Example.Trait; t != nil && t.Caveat != "" {
		m["caveat_name"] = t.Caveat
	}
	m["relationship_count"] = strconv.FormatInt(c.Count, 10)
	m["conflict_count"] = strconv.Itoa(len(e.Conflicts))
	return m
}

func constraintMetadata(e *store.ConstraintError) map[string]string {
	return map[string]string{
		"constraint_name": e.Constraint, "constraint_kind": e.Kind.String(),
		"resource_type": e.Resource.Type, "resource_object_id": e.Resource.ID,
	}
}

func guardMetadata(e *store.GuardError) map[string]string {
	m := map[string]string{
		"guard_resource": e.Guard.Resource.String(), "guard_permission": e.Guard.Permission, "guard_subject": e.Guard.Subject.String(),
		"guard_must_hold": strconv.FormatBool(e.Guard.Must), "answer": e.State.String(),
	}
	if len(e.Missing) > 0 {
		m["missing"] = strings.Join(e.Missing, " ")
	}
	return m
}

func preconditionMetadata(p store.Precondition) map[string]string {
	m := filterMetadata("precondition_", p.Filter)
	m["precondition_operation"] = v1.Precondition_OPERATION_MUST_NOT_MATCH.String()
	if p.MustMatch {
		m["precondition_operation"] = v1.Precondition_OPERATION_MUST_MATCH.String()
	}
	return m
}

func deleteLimitMetadata(e *store.DeleteLimitError) map[string]string {
	m := filterMetadata("filter_", e.Filter)
	m["limit"] = strconv.Itoa(e.Limit)
	return m
}

// filterMetadata returns the fields of a filter that are set.
func filterMetadata(prefix string, f store.Filter) map[string]string {
	m := map[string]string{}
	set := func(name, value string) {
		if value != "" {
			m[prefix+name] = value
		}
	}
	set("resource_type", f.ResourceType)
	set("resource_id", f.ResourceID)
	set("resource_id_prefix", f.ResourceIDPrefix)
	set("relation", f.Relation)
	if s := f.Subject; s != nil {
		set("subject_type", s.Type)
		set("subject_id", s.ID)
		if s.Relation != nil {
			set("subject_relation", *s.Relation)
		}
	}
	return m
}

func invalidFilter(f store.Filter, msg string) error {
	return &store.FilterError{Filter: f, Msg: msg}
}

// Oversized is Invalid for a request that exceeds a limit on its size.
func Oversized(format string, args ...any) error {
	return &RequestError{Err: reason.MarkOversize(fmt.Errorf(format, args...))}
}

// TooMany refuses a request with too many parts. what is the singular word for a
// part.
func TooMany(why v1.ErrorReason, what string, count, limit int) error {
	return &RequestError{why, map[string]string{
		what + "_count":                 strconv.Itoa(count),
		"maximum_" + what + "s_allowed": strconv.Itoa(limit),
	}, reason.MarkOversize(fmt.Errorf("the request has %d %ss; at most %d are allowed", count, what, limit))}
}

// CheckLimit refuses an optional_limit that is too large.
func CheckLimit(given uint32, limit int) error {
	return checkLimit(given, limit, "to get more results, continue with the cursor of the last one")
}

// CheckBatchLimit is CheckLimit for a write that has no cursor.
func CheckBatchLimit(given uint32, limit int) error {
	return checkLimit(given, limit, "repeat the call for the remaining relationships")
}

func checkLimit(given uint32, limit int, advice string) error {
	if uint64(given) <= uint64(limit) {
		return nil
	}
	return &RequestError{v1.ErrorReason_ERROR_REASON_EXCEEDS_MAXIMUM_ALLOWABLE_LIMIT, map[string]string{
		"limit_provided": strconv.FormatUint(uint64(given), 10), "maximum_limit_allowed": strconv.Itoa(limit),
	}, reason.MarkOversize(fmt.Errorf("the limit is %d; at most %d is allowed: %s", given, limit, advice))}
}

func tooLargeMetadata(size, limit int) error {
	return &RequestError{v1.ErrorReason_ERROR_REASON_TRANSACTION_METADATA_TOO_LARGE, map[string]string{
		"metadata_byte_size": strconv.Itoa(size), "maximum_allowed_metadata_byte_size": strconv.Itoa(limit),
	}, reason.MarkOversize(fmt.Errorf("the transaction metadata has %d bytes as JSON; at most %d are allowed", size, limit))}
}
