package undo_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/change/undo"
	"github.com/pemba-authz/pemba/internal/store"
)

func TestFilterRestoresNoGrantWithoutItsBan(t *testing.T) {
	const banned = "doc:a#banned@group:b#member "
	const member = "group:b#member@user:ana"
	resource := store.Filter{ResourceType: "doc", ResourceID: "a"}
	viewers := store.Filter{ResourceType: "doc", Relation: "viewer"}
	readers := store.Filter{ResourceType: "doc", Relation: "reader"}
	ana := store.Filter{Subject: &store.SubjectFilter{Type: "user", ID: "ana"}}
	for _, c := range []struct {
		name, before, mistake, later string
		filter                       store.Filter
		want                         string
	}{
		{"member of a banned group", "X H M", "leaver", "", resource, "H"},
		{"ban of a group", "X H M", "-X -H", "", ana, "M"},
		{"ban in another transaction", "X Y B", "-X -Y; -B", "", viewers, ""},
		{"exception to a wildcard", "W B", "-W -B", "", readers, ""},
		{"grant to a group", "G M B", "-G -B", "", viewers, "M"},
		{"ban that was restored first", "X B", "-X -B", "B", viewers, "B X"},
		{"ban that began within the range", "X", "B; -X; -B", "", viewers, "X"},
		{"group that is not banned", "X M", "leaver", "", resource, "X"},
		{"member of a banned and a granted group", "G M " + banned + member, "-" + banned + "; leaver", "", ana, "G"},
		{"grant to a group with a mistaken member", "G", "M; -G", "", resource, "M"},
		{"mistaken ban on a mistaken wildcard", "", "W B", "", store.Filter{ResourceType: "doc", ResourceID: "a", Relation: "banned"}, "B W"},
		{"revocations of an unsafe part", "X B", "-X -B Y", "", viewers, ""},
		{"access that exists anyway", "X R B", "-X -B", "", viewers, "R X"},
	} {
		for _, bans := range []int{0, 4, 100} { // which decide what the safety check reads, and lists first
			others := ""
			for i := range bans {
				others += " doc:b#banned@user:" + strings.Repeat("u", i+1)
			}
			w := newWorld(t)
			w.write(c.before + others)
			mistake := w.write(c.mistake + strings.ReplaceAll(others, " ", " -"))
			w.write(c.later)
			plan, err := w.plan(undo.Selection{Ranges: []undo.Range{mistake}, Filters: []store.Filter{c.filter}})
			w.must(err)
			w.run(plan)
			if got := strings.Join(w.export(), " "); got != expand(c.want) {
				t.Errorf("%s, with %d other bans: got %q, want %q", c.name, bans, got, expand(c.want))
			}
		}
	}
}

// The safety check reads only the objects and times that can decide a gain, and must miss none of them.
func TestGuardFindsIndirectGains(t *testing.T) {
	const schemaText = `use expiration
		definition user {}
		definition group { relation member: user }
		definition doc {
			relation viewer: user | user with expiration | group#member
			relation banned: user | user with expiration | user:* | group#member
			relation reader: user:*
			permission view = (viewer + reader) - banned
		}`
	const everybodyIsBanned = "doc:a#banned@user:*"
	const outlastsBan = "X[expiration:3000-03-03T00:00:00Z]"
	viewers := store.Filter{ResourceType: "doc", Relation: "viewer"}
	for _, c := range []struct {
		name, before, mistake, later string
		filter                       store.Filter
	}{
		{"ban of everybody", "W " + everybodyIsBanned, "-W -" + everybodyIsBanned, "", store.Filter{ResourceType: "doc", Relation: "reader"}},
		{"between two expirations", "B " + outlastsBan, "-X BE", "", viewers},
		{"banned group and its member", "X H M", "-X -H -M", "", viewers},
		{"ban on a resource of the group", "G M B", "-M -B", "", store.Filter{ResourceType: "group"}},
		{"other grant that was revoked later", "X G", "-X -G M", "-X", viewers},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.apply(store.Transaction{Schema: new(schemaText)})
			w.write(c.before)
			others := "" // the safety check reads all objects of a small change
			for id := 'a'; id <= 'z'; id++ {
				others += fmt.Sprintf(" doc:b#banned@user:%c", id)
			}
			mistake := w.write(c.mistake + others)
			w.write(c.later)
			plan, err := w.plan(undo.Selection{Ranges: []undo.Range{mistake}, Filters: []store.Filter{c.filter}})
			w.must(err)
			if plan.Unsafe == nil {
				t.Error("the part is reported as safe")
			}
		})
	}
}
