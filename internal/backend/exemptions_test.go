package backend

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// exemptions lists each use of a name that skips admission rules outside this package, by its file.
// A handler that needs a new entry probably needs a new admission rule instead.
var exemptions = map[string][]string{
	"server/server.go": {"WithWriter", "ByPortal"},
	"internal/backend/largechange/cascade_journal.go":  {"WithWriter", "ByCascade"},
	"internal/backend/largechange/moves.go":            {"WriteSuspension", "WithWriter", "ByMove"},
	"internal/service/pembaapi/backup.go":              {"WithWriter", "ByRestore"},
	"internal/service/pembaapi/transactions_import.go": {"WithWriter", "ByImport"},
	"internal/service/rpc/openfga.go":                  {"WithWriter", "ByStore"},
}

// exemptionsIn returns the uses in a file, in order. A writer has no effect without WithWriter,
// which is found under any import name.
func exemptionsIn(file *ast.File) (names []string) {
	for node := range ast.Preorder(file) {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		name := selector.Sel.Name
		qualifier, ok := selector.X.(*ast.Ident)
		isWriter := ok && qualifier.Name == "backend" && strings.HasPrefix(name, "By")
		if isWriter || name == "WithWriter" || name == "WriteSuspension" {
			names = append(names, name)
		}
	}
	return names
}

// TestExemptionsAreConfined reads all product code.
func TestExemptionsAreConfined(t *testing.T) {
	const root = "../.."
	unseen := maps.Clone(exemptions)
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, _ fs.DirEntry, err error) error {
		if path.Base(name) == "node_modules" {
			return fs.SkipDir
		}
		if err != nil || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || path.Dir(name) == "internal/backend" {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path.Join(root, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		if got, want := exemptionsIn(file), exemptions[name]; !slices.Equal(got, want) {
			t.Errorf("%s skips admission rules with %v; exemptions lists %v", name, got, want)
		}
		delete(unseen, name)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for name := range unseen {
		t.Errorf("exemptions lists %s, which does not exist", name)
	}
}
