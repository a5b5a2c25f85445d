package fgamodel

import (
	"regexp"
	"testing"
)

func TestSplitTupleFollowsGrammar(t *testing.T) {
	grammar := regexp.MustCompile(`^([^\s#]+)#([^\s@]+)@([^\s\[]+)(\[.*)?$`)
	compare := func(text string) {
		got, ok := splitTuple(text)
		m := grammar.FindStringSubmatch(text)
		if ok != (m != nil) {
			t.Fatalf("%q: accepted is %t", text, ok)
		}
		if ok && got != (tupleParts{m[1], m[2], m[3], m[4]}) {
			t.Fatalf("%q: got %q, want %q", text, got, m[1:])
		}
	}
	var extend func(text string)
	extend = func(text string) {
		compare(text)
		if len(text) == 7 {
			return
		}
		for _, c := range "a#@[ \n" {
			extend(text + string(c))
		}
	}
	extend("")

	const whole = `doc:a@b#viewer@team:é#member[c:{"k": "#@["}]`
	for i := range len(whole) + 1 {
		for c := range 256 {
			compare(whole[:i] + string([]byte{byte(c)}) + whole[i:])
		}
	}
}
