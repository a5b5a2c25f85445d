package servertest

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
)

// Parameters of the workloads on generated shapes.
const (
	FirstPage       = 100
	ShapeConditions = "condition on_site(office: bool) {\n office\n}"
)

// InOffice is the context that satisfies the caveat of the shapes.
var InOffice = &structpb.Struct{Fields: map[string]*structpb.Value{"office": structpb.NewBoolValue(true)}}

// ShapeCall asks one fully consistent question about a page, a user or both.
type ShapeCall func(ctx context.Context, page engine.Object, user engine.Subject) error

// ShapeTarget is one API of one server.
type ShapeTarget struct {
	Name  string
	Write func(some []engine.Relationship, remove bool) error
	Calls map[string]ShapeCall // check, resources, subjects
}

// readFirstPage receives at most one page of a stream.
func readFirstPage[M any](stream interface{ Recv() (M, error) }, err error) error {
	for i := 0; i < FirstPage && err == nil; i++ {
		_, err = stream.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// SpiceDBTarget returns the target for SpiceDB's API.
func SpiceDBTarget(b testing.TB, name string, c v1.PermissionsServiceClient) ShapeTarget {
	full := ConsistencyModes["fully_consistent"]
	ref := func(o engine.Object) *v1.ObjectReference {
		return &v1.ObjectReference{ObjectType: o.Type, ObjectId: o.ID}
	}
	write := func(some []engine.Relationship, remove bool) error {
		op := map[bool]v1.RelationshipUpdate_Operation{false: v1.RelationshipUpdate_OPERATION_TOUCH, true: v1.RelationshipUpdate_OPERATION_DELETE}[remove]
		for part := range slices.Chunk(some, 1000) {
			request := &v1.WriteRelationshipsRequest{}
			for _, r := range part {
				request.Updates = append(request.Updates, &v1.RelationshipUpdate{Operation: op, Relationship: FromRelationship(b, r)})
			}
			if _, err := c.WriteRelationships(context.Background(), request); err != nil {
				return err
			}
		}
		return nil
	}
	return ShapeTarget{name, write, map[string]ShapeCall{
		"check": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			_, err := c.CheckPermission(ctx, &v1.CheckPermissionRequest{
				Consistency: full, Context: InOffice, Resource: ref(page), Permission: "view", Subject: &v1.SubjectReference{Object: ref(user.Object)},
			})
			return err
		},
		"resources": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			return readFirstPage(c.LookupResources(ctx, &v1.LookupResourcesRequest{
				Consistency: full, Context: InOffice, ResourceObjectType: page.Type, Permission: "view", Subject: &v1.SubjectReference{Object: ref(user.Object)}, OptionalLimit: FirstPage,
			}))
		},
		"subjects": func(ctx context.Context, page engine.Object, user engine.Subject) error {
			return readFirstPage(c.LookupSubjects(ctx, &v1.LookupSubjectsRequest{
				Consistency: full, Context: InOffice, Resource: ref(page), Permission: "view", SubjectObjectType: user.Type, OptionalConcreteLimit: FirstPage,
			}))
		},
	}}
}
