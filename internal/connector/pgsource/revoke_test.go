package pgsource

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/internal/protocol/sourcestate"
	"github.com/pemba-authz/pemba/internal/protocol/staleness"
	"github.com/pemba-authz/pemba/pembatest"
)

var spelled = strings.NewReplacer("V", "document:a#viewer@user:", "B", "document:a#banned@user:", "S", "group:staff#member@user:", "O", "group:outcasts#member@user:").Replace

// revokingFollower has one user in each relation, and a round that has other rows.
func revokingFollower(t *testing.T, rows string) (*Follower, *round) {
	server := pembatest.New(t)
	server.Load(`definition user {}
		definition group { relation member: user | group#member }
		definition document {
			relation viewer: user | group#member
			relation banned: user | group#member
			permission view = viewer - banned
		}`, strings.Fields(spelled("Vold Bold Sold Oold document:a#viewer@group:staff#member document:a#banned@group:all#member group:all#member@group:outcasts#member"))...)
	f, rd := &Follower{Source: &Source{Name: "app", id: "test", Reporter: silent{}, Client: singleUpdateClient(t, server.Address, func(uint64) {})}}, &round{all: true}
	for _, g := range [][2]string{{"document", "viewer"}, {"document", "banned"}, {"group", "member"}} {
		f.Rules = append(f.Rules, &rule{Gives: sourcestate.Kind{Type: g[0], Relation: g[1], SubjectType: "user"}})
	}
	if err := cmp.Or(f.readSchema(t.Context()), f.claim(t.Context())); err != nil {
		t.Fatal(err)
	}
	for line := range strings.FieldsSeq(spelled(rows)) {
		rd.rows.add(line)
	}
	rd.rules, rd.next = f.Rules, f.doc
	return f, rd
}

func TestOnlyRevocationsGoAhead(t *testing.T) {
	f, rd := revokingFollower(t, "Vnew Bnew Snew Onew")
	p := newPolarity(f.newRevoker())
	var got []string
	_, err := f.compare(t.Context(), "", rd, func(d difference) {
		if p.revokes(t.Context(), d) {
			got = append(got, d.update())
		}
	})
	if slices.Sort(got); err != nil || strings.Join(got, " ") != spelled("-Vold -Sold Bnew Onew") {
		t.Errorf("got %v, %v", got, err)
	}
}

// A revocation that waits for the round must let the staleness limit run. A grant that waits must not.
func TestWithheldRevocationIsIncomplete(t *testing.T) {
	for rows, want := range map[string]bool{"Vold Vnew Sold Snew Oold Onew": true, "Vold Bold Sold": false} {
		f, rd := revokingFollower(t, rows)
		complete, err := f.newRevoker().revoke(t.Context(), rd, false)
		if complete != want || err != nil {
			t.Errorf("%s: complete is %t: %v", rows, complete, err)
		}
	}
}

func TestSlowRoundKeepsLaterRevocations(t *testing.T) {
	f, rd := revokingFollower(t, "Vold Bold Sold Oold")
	f.revoker = f.newRevoker()
	f.revoker.slow, f.revoker.written = rd, map[string]bool{}
	err, revoked := cmp.Or(f.revoker.writeAhead(t.Context(), []string{spelled("-Vold")}), f.apply(t.Context(), rd)), 0
	if _, fault := f.compare(t.Context(), "", rd, func(difference) { revoked++ }); cmp.Or(err, fault) != nil || revoked != 1 || !f.doc.Ahead {
		t.Errorf("%d revocations remain, with %+v: %v", revoked, f.doc, cmp.Or(err, fault))
	}
}

func TestRevocationsCountOnlyFromEveryRule(t *testing.T) {
	f, _ := revokingFollower(t, "")
	f.doc.SetLimit(staleness.Limit{}.OrDefault(0))
	v := f.newRevoker()
	oldest := time.Now().Add(time.Minute)
	for i, r := range f.Rules {
		v.cursors[r.Gives] = &cursor{appliedAt: oldest.Add(time.Duration(i) * time.Second)}
		v.confirm(t.Context())
		if all := i == len(f.Rules)-1; v.doc.RevokedAsOf().Equal(oldest) != all {
			t.Errorf("after %d rules, revocations count until %v", i+1, v.doc.RevokedAsOf())
		}
	}
}

func TestCopiesAreNotFollowed(t *testing.T) {
	for is, want := range map[Identity]bool{{"a", 1, 2, 15}: true, {"a", 9, 2, 15}: false, {"b", 1, 2, 15}: false, {"b", 1, 2, 18}: true, {"b", 1, 9, 18}: false} {
		s := &Source{database: is, doc: Document{Database: Identity{"a", 1, 2, 15}}}
		if s.isFollowed() != want {
			t.Errorf("%+v: want %t", is, want)
		}
		if s.doc.Nonce = "later"; is.Version == 18 && s.isFollowed() {
			t.Errorf("%+v counts as an upgrade without the last round", is)
		}
	}
}

func TestOnlyConjunctsAreEqualities(t *testing.T) {
	for condition, want := range map[string]string{
		"(a.x = f())":                          "[[a.x f()] [f() a.x]]",
		"(a.on AND ((a.x)::text = ') AND ('))": "[[(a.x)::text ') AND ('] [') AND (' (a.x)::text]]",
		"(a.on OR (a.x = f()))":                "[]",
		"(NOT (a.x = f()))":                    "[]",
		"((a.x = f()) IS NOT TRUE)":            "[]",
		"(a.x >= f())":                         "[]",
		"":                                     "[]",
	} {
		if got := fmt.Sprint(equalities(condition)); got != want {
			t.Errorf("%s: got %s, want %s", condition, got, want)
		}
	}
}
