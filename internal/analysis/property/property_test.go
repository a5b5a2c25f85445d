package property

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pemba-authz/pemba/schema"
)

// tenants has room for statements outside the types, in org, and in document.
const tenants = `use constraint
%s
definition user {}
definition bot {}
definition org {
	relation member: user
	relation banned: user
	permission active = member - banned
	%s
}
definition folder {
	relation org: org
	constraint one_org = at_most_one(org)
	permission active = org->active
}
definition document {
	relation folder: folder
	relation viewer: user | bot
	relation public: user:*
	relation author: user
	relation approver: user
	constraint four_eyes = exclusive(author, approver)
	permission can_view = viewer & folder->active
	permission can_edit = author & folder->active
	permission preview = can_view + public
	%s
}`

func inDocument(statements ...string) string {
	return fmt.Sprintf(tenants, "", "", "// "+strings.Join(statements, "\n// "))
}

func outside(statement string) string { return fmt.Sprintf(tenants, "// "+statement, "", "") }

func TestVerdicts(t *testing.T) {
	const oneFolder = "assume one_folder = at_most_one(folder)"
	var typesWithoutActive string
	for i := range 7 {
		typesWithoutActive += fmt.Sprintf("\ndefinition type%d {\nrelation owner: user\npermission view = owner\n}", i+1)
	}
	for _, c := range []struct {
		schema string
		want   string // in the message of the last statement
	}{
		{inDocument("property a = implies(can_*, folder->org->member)"), "property a is proved"},
		{inDocument("property a = implies(*, folder->org->member) except preview // it is public"), "is proved"},
		{inDocument("property a = implies(*, folder->org->member)"), "refuted for document#preview: on document:d1, user:u1 has preview, but not folder->org->member, given document:d1#public@user:*"},
		{inDocument("property a = private(*)"), "on document:d1, every user has preview"},
		{inDocument("property a = exclusive(can_*, folder->org->banned)"), "refuted for document#can_view, document#can_edit"},
		{inDocument(oneFolder, "property a = exclusive(can_*, folder->org->banned)"), "is proved, given assumption document#one_folder, constraint folder#one_org"},
		{inDocument("property a = exclusive(can_edit, approver)"), "is proved, given constraint document#four_eyes"},
		{inDocument("assume b: user = implies(viewer, author)", "property a: user = implies(viewer, author)"), "is proved, given assumption document#b"},
		{inDocument("assume b: user = implies(viewer, author)", "property a = implies(viewer, author)"), "bot:b1 has viewer"},
		{inDocument("property a = implies(folder.all(org->member), folder->org->member)"), "is proved"},
		{inDocument("property a = implies(can_view, viewer - author + can_view)"), "is refuted"}, // a union binds tighter
		{fmt.Sprintf(tenants, "// property a = private(*)", "", ""), "refuted for document#preview"},
		{outside("property a = implies(active, org->member) except document, org"), "is proved"},
		{outside("property a = implies(active, org->member)"), `document has no relation or permission "active", "org"; org has no relation or permission "org". Use the same names everywhere, or end it with: except document, org`},
		{outside("property a = private(active) except document") + typesWithoutActive, `type1, type2, type3, type4, type5 and 2 more have no relation or permission "active". Use the same names everywhere, or add to its exceptions: type1, type2, type3, type4, type5, type6, type7`},
		{outside("property a = implies(*, org->member) except org"), "add to its exceptions: document"},
		{outside("property a = implies(folder->*, *) except org, folder"), "no type has all names"},
		{outside("property a = private(*) except document#preview # a remark"), "is proved"},
		{outside("property a = private(*) except folder#*, later#*"), "refuted for document#preview"},
		{outside("property a = private(*) except folder#preview"), "matches no permission"},
		{outside("property a = private(*) except documnt"), "matches no permission or type"},
		{outside("property a = private(active) except preview"), "the statement has none"},
		{outside("property a = implies(*, (folder)*->org->member) except org, preview"), "is proved"},
		{inDocument("property a = implies(can_*, (foldr)*->org->member)"), `"foldr" (did you mean "folder"?)`},
		{inDocument("property a = implies(can_*, (folder)*)"), `expected "->"`},
		{inDocument("property a = implies(can_*, pre*) except can_edit"), "is proved"},
		{inDocument("property a = implies(can_*, may_* + nobody)"), `"may_view", "nobody", "may_edit"`},
		{inDocument("property a = implies(folder->act*, *view) except can_view"), `"actpre"`},
		{inDocument("assume b = at_most_one(author, viewer)", "property a: user = exclusive(author, viewer)"), "is proved, given assumption document#b"},
		{inDocument("assume b = at_most_one(author, viewer)", "property a: user = exclusive(approver, viewer)"), "is refuted"},
		{outside("property a = implies(*, nil) except folder#active, document"), "refuted for org#active"},
		{inDocument("assume b = at_most_one(author, author)"), "twice"},
		{inDocument("- property a = private(*)"), "invalid statement"},
		{inDocument("property a:", "  implies(viewer, author)"), "invalid statement"},
		{inDocument("See `implies(viewer, author)`."), "double its marker"},
		{inDocument("Property tenant isolation = implies(*, viewer)"), "invalid statement"},
		{inDocument("property a = subset(viewer, author)"), "invalid statement"},
		{inDocument("prose") + "\ncaveat one(x int) {\n// property a = private(*)\nx > 1 }", "refuted for document#preview"},
		{inDocument("prose") + "\ncaveat one(x int) { x > 1 /* property a = private(*) */ }", "refuted for document#preview"},
		{fmt.Sprintf(tenants, "/** Prose.\n * property a = private(*)\n */", "", ""), "refuted for document#preview"},
		{fmt.Sprintf(tenants, "", "", "/* property a = private(*) */"), "refuted for document#preview"},
		{inDocument("property no leavers = exclusive(viewer, author)"), "invalid statement"},
		{inDocument("property a =", "private(*)"), "invalid statement"},
		{inDocument("property a", "= private(*)"), "invalid statement"},
		{inDocument("@property a = private (preview)"), "invalid statement"},
		{inDocument("property a = viewer implies author"), "invalid statement"},
		{inDocument("property a = privat(preview)"), "if this comment is prose"},

		{fmt.Sprintf(tenants, "// property a = implies(activ, member)", "", ""), "no type has all names"},
		{inDocument("property a = implies(can_view, folder->org->membr)"), `org has no relation or permission "membr" (did you mean "member"?)`},
		{inDocument("property a = implies(may_*, viewer)"), "leaves no permission"},
		{inDocument("property a = private(*) except previw"), `the exception "previw" matches no permission`},
		{inDocument("property a: usr = private(*)"), `the type "usr" is not defined`},
		{inDocument("property a: bot = implies(author, viewer)"), "vacuous"},
		{inDocument("property a = exclusive(viewer, folder)"), "vacuous"},
		{inDocument("property a = implies(viewer, viewer)"), "vacuous"},
		{inDocument("assume b = exclusive(viewer, viewer)", "property a = implies(viewer, author)"), "vacuous"},
		{inDocument("property a = implies(can_view->active, viewer)"), "is computed"},
		{inDocument("property a = implies(can_*, *_*)"), "cannot be paired"},
		{inDocument("property a = private(can_view)", "property a = private(can_edit)"), "an earlier statement has the name"},
		{inDocument("property a = implies(viewer or author, can_view)"), "write it as A + B"},
		{inDocument("property a = implies(viewer,"), "the line ends"},
		{inDocument("property a = at_most_one(folder)"), "write assume instead"},
		{inDocument("propery a = exclusive(viewer, author)"), `expected "property" or "assume"`},
		{inDocument("Property a = private(*)"), `expected "property" or "assume"`},
		{inDocument("a = implies(viewer, author)"), `expected "property" or "assume"`},
		{inDocument("property a: implies(viewer, author)"), "invalid statement"},
		{inDocument("property implies(viewer, author)"), "invalid statement"},
		{inDocument("property a = imply(viewer, author)"), `but found "imply"`},
	} {
		results, err := Of(compile(t, c.schema)).Prove(t.Context(), true)
		if err != nil || len(results) == 0 {
			t.Errorf("%q: no result: %v", c.want, err)
			continue
		}
		last := results[len(results)-1]
		if !strings.Contains(last.Message(), c.want) || last.Fails() == strings.Contains(c.want, "is proved") {
			t.Errorf("%s\n got %s\nwant %s", last.Statement.Text, last.Message(), c.want)
		}
	}
}

