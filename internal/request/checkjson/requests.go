package checkjson

import (
	"bytes"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Unmarshal reads a request into an empty message, as protojson.Unmarshal would. If it returns
// false, it has declined the text or the type, and the message is still empty.
func Unmarshal(text []byte, m proto.Message) bool {
	var read func(*Reader)
	switch m := m.(type) {
	case *v1.CheckPermissionRequest:
		read = func(r *Reader) { check.ReadInto(r, m) }
	case *v1.CheckBulkPermissionsRequest:
		read = func(r *Reader) { bulkCheck.ReadInto(r, m) }
	case *fga.CheckRequest:
		read = func(r *Reader) { storeCheck.ReadInto(r, m) }
	case *fga.BatchCheckRequest:
		read = func(r *Reader) { batchCheck.ReadInto(r, m) }
	default:
		return false
	}
	if Parse(text, read) {
		return true
	}
	proto.Reset(m)
	return false
}

// field returns a field of the message T, with the spellings that its definition allows.
func field[T any](name protoreflect.Name, read func(*Reader, *T)) Field[T] {
	definition := any(new(T)).(proto.Message).ProtoReflect().Descriptor().Fields().ByName(name)
	return Field[T]{name: definition.JSONName(), alias: definition.TextName(), read: read}
}

// The messages of SpiceDB's API.
var (
	check = Object[v1.CheckPermissionRequest]{
		field("resource", func(r *Reader, m *v1.CheckPermissionRequest) { m.Resource = object.Read(r) }),
		field("permission", func(r *Reader, m *v1.CheckPermissionRequest) { m.Permission = r.Text() }),
		field("subject", func(r *Reader, m *v1.CheckPermissionRequest) { m.Subject = subject.Read(r) }),
		field("context", func(r *Reader, m *v1.CheckPermissionRequest) { m.Context = r.context() }),
		field("consistency", func(r *Reader, m *v1.CheckPermissionRequest) { m.Consistency = consistency.Read(r) }),
		field("with_tracing", func(r *Reader, m *v1.CheckPermissionRequest) { m.WithTracing = r.boolean() }),
	}
	bulkCheck = Object[v1.CheckBulkPermissionsRequest]{
		field("items", func(r *Reader, m *v1.CheckBulkPermissionsRequest) { m.Items = List(r, bulkItem.Read) }),
		field("consistency", func(r *Reader, m *v1.CheckBulkPermissionsRequest) { m.Consistency = consistency.Read(r) }),
		field("with_tracing", func(r *Reader, m *v1.CheckBulkPermissionsRequest) { m.WithTracing = r.boolean() }),
	}
	bulkItem = Object[v1.CheckBulkPermissionsRequestItem]{
		field("resource", func(r *Reader, m *v1.CheckBulkPermissionsRequestItem) { m.Resource = object.Read(r) }),
		field("permission", func(r *Reader, m *v1.CheckBulkPermissionsRequestItem) { m.Permission = r.Text() }),
		field("subject", func(r *Reader, m *v1.CheckBulkPermissionsRequestItem) { m.Subject = subject.Read(r) }),
		field("context", func(r *Reader, m *v1.CheckBulkPermissionsRequestItem) { m.Context = r.context() }),
	}
	object = Object[v1.ObjectReference]{
		field("object_type", func(r *Reader, m *v1.ObjectReference) { m.ObjectType = r.Text() }),
		field("object_id", func(r *Reader, m *v1.ObjectReference) { m.ObjectId = r.Text() }),
	}
	subject = Object[v1.SubjectReference]{
		field("object", func(r *Reader, m *v1.SubjectReference) { m.Object = object.Read(r) }),
		field("optional_relation", func(r *Reader, m *v1.SubjectReference) { m.OptionalRelation = r.Text() }),
	}
	token = Object[v1.ZedToken]{
		field("token", func(r *Reader, m *v1.ZedToken) { m.Token = r.Text() }),
	}
	consistency = Object[v1.Consistency]{
		field("fully_consistent", func(r *Reader, m *v1.Consistency) {
			r.require(m.Requirement == nil)
			m.Requirement = &v1.Consistency_FullyConsistent{FullyConsistent: r.boolean()}
		}),
		field("minimize_latency", func(r *Reader, m *v1.Consistency) {
			r.require(m.Requirement == nil)
			m.Requirement = &v1.Consistency_MinimizeLatency{MinimizeLatency: r.boolean()}
		}),
		field("at_least_as_fresh", func(r *Reader, m *v1.Consistency) {
			r.require(m.Requirement == nil)
			m.Requirement = &v1.Consistency_AtLeastAsFresh{AtLeastAsFresh: token.Read(r)}
		}),
		field("at_exact_snapshot", func(r *Reader, m *v1.Consistency) {
			r.require(m.Requirement == nil)
			m.Requirement = &v1.Consistency_AtExactSnapshot{AtExactSnapshot: token.Read(r)}
		}),
	}
)

// The messages of OpenFGA's API.
var (
	storeCheck = Object[fga.CheckRequest]{
		field("tuple_key", func(r *Reader, m *fga.CheckRequest) { m.TupleKey = checkedTuple.Read(r) }),
		field("contextual_tuples", func(r *Reader, m *fga.CheckRequest) { m.ContextualTuples = contextualTuples.Read(r) }),
		field("context", func(r *Reader, m *fga.CheckRequest) { m.Context = r.context() }),
		field("authorization_model_id", func(r *Reader, m *fga.CheckRequest) { m.AuthorizationModelId = r.Text() }),
		field("consistency", func(r *Reader, m *fga.CheckRequest) { m.Consistency = r.preference() }),
		field("store_id", func(r *Reader, m *fga.CheckRequest) { m.StoreId = r.Text() }),
		field("trace", func(r *Reader, m *fga.CheckRequest) { m.Trace = r.boolean() }),
	}
	batchCheck = Object[fga.BatchCheckRequest]{
		field("checks", func(r *Reader, m *fga.BatchCheckRequest) { m.Checks = List(r, batchItem.Read) }),
		field("authorization_model_id", func(r *Reader, m *fga.BatchCheckRequest) { m.AuthorizationModelId = r.Text() }),
		field("consistency", func(r *Reader, m *fga.BatchCheckRequest) { m.Consistency = r.preference() }),
		field("store_id", func(r *Reader, m *fga.BatchCheckRequest) { m.StoreId = r.Text() }),
	}
	batchItem = Object[fga.BatchCheckItem]{
		field("tuple_key", func(r *Reader, m *fga.BatchCheckItem) { m.TupleKey = checkedTuple.Read(r) }),
		field("contextual_tuples", func(r *Reader, m *fga.BatchCheckItem) { m.ContextualTuples = r.itemTuples() }),
		field("context", func(r *Reader, m *fga.BatchCheckItem) { m.Context = r.context() }),
		field("correlation_id", func(r *Reader, m *fga.BatchCheckItem) { m.CorrelationId = r.Text() }),
	}
	checkedTuple = Object[fga.CheckRequestTupleKey]{
		field("user", func(r *Reader, m *fga.CheckRequestTupleKey) { m.User = r.Text() }),
		field("relation", func(r *Reader, m *fga.CheckRequestTupleKey) { m.Relation = r.Text() }),
		field("object", func(r *Reader, m *fga.CheckRequestTupleKey) { m.Object = r.Text() }),
	}
	contextualTuples = Object[fga.ContextualTupleKeys]{
		field("tuple_keys", func(r *Reader, m *fga.ContextualTupleKeys) { m.TupleKeys = List(r, tuple.Read) }),
	}
	tuple = Object[fga.TupleKey]{
		field("user", func(r *Reader, m *fga.TupleKey) { m.User = r.Text() }),
		field("relation", func(r *Reader, m *fga.TupleKey) { m.Relation = r.Text() }),
		field("object", func(r *Reader, m *fga.TupleKey) { m.Object = r.Text() }),
		field("condition", func(r *Reader, m *fga.TupleKey) { m.Condition = condition.Read(r) }),
	}
	condition = Object[fga.RelationshipCondition]{
		field("name", func(r *Reader, m *fga.RelationshipCondition) { m.Name = r.Text() }),
		field("context", func(r *Reader, m *fga.RelationshipCondition) { m.Context = r.context() }),
	}
)

// itemTuples reads the contextual tuples of a batch's item. Items often repeat those of the previous
// one, and then share its message. The text of an object is complete, so a prefix identifies it.
func (r *Reader) itemTuples() *fga.ContextualTupleKeys {
	r.peek()
	if r.lastTuples != nil && bytes.HasPrefix(r.rest, r.lastText) {
		r.take(len(r.lastText))
		return r.lastTuples
	}
	start := r.rest
	r.lastTuples = contextualTuples.Read(r)
	r.lastText = start[:len(start)-len(r.rest)]
	return r.lastTuples
}

func (r *Reader) preference() fga.ConsistencyPreference {
	number, known := fga.ConsistencyPreference_value[string(r.unquoted())]
	r.require(known)
	return fga.ConsistencyPreference(number)
}
