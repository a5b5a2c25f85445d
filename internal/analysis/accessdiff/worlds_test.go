package accessdiff

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/lib/thresholds"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/schema"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// index lists the objects of relationships and, like a store, one that was deleted.
type index []engine.Relationship

func (x index) IDs(objectType string, asSubject bool, from string, limit int) ([]string, error) {
	ids := []string{"deleted"}
	for _, r := range x {
		o := r.Resource
		if asSubject {
			o = r.Subject.Object
		}
		if o.Type == objectType {
			ids = append(ids, o.ID)
		}
	}
	ids = slices.DeleteFunc(sortedSet(ids), func(id string) bool { return id <= from })
	return ids[:min(limit, len(ids))], nil
}

// programs compiles each caveat once.
type programs map[string]schema.Program

func (p programs) CompileCaveat(name string, params []schema.Param, body string) (schema.Program, []schema.CaveatFault) {
	if p[name+body] == nil {
		program, faults := caveat.New().CompileCaveat(name, params, body)
		if len(faults) > 0 {
			return nil, faults
		}
		p[name+body] = program
	}
	return p[name+body], nil
}

// trial is a random world before and after a random change.
type trial struct {
	Comparison
	*rand.Rand
	was, is enginetest.World
	options schema.Options
}

func newTrial(seed uint64, options schema.Options) *trial {
	x := &trial{Rand: rand.New(rand.NewPCG(seed, 1)), options: options}
	x.was = []func(uint64) enginetest.World{enginetest.NewWorld, enginetest.NewFailingWorld}[x.IntN(2)](seed)
	x.is = x.was
	x.Before = engine.Engine{Schema: must(schema.Compile(x.was.Schema, options)), Reader: engine.NewMemory(x.was.Relationships...), Now: x.was.Now, Context: x.was.Context}
	x.After = x.Before
	switch x.IntN(7) {
	case 0, 1:
		x.changeSchema()
	case 2:
		x.changeRelationships()
		x.changeSchema()
	case 3:
		x.rename()
		x.changeSchema()
	case 4:
		x.is.Now = x.is.Now.Add(1000 * time.Hour)
		x.After.Now, x.Unlisted = x.is.Now, true
		fallthrough
	default:
		x.changeRelationships()
	}
	x.Indexes = []engine.Enumerator{index(x.was.Relationships)}
	x.Usersets = true
	x.maxKeptBytes = []int64{0, 600, 1500, 3000, 6000}[seed%5]
	if seed%3 != 0 {
		x.Scratch.Dir = os.TempDir()
	}
	if x.IntN(2) == 1 {
		x.tuning = &thresholds.Evaluator{MaxToggled: 1}
	}
	for _, q := range x.Before.Schema.Relations() {
		if q.IsPermission() || x.IntN(4) == 0 || len(x.Permissions) == 0 {
			x.Permissions = append(x.Permissions, nameOf(q))
		}
	}
	return x
}

func (x *trial) changeRelationships() {
	all, deleted := x.was.Relationships, map[engine.Relationship]bool{}
	x.was.Relationships, x.is.Relationships = nil, nil
	var written []engine.Relationship
	for _, r := range all {
		switch x.IntN(len(all)/2 + 2) {
		case 0:
			x.was.Relationships, deleted[r.Key()] = append(x.was.Relationships, r), true
		case 1:
			x.is.Relationships, written = append(x.is.Relationships, r), append(written, r)
			if r.Trait = all[x.IntN(len(all))].Trait; x.IntN(2) == 0 && engine.Validate(x.Before.Schema, r) == nil {
				x.was.Relationships = append(x.was.Relationships, r)
			}
		default:
			x.was.Relationships, x.is.Relationships = append(x.was.Relationships, r), append(x.is.Relationships, r)
			continue
		}
		x.Changed = append(x.Changed, r)
	}
	x.Before.Reader = engine.NewMemory(x.was.Relationships...)
	x.After.Reader = engine.Overlay(engine.Without(x.Before.Reader, func(r engine.Relationship) bool { return deleted[r] }), written)
}

