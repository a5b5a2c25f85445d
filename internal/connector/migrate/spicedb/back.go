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

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// spiceDBUpdates is SpiceDB's default limit on the updates of one write.
const spiceDBUpdates = 1_000

var errExported = migrate.Conflictf("`pemba export spicedb` has ended this import, which could now undo Pemba's own writes; run it with --replace and without --follow only if applications write to SpiceDB again")

// endImport prevents an import from following the SpiceDB that is exported to. It would
// replay exported grants over later revocations.
func (m *Import) endImport(ctx context.Context) error {
	documents := pembav1.NewDocumentServiceClient(m.Source.conn)
	read, err := documents.GetDocument(ctx, &pembav1.GetDocumentRequest{Consistency: newest(), Key: stateKey})
	value := read.GetDocument().GetValue()
	fields := value.GetStructValue().GetFields()
	switch source := fields["source"].GetStringValue(); {
	case status.Code(err) == codes.NotFound, fields["exported"].GetBoolValue():
		return nil
	case source == "":
	case source != m.BackTo:
		m.Reporter.Note("warning: Pemba has an import from %s; if that is the same SpiceDB, the import must not run again", source)
	default:
		// The new version of the document also fails the next write of a running import.
		fields["exported"] = structpb.NewBoolValue(true)
		_, err = documents.WriteDocument(ctx, &pembav1.WriteDocumentRequest{Key: stateKey, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN, Value: value})
	}
	if err != nil { // going back must work with a Pemba that accepts no writes
		m.Reporter.Note("warning: an import from this SpiceDB must not run again, and could not be marked as ended: %v", err)
	}
	return ctx.Err()
}

// writeBack writes a schema or updates to SpiceDB, which has no call for both.
func (m *Import) writeBack(ctx context.Context, text *string, updates []*v1.RelationshipUpdate) error {
	if (text != nil && len(updates) > 0) || len(updates) > spiceDBUpdates {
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
