package gain_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/backend/apiconv"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/cascademodel"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

const (
	teams   = 3
	folders = 6
)

// world is two random tenants in the main schema or in a store.
type world struct {
	*testing.T
	*rand.Rand
	place interface {
		add(relationships []string)
		drop(relationships []string)
		stored() []string
	}
	all    []string
	access access
	seen   map[string]int // outcomes, for all worlds of a test
}

func (w *world) pick(choices ...string) string { return choices[w.IntN(len(choices))] }

func (w *world) person() string { return w.pick(people...) }
func (w *world) org() string    { return w.pick("org:acme", "org:acme", "org:globex") }
func (w *world) team() string   { return fmt.Sprint("team:", w.IntN(teams)) }
func (w *world) folder() string { return fmt.Sprint("folder:", w.IntN(folders)) }

// fill writes nested teams and folders, of which some belong to both tenants. Two worlds in three
// have no caveats, so that the model is exact.
func (w *world) fill() {
	byKey := map[string]string{}
	add := func(resource, relation, subject string) {
		text := resource + "#" + relation + "@" + subject
		key, _, _ := strings.Cut(text, "[")
		byKey[key] = text
	}
	var byDay, abroad string
	if w.IntN(3) == 0 {
		byDay = "[by_day]"
		abroad = "[abroad]"
	}
	for _, org := range []string{"org:acme", "org:globex"} {
		add(org, "member", w.person())
		if w.IntN(3) == 0 {
			add(org, "banned", w.pick(w.person(), w.team()+"#member"))
		}
	}
	for i := range teams {
		team := fmt.Sprint("team:", i)
		add(team, "org", w.org())
		add(team, "member", w.person())
		if i > 0 && w.IntN(3) == 0 {
			add(team, "member", fmt.Sprintf("team:%d#member", w.IntN(i)))
		}
	}
	for i := range folders {
		folder := fmt.Sprint("folder:", i)
		for range 1 + w.IntN(4)/3 {
			if i > 1 && w.IntN(3) > 0 {
				add(folder, "parent", fmt.Sprint("folder:", w.IntN(i)))
			} else {
				add(folder, "org", w.org())
			}
		}
		for range 1 + w.IntN(2) {
			add(folder, "viewer", w.pick(w.person(), w.person()+byDay, w.team()+"#member", "user:*"))
		}
		for range w.IntN(3) {
			add(folder, "banned", w.pick(w.person(), w.person(), w.person()+abroad, w.team()+"#member", w.pick(w.person(), "user:*")))
		}
	}
	for _, text := range byKey {
		w.all = append(w.all, text)
	}
	slices.Sort(w.all)
	w.place.add(w.all)
	w.access = accessIn(w.T, w.all)
}

// command is a delete with default settings.
type command struct {
	name    string
	selects func(engine.Relationship) bool
	person  bool // it ends the access of one person
	run     func() error

	indivisible bool // if it fails, it has no effect
}

// except returns the relationships that a function does not select.
func (w *world) except(all []string, selects func(engine.Relationship) bool) []string {
	return slices.DeleteFunc(slices.Clone(all), func(text string) bool { return selects(servertest.ParseRelationship(w, text)) })
}

// outcome is what a command has done.
type outcome struct {
	err    error
	reason string
	left   []string
	wanted []string // what all of the delete would leave
	access access
}