func TestProseIsNoStatement(t *testing.T) {
	s := compile(t, inDocument(
		"property owners can edit (see the wiki)", "assume that viewer = author", "property type = house (default)", "property visibility = private",
		"Property of the legal team: private (for now)", "constraint old = exclusive(viewer, author)", "// property off = private(*)",
		"assume n = len(members)", "property id = uuid()", "editor implies viewer (always)", "// See implies(a, b).", "is_private(x)", "assume access = exclusive to the owner",
	))
	if len(s.Statements()) > 0 {
		t.Errorf("prose was taken for statements: %v", s.Statements())
	}
}

func TestArrowOverWildcardInvalidatesOneStatement(t *testing.T) {
	s := compile(t, `definition user { relation boss: user }
		definition doc {
			relation reader: user | user:*
			// property a = implies(reader->boss, reader)
			// property b = private(reader)
		}`)
	results, err := Of(s).Prove(t.Context(), false)
	if err != nil || results[0].Verdict != Invalid || results[1].Verdict != Refuted || !strings.Contains(results[0].Message(), "wildcard") {
		t.Errorf("got %v, %q and %q", err, results[0].Message(), results[1].Message())
	}
}

func TestStatementsInImportsAndPartials(t *testing.T) {
	const imported = `use partial
// property everywhere = implies(view, owner)
partial owned {
	relation owner: user
	// property above_member = private(view)
	permission view = owner
	// property at_end = implies(view, ownr)
}`
	main := "use import\nuse partial\nimport \"owned.zed\"\ndefinition user {}\ndefinition doc {\n...owned\n}\ndefinition file {\n...owned\n}"
	s, err := schema.Compile(main, schema.Options{Import: func(string) (string, error) { return imported, nil }})
	if err != nil {
		t.Fatal(err)
	}
	const want = `line 3, column 8: in "owned.zed", line 7, column 37: invalid statement: doc has no relation or permission "ownr"`
	if err := Check(t.Context(), s); err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v\nwant %s", err, want)
	}
	list := func(s *schema.Schema) (all []string) {
		for _, statement := range s.Statements() {
			all = append(all, statement.Type+" "+strings.Fields(statement.Text)[1])
		}
		return all
	}
	again := compile(t, s.Canonical())
	for _, got := range [][]string{list(s), list(again)} {
		if fmt.Sprint(got) != "[ everywhere doc above_member doc at_end file above_member file at_end]" {
			t.Errorf("the statements are %q in\n%s", got, s.Canonical())
		}
	}
	if again.Canonical() != s.Canonical() {
		t.Errorf("the canonical text changes from\n%s\nto\n%s", s.Canonical(), again.Canonical())
	}
}

