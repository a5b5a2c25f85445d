package checkjson

import (
	"bytes"
	"encoding/json"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"
)

// Typical sizes in bytes of a line of a stream, apart from its cursor.
const (
	objectLineBytes = 96
	lineBytes       = 384
)

// MarshalResult writes a message of a stream, byte for byte as grpc-gateway would with
// EmitUnpopulated: within {"result":}, without white space, and escaped for HTML. If it returns
// false, it has declined the message.
func MarshalResult(message any) ([]byte, bool) {
	w := writer{line: true}
	switch m := message.(type) {
	case *fga.StreamedListObjectsResponse:
		w.beginLine(m != nil, objectLineBytes)
		w.quote(`{"object":`, m.GetObject())
		w.literal("}")
	case *v1.LookupResourcesResponse:
		w.foundResource(m)
	case *v1.LookupSubjectsResponse:
		w.foundSubject(m)
	case *v1.ReadRelationshipsResponse:
		w.readRelationship(m)
	case *v1.ExportBulkRelationshipsResponse:
		w.exportPage(m != nil, m.GetAfterResultCursor(), m.GetRelationships())
	case *v1.BulkExportRelationshipsResponse:
		w.exportPage(m != nil, m.GetAfterResultCursor(), m.GetRelationships())
	case proto.Message:
		w.beginLine(true, 0)
		w.general(m)
	default:
		return nil, false
	}
	w.literal("}")
	return escapeHTML(w.text), !w.declined
}

func (w *writer) beginLine(present bool, size int) {
	w.require(present)
	w.text = append(make([]byte, 0, size), `{"result":`...)
}

func escapeHTML(text []byte) []byte {
	for _, c := range []byte{'<', '>', '&', 0xe2} { // the last begins U+2028 and U+2029
		if bytes.IndexByte(text, c) >= 0 {
			var escaped bytes.Buffer
			json.HTMLEscape(&escaped, text)
			return escaped.Bytes()
		}
	}
	return text
}

// absent writes a literal prefix, and null if the message that follows is absent.
func (w *writer) absent(prefix string, absent bool) bool {
	w.literal(prefix)
	if absent {
		w.literal("null")
	}
	return absent
}

func (w *writer) token(prefix string, m *v1.ZedToken) {
	if !w.absent(prefix, m == nil) {
		w.quote(`{"token":`, m.Token)
		w.literal("}")
	}
}

func (w *writer) cursor(prefix string, m *v1.Cursor) {
	if !w.absent(prefix, m == nil) {
		w.quote(`{"token":`, m.Token)
		w.literal("}")
	}
}

func (w *writer) strings(prefix string, values []string) {
	w.literal(prefix)
	w.literal("[")
	for i, value := range values {
		w.separate(i)
		w.quote("", value)
	}
	w.literal("]")
}

// condition writes the two fields that say whether a result is conditional.
func (w *writer) condition(p v1.LookupPermissionship, partial *v1.PartialCaveatInfo) {
	name, known := v1.LookupPermissionship_name[int32(p)]
	w.require(known)
	w.quote(`,"permissionship":`, name)
	if !w.absent(`,"partialCaveatInfo":`, partial == nil) {
		w.strings(`{"missingRequiredContext":`, partial.MissingRequiredContext)
		w.literal("}")
	}
}

func (w *writer) foundResource(m *v1.LookupResourcesResponse) {
	w.beginLine(m != nil, lineBytes+len(m.GetAfterResultCursor().GetToken()))
	w.token(`{"lookedUpAt":`, m.GetLookedUpAt())
	w.quote(`,"resourceObjectId":`, m.GetResourceObjectId())
	w.condition(m.GetPermissionship(), m.GetPartialCaveatInfo())
	w.cursor(`,"afterResultCursor":`, m.GetAfterResultCursor())
	w.literal("}")
}

func (w *writer) foundSubject(m *v1.LookupSubjectsResponse) {
	w.beginLine(m != nil, 2*lineBytes+len(m.GetAfterResultCursor().GetToken()))
	w.token(`{"lookedUpAt":`, m.GetLookedUpAt())
	//lint:ignore SA1019 it is still sent
	w.quote(`,"subjectObjectId":`, m.GetSubjectObjectId())
	//lint:ignore SA1019 it is still sent
	w.strings(`,"excludedSubjectIds":`, m.GetExcludedSubjectIds())
	//lint:ignore SA1019 it is still sent
	w.condition(m.GetPermissionship(), m.GetPartialCaveatInfo())
	if !w.absent(`,"subject":`, m.GetSubject() == nil) {
		w.resolvedSubject(m.Subject)
	}
	w.literal(`,"excludedSubjects":[`)
	for i, excluded := range m.GetExcludedSubjects() {
		w.separate(i)
		w.resolvedSubject(excluded)
	}
	w.cursor(`],"afterResultCursor":`, m.GetAfterResultCursor())
	w.literal("}")
}

func (w *writer) resolvedSubject(m *v1.ResolvedSubject) {
	w.quote(`{"subjectObjectId":`, m.GetSubjectObjectId())
	w.condition(m.GetPermissionship(), m.GetPartialCaveatInfo())
	w.literal("}")
}

func (w *writer) readRelationship(m *v1.ReadRelationshipsResponse) {
	w.beginLine(m != nil, lineBytes+len(m.GetAfterResultCursor().GetToken()))
	w.token(`{"readAt":`, m.GetReadAt())
	if !w.absent(`,"relationship":`, m.GetRelationship() == nil) {
		w.relationship(m.Relationship)
	}
	w.cursor(`,"afterResultCursor":`, m.GetAfterResultCursor())
	w.literal("}")
}

func (w *writer) exportPage(present bool, after *v1.Cursor, relationships []*v1.Relationship) {
	w.beginLine(present, lineBytes*(1+len(relationships)))
	w.cursor(`{"afterResultCursor":`, after)
	w.literal(`,"relationships":[`)
	for i, r := range relationships {
		w.separate(i)
		w.relationship(r)
	}
	w.literal("]}")
}

func (w *writer) relationship(m *v1.Relationship) {
	if m.GetResource() == nil || m.GetSubject().GetObject() == nil {
		w.general(m)
		return
	}
	w.quote(`{"resource":{"objectType":`, m.Resource.ObjectType)
	w.quote(`,"objectId":`, m.Resource.ObjectId)
	w.quote(`},"relation":`, m.Relation)
	w.quote(`,"subject":{"object":{"objectType":`, m.Subject.Object.ObjectType)
	w.quote(`,"objectId":`, m.Subject.Object.ObjectId)
	w.quote(`},"optionalRelation":`, m.Subject.OptionalRelation)
	if !w.absent(`},"optionalCaveat":`, m.OptionalCaveat == nil) {
		w.quote(`{"caveatName":`, m.OptionalCaveat.CaveatName)
		w.literal(`,"context":`)
		w.context(m.OptionalCaveat.Context)
		w.literal("}")
	}
	if !w.absent(`,"optionalExpiresAt":`, m.OptionalExpiresAt == nil) {
		w.general(m.OptionalExpiresAt)
	}
	w.literal("}")
}
