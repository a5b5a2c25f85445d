package lsp_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.lsp.dev/jsonrpc2"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/lsp"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema"
)

// editor is the client in the tests.
type editor struct {
	*testing.T
	conn     jsonrpc2.Conn
	problems chan published
	version  int
}

type published struct {
	URI         string
	Version     int
	Diagnostics []problem
}

type problem struct {
	Range    span
	Severity int
	Message  string
	Data     string
}

type span struct{ Start, End place }
type place struct{ Line, Character int }

// codec ignores the case of field names.
type codec struct{}

func (codec) Marshal(v any) ([]byte, error)      { return json.Marshal(v) }
func (codec) Unmarshal(text []byte, v any) error { return json.Unmarshal(text, v) }

// ends is one end of two pipes.
type ends struct {
	io.Reader
	io.WriteCloser
}

func open(t *testing.T) *editor {
	t.Helper()
	fromEditor, toServer := io.Pipe()
	fromServer, toEditor := io.Pipe()
	served := make(chan error, 1)
	go func() {
		served <- lsp.Serve(context.Background(), lsp.Config{Version: "1.2.3", NewSuite: newSuite}, fromEditor, toEditor)
	}()
	e := &editor{T: t, conn: jsonrpc2.NewConn(jsonrpc2.NewStream(ends{fromServer, toServer}), jsonrpc2.WithCodec(codec{})), problems: make(chan published, 100)}
	e.conn.Go(context.Background(), func(_ context.Context, r *jsonrpc2.Request) (any, error) {
		var p published
		if err := json.Unmarshal(r.Params(), &p); err != nil || r.Method() != "textDocument/publishDiagnostics" {
			t.Errorf("the server says %s: %v", r.Method(), err)
		}
		e.problems <- p
		return nil, nil
	})
	var hello struct{ Capabilities map[string]any }
	e.ask("initialize", map[string]any{"capabilities": map[string]any{}}, &hello)
	if len(hello.Capabilities) < 8 {
		t.Errorf("it can %v", hello.Capabilities)
	}
	e.tell("initialized", map[string]any{})
	t.Cleanup(func() {
		e.ask("shutdown", nil, nil)
		e.tell("exit", nil)
		if err := <-served; err != nil {
			t.Errorf("the server ended with %v", err)
		}
		_ = toEditor.Close()
		<-e.conn.Done()
	})
	return e
}

func newSuite(path string) *validationfile.ValidationFile {
	return &validationfile.ValidationFile{File: path, CompileSchema: func(_, text string) (*schema.Schema, error) {
		return schema.Compile(text, schema.Options{Caveats: caveat.New()})
	}}
}

func (e *editor) ask(method string, params, result any) {
	e.Helper()
	if _, err := e.conn.Call(e.Context(), method, params, result); err != nil && e.Context().Err() == nil {
		e.Fatalf("%s: %v", method, err)
	}
}

func (e *editor) tell(method string, params any) {
	e.Helper()
	if err := e.conn.Notify(context.Background(), method, params); err != nil {
		e.Fatalf("%s: %v", method, err)
	}
}

// cursor marks the place of the cursor in the text of a test.
const cursor = "‸"

// show opens a file, whose text can have a cursor in it. It returns the problems of
// the file, and the parameters for a request at the cursor.
func (e *editor) show(name, text string) ([]problem, map[string]any) {
	e.Helper()
	before, after, _ := strings.Cut(text, cursor)
	uri := "file:///home/ana/" + name
	e.version++
	e.tell("textDocument/didOpen", map[string]any{"textDocument": map[string]any{
		"uri": uri, "languageId": "zed", "version": e.version, "text": before + after}})
	line := before[strings.LastIndex(before, "\n")+1:]
	return e.wrong(), map[string]any{
		"textDocument": map[string]any{"uri": uri},
		"position":     place{strings.Count(before, "\n"), len([]rune(line))},
	}
}

// wrong waits for the problems of the newest version.
func (e *editor) wrong() []problem {
	e.Helper()
	for {
		select {
		case p := <-e.problems:
			if p.Version == e.version {
				return p.Diagnostics
			}
		case <-e.Context().Done():
			e.Fatal("nothing is said of the file")
		}
	}
}

