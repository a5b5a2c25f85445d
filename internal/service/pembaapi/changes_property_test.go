package pembaapi_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/authzed/authzed-go/proto/authzed/api/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/protocol/headers"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/internal/testenv/enginetest"
	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	pembav1 "github.com/pemba-authz/pemba/server/api/pemba/v1"
)

// beforeTransaction runs an action before the nth transaction from now; 0 means never.
func beforeTransaction(s *servertest.Stepper, n int, action func(context.Context)) {
	s.Action.Store(&action)
	s.Countdown.Store(int64(n))
}

// interrupted returns a context that is canceled before the nth transaction.
func interrupted(ctx context.Context, s *servertest.Stepper, n int) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	s.Cleanup(cancel)
	beforeTransaction(s, n, func(call context.Context) {
		cancel()
		<-call.Done()
	})
	return ctx
}

// parseUpdates touches relationships, or deletes them after a minus sign, or creates them after a plus sign.
func parseUpdates(s *servertest.Stepper, lines ...string) (all []*v1.RelationshipUpdate) {
	for _, line := range lines {
		u := &v1.RelationshipUpdate{Operation: v1.RelationshipUpdate_OPERATION_TOUCH, Relationship: servertest.Relationship(s, strings.TrimLeft(line, "-+"))}
		switch line[0] {
		case '-':
			u.Operation = v1.RelationshipUpdate_OPERATION_DELETE
		case '+':
			u.Operation = v1.RelationshipUpdate_OPERATION_CREATE
		}
		all = append(all, u)
	}
	return all
}

func writeBulk(ctx context.Context, s *servertest.Stepper, o *pembav1.WriteBulkOptions, lines ...string) error {
	stream, err := pembav1.NewTransactionServiceClient(s.Conn).WriteBulk(ctx)
	if err == nil && stream.Send(&pembav1.WriteBulkRequest{Options: o}) == nil {
		for part := range slices.Chunk(lines, 1000) {
			_ = stream.Send(&pembav1.WriteBulkRequest{Updates: parseUpdates(s, part...)}) // Recv has the reason
		}
		err = stream.CloseSend()
	}
	for err == nil {
		_, err = stream.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func suspending(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, headers.Suspend, "true")
}

// sequence is a random history. Its three relations keep their slot through renames and moves.
type sequence struct {
	*servertest.Stepper
	*rand.Rand
	place   place
	names   [3]string
	rules   []string                  // with $ and the slot for a relation
	revoked map[string]store.Revision // by slotKey
	done    []*pembav1.RevisionRange
	undone  []*pembav1.RevisionRange
}

// operation is a change that may take several transactions.
type operation struct {
	name   string
	run    func(context.Context) error
	writes []string               // what it asks for
	undoes *pembav1.RevisionRange // may be nil
}

// TestChangeSequences checks, at every revision of random operations, that nothing is granted that
// neither end of the operation grants, and that no revocation is reversed unasked.
func TestChangeSequences(t *testing.T) { inBothPlaces(t, testChangeSequences) }

func testChangeSequences(t *testing.T, inStore bool) {
	first, count := uint64(0), testenv.Size[uint64](30, 60)
	if inStore {
		count = testenv.Size[uint64](8, 60)
	}
	soak, _ := time.ParseDuration(os.Getenv("PEMBA_SOAK"))
	if soak > 0 {
		first = rand.Uint64N(1 << 40)
	}
	for seed, end := first, time.Now().Add(soak/2); !t.Failed() && (seed < first+count || time.Now().Before(end)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &sequence{Stepper: servertest.StartStepper(t, 4), Rand: rand.New(rand.NewPCG(seed, 0)), names: [3]string{"rel0", "rel1", "rel2"}, revoked: map[string]store.Revision{}}
			for range 3 {
				s.rules = append(s.rules, s.expression(2))
			}
			kinds := []func(){s.create, s.touch, s.replace, s.deleteMatching, s.deleteMatching, s.undo, s.undo, s.undo, s.rename, s.move, s.replaceMatching, s.replaceMatching, s.cascade}
			if inStore {
				kinds = slices.Delete(kinds, 8, 10) // a store has no renames and moves
				s.moveToStore()
			} else {
				s.WriteSchema(s.schema())
			}
			s.create() // as a restore does
			for range 14 {
				kinds[s.IntN(len(kinds))]()
				s.revoke(nil)
				s.Clock.Set(s.Clock.Now().Add(time.Duration(s.IntN(2)) * time.Second))
			}
		})
	}
}

