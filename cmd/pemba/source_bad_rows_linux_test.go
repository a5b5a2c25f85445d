package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/pgsource"
)

func TestSourceBadRows(t *testing.T) {
	appCases(t, map[string]func(*appWorld){
		"schema": func(w *appWorld) { w.badRowHistory(2, false) },
		"store":  func(w *appWorld) { w.badRowHistory(2, true) },
		"unsafe": (*appWorld).unsafeBan,
		"lapsed": (*appWorld).lapsedBadRow,
		"many":   (*appWorld).spoiledRule,
		"former": (*appWorld).earlierBadRowsTable,
		"kept":   (*appWorld).formerlyKept,
	})
}

// levelRow is a row of the table entries. Level 0 has no condition, and level 3 an unknown one.
type levelRow struct {
	relation string
	doc      int
	level    int
}

// The team of each document views it, and is banned from the next one.
const (
	entryDocs   = 4
	entrySchema = `caveat atLevel(level int) { level > 1 }
		definition user {}
		definition team {
			relation member: user | user with atLevel
		}
		definition document {
			relation viewer: user | user with atLevel | team#member
			relation banned: user | user with atLevel | team#member
			permission view = viewer - banned
		}`
	entryModel = `model
  schema 1.1
type user
type team
  relations
    define member: [user, user with atLevel]
type doc
  relations
    define viewer: [user, user with atLevel, team#member]
    define banned: [user, user with atLevel, team#member]
    define view: viewer but not banned
condition atLevel(level: int) { level > 1 }
`
)

// rowModel predicts a source from the manual's rule for bad rows.
type rowModel struct {
	rows   []levelRow
	limits map[string]int   // by relation: its rule selects the levels up to this one
	stored map[levelRow]int // the level of each relationship; the keys have none
}

const placeholderLevel = -1

// next returns the relationships after a round, and which ids have bad rows.
func (m *rowModel) next(limits map[string]int) (stored map[levelRow]int, bad map[levelRow]bool) {
	levels := map[levelRow][]int{}
	for _, r := range m.rows {
		if limit, ok := limits[r.relation]; ok && r.level <= limit {
			id := levelRow{relation: r.relation, doc: r.doc}
			levels[id] = append(levels[id], r.level)
		}
	}
	stored = map[levelRow]int{}
	bad = map[levelRow]bool{}
	for id, all := range levels {
		if slices.Min(all) == 0 || (slices.Min(all) == slices.Max(all) && all[0] != 3) {
			stored[id] = slices.Min(all)
			continue
		}
		bad[id] = true
		switch id.relation {
		case "banned":
			stored[id] = 0
		case "member":
			stored[id] = placeholderLevel
		}
	}
	return stored, bad
}

// views answers from the valid rows, with every bad row taken for or against the user.
func (m *rowModel) views(doc int, bad map[levelRow]bool, favorably bool) bool {
	holds := func(relation string, doc int, ifBad bool) bool {
		id := levelRow{relation: relation, doc: doc % entryDocs}
		if bad[id] {
			return ifBad
		}
		level, ok := m.stored[id]
		return ok && level != 1
	}
	granted := holds("viewer", doc, favorably) || holds("member", doc, favorably)
	banned := holds("banned", doc, !favorably) || holds("member", doc+entryDocs-1, !favorably)
	return granted && !banned
}

func entryRules(limits map[string]int, store bool) string {
	text := "name: app\nrules:\n"
	for _, relation := range slices.Sorted(maps.Keys(limits)) {
		text += fmt.Sprintf(`  - gives: document#%s@user
    query: |
      SELECT doc AS resource, 'ana' AS subject, CASE level WHEN 0 THEN NULL WHEN 3 THEN 'unknown' ELSE 'atLevel' END AS condition,
        CASE WHEN level > 0 THEN jsonb_build_object('level', level) END AS context FROM entries WHERE relation = '%[1]s' AND level <= %d
`, relation, limits[relation])
	}
	text = strings.Replace(text, "document#member", "team#member", 1)
	if store {
		return strings.NewReplacer("rules:", "store: docs\nrules:", "document#", "doc#").Replace(text)
	}
	return text
}

// withEntryTeams writes the schema and the model, and the teams of each document.
func (w *appWorld) withEntryTeams() {
	w.run("schema", "write", w.file(entrySchema))
	w.createFedStore(fedModel, entryModel)
	writes := &fga.WriteRequestWrites{}
	for doc := range entryDocs {
		team := fmt.Sprintf("team:%d#member", doc)
		for relation, id := range map[string]int{"viewer": doc, "banned": (doc + 1) % entryDocs} {
			w.change(fmt.Sprintf("document:%d#%s@%s", id, relation, team))
			writes.TupleKeys = append(writes.TupleKeys, &fga.TupleKey{Object: fmt.Sprint("doc:", id), Relation: relation, User: team})
		}
	}
	_, err := w.cl.OpenFGA.Write(w.Context(), &fga.WriteRequest{StoreId: fedStore, Writes: writes})
	w.ok(err)
}

