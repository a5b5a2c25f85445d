package pembaapi_test

import (
	"context"
	"iter"
	"strconv"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc/metadata"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/replica"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// place is where a random history is written: the only store of a server or, as the zero value, the
// main schema. The oracles see both as relationships with plain names.
type place struct{ storeID string }

// inBothPlaces runs a test for the main schema and for a store.
func inBothPlaces(t *testing.T, test func(t *testing.T, inStore bool)) {
	t.Run("main", func(t *testing.T) { test(t, false) })
	t.Run("store", func(t *testing.T) { test(t, true) })
}

// newStorePlace creates a store with a model in OpenFGA's DSL.
func newStorePlace(ctx context.Context, s *servertest.Stepper, model string) place {
	client := fga.NewOpenFGAServiceClient(s.Conn)
	created, err := client.CreateStore(ctx, &fga.CreateStoreRequest{Name: "history"})
	s.Require(err)
	m, err := fgafile.ParseModel("history.fga", model)
	s.Require(err)
	_, err = client.WriteAuthorizationModel(ctx, &fga.WriteAuthorizationModelRequest{
		StoreId: created.Id, SchemaVersion: "1.1", TypeDefinitions: m.TypeDefinitions, Conditions: m.Conditions,
	})
	s.Require(err)
	return place{storeID: created.Id}
}

func (p place) isStore() bool { return p.storeID != "" }

// selected returns the context for a call that takes the header Pemba-Store.
func (p place) selected(ctx context.Context) context.Context {
	if !p.isStore() {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, headers.Store, p.storeID)
}

// filter matches all that is stored in the place.
func (p place) filter() store.Filter {
	if !p.isStore() {
		return store.Filter{}
	}
	return store.Filter{Namespace: "~"} // the start of every store's
}

// plain gives a stored relationship the form that parsing its line would.
func (p place) plain(t testing.TB, r engine.Relationship) engine.Relationship {
	if !p.isStore() {
		return r
	}
	namespace, _, _ := strings.Cut(r.Resource.Type, ":")
	r = fgamodel.Prefix(namespace + ":").Plain(r)
	if r.Trait == nil {
		return r
	}
	return servertest.ParseRelationship(t, r.String())
}

func (p place) stored(s *servertest.Stepper, snap *replica.Snapshot) iter.Seq[engine.Relationship] {
	return func(yield func(engine.Relationship) bool) {
		for r, err := range snap.Relationships(s.Context(), p.filter(), nil) {
			s.Require(err)
			if !yield(p.plain(s, r)) {
				return
			}
		}
	}
}

func (p place) readState(s *servertest.Stepper, rev store.Revision) storedState {
	snap, err := s.Replica.SnapshotAt(rev)
	s.Require(err)
	defer snap.Close()
	state := storedState{}
	for r := range p.stored(s, snap) {
		state[r.Key()] = r.Trait
	}
	return state
}

// isSuspendedAt reports whether a store answered nothing at a revision. The main schema shows a
// suspension in its text instead.
func (p place) isSuspendedAt(s *servertest.Stepper, rev store.Revision) bool {
	if !p.isStore() {
		return false
	}
	ctx := metadata.AppendToOutgoingContext(s.Context(), headers.At, strconv.FormatUint(uint64(rev), 10))
	key := &fga.CheckRequestTupleKey{Object: "group:a", Relation: "member", User: "user:a"}
	_, err := fga.NewOpenFGAServiceClient(s.Conn).Check(ctx, &fga.CheckRequest{StoreId: p.storeID, TupleKey: key})
	if err != nil && strings.Contains(err.Error(), "suspended") {
		return true
	}
	s.Require(err)
	return false
}

// write applies the lines of parseUpdates in one transaction, with the call that an application would use.
func (p place) write(ctx context.Context, s *servertest.Stepper, lines ...string) error {
	if !p.isStore() {
		_, err := s.Permissions.WriteRelationships(ctx, &v1.WriteRelationshipsRequest{Updates: parseUpdates(s, lines...)})
		return err
	}
	before := p.readState(s, s.Replica.Head())
	request := &fga.WriteRequest{StoreId: p.storeID}
	var writes []*fga.TupleKey
	var deletes []*fga.TupleKeyWithoutCondition
	for _, line := range lines {
		text, isDelete := strings.CutPrefix(line, "-")
		r := servertest.ParseRelationship(s, text)
		if isDelete {
			deletes = append(deletes, &fga.TupleKeyWithoutCondition{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()})
			continue
		}
		if stored := before.line(r.Key()); stored != "" && stored != text { // OpenFGA's Write cannot change a condition
			return writeBulk(p.selected(ctx), s, &pembav1.WriteBulkOptions{}, lines...)
		}
		key := &fga.TupleKey{Object: r.Resource.String(), Relation: r.Relation, User: r.Subject.String()}
		if c := servertest.Relationship(s, text).OptionalCaveat; c != nil {
			key.Condition = &fga.RelationshipCondition{Name: c.CaveatName, Context: c.Context}
		}
		writes = append(writes, key)
	}
	if len(writes) > 0 {
		request.Writes = &fga.WriteRequestWrites{TupleKeys: writes, OnDuplicate: "ignore"}
	}
	if len(deletes) > 0 {
		request.Deletes = &fga.WriteRequestDeletes{TupleKeys: deletes, OnMissing: "ignore"}
	}
	_, err := fga.NewOpenFGAServiceClient(s.Conn).Write(ctx, request)
	return err
}

func (p place) deleteCascade(ctx context.Context, s *servertest.Stepper, root engine.Object, relation string) error {
	if !p.isStore() {
		_, err := deleteCascade(ctx, s, root.String(), relation)
		return err
	}
	request := &pembav1.DeleteTuplesCascadeRequest{StoreId: p.storeID, Object: root.String(), Relations: []string{relation}}
	_, err := pembav1.NewStoreServiceClient(s.Conn).DeleteTuplesCascade(ctx, request)
	return err
}
