package schemagen

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	"golang.org/x/tools/txtar"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/testenv"
	"github.com/pemba-authz/pemba/schema"
)

// goTool runs a go command on files that an overlay adds to this module, so that they
// import the real client.
func goTool(t *testing.T, command string, files map[string]string) (string, error) {
	t.Helper()
	dir, replace := t.TempDir(), map[string]string{}
	write := func(name string, data []byte) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	for name, code := range files {
		replace[filepath.Join("generated", name)] = write(fmt.Sprint(len(replace), "_", path.Base(name)), []byte(code))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "go", command, "-overlay", write("overlay.json", overlay), "./generated/...").CombinedOutput()
	return string(out), err
}

func TestMistakesDoNotCompile(t *testing.T) {
	mistakes := []struct{ name, call, want string }{
		{"misspelt permission", `Document("d").CanVeiw(User("u"))`, "CanVeiw undefined"},
		{"wrong subject type", `Document("d").CanView(AcmeCompany("c"))`, "AcmeCompany does not implement"},
		{"group for its members", `Document("d").CanView(Group("g"))`, "Group does not implement"},
		{"writing a permission", `Document("d").View(User("u"))`, "View undefined"},
		{"writing a group", `Document("d").Viewer(Group("g"))`, "Group does not implement"},
		{"writing an indirect subject", `Document("d").Editor(User("u"))`, "User does not implement"},
		{"checking a wildcard", `Document("d").CanPublic(UserWildcard{})`, "UserWildcard does not implement"},
		{"untyped subject", `DocumentsWithAudit("user:u")`, "string does not implement"},
	}
	calls := "package authz\n"
	for _, m := range mistakes {
		calls += "var _ = " + m.call + "\n"
	}
	out, err := goTool(t, "build", map[string]string{"authz.go": generateGo(t, documents, "authz"), "calls.go": calls})
	for i, m := range mistakes {
		if err == nil || !regexp.MustCompile(fmt.Sprintf(`calls\.go:%d:.*%s`, i+2, m.want)).MatchString(out) {
			t.Errorf("%s: want %q, got %v:\n%s", m.name, m.want, err, out)
		}
	}
}

func TestGeneratedValues(t *testing.T) {
	const program = `package main

import (
	"log"
	"reflect"

	"github.com/pemba-authz/pemba/client"
)

func equal[T any](got, want T) {
	if !reflect.DeepEqual(got, want) {
		log.Fatalf("got %#v, want %#v", got, want)
	}
}

func main() {
	d, doc := Document("d"), client.Object{Type: "document", ID: "d"}
	u, user := User("u#x"), client.Subject{Type: "user", ID: "u#x"}
	g, members := Group("g").MemberSet(), client.Subject{Type: "group", ID: "g", Relation: "member"}
	equal(g, GroupMember("g"))
	equal(d.Viewer(DocumentViewer(g)), client.Relationship{Resource: doc, Relation: "viewer", Subject: members})
	equal(d.Public(UserWildcard{}).Subject, client.Subject{Type: "user", Wildcard: true})
	equal(d.Viewer(User("*")).Subject.Wildcard, false)
	equal(d.CanView(g), client.Query{Resource: doc, Permission: "view", Subject: members})
	equal(d.CanEditor(u), client.Query{Resource: doc, Permission: "editor", Subject: user})
	equal(d.CanAudit(u).Subject, d.CanPublic(u).Subject)
	equal(DocumentsWithView(u), client.Lookup[Document]{Type: "document", Permission: "view", Subject: user})
	equal(AcmeCompany("c").ObjectRelation(u).Relation, "object")
	equal(AcmeCompaniesWithObject(u).Type, "acme/company")
}`
	if out, err := goTool(t, "run", map[string]string{"authz.go": generateGo(t, documents, "main"), "main.go": program}); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
}

func TestEverySchemaCompiles(t *testing.T) {
	schemas := repositorySchemas(t)
	delete(schemas, "testdata/script/schema_generate.txtar/collision.zed") // must be refused
	schemas["keywords"] = compile(t, keywords)
	schemas["comments"] = compile(t, commented(strings.Join(hazards, "\n")))
	files := map[string]string{}
	seen := map[string]bool{}
	for name, s := range schemas {
		code, err := Go(s, "authz")
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if again, _ := Go(s, "authz"); !bytes.Equal(code, again) {
			t.Errorf("%s: the output is not deterministic", name)
		}
		if !seen[string(code)] {
			seen[string(code)] = true
			files[regexp.MustCompile(`\W`).ReplaceAllString(name, "_")+"/authz.go"] = string(code)
		}
	}
	t.Logf("%d schemas, %d distinct packages", len(schemas), len(files))
	if len(files) < 50 {
		t.Error("expected at least 50 packages")
	}
	stride := testenv.Size(8, 1)
	for i, name := range slices.Sorted(maps.Keys(files)) {
		if i%stride != 0 && name != "keywords/authz.go" && name != "comments/authz.go" {
			delete(files, name)
		}
	}
	if out, err := goTool(t, "build", files); err != nil || strings.Contains(out, "matched no packages") {
		t.Fatalf("%v:\n%s", err, out)
	}
}

// repositorySchemas returns the valid schemas in examples and testdata, by file name.
func repositorySchemas(t *testing.T) map[string]*schema.Schema {
	texts := repositoryTexts(t)
	schemas := map[string]*schema.Schema{}
	caveats := caveat.New()
	for name, text := range texts {
		if name == "examples/reports/reports.zed" { // it extends the portal's
			text = texts["testdata/portal/schema.zed"] + text
		}
		var validation struct{ Schema string }
		if yaml.Unmarshal([]byte(text), &validation) == nil && validation.Schema != "" {
			text = validation.Schema
		}
		if !strings.Contains(text, "definition ") {
			continue
		}
		s, err := schema.Compile(text, schema.Options{
			Caveats: caveats,
			Import:  func(file string) (string, error) { return texts[path.Join(path.Dir(name), file)], nil },
		})
		if err == nil && len(s.Types()) > 0 {
			schemas[name] = s
		} else if !strings.HasPrefix(name, "testdata/script/") { // scripts also test invalid schemas
			t.Errorf("%s: %v", name, err)
		}
	}
	return schemas
}

// repositoryTexts returns the files, archive members and literals that may be schemas.
func repositoryTexts(t *testing.T) map[string]string {
	root, texts := os.DirFS("../../../../.."), map[string]string{}
	literal := regexp.MustCompile(`(?m)(use \w+\n+|caveat .*\n+)*definition \w+ \{\}$(?s:.*?)^(\}|END$)`)
	visit := func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && entry.Name() == "node_modules" {
			return fs.SkipDir
		}
		var data []byte
		switch path.Ext(name) {
		case ".zed", ".yaml":
			data, err = fs.ReadFile(root, name)
			texts[name] = string(data)
		case ".txtar":
			data, err = fs.ReadFile(root, name)
			for _, f := range txtar.Parse(data).Files {
				texts[path.Join(name, f.Name)] = string(f.Data)
			}
		case ".mjs", ".sh", ".ts":
			data, err = fs.ReadFile(root, name)
			for i, text := range literal.FindAllString(string(data), -1) {
				texts[fmt.Sprint(name, "/", i)] = strings.TrimSuffix(text, "END") // of a here-document
			}
		}
		return err
	}
	for _, dir := range []string{"examples", "testdata"} {
		if err := fs.WalkDir(root, dir, visit); err != nil {
			t.Fatal(err)
		}
	}
	return texts
}
