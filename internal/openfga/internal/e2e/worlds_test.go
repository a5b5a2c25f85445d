package e2e

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/server"
)

var worlds = flag.Int("worlds", 25, "random worlds that TestWorlds asks")

var (
	relations = []string{"a", "b", "c"}
	nodes     = []string{"node:1", "node:2", "node:!"}
	users     = []string{"user:jo", "user:$", "user:*", "node:1#a", "node:2#b", "node:!#c", "node:2#a"}
)

func pick(r *rand.Rand, from ...string) string { return from[r.IntN(len(from))] }

// drawModel returns a model, which may be invalid.
func drawModel(r *rand.Rand) string {
	text := "type user\ntype node\n relations\n  define up: " + pick(r, "[node]", "[node, node with cc]")
	for i, name := range relations {
		operand := func() string {
			return pick(r, slices.Concat(relations[:i], relations[:i], []string{pick(r, relations...) + " from up"})...)
		}
		operator := func() string { return pick(r, " or ", " or ", " and ", " but not ") }
		kind := func() string {
			return pick(r, "user", "user", "user:*", "user with cc", "node#a", "node#b", "node#c", "node#a with cc")
		}
		x := "[" + kind() + ", " + kind() + ", " + kind() + "]"
		if r.IntN(5) == 0 {
			x = operand()
		}
		text += "\n  define " + name + ": " + pick(r, x, x+operator()+operand(), x+operator()+"("+operand()+operator()+operand()+")")
	}
	return text + "\ncondition cc(x: bool) {\n  x\n}"
}

// drawTuple returns a tuple, which the model may not allow.
func drawTuple(r *rand.Rand) string {
	condition := pick(r, "", "", "", "", "", "?cc", `?cc{"x":true}`, `?cc{"x":false}`)
	if r.IntN(6) == 0 {
		return pick(r, nodes...) + "#up@" + pick(r, nodes...) + condition
	}
	return pick(r, nodes...) + "#" + pick(r, relations...) + "@" + pick(r, users...) + condition
}

// reference answers from the model as it was written, by iterating until nothing changes. It
// shares no code with the translation or the engine.
type reference struct {
	node    *fga.TypeDefinition
	tuples  map[string]*fga.TupleKey
	given   string // the context of the question
	paradox bool   // the right side of some exclusion leads back to it
}

func (f *reference) allows(k *fga.TupleKey) bool {
	typeName, rest, _ := strings.Cut(k.GetUser(), ":")
	id, relation, _ := strings.Cut(rest, "#")
	for _, a := range f.node.GetMetadata().GetRelations()[k.GetRelation()].GetDirectlyRelatedUserTypes() {
		same := a.GetType() == typeName && a.GetRelation() == relation && (a.GetWildcard() != nil) == (id == "*")
		if same && a.GetCondition() == k.GetCondition().GetName() {
			return true
		}
	}
	return false
}

// usersOf returns the users of the tuples that count. hope is the value of an unknown condition.
func (f *reference) usersOf(object, relation string, hope bool) (found []string) {
	for _, k := range f.tuples {
		holds := k.GetCondition() == nil || f.given == `{"x":true}` || f.given == "{}" && hope
		if stored, ok := k.GetCondition().GetContext().GetFields()["x"]; ok {
			holds = stored.GetBoolValue()
		}
		if k.GetObject() == object && k.GetRelation() == relation && holds && f.allows(k) {
			found = append(found, k.GetUser())
		}
	}
	return found
}

// names returns the users and sets that a part of a definition names.
func (f *reference) names(set string, x *fga.Userset, hope bool) (found []string) {
	object, relation, _ := strings.Cut(set, "#")
	switch x := x.GetUserset().(type) {
	case *fga.Userset_This:
		return f.usersOf(object, relation, hope)
	case *fga.Userset_ComputedUserset:
		return []string{object + "#" + x.ComputedUserset.GetRelation()}
	case *fga.Userset_TupleToUserset:
		for _, parent := range f.usersOf(object, "up", hope) {
			found = append(found, parent+"#"+x.TupleToUserset.GetComputedUserset().GetRelation())
		}
	}
	for _, operand := range fgamodel.Operands(x) {
		found = append(found, f.names(set, operand, hope)...)
	}
	return found
}

func (f *reference) definition(set string) *fga.Userset {
	_, relation, _ := strings.Cut(set, "#")
	return f.node.GetRelations()[relation]
}

func (f *reference) leadsBack(set string, x *fga.Userset) bool {
	seen := map[string]bool{}
	for rest := f.names(set, x, true); len(rest) > 0; rest = rest[1:] {
		if !seen[rest[0]] {
			seen[rest[0]], rest = true, append(rest, f.names(rest[0], f.definition(rest[0]), true)...)
		}
	}
	f.paradox = f.paradox || seen[set]
	return seen[set]
}

