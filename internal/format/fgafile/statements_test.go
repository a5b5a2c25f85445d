package fgafile

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestStatements(t *testing.T) {
	const stated = "# property p = private(*)"
	files := map[string]string{
		"model.fga": "model\n  schema 1.1\n  " + stated + "\ntype user\n# a property of (all) users\ntype doc\n  " + stated +
			"\n  relations\n    define owner: [user] " + stated + "\n" + stated + "\r\ncondition c(x: int) {\n  x > 1\n}\n  " + stated + "\n",
		"fga.mod":         "schema: '1.2'\ncontents:\n  - core.fga\n  - more.fga\n",
		"core.fga":        "module core\ntype user\ntype doc\n  relations\n    define owner: [user]\n",
		"more.fga":        "module more\n" + stated + "\nextend type doc\n  relations\n    " + stated + "\n    define viewer: [user]\n",
		"inline.fga.yaml": "name: x\nmodel: |\n  model\n    schema 1.1\n  type user\n    " + stated + "\n  " + stated + "\n" + stated + "\n",
		"quoted.fga.yaml": `model: "model\n  schema 1.1\ntype user\n  ` + stated + `\n"`,
		"slashes.fga":     "model\n  schema 1.1\n# " + stated + "\ntype doc\n  relations\n    define owner: [doc]\n  //" + stated[1:] + "\n",
		"named.fga.yaml":  "model_file: fga.mod\n",
	}
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string][]string{
		"model.fga":       {"model.fga:3:5 ", "model.fga:7:5 doc", "model.fga:9:28 doc", "model.fga:10:3 ", "model.fga:14:5 "},
		"fga.mod":         {"more.fga:2:3 ", "more.fga:5:7 doc"},
		"named.fga.yaml":  {"more.fga:2:3 ", "more.fga:5:7 doc"},
		"inline.fga.yaml": {"inline.fga.yaml:6:7 user", "inline.fga.yaml:7:5 ", "inline.fga.yaml:8:3 "},
		"slashes.fga":     {"slashes.fga:7:6 doc"},
		"quoted.fga.yaml": {"quoted.fga.yaml:1:8 user"},
	} {
		_, positions, err := ParseSource(filepath.Join(dir, name), files[name])
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, s := range Statements(positions) {
			got = append(got, fmt.Sprintf("%s:%d:%d %s", filepath.Base(s.File), s.Pos.Line, s.Pos.Column, s.Type))
			if "# "+s.Text != stated {
				t.Errorf("%s: the text is %q", name, s.Text)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
