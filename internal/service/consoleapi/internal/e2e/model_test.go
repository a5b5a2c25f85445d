package e2e_test

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/pemba-authz/pemba/internal/testenv/servertest"
	"github.com/pemba-authz/pemba/server"
	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

func TestDiagnoseModel(t *testing.T) {
	c := consolev1.NewModelToolsServiceClient(servertest.StartHTTP(t, server.HTTPConfig{}, nil).Conn)
	const head = "\ufeff# 𝛑\r\nmodel\n  schema 1.1\ntype user\ntype page\n  relations\n    define owner: [user] # not [page]\n"
	diagnose := func(rest string) *consolev1.DiagnoseModelResponse {
		r, err := c.DiagnoseModel(t.Context(), &consolev1.DiagnoseModelRequest{ModelText: head + rest})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	for rest, want := range map[string]string{ // line, marked text, suggestion and message
		"    define viewer: [usre]":                       "8 usre>user relation 'viewer'",
		"    define viewer: [user] or ownr":               "8 ownr>owner relation 'viewer'",
		"    define viewer: [user with late]":             "8 late> relation 'viewer'",
		"    define viewer: viewer":                       "8 viewer> relation 'viewer'",
		"    define viewer [user]":                        "8 [> ",
		"type user":                                       "8 user> type 'user' is defined twice",
		"condition late(hour: int) {\n  day > 1\n}":       "8 late> condition",
		"    define viewer: " + strings.Repeat("(", 26):   "8  > parentheses are nested",
		"    define viewer: " + strings.Repeat("()", 201): "8  > the relation has more",
		strings.Repeat("#\n", 200):                        "207 #> 200 consecutive lines",
		"type " + strings.Repeat("t", 255):                "0 > invalid",
	} {
		r := diagnose(rest)
		if len(r.Problems) != 1 || r.ModelJson != "" {
			t.Fatalf("%q: %v", rest, r)
		}
		p := r.Problems[0]
		marked := utf16.Decode(utf16.Encode([]rune(head + rest))[p.Range.GetFrom():p.Range.GetTo()])
		if got := fmt.Sprintf("%d %s>%s %s", p.Range.GetStartLine(), string(marked), p.Suggestion, p.Message); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %q, want %q", rest, got, want)
		}
	}

	r := diagnose("    define guest: [user:*,\n      page#owner with late]\n    define viewer: owner\ncondition late(hour: int) {\n  hour in [22, 23]\n}\n")
	got := ""
	for _, s := range r.Symbols {
		got += fmt.Sprintf("%s %s %d, ", strings.TrimPrefix(s.Kind.String(), "KIND_"), s.Name, len(s.Used))
	}
	const want = "DEFINITION user 2, DEFINITION page 1, RELATION owner 0, RELATION guest 0, PERMISSION viewer 0, CAVEAT late 1, "
	if got != want || !strings.Contains(r.ModelJson, `"type_definitions"`) {
		t.Errorf("symbols %q, problems %v, JSON %q", got, r.Problems, r.ModelJson)
	}
}
