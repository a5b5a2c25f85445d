package servecmd

import (
	"context"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/portalcmd"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// demoQuestionSchema has the types of the demo's first check. They are an application's
// own, because the portal generates its ids and refuses direct writes to its types.
const demoQuestionSchema = `
definition team {
	relation member: user
}

definition risk_model {
	relation owner: user
	relation editor: user | team#member

	permission edit = owner + editor
	permission delete = owner
}
`

// extendSchema appends definitions to the schema.
func (d *demo) extendSchema(ctx context.Context, definitions, reason string) error {
	schemas := pembav1.NewSchemaServiceClient(d.conn)
	live, err := schemas.ReadSchemaText(ctx, &pembav1.ReadSchemaTextRequest{})
	if err != nil {
		return err
	}
	_, err = schemas.WriteSchemaText(ctx, &pembav1.WriteSchemaTextRequest{SchemaText: live.GetSchemaText() + definitions, Reason: reason})
	return err
}

// askQuestion writes the data of the first check, and prints its commands. The company
// does not depend on this data, so a visitor can change it while the company is created.
func (d *demo) askQuestion(ctx context.Context) error {
	ctx = portalcmd.WithToken(ctx, d.operatorKey)
	if err := d.extendSchema(ctx, demoQuestionSchema, "Add risk models"); err != nil {
		return err
	}
	model := &v1.ObjectReference{ObjectType: "risk_model", ObjectId: "flood"}
	team := &v1.ObjectReference{ObjectType: "team", ObjectId: "actuaries"}
	user := func(id string) *v1.SubjectReference {
		return &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: id}}
	}
	var write v1.WriteRelationshipsRequest
	for _, r := range []*v1.Relationship{
		{Resource: model, Relation: "owner", Subject: user("bo")},
		{Resource: model, Relation: "editor", Subject: &v1.SubjectReference{Object: team, OptionalRelation: "member"}},
		{Resource: team, Relation: "member", Subject: user("ana")},
	} {
		write.Updates = append(write.Updates, &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_CREATE, Relationship: r})
	}
	if _, err := v1.NewPermissionsServiceClient(d.conn).WriteRelationships(ctx, &write); err != nil {
		return err
	}
	// Unlike variables or a saved context, a function cannot redirect later pemba commands.
	_, err := fmt.Fprintf(d.Stdout, `Pemba is ready. In another terminal, define a shortcut to this server:
  demo() { %s "$@" --endpoint %s --insecure --token %s; }

May Ana edit the flood model, and why?
  demo check risk_model:flood edit user:ana --explain

`, ownCommand(), d.grpc, d.operatorKey)
	if err != nil {
		return err
	}
	if !d.history {
		d.suggestRevocation()
	}
	d.Note("meanwhile, creating a company for the tour of the console …")
	return nil
}

// suggestRevocation prints the commands of the visitor's first write. It must wait until the clock
// has reached the present, because the write gets the clock's time.
func (d *demo) suggestRevocation() {
	_, _ = fmt.Fprint(d.Stdout, `Remove Ana from the team, and ask again:
  demo relationship delete team:actuaries member user:ana
  demo check risk_model:flood edit user:ana --explain

`)
}
