package replica

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/pemba-authz/pemba/internal/store"
)

func TestLabeledCommandRoundTrip(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		c := drawCommand(rt)
		for c.kind != kindTransaction && c.kind != kindImport {
			c = drawCommand(rt)
		}
		plain, err := c.encode()
		if err != nil {
			rt.Fatal(err)
		}
		c.tx.Label = store.Label{ID: rapid.Uint64Min(1).Draw(rt, "id"), First: rapid.Bool().Draw(rt, "first"), More: rapid.Bool().Draw(rt, "more")}
		c.tx.Label.ChangeID = rapid.Uint64().Draw(rt, "change ID")
		if c.tx.Label.ChangeID != 0 && rapid.Bool().Draw(rt, "only that") {
			c.tx.Label = store.Label{ChangeID: c.tx.Label.ChangeID}
		}
		data, err := c.encode()
		if err != nil {
			rt.Fatal(err)
		}
		got, err := decodeCommand(data)
		if err != nil || !reflect.DeepEqual(got, c) {
			rt.Fatalf("got  %+v (%v)\nwant %+v", got, err, c)
		}
		if data[0] != formatLabels || digest(data) != digest(plain) {
			rt.Errorf("it has format %d and the digest %x, but %x without its label", data[0], digest(data), digest(plain))
		}
		older := bytes.Clone(data)
		older[0] = formatLabels - 1
		if _, err := decodeCommand(older); err == nil {
			rt.Error("an older format has a label, too")
		}
	})
}

// eachLabeledForm passes a transaction with a label for each way in which one reaches the log.
func eachLabeledForm(t *testing.T, test func(*testing.T, store.Transaction)) {
	const line = "document:a#viewer@user:anne"
	part := touch(t, line)
	part.PartOf = []store.Deletion{{Filter: store.Filter{ResourceType: "document"}, More: true}}
	imported := touch(t, line) // creates with a retry key are staged
	imported.Updates[0].Op = store.Create
	imported.Bulk = true
	staged := store.Transaction{Bulk: true}
	for i := range maxCommand / 2000 {
		id := fmt.Sprint(i, strings.Repeat("x", 1000))
		staged.Updates = append(staged.Updates, touch(t, "document:"+id+"#viewer@user:"+id).Updates...)
	}
	forms := map[string]store.Transaction{"plain": touch(t, line), "empty": {}, "extended": part, "import": imported, "staged": staged}
	for _, name := range slices.Sorted(maps.Keys(forms)) {
		tx := forms[name]
		tx.Label = store.Label{ID: 7, First: true, More: true, ChangeID: 9}
		t.Run(name, func(t *testing.T) { test(t, tx) })
	}
}

func labelOf(t *testing.T, r *Replica, rev store.Revision) store.Label {
	t.Helper()
	sn, err := r.SnapshotAt(rev)
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	record, err := sn.OpenRecord(t.Context(), rev, nil)
	if record == nil || err != nil {
		t.Fatalf("revision %d has no record: %v", rev, err)
	}
	return record.Label
}

func TestLabelIsNoPartOfARetry(t *testing.T) {
	eachLabeledForm(t, func(t *testing.T, tx store.Transaction) {
		r := open(t, Config{InMemory: true})
		propose(t, r, Proposal{Tx: schemaOf(testSchema)})
		first := propose(t, r, Proposal{Tx: tx, IdempotencyKey: "key"})
		if got := labelOf(t, r, first.Revision); got != tx.Label {
			t.Errorf("the record has %+v, want %+v", got, tx.Label)
		}
		for _, label := range []store.Label{{}, {ID: 8}, {ChangeID: 8}} {
			tx.Label = label
			if again := propose(t, r, Proposal{Tx: tx, IdempotencyKey: "key"}); !again.Repeated || again.Revision != first.Revision {
				t.Errorf("with %+v, the retry has the result %+v", label, again)
			}
		}
		tx.Metadata = map[string]any{"another": "request"}
		if _, err := r.Propose(t.Context(), Proposal{Tx: tx, IdempotencyKey: "key"}); !errors.As(err, new(*RetryMismatchError)) {
			t.Errorf("another request under the key: %v", err)
		}
	})
}
