package pgsource

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/cmd/pemba/internal/cli"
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
		rd.addBadRow(f.Rules[c.rule], key{r.Resource.ID, r.Subject.ID}, r, errors.New("misspelled"))
		var updates string
		_, err = f.compare(t.Context(), "", rd, func(d difference) { updates += d.update() })
		refusal := rd.checkSafe(f.Rules[c.rule])
		if err != nil || updates != spelled(c.update) || (len(rd.keeping) == 1) != c.keeps || (refusal != nil) != c.refused {
			t.Errorf("%s: updates %q, keeping %v, refusal %v, error %v", c.row, updates, rd.keeping, refusal, err)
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
