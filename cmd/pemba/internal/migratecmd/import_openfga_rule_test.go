package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/connector/migrate/openfga"
	"github.com/pemba-authz/pemba/internal/testenv"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// racingStore has concurrent writers. As in OpenFGA on PostgreSQL, a write takes its place and
// its time in the history when it begins, and becomes visible when it commits.
type racingStore struct {
	*oldStore
	random *rand.Rand
	open   []oldChange // the first number and the time of each write in progress
	number int
	states []string // all that it has had
}

const (
	racingWrite = 20 * time.Millisecond // the longest that a write takes
	racingKeys  = 60
)

func (s *racingStore) act(at time.Time) {
	switch n := s.random.IntN(20); {
	case n == 0:
		s.models = append([]string{oldID(11 + len(s.models))}, s.models...)
		s.record()
	case n < 10:
		s.number += racingKeys
		s.open = append(s.open, oldChange{number: s.number, at: at})
	case len(s.open) > 0:
		s.commit(s.random.IntN(len(s.open)))
	}
}

// commit flips a few contended keys, or sometimes enough to cross a page.
func (s *racingStore) commit(i int) {
	c, keys := s.open[i], s.random.Perm(6)[:1+s.random.IntN(3)]
	if s.open = slices.Delete(s.open, i, i+1); s.random.IntN(8) == 0 {
		keys = s.random.Perm(racingKeys)[:40]
	}
	for _, k := range keys {
		c.object, c.user, c.context = fmt.Sprint("page:", k), "user:ana", ""
		c.remove = slices.ContainsFunc(s.tuples, func(t oldChange) bool { return t.object == c.object })
		if !c.remove && k < 3 {
			c.context = fmt.Sprintf(`{"note":"%d"}`, c.number)
		}
		s.write(c)
		c.number++
	}
	s.record()
}

func (s *racingStore) commitOlder(than time.Duration) {
	for len(s.open) > 0 && time.Since(s.open[0].at) >= than {
		s.commit(0)
	}
}

func (s *racingStore) record() {
	var tuples []string
	for _, t := range s.tuples {
		tuples = append(tuples, t.object+"="+strings.Trim(t.context, `{"note:}`))
	}
	slices.Sort(tuples)
	s.states = append(s.states, fmt.Sprint(s.models[0], tuples))
}

// watchedImport carries an import's calls to both servers. It fails one, kills the import at
// another, and looks at Pemba after every write.
type watchedImport struct {
	grpc.ClientConnInterface
	move   *openFGAMove
	source *racingStore

	steps          atomic.Int64
	failAt, killAt int64
	kill           func()

	reached          int // the index of the last state that a reader saw
	answered, closed int
}

// step is called before each call, and after each write.
func (w *watchedImport) step() error {
	n := w.steps.Add(1)
	if n >= w.killAt {
		w.kill()
	}
	if n >= w.killAt || n == w.failAt {
		return errors.New("injected fault")
	}
	return nil
}

func (w *watchedImport) RoundTrip(r *http.Request) (*http.Response, error) {
	if w.step() != nil {
		return &http.Response{StatusCode: http.StatusConflict, Body: http.NoBody}, nil
	}
	return w.move.Client().Transport.RoundTrip(r.WithContext(w.move.t.Context()))
}

func (w *watchedImport) Invoke(_ context.Context, method string, request, reply any, _ ...grpc.CallOption) error {
	err := w.step()
	if err == nil {
		err = w.ClientConnInterface.Invoke(w.move.t.Context(), method, request, reply)
	}
	if err != nil || !strings.Contains(method, "/Import") {
		return err
	}
	w.look()
	return w.step()
}

