package searchsync

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/connector/served"
	"github.com/pemba-authz/pemba/internal/connector/setrows"
)

// rowSet is the rows of one revision.
type rowSet map[setrows.Key]engine.State

// keyOfText reads "d1>A" (a link), "d1>u1" (a direct member) or "A>u1". Sets have capital letters.
func keyOfText(text string) setrows.Key {
	ref := func(name string) engine.SetRef {
		switch id, relation, _ := strings.Cut(name, "#"); {
		case name[0] == 'd' && relation != "":
			return parseSet("document:" + id + "#" + relation)
		case name[0] == 'd':
			return parseSet("document:" + name + "#view")
		case name[0] == 'u' || name == "*":
			return parseSet("user:" + name)
		}
		return parseSet("group:" + name + "#member")
	}
	set, subject, _ := strings.Cut(text, ">")
	return setrows.Key{Set: ref(set), Subject: ref(subject)}
}

// rowsOf reads rows that are separated by spaces. A leading ! marks an exception.
func rowsOf(text string) rowSet {
	rows := rowSet{}
	for _, row := range strings.Fields(text) {
		row, except := strings.CutPrefix(row, "!")
		rows[keyOfText(row)] = engine.Yes
		if except {
			rows[keyOfText(row)] = engine.No
		}
	}
	return rows
}

// stateOf returns whether a user is in a set, not counting links.
func (r rowSet) stateOf(set engine.SetRef, user string) (state engine.State, public bool) {
	everybody := r[setrows.Key{Set: set, Subject: parseSet("user:*")}]
	state, own := r[setrows.Key{Set: set, Subject: parseSet("user:" + user)}]
	if !own {
		state = everybody
	}
	return state, everybody == engine.Yes
}

// access returns whether the rows allow a pair, and whether the filter shows it too: an exception
// to one public set also hides what another public set allows.
func (r rowSet) access(p pair) (allowed, shown bool) {
	root := parseSet("document:" + p.document + "#" + p.permission)
	if state, _ := r.stateOf(root, p.user); state == engine.Yes {
		return true, true
	}
	excepted := false
	for key, link := range r {
		if key.Set != root || key.Subject.Relation == "" || link != engine.Yes {
			continue
		}
		if r[setrows.Key{Set: key.Subject, Subject: parseSet("user:" + p.user)}] == engine.Yes {
			return true, true
		}
		state, public := r.stateOf(key.Subject, p.user)
		allowed = allowed || state == engine.Yes
		excepted = excepted || public && state != engine.Yes
	}
	return allowed, allowed && !excepted
}

type pair struct{ user, document, permission string }

// world follows revisions with a sync process, and searches after each write to the stand-in.
type world struct {
	*standIn
	name    string
	indexes *Indexes
	rows    rowSet
	at      setrows.Position
	checks  int // of a step

	pairs   []pair
	filters map[pair]any  // without a document
	always  map[pair]bool // shown at all revisions since the last complete step
	ever    map[pair]bool // allowed at one of them

	epoch      any
	epochEver  map[pair]bool
	epochReads map[string][]object // the versions of each ID that a search within the epoch may read

	mayHide bool // an overdue or refusing document waives the lower bound
}

func followed() setrows.Followed {
	return setrows.Followed{
		Follow: "document#edit@user document#view@user", Linked: map[string]bool{"group#member": true},
		Roots: []setrows.Root{{Set: "document#edit", Subjects: []string{"user"}}, {Set: "document#view", Subjects: []string{"user"}}},
	}
}

// newWorld watches the users u0, u1, … on the documents d0, d1, …, and loads some rows.
func newWorld(t *testing.T, seed uint64, users, documents int, rows rowSet) *world {
	w := &world{
		standIn: newStandIn(t, rand.New(rand.NewPCG(seed, 1))), name: fmt.Sprint("world ", seed), checks: checksPerStep,
		filters: map[pair]any{}, always: map[pair]bool{}, ever: map[pair]bool{}, epochEver: map[pair]bool{},
	}
	for _, root := range followed().Roots {
		text, err := (&Config{Prefix: "pemba"}).Query(&root, "user")
		w.must(err)
		for u := range users {
			p := pair{user: fmt.Sprint("u", u), permission: strings.TrimPrefix(root.Set, "document#")}
			var filter any
			w.must(json.Unmarshal([]byte(strings.ReplaceAll(text, "user:ID", "user:"+p.user)), &filter))
			w.filters[p] = filter
			for d := range documents {
				w.pairs = append(w.pairs, pair{p.user, fmt.Sprint("d", d), p.permission})
			}
		}
	}
	for d := range documents {
		w.put(documentIndex, fmt.Sprint("d", d), object{"title": "Plan"})
	}
	w.changed = w.check
	w.must(w.restart(rows))
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatalf("%s: %v", w.name, err)
	}
}

