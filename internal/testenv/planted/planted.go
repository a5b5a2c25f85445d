// Package planted builds Pemba with deliberate bugs, so that tests can prove that they would
// find them. The bugs are patches for go build -overlay; the product's source has none.
package planted

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Env is the environment variable that names the active bug of a patched build.
const Env = "PEMBA_PLANTED_BUG"

// Patch replaces text in the source files of a package and of its internal packages.
type Patch struct {
	Dir      string // relative to the module's root
	Old, New string // New may use os, syscall and time without importing them
}

// BuildTests builds the tests of the current package with the bugs, and returns the binary's
// path. root is the module's directory.
func BuildTests(t testing.TB, root string) string {
	t.Helper()
	if bug := os.Getenv(Env); bug != "" {
		t.Fatalf("started by itself, for %s", bug)
	}
	dir := t.TempDir()
	overlay, err := Overlay(dir, root)
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(dir, "planted.test")
	if out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", overlay, "-o", binary).CombinedOutput(); err != nil {
		t.Fatalf("building the tests with planted bugs: %v\n%s", err, out)
	}
	return binary
}

// Overlay applies the bugs and further patches to the module at root, writes the changed
// files to dir, and returns the argument for -overlay.
func Overlay(dir, root string, patches ...Patch) (string, error) {
	return overlayOf(dir, root, bugs, patches)
}

// OverlayWithoutBugs is Overlay for the source of another release, which the bugs need not match.
func OverlayWithoutBugs(dir, root string, patches ...Patch) (string, error) {
	return overlayOf(dir, root, nil, patches)
}

func overlayOf(dir, root string, bugs, patches []Patch) (string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	texts := map[string]string{} // by path
	for i, p := range slices.Concat(bugs, patches) {
		n, err := p.apply(root, texts)
		if err != nil {
			return "", err
		}
		if n == 0 || (n > 1 && i < len(bugs)) {
			return "", fmt.Errorf("%s contains %q %d times: update the patch to match the source", p.Dir, p.Old, n)
		}
	}
	replace := map[string]string{}
	for path, text := range texts {
		to := filepath.Join(dir, fmt.Sprintf("%d_%s", len(replace), filepath.Base(path)))
		if err := os.WriteFile(to, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[path] = to
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, list, 0o600)
}

var packageClause = regexp.MustCompile(`(?m)^package \w+\n`)

// apply adds the patched files to texts, and returns the number of replacements.
func (p Patch) apply(root string, texts map[string]string) (n int, err error) {
	paths, err := sources(filepath.Join(root, p.Dir))
	if err != nil {
		return 0, err
	}
	for _, path := range paths {
		text, ok := texts[path]
		if !ok {
			read, err := os.ReadFile(path)
			if err != nil {
				return 0, err
			}
			text = string(read)
		}
		if !strings.Contains(text, p.Old) {
			continue
		}
		n += strings.Count(text, p.Old)
		clause := packageClause.FindString(text)
		for _, name := range []string{"os", "syscall", "time"} {
			if line := fmt.Sprintf("%q\n", name); strings.Contains(p.New, name+".") && !strings.Contains(text, line) {
				text = strings.Replace(text, clause, clause+"import "+line, 1)
			}
		}
		texts[path] = strings.ReplaceAll(text, p.Old, p.New)
		texts[filepath.Join(filepath.Dir(path), "planted_bug.go")] = fmt.Sprintf("%simport \"os\"\nvar plantedBug = os.Getenv(%q)\n", clause, Env)
	}
	return n, nil
}

// sources lists the Go files of a package and of its internal packages, without tests.
func sources(dir string) (paths []string, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && filepath.Dir(path) == dir && d.Name() != "internal":
			return fs.SkipDir
		case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
			paths = append(paths, path)
		}
		return nil
	})
	return paths, err
}
