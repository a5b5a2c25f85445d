package spicedb

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/cli/refusal"
	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/protocol/staleness"
	"github.com/pemba-authz/pemba/schema"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// stateKey is the document that holds the state.
const stateKey = importstate.Key

// state is how far the import has come.
type state struct {
	source   string
	complete bool      // the target equals the source at position
	position position  // up to which the target has all changes
	schema   string    // digest of the source's schema at position
	current  time.Time // the target has everything that the source had then; zero in a state of 0.2.0
	exported bool      // an export has written to the source since
	version  uint64    // of the document; writes depend on it, so that two runs do not mix

	finished  bool            // by Finish
	following bool            // a follower is expected to keep the copy current
	limit     staleness.Limit // see Import.MaxStaleness
	checked   uint64          // revision of Pemba up to which no other client has written; 0 means version
}

func digest(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// loadTarget reads the state and the schema of the target.
func (m *Import) loadTarget(ctx context.Context) error {
	if m.Back {
		return m.loadSchema(ctx)
	}
	read, err := pembav1.NewDocumentServiceClient(m.Pemba).GetDocument(ctx, &pembav1.GetDocumentRequest{Consistency: newest(), Key: stateKey})
	if err != nil && status.Code(err) != codes.NotFound {
		return err
	}
	f := read.GetDocument().GetValue().GetStructValue().GetFields()
	m.state = state{
		source: f["source"].GetStringValue(), complete: f["complete"].GetBoolValue(), schema: f["schema"].GetStringValue(),
		position: position{token: f["revision"].GetStringValue()}, version: read.GetDocument().GetVersion(), exported: f["exported"].GetBoolValue(),
		finished: f["finished"].GetBoolValue(), following: f["following"].GetBoolValue(), checked: uint64(f["checked"].GetNumberValue()),
		limit: staleness.Limit{
			Max:    time.Duration(f["max_staleness_seconds"].GetNumberValue() * float64(time.Second)),
			Origin: staleness.Origin(f["max_staleness_origin"].GetStringValue()),
		},
	}
	if at := f["current_as_of"].GetStringValue(); at != "" {
		err := errors.Join(m.state.current.UnmarshalText([]byte(at)), json.Unmarshal([]byte(f["seen"].GetStringValue()), &m.state.position.seen))
		if err != nil && !m.Replace {
			return fmt.Errorf("the document %s is damaged: %w; --replace copies again", stateKey, err)
		}
	}
	return m.loadSchema(ctx)
}

func (m *Import) loadSchema(ctx context.Context) error {
	read, err := v1.NewSchemaServiceClient(m.Pemba).ReadSchema(ctx, &v1.ReadSchemaRequest{})
	if status.Code(err) == codes.NotFound {
		m.stored = &schema.Schema{}
		err = nil
	} else if err == nil {
		m.stored, err = compile(RepairSchema(read.GetSchemaText()))
	}
	return err
}

// errNotAtomic says that the target cannot make a change in one transaction.
var errNotAtomic = errors.New("the change does not fit into one transaction")

// commit writes a schema, updates and the state at one revision, or nothing.
func (m *Import) commit(ctx context.Context, s *schema.Schema, updates []*v1.RelationshipUpdate, next state) (err error) {
	var text *string
	if s != m.stored && s.Canonical() != m.stored.Canonical() {
		text = proto.String(s.Source())
	}
	if m.Back {
		err = m.writeBack(ctx, text, updates)
	} else {
		var since uint64
		next, since = m.stamped(next)
		next.version, err = m.transact(ctx, &pembav1.ImportTransactionRequest{Schema: text, Updates: updates}, next, since)
	}
	if err == nil {
		m.wrote = true
		m.state = next
		m.stored = s
	}
	return err
}

// transact writes a transaction to Pemba, unless another run has taken over. It returns the
// new version of the state.
func (m *Import) transact(ctx context.Context, tx *pembav1.ImportTransactionRequest, s state, soleWriterSince uint64) (version uint64, err error) {
	seen, err := json.Marshal(s.position.seen)
	if err != nil {
		return 0, err
	}
	value, err := structpb.NewValue(map[string]any{
		"source": s.source, "complete": s.complete, "revision": s.position.token, "seen": string(seen),
		"schema": s.schema, "current_as_of": timeText(s.current), "quarantined": len(m.held),
		"following": s.following, "max_staleness_seconds": s.limit.Max.Seconds(), "max_staleness_origin": string(s.limit.Origin),
		"checked": s.checked, "sole_writer_since": strconv.FormatUint(soleWriterSince, 10),
		"discard_through": strconv.FormatUint(m.DiscardThrough, 10),
	})
	if err != nil {
		return 0, err
	}
	mine := m.state.version
	tx.IdempotencyKey = rand.Text()
	tx.Progress = &pembav1.DocumentUpdate{
		Operation: pembav1.DocumentUpdate_OPERATION_WRITE, Key: stateKey, DocumentClass: pembav1.DocumentClass_DOCUMENT_CLASS_OPEN, Value: value, IfVersion: &mine,
	}
	err = m.followBackoff().Do(ctx, func() error {
		written, err := pembav1.NewTransactionServiceClient(m.Pemba).ImportTransaction(ctx, tx)
		version = written.GetDocumentVersion()
		return notAtomic(err)
	})
	switch code := status.Code(err); {
	case refusal.ImportBesideSource.Matches(err):
		return 0, migrate.Conflictf("%v", err)
	case code == codes.FailedPrecondition && refusal.ImportDiverged.Matches(err):
		return 0, migrate.RefuseDiscard(ctx, m.Pemba, fmt.Sprintf("%v; `pemba import spicedb --finish` ends the migration", err))
	case code == codes.FailedPrecondition && m.loadTarget(ctx) == nil && m.state.version != mine:
		if err := m.state.ended(); err != nil {
			return 0, err
		}
		return 0, migrate.Conflictf("another `pemba import spicedb` writes to this Pemba; run one at a time")
	}
	return version, err
}

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// notAtomic converts the refusals that smaller steps avoid: of a size, and of a schema that
// stored relationships are in the way of. It drops their code, so that they are not retried.
func notAtomic(err error) error {
	code := status.Code(err)
	if code == codes.OutOfRange || (code == codes.ResourceExhausted && strings.Contains(err.Error(), "larger than max")) ||
		hasReason(err, v1.ErrorReason_ERROR_REASON_TOO_MANY_UPDATES_IN_REQUEST) || hasReason(err, v1.ErrorReason_ERROR_REASON_SCHEMA_TYPE_ERROR) {
		return fmt.Errorf("%w: %s", errNotAtomic, err.Error())
	}
	return err
}

func hasReason(err error, reason v1.ErrorReason) bool {
	return slices.ContainsFunc(status.Convert(err).Details(), func(detail any) bool {
		info, _ := detail.(*errdetails.ErrorInfo)
		return info.GetReason() == reason.String()
	})
}

const (
	batchUpdates = 10_000
	batchBytes   = 1 << 20
)

// batch is a set of updates. Of several updates of one relationship the last counts.
type batch struct {
	updates []*v1.RelationshipUpdate
	places  map[string]int // in updates, by key
	bytes   int
}

func (b *batch) add(u *v1.RelationshipUpdate) {
	if b.places == nil {
		b.places = map[string]int{}
	}
	k := key(u.GetRelationship())
	if i, ok := b.places[k]; ok {
		b.updates[i] = u
	} else {
		b.places[k] = len(b.updates)
		b.updates = append(b.updates, u)
	}
	b.bytes += proto.Size(u)
}

func (b *batch) full() bool { return b.bytes >= batchBytes || len(b.updates) >= batchUpdates }

func touch(r *v1.Relationship) *v1.RelationshipUpdate {
	return &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: r}
}

func remove(r *v1.Relationship) *v1.RelationshipUpdate {
	return &v1.RelationshipUpdate{
		Operation:    v1.RelationshipUpdate_OPERATION_DELETE,
		Relationship: &v1.Relationship{Resource: r.GetResource(), Relation: r.GetRelation(), Subject: r.GetSubject()},
	}
}