const zed = `use expiration

/** Who signs in. */
definition user {}

definition group {
	relation member: user | group#member
}

definition folder {
	relation owner: user
	permission view = owner
}

definition document {
	relation folder: folder
	relation viewer: user | group#member with at_work
	// Who may read it.
	permission view = viewer + folder->view
}

caveat at_work(hour int) {
	hour < 18
}
`

const yaml = `# as the playground writes it
schema: |
  definition user {}
  definition document {
    relation viewer: user
    permission view = viewer
  }

relationships: |
  document:plan#viewer@user:bo
assertions:
  assertTrue:
    - document:plan#view@user:bo
  assertFalse:
    - document:plan#view@user:eve
`

// at puts the cursor after the n-th occurrence of a text.
func at(text, what string, n int) string {
	from := 0
	for ; n > 0; n-- {
		from += strings.Index(text[from:], what) + len(what)
	}
	return text[:from] + cursor + text[from:]
}

func TestProblems(t *testing.T) {
	e := open(t)
	for _, c := range []struct {
		name, text string
		want       []string // line:character–line:character, severity and message
	}{
		{"good.zed", zed, nil},
		{"good.yaml", yaml, nil},
		{"name.zed", strings.Replace(zed, "viewer + folder", "viwer + folder", 1), []string{`18:19–18:24 1 `}},
		{"syntax.zed", "definition user {}\ndefinition {", []string{"1:11–1:12 1 "}},
		{"wide.zed", "definition user {}\n/* 😀 */ definition doc { relation one: usr }", []string{"1:40–1:43 1 "}},
		{"name.yaml", strings.Replace(yaml, "= viewer", "= viwer", 1), []string{"5:22–5:27 1 "}},
		{"fails.yaml", strings.Replace(yaml, "assertFalse", "assertTrue2", 1), []string{"13:2–13:13 1 unknown key"}},
		{"note.yaml", "note: draft\n" + yaml, []string{"0:0–0:4 2 "}},
		{"claim.yaml", strings.Replace(yaml, "user:eve", "user:bo", 1), []string{"14:6–14:32 1 expected deny, got allow"}},
		{"broken.yaml", "schema: [", []string{"0:0–0:6 1 not YAML"}},
	} {
		got, _ := e.show(c.name, c.text)
		ok := len(got) == len(c.want)
		var texts []string
		for i, p := range got {
			texts = append(texts, fmt.Sprintf("%d:%d–%d:%d %d %s", p.Range.Start.Line, p.Range.Start.Character, p.Range.End.Line, p.Range.End.Character, p.Severity, p.Message))
			ok = ok && strings.HasPrefix(texts[i], c.want[i])
		}
		if !ok {
			t.Errorf("%s: %q, want %q", c.name, texts, c.want)
		}
	}
	// Problems are updated after a change, have a fix, and disappear when the file is
	// closed.
	wrong, p := e.show("change.zed", strings.Replace(zed, "= owner", "= ownr", 1))
	var actions []struct {
		Title string
		Edit  struct{ Changes map[string][]edit }
	}
	p["context"] = map[string]any{"diagnostics": wrong}
	e.ask("textDocument/codeAction", p, &actions)
	if len(actions) != 1 || actions[0].Title != "Change to owner" || len(actions[0].Edit.Changes["file:///home/ana/change.zed"]) != 1 {
		t.Errorf("the fixes are %+v", actions)
	}
	e.version++
	e.tell("textDocument/didChange", map[string]any{
		"textDocument": map[string]any{"uri": "file:///home/ana/change.zed", "version": e.version}, "contentChanges": []any{map[string]any{"text": zed}}})
	if got := e.wrong(); len(got) > 0 {
		t.Errorf("after the change there is %v", got)
	}
	e.tell("textDocument/didClose", p)
	for e.version = 0; len(e.wrong()) > 0; {
		t.Error("a closed file has faults")
	}
}

type edit struct {
	Range   span
	NewText string
}