// anaViews checks a document. A store fails a check that the main schema answers as conditional.
func (w *appWorld) anaViews(doc int, store bool) (allowed, decided bool) {
	if store {
		r, err := w.cl.OpenFGA.Check(w.Context(), &fga.CheckRequest{
			StoreId: fedStore, TupleKey: &fga.CheckRequestTupleKey{Object: fmt.Sprint("doc:", doc), Relation: "view", User: "user:ana"},
			Consistency: fga.ConsistencyPreference_HIGHER_CONSISTENCY,
		})
		return r.GetAllowed(), err == nil
	}
	question := pgUpdate(fmt.Sprintf("document:%d#view@user:ana", doc)).Relationship
	r, err := w.cl.Permissions.CheckPermission(w.Context(), &v1.CheckPermissionRequest{
		Resource: question.Resource, Permission: "view", Subject: question.Subject, Consistency: cli.ConsistencyAt(""),
	})
	w.ok(err)
	return r.Permissionship == v1.CheckPermissionResponse_PERMISSIONSHIP_HAS_PERMISSION,
		r.Permissionship != v1.CheckPermissionResponse_PERMISSIONSHIP_CONDITIONAL_PERMISSION
}

// anaFinds returns the ids of the documents that a lookup grants. A store's lookup may fail instead.
func (w *appWorld) anaFinds(store bool) (ids []string, _ error) {
	if store {
		r, err := w.cl.OpenFGA.ListObjects(w.Context(), &fga.ListObjectsRequest{
			StoreId: fedStore, Type: "doc", Relation: "view", User: "user:ana", Consistency: fga.ConsistencyPreference_HIGHER_CONSISTENCY,
		})
		for _, object := range r.GetObjects() {
			ids = append(ids, strings.TrimPrefix(object, "doc:"))
		}
		return ids, err
	}
	stream, err := w.cl.Permissions.LookupResources(w.Context(), &v1.LookupResourcesRequest{
		ResourceObjectType: "document", Permission: "view", Consistency: cli.ConsistencyAt(""),
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: "ana"}},
	})
	w.ok(err)
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return ids, nil
		}
		w.ok(err)
		if r.Permissionship == v1.LookupPermissionship_LOOKUP_PERMISSIONSHIP_HAS_PERMISSION {
			ids = append(ids, r.ResourceObjectId)
		}
	}
}

// checkAnswers requires that nothing is allowed that the valid rows deny, and that every check that
// depends on no bad row is right. It returns the number of undecided checks.
func (w *appWorld) checkAnswers(m *rowModel, bad map[levelRow]bool, store bool) (undecided int) {
	found, lookupErr := w.anaFinds(store)
	if len(bad) == 0 {
		w.ok(lookupErr)
	}
	for doc := range entryDocs {
		want := m.views(doc, bad, false)
		independent := want == m.views(doc, bad, true)
		allowed, decided := w.anaViews(doc, store)
		listed := slices.Contains(found, strconv.Itoa(doc))
		if allowed != want || (independent && !decided) || (lookupErr == nil && listed != want) {
			w.Fatalf("document %d: allowed %t, decided %t, listed %t, want %t; rows %v under %v", doc, allowed, decided, listed, want, m.rows, m.limits)
		}
		if !decided {
			undecided++
		}
	}
	return undecided
}

// badRowHistory changes rows and rules at random. Every round must complete with the model's answers.
func (w *appWorld) badRowHistory(seed uint64, store bool) {
	r := rand.New(rand.NewPCG(seed, 0))
	w.withEntryTeams()
	w.exec("CREATE TABLE entries (relation text, doc int, level int); CREATE INDEX ON entries (doc)")
	m := &rowModel{limits: map[string]int{"viewer": 3, "member": 3}}
	w.install(entryRules(m.limits, store))
	census := map[string]int{}
	for step := range appSize(60, 2000) {
		if step%3 == 2 {
			census[w.changeRule(m, drawOne(r, "viewer", "banned", "member"), drawOne(r, 1, 2, 3, 3), r.IntN(3) == 0, store)]++
		}
		for range 1 + r.IntN(3) {
			row := levelRow{drawOne(r, "viewer", "banned", "member"), r.IntN(entryDocs), r.IntN(4)}
			if r.IntN(5) < 3 {
				m.rows = append(m.rows, row)
				w.exec(fmt.Sprintf("INSERT INTO entries VALUES ('%s', %d, %d)", row.relation, row.doc, row.level))
				continue
			}
			m.rows = slices.DeleteFunc(m.rows, func(o levelRow) bool { return o.relation == row.relation && o.doc == row.doc && o.level >= row.level })
			w.exec(fmt.Sprintf("DELETE FROM entries WHERE relation = '%s' AND doc = %d AND level >= %d", row.relation, row.doc, row.level))
		}
		stored, bad := m.next(m.limits)
		m.stored = stored
		standIns := 0
		for id := range bad {
			if id.relation != "viewer" {
				standIns++
			}
		}
		w.ok(w.once())
		sources, err := pgsource.List(w.Context(), w.cl)
		w.ok(err)
		v, err := w.follower().Verify(w.Context())
		w.ok(err)
		if sources["app"].Kept != standIns || v.Kept != standIns || v.Missing+v.Surplus+v.Pending+len(v.Blocked) > 0 {
			w.Fatalf("step %d: %d stand-ins, want %d; rows %v; verify: %+v", step, sources["app"].Kept, standIns, m.rows, v)
		}
		census["undecided"] += w.checkAnswers(m, bad, store)
	}
	if census["undecided"] == 0 || census["refused"] == 0 || census["accepted"] == 0 || census["script"] == 0 {
		w.Errorf("the history lacks a case: %v", census)
	}
}

