package server

import (
	"context"
	"errors"
	"fmt"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/server/replica"
	"github.com/pemba-authz/pemba/server/store"
)

// idempotencyKey is the request header with a key for a write. If the client sends
// the write again with the same key, it is not written twice.
const idempotencyKey = "idempotency-key"

// fullyConsistent is the consistency that includes all earlier writes.
var fullyConsistent = &v1.Consistency{Requirement: &v1.Consistency_FullyConsistent{FullyConsistent: true}}

// propose writes a transaction for the request that ctx belongs to.
func (s *Server) propose(ctx context.Context, tx store.Transaction) (replica.Result, error) {
	return s.proposeKeyed(ctx, tx, header(ctx, idempotencyKey))
}

// proposeKeyed is propose with an idempotency key; "" means none.
func (s *Server) proposeKeyed(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	if err := checkStoreDocuments(ctx, &tx); err != nil {
		return replica.Result{}, err
	}
	tx.Actor = caller(ctx)
	seen := tx.SchemaSeen
	for range reservedTries {
		tx.SchemaSeen = seen
		if err := s.checkReserved(ctx, &tx); err != nil {
			return replica.Result{}, err
		}
		result, err := s.proposeChecked(ctx, tx, key)
		if _, replaced := errors.AsType[*store.SchemaVersionError](err); !replaced || seen != nil {
			return result, err
		}
	}
	return replica.Result{}, errSchemaChanges
}

// proposeChecked writes a transaction that was already checked for reserved names.
func (s *Server) proposeChecked(ctx context.Context, tx store.Transaction, key string) (replica.Result, error) {
	if err := s.recheckIfOld(ctx); err != nil {
		return replica.Result{}, err
	}
	ctx, end := s.startSpan(ctx, "replica.Propose")
	defer end()
	result, err := s.replica.Propose(ctx, replica.Proposal{Tx: tx, RetryKey: key, Identity: tx.Actor, RequestID: requestID(ctx)})
	if len(tx.Updates) > 0 {
		err = withoutSchema(err, tx.Updates[0].Relationship)
	}
	return result, err
}

// withoutSchema replaces the error for a missing schema by the one for an unknown
// type, so that callers see the same error in both cases.
func withoutSchema(err error, first engine.Relationship) error {
	if errors.Is(err, store.ErrNoSchema) {
		return &engine.UnknownTypeError{Type: first.Resource.Type}
	}
	return err
}

// checkFilter returns an error if a filter has names that the schema does not
// define, or a permission instead of a relation.
func checkFilter(s *schema.Schema, f store.Filter) error {
	if f.ResourceType != "" {
		if err := checkFilterNames(s, f.ResourceType, f.Relation, true); err != nil {
			return err
		}
	}
	if sub := f.Subject; sub != nil {
		relation := ""
		if sub.Relation != nil {
			relation = *sub.Relation
		}
		return checkFilterNames(s, sub.Type, relation, false)
	}
	return nil
}

// checkFilterNames looks up a type and, if it is given, the relation.
func checkFilterNames(s *schema.Schema, typeName, relation string, stored bool) error {
	if relation == "" {
		return engine.CheckType(s, typeName)
	}
	r, err := engine.Resolve(s, typeName, relation)
	if err != nil {
		return err
	}
	if stored && r.IsPermission() {
		return &notRelationError{typeName, relation}
	}
	return nil
}

// filterOf converts the filter of a request, and checks it against the schema.
func filterOf(s *schema.Schema, f *v1.RelationshipFilter) (store.Filter, error) {
	out, err := toFilter(f)
	if err == nil {
		err = checkFilter(s, out)
	}
	return out, err
}

// ReadRelationships streams the relationships that a filter selects and that have
// not expired, in the order of the index that fits the filter.
func (p *permissionsService) ReadRelationships(r *v1.ReadRelationshipsRequest, out grpc.ServerStreamingServer[v1.ReadRelationshipsResponse]) error {
	if err := checkLimit(r.OptionalLimit, p.limits.PageLimit); err != nil {
		return err
	}
	if _, err := toFilter(r.RelationshipFilter); err != nil {
		return err
	}
	a, cursors, place, err := p.resumeReadView(out.Context(), r, r.Consistency, r.OptionalCursor, nil)
	if err != nil {
		return err
	}
	defer a.Close()
	done, err := p.work(out.Context(), longWork)
	if err != nil {
		return err
	}
	defer done()
	filter, err := filterOf(a.engine.Schema, r.RelationshipFilter)
	if err != nil {
		return err
	}
	sent, token := uint32(0), a.token()
	return a.relationships(out.Context(), filter, place, func(found engine.Relationship) (bool, error) {
		relationship, err := writable(a.engine.Schema, found)
		if err != nil {
			return false, err
		}
		sent++
		return sent != r.OptionalLimit, out.Send(&v1.ReadRelationshipsResponse{
			ReadAt: token, Relationship: relationship, AfterResultCursor: cursors.at(found.Key().String()),
		})
	})
}