func TestCompletion(t *testing.T) {
	e := open(t)
	for _, c := range []struct{ name, text, want string }{
		{"c.zed", cursor, "caveat definition import partial use"},
		{"c.zed", "use " + cursor, strings.Join(slices.Sorted(slices.Values([]string{"constraint", "expiration", "import", "partial", "self", "typechecking"})), " ")},
		{"c.zed", at(zed, "definition document {\n\t", 1), "constraint permission relation"},
		{"c.zed", at(zed, "relation folder: ", 1), "document folder group user"},
		{"c.zed", at(zed, "relation folder: fo", 1), "document folder group user"},
		{"c.zed", at(zed, "user | group#", 2), "member"},
		{"c.zed", at(zed, " with ", 1), "at_work expiration"},
		{"c.zed", at(zed, "permission view = ", 2), "folder nil view viewer"},
		{"c.zed", at(zed, "folder->", 1), "owner view"},
		{"c.zed", "definition user {}\ndefinition doc {\n\trelation one: user\n\tpermission two = one +\n\t\t" + cursor, "nil one two"},
		{"c.yaml", at(yaml, "permission view = ", 1), "nil view viewer"},
		{"c.yaml", at(yaml, "relationships: |\n  ", 1), "document user"},
		{"c.yaml", at(yaml, "document:plan#", 1), "view viewer"},
		{"c.yaml", at(yaml, "document:plan#viewer@", 1), "document user"},
	} {
		_, p := e.show(c.name, c.text)
		var items []struct{ Label string }
		e.ask("textDocument/completion", p, &items)
		var got []string
		for _, item := range items {
			got = append(got, item.Label)
		}
		slices.Sort(got)
		if strings.Join(got, " ") != c.want {
			t.Errorf("%q\nat\n%s\nwant %s", got, c.text, c.want)
		}
	}
}

func TestLook(t *testing.T) {
	e := open(t)
	_, p := e.show("look.zed", at(zed, "+ folder->vi", 1))
	var hover struct{ Contents struct{ Value string } }
	e.ask("textDocument/hover", p, &hover)
	if !strings.Contains(hover.Contents.Value, "permission view = owner  // of folder") {
		t.Errorf("it is %q", hover.Contents.Value)
	}
	_, p = e.show("look.zed", at(zed, "relation owner: us", 1))
	e.ask("textDocument/hover", p, &hover)
	if !strings.Contains(hover.Contents.Value, "Who signs in.") {
		t.Errorf("it is %q", hover.Contents.Value)
	}
	var found []struct{ Range span }
	e.ask("textDocument/definition", p, &found)
	if len(found) != 1 || found[0].Range.Start != (place{3, 11}) {
		t.Errorf("user is declared at %v", found)
	}
	p["context"] = map[string]any{"includeDeclaration": true}
	e.ask("textDocument/references", p, &found)
	if len(found) != 4 {
		t.Errorf("user stands at %v", found)
	}
	_, p = e.show("look.yaml", at(yaml, "- document:plan#vi", 1))
	e.ask("textDocument/definition", p, &found)
	if len(found) != 1 || found[0].Range.Start != (place{5, 15}) {
		t.Errorf("view is declared at %v", found)
	}
	var outline []struct {
		Name     string
		Children []struct{ Name string }
	}
	e.ask("textDocument/documentSymbol", p, &outline)
	if len(outline) != 2 || outline[1].Name != "document" || len(outline[1].Children) != 2 {
		t.Errorf("the outline is %+v", outline)
	}
	_, p = e.show("look.zed", cursor+zed)
	var nothing any
	e.ask("textDocument/hover", p, &nothing)
	if nothing != nil {
		t.Errorf("a blank means %v", nothing)
	}
}

