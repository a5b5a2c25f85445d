package replica

import (
	"cmp"
	"context"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema"
)

// anyExpiring reports whether any relationship with an expiration matches.
func (r *Replica) anyExpiring(ctx context.Context, matches func(*engine.Relationship) bool) (bool, error) {
	sn, err := r.store.Snapshot(0)
	if err != nil {
		return false, err
	}
	defer sn.Close()
	for rel, err := range sn.Expiring(ctx) {
		if err != nil || matches(&rel) {
			return err == nil, err
		}
	}
	return false, nil
}

// deleteExpiredForSchema removes expired relationships that block a new schema. It relies on an
// unconfirmed clock only for those that the schema disallows, and only if no others remain.
func (r *Replica) deleteExpiredForSchema(ctx context.Context, text string) error {
	now := r.config.Now()
	if err := r.RequireClock(); err != nil {
		return err
	}
	confirmed := r.ConfirmedTime(now)
	if err := r.deleteExpired(ctx, confirmed, nil); err != nil || confirmed.Equal(now) {
		return err
	}
	s, err := schema.Compile(text, schema.Options{Caveats: caveat.New()})
	if err != nil {
		return err
	}
	disallowed := func(rel *engine.Relationship) bool { return engine.Validate(s, *rel) != nil }
	blocked, err := r.anyExpiring(ctx, func(rel *engine.Relationship) bool { return rel.Trait.Alive(now) && disallowed(rel) })
	if err != nil || blocked {
		return err
	}
	return r.deleteExpired(ctx, now, disallowed)
}

// deleteExpired removes the relationships that had expired at a time. If only is not nil, it selects
// among them.
func (r *Replica) deleteExpired(ctx context.Context, at time.Time, only func(*engine.Relationship) bool) error {
	sn, err := r.store.Snapshot(0)
	if err != nil {
		return err
	}
	defer sn.Close()
	var batch []engine.Relationship
	cutoff := &engine.Trait{Expires: at} // spares a relationship that is renewed meanwhile
	for rel, err := range sn.Expiring(ctx) {
		if err == nil && !rel.Trait.Alive(at) && (only == nil || only(&rel)) {
			rel.Trait = cutoff
			batch = append(batch, rel)
			if len(batch) == expiryBatch {
				err = r.proposeOwn(ctx, store.Transaction{Expired: batch})
				batch = nil
			}
		}
		if err := cmp.Or(err, r.usable()); err != nil {
			return err
		}
	}
	if len(batch) == 0 {
		return nil
	}
	return r.proposeOwn(ctx, store.Transaction{Expired: batch})
}
