package spicedb

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/internal/connector/migrate"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/pembatest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func dial(t *testing.T, address string) *grpc.ClientConn {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() { must(t, conn.Close()) })
	return conn
}

// world is a source with a random history, and a target that is judged after every write.
type world struct {
	*standIn
	t                      *testing.T
	random                 *rand.Rand
	source, direct, target *grpc.ClientConn
	back                   bool

	idType    string   // of the caveat's parameter
	states    []string // that the source has had, guarded by mu
	reached   int      // the target's place in states
	suspended int      // revisions of the target that were suspended
}

func newWorld(t *testing.T, kind string) *world {
	w := &world{standIn: &standIn{data: pembatest.New(t), old: kind == "old"}, t: t, back: kind == "back", idType: "int"}
	w.random = rand.New(rand.NewPCG(testenv.Seed(t), uint64(len(t.Name()))))
	w.direct, w.target = dial(t, w.data.Address), dial(t, pembatest.New(t).Address)
	if w.source = w.direct; kind == "postgres" || kind == "old" {
		w.source = dial(t, w.serve(t))
	}
	w.writeSchema()
	return w
}

// stateOf returns the schema and all relationships of a server.
func (w *world) stateOf(conn *grpc.ClientConn) string {
	s, err := Server(w.t.Context(), "server", conn)
	if err != nil {
		return err.Error()
	}
	all := s.Schema
	if err := s.each(w.t.Context(), &migrate.Backoff{}, func(r *v1.Relationship) error { all += "\n" + text(r); return nil }); err != nil {
		w.t.Error(err)
	}
	return all
}

func (w *world) pick(words ...string) string { return words[w.random.IntN(len(words))] }

func (w *world) writeSchema() {
	w.mu.Lock()
	defer w.mu.Unlock()
	written, err := w.data.Client().WriteSchema(w.t.Context(), &v1.WriteSchemaRequest{Schema: fmt.Sprintf(`
		caveat tenant(id %s, asked %[1]s) { id %s asked }
		definition user {}
		definition doc {
			relation viewer: user
			relation banned: user
			relation guest: user with tenant
			permission view = %s
		}`, w.idType, w.pick("==", "!="), w.pick("viewer - banned", "viewer - guest", "guest & viewer"))})
	must(w.t, err)
	w.log, w.states = append(w.log, logged{token: written.WrittenAt.Token}), append(w.states, w.stateOf(w.direct))
}

func (w *world) write(overlap int, updates ...*v1.RelationshipUpdate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	written, err := w.data.Client().WriteRelationships(w.t.Context(), &v1.WriteRelationshipsRequest{Updates: updates})
	must(w.t, err)
	w.log, w.states = append(w.log, logged{written.WrittenAt.Token, updates, overlap}), append(w.states, w.stateOf(w.direct))
}

const users = 4

func relationship(relation string, user int, id string) *v1.Relationship {
	r := &v1.Relationship{
		Resource: &v1.ObjectReference{ObjectType: "doc", ObjectId: "plan"}, Relation: relation,
		Subject: &v1.SubjectReference{Object: &v1.ObjectReference{ObjectType: "user", ObjectId: strconv.Itoa(user)}},
	}
	if relation == "guest" {
		r.OptionalCaveat = &v1.ContextualizedCaveat{CaveatName: "tenant", Context: &structpb.Struct{Fields: map[string]*structpb.Value{"id": structpb.NewStringValue(id)}}}
	}
	return r
}

// change makes a random transaction, sometimes after a schema change.
func (w *world) change() {
	var guests, b batch
	switch w.random.IntN(12) {
	case 0:
		for user := range users {
			guests.add(remove(relationship("guest", user, "")))
		}
		w.write(0, guests.updates...)
		w.idType = w.pick("int", "string")
		w.writeSchema()
	case 1, 2:
		w.writeSchema()
	}
	for range 1 + w.random.IntN(4) {
		r := relationship(w.pick("viewer", "banned", "guest"), w.random.IntN(users), w.pick("1", "2"))
		if b.add(touch(r)); w.random.IntN(2) == 0 {
			b.add(remove(r))
		}
	}
	w.write(w.random.IntN(4), b.updates...)
}

