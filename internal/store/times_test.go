package store

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
)

func TestRevisionAtAndLastWrite(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	minute := func(n int) time.Time { return time.Date(2030, 1, 1, 0, n, 0, 0, time.UTC) }
	grant := func(rev Revision) engine.Relationship {
		r, err := engine.ParseRelationship(fmt.Sprint("document:a#editor@user:u", rev))
		check(err)
		return r
	}
	s := open(t, Config{InMemory: true})
	// Revisions 10, 20, ... 90; the clock was wrong for 50 and 60.
	for i, at := range []int{1, 2, 4, 4, 900, 901, 6, 8, 10} {
		rev := Revision(10 * (i + 1))
		tx := &Transaction{Time: minute(at), ResetTime: true, Actor: fmt.Sprint("key", rev), Updates: []Update{{Op: Create, Relationship: grant(rev)}}}
		switch rev {
		case 10:
			tx.Schema = new(historySchema)
		case 90:
			tx.Floor = 20
			tx.Updates = append(tx.Updates, Update{Op: Touch, Relationship: grant(30)})
		}
		_, err := s.Apply(rev, tx)
		check(err)
	}
	sn, err := s.Snapshot(0)
	check(err)
	defer sn.Close()
	for at, want := range map[int]Revision{2: 20, 3: 20, 4: 40, 5: 40, 6: 70, 9: 80, 10: 90, 99: 90} {
		if got, err := sn.RevisionAt(t.Context(), minute(at)); err != nil || got != want {
			t.Errorf("minute %d: revision %d, %v; want %d", at, got, err, want)
		}
	}
	_, err = sn.RevisionAt(t.Context(), minute(1))
	if e, ok := errors.AsType[*TimeRangeError](err); !ok || !e.Limit.Equal(minute(2)) {
		t.Errorf("before the floor: %v", err)
	}
	for rev, want := range map[Revision]string{10: "", 20: "", 30: "key30", 31: "", 90: "key90"} {
		if h, ok, err := sn.LastWrite(grant(rev)); err != nil || h.Actor != want || ok != (want != "") {
			t.Errorf("the grant of revision %d: %v, %v; want %q", rev, h, err, want)
		}
	}
	between, err := s.Snapshot(75)
	check(err)
	defer between.Close()
	if at, err := between.Time(); err != nil || !at.Equal(minute(6)) {
		t.Errorf("the time of revision 75: %v, %v", at, err)
	}
}
