package openfgaapi

import (
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/internal/protocol/reason"
)

// BatchCheck answers several checks at one revision. A check that fails has its error in its
// result.
func (a *API) BatchCheck(ctx context.Context, r *fga.BatchCheckRequest) (*fga.BatchCheckResponse, error) {
	v, err := a.stores.OpenQuery(ctx, r)
	if err != nil {
		return nil, err
	}
	defer v.Close(ctx)
	if n := len(r.GetChecks()); n > a.limits.ChecksPerBatch {
		return nil, reason.MarkOversize(openfga.Invalid("the batch has %d checks; at most %d are allowed (--openfga-max-checks-per-batch-check)", n, a.limits.ChecksPerBatch))
	}
	results := make([]fga.BatchCheckSingleResult, len(r.GetChecks()))
	resp := &fga.BatchCheckResponse{Result: make(map[string]*fga.BatchCheckSingleResult, len(results))}
	for i, item := range r.GetChecks() {
		resp.Result[item.GetCorrelationId()] = &results[i]
		if len(resp.Result) <= i || item.GetCorrelationId() == "" {
			return nil, openfga.Invalid("the correlation id %q is empty or used twice; each check needs its own", item.GetCorrelationId())
		}
		if err := a.stores.CheckContextualCount(item.GetContextualTuples().GetTupleKeys()); err != nil {
			return nil, err
		}
	}
	done, err := a.backend.Work(ctx, false)
	if err != nil {
		return nil, err
	}
	defer done()
	b := &batch{View: v, tuples: v.Reader(), settings: map[uint64]*setting{}}
	defer b.releaseChecker()
	for i, item := range r.GetChecks() {
		allowed, err := b.check(ctx, item)
		results[i].CheckResult = &fga.BatchCheckSingleResult_Allowed{Allowed: allowed}
		if e, ok := errors.AsType[*openfga.Refusal](err); ok {
			results[i].CheckResult = &fga.BatchCheckSingleResult_Error{Error: checkError(e)}
			err = nil
		}
		if err == nil && i%pauseEvery == pauseEvery-1 {
			err = a.backend.Engine.Pause(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	return resp, nil
}

// pauseEvery is the number of checks after which a batch lets other calls go first.
const pauseEvery = 16

func checkError(e *openfga.Refusal) *fga.CheckError {
	code := openfga.CodeOf(e)
	if code.IsInput() {
		return &fga.CheckError{Message: e.Error(), Code: &fga.CheckError_InputError{InputError: fga.ErrorCode(code)}}
	}
	return &fga.CheckError{Message: e.Error(), Code: &fga.CheckError_InternalError{InternalError: fga.InternalErrorCode(code)}}
}

// batch shares work between the items of a BatchCheck. Applications repeat the groups from a user's
// token in every item, which would cost more than the checks.
type batch struct {
	*openfga.View
	tuples   *openfga.Reader
	settings map[uint64]*setting // by their hash; the latest of each

	// Consecutive items with one setting and user also share what the engine has found.
	checker *engine.Checker
	setting *setting
	user    engine.Subject
}

// setting is what an item adds to the store: its contextual tuples and its context.
type setting struct {
	item     *fga.BatchCheckItem // the first that had them
	question openfga.Question    // without an object, a relation and a user
	engine   *engine.Engine
}

func (b *batch) check(ctx context.Context, item *fga.BatchCheckItem) (bool, error) {
	object, user, err := b.CheckedEnds(item.GetTupleKey())
	if err != nil {
		return false, err
	}
	s, err := b.settingOf(item)
	if err != nil {
		return false, err
	}
	if s != b.setting || user != b.user {
		b.releaseChecker()
		b.checker = s.engine.Checker(ctx, user)
		b.setting = s
		b.user = user
	}
	q := s.question
	q.Object = object
	q.Relation = item.GetTupleKey().GetRelation()
	q.User = user
	return allows(ctx, b.View, openfga.BatchCall, &q, b.checker)
}

func (b *batch) releaseChecker() {
	if b.checker != nil {
		b.checker.Release()
	}
}

func (b *batch) settingOf(item *fga.BatchCheckItem) (*setting, error) {
	if b.setting.matches(item) {
		return b.setting, nil
	}
	tuples := item.GetContextualTuples().GetTupleKeys()
	hash := hashTuples(tuples) + hashContext(item.GetContext())
	if known := b.settings[hash]; known.matches(item) {
		return known, nil
	}
	q, err := b.NewQuestion("", tuples, item.GetContext())
	if err != nil {
		return nil, err
	}
	s := &setting{item, q, b.EngineOn(b.tuples, &q)}
	if len(b.settings) < maxSettings {
		b.settings[hash] = s
	}
	return s, nil
}

// maxSettings bounds the overlays that a batch keeps in memory.
const maxSettings = 64

var settingSeed = maphash.MakeSeed()

func hashTuples(tuples []*fga.TupleKey) uint64 {
	var hash uint64
	for _, t := range tuples {
		hash += maphash.Comparable(settingSeed, [...]string{t.GetObject(), t.GetRelation(), t.GetUser()})
	}
	return hash
}

// hashContext ignores lists and maps, which matches compares.
func hashContext(values *structpb.Struct) uint64 {
	type field struct {
		name, text string
		number     float64
		truth      bool
	}
	var hash uint64
	for name, v := range values.GetFields() {
		hash += maphash.Comparable(settingSeed, field{name, v.GetStringValue(), v.GetNumberValue(), v.GetBoolValue()})
	}
	return hash
}

// matches reports whether an item has the setting, which may be nil. The order of tuples matters,
// because the first of several with one key counts.
func (s *setting) matches(item *fga.BatchCheckItem) bool {
	return s != nil &&
		slices.EqualFunc(s.item.GetContextualTuples().GetTupleKeys(), item.GetContextualTuples().GetTupleKeys(), sameTuple) &&
		sameContext(s.item.GetContext(), item.GetContext())
}

func sameTuple(a, b *fga.TupleKey) bool {
	if a == b {
		return true
	}
	x, y := a.GetCondition(), b.GetCondition()
	return a.GetObject() == b.GetObject() && a.GetRelation() == b.GetRelation() && a.GetUser() == b.GetUser() &&
		(x == nil) == (y == nil) && x.GetName() == y.GetName() && sameContext(x.GetContext(), y.GetContext())
}

func sameContext(a, b *structpb.Struct) bool {
	return maps.EqualFunc(a.GetFields(), b.GetFields(), func(x, y *structpb.Value) bool {
		switch kind := x.GetKind().(type) { // the common cases, without reflection
		case *structpb.Value_StringValue:
			return sameKind(kind, y)
		case *structpb.Value_BoolValue:
			return sameKind(kind, y)
		}
		return proto.Equal(x, y)
	})
}

// sameKind reports whether a value has the type and the content of kind.
func sameKind[T comparable](kind *T, v *structpb.Value) bool {
	other, ok := any(v.GetKind()).(*T)
	return ok && *other == *kind
}
