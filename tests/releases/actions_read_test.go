package releases

import (
	"fmt"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
)

// reader makes the actions that read on one route, at the latest revision or at the side's mark.
type reader struct {
	via  route
	past bool
}

func (rd reader) consistency(s *side) *v1.Consistency {
	if rd.past {
		return &v1.Consistency{Requirement: &v1.Consistency_AtExactSnapshot{AtExactSnapshot: s.mark}}
	}
	return latest()
}

func (rd reader) command(s *side, context object, args ...string) (any, error) {
	args = slices.Clone(args)
	if rd.past {
		args = append(args, "--at", s.mark.Token)
	}
	if len(context) > 0 {
		args = append(args, "--caveat-context", encode(context))
	}
	return s.command(args...)
}

// paging is how a listing is read. The zero value reads it in one request.
type paging struct {
	size  int
	first bool // only the first page
}

func (p paging) arguments(args ...string) []string {
	if p.size > 0 {
		return append(args, "--limit", fmt.Sprint(p.size))
	}
	return args
}

// list concatenates the pages of a listing.
func (p paging) list(s *side, via route, method string, request func(*v1.Cursor) proto.Message) (any, error) {
	all := []any{}
	var cursor *v1.Cursor
	for {
		page, err := s.call(via, permissionsService+method, request(cursor))
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
		if p.size == 0 || p.first || len(page) < p.size {
			return all, nil
		}
		next := textField(page[len(page)-1], "afterResultCursor", "token")
		if next == "" || next == cursor.GetToken() {
			return nil, fmt.Errorf("the cursor does not advance after %d results", len(all))
		}
		cursor = &v1.Cursor{Token: next}
	}
}

func (rd reader) check(q question) action {
	return action{q.String(), func(s *side) (any, error) {
		if rd.via == overCLI {
			return rd.command(s, q.context, "check", "--exit-status=false", q.Resource.String(), q.Relation, q.Subject.String())
		}
		return s.unary(rd.via, permissionsService+"CheckPermission", &v1.CheckPermissionRequest{
			Consistency: rd.consistency(s), Resource: objectMessage(q.Resource), Permission: q.Relation,
			Subject: subjectMessage(q.Subject), Context: structMessage(q.context),
		})
	}}
}

func (rd reader) bulkCheck(questions []question) action {
	var items []*v1.CheckBulkPermissionsRequestItem
	for _, q := range questions {
		items = append(items, &v1.CheckBulkPermissionsRequestItem{
			Resource: objectMessage(q.Resource), Permission: q.Relation, Subject: subjectMessage(q.Subject), Context: structMessage(q.context),
		})
	}
	return action{fmt.Sprint(questions), func(s *side) (any, error) {
		request := &v1.CheckBulkPermissionsRequest{Consistency: rd.consistency(s), Items: items}
		response, err := s.unary(rd.via, permissionsService+"CheckBulkPermissions", request)
		return numbered(listField(response, "pairs"), "error"), err
	}}
}

func (rd reader) lookupResources(q question, p paging) action {
	return action{q.String(), func(s *side) (any, error) {
		if rd.via == overCLI {
			return rd.command(s, q.context, p.arguments("lookup-resources", q.Resource.Type, q.Relation, q.Subject.String())...)
		}
		return p.list(s, rd.via, "LookupResources", func(cursor *v1.Cursor) proto.Message {
			return &v1.LookupResourcesRequest{
				Consistency: rd.consistency(s), ResourceObjectType: q.Resource.Type, Permission: q.Relation,
				Subject: subjectMessage(q.Subject), Context: structMessage(q.context),
				OptionalLimit: uint32(p.size), OptionalCursor: cursor,
			}
		})
	}}
}