// holds evaluates with the sets that hold the user, and with the opposite bound for what is excluded.
func (f *reference) holds(set string, x *fga.Userset, hope bool, in, opposite map[string]bool) bool {
	of := fgamodel.Operands(x)
	switch x.GetUserset().(type) {
	case *fga.Userset_Union:
		return f.holds(set, of[0], hope, in, opposite) || f.holds(set, of[1], hope, in, opposite)
	case *fga.Userset_Intersection:
		return f.holds(set, of[0], hope, in, opposite) && f.holds(set, of[1], hope, in, opposite)
	case *fga.Userset_Difference:
		if f.leadsBack(set, of[1]) {
			return hope && f.holds(set, of[0], hope, in, opposite)
		}
		return f.holds(set, of[0], hope, in, opposite) && !f.holds(set, of[1], !hope, opposite, in)
	}
	return slices.ContainsFunc(f.names(set, x, hope), func(name string) bool { return in[name] })
}

func (f *reference) fixpoint(user string, hope bool, opposite map[string]bool) map[string]bool {
	in := map[string]bool{user: true, "user:*": strings.HasPrefix(user, "user:")}
	for size := 0; size != len(in); {
		size = len(in)
		for _, object := range nodes {
			for _, relation := range relations {
				if set := object + "#" + relation; !in[set] && f.holds(set, f.definition(set), hope, in, opposite) {
					in[set] = true
				}
			}
		}
	}
	return in
}

// bounds returns the sets that certainly hold a user, and those that may.
func (f *reference) bounds(user string) (sure, maybe map[string]bool) {
	for {
		maybe = f.fixpoint(user, true, sure)
		next := f.fixpoint(user, false, maybe)
		if maps.Equal(next, sure) {
			return sure, maybe
		}
		sure = next
	}
}

// TestWorlds compares checks with the reference, and lists with checks, on random models and
// tuples. Tuples change between questions, so that a stale cache would show.
func TestWorlds(t *testing.T) {
	s, answers := &script{node: start(t, server.Config{}), t: t}, map[string]int{}
	for seed := range *worlds {
		r := rand.New(rand.NewPCG(uint64(seed), 19))
		s.run("store")
		text := drawModel(r)
		for s.run("model "+text) != "ok" {
			text = drawModel(r)
		}
		stored, asked := map[string]*fga.TupleKey{}, pick(r, users...)
		for _, count := range []int{25, 6, 6} {
			var changes []string
			for range count {
				line := drawTuple(r)
				if key := fgamodel.KeyText(tuple(t, line)); stored[key] != nil {
					delete(stored, key)
					changes = append(changes, "-"+key)
				} else {
					stored[key], changes = tuple(t, line), append(changes, line)
				}
			}
			s.load(t, s.store, changes...)
			f := &reference{node: parseModel(t, text).GetTypeDefinitions()[1], tuples: maps.Clone(stored), given: pick(r, "{}", `{"x":true}`, `{"x":false}`)}
			extra, line := " "+f.given, drawTuple(r)
			k := tuple(t, line)
			// A conditional userset or parent does not always replace a stored one: see testdata/same_key.txt.
			replaces := k.GetCondition() == nil || stored[fgamodel.KeyText(k)] == nil || strings.HasPrefix(k.GetUser(), "user:")
			if replaces && f.allows(k) && k.GetUser() != k.GetObject()+"#"+k.GetRelation() {
				f.tuples[fgamodel.KeyText(k)] = k
				extra += " +" + line
			}
			if fault := f.compare(s, asked, extra, answers); fault != "" {
				t.Fatalf("seed %d, %s with%s: %s\n%s\n%s", seed, asked, extra, fault, text, s.run("read"))
			}
		}
	}
	if t.Log(answers); len(answers) != 3 {
		t.Errorf("the worlds are too tame: %v", answers)
	}
}

// compare asks everything about one user, and returns the first difference.
func (f *reference) compare(s *script, user, extra string, answers map[string]int) string {
	const unknown = "validation_error:"
	ask := func(command string) []string { return strings.Fields(s.run(command + extra)) }
	sure, maybe := f.bounds(user)
	kind := "user"
	if _, relation, ok := strings.Cut(user, "#"); ok {
		kind = "node#" + relation
	}
	for _, relation := range relations {
		objects, anyUnknown := ask("objects node#"+relation+"@"+user), false
		for _, object := range nodes {
			set := object + "#" + relation
			got, want := ask("check " + set + "@" + user)[0], fmt.Sprint(sure[set])
			if maybe[set] != sure[set] && f.given == "{}" && (!f.paradox || got != "false") {
				want, anyUnknown = unknown, true
			}
			answers[got]++
			listed := ask("users " + set + "@" + kind)
			switch named := slices.Contains(listed, user); {
			case got != want:
				return fmt.Sprintf("check of %s: %s, want %s", set, got, want)
			case objects[0] != unknown && slices.Contains(objects, object) != sure[set]:
				return fmt.Sprintf("%s is %s, but the objects are %v", set, got, objects)
			case listed[0] == unknown && f.given == "{}":
			case named != sure[set] && (named || !slices.Contains(listed, "user:*")):
				return fmt.Sprintf("%s is %s, but its users are %v", set, got, listed)
			}
		}
		if anyUnknown != (objects[0] == unknown) {
			return fmt.Sprintf("the objects of %s are %v", relation, objects)
		}
	}
	return ""
}
