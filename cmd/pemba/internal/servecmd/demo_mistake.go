package servecmd

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/portalcmd"
)

// demoReports is an application's own type. Undo refuses changes to the portal's types.
const demoReports = `
definition report {
	relation reader: group#member

	permission view = reader
	permission download = reader
}
`

// shareReports lets the first team read some reports.
func (d *demo) shareReports(ctx context.Context) error {
	ctx = portalcmd.WithToken(ctx, d.operatorKey)
	if err := d.extendSchema(ctx, demoReports, "Add reports"); err != nil {
		return err
	}
	team := &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "group", ObjectId: d.teams[0].GetGroup()}, OptionalRelation: "member"}
	var write v1.WriteRelationshipsRequest
	for _, id := range []string{"open-claims", "fraud-cases", "reserves"} {
		write.Updates = append(write.Updates, &v1.RelationshipUpdate{
			Operation:    v1.RelationshipUpdate_OPERATION_CREATE,
			Relationship: &v1.Relationship{Resource: &v1.ObjectReference{ObjectType: "report", ObjectId: id}, Relation: "reader", Subject: team},
		})
	}
	_, err := v1.NewPermissionsServiceClient(d.conn).WriteRelationships(ctx, &write)
	return err
}

// makeMistake deletes with a filter that lacks the report's id, for the visitor to undo.
func (d *demo) makeMistake(ctx context.Context) error {
	_, err := v1.NewPermissionsServiceClient(d.conn).DeleteRelationships(portalcmd.WithToken(ctx, d.operatorKey),
		&v1.DeleteRelationshipsRequest{RelationshipFilter: &v1.RelationshipFilter{ResourceType: "report"}})
	return err
}
