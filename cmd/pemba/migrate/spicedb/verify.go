package spicedb

import (
	"context"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
)

// Verify compares the schema, every relationship, the assertions of a file, and up to n
// checks with a running source. It also returns the number of relationships in Pemba.
func (m *Import) Verify(ctx context.Context, n int) (*migrate.Verdict, int, error) {
	v, sample := &migrate.Verdict{}, &migrate.Sample[*v1.Relationship]{Size: n}
	read, err := v1.NewSchemaServiceClient(m.Pemba).ReadSchema(ctx, &v1.ReadSchemaRequest{})
	if err != nil {
		return nil, 0, err
	}
	if read.GetSchemaText() != m.schema.Canonical() {
		v.AddMissing("its schema; `pemba schema diff` compares it with Pemba's")
	}
	stored, count, err := m.inventory(ctx, sample.Add)
	if err == nil {
		err = m.eachMissing(ctx, stored, "relationships compared", func(r *v1.Relationship) error { v.AddMissing(text(r)); return nil })
	}
	if err == nil {
		err = m.eachSurplus(ctx, stored, func(r *v1.Relationship) error { v.AddSurplus(text(r)); return nil })
	}
	if err != nil {
		return nil, 0, err
	}
	var checks []migrate.Check
	for _, a := range m.Source.Assertions {
		checks = append(checks, m.check(a))
	}
	if m.Source.conn != nil {
		checks = m.draw(ctx, sample.Items, n)
	}
	return v, count, v.Ask(ctx, m.Reporter, checks, nil)
}

// draw makes up to n checks, each of some permission on the resource of a relationship.
func (m *Import) draw(ctx context.Context, sample []*v1.Relationship, n int) []migrate.Check {
	subjects := make([]*v1.ObjectReference, len(sample))
	for i, r := range sample {
		subjects[i] = m.descend(ctx, r.Subject)
	}
	return migrate.Draw(n, subjects, func(i int, subject *v1.ObjectReference) migrate.Check {
		r := sample[i]
		permissions := []string{r.Relation}
		for _, member := range m.members(r.Resource) {
			if member.IsPermission() {
				permissions = append(permissions, member.Name)
			}
		}
		return m.check(Assertion{Check: &v1.CheckPermissionRequest{Resource: r.Resource, Permission: migrate.Pick(permissions), Subject: &v1.SubjectReference{Object: subject}}})
	})
}

func (m *Import) members(o *v1.ObjectReference) []*schema.Relation {
	if t := m.schema.Type(o.ObjectType); t != nil {
		return t.Members
	}
	return nil
}

// descend follows random relationships from a group or a folder towards a user, so that
// checks cross several objects. After an error it stays where it is: any subject will do.
func (m *Import) descend(ctx context.Context, s *v1.SubjectReference) *v1.ObjectReference {
	const hops, choices = 4, 20
	for hop := 0; hop < hops && s.Object.ObjectId != engine.Wildcard && len(m.members(s.Object)) > 0; hop++ {
		stream, err := v1.NewPermissionsServiceClient(m.Pemba).ReadRelationships(ctx, &v1.ReadRelationshipsRequest{
			RelationshipFilter: &v1.RelationshipFilter{ResourceType: s.Object.ObjectType, OptionalResourceId: s.Object.ObjectId}, OptionalLimit: choices,
		})
		var next []*v1.SubjectReference
		for err == nil {
			var found *v1.ReadRelationshipsResponse
			if found, err = stream.Recv(); err == nil {
				next = append(next, found.Relationship.Subject)
			}
		}
		if len(next) == 0 {
			break
		}
		s = migrate.Pick(next)
	}
	if s.Object.ObjectId == engine.Wildcard {
		return &v1.ObjectReference{ObjectType: s.Object.ObjectType, ObjectId: "anybody"}
	}
	return s.Object
}

// check compares Pemba's answer with the one that is wanted, or else with the source's.
func (m *Import) check(a Assertion) migrate.Check {
	q := a.Check
	return migrate.Check{
		Text:    key(&v1.Relationship{Resource: q.Resource, Relation: q.Permission, Subject: q.Subject}),
		Explain: func(ctx context.Context) string { return m.Explain(ctx, q) },
		Ask: func(ctx context.Context) (source, pemba string, err error) {
			if source = a.Want; source == "" {
				if source, err = m.ask(ctx, m.Source.conn, m.Source.snapshot(), q); source == "" {
					return "", "", err
				}
			}
			if pemba, err = m.ask(ctx, m.Pemba, newest(), q); pemba == "" {
				pemba = "that it has no answer"
			}
			return source, pemba, err
		},
	}
}

// ask returns a server's answer, or "" if it has none for this question, as SpiceDB has
// none where relationships form a cycle.
func (m *Import) ask(ctx context.Context, conn grpc.ClientConnInterface, at *v1.Consistency, q *v1.CheckPermissionRequest) (answer string, err error) {
	q = proto.CloneOf(q)
	q.Consistency = at
	err = m.backoff().Do(ctx, func() error {
		r, err := v1.NewPermissionsServiceClient(conn).CheckPermission(ctx, q)
		switch r.GetPermissionship() {
		case v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION:
			answer = migrate.Allow
		case v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION:
			answer = migrate.Deny
		case v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION:
			answer = "conditional"
		}
		if slices.Contains([]codes.Code{codes.InvalidArgument, codes.FailedPrecondition, codes.Unknown}, status.Code(err)) ||
			hasReason(err, v1.ErrorReason_ERROR_REASON_MAXIMUM_DEPTH_EXCEEDED) { // RESOURCE_EXHAUSTED in older versions
			return nil
		}
		return err
	})
	return answer, err
}