// moveToStore creates a store whose model has the rules, which then lack .all.
func (s *sequence) moveToStore() {
	toDSL := strings.NewReplacer(" + ", " or ", " - ", " but not ", " & ", " and ", "$", "rel")
	model := "model\n  schema 1.1\ntype user\ntype group\n  relations\n    define member: [user, group#member]\n" +
		"type doc\n  relations\n    define parent: [doc]\n"
	for _, name := range s.names {
		model += "    define " + name + ": [user, user with flag, group#member]\n"
	}
	for i, rule := range s.rules {
		s.rules[i] = arrow.ReplaceAllString(rule, "parent->$1$2")
		model += fmt.Sprintf("    define can%d: %s\n", i, toDSL.Replace(arrow.ReplaceAllString(rule, "$1$2 from parent")))
	}
	s.place = newStorePlace(s.Context(), s.Stepper, model+flagCondition)
}

var arrow = regexp.MustCompile(`parent->(can\d)|parent\.all\((can\d)\)`)

func (s *sequence) pick(of ...string) string { return of[s.IntN(len(of))] }

func (s *sequence) expression(depth int) string {
	if depth > 0 && (depth == 2 || s.IntN(2) == 0) {
		return "(" + s.expression(depth-1) + s.pick(" + ", " - ", " - ", " & ") + s.expression(depth-1) + ")"
	}
	if len(s.rules) > 0 && s.IntN(3) == 0 {
		return fmt.Sprintf(s.pick("can%d", "parent->can%d", "parent.all(can%d)"), s.IntN(len(s.rules)))
	}
	return s.pick("$0", "$1", "$2")
}

// schema gives a slot that is being moved the union of its names. For a store, only the reference reads it.
func (s *sequence) schema() string {
	text, trait := "use expiration\n", "expiration"
	if s.place.isStore() {
		text, trait = "caveat flag(on bool) { on }\n", "flag"
	}
	text += "definition user {}\ndefinition group { relation member: user | group#member }\ndefinition doc {\nrelation parent: doc\n"
	for i, rule := range s.rules {
		text += fmt.Sprintf("permission can%d = %s\n", i, rule)
	}
	for slot, names := range s.names {
		text = strings.ReplaceAll(text, fmt.Sprint("$", slot), "("+names+")")
		for name := range strings.SplitSeq(names, "+") {
			text += "relation " + name + ": user | user with " + trait + " | group#member\n"
		}
	}
	return text + "}"
}

func (s *sequence) relation() string { return s.pick(strings.Split(s.pick(s.names[:]...), "+")...) }

func (s *sequence) randomLine() string {
	from, to := s.pick("a", "b"), s.pick("a", "b", "c")
	trait := "[expiration:" + s.Clock.Now().Add(time.Duration(1+s.IntN(4))*time.Second).Format(time.RFC3339) + "]"
	if s.place.isStore() {
		trait = `[flag:{"on":` + s.pick("true", "false") + "}]"
	}
	member, direct := "group:"+s.pick("a", "b", "c")+"#member@", "doc:"+from+"#"+s.relation()+"@"
	line := s.pick(member+"user:"+to, member+"user:"+to, member+"group:"+to+"#member", "doc:"+from+"#parent@doc:"+to,
		direct+"user:"+to, direct+"user:"+to, direct+"user:"+to+trait, direct+"group:"+to+"#member", direct+"group:"+to+"#member")
	if userset, subject, _ := strings.Cut(line, "@"); userset == subject && s.place.isStore() { // OpenFGA refuses it
		return s.randomLine()
	}
	return line
}

