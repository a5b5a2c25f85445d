package engine_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
)

// filtered is a lookup with a filter.
type filtered struct {
	typeName, relation string
	subject            engine.Subject
	where              engine.ResourceFilter
}

func (l filtered) results(e *engine.Engine, after string, prefixes ...string) iter.Seq2[engine.Resource, error] {
	paged := *e
	paged.Page.After = after
	c, err := paged.ResourceCandidatesWhere(context.Background(), l.typeName, l.relation, l.subject, l.where)
	if err != nil {
		return func(yield func(engine.Resource, error) bool) { yield(engine.Resource{}, err) }
	}
	return c.WithPrefixes(prefixes...).Results(context.Background(), &paged, after)
}

// filtersAgree pairs questions that are not denied, because most other pairs have no result. Each
// lookup gets several filters, which the result cache must tell apart.
func filtersAgree(t *trial) error {
	random := rand.New(rand.NewPCG(t.Seed, 2))
	questions := slices.DeleteFunc(slices.Clone(t.Questions), func(q enginetest.Question) bool { return t.want(q) == enginetest.No })
	for range min(len(questions), few) {
		q := questions[random.IntN(len(questions))]
		filters := slices.DeleteFunc(slices.Clone(questions), func(f enginetest.Question) bool { return f.Resource.Type != q.Resource.Type })
		for range 3 {
			f := filters[random.IntN(len(filters))]
			l := filtered{q.Resource.Type, q.Relation, q.Subject, engine.ResourceFilter{Relation: f.Relation, Subject: f.Subject}}
			if err := t.filterAgrees(l); err != nil {
				return fmt.Errorf("%s#%s that hold %s, where %s: %w", l.typeName, l.relation, l.subject, l.where, err)
			}
		}
	}
	return nil
}

func (t *trial) filterAgrees(l filtered) error {
	want, undecided := t.wantFiltered(l)
	from := func(prefixes []string, after string) ([]result, error) {
		return collect(t, l.results(t.engine, after, prefixes...), convertResource)
	}
	got, ended := from(nil, "")
	if _, err := enginetest.Answered(engine.No, ended); err != nil {
		return err
	}
	if !slices.Equal(got, want) || undecided != (ended != nil) {
		return errors.Join(fmt.Errorf("results %v, want %v; want an error: %v", got, want, undecided), ended)
	}
	if !undecided {
		if err := seeks(got, from); err != nil {
			return err
		}
	}
	page := func(after string) iter.Seq2[engine.Resource, error] { return l.results(t.engine, after) }
	return onePage(t, got, page, func(r engine.Resource) string { return r.Place() }, convertResource)
}

// wantFiltered asks the reference two questions about each resource.
func (t *trial) wantFiltered(l filtered) (want []result, undecided bool) {
	ids := slices.Concat(t.ref.Objects(l.typeName), []string{l.subject.ID, l.where.Subject.ID})
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		resource := engine.Object{Type: l.typeName, ID: id}
		holds := t.ref.Check(resource, l.relation, l.subject)
		matches := t.ref.Check(resource, l.where.Relation, l.where.Subject)
		switch {
		case min(holds, matches) == enginetest.No:
		case max(holds, matches) > enginetest.Yes:
			undecided = true
		default:
			want = append(want, result{id: id, state: min(holds, matches)})
		}
	}
	return want, undecided
}

const foldersSchema = `
use expiration
definition user {}
definition folder {
	relation parent: folder
	permission ancestor = parent + parent->ancestor
}
definition doc {
	relation parent: folder | folder with expiration
	relation viewer: user | user with expiration
	relation banned: user
	permission view = viewer - banned
	permission ancestor = parent + parent->ancestor
}`

// folders has ten documents in folder:small and the others in folder:large, both below folder:root.
// user:all views all documents, and user:few ten in the large folder.
func folders(t *testing.T, documents int) []engine.Relationship {
	all := []engine.Relationship{relationship(t, "folder:small#parent@folder:root"), relationship(t, "folder:large#parent@folder:root")}
	for i := range documents {
		folder := "large"
		switch i % (documents / 10) {
		case 0:
			folder = "small"
		case 1:
			all = append(all, relationship(t, "doc:%d#viewer@user:few", i))
		}
		all = append(all, relationship(t, "doc:%d#parent@folder:%s", i, folder), relationship(t, "doc:%d#viewer@user:all", i))
	}
	return all
}

