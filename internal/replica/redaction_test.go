package replica

import (
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/store"
)

// redacting appends a record to the chain "audit" that replaces earlier ones by a value.
func redacting(value string, numbers ...uint64) store.Transaction {
	r := store.ChainRecord{Chain: "audit", Value: []byte(`"Anne"`)}
	for _, n := range numbers {
		r.Redacts = append(r.Redacts, store.Redaction{Number: n, Value: []byte(value)})
	}
	return store.Transaction{Records: []store.ChainRecord{r}}
}

func restoringRedacted() store.Transaction {
	value := `{"number":1,"revision":5,"time":"2026-01-02T03:04:05.000Z","previous":"","redacted_by":2,"original":"` + strings.Repeat("01", 32) + `","record":4}`
	return store.Transaction{Records: []store.ChainRecord{{Chain: "copy", Stored: true, Value: []byte(value)}}}
}

// goldenLog6 upgrades a cluster of version 5, and redacts records that it wrote.
func goldenLog6(t *testing.T) []goldenEntry {
	w := &goldenWriter{t: t, at: 1_800_000_200_000, log: goldenLog5(t)}
	add := func(what string, tx store.Transaction) { w.add(what, &command{kind: kindTransaction, tx: tx}) }
	add("a record", redacting(""))
	add("another record", redacting(""))
	w.add("the version is raised", &command{kind: kindVersion, version: 6})
	add("both are redacted", redacting(`{"name": null}`, 1, 2))
	add("one again, and the attesting record", redacting(`null`, 1, 3))
	add("refused: twice", redacting(`null`, 2, 2))
	add("refused: itself", redacting(`null`, 5))
	add("refused: no JSON", redacting(`{`, 2))
	removed := redacting(`null`, 1)
	removed.Forget = []store.ForgetRecords{{Chain: "audit", Through: 1}}
	add("refused: removed by the same transaction", removed)
	add("a redacted record is removed", store.Transaction{Forget: removed.Forget})
	add("a redacted record is restored", restoringRedacted())
	return w.log
}