// apply runs a command, checks what holds for all of them, and restores the world.
func (w *world) apply(c command) outcome {
	o := outcome{err: c.run(), wanted: w.except(w.all, c.selects)}
	o.reason = servertest.PembaReason(o.err)
	o.left = w.place.stored()
	o.access = accessIn(w.T, o.left)
	w.place.add(without(w.all, o.left...))
	kept := without(o.left, o.wanted...)
	if gains := o.access.gainsOver(w.access); liftsBan(o.err) {
		w.seen["lifted"]++
		w.checkLifted(c, o, gains)
	} else if len(gains) > 0 {
		w.fail(c, o, "it gives %v", gains)
	}
	if lost := without(o.wanted, o.left...); len(lost) > 0 {
		w.fail(c, o, "it also deletes %s", lost)
	}
	switch {
	case o.reason == "WOULD_GRANT":
		w.seen["refused"]++
		w.checkRefusal(c, o)
	case o.err != nil && (o.reason != "INCOMPLETE" || !c.person):
		w.fail(c, o, "that is no outcome of a review")
	case len(kept) > 0 && !c.person:
		w.fail(c, o, "it keeps %s", kept)
	case len(kept) > 0:
		w.seen["kept"]++
		for _, ban := range kept {
			if !accessIn(w.T, without(o.left, ban)).mayGainOver(w.access) {
				w.fail(c, o, "nobody would gain without %s", ban)
			}
		}
	default:
		w.seen["deleted"]++
	}
	return o
}

func liftsBan(err error) bool {
	return servertest.PembaReason(err) == "INCOMPLETE" && strings.Contains(err.Error(), "whose loss gives")
}

// checkLifted requires that only the person gains, and that only a grant of hers could have prevented it.
func (w *world) checkLifted(c command, o outcome, gains []question) {
	if !o.access.mayGainOver(w.access) {
		w.fail(c, o, "nobody gains")
	}
	for _, text := range without(w.all, o.left...) {
		person := servertest.ParseRelationship(w, text).Subject.Object
		if slices.ContainsFunc(gains, func(q question) bool { return q.subject != person }) {
			w.fail(c, o, "it gives others %v", gains)
		}
		restored := append(slices.Clone(o.left), text)
		access := accessIn(w.T, restored)
		prevents := slices.ContainsFunc(gains, func(q question) bool { return access[q] < o.access[q] })
		viewers := map[string]string{"folder": "viewer"} // applications may check it too
		if prevents && len(accessBy(w.T, restored, viewers).gainsOver(accessBy(w.T, o.wanted, viewers))) == 0 {
			w.fail(c, o, "it could have kept %s", text)
		}
	}
}

func (w *world) fail(c command, o outcome, format string, args ...any) {
	w.Helper()
	w.Fatalf("%s returns %v, and %s. It deletes %s of\n%s", c.name, o.err, fmt.Sprintf(format, args...), without(w.all, o.left...), strings.Join(w.all, "\n"))
}

func (w *world) checkRefusal(c command, o outcome) {
	switch {
	case !slices.Equal(o.left, w.all):
		w.fail(c, o, "it has written")
	case c.person && !c.indivisible:
		w.fail(c, o, "it withholds a revocation")
	case !accessIn(w.T, o.wanted).mayGainOver(w.access):
		w.fail(c, o, "it is harmless")
	}
}

// check runs a command other than a removal. What it keeps must not grant.
func (w *world) check(c command) {
	o := w.apply(c)
	if !c.person || o.reason == "WOULD_GRANT" {
		return
	}
	if len(o.access.gainsOver(accessIn(w.T, o.wanted))) > 0 {
		w.fail(c, o, "what it keeps gives access")
	}
	if o.err != nil && !liftsBan(o.err) {
		w.fail(c, o, "it is complete")
	}
}

