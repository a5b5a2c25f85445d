package lsp_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProperties(t *testing.T) {
	const (
		schema = "definition user {}\ndefinition doc {\n  // STATEMENT\n  relation owner: user\n  relation viewer: user\n  permission view = viewer + owner\n}\n"
		types  = "type user\ntype doc\n  # STATEMENT\n  relations\n    define owner: [user]\n    define view: [user] or owner\n"
		model  = "model\n  schema 1.1\n" + types
	)
	block := func(key, text string) string { return key + ": |\n  " + strings.ReplaceAll(text, "\n", "\n  ") }
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "fga.mod"), []byte("schema: '1.2'\ncontents:\n  - unsaved.fga\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	e := open(t)
	for name, text := range map[string]string{
		"a.zed": schema, "a.yaml": block("schema", schema),
		"a.fga": model, "a.fga.yaml": block("model", model), "unsaved.fga": "module core\n" + types,
	} {
		line := strings.Count(text[:strings.Index(text, "STATEMENT")], "\n")
		uri := "file:///" + strings.TrimPrefix(filepath.ToSlash(filepath.Join(dir, name)), "/")
		edit := func(statement string) {
			e.version++
			e.tell("textDocument/didOpen", map[string]any{"textDocument": map[string]any{
				"uri": uri, "version": e.version, "text": strings.Replace(text, "STATEMENT", statement, 1)}})
		}
		for statement, want := range map[string]string{
			"property p = implies(owner, view)": "",
			"property p = implies(view, owner)": "property p is refuted for doc",
			"property p = implies(view, ownr)":  `"ownr"`,
		} {
			edit("property overtaken = exclusive(view, owner)")
			edit(statement)
			got := e.wrong()
			if want == "" && len(got) == 0 {
				continue
			}
			if want == "" || len(got) != 1 || got[0].Range.Start.Line != line || !strings.Contains(got[0].Message, want) {
				t.Errorf("%s with %s: got %+v, want %q in line %d", name, statement, got, want, line)
			}
		}
	}
}
