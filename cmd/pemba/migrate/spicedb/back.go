package spicedb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/schema"
)

// spiceDBUpdates is SpiceDB's default limit on the updates of one write.
const spiceDBUpdates = 1_000

// writeBack writes a schema or updates to SpiceDB, which has no call for both.
func (m *Import) writeBack(ctx context.Context, text *string, updates []*v1.RelationshipUpdate) error {
	if text != nil && len(updates) > 0 || len(updates) > spiceDBUpdates {
		return errNotAtomic
	}
	return m.backoff().Do(ctx, func() (err error) {
		if text != nil {
			_, err = v1.NewSchemaServiceClient(m.Pemba).WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: *text})
		} else if len(updates) > 0 {
			_, err = v1.NewPermissionsServiceClient(m.Pemba).WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: updates})
		}
		if hasReason(err, v1.ErrorReason_ERROR_REASON_MAX_RELATIONSHIP_CONTEXT_SIZE) {
			if len(updates) > 1 || m.state.complete || !isSuspended(m.stored) {
				return errNotAtomic
			}
			err = m.createBack(ctx, updates[0].Relationship)
		}
		// Retrying would hold back every later revocation; smaller steps find the relationship.
		if status.Code(err) == codes.Internal && slices.ContainsFunc(updates, func(u *v1.RelationshipUpdate) bool { return mayExceedIndex(u.Relationship) }) {
			return fmt.Errorf("%w: %s; %s", errNotAtomic, err.Error(), indexLimit)
		}
		return notAtomic(err)
	})
}

const indexLimit = "SpiceDB on PostgreSQL cannot store a relationship whose context compresses to more than about 2,600 bytes"

func mayExceedIndex(r *v1.Relationship) bool { return proto.Size(r) > 1_000 }

// createBack writes a new relationship by a bulk import, in which SpiceDB takes a context of any size.
func (m *Import) createBack(ctx context.Context, r *v1.Relationship) error {
	stream, err := v1.NewPermissionsServiceClient(m.Pemba).ImportBulkRelationships(ctx)
	if err != nil {
		return err
	}
	sent := stream.Send(&v1.ImportBulkRelationshipsRequest{Relationships: []*v1.Relationship{r}})
	_, err = stream.CloseAndRecv()
	return cmp.Or(err, sent)
}

// forSpiceDB rewrites a relationship as SpiceDB will return it: without the exact form of
// numbers, and with an expiration in microseconds.
func forSpiceDB(r *v1.Relationship) {
	if at := r.GetOptionalExpiresAt(); at != nil {
		at.Nanos -= at.Nanos % 1000
	}
	eachScalar(structpb.NewStructValue(r.GetOptionalCaveat().GetContext()), func(v *structpb.Value) { v.ProtoReflect().SetUnknown(nil) })
}

// schemaForSpiceDB removes constraints, which SpiceDB does not have.
func (m *Import) schemaForSpiceDB(s *schema.Schema) (*schema.Schema, error) {
	if s.Caveat(quarantineCaveat) != nil {
		return nil, errors.New("it has quarantined relationships, which would replace the originals: correct or delete them, and write the schema without " + quarantineCaveat)
	}
	return edited(s, func(draft *schema.Schema) string {
		for _, t := range draft.Types() {
			for _, c := range t.Constraints {
				m.Reporter.Note("warning: SpiceDB will not enforce %s of %s", c, t.Name)
			}
			t.Constraints = nil
		}
		return strings.Replace(draft.Canonical(), "use constraint\n", "", 1)
	})
}
