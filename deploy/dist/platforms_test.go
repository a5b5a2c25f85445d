package main

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// TestOtherPlatforms type-checks the binary for each platform that TestMain does not build
// for. That finds a call which a system lacks in a small part of the time of a compilation.
func TestOtherPlatforms(t *testing.T) {
	t.Parallel()
	for _, p := range all {
		if p == (platform{"linux", runtime.GOARCH}) {
			continue
		}
		t.Run(p.String(), func(t *testing.T) {
			checked := map[string]*types.Package{"unsafe": types.Unsafe}
			for _, source := range sourcesFor(t, p) {
				if checked[source.ImportPath] == nil {
					checked[source.ImportPath] = source.check(t, p, checked)
				}
			}
			if len(checked) < 100 {
				t.Errorf("only %d packages were checked", len(checked))
			}
		})
	}
}

// source is a package as `go list` describes it.
type source struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	ImportMap  map[string]string
	Standard   bool
}

// sourcesFor lists the packages of the binary, each after those that it imports.
func sourcesFor(t *testing.T, p platform) []source {
	t.Helper()
	r := &release{root: "../.."}
	list := r.goCommand(t.Context(), p, "list", "-deps", "-buildvcs=false", "-json=ImportPath,Dir,GoFiles,ImportMap,Standard", "./cmd/pemba")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var sources []source
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var s source
		if err := decoder.Decode(&s); err != nil {
			t.Fatal(err)
		}
		sources = append(sources, s)
	}
	return sources
}

func (s source) check(t *testing.T, p platform, checked map[string]*types.Package) *types.Package {
	t.Helper()
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range s.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(s.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	config := types.Config{
		Importer:         importer{checked, s.ImportMap},
		Sizes:            types.SizesFor("gc", p.arch),
		IgnoreFuncBodies: s.Standard,
	}
	result, err := config.Check(s.ImportPath, positions, files, nil)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

type importer struct {
	checked  map[string]*types.Package
	vendored map[string]string // the standard library has its own copies of some modules
}

func (i importer) Import(path string) (*types.Package, error) {
	if vendored, ok := i.vendored[path]; ok {
		path = vendored
	}
	return i.checked[path], nil
}
