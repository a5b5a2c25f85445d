package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/lib/thresholds"
)

func TestVerifyFindsWrongHints(t *testing.T) {
	for fault, damage := range map[string]func(*Store){
		"filter of stored keys": func(s *Store) { clear(s.db().filter.layers[0]) },
		"paginated delete":      func(s *Store) { s.deleteCursors[0].next = endOfIndex },
	} {
		s := withSchema(t, openAt(t, Config{InMemory: true, CacheBytes: 16 << 20}, nil))
		apply(t, s, large(t, thresholds.Default().FilterUpdates))
		apply(t, s, &Transaction{Deletes: []FilterDelete{{Filter: Filter{ResourceType: "document"}, Limit: 10, Partial: true}}})
		must(t, s.Verify(t.Context(), nil))
		damage(s)
		if err := s.Verify(t.Context(), nil); !strings.Contains(fmt.Sprint(err), fault) {
			t.Errorf("with a wrong %s: %v", fault, err)
		}
		s.deleteCursors = nil // every store of a test is verified at its end
		s.db().filter = nil
	}
}
