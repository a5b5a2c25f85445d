package releases

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
)

// state is all unexpired relationships of a server, by their text.
type state map[string]engine.Relationship

// state exports without the detour through JSON, which is too slow for the largest sizes.
func (s *side) state() (state, error) {
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	request := &v1.ExportBulkRelationshipsRequest{Consistency: latest(), OptionalLimit: 1000}
	stream, err := v1.NewPermissionsServiceClient(s.conn).ExportBulkRelationships(s.authorized(ctx), request)
	if err != nil {
		return nil, err
	}
	stored := state{}
	for {
		page, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return stored, nil
		}
		if err != nil {
			return nil, err
		}
		for _, message := range page.Relationships {
			r := fromMessage(message)
			stored[r.String()] = r
		}
	}
}

func stateDifference(old, new state) string {
	if maps.EqualFunc(old, new, func(_, _ engine.Relationship) bool { return true }) {
		return ""
	}
	return textDifference(slices.Collect(maps.Keys(old)), slices.Collect(maps.Keys(new)))
}

// replaceState uses only plain writes, the least likely operation to be refused.
func (s *side) replaceState(current, wanted state) error {
	changes := map[engine.Relationship]*v1.RelationshipUpdate{}
	for text, r := range current {
		if _, keep := wanted[text]; !keep {
			changes[r.Key()] = update(opDelete, r)
		}
	}
	for text, r := range wanted {
		if _, stored := current[text]; !stored {
			changes[r.Key()] = update(opTouch, r)
		}
	}
	// A resource's updates stay together, which its constraints may require.
	var updates []*v1.RelationshipUpdate
	for _, key := range slices.SortedFunc(maps.Keys(changes), engine.Relationship.Compare) {
		updates = append(updates, changes[key])
	}
	return s.writeInBatches(updates)
}

func (s *side) writeInBatches(updates []*v1.RelationshipUpdate) error {
	for batch := range slices.Chunk(updates, defaultLimits().updates) {
		_, err := s.unary(overGRPC, permissionsService+"WriteRelationships", &v1.WriteRelationshipsRequest{Updates: batch})
		if err != nil {
			return err
		}
	}
	return nil
}

// The work has only these expirations, so that none passes between the steps of the two sides.
// The past is recent, because after ten minutes each side removes expired relationships in the
// background, at a moment of its own.
func recentPast() time.Time { return time.Now().UTC().Truncate(time.Second).Add(-2 * time.Minute) }
func farFuture() time.Time  { return time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC) }

func expired(r engine.Relationship) bool   { return !r.Trait.Alive(time.Now()) }
func unexpired(r engine.Relationship) bool { return !expired(r) }
