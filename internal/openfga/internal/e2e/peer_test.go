package e2e

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/server"
)

// TestBehavesAsOpenFGA sends random sequences of calls, and compares statuses, stored tuples and
// answers with plainStore. If PEMBA_TEST_OPENFGA is the gRPC address of an OpenFGA without TLS or
// keys, the same sequences verify plainStore against it.
func TestBehavesAsOpenFGA(t *testing.T) {
	t.Run("Pemba", func(t *testing.T) { runSequences(t, start(t, server.Config{})) })
	address := os.Getenv("PEMBA_TEST_OPENFGA")
	if address == "" {
		return
	}
	t.Run("OpenFGA", func(t *testing.T) {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		must(t, err)
		t.Cleanup(func() { must(t, conn.Close()) })
		runSequences(t, &node{OpenFGAServiceClient: fga.NewOpenFGAServiceClient(conn)})
	})
}

func runSequences(t *testing.T, n *node) {
	seeds := 40
	if testing.Short() {
		seeds = 4
	}
	outcomes := map[string]int{}
	for seed := range seeds {
		s := &sequence{node: n, t: t, seed: seed, r: rand.New(rand.NewPCG(uint64(seed), 153)), want: plainStore{}, outcomes: outcomes}
		s.run()
	}
	t.Log(outcomes)
	for _, outcome := range []string{
		"write no_error", "write Aborted", "write validation_error", "write invalid_write_input",
		"write cannot_allow_duplicate_tuples_in_one_request", "write write_failed_due_to_invalid_input",
		"check true", "check false", "check excluded", "read of an ignored tuple", "delete of an ignored tuple",
	} {
		if outcomes[outcome] == 0 {
			t.Errorf("no sequence had the outcome %q", outcome)
		}
	}
}

// sequence is the calls of one seed, in a store of its own.
type sequence struct {
	*node
	t        *testing.T
	seed     int
	r        *rand.Rand
	store    string
	models   []plainModel
	want     plainStore
	changes  []string       // the calls that lead to a failure
	outcomes map[string]int // of all sequences
}

func (s *sequence) run() {
	created, err := s.CreateStore(s.t.Context(), &fga.CreateStoreRequest{Name: "sequence"})
	must(s.t, err)
	s.store = created.GetId()
	s.addModel()
	for range 150 {
		switch n := s.r.IntN(30); {
		case n == 0:
			s.addModel()
		case n < 3:
			s.cleanUp()
		case n < 6:
			s.read(s.drawFilter())
		case n < 12:
			s.check()
		default:
			s.write(s.drawWrite())
		}
	}
	_, err = s.DeleteStore(s.t.Context(), &fga.DeleteStoreRequest{StoreId: s.store})
	must(s.t, err)
}

func (s *sequence) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("seed %d: %s\nafter:\n%s", s.seed, fmt.Sprintf(format, args...), strings.Join(s.changes, "\n"))
}

func (s *sequence) newest() plainModel { return s.models[len(s.models)-1] }

// addModel may leave stored tuples, including bans, that the newest model ignores.
func (s *sequence) addModel() {
	draw := func(kinds ...string) (drawn []string) {
		for i, kind := range kinds {
			forms := [][]string{{kind}, {kind + " with same"}, {kind, kind + " with same"}, nil}
			if i == 0 { // a list cannot be empty
				forms = forms[:3]
			}
			drawn = append(drawn, forms[s.r.IntN(len(forms))]...)
		}
		return drawn
	}
	m := plainModel{numbers: pick(s.r, "int", "uint"), kinds: map[string][]string{
		"left":   draw("user"),
		"member": draw("user"),
		"viewer": draw("user", "user:*", "team", "team#member"),
		"banned": draw("user", "user:*", "team", "team#member"),
	}}
	var err error
	m.id, err = s.writeModel(s.t.Context(), s.store, parseModel(s.t, m.text()))
	must(s.t, err)
	s.models = append(s.models, m)
	s.changes = append(s.changes, fmt.Sprintf("model %v", m))
}

// drawModel returns a model, and the id with which a request selects it.
func (s *sequence) drawModel() (plainModel, string) {
	if s.r.IntN(4) > 0 {
		return s.newest(), ""
	}
	m := s.models[s.r.IntN(len(s.models))]
	return m, m.id
}

func (s *sequence) drawNumber() string {
	return pick(s.r, "1", "1", "-1", "9223372036854775807", "11400714819323198485", "17241709254077376921")
}

func (s *sequence) drawTuple() plainTuple {
	p := plainTuple{
		object:      pick(s.r, "doc:1", "doc:10"),
		relation:    pick(s.r, "viewer", "viewer", "banned"),
		user:        pick(s.r, "user:al", "user:jo", "user:*", "team:a", "team:a#member", "team:b#member"),
		conditional: s.r.IntN(2) == 0,
	}
	if s.r.IntN(3) == 0 {
		p.object = pick(s.r, "team:a", "team:b")
		p.relation = pick(s.r, "member", "member", "left")
		p.user = pick(s.r, "user:al", "user:jo")
	}
	if p.conditional && s.r.IntN(3) > 0 {
		p.bound = s.drawNumber()
	}
	return p
}