func TestRename(t *testing.T) {
	e := open(t)
	var changed struct{ Changes map[string][]edit }
	rename := func(name, text, to string) error {
		_, p := e.show(name, text)
		p["newName"] = to
		_, err := e.conn.Call(t.Context(), "textDocument/rename", p, &changed)
		return err
	}
	if err := rename("r.yaml", at(yaml, "relation vi", 1), "reader"); err != nil {
		t.Fatal(err)
	}
	if got := apply(yaml, changed.Changes["file:///home/ana/r.yaml"]); got != strings.ReplaceAll(yaml, "viewer", "reader") {
		t.Errorf("renamed it is\n%s", got)
	}
	// Renaming a name on the right of an arrow changes it in every type that the arrow
	// leads to.
	two := "definition user {}\ndefinition one { relation xxx: user }\ndefinition two { relation xxx: user }\ndefinition doc {\n\trelation above: one | two\n\tpermission all = above->xxx\n}\n"
	if err := rename("r.zed", at(two, "above->x", 1), "yyy"); err != nil {
		t.Fatal(err)
	}
	if got := apply(two, changed.Changes["file:///home/ana/r.zed"]); strings.Count(got, "relation yyy") != 2 || !strings.Contains(got, "above->yyy") {
		t.Errorf("renamed it is\n%s", got)
	}
	for to, why := range map[string]string{"folder": "would not compile", "Not a name": "would not compile"} {
		if err := rename("r.zed", at(zed, "relation vi", 1), to); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("renamed to %q: %v", to, err)
		}
	}
	// That another line is wrong does not matter.
	wrong := strings.TrimRight(zed, "\n") + "\ndefinition other {\n\trelation one: usr\n\trelation two: user\n}\n"
	for to, why := range map[string]string{"three": "", "one": "would not compile", "9 x": "would not compile"} {
		if err := rename("r.zed", at(wrong, "relation two", 1), to); why == "" && err != nil || why != "" && (err == nil || !strings.Contains(err.Error(), why)) {
			t.Errorf("renamed to %q: %v", to, err)
		}
	}
	if err := rename("r.zed", cursor+zed, "x"); err == nil || !strings.Contains(err.Error(), "no name to rename") {
		t.Errorf("nothing is renamed: %v", err)
	}
}

// apply makes edits as an editor does, starting with the last one. The texts are
// ASCII, so units are bytes.
func apply(text string, edits []edit) string {
	offset := func(p place) int {
		at := 0
		for range p.Line {
			at += strings.IndexByte(text[at:], '\n') + 1
		}
		return at + p.Character
	}
	for _, e := range slices.Backward(edits) {
		text = text[:offset(e.Range.Start)] + e.NewText + text[offset(e.Range.End):]
	}
	return text
}

func TestFormat(t *testing.T) {
	e := open(t)
	var edits []edit
	for _, c := range []struct{ name, text, want string }{
		{"f.zed", "definition   user{}\n", "definition user {}\n"},
		{"f.zed", "definition user {}\n", "definition user {}\n"},
		{"f.zed", "definition {", "definition {"},
		{"f.yaml", "schema: |\n  definition   user{}\n\n  definition doc { relation one:user }\n\nrelationships: |\n  doc:a#one@user:b\n",
			"schema: |\n  definition user {}\n\n  definition doc {\n  \trelation one: user\n  }\n\nrelationships: |\n  doc:a#one@user:b\n"},
	} {
		_, p := e.show(c.name, c.text)
		e.ask("textDocument/formatting", p, &edits)
		if got := apply(c.text, edits); got != c.want {
			t.Errorf("%s is laid out as\n%s", c.text, got)
		}
	}
}

// TestAnywhere makes all requests at every place of real files, both complete and
// cut off. None may fail.
func TestAnywhere(t *testing.T) {
	e := open(t)
	portal, err := os.ReadFile(filepath.Join("..", "..", "..", "testdata", "portal", "schema.zed"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"a.zed": zed, "a.yaml": yaml, "b.zed": string(portal), "c.yaml": "schema: |", "d.yaml": "schema: |\n  definition a {\n relation", "e.zed": "\r\n\rdefinition 😀"} {
		for _, length := range []int{len(text), len(text) / 2, len(text) / 3} {
			_, p := e.show(name, text[:length])
			lines := strings.Count(text[:length], "\n")
			for line := 0; line <= lines+1; line += 1 + lines/7 {
				for _, character := range []int{0, 3, 17, 1000} {
					p["position"], p["newName"] = place{line, character}, "x"
					for _, method := range []string{"completion", "hover", "definition", "references", "prepareRename", "documentSymbol", "formatting", "rename"} {
						_, err := e.conn.Call(t.Context(), "textDocument/"+method, p, nil)
						if err != nil && method != "rename" {
							t.Fatalf("%s at %d:%d of %s: %v", method, line, character, name, err)
						}
					}
				}
			}
		}
	}
	for method, params := range map[string]any{
		"textDocument/hover": map[string]any{"textDocument": map[string]any{"uri": "file:///nowhere"}}, "textDocument/other": nil, "textDocument/rename": 7,
	} {
		if _, err := e.conn.Call(t.Context(), method, params, nil); err == nil {
			t.Errorf("%s has an answer", method)
		}
	}
}