var notInSlotKey = regexp.MustCompile(`_v\d+|\[.*`)

func slotKey(line string) string { return notInSlotKey.ReplaceAllString(line, "") }

func hasKey(lines []string, line string) bool {
	return slices.ContainsFunc(lines, func(other string) bool { return slotKey(other) == slotKey(line) })
}

func (s *sequence) randomLines(except []string) (lines []string) {
	for range 5 + s.IntN(20) {
		if line := s.randomLine(); !hasKey(lines, line) && !hasKey(except, line) {
			lines = append(lines, line)
		}
	}
	return lines
}

func (s *sequence) create() {
	lines, key := s.randomLines(s.stateAt(s.Replica.Head()).lines), fmt.Sprint(s.Uint64())
	s.perform(operation{name: "create", writes: lines, run: func(ctx context.Context) error {
		if s.place.isStore() { // its imports take no key
			o := &pembav1.WriteBulkOptions{Operation: v1.RelationshipUpdate_OPERATION_CREATE, SkipIdentical: true}
			var creates []string
			for _, line := range lines {
				creates = append(creates, "+"+line)
			}
			return writeBulk(s.place.selected(ctx), s.Stepper, o, creates...)
		}
		_, err := s.Load(metadata.AppendToOutgoingContext(ctx, "idempotency-key", key), lines...)
		return err
	}})
}

func (s *sequence) touch() {
	lines, o := s.randomLines(nil), &pembav1.WriteBulkOptions{BatchSize: 1, Operation: v1.RelationshipUpdate_OPERATION_TOUCH}
	s.perform(operation{name: "touch", writes: lines, run: func(ctx context.Context) error {
		return writeBulk(s.place.selected(ctx), s.Stepper, o, lines...)
	}})
}

// replace is the round of a source.
func (s *sequence) replace() {
	lines := s.randomLines(nil)
	for i := range lines {
		if s.IntN(2) == 0 {
			lines[i], _, _ = strings.Cut("-"+lines[i], "[")
		}
	}
	s.perform(operation{name: "replace", writes: lines, run: func(ctx context.Context) error {
		return writeBulk(s.place.selected(ctx), s.Stepper, &pembav1.WriteBulkOptions{BatchSize: 1}, lines...)
	}})
}

// liftingBans lets a delete have all its matches, although that gives access.
func liftingBans(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, headers.AllowGain, "true")
}

func (s *sequence) deleteMatching() {
	f := &v1.RelationshipFilter{ResourceType: s.pick("doc", "doc", "group"), OptionalResourceId: s.pick("", "a", "b")}
	if s.IntN(3) == 0 {
		f = &v1.RelationshipFilter{OptionalSubjectFilter: &v1.SubjectFilter{SubjectType: "user", OptionalSubjectId: s.pick("a", "b")}}
	}
	request := &pembav1.DeleteMatchingRequest{Delete: &v1.DeleteRelationshipsRequest{RelationshipFilter: f}}
	s.perform(operation{name: fmt.Sprint("delete ", f), run: func(ctx context.Context) error {
		_, err := pembav1.NewTransactionServiceClient(s.Conn).DeleteMatching(s.place.selected(liftingBans(ctx)), request)
		return err
	}})
	for range 200 {
		line := s.randomLine()
		if f.OptionalSubjectFilter != nil && strings.Contains(line, "@user:"+f.OptionalSubjectFilter.OptionalSubjectId) || strings.HasPrefix(line, f.ResourceType+":"+f.OptionalResourceId) {
			s.revoked[slotKey(line)] = s.Replica.Head()
		}
	}
	s.verify(operation{}, s.Replica.Head(), 0, false)
}

