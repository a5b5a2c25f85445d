package main

import (
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// block is a block of code of a page. What it is stands after its fence, where readers
// do not see it; CONTRIBUTING.md has the list.
type block struct {
	kind string // "sh", "text output", "sh root"
	text string
	line int
}

// blockKinds are the blocks that a page may have: CONTRIBUTING.md explains them.
var blockKinds = []string{
	"sh", "text output", // run, and compared
	"sh root", "sh docker", "sh kubernetes", "sh hosts", "sh checkout", "console", // TestCommandsExist knows their commands
	"text", "go", "js", "ts", "mermaid",
}

var (
	codeFence = regexp.MustCompile("(?m)^( *)```(.*)\n((?s:.*?))^ *```$")
	codeSpan  = regexp.MustCompile("`[^`\n]+`")
	pageLink  = regexp.MustCompile(`\]\(([^)#\s]*)#?([^)\s]*)\)`)
	pageTitle = regexp.MustCompile(`(?m)^#+ (.+)$`)
	// pagePath is a file or folder of the repository in running text.
	pagePath = regexp.MustCompile("`((?:cmd|console|deploy|docs|engine|schema|server|testdata)/[\\w./-]+)`")
)

// pages returns the documentation by path from the top of the repository.
// Generated pages are included only if a pattern in more matches them.
func pages(t *testing.T, more ...string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, pattern := range append([]string{"*.md", "docs/*.md", "docs/[^r]*/*.md", "docs/reference/cli.md", "docs/reference/limits.md", "deploy/*.md", "console/*.md"}, more...) {
		files, err := filepath.Glob(filepath.Join("../..", pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			all[strings.TrimPrefix(filepath.ToSlash(file), "../../")] = strings.ReplaceAll(string(text), "\r\n", "\n")
		}
	}
	return all
}

// blocksOf returns the blocks of code of a page, without their indentation.
func blocksOf(page string) []block {
	var all []block
	for _, m := range codeFence.FindAllStringSubmatchIndex(page, -1) {
		indent, text := page[m[2]:m[3]], page[m[6]:m[7]]
		if indent != "" {
			text = strings.ReplaceAll("\n"+text, "\n"+indent, "\n")[1:]
		}
		all = append(all, block{kind: page[m[4]:m[5]], text: text, line: strings.Count(page[:m[0]], "\n") + 1})
	}
	return all
}

// TestDocsLinks follows the links between the pages, and finds the files that they name.
func TestDocsLinks(t *testing.T) {
	all := pages(t, "docs/reference/*.md")
	for name, page := range all {
		for _, b := range blocksOf(page) {
			if !slices.Contains(blockKinds, b.kind) {
				t.Errorf("%s:%d: %q is not a kind of block: they are %q", name, b.line, b.kind, blockKinds)
			}
		}
		text := codeFence.ReplaceAllString(page, "")
		for _, m := range pagePath.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join("../..", strings.TrimSuffix(m[1], "/..."))); err != nil {
				t.Errorf("%s names %s, which does not exist", name, m[1])
			}
		}
		for _, m := range pageLink.FindAllStringSubmatch(codeSpan.ReplaceAllString(text, ""), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			target := name
			if m[1] != "" {
				target = filepath.ToSlash(filepath.Join(filepath.Dir(name), m[1]))
			}
			if _, err := os.Stat(filepath.Join("../..", target)); err != nil {
				t.Errorf("%s links to %s, which does not exist", name, target)
			} else if m[2] != "" && !slices.Contains(anchors(all[target]), m[2]) {
				t.Errorf("%s links to %s#%s: the page has no such title", name, target, m[2])
			}
		}
	}
}

// anchors returns the names by which links reach the titles of a page.
func anchors(page string) []string {
	var all []string
	for _, m := range pageTitle.FindAllStringSubmatch(codeFence.ReplaceAllString(page, ""), -1) {
		name := regexp.MustCompile(`[^\w\- ]`).ReplaceAllString(strings.ToLower(m[1]), "")
		all = append(all, strings.ReplaceAll(name, " ", "-"))
	}
	return all
}

// TestDocsAudit holds the table of audit actions against those of the portal's code.
func TestDocsAudit(t *testing.T) {
	_, table, _ := strings.Cut(pages(t)["docs/portal/overview.md"], "\n| action |")
	table, _, _ = strings.Cut(table, "\n\n")
	action := regexp.MustCompile(`^[a-z]+(\.[a-z_]+)+$`)
	stated := map[string]bool{}
	for _, m := range codeSpan.FindAllString(table, -1) {
		if name := strings.Trim(m, "`"); action.MatchString(name) {
			stated[name] = true
		}
	}
	known := map[string]bool{"link.send": true} // which has no record of its own
	files, err := filepath.Glob("../../server/portal/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(gotoken.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				f, named := call.Fun.(*ast.Ident)
				return !named || f.Name != "invalid" // its argument is a field of a request
			}
			literal, ok := n.(*ast.BasicLit)
			if !ok || literal.Kind != gotoken.STRING {
				return true
			}
			if name, err := strconv.Unquote(literal.Value); err == nil && action.MatchString(name) && !known[name] {
				known[name] = true
				if !stated[name] {
					t.Errorf("docs/portal/overview.md does not list the action %s of %s", name, filepath.Base(file))
				}
			}
			return true
		})
	}
	for name := range stated {
		if !known[name] {
			t.Errorf("docs/portal/overview.md lists the action %s, which the portal does not have", name)
		}
	}
}

// TestDocsDependencies demands a reason for every direct dependency.
func TestDocsDependencies(t *testing.T) {
	text, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	reasons := codeSpan.FindAllString(pages(t)["docs/internals/design.md"], -1)
	direct := regexp.MustCompile(`(?m)^\t(\S+) v\S+$`).FindAllStringSubmatch(string(text), -1)
	for _, m := range direct {
		if !slices.ContainsFunc(reasons, func(r string) bool { return strings.HasPrefix(m[1]+"/", strings.Trim(r, "`")+"/") }) {
			t.Errorf("docs/internals/design.md has no reason for %s", m[1])
		}
	}
	if len(direct) < 30 {
		t.Errorf("only %d direct dependencies were found: is go.mod still read right?", len(direct))
	}
}