// checkRemoval removes a person from org:acme, with some of its relations.
func (w *world) checkRemoval(s *mainSchema, person string, relations []string) {
	all := parseAll(w, w.all)
	root := object(w.T, "org:acme")
	member := object(w.T, person)
	named := cascademodel.Deleted(all, root, relations...)
	whole := cascademodel.Deleted(all, root, tenantRelations...)
	c := command{name: fmt.Sprint("the removal of ", person, " through ", relations), person: true}
	c.selects = func(r engine.Relationship) bool {
		return r.Subject.Object == member && r.Relation != "banned" && named(engine.Relationship{Resource: r.Resource})
	}
	c.run = func() error { return s.remove(w.Context(), person, s.cascade("org:acme", relations...)) }
	o := w.apply(c)

	reached := reachedFrom(all, root)
	isReached := func(o engine.Object) bool { return reached[o] }
	isOwn := func(o engine.Object) bool { return whole(engine.Relationship{Resource: o}) }
	remaining := o.access.beyondStranger(member)
	keeps := slices.ContainsFunc(remaining, isOwn)
	mayKeep := slices.ContainsFunc(remaining, isReached)
	if len(relations) == len(tenantRelations) { // on a shared object, her other tenant does not count
		inside := w.except(o.left, func(r engine.Relationship) bool { return r.Subject.Object == member && !reached[r.Resource] })
		shared := accessIn(w.T, inside).beyondStranger(member)
		keeps = keeps || slices.ContainsFunc(shared, func(o engine.Object) bool { return reached[o] && slices.Contains(remaining, o) })
		mayKeep = keeps
	}
	inTeams := accessBy(w.T, o.left, map[string]string{"team": "member"}).beyondStranger(member)
	mayKeep = mayKeep || slices.ContainsFunc(inTeams, isReached)
	switch {
	case o.err == nil && keeps:
		w.fail(c, o, "she has more than a stranger on %v", remaining)
	case o.err != nil && !mayKeep && !liftsBan(o.err):
		w.fail(c, o, "it is complete")
	case o.err != nil:
		w.seen["incomplete"]++
	}
}

func (w *world) names(text string) func(engine.Relationship) bool {
	o := object(w.T, text)
	return func(r engine.Relationship) bool { return r.Resource == o || r.Subject.Object == o }
}

func (w *world) cascadeFrom(root string, relations []string) func(engine.Relationship) bool {
	return cascademodel.Deleted(parseAll(w, w.all), object(w.T, root), relations...)
}

// someRelations forgets one relation.
func (w *world) someRelations() []string {
	return without(tenantRelations, w.pick("team#org", "folder#parent"))
}

// filters returns filters that name no ban.
func (w *world) filters() []*v1.RelationshipFilter {
	subject := func(text string) *v1.SubjectFilter {
		o := object(w.T, text)
		return &v1.SubjectFilter{SubjectType: o.Type, OptionalSubjectId: o.ID}
	}
	return []*v1.RelationshipFilter{
		{ResourceType: w.pick("folder", "team", "org")},
		{ResourceType: "folder", OptionalResourceId: fmt.Sprint(w.IntN(folders))},
		{ResourceType: "folder", OptionalRelation: w.pick("parent", "org", "viewer")},
		{ResourceType: w.pick("folder", "team"), OptionalSubjectFilter: subject(w.person())},
		{OptionalSubjectFilter: subject(w.person())},
		{ResourceType: "folder", OptionalSubjectFilter: subject(w.pick("user:*", w.team(), w.org()))},
	}
}

func (w *world) byFilter(method string, f *v1.RelationshipFilter, run func() error) command {
	filter, err := apiconv.ToFilter(f)
	must(w, err)
	person := slices.Contains(people, "user:"+f.OptionalSubjectFilter.GetOptionalSubjectId())
	return command{name: fmt.Sprint(method, " ", f), person: person, run: run, selects: func(r engine.Relationship) bool { return filter.Matches(&r) }}
}

// filterCommands returns the ways to delete by a filter in the main schema.
func (w *world) filterCommands(s *mainSchema, f *v1.RelationshipFilter) []command {
	transaction := w.byFilter("a transaction", f, func() error {
		_, err := s.client.WriteTransaction(w.Context(), &pembav1.WriteTransactionRequest{Deletes: []*v1.RelationshipFilter{f}})
		return err
	})
	transaction.indivisible = true
	return []command{w.byFilter("a delete", f, func() error { return s.deleteMatching(w.Context(), f) }), transaction}
}

