package replica

import (
	"errors"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
)

// A member that remembers a refusal in another version's wording replays that wording,
// and keeps the same state hash as the others.
func TestRefusalWordingIsNotHashed(t *testing.T) {
	const stored = `{"kind":"chain","value":{"Chain":"audit","Msg":"gets a record that is not valid JSON"}}`
	key := newIdempotencyKey("anne", "k")
	refuse := func(b *bench) *applied {
		return b.enter(&command{kind: kindTransaction, key: key, tx: store.Transaction{
			Records: []store.ChainRecord{{Chain: "audit", Value: []byte("{")}},
		}})
	}
	older, newer := newBench(t), newBench(t)
	for _, b := range []*bench{older, newer} {
		b.must(schemaOf(testSchema))
		refuse(b)
	}
	old, err := decodeRefusal([]byte(stored))
	if err != nil {
		t.Fatal(err)
	}
	older.m.state.retries.find(key).result = storeResult(store.Outcome{}, old)

	for b, want := range map[*bench]string{
		older: `chain "audit" gets a record that is not valid JSON`,
		newer: `chain "audit" cannot accept a record that is not valid JSON`,
	} {
		if a := refuse(b); !a.repeated || a.refusal == nil || a.refusal.Error() != want {
			t.Errorf("retry: repeated %t, refusal %v; want %s", a.repeated, a.refusal, want)
		}
		b.must(touch(t, "document:a#viewer@user:anne"))
	}
	if a, b := older.m.store.Stats().Hash, newer.m.store.Stats().Hash; a != b {
		t.Errorf("state hashes differ: %s and %s", a, b)
	}
}

// The OpenFGA API derives its error codes from these values, which 0.2.0 stores and sends.
func TestStoredTupleFaults(t *testing.T) {
	for stored, want := range map[string]store.TupleFault{
		"exists already": store.TupleExists,
		"exists already with another condition or context": store.TupleDiffers,
		"does not exist":                  store.TupleMissing,
		"is malformed":                    store.TupleMalformed,
		"has a context that is too large": store.TupleTooLarge,
	} {
		got, err := decodeRefusal([]byte(`{"kind":"tuple","value":{"Fault":"` + stored + `"}}`))
		if e, ok := errors.AsType[*store.TupleError](got); err != nil || !ok || e.Fault != want {
			t.Errorf("%q decodes to %v, %v; want %q", stored, got, err, want)
		}
	}
}
