package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/request/scope"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// checkNumbers refuses a write with a context that has a rounded number for an
// integer parameter. The check must happen before the write enters the log, because
// there all numbers are text.
func (a *admission) checkNumbers(ctx context.Context) error {
	for r := range apiconv.OfUpdates(a.tx.Updates) {
		if r.Trait == nil || len(r.Trait.Context) == 0 {
			continue
		}
		if err := checkRounded(ctx, a.stored, r.Trait.Caveat, r.Trait.Context); err != nil {
			return fmt.Errorf("%s: %w", r.Key(), err)
		}
	}
	for i, g := range a.tx.Guards {
		if err := checkRounded(ctx, a.stored, "", g.Context); err != nil {
			return fmt.Errorf("guard %d: %w", i, err)
		}
	}
	return nil
}

// checkRounded applies checkNumbers to the values for one caveat, or for any if name is "".
func checkRounded(ctx context.Context, s *schema.Schema, name string, values map[string]any) error {
	if !apiconv.Rounded(values) {
		return nil
	}
	for _, c := range s.Caveats() {
		if name != "" && c.Name != name {
			continue
		}
		for _, p := range c.Params {
			if v := values[p.Name]; !apiconv.Rounded(v) || !strings.Contains(p.Type.String(), "int") {
				continue
			}
			if err := c.Program.CheckContext(map[string]any{p.Name: values[p.Name]}, false); err != nil {
				if name == "" && !scope.Of(ctx).Type(c.Name) { // it may be another team's caveat
					return apiconv.Invalid("context: %q has a number that is too large to be exact; send it as a string", p.Name)
				}
				return err
			}
		}
	}
	return nil
}

// Propose writes a transaction for the request that ctx belongs to.
func (s *Backend) Propose(ctx context.Context, tx store.Transaction) (replica.Result, error) {
	result, err := s.ProposeKeyed(ctx, tx, apiconv.Header(ctx, headers.IdempotencyKey))
	if failed, ok := errors.AsType[*store.PreconditionError](err); ok && failed.Precondition.MustMatch {
		err = cmp.Or(s.recordRefusedDeletes(ctx, tx.Updates, failed.Precondition.Filter), err)
	}
	return result, err
}

// recordRefusedDeletes commits an empty revision for the deletes that were refused because their
// relationships are missing. Callers take that for "already revoked", so an undo must not restore them.
func (s *Backend) recordRefusedDeletes(ctx context.Context, updates []store.Update, missing store.Filter) error {
	var record store.Transaction
	for _, u := range updates {
		if u.Op == store.Delete && missing.Matches(&u.Relationship) {
			record.PartOf = append(record.PartOf, store.Deletion{Filter: store.FilterFor("", u.Relationship)})
		}
	}
	if len(record.PartOf) == 0 {
		return nil
	}
	_, err := s.ProposeKeyed(ctx, record, "")
	return err
}

// ProposeKeyed admits and commits a transaction, again if a schema or a claim overtakes it. The
// idempotency key may be empty. A client's schema goes through WriteSchema.
func (s *Backend) ProposeKeyed(ctx context.Context, tx store.Transaction, key string) (result replica.Result, err error) {
	if c := CallOf(ctx); c != nil && c.OnlyDryRun {
		return result, errDryRunWrites
	}
	if writerOf(ctx) != bySuspension { // permissions must not stay suspended for a key's debt
		if err := s.Access.AwaitRate(ctx); err != nil {
			return result, err
		}
	}
	err = s.retry(ctx, func() (bool, error) {
		a, err := s.admit(ctx, tx)
		if err != nil {
			return false, err
		}
		result, err = a.commit(ctx, key)
		_, moved := errors.AsType[*store.SchemaMovedError](err)
		return (moved && tx.Schema == nil) || (schemaReplaced(err) && tx.SchemaSeen == nil), err
	})
	if err == nil && writerOf(ctx) == byClient && len(tx.Updates)+len(tx.Deletes) > 0 {
		s.recordSwitch(ctx)
	}
	return result, err
}

const (
	// MaxAttempts is generous, because each failure means that another write succeeded, and a
	// writer on the leader usually beats one on a follower.
	MaxAttempts  = 200
	retryBackoff = 20 * time.Millisecond
)

var errDryRunWrites = errors.New("a dry run has tried to write; nothing was written")

var errSchemaChanges = &replica.UnavailableError{Msg: "the schema is being changed concurrently; retry the request"}

