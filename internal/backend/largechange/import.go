package largechange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/analysis/effect"
	"github.com/pemba-authz/pemba/internal/backend"
	"github.com/pemba-authz/pemba/internal/change/bulk"
	"github.com/pemba-authz/pemba/internal/protocol/changeid"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// Import is a stream of updates.
type Import struct {
	Target   Target
	Receive  func() ([]store.Update, error) // ends with io.EOF
	Progress func(backend.Written) error    // after each transaction; may be nil

	// ChangeID, unless it is nil, is read after the input. Unless it is 0, the remaining transactions
	// have it instead of the call's.
	ChangeID *changeid.ID

	Op            store.Op // of all updates; 0 if they may differ
	PartSize      int
	Atomic        int                   // if not 0, a stream up to this length is one transaction
	AtomicBytes   int64                 // if not 0, a transaction of such a stream has at most this size
	Contiguous    bool                  // the updates of a resource follow each other
	SkipIdentical bool                  // a create is skipped if it is stored with the same trait
	AfterInput    bool                  // nothing is written before the input has ended
	Document      *store.DocumentUpdate // written by every transaction, on the version of the one before
}

type importer struct {
	sequence
	Import
	pending  *bulk.Spool
	limit    int  // of pending
	small    bool // pending is flushed at smallPartSize
	last     engine.Object
	spooling bool         // the rest must be reordered
	begun    bool         // see beginChange
	changeID changeid.ID  // 0 for that of the call
	model    *modelImport // nil without a new model
	writing  errgroup.Group
}

// Import writes a stream while it arrives if any order is safe, and otherwise after its end.
func (s *Runner) Import(ctx context.Context, in Import) (_ backend.Written, err error) {
	w := &importer{
		sequence: sequence{Runner: s, target: in.Target, done: backend.Written{What: "imported"}, progress: in.Progress},
		Import:   in, pending: s.NewSpool(store.Touch), limit: cmp.Or(in.Atomic, in.PartSize),
	}
	defer w.pending.Close()
	if in.Target.Store() != nil {
		if err := refuseOwnKey(w.key(ctx), "an import into a store", "it can simply be repeated"); err != nil && !in.AfterInput {
			return w.done, err
		}
		w.keyless = true
	}
	w.model, err = w.newModelImport(ctx)
	if w.model != nil {
		defer w.model.held.Close()
	}
	if err == nil {
		err = s.Run(ctx, Job{Produce: w.produce})
	}
	return w.done, err
}

func (w *importer) receive(ctx context.Context) error {
	for {
		updates, err := w.Receive()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err == nil && len(updates) == 0 { // the input is idle
			err = w.writing.Wait()
		} else if err == nil {
			err = w.Target.admit(ctx, new(w.transaction(updates)))
		}
		for i := 0; i < len(updates) && err == nil; i++ {
			err = w.add(ctx, updates[i:i+1])
		}
		if err != nil {
			return err
		}
	}
}

func (w *importer) add(ctx context.Context, one []store.Update) error {
	if w.model.holds(&one[0], w.Replica.MaxAtomic()) {
		return w.model.held.Add(one...)
	}
	w.spooling = w.spooling || w.isOversized()
	if resource := one[0].Relationship.Resource; !w.spooling && w.isFull(resource) {
		if err := w.flush(ctx); err != nil {
			return err
		}
	}
	w.last = one[0].Relationship.Resource
	return w.pending.Add(one...)
}

// isOversized reports whether the pending updates must be split to fit in memory.
func (w *importer) isOversized() bool {
	return w.AtomicBytes > 0 && w.pending.Bytes() > w.AtomicBytes
}

// isFull ends a nearly full transaction between resources, because constraints may connect
// the relationships of one.
func (w *importer) isFull(next engine.Object) bool {
	n := w.pending.Len()
	if w.small && n >= smallPartSize && (!w.Contiguous || next != w.last) {
		return true
	}
	return n >= w.limit || (w.Atomic == 0 && w.pending.Bytes() >= bulk.PartBytes) || (w.Contiguous && n >= w.limit-w.limit/10 && next != w.last)
}

