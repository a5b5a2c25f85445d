package server_test

import (
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// Parts of requests. Each @ marks a place for one more field.
const (
	anaObject    = `{"objectType":"user","objectId":"ana"@object}`
	planEnds     = `"resource":{"objectType":"document","objectId":"plan"},"subject":{"object":` + anaObject + `}`
	deleteAna    = `{"operation":"OPERATION_DELETE","relationship":{` + planEnds + `,"relation":"viewer"@relationship}@update}`
	usersFilter  = `{"resourceType":"document","optionalResourceIdPrefix":"p","optionalSubjectFilter":{"subjectType":"user"@subjects}@filter}`
	precondition = `{"operation":"OPERATION_MUST_MATCH","filter":` + usersFilter + `@precondition}`
	viewGuard    = `{"requirement":"REQUIREMENT_MUST_HOLD","permission":"view",` + planEnds + `@guard}`

	anasGrant = "document:plan#viewer@user:ana"
)

var marks = regexp.MustCompile(`@[a-z]+`)

// withField puts a field at the last occurrence of a mark, and removes the marks.
func withField(request, mark, field string) string {
	if at := strings.LastIndex(request, "@"+mark); field != "" {
		request = request[:at] + "," + field + request[at:]
	}
	return marks.ReplaceAllString(request, "")
}

func hasAnasGrant(t *testing.T, w *servertest.Web) bool {
	t.Helper()
	_, text := w.Do(t, "POST", "/v1/relationships/read", `{"consistency":{"fullyConsistent":true},"relationshipFilter":{"resourceType":"document"}}`, nil)
	return strings.Contains(text, `"ana"`)
}

// TestUnknownFieldsOfWrites adds one field or parameter to requests that remove Ana's grant.
func TestUnknownFieldsOfWrites(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	w.WriteSchema(recheckSchema)
	type request struct{ path, body string }
	var (
		remove  = request{"/v1/relationships/delete", `{"relationshipFilter":` + usersFilter + `@top}`}
		write   = request{"/v1/relationships/write", `{"updates":[` + deleteAna + `],"optionalPreconditions":[` + precondition + `]@top}`}
		guarded = request{"/pemba/v1/transactions/write", `{"updates":[` + deleteAna + `],"guards":[` + viewGuard + `],"documentPreconditions":[{"key":"k","version":0@document}]@top}`}
		deletes = request{"/pemba/v1/transactions/write", `{"deletes":[` + usersFilter + `]@top}`}
		object  = request{"/pemba/v1/objects/delete", `{"object":` + anaObject + `@top}`}
		cascade = request{"/pemba/v1/objects/delete-cascade", `{"cascade":{"object":` + anaObject + `,"relations":["document#viewer"]@cascade}@top}`}
	)
	const closed, dryRun, guard, misplaced, unread = "takes only known fields", "for a dry run", "like a guard", "like a filter", "reads only its path"
	for _, c := range []struct {
		request
		mark, field, refusal string // the mark "?" is the query
	}{
		{remove, "subjects", `"objectId":"bo"`, `"relationshipFilter.optionalSubjectFilter.objectId": a filter, precondition or guard of a write takes only known fields. SubjectFilter has subjectType, optionalSubjectId, optionalRelation.`},
		{remove, "filter", `"note":"mine"`, closed},
		{remove, "filter", `"a":null,"b":"","c":false,"d":0,"e":[],"f":{},"g":"MODE_UNSPECIFIED"`, ""},
		{remove, "subjects", `"who":"0"`, closed},
		{remove, "subjects", `"who":{"relation":""}`, closed},
		{write, "precondition", `"negate":true`, closed},
		{write, "subjects", `"who":["bo"]`, `"optionalPreconditions[0].filter.optionalSubjectFilter.who"`},
		{guarded, "guard", `"at":1`, closed},
		{guarded, "object", `"tenant":"a"`, closed},
		{guarded, "document", `"value":"a"`, closed},
		{deletes, "filter", `"optional_subject_id":"bo"`, closed},
		{object, "object", `"tenant":"a"`, closed},
		{cascade, "cascade", `"depth":1`, closed},

		{remove, "top", `"optionalSubjectFilter":{"subjectType":"team"}`, misplaced},
		{remove, "top", `"optional_resource_id":"memo"`, misplaced},
		{remove, "top", `"userId":"bo"`, misplaced},
		{remove, "top", `"maxDeletes":1`, misplaced},
		{deletes, "top", `"optionalLimit":1`, misplaced},
		{object, "top", `"resourceType":"team"`, misplaced},
		{remove, "top", `"options":{"limit":1}`, misplaced},
		{remove, "top", `"params":{"limit":1}`, misplaced},
		{remove, "top", `"selector":{"subjectId":"bo"}`, misplaced},
		{object, "top", `"tenant":"a"`, misplaced},
		{write, "top", `"relationshipFilter":{"resourceType":"team"}`, misplaced},
		{guarded, "top", `"userId":"bo","resourceName":"plan"`, ""}, // there is no filter to narrow
		{remove, "top", `"comment":"mine","traceId":"1","clientVersion":"2","version":3,"futureOption":true,"metadata":{"dryRun":true}`, ""},

		{object, "top", `"dryRun":true`, dryRun},
		{object, "top", `"dryRun":false,"guards":[],"ifVersion":null`, ""},
		{write, "top", `"validate_only":true`, dryRun},
		{write, "top", `"options":{"preview":true}`, dryRun},
		{write, "top", `"commit":false`, dryRun},
		{write, "top", `"confirm":"false"`, dryRun},
		{write, "top", `"flags":["quiet","dry_run"]`, dryRun},
		{write, "top", `"mode":"DRY_RUN"`, dryRun},
		{write, "top", `"mode":"mode","plan":"pro","previewUrl":"a"`, ""},
		{write, "update", `"dryrun":1`, dryRun},
		{cascade, "top", `"preview":true`, "DeleteCascadeRequest has cascade, dryRun, expectedDigest."},
		{write, "top", `"guards":[{}]`, guard},
		{write, "top", `"ifVersion":0`, guard},
		{remove, "top", `"expectedDigest":"0a"`, guard},
		{object, "top", `"digest":"0a"`, guard},
		{object, "top", `"within":{"objectType":"org","objectId":"acme"}`, "it looks like a filter"},
		{guarded, "top", `"require":[{}]`, guard},
		{guarded, "top", `"forbid":[{}]`, guard},
		{object, "top", `"optional_preconditions":[{}]`, guard},

		{write, "update", `"optionalExpiresAt":"2100-01-01T00:00:00Z"`, "an expiration"},
		{write, "relationship", `"ttl":60`, "an expiration"},
		{write, "relationship", `"subjectRelation":"member"`, "belongs elsewhere"},
		{write, "relationship", `"context":{"yes":false}`, "belongs elsewhere"},
		{write, "object", `"optionalRelation":"member"`, "belongs elsewhere"},
		{write, "relationship", `"note":"mine","createdBy":"bo"`, ""},

		{object, "?", "dryRun", dryRun},
		{object, "?", "a=%zz;options[dry_run]=1", dryRun},
		{object, "?", "dryRun=false&preview=&utm_source=a&X-Amz-Expires=60", ""},
		{cascade, "top", `"member":{"objectType":"user","objectId":"bo"}`, "it looks like a filter"},
		{cascade, "top", `"membership":{"member":{"objectType":"user","objectId":"bo"}}`, "it looks like a filter"},
		{cascade, "?", "dryRun=true", unread},
		{cascade, "?", "dry-run=all", "did you mean"},
		{remove, "?", "optionalLimit=1", unread},
		{remove, "?", "relationshipFilter.optionalResourceId=memo", unread},
		{remove, "?", "subjectId=bo", misplaced},
	} {
		w.Write(anasGrant)
		path := c.path
		body := withField(c.body, "top", "")
		if c.mark == "?" {
			path += "?" + c.field
		} else {
			body = withField(c.body, c.mark, c.field)
		}
		want := http.StatusBadRequest
		if c.refusal == "" {
			want = http.StatusOK
		}
		resp, text := w.Do(t, "POST", path, body, nil)
		if resp.StatusCode != want || !strings.Contains(strings.ReplaceAll(text, `\`, ""), c.refusal) {
			t.Errorf("%s %s: %s %s; want %d %s", path, body, resp.Status, text, want, c.refusal)
		}
		if kept := hasAnasGrant(t, w); kept != (c.refusal != "") {
			t.Errorf("%s %s: the grant exists: %t", path, body, kept)
		}
	}
}

func TestDryRunHeaders(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	w.WriteSchema(recheckSchema)
	w.Write(anasGrant)
	body := withField(`{"object":`+anaObject+`}`, "object", "")
	for _, value := range []string{"true", "All", "False"} {
		resp, text := w.Do(t, "POST", "/pemba/v1/objects/delete", body, http.Header{"X-Dry-Run": {value}})
		wantRefusal := value != "False"
		if refused := strings.Contains(text, "asks for a dry run"); refused != wantRefusal || hasAnasGrant(t, w) != wantRefusal {
			t.Errorf("%s: %s %s", value, resp.Status, text)
		}
	}
}

func TestUnknownFieldsOfOtherWrites(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	_, created := w.Do(t, "POST", "/stores", `{"name":"docs"}`, nil)
	id := strings.Split(created, `"`)[3]
	const tuple = `"user":"user:ana","relation":"viewer","object":"document:plan"`
	store := "/stores/" + id
	tuples := `{"storeId":"` + id + `","object":"document:plan",`
	for _, c := range []struct{ route, body, refusal string }{
		{"POST " + store + "/authorization-models", `{"id":"a","schema_version":"1.1","type_definitions":[{"type":"user"},{"type":"document",
			"relations":{"viewer":{"this":{}}},"metadata":{"relations":{"viewer":{"directly_related_user_types":[{"type":"user"}]}}}}]}`, ""},
		{"POST " + store + "/write", `{"writes":{"tuple_keys":[{` + tuple + `,"expires_at":"2100-01-01T00:00:00Z"}]}}`, "an expiration"},
		{"POST " + store + "/write", `{"writes":{"tuple_keys":[{` + tuple + `,"condition":null}]}}`, ""},
		{"POST " + store + "/write", `{"deletes":{"tuple_keys":[{` + tuple + `,"condition":{"name":"open"}}]}}`, ""},
		{"POST " + store + "/write", `{"writes":{"tuple_keys":[{` + tuple + `}]}}`, ""},
		{"POST " + store + "/write", `{"deletes":{"tuple_keys":[{` + tuple + `,"dry_run":true}]}}`, "a dry run"},
		{"POST " + store + "/write", `{"deletes":{"tuple_keys":[{` + tuple + `,
			"condition":{"name":"open","context":{"required_level":3,"office_only":true,"preview":true}}}]}}`, ""},
		{"POST /pemba/v1/stores/delete-tuples", tuples + `"who":"user:bo"}`, "takes only known fields"},
		{"POST /pemba/v1/stores/delete-tuples?a=b&dryRun=true", tuples + `"dryRun":true,"comment":"mine"}`, ""},
		{"POST /pemba/v1/changes/undo", `{"selection":{"revisions":[{"first":1,"to":2}]}}`, "takes only known fields"},
		{"POST /pemba/v1/changes/undo", `{"selection":{"revisions":[{"first":1}]},"actor":"bo"}`, "like a filter"},
		{"POST /pemba/v1/documents/delete", `{"key":"k","version":0}`, "like a guard"},
		{"POST /pemba/v1/documents/write", `{"key":"k","documentClass":"DOCUMENT_CLASS_OPEN","value":{"dryRun":true},"version":0,"ifVersion":0}`, ""},
		{"POST /v1/relationships/read?dryRun=true", `{"relationshipFilter":{"resourceType":"user","who":"bo"},"require":1}`, "not found"},
		{"DELETE " + store, `dryRun=true`, "for a dry run"},
		{"DELETE " + store + "?store_id=" + id, `{"store_id":"` + id + `","comment":"mine"}`, ""},
	} {
		method, path, _ := strings.Cut(c.route, " ")
		resp, text := w.Do(t, method, path, c.body, nil)
		if refused := resp.StatusCode >= http.StatusBadRequest; refused != (c.refusal != "") || !strings.Contains(text, c.refusal) {
			t.Errorf("%s %s: %s %s; want %q", c.route, c.body, resp.Status, text, c.refusal)
		}
	}
}

func methodAt(t *testing.T, path string) protoreflect.MethodDescriptor {
	t.Helper()
	d, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(path[1:], "/", ".")))
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return d.(protoreflect.MethodDescriptor)
}

// TestEveryRPCThatWritesRefusesDryRuns uses names that no request has.
func TestEveryRPCThatWritesRefusesDryRuns(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	parameter := regexp.MustCompile(`\{[^}]*\}`)
	for path, policy := range servertest.Policies() {
		if !policy.Writes {
			continue
		}
		rule := proto.GetExtension(methodAt(t, path).Options(), annotations.E_Http).(*annotations.HttpRule)
		for method, route := range map[string]string{"POST": rule.GetPost(), "PUT": rule.GetPut(), "PATCH": rule.GetPatch(), "DELETE": rule.GetDelete()} {
			if route == "" {
				continue
			}
			route = parameter.ReplaceAllString(route, "a")
			for _, c := range []struct{ query, body, refusal string }{
				{"", `{"validateOnly":true}`, "for a dry run"},
				{"?validate_only=true", `{}`, "for a dry run"},
				{"", `{"ifMatch":"1"}`, "like a guard"},
			} {
				if resp, text := w.Do(t, method, route+c.query, c.body, nil); resp.StatusCode != http.StatusBadRequest || !strings.Contains(text, c.refusal) {
					t.Errorf("%s %s%s %s: %s %s", method, route, c.query, c.body, resp.Status, text)
				}
			}
		}
	}
}

// TestUnknownFieldNumbers adds a field to the message at a path, as a later client would.
func TestUnknownFieldNumbers(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	w.WriteSchema(recheckSchema)
	const permissions, transactions = "/authzed.api.v1.PermissionsService/", "/pemba.v1.TransactionService/"
	const remove = `{"relationshipFilter":` + usersFilter + `}`
	const write = `{"updates":[` + deleteAna + `],"optionalPreconditions":[` + precondition + `]}`
	for _, c := range []struct {
		method, request, path string
		refused               bool
	}{
		{permissions + "DeleteRelationships", remove, "relationship_filter.optional_subject_filter", true},
		{permissions + "DeleteRelationships", remove, "", false},
		{permissions + "WriteRelationships", write, "optional_preconditions", true},
		{permissions + "WriteRelationships", write, "optional_preconditions.filter", true},
		{permissions + "WriteRelationships", write, "updates.relationship", false},
		{permissions + "ReadRelationships", remove, "relationship_filter", false},
		{transactions + "WriteTransaction", `{"updates":[` + deleteAna + `],"guards":[` + viewGuard + `]}`, "guards.subject.object", true},
		{transactions + "WriteTransaction", `{"deletes":[` + usersFilter + `]}`, "deletes", true},
		{transactions + "DeleteObject", `{"object":` + anaObject + `}`, "object", true},
		{transactions + "WriteBulk", `{"options":{"delete":` + remove + `}}`, "options.delete.relationship_filter", true},
		{transactions + "ReplaceRelationships", `{"options":{"filters":[` + usersFilter + `],"allowEmpty":true,"allowDeletes":true}}`, "options", true},
	} {
		for _, value := range []string{"bo", ""} {
			w.Write(anasGrant)
			request := servertest.NewMessage(t, methodAt(t, c.method).Input())
			if err := protojson.Unmarshal([]byte(withField(c.request, "", "")), request); err != nil {
				t.Fatal(err)
			}
			field := protowire.AppendTag(nil, 15, protowire.BytesType)
			messageAt(request.ProtoReflect(), c.path).SetUnknown(protowire.AppendString(field, value))
			err := callToEnd(t, w.Conn, c.method, request)
			if !c.refused || value == "" {
				if err != nil {
					t.Errorf("%s with %q at %q: %v", c.method, value, c.path, err)
				}
			} else if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "unknown field number 15") || !hasAnasGrant(t, w) {
				t.Errorf("%s with %q at %q: got %v, want a refusal without effect", c.method, value, c.path, err)
			}
		}
	}
}

// TestUnknownEnumNumbers sends choices that a later client may have.
func TestUnknownEnumNumbers(t *testing.T) {
	w := servertest.StartHTTP(t, server.HTTPConfig{}, nil)
	w.WriteSchema(recheckSchema)
	w.Write(anasGrant)
	transaction := withField(`{"updates":[`+deleteAna+`],"guards":[`+viewGuard+`],"preconditions":[`+precondition+`],
		"documentUpdates":[{"operation":"OPERATION_WRITE","key":"k","documentClass":"DOCUMENT_CLASS_OPEN","value":1}]}`, "", "")
	for _, name := range []string{"OPERATION_DELETE", "REQUIREMENT_MUST_HOLD", "OPERATION_MUST_MATCH", "OPERATION_WRITE", "DOCUMENT_CLASS_OPEN"} {
		if resp, text := w.Do(t, "POST", "/pemba/v1/transactions/write", strings.Replace(transaction, `"`+name+`"`, "9", 1), nil); resp.StatusCode != http.StatusBadRequest {
			t.Errorf("9 for %s: %s %s", name, resp.Status, text)
		}
	}
	if resp, text := w.Do(t, "POST", "/pemba/v1/transactions/write", transaction, nil); resp.StatusCode != http.StatusOK {
		t.Errorf("with known values: %s %s", resp.Status, text)
	}
}

// messageAt follows field names, and takes the first element of each list.
func messageAt(m protoreflect.Message, path string) protoreflect.Message {
	for name := range strings.FieldsFuncSeq(path, func(c rune) bool { return c == '.' }) {
		f := m.Descriptor().Fields().ByTextName(name)
		value := m.Get(f)
		if f.IsList() {
			value = value.List().Get(0)
		}
		m = value.Message()
	}
	return m
}

// callToEnd sends one message to a method of any kind, and reads all responses, because a stream
// may write after its first.
func callToEnd(t *testing.T, conn *grpc.ClientConn, method string, request proto.Message) error {
	t.Helper()
	stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		t.Fatal(err)
	}
	// A failure to send shows in the response.
	_ = stream.SendMsg(request)
	if _, needsEnd := request.(*pembav1.ReplaceRequest); needsEnd {
		_ = stream.SendMsg(&pembav1.ReplaceRequest{End: true})
	}
	_ = stream.CloseSend()
	for err == nil {
		err = stream.RecvMsg(new(emptypb.Empty))
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