// retry repeats an attempt for as long as a schema write overtakes it.
func (s *Backend) retry(ctx context.Context, attempt func() (overtaken bool, _ error)) error {
	for range MaxAttempts {
		if overtaken, err := attempt(); !overtaken {
			return err
		}
		select {
		case <-time.After(rand.N(retryBackoff)):
		case <-ctx.Done():
			return ctx.Err()
		}
		if _, _, err := s.StoredSchema(ctx); err != nil { // waits until this node has that schema
			return err
		}
	}
	return errSchemaChanges
}

func schemaReplaced(err error) bool {
	_, ok := errors.AsType[*store.SchemaVersionError](err)
	return ok
}

// commit submits an admitted transaction, and accounts for it.
func (a *admission) commit(ctx context.Context, key string) (replica.Result, error) {
	ctx, end := a.StartSpan(ctx, "replica.Propose")
	defer end()
	tx := a.tx
	if writerOf(ctx) == ByPortal { // an action may end its caller's session, and continue
		return a.Replica.AnyClock().Propose(ctx, replica.Proposal{Tx: *tx, RequestID: RequestID(ctx)})
	}
	if err := a.Access.RecheckIfOld(ctx); err != nil {
		return replica.Result{}, err
	}
	if a.claims {
		key = "" // a repetition is no longer a claim, so it would not match; if_version stops it
	}
	tx.Actor = cmp.Or(CallerName(ctx), tx.Actor)
	addChangeID(ctx, tx)
	proposal := replica.Proposal{Tx: *tx, IdempotencyKey: key, Identity: tx.Actor, RequestID: RequestID(ctx)}
	metadata, err := withAttribution(ctx, tx.Metadata)
	if err != nil {
		return replica.Result{}, err
	}
	proposal.Tx.Metadata = metadata
	if a.restores(ctx) {
		proposal.Tx.Actor = store.RestoredBy(tx.Actor)
	}
	result, err := a.Replica.AnyClock().Propose(ctx, proposal)
	if err != nil {
		if len(tx.Updates) > 0 {
			err = WithoutSchema(err, tx.Updates[0].Relationship)
		}
		return result, err
	}
	CallOf(ctx).noteDeletions(tx, result.Revision, result.Deleted)
	switch {
	case result.Repeated:
	case len(tx.Moves) > 0: // each is also counted as created
		a.Access.Charge(ctx, result.Deleted)
	default:
		a.Access.Charge(ctx, result.Created+result.Touched+result.Deleted)
	}
	return result, nil
}

// WithoutSchema replaces the error for a missing schema by the one for an unknown
// type, so that callers see the same error in both cases.
func WithoutSchema(err error, first engine.Relationship) error {
	if errors.Is(err, store.ErrNoSchema) {
		return &engine.UnknownTypeError{Type: first.Resource.Type}
	}
	return err
}

// ToTransaction converts a write request with at most a number of updates.
func (s *Backend) ToTransaction(r *v1.WriteRelationshipsRequest, most int) (store.Transaction, error) {
	var tx store.Transaction
	if len(r.Updates) > most {
		return tx, apiconv.TooMany(v1.ErrorReason_ERROR_REASON_TOO_MANY_UPDATES_IN_REQUEST, "update", len(r.Updates), most)
	}
	var err error
	if tx.Preconditions, err = apiconv.ToPreconditions(r.OptionalPreconditions, s.Limits.Preconditions); err != nil {
		return tx, err
	}
	if tx.Metadata, err = apiconv.ToMetadata(r.OptionalTransactionMetadata, s.Limits.Metadata); err != nil {
		return tx, err
	}
	tx.Updates = make([]store.Update, len(r.Updates))
	for i, u := range r.Updates {
		if tx.Updates[i], err = apiconv.ToUpdate(u); err != nil {
			return tx, fmt.Errorf("update %d: %w", i, err)
		}
	}
	return tx, nil
}

// ProposeOnce is Propose for a request that also has a field for the idempotency key.
func (s *Backend) ProposeOnce(ctx context.Context, tx store.Transaction, field string) (replica.Result, error) {
	key, err := IdempotencyKey(ctx, field)
	if err != nil {
		return replica.Result{}, err
	}
	return s.ProposeKeyed(ctx, tx, key)
}

// IdempotencyKey returns that of a request's field or of its header, or "".
func IdempotencyKey(ctx context.Context, field string) (string, error) {
	header := apiconv.Header(ctx, headers.IdempotencyKey)
	if field != "" && header != "" && header != field {
		return "", apiconv.Invalid("the request has the idempotency key %.80q in a field and %.80q in its header; specify one of them", field, header)
	}
	key := cmp.Or(field, header)
	if len(key) > apiconv.MaxIdempotencyKey {
		return "", apiconv.Oversized("the idempotency key has %d bytes; at most %d are allowed", len(key), apiconv.MaxIdempotencyKey)
	}
	return key, nil
}