// flush starts to write the pending updates, unless later ones may have to precede them.
func (w *importer) flush(ctx context.Context) error {
	// The next read would otherwise wait for the import's own write, and so make its parts small.
	if err := w.writing.Wait(); err != nil {
		return err
	}
	schemas, err := w.newestSchemas(ctx, w.Target)
	if err != nil {
		return err
	}
	w.spooling = w.AfterInput || !w.allowsAnyOrder(schemas)
	if w.spooling {
		return nil
	}
	w.beginChange()
	part, err := w.pending.Updates()
	w.pending.Close()
	if err != nil {
		return err
	}
	size, err := w.nextPartSize(ctx, &w.sequence, w.PartSize)
	if err != nil {
		return err
	}
	w.small = size < w.PartSize
	w.writing.Go(func() error { return w.write(backend.InBackground(ctx), part, true, false) })
	w.limit = w.PartSize
	if w.Atomic > 0 { // two such parts would take too much memory
		return w.writing.Wait()
	}
	return nil
}

// beginChange is called for an import of several transactions. The updates that it has so far
// identify it, because it may write before the input ends. One with a document cannot be undone.
func (w *importer) beginChange() {
	if !w.begun && w.Document == nil {
		w.labels = backend.NewLabeler(w.change().Operation)
	}
	w.begun = true
}

func (w *importer) allowsAnyOrder(schemas []*schema.Schema) bool {
	onlyAdds := w.Op == store.Create || (w.Op == store.Touch && len(bulk.KindsWithTraits(schemas...)) == 0)
	constrains := func(s *schema.Schema) bool { return slices.ContainsFunc(s.Types(), requiresRelationship) }
	return onlyAdds && len(effect.Model{Schemas: schemas}.Excluding()) == 0 && (w.Contiguous || !slices.ContainsFunc(schemas, constrains))
}

func requiresRelationship(t *schema.Type) bool {
	return slices.ContainsFunc(t.Constraints, func(c *schema.Constraint) bool { return c.Kind == schema.AtLeastOne })
}

func (w *importer) change() Change {
	return Change{
		Operation: backend.Operation{Name: "import", Input: fmt.Sprintf("%d-%08x", w.pending.Len(), w.pending.Checksum())},
		Target:    w.Target, Updates: w.pending, PartSize: w.PartSize, Check: w.check, sequence: &w.sequence,
		Write: func(ctx context.Context, part []store.Update, last bool) error {
			return w.write(ctx, part, false, last)
		},
	}
}

// produce returns what could not be written while it arrived. No concurrent write outdates that.
func (w *importer) produce(ctx context.Context) (*Plan, error) {
	err := w.receive(ctx)
	if err := cmp.Or(w.writing.Wait(), err); err != nil {
		return nil, err
	}
	if w.ChangeID != nil {
		w.changeID = *w.ChangeID
	}
	c := w.change()
	if w.Document != nil {
		c.Operation = backend.Operation{Name: "import for " + w.Document.Key}
	}
	w.done.Total = w.done.Count + w.done.Unchanged + uint64(w.pending.Len())
	p := &Plan{Change: c, Atomic: !w.isOversized() && (!w.spooling || w.pending.Len() <= w.Atomic)}
	if p.Atomic {
		p.Write = func(ctx context.Context, part []store.Update, last bool) error {
			return w.write(ctx, part, true, last)
		}
	} else {
		w.beginChange()
		err = w.anchor(ctx, &p.Change)
	}
	if err == nil && w.model != nil {
		err = w.planModel(ctx, p)
	}
	return p, err
}

