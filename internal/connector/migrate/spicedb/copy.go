package spicedb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/schema"
)

const (
	keptBytes   = 8 << 20 // a larger side of a difference is read again, not kept in memory
	atomicBytes = 4 << 20 // Pemba's largest transaction
)

// side is the relationships that only the source has, or only the target.
type side struct {
	kept batch // incomplete above keptBytes
	read func(visitor) error
}

func (s *side) keep(r *v1.Relationship) {
	if s.kept.bytes <= keptBytes {
		s.kept.add(touch(r))
	}
}

func (s *side) each(f visitor) error {
	if s.kept.bytes > keptBytes {
		return s.read(f)
	}
	for _, u := range s.kept.updates {
		if err := f(u.Relationship); err != nil {
			return err
		}
	}
	return nil
}

// difference is what makes the target equal to the source.
type difference struct {
	missing, surplus side
	written, deleted int // a relationship that changes counts as written only
}

// Copy makes Pemba's schema and relationships those of the source. It returns how many
// relationships it wrote and deleted.
func (m *Import) Copy(ctx context.Context) (written, deleted int, err error) {
	found := m.newFindings(true)
	began := time.Now()
	d, err := m.compare(ctx, found)
	if err != nil {
		return 0, 0, err
	}
	m.scanTime = time.Since(began)
	m.obstacles = found.obstacles
	m.held = found.held
	// Once there was a complete copy, following must deliver revocations whatever else comes.
	following := m.Forever && m.state.source == m.Source.Name && m.state.position.token != ""
	if m.obstacles > 0 && !m.Quarantine && !following {
		return 0, 0, fmt.Errorf("%w (%d, listed above), so nothing was written: correct them at the source, or pass --quarantine", ErrObstacles, m.obstacles)
	}
	final, err := withPlaceholders(m.schema, m.held)
	if err != nil {
		return 0, 0, err
	}
	done := state{
		source: m.Source.Name, complete: true, schema: digest(m.Source.Schema),
		position: positionOf(m.Source.revision.GetToken()), current: m.Source.readAt,
	}
	if err = m.copyAtOnce(ctx, d, final, done); errors.Is(err, errNotAtomic) {
		if err = m.copyInSteps(ctx, d, final, done); err == nil {
			m.Reporter.Note("%s is serving again", m.target())
		} else if isSuspended(m.stored) {
			m.Reporter.Note("%s stays suspended until a run completes the copy", m.target())
		}
	}
	return d.written, d.deleted, err
}

// compare reads both sides, and writes nothing.
func (m *Import) compare(ctx context.Context, found *findings) (*difference, error) {
	keys := migrate.NewInventory()
	stored, _, err := m.inventory(ctx, func(r *v1.Relationship) { keys.Add(key(r)) })
	if err != nil {
		return nil, err
	}
	keys.Seal()
	d := &difference{}
	d.missing.read = func(f visitor) error {
		return m.eachMissing(ctx, stored, "relationships read again", m.newFindings(false), f)
	}
	d.surplus.read = func(f visitor) error { return m.eachSurplus(ctx, stored, f) }
	err = m.eachMissing(ctx, stored, "relationships examined", found, func(r *v1.Relationship) error {
		k := key(r)
		if _, repeated := d.missing.kept.places[k]; !repeated {
			d.written++
		}
		keys.Tick(k)
		d.missing.keep(r)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return d, d.surplus.read(func(r *v1.Relationship) error {
		if keys.Left(key(r)) {
			d.deleted++
		}
		d.surplus.keep(remove(r).Relationship)
		return nil
	})
}

func (m *Import) copyAtOnce(ctx context.Context, d *difference, final *schema.Schema, done state) error {
	if d.missing.kept.bytes+d.surplus.kept.bytes > atomicBytes || (m.Back && len(retypedCaveats(m.stored, final)) > 0) {
		return errNotAtomic
	}
	var all batch
	for _, u := range d.surplus.kept.updates {
		all.add(remove(u.Relationship))
	}
	for _, u := range d.missing.kept.updates {
		all.add(u)
	}
	return m.commit(ctx, final, all.updates, done)
}

// copyInSteps writes a difference while the target is suspended. All deletes come first, so
// the relationships are always a subset of the old state or of the new one.
func (m *Import) copyInSteps(ctx context.Context, d *difference, final *schema.Schema, done state) error {
	if err := m.suspend(ctx, m.stored); err != nil {
		return err
	}
	m.Reporter.Note("the change (%d to write, %d to delete) cannot be one transaction: %s grants no permission until it is complete", d.written, d.deleted, m.target())
	if err := m.writeAll(ctx, &d.surplus, remove); err != nil {
		return err
	}
	// SpiceDB changes no parameter of a caveat, even of an unused one.
	between, err := withoutCaveats(m.stored, retypedCaveats(m.stored, final)...)
	if err != nil {
		return err
	}
	for _, s := range []*schema.Schema{between, final} {
		if err := m.suspend(ctx, s); err != nil {
			return err
		}
	}
	if err := m.writeAll(ctx, &d.missing, touch); err != nil {
		return err
	}
	return m.commit(ctx, final, nil, done)
}

// suspend writes the suspended form of a schema, and marks the copy as incomplete.
func (m *Import) suspend(ctx context.Context, s *schema.Schema) error {
	s, err := suspended(s)
	if err != nil {
		return err
	}
	next := m.state
	next.source = m.Source.Name
	next.complete = false
	return m.commit(ctx, s, nil, next)
}

func (m *Import) writeAll(ctx context.Context, s *side, update func(*v1.Relationship) *v1.RelationshipUpdate) error {
	var b batch
	err := s.each(func(r *v1.Relationship) error {
		m.Reporter.Progress("relationships copied", 1)
		b.add(update(r))
		if !b.full() {
			return nil
		}
		updates := b.updates
		b = batch{}
		return m.writeParts(ctx, updates, batchUpdates)
	})
	if err != nil {
		return err
	}
	return m.writeParts(ctx, b.updates, batchUpdates)
}

// writeParts writes transactions of up to size updates, and halves those that are too large.
func (m *Import) writeParts(ctx context.Context, updates []*v1.RelationshipUpdate, size int) error {
	for part := range slices.Chunk(updates, size) {
		err := m.commit(ctx, m.stored, part, m.state)
		if errors.Is(err, errNotAtomic) {
			if len(part) == 1 {
				return fmt.Errorf("%s is refused: %w", key(part[0].Relationship), err)
			}
			err = m.writeParts(ctx, part, (len(part)+1)/2)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