// look demands that Pemba refuses checks, or has a model and tuples that the source had
// together, and no earlier ones than before. It returns that state.
func (w *watchedImport) look() string {
	t, id, api := w.move.t, w.source.id, fga.NewOpenFGAServiceClient(w.ClientConnInterface)
	_, err := api.Check(t.Context(), &fga.CheckRequest{StoreId: id, TupleKey: &fga.CheckRequestTupleKey{Object: "page:0", Relation: "reader", User: "user:bo"}})
	if code := status.Code(err); code == codes.Unavailable || code == codes.NotFound {
		w.closed++
		return ""
	}
	page, unread := api.Read(t.Context(), &fga.ReadRequest{StoreId: id, PageSize: wrapperspb.Int32(racingKeys)})
	described, undescribed := pembav1.NewStoreServiceClient(w.ClientConnInterface).DescribeStore(t.Context(), &pembav1.DescribeStoreRequest{StoreId: id})
	var tuples []string
	for _, tuple := range page.GetTuples() {
		tuples = append(tuples, tuple.Key.Object+"="+tuple.Key.GetCondition().GetContext().GetFields()["note"].GetStringValue())
	}
	slices.Sort(tuples)
	state := fmt.Sprint(described.GetModelId(), tuples)
	w.move.change(func() {
		i := slices.Index(w.source.states[w.reached:], state)
		if err := errors.Join(err, unread, undescribed); err != nil || i < 0 {
			t.Errorf("store %s, step %d: %v; the source has not had this state since the last: %s", id, w.steps.Load(), err, state)
		}
		w.reached, w.answered = w.reached+max(i, 0), w.answered+1
	})
	return state
}

// run imports until it is killed, or only copies if c does not follow.
func (w *watchedImport) run(c openfga.Config, failAt, killAt int64) (err error) {
	ctx, cancel := context.WithCancel(w.move.t.Context())
	defer cancel()
	w.steps.Store(0)
	w.failAt, w.killAt, w.kill = failAt, killAt, cancel
	if c.Source, err = openfga.NewSource(ctx, openfga.Access{URL: w.move.URL}, w); err != nil {
		return err
	}
	c.Pemba, c.Reporter, c.Stores = w, newMigrationReporter(&cli.App{Stderr: io.Discard}), []string{w.source.id}
	c.Settle, c.Interval = racingWrite, time.Microsecond
	m := openfga.New(c)
	if _, err = m.Copy(ctx); c.Forever {
		return m.Follow(ctx, time.Millisecond)
	}
	return err
}

// TestImportOpenFGAEveryState kills a first copy at each of its steps, and fails another
// there. Further runs meet both faults at random steps.
func TestImportOpenFGAEveryState(t *testing.T) {
	m, seed := newOpenFGAMove(t, 0), testenv.Seed(t)
	conn, err := cli.DialOne(cli.Access{Endpoint: m.to.Address, Insecure: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	answered, closed := 0, 0
	for n := 2; n < 120 && !t.Failed(); n += testenv.Size(41, 1) {
		random := rand.New(rand.NewPCG(seed, uint64(n)))
		s := &racingStore{oldStore: &oldStore{id: oldID(1000 + n), models: []string{oldID(11)}}, random: rand.New(rand.NewPCG(random.Uint64(), 0))}
		s.record()
		for range 40 {
			s.act(time.Time{})
		}
		m.change(func() { m.stores = append(m.stores, s.oldStore) })
		m.intercept("", func(_ int, _ http.ResponseWriter, r *http.Request) bool {
			if s.commitOlder(racingWrite); r.Method == http.MethodGet || s.random.IntN(8) == 0 {
				s.act(time.Now())
			}
			return false
		})
		w := &watchedImport{ClientConnInterface: conn, move: m, source: s}
		failAt, killAt, c := int64(n/2), int64(n/2+n%2*60), openfga.Config{Forever: true}
		for range 3 {
			if err := w.run(c, failAt, killAt); !errors.Is(err, context.Canceled) {
				t.Fatalf("store %s: the import ended by itself: %v", s.id, err)
			}
			failAt, killAt = random.Int64N(150), random.Int64N(200)
			c.Replace, c.CompareEvery = random.IntN(6) == 0, time.Duration(random.IntN(2))*racingWrite
		}
		m.change(func() { m.before = nil; s.commitOlder(0) })
		if err := w.run(openfga.Config{}, 0, 1<<30); err != nil || w.look() != s.states[len(s.states)-1] {
			t.Fatalf("store %s does not reach the last state: %v", s.id, err)
		}
		answered, closed = answered+w.answered, closed+w.closed
	}
	if t.Logf("%d states answered, %d refused", answered, closed); closed == 0 {
		t.Error("no state of a first copy was seen")
	}
}
