package largechange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/protocol/importstate"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
)

// movePlan says how a move is written. It holds until the schema changes.
type movePlan struct {
	seen    store.Revision
	atomic  bool
	suspend []string
	refusal error // unless these are suspended
	used    time.Time

	unordered bool // as the caller had asked; the plan does not serve other callers
}

// movePlanAge is how long a plan is kept between batches, because planning reads every source.
const movePlanAge = 30 * time.Second

// Mover writes moves, one batch per call.
type Mover struct {
	*Runner
	plans sync.Map // of movePlan, by store.Move
}

func moveOperation(m store.Move) backend.Operation {
	return importstate.MoveOperation(m.String(), m.Subjects)
}

// planMove returns the conflicts of the whole move, or a way to write it safely.
func (s *Runner) planMove(ctx context.Context, snap *replica.Snapshot, tx store.Transaction) (*movePlan, error) {
	m := tx.Moves[0]
	p := &movePlan{seen: snap.Revision(), unordered: backend.Unordered(ctx)}
	if err := s.validateInParts(ctx, snap, tx); err != nil {
		return nil, err
	}
	state, err := s.SuspensionAt(snap)
	if err != nil {
		return nil, err
	}
	counts, err := snap.Counts(ctx)
	n := int64(0)
	limit := min(s.Replica.MaxAtomic(), store.MaxDelete)
	for k, count := range counts {
		if m.Rewrites(k) {
			n += count
		}
	}
	p.suspend = effect.UnsafeInBatches(state.Original, engine.Renaming(m))
	p.atomic = len(p.suspend) > 0 && n <= int64(limit)
	if len(p.suspend) > 0 && !p.atomic && !p.unordered {
		p.refusal = fmt.Errorf("%d relationships must be moved atomically because moving only some could grant access "+
			"that neither the old nor the new state grants, but the limit is %d", n, limit)
	}
	return p, err
}

// MoveBatch asks for the next batch of a move.
type MoveBatch struct {
	Move       store.Move
	Limit      int             // exceeded if only one transaction is safe
	SchemaSeen *store.Revision // may be nil
	Digest     string          // unless it is empty, it confirms all that remains to be moved

	// UnchangedSince, unless it is nil, is the previous batch of a confirmed move.
	UnchangedSince *store.Revision
}

// Move writes a batch.
func (s *Mover) Move(ctx context.Context, b MoveBatch) (result replica.Result, _ error) {
	if err := refuseKeyWithDigest(apiconv.Header(ctx, headers.IdempotencyKey)); err != nil && b.Digest != "" {
		return result, err
	}
	tx := store.Transaction{Moves: []store.Move{b.Move}, Metadata: map[string]any{"pemba-move": b.Move.String()}}
	produce := func(ctx context.Context) (*Plan, error) {
		p, err := s.countIfConfirmed(ctx, tx, b)
		if err != nil {
			return nil, err
		}
		p.Finish = func(ctx context.Context) (err error) {
			result, err = s.writeBatch(ctx, tx, b, p)
			if _, overtaken := errors.AsType[*store.OvertakenError](err); !overtaken {
				return err
			}
			if b.UnchangedSince != nil {
				return reason.PlanChanged.Errorf(codes.Aborted, "the rest of the move is not what was confirmed, because another client has changed its relationships since revision %d; review it again", *b.UnchangedSince)
			}
			return ErrOutdated
		}
		return p, nil
	}
	err := s.Run(ctx, Job{
		Produce: produce, Digest: b.Digest,
		Contended: "other clients keep changing the relationships to move; stop them, or repeat the move without confirming its plan",
	})
	return result, err
}

func (s *Mover) countIfConfirmed(ctx context.Context, tx store.Transaction, b MoveBatch) (*Plan, error) {
	if b.Digest == "" {
		return &Plan{}, nil
	}
	snap, err := s.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	return s.PlanWrite(ctx, s.MainSchema(), snap, tx)
}

func moveSources(m store.Move) []store.Filter {
	sources := []store.Filter{{ResourceType: m.Type, Relation: m.From}}
	if m.Subjects {
		sources = append(sources, store.Filter{Subject: &store.SubjectFilter{Type: m.Type, Relation: &m.From}})
	}
	return sources
}

// bind makes a transaction of a confirmed move fail if another client has changed the sources.
func (b *MoveBatch) bind(tx *store.Transaction, counted *Plan) {
	switch {
	case b.Digest != "":
		tx.UnnamedSince = counted.At
	case b.UnchangedSince != nil:
		tx.UnnamedSince = *b.UnchangedSince
	default:
		return
	}
	tx.UnchangedMatches = moveSources(b.Move)
}