func TestWeakenings(t *testing.T) {
	const stated = "property a: user | bot = implies(*, viewer + author) except preview"
	before := Of(compile(t, inDocument(stated, "assume b = at_most_one(folder)")))
	for after, want := range map[string]int{
		stated: 0,
		"property renamed = implies(*, (viewer+author))":                    0,
		"property a: user = implies(*, viewer + author) except preview":     1,
		"property a = implies(can_*, viewer + author)":                      1,
		"property a = implies(*, viewer + author) except preview, can_edit": 1,
		"property a = implies(*, viewer + author + public) except preview":  1,
		"assume a = implies(*, viewer + author) except preview":             2,
		"no property": 1,
		stated + "\n// assume c = at_most_one(folder)": 0,
		stated + "\n// assume c = at_most_one(author)": 1,
	} {
		if got := Weakenings(before, Of(compile(t, inDocument(after)))); len(got) != want {
			t.Errorf("%s: got %v, want %d", after, got, want)
		}
	}
	const global = "// property a = implies(active, org->member + nil)"
	two := fmt.Sprintf(tenants, global, "", "relation org: org\npermission active = org->active")
	one := fmt.Sprintf(tenants, global, "", "relation tenant: org\npermission active = tenant->active")
	if got := Weakenings(Of(compile(t, two)), Of(compile(t, one))); len(got) != 1 {
		t.Errorf("a type has left a statement about all types, but the weakenings are %v", got)
	}
	for after, want := range map[string]int{"": 1, global + " except org, document": 0, global + " except org, document, later#*": 1} {
		skipping := fmt.Sprintf(tenants, global, "", "")
		if got := Weakenings(Of(compile(t, skipping)), Of(compile(t, fmt.Sprintf(tenants, after, "", "")))); len(got) != want {
			t.Errorf("%q: got %v, want %d", after, got, want)
		}
	}
}

