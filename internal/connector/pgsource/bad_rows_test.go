package pgsource

import (
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/cli"
)

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		power       power
		allowsPlain bool
		want        decision
	}{
		{power{}, false, omitted},
		{power{}, true, omitted},
		{power{grants: true}, false, omitted},
		{power{grants: true}, true, omitted},
		{power{restricts: true}, false, quarantined},
		{power{restricts: true}, true, unconditional},
		{power{grants: true, restricts: true}, false, quarantined},
		{power{grants: true, restricts: true}, true, quarantined},
	} {
		if got := decide(c.power, c.allowsPlain); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestWhatStandsInForABadRow(t *testing.T) {
	compiled, err := cli.StoredSchema{Text: `use expiration
		caveat until(now timestamp, ends timestamp) { now < ends }
		caveat on_site(site string) { site == "office" }
		caveat either(urgent bool, level int) { urgent || level > 1 }
		definition user {}
		definition team {
			relation member: user | user with on_site | user with either | user with until
		}
		definition doc {
			relation viewer: user with until | team#member
			relation banned: user | user with until | team#member
			relation locked: user with until and expiration
			relation paused: user with expiration
			permission view = viewer - banned - locked - paused
		}`}.Compile()
	if err != nil {
		t.Fatal(err)
	}
	s := &Source{}
	s.usage = usageOf(compiled)
	const member = "team:t#member@user:u"
	const forever = "[expiration:9999-01-01T00:00:00Z]"
	const none = "none"
	badDate := row{caveat: "until", context: `{"ends": "2020-01-01"}`}
	for _, c := range []struct {
		ids      string
		row      row
		decision decision
		trait    string
	}{
		{"doc:d#viewer@user:u", badDate, omitted, none},
		{"doc:d#banned@user:u", badDate, unconditional, ""},
		{"doc:d#paused@user:u", row{}, unconditional, forever},
		{"doc:d#locked@user:u", badDate, quarantined, "[until]" + forever},
		{member + strings.Repeat("u", 1024), badDate, omitted, none},
		{member, badDate, quarantined, "[until]"},
		{member, row{caveat: "unknown", context: badDate.context}, quarantined, "[until]"},
		{member, row{caveats: []string{"", "until"}, contexts: []string{"", badDate.context}}, quarantined, "[until]"},
		{member, row{caveat: "either", context: `{"level": "high"}`}, quarantined, "[either]"},
		{member, row{caveat: "unknown", context: `{"level": 2}`}, quarantined, none}, // urgent would decide it
		{member, row{caveat: "unknown"}, quarantined, none},                          // a request may have every parameter
	} {
		ids, err := parse(c.ids)
		if err != nil {
			t.Fatal(err)
		}
		decided, standIn := s.standIn(&c.row, ids)
		trait := none
		if standIn != nil {
			trait = strings.TrimPrefix(standIn.String(), c.ids)
		}
		if decided != c.decision || trait != c.trait {
			t.Errorf("%.40s with %+v: %s as %q, want %s as %q", c.ids, c.row, decided, trait, c.decision, c.trait)
		}
	}
}

func TestWhichKindsOnlyBan(t *testing.T) {
	f, writeModel := storeFollower(t)
	banned := mustGive(t, "doc#banned@user")
	writeModel("view: can-see", "view: can-see but not banned")
	if !f.onlyBans(banned) {
		t.Error("a ban is not recognized")
	}
	writeModel("view: can-see", "view: can-see or banned")
	writeModel("view: can-see", "view: can-see but not banned")
	if f.onlyBans(banned) {
		t.Error("it grants under an earlier model")
	}
}

func TestABanWithExceptionsMayGrant(t *testing.T) {
	compiled, err := cli.StoredSchema{Text: `definition user {}
		definition doc {
			relation member: user
			relation viewer: user
			relation banned: user
			permission view = viewer - banned
			permission request = member - view
		}`}.Compile()
	if err != nil {
		t.Fatal(err)
	}
	if usageOf(compiled).onlyBans(mustGive(t, "doc#viewer@user")) {
		t.Error("a bad viewer would be stored without its caveat")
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
		if err := f.setLimit(t.Context(), f.MaxStaleness); err != nil {
			t.Fatal(err)
		}
		f.warnOfLimit()
		if f.doc.AsOf().After(setup) != c.restarts || f.doc.MaxStaleness != time.Minute || strings.Contains(said.text, "fail until") == c.restarts {
			t.Errorf("%s: %+v, and the warning %q", c.name, f.doc, said.text)
		}
	}
}
