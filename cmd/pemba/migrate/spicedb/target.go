package spicedb

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/cmd/pemba/migrate"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// stateKey is the document that holds the state.
const stateKey = "pemba-import/spicedb"

// state is how far the import has come.
type state struct {
	source   string
	complete bool   // the copy has ended
	revision string // the source's ZedToken up to which Pemba has all changes
	schema   string // digest of the source's schema that was written last
	version  uint64 // of the document; writes depend on it, so that two runs do not mix
}

func digest(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

func (m *Import) loadState(ctx context.Context) error {
	read, err := pembav1.NewDocumentServiceClient(m.Pemba).GetDocument(ctx, &pembav1.GetDocumentRequest{Consistency: newest(), Key: stateKey})
	if err != nil && status.Code(err) != codes.NotFound {
		return err
	}
	f := read.GetDocument().GetValue().GetStructValue().GetFields()
	m.state = state{f["source"].GetStringValue(), f["complete"].GetBoolValue(), f["revision"].GetStringValue(), f["schema"].GetStringValue(), read.GetDocument().GetVersion()}
	return nil
}

func (m *Import) saveState(ctx context.Context, s state) error {
	value, err := structpb.NewValue(map[string]any{"source": s.source, "complete": s.complete, "revision": s.revision, "schema": s.schema})
	if err != nil {
		return err
	}
	s.version, err = m.transact(ctx, &pembav1.WriteTransactionRequest{DocumentUpdates: []*pembav1.DocumentUpdate{{
		Operation: pembav1.DocumentUpdate_OPERATION_WRITE, Key: stateKey, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN, Value: value,
	}}})
	if err == nil {
		m.state = s
	}
	return err
}

// transact writes a transaction, unless another run has taken over. It returns the version
// of the documents that it wrote.
func (m *Import) transact(ctx context.Context, tx *pembav1.WriteTransactionRequest) (version uint64, err error) {
	mine := m.state.version
	tx.IdempotencyKey = rand.Text()
	tx.DocumentPreconditions = []*pembav1.DocumentPrecondition{{Key: stateKey, Version: &mine}}
	err = m.backoff().Do(ctx, func() error {
		written, err := pembav1.NewTransactionServiceClient(m.Pemba).WriteTransaction(ctx, tx)
		version = written.GetDocumentVersion()
		return err
	})
	if status.Code(err) == codes.FailedPrecondition && m.loadState(ctx) == nil && m.state.version != mine {
		return 0, migrate.Conflictf("another `pemba import spicedb` writes to this Pemba; run one at a time")
	}
	return version, err
}

// compile makes a text the schema that the import works with.
func (m *Import) compile(text string) error {
	if m.schema != nil && m.schema.Source() == text {
		return nil
	}
	compiled, err := schema.Compile(text, schema.Options{Caveats: caveat.New()})
	if err != nil {
		return fmt.Errorf("the schema of %s: %w", m.Source.Name, err)
	}
	for _, r := range compiled.Relations() {
		if m.Source.noExpirations && slices.ContainsFunc(r.Allowed, func(a *schema.Allowed) bool { return a.Expiration }) {
			return fmt.Errorf("the zed that wrote %s left out expirations, so relationships of %s would never expire: make the backup with a newer zed, or import from the running SpiceDB", m.Source.Name, r)
		}
	}
	m.schema = compiled
	return nil
}

// writeSchema writes the schema. If relationships are in its way, it deletes and counts
// them: the source has accepted the schema, so it no longer has them.
func (m *Import) writeSchema(ctx context.Context) (deleted int, err error) {
	write := func() error {
		_, err := v1.NewSchemaServiceClient(m.Pemba).WriteSchema(ctx, &v1.WriteSchemaRequest{Schema: m.schema.Source()})
		return err
	}
	if err := m.backoff().Do(ctx, write); !hasReason(err, v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR) {
		return 0, err
	}
	w := m.newWriter(ctx)
	err = m.eachStored(ctx, func(r *v1.Relationship) error {
		if ok, _ := fits(m.schema, r); ok {
			return nil
		}
		return w.delete(r)
	})
	if err := w.close(err); err != nil {
		return 0, err
	}
	return w.count, m.backoff().Do(ctx, write)
}

func hasReason(err error, reason v1.ErrorReason) bool {
	return slices.ContainsFunc(status.Convert(err).Details(), func(detail any) bool {
		info, _ := detail.(*errdetails.ErrorInfo)
		return info.GetReason() == reason.String()
	})
}

const (
	batchUpdates       = 10_000
	batchBytes         = 1 << 20
	transactionUpdates = 1_000 // Pemba's default limit
)

// writer writes updates in batches. Of several updates of one relationship the last counts.
type writer struct {
	write func([]*v1.RelationshipUpdate) error
	count int // updates written

	batch  []*v1.RelationshipUpdate
	places map[string]int // in batch, by key
	bytes  int
}

func (m *Import) newWriter(ctx context.Context) *writer {
	return &writer{places: map[string]int{}, write: func(batch []*v1.RelationshipUpdate) error {
		// Only a copy may use bulk imports: a follower must notice when another run takes over.
		if !m.state.complete && m.create(ctx, batch) {
			return nil
		}
		return m.update(ctx, batch, transactionUpdates)
	}}
}

func (w *writer) touch(r *v1.Relationship) error {
	return w.add(v1.RelationshipUpdate_OPERATION_TOUCH, r)
}

func (w *writer) delete(r *v1.Relationship) error {
	return w.add(v1.RelationshipUpdate_OPERATION_DELETE, &v1.Relationship{Resource: r.Resource, Relation: r.Relation, Subject: r.Subject})
}

func (w *writer) add(op v1.RelationshipUpdate_Operation, r *v1.Relationship) error {
	u, k := &v1.RelationshipUpdate{Operation: op, Relationship: r}, key(r)
	if i, ok := w.places[k]; ok {
		w.batch[i] = u
	} else {
		w.places[k], w.batch = len(w.batch), append(w.batch, u)
	}
	if w.bytes += proto.Size(u); w.bytes < batchBytes && len(w.batch) < batchUpdates {
		return nil
	}
	return w.flush()
}

func (w *writer) flush() error {
	batch := w.batch
	w.batch, w.bytes, w.count = nil, 0, w.count+len(batch)
	clear(w.places)
	return w.write(batch)
}

// close writes the rest, unless the reading that fed the writer has failed with err.
func (w *writer) close(err error) error {
	if err != nil || len(w.batch) == 0 {
		return err
	}
	return w.flush()
}

// create tries a batch as a bulk import, which is several times as fast as updates, but
// takes only new relationships. If it fails, update finds out why.
func (m *Import) create(ctx context.Context, batch []*v1.RelationshipUpdate) bool {
	request := &v1.ImportBulkRelationshipsRequest{}
	for _, u := range batch {
		if u.Operation == v1.RelationshipUpdate_OPERATION_DELETE {
			return false
		}
		request.Relationships = append(request.Relationships, u.Relationship)
	}
	stream, err := v1.NewPermissionsServiceClient(m.Pemba).ImportBulkRelationships(ctx)
	if err != nil {
		return false
	}
	sent := stream.Send(request)
	_, err = stream.CloseAndRecv()
	return sent == nil && err == nil
}

// update writes transactions of up to size updates. One that is refused is halved, until it
// is within the server's limits or the error can name the relationship.
func (m *Import) update(ctx context.Context, updates []*v1.RelationshipUpdate, size int) error {
	for part := range slices.Chunk(updates, size) {
		_, err := m.transact(ctx, &pembav1.WriteTransactionRequest{Updates: part})
		if code := status.Code(err); code == codes.InvalidArgument || code == codes.FailedPrecondition {
			if len(part) == 1 {
				return fmt.Errorf("%s is refused: %w", key(part[0].Relationship), err)
			}
			err = m.update(ctx, part, (len(part)+1)/2)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
