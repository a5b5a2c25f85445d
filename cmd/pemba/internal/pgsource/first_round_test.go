package pgsource

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/sourcestate"
)

// badViewer returns a round in which the stored viewer's row is bad, behind more bad rows than a round records.
func badViewer(t *testing.T, established bool) (*Follower, *round) {
	f, rd := revokingFollower(t, "Bold Sold Oold")
	if established {
		f.doc.Queries = queryDigests(f.Rules)
	}
	f.AllowDeletes = true
	f.protectIfFirst(rd, f.Rules[0], true)
	rd.bad = make([]badRow, maxBadRows)
	r, err := parse(spelled("Vold"))
	if err != nil {
		t.Fatal(err)
	}
	f.addBadRow(rd, f.Rules[0], key{"a", "old"}, r, errors.New("misspelled"))
	return f, rd
}

func TestOnlyAFirstRoundKeepsTheRelationshipOfABadRow(t *testing.T) {
	for _, established := range []bool{false, true} {
		for _, ahead := range []bool{false, true} {
			f, rd := badViewer(t, established)
			var err error
			if ahead {
				err = f.newRevoker().revoke(t.Context(), rd, false)
			} else {
				err = f.apply(t.Context(), rd)
			}
			if blocked := !established && !ahead; (err != nil) != blocked {
				t.Errorf("established %t, ahead %t: %v", established, ahead, err)
			}
			stored, err := f.compare(t.Context(), "", &round{rules: f.Rules, all: true}, func(difference) {})
			if kept := stored[f.Rules[0].Gives] == 1; err != nil || kept == established {
				t.Errorf("established %t, ahead %t: kept %t, %v", established, ahead, kept, err)
			}
		}
	}
}

func TestWhichRoundsAreFirst(t *testing.T) {
	r := &rule{Query: "TABLE a"}
	loaded := sourcestate.State{Done: 1}
	for _, c := range []struct {
		name           string
		doc            Document
		unmarked, want bool
	}{
		{"a new source", Document{}, false, true},
		{"a changed query", Document{State: loaded, Queries: queryDigests([]*rule{{Query: "TABLE b"}})}, false, true},
		{"a migration", Document{State: loaded, Queries: queryDigests([]*rule{r})}, true, false},
		{"another rule is added", Document{Queries: queryDigests([]*rule{r})}, true, false},
		{"an upgrade", Document{State: loaded}, false, false},
		{"an upgrade and a setup", Document{State: loaded}, true, true},
	} {
		if got := (&Source{doc: c.doc}).protectIfFirst(&round{}, r, c.unmarked); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}

type notes struct {
	silent
	text string
}

func (n *notes) Note(format string, _ ...any) { n.text += format }

func TestOnlyTheFirstLimitOfAnUnloadedSourceRestartsItsLag(t *testing.T) {
	f, _ := revokingFollower(t, "")
	setup := time.Now().Add(-time.Hour)
	for _, c := range []struct {
		name     string
		begun    int64
		before   time.Duration
		restarts bool
	}{
		{"after setup", 0, 0, true},
		{"a restarted connector", 0, time.Minute, false},
		{"another limit", 0, 2 * time.Minute, false},
		{"new rules of a source that is behind", 7, 0, false},
	} {
		said := &notes{}
		f.Reporter = said
		f.MaxStaleness = new(time.Minute)
		f.doc.Created = setup
		f.doc.Begun = c.begun
		f.doc.MaxStaleness = c.before
		if err := f.setLimit(t.Context()); err != nil {
			t.Fatal(err)
		}
		f.warnOfLimit()
		if f.doc.AsOf().After(setup) != c.restarts || f.doc.MaxStaleness != time.Minute || strings.Contains(said.text, "fail until") == c.restarts {
			t.Errorf("%s: %+v, and the warning %q", c.name, f.doc, said.text)
		}
	}
}