func (s *sequence) undo() {
	selected := s.done[max(len(s.done)-1-s.IntN(3), 0)]
	s.perform(operation{name: fmt.Sprint("undo ", selected), undoes: selected, run: func(ctx context.Context) error {
		selection := &pembav1.UndoSelection{Revisions: []*pembav1.RevisionRange{selected}}
		stream, err := pembav1.NewChangeServiceClient(s.Conn).Undo(ctx, &pembav1.UndoRequest{StoreId: s.place.storeID, Selection: selection})
		for err == nil {
			_, err = stream.Recv()
		}
		if errors.Is(err, io.EOF) {
			s.undone = append(s.undone, selected)
			return nil
		}
		return err
	}})
}

// mayReverse reports whether an operation may reverse a revision. An undo also completes an earlier
// one, if it removes the conflict that stopped it.
func (s *sequence) mayReverse(op operation, revision uint64) bool {
	contains := func(r *pembav1.RevisionRange) bool { return r.First <= revision && revision <= r.Last }
	return op.undoes != nil && (contains(op.undoes) || slices.ContainsFunc(s.undone, contains))
}

func (s *sequence) nextName() (slot int, from, to string) {
	slot = s.IntN(len(s.names))
	return slot, s.names[slot], fmt.Sprintf("rel%d_v%d", slot, s.Replica.Head())
}

func (s *sequence) rename() {
	slot, from, to := s.nextName()
	start := s.Replica.Head()
	s.names[slot] = to
	_, err := pembav1.NewMoveServiceClient(s.Conn).RenameRelations(s.Context(), &pembav1.RenameRelationsRequest{SchemaText: s.schema(), Renames: []string{"doc#" + from + "=" + to}})
	s.Require(err)
	s.verify(operation{name: "rename"}, start, 0, false)
}

func (s *sequence) move() {
	slot, from, to := s.nextName()
	s.names[slot] = from + "+" + to
	s.WriteSchema(s.schema())
	s.perform(operation{name: "move", run: func(ctx context.Context) error {
		for {
			r, err := pembav1.NewMoveServiceClient(s.Conn).MoveRelationships(ctx, &pembav1.MoveRelationshipsRequest{ResourceType: "doc", FromRelation: from, ToRelation: to, OptionalLimit: 1})
			if !r.GetMore() {
				return err
			}
		}
	}})
	s.revoke(nil)
	s.names[slot] = to
	s.WriteSchema(s.schema())
}

// revoke deletes a few relationships, whether or not they exist. It may fail during a move.
func (s *sequence) revoke(except []string) {
	for range 3 {
		line, _, _ := strings.Cut(s.randomLine(), "[")
		if hasKey(except, line) || hasKey(except, "-"+line) {
			continue
		}
		err := s.place.write(s.Context(), s.Stepper, "-"+line)
		s.Log(s.Replica.Head(), "revoke", line, err)
		if err == nil {
			s.revoked[slotKey(line)] = s.Replica.Head()
		} else if !strings.Contains(fmt.Sprint(s.names), "+") {
			s.Error(err)
		}
	}
}

// perform completes an operation despite an interruption or concurrent revocations.
func (s *sequence) perform(op operation) {
	start, base, asked := s.Replica.Head(), s.Context(), false
	s.Log(start, op.name, op.writes)
	var raced atomic.Uint64
	for {
		ctx, before := base, s.stateAt(s.Replica.Head())
		if step := 2 + s.IntN(5); s.IntN(3) == 0 {
			beforeTransaction(s.Stepper, step, func(context.Context) {
				s.revoke(op.writes)
				raced.Store(uint64(s.Replica.Head()))
			})
		} else if s.IntN(2) == 0 {
			ctx = interrupted(base, s.Stepper, step)
		}
		err := op.run(ctx)
		beforeTransaction(s.Stepper, 0, nil)
		s.Log(s.Replica.Head(), err)
		if status.Code(err) == codes.Canceled {
			continue
		}
		if err != nil && raced.Load() == 0 && !slices.Equal(before.lines, s.stateAt(s.Replica.Head()).lines) && !strings.HasPrefix(op.name, "delete") {
			s.Fatalf("it failed halfway: %v", err)
		}
		if !asked && strings.Contains(fmt.Sprint(err), "--suspend") {
			base, asked = suspending(base), true
			continue
		}
		if op.undoes == nil || status.Code(err) != codes.FailedPrecondition {
			s.Require(err)
		}
		break
	}
	s.verify(op, start, store.Revision(raced.Load()), asked)
	if s.Replica.Head() > start {
		s.done = append(s.done, &pembav1.RevisionRange{First: uint64(start + 1), Last: uint64(s.Replica.Head())})
	}
}

