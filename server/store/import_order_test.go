package store

import (
	"testing"

	"github.com/pemba-authz/pemba/engine"
)

func TestImportWritesBansFirst(t *testing.T) {
	s := open(t, Config{InMemory: true, memTable: smallMemTable})
	apply(t, s, &Transaction{Schema: new(`definition user {}
		definition group { relation member: user }
		definition doc { relation viewer: group#member; relation banned: group#member; permission view = viewer - banned }`)})
	for _, texts := range [][]string{
		{"group:a#member@user:x", "doc:d#viewer@group:a#member", "doc:d#banned@group:b#member", "group:b#member@user:x"},
		{"group:a#member@user:y", "group:b#member@user:y"},
	} {
		input := func(yield func(engine.Relationship, error) bool) {
			for _, text := range texts {
				yield(parse(t, text), nil)
			}
		}
		if done, err := s.Import(t.Context(), input, ImportOptions{Time: testTime, Batch: 1}); err != nil || int(done.Relationships) != len(texts) {
			t.Fatal(done, err)
		}
		for rev := range s.Head() {
			e, sn := engineAt(t, s, rev+1)
			answer, err := e.Check(t.Context(), engine.Object{Type: "doc", ID: "d"}, "view", parse(t, texts[0]).Subject)
			if sn.Close(); err != nil || answer.State != engine.No {
				t.Errorf("revision %d: %v, %v", rev+1, answer, err)
			}
		}
	}
}
