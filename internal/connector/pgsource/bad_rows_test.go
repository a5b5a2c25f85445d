package pgsource

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/pemba-authz/pemba/internal/cli"
)

// TestWhatABadRowStores puts the row behind more bad rows than a round records.
func TestWhatABadRowStores(t *testing.T) {
	for _, c := range []struct {
		row            string
		rule           int
		update         string
		keeps, refused bool
	}{
		{"Vold", 0, "", true, false},
		{"Bold", 1, "", true, false},
		{"Oold", 2, "", true, false},
		{"Vnew", 0, "", false, false},
		{"Bnew", 1, "Bnew", true, false},
		{"Onew", 2, "", false, true}, // groups both grant and ban
	} {
		f, rd := revokingFollower(t, strings.Replace("Vold Bold Sold Oold", c.row, "", 1))
		rd.bad = make([]badRow, maxBadRows)
		r, err := parse(spelled(c.row))
		if err != nil {
			t.Fatal(err)
		}
		rd.addBadRow(f.Rules[c.rule], &row{key: key{r.Resource.ID, r.Subject.ID}}, r, errors.New("misspelled"))
		var updates string
		_, err = f.compare(t.Context(), "", rd, func(d difference) { updates += d.update() })
		refusal := rd.checkSafe(f.Rules[c.rule])
		if err != nil || updates != spelled(c.update) || (len(rd.keeping) == 1) != c.keeps || (refusal != nil) != c.refused {
			t.Errorf("%s: updates %q, keeping %v, refusal %v, error %v", c.row, updates, rd.keeping, refusal, err)
		}
	}
}

func TestKeepingHidesNoRevocation(t *testing.T) {
	const share = "doc:d#viewer@user:u"
	const ban = "doc:d#banned@user:u"
	const lock = "doc:d#locked@user:u"
	const membership = "team:t#member@user:u"
	const first = `[until:{"end":"2040-01-01T00:00:00Z"}]`
	compiled, err := cli.StoredSchema{Text: `caveat until(now timestamp, end timestamp) { now < end }
		definition user {}
		definition team {
			relation member: user with until
		}
		definition doc {
			relation viewer: user with until | team#member
			relation banned: user | user with until | team#member
			relation locked: user with until
			permission view = viewer - banned - locked
		}`}.Compile()
	if err != nil {
		t.Fatal(err)
	}
	s := &Source{}
	s.usage = usageOf(compiled)
	for _, c := range []struct {
		ids, update string
		ends        []string
		refused     bool
	}{
		{share, "", []string{"2040-01-01T01:00:00+01:00", "2050-01-01T00:00:00Z"}, false},
		{share, "-" + share, []string{"2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z"}, false},
		{ban, ban, []string{"2040-01-01T00:00:00Z", "2050-01-01T00:00:00Z"}, false},
		{lock, "", []string{"2040-01-01T00:00:00Z", "2050-01-01T00:00:00Z"}, true},
		{membership, "", []string{"2040-01-01T00:00:00Z", "2050-01-01T00:00:00Z"}, true},
		{membership, "-" + membership, []string{"2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z"}, true},
	} {
		stored, err := parse(c.ids + first)
		if err != nil {
			t.Fatal(err)
		}
		wanted := stored
		wanted.Trait = nil
		d := difference{stored: &stored, wanted: &wanted, line: c.ids, badRow: "duplicates"}
		for _, end := range c.ends {
			d.variants = append(d.variants, c.ids+`[until:{"end":"`+end+`"}]`)
		}
		var rd round
		var updates string
		s.settleBadRow(&rd, d, func(d difference) { updates += d.update() })
		if updates != c.update || (len(rd.unsafe) > 0) != c.refused {
			t.Errorf("%s until %v: updates %q, refusals %v", c.ids, c.ends, updates, rd.unsafe)
		}
	}
}

func TestAShorterExpirationSupersedes(t *testing.T) {
	g := mustGive(t, "doc#viewer@user")
	const share = "doc:d#viewer@user:u[first]"
	const until2040 = share + "[expiration:2040-01-01T00:00:00Z]"
	year := func(n int) pgtype.Int8 {
		return pgtype.Int8{Int64: time.Date(n, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro(), Valid: true}
	}
	var never pgtype.Int8
	duplicates := func(first pgtype.Int8) row {
		return row{caveats: []string{"first", "second"}, contexts: []string{"", ""}, expirations: []pgtype.Int8{first, never}}
	}
	for _, c := range []struct {
		stored string
		row    row
		want   bool
	}{
		{until2040, row{expires: year(2039)}, true},
		{until2040, row{expires: year(2040)}, false},
		{until2040, row{expires: never}, false},
		{share, row{expires: year(2040)}, true},
		{until2040, duplicates(year(2039)), true},
		{until2040, duplicates(year(2040)), false},
		{until2040, duplicates(never), false},
		{share, duplicates(year(2040)), true},
	} {
		stored, err := parse(c.stored)
		if err != nil {
			t.Fatal(err)
		}
		c.row.key = key{"d", "u"}
		d := difference{stored: &stored}
		err = d.parseBadRow(c.row.describe(&rule{Gives: g}, "invalid"))
		if err != nil {
			t.Fatal(err)
		}
		got := new(Source).superseded(d)
		if got != c.want {
			t.Errorf("%s with the row %+v: superseded is %t", c.stored, c.row, got)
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
		if err := f.setLimit(t.Context()); err != nil {
			t.Fatal(err)
		}
		f.warnOfLimit()
		if f.doc.AsOf().After(setup) != c.restarts || f.doc.MaxStaleness != time.Minute || strings.Contains(said.text, "fail until") == c.restarts {
			t.Errorf("%s: %+v, and the warning %q", c.name, f.doc, said.text)
		}
	}
}
