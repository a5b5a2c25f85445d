package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestUnfinishedListEndsWithWholeItem(t *testing.T) {
	for format, end := range map[string]string{"auto": "end\n", "csv": "end\n", "yaml": "end\n", "jsonl": "end\"}\n"} {
		var out strings.Builder
		p := (&App{Format: format, Stdout: &out}).List("id", "last")
		for i := range 100 {
			id := strings.Repeat("x", i*i) // the last ones exceed the buffer
			item := Item{Text: fmt.Sprint(id, " end"), Cells: []string{id, "end"}, Value: map[string]string{"id": id, "last": "end"}}
			if err := p.Add(item); err != nil {
				t.Fatal(err)
			}
			if out.Len() > 0 && !strings.HasSuffix(out.String(), end) {
				t.Fatalf("%s: the output ends within item %d", format, i)
			}
		}
		if out.Len() == 0 {
			t.Errorf("%s: nothing is written before the end", format)
		}
	}
}
