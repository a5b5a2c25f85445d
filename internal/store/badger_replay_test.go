package store

import "testing"

// TestReplayOnFullDisk applies revisions again with too little space for any write. Only those that
// the database lacks need some.
func TestReplayOnFullDisk(t *testing.T) {
	text := testSchema
	log := []*Transaction{
		{Schema: &text, Updates: updates(t, Create, "document:a#viewer@user:anne", "document:b#viewer@user:anne")},
		{Updates: updates(t, Delete, "document:a#viewer@user:anne")},
		{Updates: updates(t, Create, "document:c#viewer@user:anne")},
	}
	c := Config{Dir: t.TempDir(), CacheBytes: -1, memTable: smallMemTable}
	replay := func(free uint64, through int) *Store {
		c.Disk = smallDisk(c.Dir, free)
		s, err := OpenAt(c, emptyState)
		must(t, err)
		for _, tx := range log[:through] {
			apply(t, s, tx)
		}
		return s
	}
	must(t, replay(1<<30, 2).Close())
	must(t, replay(DefaultMinFree/RunningNeeds/2, 2).Close())

	s := replay(DefaultMinFree/2, 2)
	s.db().backend.recovered = 3 // as if a crash had lost it
	apply(t, s, log[2])
	if n := count(t, s); n != 2 {
		t.Errorf("%d relationships, want 2", n)
	}
	shut(t, s)
}
