package portal

import (
	"fmt"
	"strings"
	"testing"
)

// TestListObjects names objects of the caller's own company, and finds them by name.
func TestListObjects(t *testing.T) {
	t.Parallel()
	f := endpoints(t)
	names := func(who, request string) string {
		t.Helper()
		var out []string
		answer := f.by(who, "AuditService/ListObjects", "%s", request)
		objects, _ := answer["objects"].([]any)
		for _, o := range objects {
			o := o.(map[string]any)
			about, _ := o["about"].(string)
			out = append(out, strings.TrimSpace(fmt.Sprintf("%s %s", o["name"], about)))
		}
		return strings.Join(out, ", ")
	}
	for _, c := range []struct{ request, want string }{
		{`{"objects": ["user:$user:by_group", "diagram:$diagram:free", "group:$group:empty", "model:$model:sales", "subscription:$subscription:modeler", "service:ai", "model:gone", "installation:this"]}`,
			"by_group by_group@acme.example, free sales, empty, sales, Modeler, Artificial Intelligence"},
		{`{"search": "BY_group"}`, "by_group by_group@acme.example"},
		{`{"search": "further", "type": "group"}`, "further0, further1"},
		{`{"search": "further", "type": "user"}`, ""},
		{`{"search": "free"}`, "free sales"},
		{`{"search": "globex"}`, ""}, // another company
	} {
		if got := names("company_admin", c.request); got != c.want {
			t.Errorf("%s: %q, want %q", c.request, got, c.want)
		}
	}
	// Observers learn no name that the portal keeps from them.
	f.do(f, operator(f), "OperatorService/SetOperator", `{"email": "by_group@acme.example", "role": "observer"}`)
	some := `{"objects": ["user:$user:by_group", "user:$user:model_owner", "group:$group:empty", "model:$model:sales", "diagram:$diagram:free"]}`
	for _, c := range []struct{ who, request, want string }{
		{"watches_installation", some, ""},
		{"watches_installation", `{"search": "free"}`, ""},
		{"by_group", some, "by_group by_group@acme.example, sales, free sales"},
		{"by_group", `{"search": "acme.example"}`, "by_group by_group@acme.example"},
	} {
		if got := names(c.who, c.request); got != c.want {
			t.Errorf("%s asks %s: %q, want %q", c.who, c.request, got, c.want)
		}
	}
	for _, wrong := range []string{`{}`, `{"search": " "}`, `{"search": "\u200b"}`, `{"objects": ["model"]}`, `{"objects": ["model:a"], "search": "a"}`} {
		if _, err := f.call(f.as("watches_installation"), "AuditService/ListObjects", wrong); err == nil {
			t.Errorf("%s is answered", wrong)
		}
	}
	reader := WithCaller(t.Context(), &Caller{Operator: "reader", Role: "read"})
	if _, err := f.call(reader, "AuditService/ListObjects", `{"search": "further"}`); err == nil {
		t.Error("a key without the role admin learns names")
	}
}