func TestNewTypeAddsNoAssumption(t *testing.T) {
	before := fmt.Sprintf(tenants, "// assume one = at_most_one(org)", "", "")
	if got := Weakenings(Of(compile(t, before)), Of(compile(t, before+"\ndefinition page { relation org: org }"))); got != nil {
		t.Errorf("got %v", got)
	}
}

func TestRemovedStatementIsADifference(t *testing.T) {
	const statement = "// property a = private(*)"
	plain := compile(t, fmt.Sprintf(tenants, "", "", ""))
	for _, text := range []string{fmt.Sprintf(tenants, statement, "", ""), fmt.Sprintf(tenants, "", "", statement)} {
		s := compile(t, text)
		if changes := schema.Diff(s, plain); len(changes) != 1 || !changes[0].Comment() || len(schema.Diff(s, compile(t, s.Canonical()))) > 0 {
			t.Errorf("got %v for\n%s", changes, text)
		}
	}
}

// BenchmarkLargeModel proves 20 properties of 2,500 rules.
func BenchmarkLargeModel(b *testing.B) {
	var text strings.Builder
	text.WriteString("use constraint\n")
	for i := range 5 {
		fmt.Fprintf(&text, "// property isolated%[1]d = implies(p%[1]d*, tenant->member)\n// property no_leavers%[1]d = exclusive(p%[1]d*, tenant->banned)\n", i)
		fmt.Fprintf(&text, "// property inherits%[1]d = implies(tenant->admin & tenant->active, p%[1]d*)\n// property closed%[1]d = private(p%[1]d*)\n", i)
	}
	text.WriteString("definition user {}\ndefinition team { relation member: user | team#member }\n")
	text.WriteString("definition tenant {\nrelation member: user\nrelation admin: user\nrelation banned: user\npermission active = member - banned\n}\n")
	for t := range 100 {
		fmt.Fprintf(&text, "definition type%[1]d {\nrelation tenant: tenant\nconstraint one = at_most_one(tenant)\nrelation parent: type%[1]d | type%[2]d\n", t, (t+1)%100)
		for p := range 25 {
			fmt.Fprintf(&text, "relation role%[1]d: user | team#member\npermission p%[2]d_%[1]d = (role%[1]d + parent->p%[2]d_%[1]d + tenant->admin) & tenant->active\n", p, p%5)
		}
		text.WriteString("}\n")
	}
	s := compile(b, text.String())
	for b.Loop() {
		if err := Check(b.Context(), s); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkNeeds compares a proof that names its premises, as validate makes it, with that of a write.
// Each type assumes one tenant. The ratio must stay below 2, and the time per type about the same.
func BenchmarkNeeds(b *testing.B) {
	for _, types := range []int{100, 400, 1000} {
		b.Run(fmt.Sprint(types), func(b *testing.B) {
			var text strings.Builder
			text.WriteString("// property isolated = implies(*, tenant->member) except tenant\n// property no_leavers = exclusive(*, tenant->banned) except tenant\n")
			text.WriteString("definition user {}\ndefinition team { relation member: user | team#member }\n")
			text.WriteString("definition tenant {\nrelation member: user\nrelation banned: user\npermission active = member - banned\n}\n")
			for t := range types {
				fmt.Fprintf(&text, "definition type%d {\nrelation tenant: tenant\nrelation parent: type%d\n", t, t/2)
				text.WriteString("// assume one = at_most_one(tenant)\n// property own = exclusive(*, tenant->banned)\n")
				for p := range 10 {
					fmt.Fprintf(&text, "relation role%[1]d: user | team#member\npermission may%[1]d = (role%[1]d + parent->may%[1]d) & tenant->active\n", p)
				}
				text.WriteString("}\n")
			}
			m := Of(compile(b, text.String()))
			took := map[bool]time.Duration{} // by needs
			for b.Loop() {
				for _, needs := range []bool{false, true} {
					start := time.Now()
					results, err := m.Prove(b.Context(), needs)
					took[needs] += time.Since(start)
					if err != nil || results[1].Verdict != Proved || (needs && len(results[1].Needs) != types) {
						b.Fatalf("%v, %s", err, results[1].Message())
					}
				}
			}
			b.ReportMetric(float64(took[true])/float64(took[false]), "validate/write")
			b.ReportMetric(float64(took[true].Microseconds())/float64(b.N*types), "µs/type")
		})
	}
}
