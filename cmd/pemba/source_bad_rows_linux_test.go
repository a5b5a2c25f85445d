package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/connector/pgsource"
)

func TestSourceBadRows(t *testing.T) {
	appCases(t, map[string]func(*appWorld){
		"schema": func(w *appWorld) { w.badRowHistory(1, false) },
		"store":  func(w *appWorld) { w.badRowHistory(2, true) },
		"unsafe": (*appWorld).unsafeBan,
		"lapsed": (*appWorld).lapsedBadRow,
		"teams":  (*appWorld).supersededMembers,
		"expiry": (*appWorld).shortenedShares,
	})
}

// levelRow is a row of the table entries. Level 0 has no condition, and level 3 an unknown one.
type levelRow struct {
	relation string
	doc      int
	level    int
}

// rowModel predicts a source from the manual's rule for bad rows.
type rowModel struct {
	rows   []levelRow
	limits map[string]int // by relation: its rule selects the levels up to this one
	stored map[string]int // the level of each relationship
}

// next returns the relationships after a round, how many have bad rows, and the relations whose bad
// rows had relationships before.
func (m *rowModel) next(limits map[string]int) (stored map[string]int, kept int, stale map[string]bool) {
	levels := map[levelRow][]int{}
	for _, r := range m.rows {
		if limit, ok := limits[r.relation]; ok && r.level <= limit {
			id := levelRow{relation: r.relation, doc: r.doc}
			levels[id] = append(levels[id], r.level)
		}
	}
	stored = map[string]int{}
	stale = map[string]bool{}
	for id, all := range levels {
		name := fmt.Sprintf("%d#%s", id.doc, id.relation)
		before, had := m.stored[name]
		switch {
		case slices.Min(all) == slices.Max(all) && all[0] != 3:
			stored[name] = all[0]
		case id.relation == "banned":
			stored[name] = 0
			stale[id.relation] = stale[id.relation] || had
			kept++
		case had:
			stale[id.relation] = true
			if slices.Contains(all, before) || slices.Min(all) == 3 {
				stored[name] = before
				kept++
			}
		}
	}
	return stored, kept, stale
}

func entryRules(limits map[string]int, store bool) string {
	text := "name: app\nrules:\n"
	for _, relation := range slices.Sorted(maps.Keys(limits)) {
		text += fmt.Sprintf(`  - gives: document#%s@user
    query: |
      SELECT doc AS resource, 'a@b' AS subject, CASE level WHEN 0 THEN NULL WHEN 3 THEN 'unknown' ELSE 'atLevel' END AS condition,
        CASE WHEN level > 0 THEN jsonb_build_object('level', level) END AS context FROM entries WHERE relation = '%[1]s' AND level <= %d
`, relation, limits[relation])
	}
	if store {
		return strings.NewReplacer("rules:", "store: docs\nrules:", "document#", "doc#").Replace(text)
	}
	return text
}

var storedLevel = regexp.MustCompile(`(\d+#\w+)@\S*?(?:atLevel\D*(\d)\S*)?(?: |$)`)

func (w *appWorld) storedLevels(store bool) map[string]int {
	text := w.stored()
	if store {
		var err error
		text, err = w.tuples()
		w.ok(err)
	}
	levels := map[string]int{}
	for _, m := range storedLevel.FindAllStringSubmatch(text, -1) {
		levels[m[1]] = 0
		if m[2] != "" {
			levels[m[1]] = int(m[2][0] - '0')
		}
	}
	return levels
}

// badRowHistory changes rows and rules at random. Every round must complete with the model's result.
func (w *appWorld) badRowHistory(seed uint64, store bool) {
	r := rand.New(rand.NewPCG(seed, 0))
	w.run("schema", "write", w.file(`caveat atLevel(level int) { level > 1 }
		definition user {}
		definition document {
			relation viewer: user | user with atLevel
			relation banned: user | user with atLevel
			permission view = viewer - banned
		}`))
	w.createFedStore("user:*", "user with atLevel")
	w.exec("CREATE TABLE entries (relation text, doc int, level int); CREATE INDEX ON entries (doc)")
	m := &rowModel{limits: map[string]int{"viewer": 3}}
	w.install(entryRules(m.limits, store))
	census := map[string]int{}
	for step := range appSize(60, 2000) {
		if step%3 == 2 {
			census[w.changeRule(m, drawOne(r, "viewer", "banned"), drawOne(r, 1, 2, 3, 3), r.IntN(3) == 0, store)]++
		}
		for range 1 + r.IntN(3) {
			row := levelRow{drawOne(r, "viewer", "banned"), r.IntN(4), r.IntN(4)}
			if r.IntN(5) < 3 {
				m.rows = append(m.rows, row)
				w.exec(fmt.Sprintf("INSERT INTO entries VALUES ('%s', %d, %d)", row.relation, row.doc, row.level))
				continue
			}
			m.rows = slices.DeleteFunc(m.rows, func(o levelRow) bool { return o.relation == row.relation && o.doc == row.doc && o.level >= row.level })
			w.exec(fmt.Sprintf("DELETE FROM entries WHERE relation = '%s' AND doc = %d AND level >= %d", row.relation, row.doc, row.level))
		}
		want, kept, _ := m.next(m.limits)
		m.stored = want
		w.ok(w.once())
		sources, err := pgsource.List(w.Context(), w.cl)
		w.ok(err)
		v, err := w.follower().Verify(w.Context())
		w.ok(err)
		got := w.storedLevels(store)
		if !maps.Equal(got, want) || sources["app"].Kept != kept || v.Kept != kept || v.Missing+v.Surplus+v.Pending+len(v.Blocked) > 0 {
			w.Fatalf("step %d: got %v with %d kept, want %v with %d; rows %v; verify: %+v", step, got, sources["app"].Kept, want, kept, m.rows, v)
		}
		census["kept"] += kept
	}
	if census["kept"] == 0 || census["refused"] == 0 || census["accepted"] == 0 || census["script"] == 0 {
		w.Errorf("the history lacks a case: %v", census)
	}
}