func viewWhere(t *testing.T, user, filter string) filtered {
	where, err := engine.ParseResourceFilter(filter)
	if err != nil {
		t.Fatal(err)
	}
	return filtered{"doc", "view", engine.Subject{Object: engine.Object{Type: "user", ID: user}}, where}
}

// count reads the engine's page, or all results.
func (l filtered) count(t *testing.T, e *engine.Engine) (n int) {
	t.Helper()
	for _, err := range l.results(e, "") {
		if err != nil {
			t.Fatal(err)
		}
		n++
		if n == e.Page.Size {
			break
		}
	}
	return n
}

func TestFilterCostsItsSmallerSide(t *testing.T) {
	s := compile(t, foldersSchema)
	small := newIndexed(folders(t, 2000)...)
	large := newIndexed(folders(t, 20_000)...)
	for _, c := range []struct {
		user, filter string
		walks        bool
	}{
		{"all", "parent@folder:small", false}, {"all", "parent@folder:small", true},
		{"all", "ancestor@folder:small", false}, {"all", "ancestor@folder:small", true},
		{"few", "parent@folder:large", false}, {"few", "parent@folder:large", true},
		{"few", "ancestor@folder:root", false}, {"few", "ancestor@folder:root", true},
	} {
		reads := func(x indexed) int {
			clear(x.results)
			if c.walks {
				x.view = nil
				x.Reader = weighingReader{x.Reader, &x.reads}
			}
			if n := viewWhere(t, c.user, c.filter).count(t, &engine.Engine{Schema: s, Reader: &x}); n != 10 {
				t.Errorf("%v: %d results, want 10", c, n)
			}
			return x.reads
		}
		base := reads(*small)
		if enlarged := reads(*large); enlarged != base {
			t.Errorf("%v: %d reads, and %d with ten times the data", c, base, enlarged)
		}
	}
}

// If both sides exceed a limit, only the scan can find a page.
func TestFilterOfTwoLargeSides(t *testing.T) {
	x := newIndexed(folders(t, 8000)...)
	l := viewWhere(t, "all", "ancestor@folder:root")
	for _, evaluator := range []string{"graph", "walk"} {
		clear(x.results)
		if evaluator == "walk" {
			x.view = nil
		}
		e := &engine.Engine{Schema: compile(t, foldersSchema), Reader: x, Limits: engine.Limits{CandidateBytes: 1500}}
		_, err := e.ResourceCandidatesWhere(t.Context(), l.typeName, l.relation, l.subject, l.where)
		if _, limited := errors.AsType[*engine.LimitError](err); !limited {
			t.Errorf("%s: the error is %v, want a limit", evaluator, err)
		}
		e.OwnThresholds().FirstTurn = 1 << 20 // the filter's side exceeds the limit in its first turn
		if n := viewWhere(t, "few", "ancestor@folder:root").count(t, e); n != 10 {
			t.Errorf("%s: %d results with one large side, want 10", evaluator, n)
		}
		e.Page.Size = 10
		if n := l.count(t, e); n != 10 {
			t.Errorf("%s: a page of %d results, want 10", evaluator, n)
		}
	}
}

func TestCachedFilterExpires(t *testing.T) {
	const expiration = "[expiration:2030-01-01T00:00:00Z]"
	for _, traits := range [][2]string{{expiration, ""}, {"", expiration}} {
		x := newIndexed(relationship(t, "doc:a#parent@folder:f%s", traits[0]), relationship(t, "doc:a#viewer@user:ana%s", traits[1]))
		e := &engine.Engine{Schema: compile(t, foldersSchema), Reader: x, Now: time.Date(2029, 1, 1, 0, 0, 0, 0, time.UTC)}
		e.OwnThresholds().Expensive = 0
		for _, want := range []int{1, 0} {
			if n := viewWhere(t, "ana", "parent@folder:f").count(t, e); n != want {
				t.Errorf("%q in %d: %d results, want %d", traits, e.Now.Year(), n, want)
			}
			e.Now = e.Now.AddDate(2, 0, 0)
		}
	}
}