var (
	viewer       = regexp.MustCompile(`\bviewer\b`)
	replaceable  = regexp.MustCompile(` [-+&] |\.(any|all)\(| (==|!=|<=|>=) |\b(member|viewer|banned|view|edit|admin|act|self|nil)\b`)
	alternatives = [][]string{
		{" + ", " - ", " & "}, {".any(", ".all("}, {" == ", " != "}, {" <= ", " >= "},
		{"member", "viewer", "banned", "view", "edit", "admin", "act", "self", "nil"},
	}
)

// changeSchema replaces operators and names in permissions and caveats.
func (x *trial) changeSchema() {
	for range 20 {
		text := x.is.Schema
		places := replaceable.FindAllStringIndex(text, -1)
		if len(places) == 0 {
			return
		}
		at := places[x.IntN(len(places))]
		if strings.Contains(text[strings.LastIndex(text[:at[0]], "\n")+1:at[0]], "relation ") {
			continue
		}
		words := alternatives[slices.IndexFunc(alternatives, func(a []string) bool { return slices.Contains(a, text[at[0]:at[1]]) })]
		next := x.is
		if next.Schema = text[:at[0]] + words[x.IntN(len(words))] + text[at[1]:]; next.Schema == text {
			continue
		}
		compiled, err := schema.Compile(next.Schema, x.options)
		if err == nil {
			_, err = next.Reference()
		}
		if err == nil {
			if x.is, x.After.Schema = next, compiled; x.IntN(2) == 0 {
				return
			}
		}
	}
}

func (x *trial) rename() {
	x.is.Schema, x.is.Relationships = viewer.ReplaceAllString(x.is.Schema, "reader"), nil
	for _, r := range x.was.Relationships {
		r.Relation, r.Subject.Relation = viewer.ReplaceAllString(r.Relation, "reader"), viewer.ReplaceAllString(r.Subject.Relation, "reader")
		x.is.Relationships = append(x.is.Relationships, r)
	}
	for _, t := range x.Before.Schema.Types() {
		x.Renamings = append(x.Renamings, engine.Renaming{Type: t.Name, From: "viewer", To: "reader", Subjects: true})
	}
	x.After.Schema, x.After.Reader = must(schema.Compile(x.is.Schema, x.options)), engine.Renamed(x.Before.Reader, x.Renamings, x.is.Now)
}

type pair struct {
	resource   engine.Object
	permission string
	subject    engine.Subject
}

// differences runs the comparison, and checks their order and their tally.
func (x *trial) differences(t *testing.T, resume engine.Object) map[pair]Difference {
	found, last, tally := map[pair]Difference{}, pair{}, Tally{}
	var remaining uint64
	x.Started = func(total func() (uint64, error)) { remaining = must(total()) }
	err := x.Run(t.Context(), resume, func(_ engine.Object, changes []Change) error {
		for _, c := range changes {
			tally.Add(&c)
			for d := range c.All() {
				p := pair{d.Resource, d.Permission, d.Subject}
				if slices.Compare(last.order(), p.order()) >= 0 || p.resource.ID == "deleted" {
					return fmt.Errorf("%v follows %v", p, last)
				}
				found[p], last = d, p
			}
		}
		remaining--
		return nil
	})
	if err = cmp.Or(err, checkTally(&tally, found)); err != nil || remaining != 0 {
		t.Fatalf("world %d: %v, with %d resources remaining", x.was.Seed, err, remaining)
	}
	return found
}

func (p pair) order() []string {
	return []string{p.resource.Type, p.resource.ID, p.permission, p.subject.Type, p.subject.Relation, p.subject.ID}
}

// on returns the pair under the names of a side, and whether that defines them.
func (x *trial) on(side int, p pair) (pair, bool) {
	s := x.Before.Schema
	if side == after {
		s, p.permission = x.After.Schema, x.Successor(Name{p.resource.Type, p.permission}).Relation
		p.subject.Relation = x.Successor(Name{p.subject.Type, p.subject.Relation}).Relation
	}
	return p, s.Relation(p.resource.Type, p.permission) != nil
}

func outcomeOf(r Result) enginetest.Outcome {
	if r.Err != nil {
		return enginetest.Cycle
	}
	return enginetest.Outcome(r.State)
}

