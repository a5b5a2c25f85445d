package spicedb

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/cli/refusal"
	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/schema"
)

// Verify compares the schema, every relationship, the assertions of a file, and up to n
// checks with a running source. It also returns the number of relationships in Pemba.
func (m *Import) Verify(ctx context.Context, n int) (*migrate.Verdict, int, error) {
	ctx = metadata.AppendToOutgoingContext(ctx, headers.ImportVerify, "true")
	v := &migrate.Verdict{}
	sample := &migrate.Sample[*v1.Relationship]{Size: n}
	caveated := &migrate.Sample[*v1.Relationship]{Size: n/8 + 1}
	found := m.newFindings(m.obstacles == 0)
	if err := m.loadSchema(ctx); err != nil {
		return nil, 0, err
	}
	plain, err := withoutCaveats(m.stored, quarantineCaveat)
	if err != nil {
		return nil, 0, err
	}
	if len(differences(plain, m.schema)) > 0 {
		v.AddMissing("its schema; `pemba schema diff` compares it with Pemba's")
	}
	stored, count, err := m.inventory(ctx, func(r *v1.Relationship) {
		sample.Add(r)
		if r.GetOptionalCaveat() != nil {
			caveated.Add(r)
		}
	})
	if err == nil {
		err = m.eachMissing(ctx, stored, "relationships compared", found, func(r *v1.Relationship) error { v.AddMissing(text(r)); return nil })
		m.obstacles = found.obstacles
	}
	if err == nil {
		err = m.eachSurplus(ctx, stored, func(r *v1.Relationship) error { v.AddSurplus(text(r)); return nil })
	}
	if err != nil {
		return nil, 0, err
	}
	var checks []migrate.Check
	for _, a := range m.Source.Assertions {
		checks = append(checks, m.check(a, nil))
	}
	if m.Source.conn != nil {
		checks = m.draw(ctx, append(caveated.Items, sample.Items...), n)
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
		return m.check(Assertion{Check: &v1.CheckPermissionRequest{Resource: r.Resource, Permission: migrate.Pick(permissions), Subject: &v1.SubjectReference{Object: subject}}}, r)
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
// Where both are conditional, it asks again with contexts derived from a relationship.
func (m *Import) check(a Assertion, from *v1.Relationship) migrate.Check {
	q := proto.CloneOf(a.Check)
	seed := rand.Uint64()
	return migrate.Check{
		Text:    key(&v1.Relationship{Resource: q.Resource, Relation: q.Permission, Subject: q.Subject}),
		Explain: func(ctx context.Context) string { return m.Explain(ctx, q) },
		Ask: func(ctx context.Context) (string, string, error) {
			q.Context = a.Check.Context
			source, target, err := m.askBoth(ctx, q, a.Want)
			if err != nil || len(source.missing) == 0 || source.word != target.word {
				return source.word, target.word, err
			}
			for _, values := range sampleContexts(m.schema, from, source.missing, seed) {
				q.Context = values
				s, t, err := m.askBoth(ctx, q, "")
				if err != nil {
					return "", "", err
				}
				// A made-up value can fail in an operand that only one side evaluates.
				if s.word != "" && s.word != t.word && (t.failure == "" || t.tooCostly) {
					shown, err := json.Marshal(values.AsMap())
					return fmt.Sprintf("%s with the context %.200s", s.word, shown), t.word, err
				}
			}
			return source.word, target.word, nil
		},
	}
}

// reply is a server's answer to a check.
type reply struct {
	word    string
	missing []string // parameters, if the answer is conditional
	failure string   // why there is no answer

	tooCostly bool // a caveat has exceeded Pemba's cost limit
}

func (m *Import) askBoth(ctx context.Context, q *v1.CheckPermissionRequest, want string) (source, target reply, err error) {
	source.word = want
	if want == "" {
		source, err = m.ask(ctx, m.Source.conn, m.Source.snapshot(), q)
		if source.word == "" {
			return source, target, err
		}
	}
	target, err = m.ask(ctx, m.Pemba, newest(), q)
	if strings.Contains(target.failure, quarantineCaveat) { // reported as quarantined
		return reply{}, target, err
	}
	target.word = cmp.Or(target.word, "that it has no answer")
	return source, target, err
}

// ask returns a server's answer, or "" if it has none for this question, as SpiceDB has
// none where relationships form a cycle.
func (m *Import) ask(ctx context.Context, conn grpc.ClientConnInterface, at *v1.Consistency, q *v1.CheckPermissionRequest) (answer reply, err error) {
	q = proto.CloneOf(q)
	q.Consistency = at
	err = m.backoff().Do(ctx, func() error {
		r, err := v1.NewPermissionsServiceClient(conn).CheckPermission(ctx, q)
		switch r.GetPermissionship() {
		case v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION:
			answer.word = migrate.Allow
		case v1.CheckPermissionResponse_PERMISSIONSHIP_NO_PERMISSION:
			answer.word = migrate.Deny
		case v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION:
			answer.word = "conditional"
			answer.missing = r.GetPartialCaveatInfo().GetMissingRequiredContext()
		}
		if slices.Contains([]codes.Code{codes.InvalidArgument, codes.FailedPrecondition, codes.Unknown}, status.Code(err)) ||
			hasReason(err, v1.ErrorReason_ERROR_REASON_MAXIMUM_DEPTH_EXCEEDED) { // RESOURCE_EXHAUSTED in older versions
			answer.failure = err.Error()
			answer.tooCostly = refusal.CostLimit.Matches(err)
			return nil
		}
		return err
	})
	return answer, err
}
