package releases

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/internal/testenv"
)

var (
	releaseFlag = flag.String("release", "", "commit to compare with (default: RELEASE in the Makefile)")
	oldFlag     = flag.String("old-binary", "", "pemba of that commit, instead of building it")
	newFlag     = flag.String("new-binary", "", "pemba of the working tree, instead of building it")
)

const repository = "../.."

// programs are the executables of one tree.
type programs struct{ pemba, host string }

// builds are the two sides of a comparison.
type builds struct {
	commit   string // of the release, in full
	old, new programs
}

func buildBoth(t testing.TB) builds {
	testenv.Tool(t, "git", "git")
	testenv.Tool(t, "tar", "tar")
	root := absolute(t, repository)
	host := absolute(t, "host/main.go")
	b := builds{commit: releaseCommit(t)}

	b.old.pemba = absolute(t, *oldFlag)
	if b.old.pemba == "" {
		b.old.pemba = buildRelease(t, b.commit, "pemba", "./cmd/pemba")
	}
	source := sha256.Sum256(readFile(t, host))
	b.old.host = buildRelease(t, b.commit, fmt.Sprintf("host-%x", source[:6]), host)

	dir := t.TempDir()
	b.new = programs{pemba: absolute(t, *newFlag), host: filepath.Join(dir, "host")}
	if b.new.pemba == "" {
		b.new.pemba = filepath.Join(dir, "pemba")
		goBuild(t, root, b.new.pemba, "./cmd/pemba")
	}
	goBuild(t, root, b.new.host, host)
	return b
}

func releaseCommit(t testing.TB) string {
	name := *releaseFlag
	if name == "" {
		match := regexp.MustCompile(`(?m)^RELEASE +:= (\S+)`).FindSubmatch(readFile(t, filepath.Join(repository, "Makefile")))
		if match == nil {
			t.Fatal("the Makefile does not set RELEASE: pass -release COMMIT")
		}
		name = string(match[1])
	}
	commit, err := exec.CommandContext(t.Context(), "git", "rev-parse", "--verify", name+"^{commit}").Output()
	if err != nil {
		t.Fatalf("commit %s is not in this clone (%v): run git fetch --unshallow", name, err)
	}
	return strings.TrimSpace(string(commit))
}

// buildRelease returns a program of a commit from the user's cache, and builds it if necessary.
// The key includes the compiler and its flags, so that a benchmark compares only the sources.
func buildRelease(t testing.TB, commit, name, target string) string {
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = t.TempDir()
	}
	settings := sha256.Sum256(execute(t, ".", "go", "env", "GOVERSION", "GOOS", "GOARCH", "GOFLAGS", "CGO_ENABLED"))
	dir := filepath.Join(cache, "pemba", "releases", fmt.Sprintf("%s-%x", commit, settings[:6]))
	program := filepath.Join(dir, name)
	if _, err := os.Stat(program); err == nil {
		return program
	}

	tree := t.TempDir()
	archive := filepath.Join(t.TempDir(), "release.tar")
	execute(t, repository, "git", "archive", "-o", archive, commit)
	execute(t, tree, "tar", "-xf", archive)

	// The rename hides an unfinished file from other checkouts, and from later runs.
	must(t, os.MkdirAll(dir, 0o755))
	unfinished := fmt.Sprintf("%s.%d", program, os.Getpid())
	goBuild(t, tree, unfinished, target)
	must(t, os.Rename(unfinished, program))
	return program
}

// goBuild resolves imports in the module of tree, even if target is a file outside it.
func goBuild(t testing.TB, tree, output, target string) {
	execute(t, tree, "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", output, target)
}

func execute(t testing.TB, dir, program string, args ...string) []byte {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s in %s: %v\n%s", cmd, dir, err, &stderr)
	}
	return output
}

// absolute leaves an empty path empty.
func absolute(t testing.TB, path string) string {
	if path == "" {
		return ""
	}
	path, err := filepath.Abs(path)
	must(t, err)
	return path
}

func readFile(t testing.TB, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return content
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