// outcomes asks the references about a pair. Cycle stands for every failure.
func (x *trial) outcomes(t *testing.T, references [2]*enginetest.Reference, p pair) (out [2]enginetest.Outcome) {
	for side, e := range []*engine.Engine{&x.Before, &x.After} {
		switch p, defined := x.on(side, p); {
		case !defined:
		case e.Limits.Depth > 0: // the reference has no depth limit
			a, err := e.Check(t.Context(), p.resource, p.permission, p.subject)
			out[side] = outcomeOf(Result{a.State, err})
		default:
			out[side] = min(references[side].Check(p.resource, p.permission, p.subject), enginetest.Cycle)
		}
	}
	return out
}

// likeStranger reports whether a named subject has the same access as an unnamed one. Whether
// its check reaches the depth limit can still depend on unrelated relationships, through pruning.
func (x *trial) likeStranger(references [2]*enginetest.Reference, p pair) bool {
	for side, reference := range references {
		p, defined := x.on(side, p)
		if defined && reference.Check(p.resource, p.permission, p.subject) != reference.Check(p.resource, p.permission, withID(p.subject, "stranger")) {
			return false
		}
	}
	return p.subject.ID != "stranger"
}

// sameAccess reports whether a pair has the same result on both sides without a depth limit.
func (x *trial) sameAccess(references [2]*enginetest.Reference, p pair) bool {
	var access [2]enginetest.Outcome
	for side, reference := range references {
		if p, defined := x.on(side, p); defined {
			access[side] = reference.Check(p.resource, p.permission, p.subject)
		}
	}
	return access[before] == access[after]
}

func withID(s engine.Subject, id string) engine.Subject {
	s.ID = id
	return s
}

func (x *trial) pairs(references [2]*enginetest.Reference) (all []pair) {
	ids := map[string][]string{}
	for _, name := range references[before].Types() {
		ids[name] = sortedSet(slices.Concat(references[before].Objects(name), references[after].Objects(name)))
	}
	r := x.newRun(context.Background())
	r.listed = false // also the subjects that the change does not name
	r.findKinds()
	for _, n := range x.Permissions {
		for _, k := range r.kinds {
			if _, reachable := r.target(n, k); !reachable {
				continue
			}
			for _, subject := range append([]string{"stranger"}, ids[k.Type]...) {
				for _, id := range ids[n.Type] {
					all = append(all, pair{engine.Object{Type: n.Type, ID: id}, n.Relation, k.subject(subject)})
				}
			}
		}
	}
	return all
}

// verify compares the differences with the references over all pairs.
func (x *trial) verify(t *testing.T, found map[pair]Difference, census map[string]int) {
	references := [2]*enginetest.Reference{must(x.was.Reference()), must(x.is.Reference())}
	was, is := x.was, x.is
	was.Context = must(engine.ParseContext(fmt.Sprintf(`{"num":%d,"lim":2,"open":%t,"night":%t,"color":"red"}`, 1+x.IntN(3), x.IntN(2) == 0, x.IntN(2) == 0)))
	maps.Copy(was.Context, x.was.Context)
	is.Context = was.Context
	informed := [2]*enginetest.Reference{must(was.Reference()), must(is.Reference())}
	for _, p := range x.pairs(references) {
		d, listed := found[p]
		if !listed && x.Before.Limits.Depth > 0 && x.likeStranger(references, p) {
			continue
		}
		if all, ok := found[pair{p.resource, p.permission, withID(p.subject, engine.Wildcard)}]; ok && !listed && !slices.Contains(all.Exceptions, p.subject.ID) {
			d, listed = all, true
			census["wildcard"]++
		}
		want, kind, why := x.outcomes(t, references, p), Kind(0), "same"
		switch {
		case want[before] != want[after] && slices.Contains(want[:], enginetest.Cycle):
			if !listed && x.Before.Limits.Depth > 0 && p.subject.ID != "stranger" && x.sameAccess(references, p) {
				continue // where access is unchanged, only the stranger probes the depth limit
			}
			kind, why = Unsure, "failure"
		case want[before] < want[after]:
			kind, why = Gained, "gain"
		case want[before] > want[after]:
			kind, why = Lost, "loss"
		case want[before] == enginetest.Conditional: // it must be listed if more context shows a difference
			if decided := x.outcomes(t, informed, p); listed || decided[before] != decided[after] {
				kind, why = Unsure, "condition"
			}
		case want[before] == enginetest.Cycle && listed:
			kind = Unsure
		}
		if d.Kind != kind || listed && want != [2]enginetest.Outcome{outcomeOf(d.Before), outcomeOf(d.After)} {
			t.Fatalf("world %d, %v: got %+v, want %s %v\n%s\n%s\n%v\nchanged: %v", x.was.Seed, p, d, why, want, x.was.Schema, x.is.Schema, x.was.Relationships, x.Changed)
		}
		if census[why]++; listed && p.subject.Relation != "" {
			census["userset"]++
		} else if listed && p.resource == p.subject.Object {
			census["self"]++
		}
		if listed && x.was.Schema == x.is.Schema && !x.Unlisted && !slices.ContainsFunc(x.Changed, func(r engine.Relationship) bool { return r.Resource == p.resource }) {
			census["linked"]++
		}
	}
}