func (w *world) check(permission string, user int) error {
	r := relationship(permission, user, "")
	_, err := v1.NewPermissionsServiceClient(w.target).CheckPermission(w.t.Context(), &v1.CheckPermissionRequest{
		Consistency: newest(), Resource: r.Resource, Permission: permission, Subject: r.Subject,
	})
	return err
}

// judge demands that the target answers nothing, or is a state of the source that is not
// older than its last one.
func (w *world) judge() {
	state := w.stateOf(w.target)
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.Index(w.states[w.reached:], state); i >= 0 {
		w.reached += i
		return
	}
	w.suspended++
	if !strings.Contains(fmt.Sprint(w.check("viewer", 0)), "suspended") || strings.Count(state, "permission view") != strings.Count(state, "view = nil") {
		w.t.Errorf("readers see a state that the source did not have since its state %d:\n%s", w.reached, state)
	}
}

func (w *world) equal() bool { return w.stateOf(w.target) == w.stateOf(w.direct) }

// run is one process of the import. Its steps are the moments before and after each call
// and each message of a stream.
type run struct {
	*world
	failAt int32
	fault  codes.Code        // Canceled kills the process
	alter  func(message any) // changes what the source sends; such a run is not judged

	kill  func()
	steps atomic.Int32
	ended atomic.Bool
	err   error
	notes sync.Map
}

func (r *run) Progress(string, int)            {}
func (r *run) Note(format string, args ...any) { r.notes.Store(fmt.Sprintf(format, args...), true) }

func (r *run) said(part string) bool {
	for note := range r.notes.Range {
		if strings.Contains(note.(string), part) {
			return true
		}
	}
	return false
}

func (r *run) step(ctx context.Context) error {
	if r.steps.Add(1) != r.failAt {
		return ctx.Err()
	}
	if r.fault == codes.Canceled {
		r.kill()
	}
	return status.Error(r.fault, "planned failure")
}

func (r *run) begin(ctx context.Context, follow bool) (*Import, error) {
	source, err := Server(ctx, "source", faultyConn{r, r.source})
	if err != nil {
		return nil, err
	}
	m := &Import{Source: source, Pemba: faultyConn{r, r.target}, Reporter: r, Replace: !follow || r.back, Forever: follow, Back: r.back}
	complete, err := m.Begin(ctx)
	if err == nil && !complete {
		_, _, err = m.Copy(ctx)
	}
	return m, err
}

func (r *run) start(follow bool) *run {
	ctx, cancel := context.WithCancel(r.t.Context())
	r.kill = cancel
	go func() {
		defer r.ended.Store(true)
		var m *Import
		if m, r.err = r.begin(ctx, follow); r.err == nil && follow {
			r.err = m.Follow(ctx, time.Millisecond)
		}
	}()
	return r
}

func (r *run) stop() {
	r.kill()
	testenv.Eventually(r.t, "the import ends", r.ended.Load)
}

type faultyConn struct {
	*run
	conn *grpc.ClientConn
}

func (c faultyConn) Invoke(ctx context.Context, method string, request, answer any, options ...grpc.CallOption) error {
	if err := c.step(ctx); err != nil {
		return err
	}
	write, writes := request.(interface {
		GetUpdates() []*v1.RelationshipUpdate
	})
	if writes && len(write.GetUpdates()) > 4 {
		return status.Error(codes.OutOfRange, "the transaction is too large")
	}
	err := c.conn.Invoke(context.WithoutCancel(ctx), method, request, answer, options...)
	switch {
	case err != nil:
	case c.alter != nil && c.conn == c.source:
		c.alter(answer)
	case c.alter == nil && (writes || method == v1.SchemaService_WriteSchema_FullMethodName):
		c.judge()
	}
	return cmp.Or(c.step(ctx), err)
}

func (c faultyConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	if err := c.step(ctx); err != nil {
		return nil, err
	}
	stream, err := c.conn.NewStream(ctx, desc, method, options...)
	return faultyStream{stream, func(message any) error {
		if c.alter != nil && c.conn == c.source {
			c.alter(message)
		}
		return c.step(ctx)
	}}, err
}

type faultyStream struct {
	grpc.ClientStream
	received func(any) error
}

func (s faultyStream) RecvMsg(message any) error {
	err := s.ClientStream.RecvMsg(message)
	return cmp.Or(s.received(message), err)
}
