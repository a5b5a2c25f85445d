package engine_test

import (
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// threeAtOnce returns pages of three entries.
type threeAtOnce struct{ engine.Reader }

func (r threeAtOnce) Subjects(o engine.Object, relation, subjectType, subjectRelation, after string) ([]engine.Entry, bool, error) {
	page, _, err := r.Reader.Subjects(o, relation, subjectType, subjectRelation, after)
	return page[:min(3, len(page))], len(page) >= 3, err
}

func (r threeAtOnce) Resources(s engine.Subject, resourceType, relation, after string) ([]engine.Entry, bool, error) {
	page, _, err := r.Reader.Resources(s, resourceType, relation, after)
	return page[:min(3, len(page))], len(page) >= 3, err
}

// Deletions, renamings and writes together keep the contract of a Reader.
func TestLayeredReaders(t *testing.T) {
	enginetest.TestReader(t, func(_ *testing.T, all []engine.Relationship) engine.Reader {
		var stored, written []engine.Relationship
		var renamings []engine.Renaming
		deleted := map[engine.Relationship]bool{}
		for i, r := range all {
			switch i % 7 {
			case 0, 1, 2, 3:
				written = append(written, r)
				r.Subject.ID += "-deleted"
				deleted[r.Key()] = true
			case 4:
				m := engine.Renaming{Type: r.Resource.Type, From: "former_" + r.Relation, To: r.Relation}
				if r.Relation = m.From; !slices.Contains(renamings, m) {
					renamings = append(renamings, m)
				}
			}
			stored = append(stored, r)
		}
		remaining := engine.Without(threeAtOnce{engine.NewMemory(stored...)}, func(r engine.Relationship) bool { return deleted[r] })
		return engine.Overlay(engine.Renamed(remaining, renamings, time.Time{}), written)
	})
}
