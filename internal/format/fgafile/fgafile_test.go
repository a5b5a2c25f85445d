package fgafile

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/txtar"

	"github.com/pemba-authz/pemba/internal/testenv"
)

const (
	model  = "model: |\n  model\n    schema 1.1\n  type user\n"
	header = "user_type,user_id,user_relation,relation,object_type,object_id,condition_name,condition_context\n"
	mod    = "model_file: fga.mod\n-- fga.mod --\nschema: '1.2'\ncontents: [a.fga, b.fga]\n-- a.fga --\nmodule a\ntype user\n-- b.fga --\n"
)

// read reads a store file, which the files that it names follow as in a txtar.
func read(t *testing.T, text string) (*Store, error) {
	dir, archive := t.TempDir(), txtar.Parse([]byte(text))
	for _, f := range append(archive.Files, txtar.File{Name: "s.yaml", Data: archive.Comment}) {
		if err := os.WriteFile(filepath.Join(dir, f.Name), f.Data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return ReadStore(filepath.Join(dir, "s.yaml"))
}

func withTuples(name, text string) string {
	return fmt.Sprintf("%stuple_file: %s\n-- %[2]s --\n%s", model, name, text)
}

// TestTuples reads one tuple from every format. Its id is not normalised, its date stays a
// text, and its number is not rounded.
func TestTuples(t *testing.T) {
	const id = "e\u0301"
	const object = `{"user":"team:` + id + `#member","relation":"reader","object":"page:1","condition":{"name":"c","context":{"day":"2030-01-02","n":[1,9007199254740993]}}}`
	const context = `"{""day"":""2030-01-02"",""n"":[1,9007199254740993]}"`
	for name, text := range map[string]string{
		"t.yaml":    "- user: team:" + id + "#member\n  relation: reader\n  object: page:1\n  condition: {name: c, context: {day: 2030-01-02, n: [1, 9007199254740993]}}",
		"t.json":    "[" + object + "]",
		"t.jsonl":   "\n" + object + "\n\n",
		"t.csv":     header + "team," + id + ",member,reader,page,1,c," + context,
		"tabs.csv":  strings.ReplaceAll(header+"team,"+id+",member,reader,page,1,c,", ",", "\t") + `{"day":"2030-01-02","n":[1,9007199254740993]}`,
		"excel.CSV": "\ufeffsep=;\r\n" + strings.ReplaceAll(header, ",", ";") + "team;" + id + ";member;reader;page;1;c;" + context + "\r\n;;;\r\n",
	} {
		s, err := read(t, withTuples(name, text))
		if err != nil {
			t.Fatal(err)
		}
		got, err := json.Marshal(s.Tuples)
		if want := "[" + strings.Replace(object, "9007199254740993", `"9007199254740993"`, 1) + "]"; err != nil || string(got) != want {
			t.Errorf("%s: got %s (%v), want %s", name, got, err, want)
		}
	}
}

func TestAbsentCondition(t *testing.T) {
	for name, text := range map[string]string{
		"t.yaml":  "- {user: 'u:a', relation: r, object: 'o:1', condition: null}",
		"t.jsonl": `{"user":"u:a","relation":"r","object":"o:1","condition":null}`,
		"t.csv":   header + "u,a,,r,o,1,,\nu,b,,r,o,1,,{}",
	} {
		s, err := read(t, withTuples(name, text))
		if err != nil {
			t.Fatal(err)
		}
		if last := s.Tuples[len(s.Tuples)-1]; last.Condition != nil {
			t.Errorf("%s: got %v", name, last)
		}
	}
}

func TestDoubts(t *testing.T) {
	for id, want := range map[string]string{"NULL": "MySQL", `\N`: "MySQL", "1.04858E+17": "rounded", "null": ""} {
		s, err := read(t, withTuples("t.csv", header+"u,"+id+",,r,o,1,,\nu,a,,r,o,"+id+",,"))
		if err != nil {
			t.Fatal(err)
		}
		got := Doubts(s.TupleFiles, s.Tuples)
		if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("%s: got %q", id, got)
		}
	}
}

func TestContradictoryTuples(t *testing.T) {
	for second, want := range map[string]int{"c,": 0, "c,{}": 0, ",": 1, "d,": 1, `c,"{""n"":1}"`: 1} {
		s, err := read(t, withTuples("t.csv", header+"u,a,,r,o,1,c,\nu,a,,r,o,1,"+second))
		if err != nil {
			t.Fatal(err)
		}
		if got := Doubts(s.TupleFiles, s.Tuples); len(got) != want {
			t.Errorf("%s: got %q", second, got)
		}
	}
}

func TestModules(t *testing.T) {
	s, err := read(t, mod+"module b\nextend type user\n  relations\n    define friend: [user]")
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Model.TypeDefinitions[0].Metadata.Relations["friend"]; got.GetModule() != "b" || got.GetSourceInfo().GetFile() != "b.fga" {
		t.Errorf("the added relation is %v", got)
	}
}

func TestFaults(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"", "needs either model or model_file"},
		{model + "model_file: m.fga", "needs either model or model_file"},
		{model + "  typo page", "s.yaml:5: "},
		{model + "---\nname: other", "several YAML documents"},
		{model + "tuples: none", "s.yaml:5: expected a list"},
		{model + "tuples:\n- user: u:a\n  conditon: {name: c}", `s.yaml:7: unknown key "conditon"`},
		{model + "tuples:\n- user: u:a", "tuple 1 needs a user, a relation and an object"},
		{model + "tests:\n- name: x\n  check: [{user: 'u:a'}]", "check 1 needs a user and an object"},
		{"model: |\n  module a\n  type user", "name the fga.mod"},
		{mod + "module b\n\ntype user", "b.fga:3: duplicate type definition user"},
		{mod + "module b\ntypo", "b.fga:2: "},
		{mod + "model\n  schema 1.1\ntype page", "not a module"},
		{withTuples("t.json", ""), "t.json is empty"},
		{withTuples("t.csv", header+"u,a b,,r,o,1"), "must not contain white space"},
		{withTuples("t.txt", "x"), "extension .yaml"},
		{withTuples("t.jsonl", "{}\n{\"usr\":1}"), `t.jsonl:2: json: unknown field "usr"`},
		{withTuples("t.json", `[{"user":"u:a","relation":"r","object":"o:1","user":"u:b","relation":"r","object":"o:1"}]`), `both "u:a" and "u:b"`},
		{withTuples("t.jsonl", `{"user":"u:a","relation":"r","object":"o:1","Object":"o:2"}`), `t.jsonl:1: a tuple has both "o:1" and "o:2"`},
		{withTuples("t.json", `[{"user":"u:a","relation":"r","object":"o:1","condition":{"name":"c"},`+"\n"+`"Condition":null}]`), `t.json:2: the key "Condition" is repeated`},
		{withTuples("t.jsonl", `{"user":"u:a","relation":"r","object":"o:1","condition":{"name":"c","context":{"a":1},"Context":{}}}`), `"Context" is repeated`},
		{withTuples("t.csv", header+`u,a,,r,o,1,c,"{""a"":{""b"":1,""b"":2}}"`), `t.csv:2: the key "b" is repeated`},
		{withTuples("t.yaml", "- {user: 'u:a', relation: r, object: 'o:1', condition: {name: c, context: {a: {b: 1, b: 2}}}}"), "already defined"},
		{withTuples("t.csv", "team,a,,r,o,1,,\n"+header+"v,a,,r,o,1,,"), "t.csv:1: this tuple is above the header"},
		{withTuples("t.jsonl", `{"user":7}`), "unexpected number"},
		{withTuples("t.jsonl", `{"user":"u:a","relation":"r","object":"o:1","condition":{"name":""}}`), "a condition without a name"},
		{withTuples("t.yaml", "- {user: 'u:a', relation: r, object: 'o:1', condition: {name: , context: {}}}"), "a condition without a name"},
		{model + "tuples:\n- {user: 'u:a', relation: r, object: 'o:1', condition: {}}", "a condition without a name"},
		{model + "tuples:\n- user: [a]", "s.yaml:6: expected a text"},
		{withTuples("t.json", "[{}"), "unexpected EOF"},
		{withTuples("t.csv", header+"u,\xe9,,r,o,1"), "UTF-8"},
		{withTuples("t.csv", header+"\nu,a,,r,o"), "t.csv:3: object_id is missing"},
		{withTuples("t.csv", header+"u,a,,r,o,1,c,7"), "not a JSON object"},
		{withTuples("t.csv", header+`u,a,,r,o,1,,"{""a"":1}"`), "its condition has no name"},
		{withTuples("t.csv", strings.Replace(header, "condition_name", "condition", 1)+"u,a,,r,o,1,c"), "column 7 is unknown"},
	} {
		if _, err := read(t, c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\ngot %v, want %s", c.text, err, c.want)
		}
	}
}

func FuzzFiles(tf *testing.F) {
	f := testenv.NewCorpus(tf)
	for _, seed := range []string{model + "tuples: [{condition: {context: {a: [1]}}}]", header + "u,a,,r,o,1,c,{}", `[{"user":"u:a"}]`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_, ofCSV := csvTuples("FILE", data)
		_, ofJSON := jsonTuples("FILE", data)
		_, ofUpload := ParseUpload("FILE.yaml", data)
		for _, s := range Outline(string(data)) {
			if !strings.HasPrefix(string(data[s.NamePos.Offset:s.End.Offset]), s.Name) {
				t.Errorf("%q is not at its position", s.Name)
			}
		}
		for _, err := range []error{ofCSV, ofJSON, ofUpload, decodeYAML("FILE", data, &storeFile{})} {
			if err != nil && !strings.HasPrefix(err.Error(), "FILE") {
				t.Errorf("%v does not name the file", err)
			}
		}
	})
}
