package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/lib/spool"
	"github.com/pemba-authz/pemba/schema"
)

// validator computes the result of one transaction from the state before it.
type validator struct {
	store    *Store
	db       *database
	tx       *Transaction
	view     view            // of the last revision that is completely written
	in       []*pendingWrite // later transactions, which are still being written
	now      time.Time       // for expirations
	previous *schema.Schema
	schema   *schema.Schema // after the transaction; nil if there is none

	recorded  Moves      // before the transaction
	conflicts *conflicts // nil unless a move is validated on a snapshot

	filter *keyFilter // nil if there is none

	bare    bool               // the resource that is being checked is known to have nothing stored
	byKey   map[string]*change // relationships that are removed or moved before the updates, by forward key
	named   []*change          // all relationships that the transaction names, sorted by key
	changes []*change          // those of them that change

	counts     map[Kind]int64      // before the transaction; nil while it is being applied: then the store has them
	registered map[string]*Counter // counters after the transaction, for those that it changes

	heads          map[string]ChainState // chains after the transaction, for those that it changes
	redacted       map[string]bool       // keys of redacted records
	forgotten      int                   // records removed from chains
	forgottenBytes int                   // the size of their values

	logEnd *logEnd // of the tuple log after the transaction; nil if it has not read one

	applying      bool           // the store's mu is held
	deleteCursors deleteCursors  // of the store; nil unless the transaction is being applied
	swept         []deleteCursor // the progress of its filter deletes
	record        ChangeRecord
	entries       []entry
	outcome       Outcome
}

// timeOf returns the time at which a transaction is validated, in milliseconds. The caller holds mu.
func (s *Store) timeOf(tx *Transaction) int64 {
	if tx.ResetTime {
		return tx.Time.UnixMilli()
	}
	return max(tx.Time.UnixMilli(), s.state.time)
}

func (s *Store) newValidator(rev Revision, tx *Transaction) *validator {
	ms := s.timeOf(tx)
	v := &validator{
		store: s, db: s.db(), tx: tx, view: s.db().backend.view(s.Head()), in: s.pendingWrites, now: fromMillis(ms), deleteCursors: s.deleteCursors,
		byKey: map[string]*change{}, applying: true,
		record: ChangeRecord{
			Revision: rev, Previous: s.state.head, Time: fromMillis(ms), Floor: max(tx.Floor, s.state.floor),
			Hash: s.state.hash, Actor: tx.Actor, Metadata: tx.Metadata, Label: tx.Label, Expiry: len(tx.Expired) > 0,
		},
	}
	v.outcome.Revision = rev
	v.outcome.Time = v.record.Time
	return v
}

// readSchema finds the schema before the transaction and compiles the new one.
func (v *validator) readSchema() error {
	var err error
	var written Revision
	v.previous, written, err = v.db.schemas.at(v.record.Previous)
	if err != nil && !errors.Is(err, ErrNoSchema) {
		return err
	}
	if seen := v.tx.SchemaSeen; seen != nil && written > *seen {
		return &SchemaVersionError{Have: written, Seen: *seen}
	}
	if at := v.tx.NamesChecked; at > 0 && (written > at || len(v.tx.Tuples) > 0) {
		if err := v.overtaken(); err != nil {
			return err
		}
	}
	v.schema = v.previous
	if v.tx.Schema == nil || (v.previous != nil && v.previous.Source() == *v.tx.Schema && !v.tx.claims()) {
		return nil
	}
	if len(*v.tx.Schema) > MaxSchema {
		return fmt.Errorf("the schema has %d bytes; at most %d are allowed", len(*v.tx.Schema), MaxSchema)
	}
	v.schema, err = v.db.schemas.compile(*v.tx.Schema)
	if err == nil && v.tx.OldGuards && v.schema.CaveatComments() {
		err = errCaveatComments
	}
	v.record.Schema = err == nil
	return err
}

func (v *validator) preconditions() error {
	for _, p := range v.tx.Preconditions {
		matched := false
		err := v.matching(&p.Filter, false, func(engine.Relationship, []byte) bool {
			matched = true
			return false
		})
		if err != nil {
			return err
		}
		if matched != p.MustMatch {
			return &PreconditionError{Precondition: p}
		}
	}
	return nil
}