func (w *world) advance(rows rowSet) {
	w.rows = rows
	w.at.Revision++
	for _, p := range w.pairs {
		allowed, shown := rows.access(p)
		w.always[p] = w.always[p] && shown
		w.ever[p] = w.ever[p] || allowed
		w.epochEver[p] = w.epochEver[p] || allowed
	}
}

// restart loads rows with a new process.
func (w *world) restart(rows rowSet) error {
	w.indexes = &Indexes{
		Followed: followed(), Config: &Config{Prefix: "pemba", CheckEvery: time.Hour, Claim: &served.Claim{}}, skip: func(string) {}, maxChecks: w.checks,
		client: &client{http: &http.Client{Transport: w.standIn}, base: "http://stand-in"}, writer: writer{id: fmt.Sprint(w.at.Revision)},
	}
	return w.reload(rows)
}

func (w *world) reload(rows rowSet) error {
	w.advance(rows)
	load, err := w.indexes.Load(w.t.Context())
	if err != nil {
		w.indexes = nil
		return err
	}
	w.must(load.Add(w.t.Context(), changesOf(nil, rows)))
	return w.completed(load.Finish(w.t.Context(), w.at))
}

func (w *world) apply(rows rowSet) error {
	changes := changesOf(w.rows, rows)
	w.advance(rows)
	return w.completed(w.indexes.Apply(w.t.Context(), changes, w.at))
}

func changesOf(old, rows rowSet) (changes []setrows.Row) {
	for key := range old {
		if _, kept := rows[key]; !kept {
			changes = append(changes, setrows.Row{Key: key, Gone: true})
		}
	}
	for key, state := range rows {
		if was, had := old[key]; !had || was != state {
			changes = append(changes, setrows.Row{Key: key, State: state})
		}
	}
	slices.SortFunc(changes, func(a, b setrows.Row) int { return a.Compare(b.Key) })
	return changes
}

// completed demands that a successful step has left exactly the rows, unless a grant was skipped.
func (w *world) completed(err error) error {
	if err != nil {
		return err
	}
	w.mayHide = slices.ContainsFunc(w.indexes.collections, func(c *collection) bool { return len(c.refused) > 0 })
	for _, p := range w.pairs {
		w.ever[p], w.always[p] = w.rows.access(p)
	}
	w.check()
	for _, c := range w.indexes.collections {
		for id := range w.docs[c.name] {
			r, _ := w.newest(c.name, id)
			if is := c.decode(r.source); !c.refused[id] && !is.equal(c.want(id)) {
				w.t.Fatalf("%s: %s has %v, want %v", w.name, id, is, c.want(id))
			}
		}
	}
	return nil
}

func (w *world) subject(id string) object {
	r, _ := w.newest(subjectsIndex, id)
	return r.source
}

func (w *world) finds(user, document string) bool {
	return matches(w.filters[pair{user: user, permission: "view"}], w.docs[documentIndex][document][0].source, w.subject)
}

// check searches for every pair, in every version of the document that may be searchable.
func (w *world) check() {
	for _, p := range w.pairs {
		filter := w.filters[pair{user: p.user, permission: p.permission}]
		for _, r := range w.docs[documentIndex][p.document] {
			found := matches(filter, r.source, w.subject)
			if found && !w.ever[p] || !found && w.always[p] && !w.mayHide {
				w.t.Fatalf("%s, revision %d: %v is found: %t; the indexes have %v", w.name, w.at.Revision, p, found, w.docs)
			}
		}
	}
	w.checkEpoch()
}

// checkEpoch demands that a search finds nothing forbidden, whenever in an epoch it reads each part.
func (w *world) checkEpoch() {
	kept, _ := w.subject(statusID)["kept"].(object)
	if kept["epoch"] != w.epoch || w.epochReads == nil {
		w.epoch = kept["epoch"]
		w.epochEver = maps.Clone(w.ever)
		w.epochReads = map[string][]object{}
	}
	read := func(index, id string) []object {
		versions := w.docs[index][id]
		if len(versions) == 0 {
			versions = []record{{source: object{"seq": 0.0}}}
		}
		for _, r := range versions {
			r.source["seq"] = r.seqNo
			if !slices.ContainsFunc(w.epochReads[id], func(seen object) bool { return seen["seq"] == r.seqNo }) {
				w.epochReads[id] = append(w.epochReads[id], r.source)
			}
		}
		return w.epochReads[id]
	}
	for _, p := range w.pairs {
		for _, doc := range read(documentIndex, p.document) {
			for _, own := range read(subjectsIndex, "user:"+p.user) {
				for _, everybody := range read(subjectsIndex, "user:*") {
					lookup := func(id string) object {
						if id == "user:*" {
							return everybody
						}
						return own
					}
					if !w.epochEver[p] && matches(w.filters[pair{user: p.user, permission: p.permission}], doc, lookup) {
						w.t.Fatalf("%s: within one epoch, %v is found in %v with %v and %v", w.name, p, doc, own, everybody)
					}
				}
			}
		}
	}
}
