package replica

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/engine"
	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/lib/retry"
	"github.com/pemba-authz/pemba/internal/store"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// inflate sets every text, list, context and wrapped error in a value to something large.
func inflate(v reflect.Value) {
	long := strings.Repeat("x", 2*maxRefusalDetails)
	switch {
	case !v.CanSet():
	case v.Type() == reflect.TypeFor[store.TupleFault]():
		v.SetString(string(store.TupleMissing))
	case v.Kind() == reflect.String:
		v.SetString(long)
	case v.Kind() == reflect.Map:
		v.Set(reflect.ValueOf(map[string]any{"a": long}))
	case v.Kind() == reflect.Interface:
		v.Set(reflect.ValueOf(&caveat.EvalError{Err: errors.New(long)}))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		inflate(v.Elem())
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		inflate(v.Index(0))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			inflate(v.Field(i))
		}
	}
}

// classification lists what the APIs derive a code and a reason from.
func classification(err error) (all []any) {
	for ; err != nil; err = errors.Unwrap(err) {
		_ = err.Error() // must not panic
		if kind := refusalKind(err); kind != "" {
			all = append(all, kind)
		}
		switch e := err.(type) {
		case *store.TupleError:
			all = append(all, e.Fault)
		case syntax.ErrorList:
			all = append(all, e[len(e)-1].Kind)
		}
	}
	return all
}

func TestStoredRefusalsAreSmall(t *testing.T) {
	all := []error{
		syntax.ErrorList{{Kind: syntax.TypeError}},
		syntax.ErrorList{{Kind: syntax.TypeError}, {Kind: syntax.ParseError}},
	}
	for _, err := range refusals() {
		if isTyped(err) {
			v := reflect.New(reflect.TypeOf(err)).Elem()
			inflate(v)
			err = v.Interface().(error)
		}
		all = append(all, err, fmt.Errorf("guard 1: %w", err))
	}
	for _, refusal := range all {
		want := classification(refusal)
		released := &encoder{} // as in a snapshot of 0.5.0
		released.result(nil, refusal)
		r := newDecoder(released.Buf).storedResult(formatRetries)
		if len(r.encoded) > maxRefusalDetails || len(r.summary.Value()) > 128 {
			t.Errorf("%v has %d bytes of details, and the summary %s", want, len(r.encoded), r.summary.Value())
		}
		r.dropDetails()
		for _, format := range []byte{formatRetries, formatAging} {
			e := &encoder{}
			e.storedResult(&r, format)
			loaded := newDecoder(e.Buf).storedResult(format)
			got := loaded.replay(true).refusal
			if !reflect.DeepEqual(classification(got), want) || !errors.Is(got, retry.ErrNoDetails) {
				t.Errorf("format %d: %v became %v: %v", format, want, classification(got), got)
			}
		}
	}
}

func TestStoredRefusalsOmitContexts(t *testing.T) {
	r := relationship(t, "document:a#viewer@user:anne")
	r.Trait = &engine.Trait{Caveat: "c", Context: map[string]any{"a": strings.Repeat("x", 13_000)}}
	for _, refusal := range []error{
		&store.AlreadyExistsError{Relationship: r},
		&store.DuplicateUpdateError{Relationship: r},
		&store.UpdateError{Update: store.Update{Op: store.Touch, Relationship: r}, Err: &store.ContextTooLargeError{}},
		&store.GuardError{Guard: store.Guard{Context: r.Trait.Context}},
	} {
		stored := storeResult(store.Outcome{}, refusal)
		if got := stored.replay(true).refusal; got.Error() != refusal.Error() {
			t.Errorf("%v became %v", refusal, got)
		}
		if first, err := encodeRefusal(refusal); err != nil || len(first) < 13_000 {
			t.Errorf("the first result lost its context: %s, %v", first, err)
		}
	}
}

func TestStoredDetailsAreBounded(t *testing.T) {
	result := storeResult(store.Outcome{}, &store.CounterExistsError{Name: strings.Repeat("x", 900)})
	fitting := maxQueueDetails / len(result.encoded)
	var q retryQueue
	for range 2 {
		success := &retryEntry{result: storeResult(store.Outcome{Revision: 7, Records: make([]uint64, 1000)}, nil)}
		q.push(success)
		for range 2 * fitting {
			q.push(&retryEntry{result: result})
		}
		if o := q.pop().result.outcome(); o.Revision != 7 || len(o.Records) != maxStoredRecords {
			t.Errorf("the outcome became %+v", o)
		}
		for i := range 2 * fitting {
			if detailed := q.pop().result.encoded != ""; detailed != (i >= fitting) {
				t.Fatalf("refusal %d of %d has details: %t", i, 2*fitting, detailed)
			}
		}
	}
}

func TestStoredResultsSurviveSnapshots(t *testing.T) {
	for _, version := range []int{formatRetries, formatAging} {
		b := newBench(t)
		b.enter(raiseTo(version))
		b.must(schemaOf(testSchema))
		id := strings.Repeat("a", 1000)
		write := func(sequence uint64) *applied {
			c := retried(t, "key", touch(t, "document:"+id+"#owner@user:"+id))
			c.proposalID = proposalID{session: 1, sequence: sequence}
			return b.enter(c)
		}
		first := write(1).refusal
		if !strings.Contains(first.Error(), id) || strings.Contains(string(b.snapshot()), id) {
			t.Errorf("version %d: the id must be in the first refusal, and not in the snapshot: %v", version, first)
		}
		b.reload()
		for _, sequence := range []uint64{1, 2} { // from the session, then from the table
			a := write(sequence)
			if a.repeated != (sequence == 2) || !reflect.DeepEqual(classification(a.refusal), classification(first)) {
				t.Errorf("version %d, proposal %d: %+v", version, sequence, a)
			}
		}
	}
}