// matching visits the relationships that match a filter, with their encoded traits.
func (v *validator) matching(f *Filter, withExpired bool, visit func(r engine.Relationship, value []byte) bool) error {
	from := v.deleteCursors.from(f)
	if from != nil && (withExpired || v.tx.DeleteExpired) && v.deleteCursors[v.deleteCursors.index(f)].skipped {
		from = nil
	}
	return v.walk(f, from, func(r engine.Relationship, s *scan) (bool, error) {
		value, err := s.value()
		if err != nil {
			return false, err
		}
		if r.Trait, err = decodeTrait(value); err != nil {
			return false, err
		}
		return (!withExpired && !r.Trait.Alive(v.now)) || visit(r, value), nil
	})
}

func (v *validator) filterDeletes() error {
	for i := range v.tx.Deletes {
		d := v.tx.Deletes[i]
		if room := MaxDelete - len(v.byKey); d.Limit == 0 || d.Limit > room {
			d.Limit = room
		}
		n := 0
		var rest *engine.Relationship
		err := v.matching(&d.Filter, v.tx.DeleteExpired, func(r engine.Relationship, value []byte) bool {
			switch {
			case v.tx.DeleteExpired && len(v.byKey) >= MaxDelete:
				n = d.Limit + 1
			case r.Trait.Alive(v.now): // the limit and the count are about what the caller can see
				n++
			}
			if n > d.Limit {
				rest = &r
				return false
			}
			key := forwardKey(nil, &r)
			v.byKey[string(key)] = &change{
				Change: Change{Op: Delete, Relationship: r, Before: r.Trait},
				key:    key, before: bytes.Clone(value), had: true,
			}
			return true
		})
		if err != nil {
			return err
		}
		if n > d.Limit {
			if !d.Partial {
				return &DeleteLimitError{Filter: d.Filter, Limit: d.Limit}
			}
			v.outcome.More = true
			progress := newDeleteCursor(d.Filter, rest)
			progress.skipped = !v.tx.DeleteExpired
			v.swept = append(v.swept, progress)
		}
	}
	return nil
}

// expired removes the relationships in Expired that have expired by the time of the
// transaction.
func (v *validator) expired() error {
	for i := range v.tx.Expired {
		c := &change{key: forwardKey(nil, &v.tx.Expired[i])}
		if v.byKey[string(c.key)] != nil {
			continue
		}
		if err := v.stored(c, false); err != nil {
			return err
		}
		cutoff := v.now
		if t := v.tx.Expired[i].Trait; v.tx.DeleteExpired && t != nil && !t.Expires.IsZero() && t.Expires.Before(cutoff) {
			cutoff = t.Expires
		}
		if c.had && !c.Before.Alive(cutoff) {
			c.Relationship = v.tx.Expired[i]
			v.byKey[string(c.key)] = c
		}
	}
	return nil
}

// updates validates every update, in the order of the keys because that is how
// relationships are stored. If several must be refused, it reports the first in the
// order of the transaction.
func (v *validator) updates() error {
	if len(v.tx.Updates) > 0 && v.schema == nil {
		return ErrNoSchema
	}
	keys, values, refused := v.prepare()
	order := spool.Ascending(keys)
	all := make([]change, len(keys))
	v.named = make([]*change, len(keys), len(keys)+len(v.byKey))
	firsts := sections(len(keys), func(from, to int) (first refusal) {
		g := v.db.backend.gaps(v.view.revision(), to-from)
		defer g.close()
		for n := from; n < to; n++ {
			i := order[n]
			u := &v.tx.Updates[i]
			if n > 0 && bytes.Equal(keys[i], keys[order[n-1]]) {
				first.before(refusal{i, &DuplicateUpdateError{Relationship: u.Relationship}})
				continue
			}
			c := v.byKey[string(keys[i])]
			if c == nil {
				c = &all[n]
				c.key = keys[i]
				if err := v.stored(c, v.filter.lacks(c.key) || g.free(c.key)); err != nil {
					return refusal{-1, err}
				}
				if u.Op == Create && c.had && c.Before.Alive(v.now) {
					first.before(refusal{i, &AlreadyExistsError{Relationship: u.Relationship}})
				}
			} else if u.Op == Create && c.has { // the target of a move
				first.before(refusal{i, &AlreadyExistsError{Relationship: u.Relationship}})
			}
			c.stamped = true
			c.Relationship = u.Relationship
			c.has = u.Op != Delete
			c.after = values[i]
			v.named[n] = c
		}
		return first
	})
	for _, first := range firsts {
		refused.before(first)
	}
	if refused.err != nil || len(v.byKey) == 0 {
		return refused.err
	}
	for _, c := range v.byKey {
		if !c.stamped {
			v.named = append(v.named, c)
		}
	}
	slices.SortFunc(v.named, func(a, b *change) int { return bytes.Compare(a.key, b.key) })
	return nil
}

