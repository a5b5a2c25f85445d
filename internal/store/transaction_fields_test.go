package store

import (
	"reflect"
	"slices"
	"testing"
)

// TestEveryTransactionFieldIsClassified keeps a new field from taking the pipelined path unnoticed.
func TestEveryTransactionFieldIsClassified(t *testing.T) {
	// These read or write more than apply_pipeline.go allows.
	serial := []string{
		"Schema", "Preconditions", "Guards", "UnnamedSince", "Deletes", "Moves", "Expired",
		"Documents", "Records", "Forget", "Counters",
	}
	pipelined := []string{
		"Updates", "Tuples",
		// These may read pages of tuple logs, the only pending documents.
		"TupleLog", "DocumentPreconditions",
		// These depend only on the state in memory, which includes the pending transactions.
		"Time", "ResetTime", "Floor",
		// These depend on writes of the schema and of ClaimsKey, which are never pending.
		"SchemaSeen", "NamesChecked",
		// These read stored data only together with a serial field.
		"ValidatedAt", "MoveLimit", "UnchangedMatches",
		// These select rules.
		"OldRules", "OldGuards", "SmallContexts", "DeleteExpired", "KeepRevocations", "Bulk",
		// These describe the transaction.
		"PartOf", "Label", "Actor", "Metadata",
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Transaction]()) {
		want := slices.Contains(pipelined, field.Name)
		if want == slices.Contains(serial, field.Name) {
			t.Errorf("add %s to exactly one list: see Transaction.pipelined", field.Name)
			continue
		}
		var tx Transaction
		value := reflect.ValueOf(&tx).Elem().FieldByIndex(field.Index)
		switch value.Kind() { // serial fields have no other kinds
		case reflect.Slice:
			value.Set(reflect.MakeSlice(field.Type, 1, 1))
		case reflect.Pointer:
			value.Set(reflect.New(field.Type.Elem()))
		case reflect.Uint64:
			value.SetUint(1)
		}
		if tx.pipelined() != want {
			t.Errorf("with %s, pipelined must be %t", field.Name, want)
		}
		wantPlain := want && field.Name != "Tuples" && field.Name != "DocumentPreconditions"
		if tx.plain() != wantPlain {
			t.Errorf("with %s, plain must be %t", field.Name, wantPlain)
		}
	}
}