func (s *sequence) drawWrite() plainWrite {
	w := plainWrite{onMissing: pick(s.r, "", "error", "ignore", "ignore"), onDuplicate: pick(s.r, "", "error", "ignore", "ignore")}
	for range s.r.IntN(4) {
		p := s.drawTuple()
		if s.r.IntN(4) == 0 {
			w.deletes = append(w.deletes, p)
			continue
		}
		for !s.newest().allows(p) && s.r.IntN(6) > 0 { // most writes should succeed
			p = s.drawTuple()
		}
		w.writes = append(w.writes, p)
	}
	return w
}

// drawFilter returns any shape of filter that OpenFGA accepts.
func (s *sequence) drawFilter() *fga.ReadRequestTupleKey {
	if s.r.IntN(12) == 0 {
		return nil
	}
	p := s.drawTuple()
	objectType, _, _ := strings.Cut(p.object, ":")
	f := &fga.ReadRequestTupleKey{
		Object:   p.object,
		Relation: pick(s.r, "", p.relation),
		User:     pick(s.r, "", p.user),
	}
	if f.User != "" {
		f.Object = pick(s.r, p.object, objectType+":")
	}
	return f
}

func (s *sequence) write(w plainWrite) {
	m, id := s.drawModel()
	r := &fga.WriteRequest{StoreId: s.store, AuthorizationModelId: id}
	for _, p := range w.deletes {
		key := &fga.TupleKeyWithoutCondition{Object: p.object, Relation: p.relation, User: p.user}
		r.Deletes = &fga.WriteRequestDeletes{OnMissing: w.onMissing, TupleKeys: append(r.GetDeletes().GetTupleKeys(), key)}
	}
	for _, p := range w.writes {
		r.Writes = &fga.WriteRequestWrites{OnDuplicate: w.onDuplicate, TupleKeys: append(r.GetWrites().GetTupleKeys(), tuple(s.t, p.String()))}
	}
	_, err := s.Write(s.t.Context(), r)
	want := s.want.write(m, w)
	if status.Code(err) != want {
		s.fail("%v: got %v, want the code %d", r, err, want)
	}
	s.outcomes["write "+cmp.Or(fga.ErrorCode_name[int32(want)], want.String())]++
	if want == codes.OK {
		s.changes = append(s.changes, fmt.Sprintf("delete %v, write %v", w.deletes, w.writes))
	}
	s.read(nil)
}

// read returns the tuples of all pages.
func (s *sequence) read(f *fga.ReadRequestTupleKey) []plainTuple {
	r := &fga.ReadRequest{StoreId: s.store, TupleKey: f, PageSize: wrapperspb.Int32(1 + s.r.Int32N(20))}
	var got []plainTuple
	for more := true; more; more = r.ContinuationToken != "" {
		page, err := s.Read(s.t.Context(), r)
		if err != nil {
			s.fail("read %v: %v", f, err)
		}
		for _, found := range page.GetTuples() {
			k := found.GetKey()
			bound := k.GetCondition().GetContext().GetFields()["bound"].GetStringValue()
			got = append(got, plainTuple{k.GetObject(), k.GetRelation(), k.GetUser(), k.GetCondition() != nil, bound})
		}
		r.ContinuationToken = page.GetContinuationToken()
	}
	slices.SortFunc(got, func(a, b plainTuple) int { return strings.Compare(a.String(), b.String()) })
	if want := s.want.read(f); !slices.Equal(got, want) {
		s.fail("read %v: got %v, want %v", f, got, want)
	}
	s.outcomes["read"]++
	s.countIgnored("read", got)
	return got
}

func (s *sequence) countIgnored(call string, tuples []plainTuple) {
	if slices.ContainsFunc(tuples, func(p plainTuple) bool { return !s.newest().allows(p) }) {
		s.outcomes[call+" of an ignored tuple"]++
	}
}

// cleanUp deletes by a filter as OpenFGA's clients do, regardless of who gains access.
func (s *sequence) cleanUp() {
	found := s.read(s.drawFilter())
	for some := range slices.Chunk(found, 1+s.r.IntN(10)) {
		s.write(plainWrite{deletes: some})
	}
	s.countIgnored("delete", found)
}

// check asks about every user and document.
func (s *sequence) check() {
	m, id := s.drawModel()
	c := plainCheck{model: m, number: s.drawNumber()}
	for !m.fits(c.number) {
		c.number = s.drawNumber()
	}
	context := values(s.t, fmt.Sprintf(`{"bound":%q,"current":%[1]q}`, c.number))
	for _, c.user = range []string{"user:al", "user:jo"} {
		for _, doc := range []string{"doc:1", "doc:10"} {
			key := &fga.CheckRequestTupleKey{Object: doc, Relation: "view", User: c.user}
			got, err := s.Check(s.t.Context(), &fga.CheckRequest{StoreId: s.store, AuthorizationModelId: id, TupleKey: key, Context: context})
			want := s.want.has(c, doc, "view")
			if err != nil || got.GetAllowed() != want {
				s.fail("check %v with %s under %v: got %t, %v", key, c.number, m, got.GetAllowed(), err)
			}
			s.outcomes[fmt.Sprint("check ", want)]++
			if !want && s.want.has(c, doc, "viewer") {
				s.outcomes["check excluded"]++
			}
		}
	}
}