type revisionState struct {
	schema  string
	lines   []string
	granted map[enginetest.Question]bool
}

func (s *sequence) stateAt(rev store.Revision) revisionState {
	snap, err := s.Replica.SnapshotAt(rev)
	s.Require(err)
	defer snap.Close()
	state := revisionState{schema: s.schema(), granted: map[enginetest.Question]bool{}}
	if !s.place.isStore() {
		compiled, err := snap.Schema()
		s.Require(err)
		state.schema = compiled.Source()
	}
	w := enginetest.World{Schema: state.schema, Now: s.Clock.Now()}
	for r := range s.place.stored(s.Stepper, snap) {
		if r.Trait.Alive(w.Now) {
			w.Relationships, state.lines = append(w.Relationships, r), append(state.lines, r.String())
		}
	}
	reference, err := w.Reference()
	s.Require(err)
	for i := range 2 * 3 * len(s.rules) {
		q := enginetest.Question{Resource: engine.Object{Type: "doc", ID: "ab"[i%2:][:1]}, Relation: fmt.Sprint("can", i/6), Subject: engine.Subject{Object: engine.Object{Type: "user", ID: "abc"[i%3:][:1]}}}
		state.granted[q] = reference.Check(q.Resource, q.Relation, q.Subject) == enginetest.Yes
	}
	return state
}

// verify takes the state after concurrent revocations as a new start, because they change the end.
func (s *sequence) verify(op operation, start, raced store.Revision, maySuspend bool) {
	first, last := s.stateAt(max(start, raced)), s.stateAt(s.Replica.Head())
	if last.schema != s.schema() {
		s.Fatalf("the schema has become\n%s", last.schema)
	}
	if s.place.isSuspendedAt(s.Stepper, s.Replica.Head()) {
		s.Fatal("the store remains suspended")
	}
	for rev := start; rev <= s.Replica.Head(); rev++ {
		at := s.stateAt(rev)
		if s.place.isSuspendedAt(s.Stepper, rev) {
			if !maySuspend {
				s.Fatalf("revision %d suspends the store unasked", rev)
			}
			at.granted = nil
		}
		for q, granted := range at.granted {
			if granted && rev > raced && !first.granted[q] && !last.granted[q] {
				s.Fatalf("only revision %d grants %s\n%s\n%s\n%s\n%s", rev, q, at.schema, first.lines, at.lines, last.lines)
			}
			if !maySuspend && strings.Contains(at.schema, q.Relation+" = nil") {
				s.Fatalf("revision %d suspends %s unasked", rev, q)
			}
		}
		for _, line := range at.lines {
			if revoked := uint64(s.revoked[slotKey(line)]); revoked == 0 || revoked > uint64(rev) {
				continue
			} else if !hasKey(op.writes, line) && !s.mayReverse(op, revoked) {
				s.Fatalf("revision %d has %s, which revision %d revoked", rev, line, revoked)
			}
			delete(s.revoked, slotKey(line))
		}
	}
	for _, line := range op.writes {
		if key, deleted := strings.CutPrefix(line, "-"); deleted && hasKey(last.lines, key) || !deleted && !slices.Contains(last.lines, line) {
			s.Fatalf("%s was not applied: %s", line, last.lines)
		}
	}
}