func (w *importer) check(u *store.Update, exists, identical bool) error {
	if u.Op == store.Create && exists && (!identical || !w.SkipIdentical) {
		return &store.AlreadyExistsError{Relationship: w.Target.Store().Plain(u.Relationship)}
	}
	return nil
}

func (w *importer) transaction(updates []store.Update) store.Transaction {
	tx := store.Transaction{Updates: updates, Bulk: true}
	if w.Document != nil {
		tx.Documents = []store.DocumentUpdate{*w.Document}
	}
	return tx
}

func (w *importer) write(ctx context.Context, part []store.Update, inOrder, last bool) (err error) {
	count := len(part)
	if w.SkipIdentical {
		part, count, err = w.withoutIdentical(ctx, part)
	}
	if err == nil && len(part) <= DefaultPartSize && w.proposed > 0 {
		err = w.awaitMemory(ctx)
	}
	if err == nil && len(part) == 0 && last && w.labels.Open() {
		return w.endChange(ctx)
	}
	if err != nil || len(part) == 0 {
		return err
	}
	result, err := w.proposeDistinct(ctx, part, w.labels.Next(last))
	if err != nil {
		return err
	}
	w.done.Next = fmt.Sprintf("continue after the first %d, or repeat the whole import if it had an idempotency key", w.done.Count+uint64(count))
	if !inOrder { // the count is no position in the stream, so it gets another name
		w.done.What = "written"
		w.done.Next = "they were reordered, so repeat the whole import with its idempotency key, or with `pemba relationship import` (add --resume to --create)"
	}
	return w.committed(ctx, result, count)
}

// proposeDistinct looks for duplicates only after the store has found one.
func (w *importer) proposeDistinct(ctx context.Context, part []store.Update, label store.Label) (replica.Result, error) {
	ctx, end := w.StartSpan(ctx, "replica.Commit")
	defer end()
	tx := w.transaction(part)
	tx.Label = label
	tx.Label.ChangeID = uint64(w.changeID)
	if w.Document != nil && w.done.Revision != 0 {
		tx.Documents[0].IfVersion = new(w.done.Revision)
	}
	result, err := w.propose(ctx, tx)
	twice, ok := errors.AsType[*store.DuplicateUpdateError](err)
	if !ok {
		return result, err
	}
	last := make(map[engine.Relationship]int, len(part))
	for i, u := range part {
		if _, seen := last[u.Relationship.Key()]; seen && u.Op == store.Create {
			return result, &store.AlreadyExistsError{Relationship: twice.Relationship}
		}
		last[u.Relationship.Key()] = i
	}
	tx.Updates = nil
	for i, u := range part {
		if last[u.Relationship.Key()] == i {
			tx.Updates = append(tx.Updates, u)
		}
	}
	return w.propose(ctx, tx)
}

// withoutIdentical removes the creates of stored relationships, and counts the other updates.
// One that may restrict access becomes a touch instead, so that an undo sees the request.
func (w *importer) withoutIdentical(ctx context.Context, part []store.Update) (rest []store.Update, count int, _ error) {
	snap, err := w.SnapshotForWrite(ctx, 0)
	if err != nil {
		return nil, 0, err
	}
	defer snap.Close()
	schemas, err := w.Target.schemas(ctx, snap)
	if err != nil {
		return nil, 0, err
	}
	excluding := effect.Model{Schemas: schemas}.Excluding()
	for _, u := range part {
		r := &u.Relationship
		switch trait, stored, err := snap.Find(r.Resource, r.Relation, r.Subject); {
		case err != nil:
			return nil, 0, err
		case u.Op != store.Create || !stored || effect.Replacing(trait, r.Trait) != 0:
			rest = append(rest, u)
			count++
		case r.Trait != nil || excluding[effect.KindOf(r)]:
			rest = append(rest, store.Update{Op: store.Touch, Relationship: *r})
		}
	}
	w.done.Unchanged += uint64(len(part) - count)
	return rest, count, nil
}