// refusal is a refused update, with the reason.
type refusal struct {
	update int
	err    error // nil if none is refused
}

// before replaces r by the other refusal if that is of an earlier update.
func (r *refusal) before(other refusal) {
	if other.err != nil && (r.err == nil || other.update < r.update) {
		*r = other
	}
}

// prepare prepares the updates, up to the first one that the schema does not allow.
func (v *validator) prepare() (keys, values [][]byte, refused refusal) {
	before := v.previous
	if before == nil {
		before = v.schema
	}
	updates := v.tx.Updates
	keys = make([][]byte, len(updates))
	values = make([][]byte, len(updates))
	firsts := sections(len(updates), func(from, to int) refusal {
		keysOf(keys[from:to], func(i int) *engine.Relationship { return &updates[from+i].Relationship }, forwardKey)
		for i := from; i < to; i++ {
			var err error
			if values[i], err = checkUpdate(before, v.schema, &updates[i], v.tx.updateRules()); err != nil {
				return refusal{i, &UpdateError{Update: updates[i], Err: err}}
			}
		}
		return refusal{}
	})
	for _, first := range firsts {
		refused.before(first)
	}
	if refused.err != nil {
		keys = keys[:refused.update]
		values = values[:refused.update]
	}
	return keys, values, refused
}

// checkUpdate validates an update and returns the encoded trait.
func checkUpdate(before, after *schema.Schema, u *Update, rules updateRules) ([]byte, error) {
	r := &u.Relationship
	if err := engine.CheckObjectID(r.Resource.ID); err != nil {
		return nil, err
	}
	if !r.Subject.IsWildcard() {
		if err := engine.CheckObjectID(r.Subject.ID); err != nil {
			return nil, err
		}
	}
	switch u.Op {
	case Create, Touch:
		validate := engine.Validate
		if rules.oldValues {
			validate = engine.ValidateOld
		} else if rules.smallContexts {
			validate = engine.ValidateBefore6
		}
		if err := validate(after, *r); err != nil {
			return nil, err
		}
		if rules.smallContexts {
			return encodeTraitUpTo(r.Trait, MaxContext)
		}
		return encodeTrait(r.Trait)
	case Delete:
		// The type of the subject may no longer be allowed. But the names must
		// exist in the schema before, in which the relationship was written.
		err := engine.Validate(before, r.Key())
		if refused := (*engine.SubjectTypeError)(nil); errors.As(err, &refused) {
			err = nil
		}
		return nil, err
	}
	return nil, fmt.Errorf("operation %d is unknown; specify create, touch or delete", u.Op)
}

// change returns what the transaction does to a relationship, nil if it does not
// name it.
func (v *validator) change(key []byte) *change {
	i, ok := slices.BinarySearchFunc(v.named, key, func(c *change, key []byte) int { return bytes.Compare(c.key, key) })
	if !ok {
		return nil
	}
	return v.named[i]
}

// stored finds the relationship as it is before the transaction.
func (v *validator) stored(c *change, absent bool) error {
	for _, f := range slices.Backward(v.in) {
		if p := f.validator.change(c.key); p != nil {
			c.had = p.has
			c.before = p.after
			if p.has {
				c.Before = p.Relationship.Trait
			}
			return nil
		}
	}
	if absent {
		return nil
	}
	found, had, err := v.view.get(c.key)
	if err != nil || !had {
		return err
	}
	c.had = true
	c.before = found.value
	c.Before, err = decodeTrait(found.value)
	return err
}

// settle sorts out the changes, and drops those that change nothing.
func (v *validator) settle() error {
	v.changes = make([]*change, 0, len(v.named))
	for _, c := range v.named {
		if c.had == c.has && bytes.Equal(c.before, c.after) {
			v.outcome.Unchanged++
			continue
		}
		switch {
		case !c.has:
			c.Op = Delete
			c.Relationship.Trait = c.Before
			if c.stamped || v.record.Expiry || c.Before.Alive(v.now) { // see filterDeletes
				v.outcome.Deleted++
			}
		case c.had:
			c.Op = Touch
			v.outcome.Touched++
		default:
			c.Op = Create
			v.outcome.Created++
		}
		if len(c.after) == 0 && c.has {
			c.Relationship.Trait = nil
		}
		v.changes = append(v.changes, c)
	}
	return nil
}
