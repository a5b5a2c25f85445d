package pgsource

import "testing"

// PostgreSQL 15 renamed these kinds. The tests of the commands run on only one version.
func TestNodeKindsOfPostgreSQL14(t *testing.T) {
	for _, kind := range []string{"WHEN", "CASEWHEN"} {
		const cast = "{FUNCEXPR :funcid 1178 :args ({PARAM :paramid 1})}" // date(timestamptz)
		tr := &tracer{seen: map[*node]bool{}}
		tr.expression(nil, parseNodeTree("{"+kind+" :expr "+cast+" :result {CONST :consttype 1184}}"))
		if tr.zoned {
			t.Errorf("the condition of %s counts as part of its value", kind)
		}
	}
	for _, kind := range []string{"ROW", "ROWEXPR"} {
		row := parseNodeTree("{" + kind + " :args ({CONST :consttype 23} {CONST :consttype 1082})}")
		if got := len(row.arguments()); got != 2 {
			t.Errorf("%s has %d arguments, want 2", kind, got)
		}
	}
}
