package caveat_test

import (
	"fmt"
	"testing"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/schema"
)

// TestRecent checks that a Compiler returns a recent program for the same caveat, and for
// no other.
func TestRecent(t *testing.T) {
	c := caveat.New()
	compile := func(name, param, of, body string) schema.Program {
		t.Helper()
		p, faults := c.CompileCaveat(name, []schema.Param{{Name: "n", Type: schema.ParamType{Name: "int"}}, {Name: param, Type: schema.ParamType{Name: "list", Arg: &schema.ParamType{Name: of}}}}, body)
		if faults != nil {
			t.Fatal(faults)
		}
		return p
	}
	first := compile("small", "other", "int", "n < 3")
	for i, other := range []schema.Program{
		compile("tiny", "other", "int", "n < 3"), compile("small", "more", "int", "n < 3"),
		compile("small", "other", "string", "n < 3"), compile("small", "other", "int", "n < 4"),
	} {
		if other == first {
			t.Errorf("caveat %d got the program of another", i)
		}
	}
	if compile("small", "other", "int", "n < 3") != first {
		t.Error("the same caveat was compiled again")
	}
	for i := range 100 {
		compile("small", "other", "int", fmt.Sprint("n > ", i))
	}
	if compile("small", "other", "int", "n < 3") == first {
		t.Error("old programs are kept")
	}
}
