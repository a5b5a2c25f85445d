package releases

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
)

func (s *side) writeFile(name, content string) error {
	return os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o600)
}

// describe identifies relationships without printing many.
func describe(relationships []engine.Relationship) string {
	return fmt.Sprintf("%d relationships: %v", len(relationships), relationships[:min(len(relationships), 5)])
}

func writeSchema(via route, schema string) action {
	return action{schema, func(s *side) (any, error) {
		if via != overCLI {
			return s.unary(via, schemaService+"WriteSchema", &v1.WriteSchemaRequest{Schema: schema})
		}
		if err := s.writeFile("schema.zed", schema); err != nil {
			return nil, err
		}
		return s.command("schema", "write", "schema.zed")
	}}
}

// precondition requires that a relationship exists, or that it does not.
type precondition struct {
	relationship engine.Relationship
	exists       bool
}

func (p precondition) message() *v1.Precondition {
	operation := v1.Precondition_OPERATION_MUST_NOT_MATCH
	if p.exists {
		operation = v1.Precondition_OPERATION_MUST_MATCH
	}
	return &v1.Precondition{Operation: operation, Filter: exactly(p.relationship).message()}
}

func (p precondition) argument() string {
	if p.exists {
		return "--must-match=" + p.relationship.Key().String()
	}
	return "--must-not-match=" + p.relationship.Key().String()
}

// write applies one operation to all relationships, in one transaction.
func write(via route, operation v1.RelationshipUpdate_Operation, relationships []engine.Relationship, preconditions ...precondition) action {
	if operation == opDelete {
		relationships = keys(relationships)
	}
	verb := strings.ToLower(strings.TrimPrefix(operation.String(), "OPERATION_"))
	args := append([]string{"relationship", verb}, texts(relationships)...)
	request := &v1.WriteRelationshipsRequest{Updates: updates(operation, relationships)}
	for _, p := range preconditions {
		args = append(args, p.argument())
		request.OptionalPreconditions = append(request.OptionalPreconditions, p.message())
	}
	return action{describe(relationships), func(s *side) (any, error) {
		if via == overCLI {
			return s.command(args...)
		}
		return s.unary(via, permissionsService+"WriteRelationships", request)
	}}
}

func writeInBatches(relationships []engine.Relationship) action {
	list := updates(opTouch, relationships)
	return action{describe(relationships), func(s *side) (any, error) { return nil, s.writeInBatches(list) }}
}

// transaction replaces the matches of a filter by relationships, if the guard's permission
// holds or, without hold, if it does not.
func transaction(guard question, hold bool, replaced filter, relationships []engine.Relationship) action {
	requirement := "REQUIREMENT_MUST_NOT_HOLD"
	if hold {
		requirement = "REQUIREMENT_MUST_HOLD"
	}
	var touches []any
	for _, u := range updates(opTouch, relationships) {
		touches = append(touches, requestJSON(u))
	}
	request := object{
		"guards": []any{object{
			"requirement": requirement, "resource": requestJSON(objectMessage(guard.Resource)), "permission": guard.Relation,
			"subject": requestJSON(subjectMessage(guard.Subject)), "context": guard.context,
		}},
		"deletes": []any{requestJSON(replaced.message())},
		"updates": touches,
	}
	return action{encode(request), func(s *side) (any, error) { return s.post("/pemba/v1/transactions/write", request) }}
}

func requestJSON(message proto.Message) any {
	value, err := messageAsJSON(message)
	if err != nil {
		panic(err) // the work has only valid messages
	}
	return value
}

// importAll imports relationships that are not stored. Flags apply to the command line.
func importAll(via route, relationships []engine.Relationship, flags ...string) action {
	if via == overCLI {
		file := strings.Join(texts(relationships), "\n") + "\n"
		return action{describe(relationships), func(s *side) (any, error) {
			if err := s.writeFile("import.txt", file); err != nil {
				return nil, err
			}
			return s.command(append([]string{"relationship", "import", "import.txt"}, flags...)...)
		}}
	}
	var requests []proto.Message
	for batch := range slices.Chunk(relationships, 1000) {
		request := &v1.ImportBulkRelationshipsRequest{}
		for _, r := range batch {
			request.Relationships = append(request.Relationships, relationshipMessage(r))
		}
		requests = append(requests, request)
	}
	return action{describe(relationships), func(s *side) (any, error) {
		return s.unary(via, permissionsService+"ImportBulkRelationships", requests...)
	}}
}

const allowGainHeader = "pemba-allow-gain"

// allowingGain lets a delete lift bans in the working tree, as the release always does.
func (r *run) allowingGain(a action) action {
	do := a.do
	a.do = func(s *side) (any, error) {
		s.allowsGain = s == r.new
		defer func() { s.allowsGain = false }()
		return do(s)
	}
	return a
}

func (s *side) deleteCommand(args ...string) (any, error) {
	if s.allowsGain {
		args = append(args, "--allow-gain")
	}
	return s.command(args...)
}

func deleteMatches(via route, f filter) action {
	return action{f.String(), func(s *side) (any, error) {
		if via == overCLI {
			return s.deleteCommand(append([]string{"relationship", "bulk-delete", "--force"}, f.arguments()...)...)
		}
		return s.unary(via, permissionsService+"DeleteRelationships", &v1.DeleteRelationshipsRequest{RelationshipFilter: f.message()})
	}}
}

// deleteInPages is the loop of SpiceDB's clients. Its result is the total, because a page may
// be shorter than the limit.
func deleteInPages(via route, f filter, pageSize int) action {
	request := &v1.DeleteRelationshipsRequest{RelationshipFilter: f.message(), OptionalLimit: uint32(pageSize), OptionalAllowPartialDeletions: true}
	return action{fmt.Sprintf("%s in pages of %d", f, pageSize), func(s *side) (any, error) {
		total := 0
		for {
			response, err := s.unary(via, permissionsService+"DeleteRelationships", request)
			if err != nil {
				return nil, err
			}
			deleted, _ := strconv.Atoi(textField(response, "relationshipsDeletedCount")) // 0 may be omitted
			total += deleted
			if field(response, "deletionProgress") == v1.DeleteRelationshipsResponse_DELETION_PROGRESS_COMPLETE.String() {
				return total, nil
			}
			if deleted == 0 {
				return nil, errors.New("a partial delete made no progress")
			}
		}
	}}
}

func deleteObject(via route, o engine.Object) action {
	return action{o.String(), func(s *side) (any, error) {
		if via == overCLI {
			return s.deleteCommand("relationship", "delete-object", o.String(), "--yes")
		}
		return s.post("/pemba/v1/objects/delete", object{"object": requestJSON(objectMessage(o))})
	}}
}

// deletion is a way to delete the matches of a filter.
type deletion struct {
	via   route
	paged bool
}

func deletions() []deletion {
	return []deletion{{overGRPC, true}, {overGRPC, false}, {overCLI, false}, {overHTTP, true}, {overHTTP, false}}
}

func (d deletion) name(what string) string {
	if d.paged {
		return named("paged delete of "+what, d.via)
	}
	return named("delete of "+what, d.via)
}

func (d deletion) action(f filter, pageSize int) action {
	if d.paged {
		return deleteInPages(d.via, f, pageSize)
	}
	return deleteMatches(d.via, f)
}