// changeRule adds or changes a rule, and returns what became of it.
func (w *appWorld) changeRule(m *rowModel, relation string, limit int, script, store bool) string {
	limits := maps.Clone(m.limits)
	limits[relation] = limit
	setup := w.command("setup", w.file(entryRules(limits, store)))
	stored, bad := m.next(limits)
	spoils := false
	for id := range bad {
		before, had := m.stored[id]
		after, has := stored[id]
		spoils = spoils || (id.relation == relation && had && (!has || before != after))
	}
	switch {
	case script:
		w.installByScript(entryRules(limits, store))
		m.limits = limits
		return "script"
	case spoils && limit != m.limits[relation]:
		w.refused("whose rows are bad", setup...)
		return "refused"
	}
	w.run(setup...)
	m.limits = limits
	return "accepted"
}

// unsafeBan has a new ban that no caveat can quarantine, so the grant that came with it must wait.
func (w *appWorld) unsafeBan() {
	const reason = "whose omission could grant access"
	w.run("schema", "write", w.file(`caveat atLevel(rank int) { rank > 1 }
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

// spoiledRule makes rows bad by ordinary updates: first a minority, then most.
func (w *appWorld) spoiledRule() {
	const reason = "would delete or replace 1002 relationships document#viewer@user whose rows are bad"
	has := func(want int) {
		w.Helper()
		if got := strings.Count(w.stored(), "#viewer@"); got != want {
			w.Fatalf("got %d viewers, want %d", got, want)
		}
	}
	w.withLevels()
	w.exec("INSERT INTO grants SELECT generate_series(1, 2004), 'a'")
	w.install(levelRules)
	w.exec("UPDATE grants SET caveat = 'unknown' WHERE doc <= 1001")
	w.ok(w.once())
	has(1003)
	w.blocks(reason, "UPDATE grants SET caveat = 'unknown' WHERE doc > 1001; DELETE FROM grants WHERE doc = 2004")
	has(1002) // the revocation does not wait
	w.run(w.command("follow", "app", "--once", "--allow-deletes")...)
	has(0)
}

// earlierBadRowsTable lacks the column decision, which a published table must not get.
func (w *appWorld) earlierBadRowsTable() {
	const columns = "SELECT count(*)::text FROM pg_attribute WHERE attrelid = 'pemba_app.bad_rows'::regclass AND attname = 'decision'"
	w.withLevels()
	w.exec("INSERT INTO grants VALUES (1, 'a')")
	w.install(levelRules)
	w.exec("ALTER TABLE pemba_app.bad_rows DROP decision; CREATE PUBLICATION rows FOR TABLE pemba_app.bad_rows")
	w.gives("", "UPDATE grants SET caveat = 'unknown'")
	w.expect("0", columns)
	w.gives("", "DROP PUBLICATION rows; UPDATE grants SET caveat = 'other'")
	w.expect("omitted", "SELECT decision FROM pemba_app.bad_rows")
}

// formerlyKept has the state in which release 0.11 left a kept relationship. No mark leads to it.
func (w *appWorld) formerlyKept() {
	w.withLevels()
	w.exec("INSERT INTO grants VALUES (1, 'a')")
	w.install(levelRules)
	w.gives("", `UPDATE grants SET caveat = 'unknown'; DELETE FROM pemba_app.marks;
		INSERT INTO pemba_app.bad_rows VALUES ('document#viewer@user', '1', 'a', 'its relationship is kept');
		UPDATE pemba_app.state SET schema_hash = right(schema_hash, 64)`)
}

// lapsedBadRow has a bad row that leaves its view without a mark, as an expired one does.
func (w *appWorld) lapsedBadRow() {
	w.withEntryTeams()
	w.exec("CREATE TABLE entries (relation text, doc int, level int); INSERT INTO entries VALUES ('member', 1, 3)")
	w.installByScript(entryRules(map[string]int{"member": 3}, false))
	w.ok(w.once())
	w.exits(3, []string{"source", "status"}, "app: current", "whose rows are bad")
	w.exits(3, w.command("verify", "app"), "whose rows are bad")
	w.expect("quarantined", "SELECT decision FROM pemba_app.bad_rows")
	w.exec("DELETE FROM entries; DELETE FROM pemba_app.marks; UPDATE pemba_app.state SET compared = '2000-01-01Z'")
	w.run(w.command("follow", "app", "--once")...)
	w.run("source", "status")
}
