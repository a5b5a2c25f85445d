package backend

import (
	"context"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/relproto"
	"github.com/pemba-authz/pemba/internal/store"
)

// FirstLoad returns the rules by which an import would convert and admit relationships, for a load
// that bypasses transactions. storeID is "" for the main schema. The node must be new and private:
// only the rules that depend on a relationship's content are applied.
func (s *Backend) FirstLoad(ctx context.Context, storeID string) (c store.FirstLoadConfig, err error) {
	snap, err := s.SnapshotForWrite(ctx, 0)
	if err != nil {
		return c, err
	}
	defer snap.Close()
	if storeID == "" {
		c.Schema, err = snap.Schema()
		c.Convert = func(r engine.Relationship) (engine.Relationship, error) {
			if r.Trait == nil { // the store validates the rest
				return r, nil
			}
			u, err := asReceived(r, apiconv.ToUpdate)
			if t := u.Relationship.Trait; err == nil && t != nil {
				err = checkRounded(ctx, c.Schema, t.Caveat, t.Context)
			}
			return u.Relationship, err
		}
		return c, err
	}
	w, err := s.Stores.OpenWriter(ctx, snap, storeID, "")
	if err != nil {
		return c, err
	}
	c.TupleLog = w.State.ChangesKey()
	c.Convert = func(r engine.Relationship) (engine.Relationship, error) {
		u, err := asReceived(r, w.ToUpdate)
		return u.Relationship, err
	}
	return c, nil
}

// asReceived passes a relationship through its message, which gives a context its stored form.
func asReceived(r engine.Relationship, toUpdate func(*v1.RelationshipUpdate) (store.Update, error)) (store.Update, error) {
	message, err := relproto.Relationship(r, apiconv.StructOf)
	if err != nil {
		return store.Update{}, err
	}
	return toUpdate(&v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: message})
}