func (rd reader) lookupSubjects(q question, p paging) action {
	subjectType := q.Subject.Type
	if q.Subject.Relation != "" {
		subjectType += "#" + q.Subject.Relation
	}
	return action{q.String(), func(s *side) (any, error) {
		if rd.via == overCLI {
			return rd.command(s, q.context, p.arguments("lookup-subjects", q.Resource.String(), q.Relation, subjectType)...)
		}
		return p.list(s, rd.via, "LookupSubjects", func(cursor *v1.Cursor) proto.Message {
			return &v1.LookupSubjectsRequest{
				Consistency: rd.consistency(s), Resource: objectMessage(q.Resource), Permission: q.Relation,
				SubjectObjectType: q.Subject.Type, OptionalSubjectRelation: q.Subject.Relation, Context: structMessage(q.context),
				OptionalConcreteLimit: uint32(p.size), OptionalCursor: cursor,
			}
		})
	}}
}

func (rd reader) expand(q question) action {
	return action{q.String(), func(s *side) (any, error) {
		if rd.via == overCLI {
			return rd.command(s, nil, "expand", q.Resource.String(), q.Relation)
		}
		return s.unary(rd.via, permissionsService+"ExpandPermissionTree", &v1.ExpandPermissionTreeRequest{
			Consistency: rd.consistency(s), Resource: objectMessage(q.Resource), Permission: q.Relation,
		})
	}}
}

func (rd reader) relationships(f filter, p paging) action {
	return action{f.String(), func(s *side) (any, error) {
		if rd.via == overCLI {
			return rd.command(s, nil, append([]string{"relationship", "read"}, f.arguments()...)...)
		}
		return p.list(s, rd.via, "ReadRelationships", func(cursor *v1.Cursor) proto.Message {
			return &v1.ReadRelationshipsRequest{
				Consistency: rd.consistency(s), RelationshipFilter: f.message(), OptionalLimit: uint32(p.size), OptionalCursor: cursor,
			}
		})
	}}
}

func (rd reader) export(batchSize int) action {
	return action{fmt.Sprint("batches of ", batchSize), func(s *side) (any, error) {
		if rd.via == overCLI {
			return rd.command(s, nil, "relationship", "export")
		}
		request := &v1.ExportBulkRelationshipsRequest{Consistency: rd.consistency(s), OptionalLimit: uint32(batchSize)}
		batches, err := s.call(rd.via, permissionsService+"ExportBulkRelationships", request)
		all := []any{}
		for _, batch := range batches {
			all = append(all, listField(batch, "relationships")...)
		}
		return all, err
	}}
}

func (rd reader) schema() action {
	return action{"", func(s *side) (any, error) {
		if rd.via == overCLI {
			return rd.command(s, nil, "schema", "read")
		}
		return s.unary(rd.via, schemaService+"ReadSchema", &v1.ReadSchemaRequest{})
	}}
}

// setMark remembers the latest revision, for past reads and for watches.
func setMark() action {
	return action{"", func(s *side) (any, error) {
		response, err := s.unary(overGRPC, schemaService+"ReadSchema", &v1.ReadSchemaRequest{})
		s.mark = &v1.ZedToken{Token: textField(response, "readAt", "token")}
		return nil, err
	}}
}

// watch returns the updates from the side's mark to the next schema change. How they are
// divided into revisions and responses is not compared. Nor are updates of the expired
// relationships, which each server removes at a time of its own.
func watch(via route, expired []engine.Relationship) action {
	ignored := map[string]bool{}
	for _, r := range expired {
		ignored[r.Key().String()] = true
	}
	return action{"", func(s *side) (any, error) {
		request := &v1.WatchRequest{OptionalStartCursor: s.mark, OptionalUpdateKinds: []v1.WatchKind{
			v1.WatchKind_WATCH_KIND_INCLUDE_RELATIONSHIP_UPDATES, v1.WatchKind_WATCH_KIND_INCLUDE_SCHEMA_UPDATES,
		}}
		all := []any{}
		err := s.stream(via, watchService+"Watch", []proto.Message{request}, func(response any) bool {
			for _, u := range listField(response, "updates") {
				if !ignored[keyOf(field(u, "relationship"))] {
					all = append(all, u)
				}
			}
			return field(response, "schemaUpdated") != true
		})
		return all, err
	}}
}
