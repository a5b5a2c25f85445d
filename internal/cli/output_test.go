package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	"pgregory.net/rapid"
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

func TestCSVHasNoFormulas(t *testing.T) {
	var out strings.Builder
	cells := []string{"=1+1", "+Sales", "a;@b", "-1+1", "-1.5", "doc:-a"}
	if err := (&App{Format: "csv", Stdout: &out}).One([]string{"cells"}, Item{Cells: cells}); err != nil {
		t.Fatal(err)
	}
	if want := "cells\n'=1+1,'+Sales,a;'@b,'-1+1,-1.5,doc:-a\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func printYAML(t rapid.TB, value any) string {
	var out strings.Builder
	p := (&App{Format: "yaml", Stdout: &out}).List()
	if err := errors.Join(p.Add(Item{Value: value}), p.Close()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestYAMLKeepsText(t *testing.T) {
	for _, text := range []string{"no", "OFF", "y", "12:30", "007", "1e3", "null", "false", "2030-01-01", "=", "<<", "", "Bo\u0080s"} {
		if got := printYAML(t, text); !strings.HasPrefix(got, `- "`) {
			t.Errorf("%q is not quoted: %s", text, got)
		}
	}
	values := json.RawMessage(`{"z":12345678901234567890,"a":[true,null,"doc:a"],"m":{}}`)
	if got, want := printYAML(t, values), "- z: 12345678901234567890\n  a:\n    - true\n    - null\n    - doc:a\n  m: {}\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringOfN(rapid.RuneFrom([]rune("an0 :#-'\"\t\r\n\x00\u0080\u0085\u2028\ufeff")), 0, 8, -1).Draw(t, "text")
		printed := printYAML(t, map[string]string{text: text})
		var read []map[string]string
		if err := yaml.Unmarshal([]byte(printed), &read); err != nil || read[0][text] != text {
			t.Fatalf("%q is read as %q: %v", printed, read, err)
		}
	})
}
