package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// planFields are those that every dry run has, sorted.
const planFields = "added changed conflicted conflicts deleted digest examples unchanged"

// expectPlan checks the JSON of a small dry run, and sets DIGEST:
// plan ADDED CHANGED DELETED UNCHANGED CONFLICTED
func expectPlan(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 5 {
		ts.Fatalf("usage: plan ADDED CHANGED DELETED UNCHANGED CONFLICTED")
	}
	output := []byte(ts.ReadFile("stdout"))
	var fields struct{ Plan map[string]any }
	ts.Check(json.Unmarshal(output, &fields))
	if got := strings.Join(slices.Sorted(maps.Keys(fields.Plan)), " "); got != planFields {
		ts.Fatalf("the plan has the fields %q, want %q", got, planFields)
	}
	var typed struct {
		Plan struct {
			Added, Changed, Deleted, Unchanged, Conflicted int
			Examples                                       struct{ Added, Changed, Deleted []string }
			Conflicts                                      []map[string]any
			Digest                                         string
		}
	}
	ts.Check(json.Unmarshal(output, &typed))
	p := typed.Plan
	want := strings.Join(args, " ")
	if got := fmt.Sprint(p.Added, p.Changed, p.Deleted, p.Unchanged, p.Conflicted); got != want {
		ts.Fatalf("the plan counts %s, want %s", got, want)
	}
	e := p.Examples
	if got := fmt.Sprint(len(e.Added), len(e.Changed), len(e.Deleted), p.Unchanged, len(p.Conflicts)); got != want {
		ts.Fatalf("the plan lists %s, want %s", got, want)
	}
	if e.Added == nil || e.Changed == nil || e.Deleted == nil || p.Conflicts == nil || p.Digest == "" {
		ts.Fatalf("the plan lacks a list or its digest")
	}
	ts.Setenv("DIGEST", p.Digest)
}

var printedCommands = regexp.MustCompile(`(?m): (pemba relationship (?:undo|move) .*)$`)

// keepPrinted keeps the only command that was printed to standard error: printed VARIABLE
func keepPrinted(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: printed VARIABLE")
	}
	found := printedCommands.FindAllStringSubmatch(ts.ReadFile("stderr"), -1)
	if len(found) != 1 {
		ts.Fatalf("%d commands were printed, want 1", len(found))
	}
	ts.Setenv(args[0], found[0][1])
}

// paste is code for a printed command without quotes: paste NUMBER COMMAND ARGS…
func paste(ts *testscript.TestScript, neg bool, args []string) {
	code(ts, neg, strings.Fields(strings.Join(args, " ")))
}