func TestWorlds(t *testing.T) {
	worlds := testenv.Size[uint64](150, 1000)
	if os.Getenv("PEMBA_SOAK") != "" {
		worlds = 10_000
	}
	first, options, census := testenv.Seed(t), schema.Options{Caveats: programs{}}, map[string]int{}
	for i := range worlds {
		x := newTrial(first+i, options)
		found := x.differences(t, engine.Object{})
		x.verify(t, found, census)
		if x.IntN(8) > 0 {
			continue
		}
		if len(x.was.Relationships) > 0 {
			resume := x.was.Relationships[x.IntN(len(x.was.Relationships))].Resource
			maps.DeleteFunc(found, func(p pair, _ Difference) bool { return compareObjects(p.resource, resume) <= 0 })
			if rest := x.differences(t, resume); !maps.EqualFunc(found, rest, func(a, b Difference) bool { return a.Kind == b.Kind }) {
				t.Fatalf("world %d after %s: got %v, want %v", x.was.Seed, resume, rest, found)
			}
		}
		x.Before.Limits.Depth = 1 + x.IntN(3)
		x.After.Limits = x.Before.Limits
		x.verify(t, x.differences(t, engine.Object{}), census)
	}
	t.Log(census)
	for _, feature := range strings.Fields("gain loss failure condition wildcard self userset linked") {
		if census[feature] == 0 {
			t.Errorf("no difference of the kind %q", feature)
		}
	}
}

// In this world, a formula needs a cell only after the change, and is evaluated on an unchanged object.
func TestEarlierFormulaWithoutCell(t *testing.T) {
	x := newTrial(15099022903793001422, schema.Options{Caveats: programs{}})
	x.verify(t, x.differences(t, engine.Object{}), map[string]int{})
}

// TestSelectedUserset selects any relation or permission as the subject, allowed as one or not.
func TestSelectedUserset(t *testing.T) {
	first := testenv.Seed(t)
	census := map[string]int{}
	for i := range testenv.Size[uint64](100, 1000) {
		x := newTrial(first+i, schema.Options{Caveats: programs{}})
		want := x.differences(t, engine.Object{})
		relations := x.Before.Schema.Relations()
		name := nameOf(relations[x.IntN(len(relations))])
		allowed := slices.Contains(x.newRun(t.Context()).subjectNames(), name)
		x.Subject.Type = name.Type
		x.SubjectRelation = x.Successor(name).Relation
		found := x.differences(t, engine.Object{})
		x.verify(t, found, census)
		maps.DeleteFunc(want, func(p pair, _ Difference) bool { return name != Name{p.subject.Type, p.subject.Relation} })
		if allowed && !maps.EqualFunc(found, want, func(a, b Difference) bool { return a.Kind == b.Kind }) {
			t.Fatalf("world %d, %s: got %v, want %v", x.was.Seed, name, found, want)
		}
	}
	if census["userset"] == 0 {
		t.Error("no userset differed")
	}
}