// readPause is the number of relationships that are read between two pauses.
const readPause = 128

// relationships calls each for every relationship that a filter selects and that
// has not expired. It starts after the place of a cursor, and stops when each
// returns false or an error.
func (a *readView) relationships(ctx context.Context, f store.Filter, place string, each func(engine.Relationship) (bool, error)) error {
	var after *engine.Relationship
	if place != "" {
		last, err := engine.ParseRelationship(place)
		if err != nil {
			return errMalformedCursor
		}
		after = &last
	}
	n := 0
	for r, err := range a.snap.Relationships(ctx, f, after) {
		if err != nil {
			return err
		}
		if n++; n%readPause == 0 {
			if err := pause(ctx); err != nil {
				return err
			}
		}
		if !r.Trait.Alive(a.engine.Now) {
			continue
		}
		if more, err := each(r); err != nil || !more {
			return err
		}
	}
	return nil
}

// WriteRelationships writes all updates or none.
func (p *permissionsService) WriteRelationships(ctx context.Context, r *v1.WriteRelationshipsRequest) (*v1.WriteRelationshipsResponse, error) {
	most := p.limits.Updates
	if len(r.Updates) > most && p.repeats.has(caller(ctx), r) {
		most = len(r.Updates)
	}
	tx, err := p.writeTransaction(r, most)
	if err != nil {
		return nil, err
	}
	if err := p.checkFilters(ctx, &tx); err != nil {
		return nil, err
	}
	if err := p.checkNumbers(ctx, ofUpdates(tx.Updates), nil); err != nil {
		return nil, err
	}
	result, err := p.propose(ctx, tx)
	if err != nil {
		return nil, err
	}
	return &v1.WriteRelationshipsResponse{WrittenAt: fromToken(result.Token)}, nil
}

// writeTransaction converts a write request with at most a number of updates.
func (s *Server) writeTransaction(r *v1.WriteRelationshipsRequest, most int) (store.Transaction, error) {
	var tx store.Transaction
	if len(r.Updates) > most {
		return tx, tooMany(v1.ErrorReason_ERROR_REASON_TOO_MANY_UPDATES_IN_REQUEST, "update", len(r.Updates), most)
	}
	var err error
	if tx.Preconditions, err = toPreconditions(r.OptionalPreconditions, s.limits.Preconditions); err != nil {
		return tx, err
	}
	if tx.Metadata, err = toMetadata(r.OptionalTransactionMetadata, s.limits.Metadata); err != nil {
		return tx, err
	}
	tx.Updates = make([]store.Update, len(r.Updates))
	for i, u := range r.Updates {
		if tx.Updates[i], err = toUpdate(u); err != nil {
			return tx, fmt.Errorf("update %d: %w", i, err)
		}
	}
	return tx, nil
}

// checkFilters returns an error if a filter or a delete does not fit the newest schema.
// What the filters select is determined later, when the transaction is applied.
func (s *Server) checkFilters(ctx context.Context, tx *store.Transaction) error {
	if err := s.checkDeletes(ctx, tx.Updates); err != nil {
		return err
	}
	if len(tx.Preconditions)+len(tx.Deletes) == 0 {
		return nil
	}
	a, err := s.newReadView(ctx, fullyConsistent, nil)
	if err != nil {
		return err
	}
	defer a.Close()
	for _, d := range tx.Deletes {
		if err := checkFilter(a.engine.Schema, d.Filter); err != nil {
			return err
		}
		if err := a.checkDeleteFilter(ctx, d.Filter); err != nil {
			return err
		}
	}
	for i, p := range tx.Preconditions {
		if err := checkFilter(a.engine.Schema, p.Filter); err != nil {
			return fmt.Errorf("precondition %d: %w", i, err)
		}
	}
	return nil
}