// suspend is bound like the batch, so that a move which is already outdated fails no checks.
func (s *Mover) suspend(ctx context.Context, b MoveBatch, counted *Plan, p *movePlan) error {
	err := s.WriteSuspension(ctx, func() (*store.Transaction, error) {
		tx, err := s.Suspending(ctx, moveOperation(b.Move), p.suspend, p.refusal)
		if tx != nil {
			b.bind(tx, counted)
		}
		return tx, err
	})
	if err != nil {
		return err
	}
	return s.confirmSuspended(ctx, b.Move, p)
}

func (s *Mover) writeBatch(ctx context.Context, tx store.Transaction, b MoveBatch, counted *Plan) (replica.Result, error) {
	m := b.Move
	p, err := s.plan(ctx, tx, b.SchemaSeen)
	if err == nil && p.refusal != nil {
		err = s.suspend(ctx, b, counted, p)
	}
	if err != nil {
		return replica.Result{}, err
	}
	tx.SchemaSeen = &p.seen
	if !p.atomic {
		tx.MoveLimit = b.Limit
	}
	b.bind(&tx, counted)
	key := apiconv.Header(ctx, headers.IdempotencyKey)
	if b.Digest != "" {
		key = "" // each plan has another transaction
	}
	result, err := s.ProposeKeyed(ctx, tx, key)
	p.used = s.Now()
	if err == nil && result.More {
		s.keepPlan(m, *p)
	} else if err == nil && !result.Repeated {
		err = s.EndSuspension(ctx, moveOperation(m))
	}
	return result, err
}

// keepPlan keeps a plan for the next batch, and frees those of abandoned moves.
func (s *Mover) keepPlan(m store.Move, p movePlan) {
	for move, other := range s.plans.Range {
		if p.used.Sub(other.(movePlan).used) >= movePlanAge {
			s.plans.Delete(move)
		}
	}
	s.plans.Store(m, p)
}

func (s *Mover) plan(ctx context.Context, tx store.Transaction, seen *store.Revision) (*movePlan, error) {
	if err := s.CheckWrite(ctx, &tx); err != nil {
		return nil, err
	}
	snap, err := s.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	stored, written, err := snap.SchemaRevision()
	if err != nil {
		return nil, err
	}
	if seen != nil && written > *seen && s.SuspensionOf(stored).Operation != moveOperation(tx.Moves[0]) {
		return nil, &store.SchemaVersionError{Have: written, Seen: *seen}
	}
	kept, _ := s.plans.LoadAndDelete(tx.Moves[0])
	if p, ok := kept.(movePlan); ok && p.unordered == backend.Unordered(ctx) && written <= p.seen && s.Now().Sub(p.used) < movePlanAge {
		return &p, nil
	}
	return s.planMove(ctx, snap, tx)
}

// confirmSuspended adopts the schema that suspend wrote. After any other, the batch is refused.
func (s *Mover) confirmSuspended(ctx context.Context, m store.Move, p *movePlan) error {
	snap, err := s.SnapshotForWrite(ctx, 0)
	if err != nil {
		return err
	}
	defer snap.Close()
	state, err := s.SuspensionAt(snap)
	if err == nil && state.Covers(effect.UnsafeInBatches(state.Original, engine.Renaming(m))) {
		p.seen = snap.Revision()
		p.refusal = nil
	}
	return err
}

// Finish removes the record of a move, so that its relations are independent again.
func (s *Mover) Finish(ctx context.Context, m store.Move) (replica.Result, error) {
	snap, err := s.SnapshotForWrite(ctx, 0)
	if err != nil {
		return replica.Result{}, err
	}
	defer snap.Close()
	recorded, err := snap.RecordedMoves()
	doc, _, fault := snap.Document(store.MovesKey)
	if err := cmp.Or(err, fault); err != nil {
		return replica.Result{}, err
	}
	rest := slices.DeleteFunc(slices.Clone(recorded), func(o store.Move) bool {
		return o.Type == m.Type && ((o.From == m.From && o.To == m.To) || (o.From == m.To && o.To == m.From))
	})
	if len(rest) == len(recorded) {
		return replica.Result{}, backend.FailedPrecondition("the move %.400s is not recorded; recorded moves: %v", m, recorded)
	}
	s.plans.Clear()
	u := rest.Document()
	u.IfVersion = &doc.Version
	return s.ProposeKeyed(backend.WithWriter(ctx, backend.ByMove), store.Transaction{Documents: []store.DocumentUpdate{u}}, "")
}