// changeRule adds or changes a rule, and returns what became of it.
func (w *appWorld) changeRule(m *rowModel, relation string, limit int, script, store bool) string {
	limits := maps.Clone(m.limits)
	limits[relation] = limit
	setup := w.command("setup", w.file(entryRules(limits, store)))
	_, _, stale := m.next(limits)
	switch {
	case script:
		w.installByScript(entryRules(limits, store))
		m.limits = limits
		return "script"
	case stale[relation] && limit != m.limits[relation]:
		w.refused("whose rows are bad", setup...)
		return "refused"
	}
	w.run(setup...)
	m.limits = limits
	return "accepted"
}

// unsafeBan has a new ban that cannot be stored in any form, so the grant that came with it must wait.
func (w *appWorld) unsafeBan() {
	const reason = "whose omission could grant access"
	w.run("schema", "write", w.file(`caveat atLevel(level int) { level > 1 }
		definition user {}
		definition document {
			relation viewer: user
			relation banned: user with atLevel
			permission view = viewer - banned
		}`))
	w.exec("CREATE TABLE entries (relation text, doc int, level int); INSERT INTO entries VALUES ('banned', 1, 3)")
	rules := entryRules(map[string]int{"viewer": 3, "banned": 3}, false)
	w.refused(reason, w.command("setup", w.file(rules))...)
	w.exec("DELETE FROM entries")
	w.install(rules)
	w.blocks(reason, "INSERT INTO entries VALUES ('banned', 1, 3), ('viewer', 1, 0)")
	w.exits(3, w.command("verify", "app"), reason)
}

// supersededMembers replaces the rows of two teams' members by conflicting ones. Only the member
// of the banned team stays, because deleting that relationship would lift a ban.
func (w *appWorld) supersededMembers() {
	w.run("schema", "write", w.file(`caveat atLevel(level int) { level > 1 }
		definition user {}
		definition team {
			relation member: user with atLevel
		}
		definition document {
			relation viewer: team#member
			relation banned: team#member
			permission view = viewer - banned
		}`))
	w.run("relationship", "touch", "document:1#viewer@team:granted#member", "document:1#banned@team:barred#member")
	w.exec("CREATE TABLE members (team text, level int); INSERT INTO members VALUES ('granted', 2), ('barred', 2)")
	w.install(`name: app
rules:
  - gives: team#member@user
    query: SELECT team AS resource, 'a' AS subject, 'atLevel' AS caveat, jsonb_build_object('level', level) AS context FROM members
`)
	w.exec("INSERT INTO members SELECT team, generate_series(0, 1) FROM members")
	before := w.stored()
	w.refused("whose omission could grant access", w.command("follow", "app", "--once")...) // a duplicate may extend the ban
	if w.stored() != before {
		w.Errorf("got %s, want both members, whose rows remain", w.stored())
	}
	w.exec("DELETE FROM members WHERE level = 2")
	w.refused("whose omission could grant access", w.command("follow", "app", "--once")...)
	got := w.stored()
	if strings.Contains(got, "team:granted#member@") || !strings.Contains(got, "team:barred#member@") {
		w.Errorf("got %s, want only the member of the banned team", got)
	}
}

// shortenedShares brings the expiration of two bad rows forward, which revokes only their shares.
func (w *appWorld) shortenedShares() {
	w.run("schema", "write", w.file(`use expiration
		caveat atLevel(level int) { level > 1 }
		definition user {}
		definition document {
			relation viewer: user with atLevel and expiration
		}`))
	w.exec(`CREATE TABLE loans (doc text, caveat text, level int, expires timestamptz);
		INSERT INTO loans SELECT unnest('{duplicate,invalid,unchanged}'::text[]), 'atLevel', 2, '2140-01-01 00:00:00.123456Z'`)
	w.install(`name: app
rules:
  - gives: document#viewer@user
    query: SELECT doc AS resource, 'a' AS subject, expires, caveat, jsonb_build_object('level', level) AS context FROM loans
`)
	w.exec(`INSERT INTO loans SELECT doc, caveat, 0, '2150-01-01Z' FROM loans WHERE doc <> 'invalid';
		UPDATE loans SET caveat = 'unknown' WHERE doc = 'invalid'`)
	before := w.stored()
	w.ok(w.once())
	if w.stored() != before {
		w.Fatalf("got %s, want all three shares", w.stored())
	}
	w.exec("UPDATE loans SET expires = '2130-01-01Z' WHERE level = 2 AND doc <> 'unchanged'")
	w.ok(w.once())
	got := w.stored()
	if strings.Count(got, "#viewer@") != 1 || !strings.Contains(got, "unchanged#viewer@") {
		w.Errorf("got %s, want only the unchanged share", got)
	}
}

// lapsedBadRow has a bad row that leaves its view without a mark, as an expired one does.
func (w *appWorld) lapsedBadRow() {
	w.withLevels()
	w.exec("INSERT INTO grants VALUES (1, 'a')")
	w.install(levelRules)
	w.exec("UPDATE grants SET caveat = 'unknown'")
	w.keeps("1#viewer@a")
	w.exec("UPDATE grants SET caveat = NULL; DELETE FROM pemba_app.marks; UPDATE pemba_app.state SET compared = '2000-01-01Z'")
	w.run(w.command("follow", "app", "--once")...)
	w.run("source", "status")
}