// start postpones the comparisons in every other world, which must not change any result.
func (w *world) start() *servertest.Harness {
	if w.IntN(2) == 0 {
		return startPostponing(w.T)
	}
	return servertest.Start(w.T, nil)
}

// eachWorld requires that the worlds together have had some outcomes.
func eachWorld(t *testing.T, test func(w *world), outcomes ...string) {
	seed := testenv.Seed(t)
	seen := map[string]int{}
	for i := range testenv.Size(12, 150) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			test(&world{T: t, Rand: rand.New(rand.NewPCG(seed, uint64(i))), seen: seen})
		})
	}
	t.Log(seen)
	for _, outcome := range outcomes {
		if seen[outcome] == 0 {
			t.Errorf("no command has had the outcome %q", outcome)
		}
	}
}

func TestDeletesEqualModel(t *testing.T) {
	eachWorld(t, func(w *world) {
		s := newMain(w.start())
		w.place = s
		w.fill()
		for _, o := range append([]string{w.org(), w.team(), w.folder(), w.folder()}, people...) {
			w.check(command{name: "the delete of " + o, selects: w.names(o), person: slices.Contains(people, o), run: func() error {
				_, err := s.deleteObject(w.Context(), o)
				return err
			}})
		}
		for _, f := range w.filters() {
			for _, c := range w.filterCommands(s, f) {
				w.check(c)
			}
		}
		for _, relations := range [][]string{tenantRelations, w.someRelations()} {
			root := w.org()
			w.check(command{name: fmt.Sprint("the cascade from ", root, relations), selects: w.cascadeFrom(root, relations), run: func() error {
				return s.deleteCascade(with(w.T, headers.AllowRemaining), s.cascade(root, relations...))
			}})
			for _, person := range people {
				w.checkRemoval(s, person, relations)
			}
		}
	}, "deleted", "kept", "lifted", "refused", "incomplete")
}

// A model cannot declare that blocked is a ban, so each call does.
func TestDeletesInAStoreEqualModel(t *testing.T) {
	servers := []*servertest.Harness{servertest.Start(t, nil), startPostponing(t)}
	eachWorld(t, func(w *world) {
		s := newStore(w, servers[w.IntN(len(servers))])
		w.place = s
		w.fill()
		for _, o := range append([]string{w.org(), w.team(), w.folder()}, people...) {
			w.check(command{name: "the delete of " + o, selects: w.names(o), person: slices.Contains(people, o), run: func() error {
				request := &pembav1.ReplaceTuplesRequest{StoreId: s.id, Filters: []*pembav1.TupleFilter{{Everywhere: &o}}, AllowEmpty: true}
				_, err := s.client.ReplaceTuples(with(w.T, headers.AllowRemaining), request)
				return err
			}})
		}
		for _, f := range w.filters()[:5] {
			request := &pembav1.DeleteTuplesRequest{StoreId: s.id, Relation: f.OptionalRelation}
			if f.ResourceType != "" {
				request.Object = f.ResourceType + ":" + f.OptionalResourceId
			}
			if subject := f.OptionalSubjectFilter; subject != nil {
				request.User = subject.SubjectType + ":" + subject.OptionalSubjectId
			}
			w.check(w.byFilter("DeleteTuples", f, func() error {
				_, err := s.client.DeleteTuples(with(w.T, headers.AllowRemaining), request)
				return err
			}))
		}
		for _, relations := range [][]string{tenantRelations, w.someRelations()} {
			root := w.org()
			w.check(command{name: fmt.Sprint("the cascade from ", root, relations), selects: w.cascadeFrom(root, relations), run: func() error {
				_, err := s.client.DeleteTuplesCascade(with(w.T, headers.AllowRemaining), &pembav1.DeleteTuplesCascadeRequest{StoreId: s.id, Object: root, Relations: relations})
				return err
			}})
		}
	}, "deleted", "kept", "refused")
}
