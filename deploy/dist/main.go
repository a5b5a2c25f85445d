// Dist makes the files of a release: an archive for each platform, packages for
// Debian and for rpm, a container image, packages for npm, the Helm chart, a bill of
// materials and checksums. `make dist` runs it.
//
// The same commit gives the same bytes: every time stamp is that of the commit, or
// SOURCE_DATE_EPOCH, and no file depends on the machine.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/Masterminds/semver/v3"
	"golang.org/x/sync/errgroup"
)

const (
	homepage    = "https://github.com/pemba-authz/pemba"
	description = "Answers who may do what, from relationships and a schema"
	licence     = "Apache-2.0"
	maintainer  = "The Pemba maintainers <maintainers@pemba-authz.invalid>"
)

// platform is what a binary is built for.
type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "/" + p.arch }

// program is the name of the binary there.
func (p platform) program() string {
	if p.os == "windows" {
		return "pemba.exe"
	}
	return "pemba"
}

// all are the platforms of a release.
var all = []platform{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}, {"windows", "amd64"}, {"windows", "arm64"}}

// release is what is being made.
type release struct {
	version   string // without a "v"
	commit    string // "": it is not known
	time      time.Time
	root      string // of the project
	main      string // the package of the binary
	out       string // where the files go
	work      string // for what is not part of the release
	platforms []platform
	level     int // of compression, 1 to 9

	modules []module // that are in the binaries
	notices []byte   // their licences
}

// order says what to make.
type order struct {
	root      string // of the project
	main      string // package of the binary, relative to root; "": Pemba
	version   string
	out       string // directory of the files, which is replaced
	platforms string // with commas between; "": all
	level     int    // of compression, 1 to 9
}

func main() {
	o := order{root: "..", level: 6}
	flag.StringVar(&o.version, "version", "", "version to make, such as 1.2.3")
	flag.StringVar(&o.out, "out", "../dist", "directory of the files, which is replaced")
	flag.StringVar(&o.platforms, "platforms", "", "platforms, with commas between, such as linux/amd64 (default: all)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, o, flag.Args()...); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		stop()
		os.Exit(1)
	}
}

// run makes a release, whole or not at all.
func run(ctx context.Context, o order, rest ...string) error {
	if len(rest) > 0 {
		return fmt.Errorf("unknown argument %q: see -help for the flags", rest[0])
	}
	r := &release{root: o.root, main: cmp.Or(o.main, "./cmd/pemba"), level: o.level}
	out := o.out
	var err error
	if r.version, err = parseVersion(o.version); err != nil {
		return err
	}
	if r.platforms, err = parsePlatforms(o.platforms); err != nil {
		return err
	}
	if err := replaceable(out); err != nil {
		return err
	}
	if err := r.origin(ctx); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(out), 0o755); err != nil {
		return err
	}
	if r.out, err = os.MkdirTemp(filepath.Dir(out), ".dist"); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(r.out) }() // it is gone when all went well
	if r.work, err = os.MkdirTemp("", "pemba-dist"); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(r.work) }()
	if err := r.make(ctx); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(out), os.Chmod(r.out, 0o755), os.Rename(r.out, out)); err != nil {
		return err
	}
	fmt.Printf("version %s, commit %s, is in %s\n", r.version, cmp.Or(r.commit, "unknown"), out)
	return nil
}

// make makes every file of the release.
func (r *release) make(ctx context.Context) error {
	if err := r.readModules(ctx); err != nil {
		return err
	}
	if err := r.build(ctx); err != nil {
		return err
	}
	all, ctx := errgroup.WithContext(ctx) // which mostly compress
	for what, do := range map[string]func(context.Context) error{
		"archives": r.archives, "packages": r.packages, "image": r.image, "chart": r.chart, "npm": r.npm, "bill of materials": r.bill,
	} {
		all.Go(func() error {
			if err := do(ctx); err != nil {
				return fmt.Errorf("%s: %w", what, err)
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	return r.checksums()
}

func parseVersion(text string) (string, error) {
	v, err := semver.StrictNewVersion(strings.TrimPrefix(text, "v"))
	if err != nil {
		return "", fmt.Errorf("version %q: it should be a semantic version, such as 1.2.3 or 1.2.3-rc.1 (make dist VERSION=1.2.3)", text)
	}
	return v.String(), nil
}

func parsePlatforms(text string) ([]platform, error) {
	if text == "" {
		return all, nil
	}
	var chosen []platform
	for name := range strings.SplitSeq(text, ",") {
		i := slices.IndexFunc(all, func(p platform) bool { return p.String() == strings.TrimSpace(name) })
		if i < 0 {
			return nil, fmt.Errorf("platform %q: it is one of %v", name, all)
		}
		if !slices.Contains(chosen, all[i]) {
			chosen = append(chosen, all[i])
		}
	}
	return chosen, nil
}

// replaceable refuses to replace a directory that is not an earlier release.
func replaceable(out string) error {
	entries, err := os.ReadDir(out)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(entries) == 0) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(out, sumsFile)); err != nil {
		return fmt.Errorf("%s is not an earlier release: remove it, or name another directory with -out", out)
	}
	return nil
}

// origin finds out which commit is released, and the time that all files get.
func (r *release) origin(ctx context.Context) error {
	out, err := exec.CommandContext(ctx, "git", "-C", r.root, "log", "-1", "--format=%H %ct").Output()
	seconds := ""
	if err == nil {
		r.commit, seconds, _ = strings.Cut(strings.TrimSpace(string(out)), " ")
	}
	seconds = cmp.Or(os.Getenv("SOURCE_DATE_EPOCH"), seconds)
	n, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return fmt.Errorf("the time of the release is not known (%q): release from a git checkout, or set SOURCE_DATE_EPOCH to seconds since 1970", seconds)
	}
	r.time = time.Unix(n, 0).UTC()
	return nil
}

// binary is where the binary for a platform lies.
func (r *release) binary(p platform) string {
	return filepath.Join(r.work, p.os+"_"+p.arch, p.program())
}

// build builds the binaries: without a C compiler, so that they need no library, and
// without paths of this machine.
func (r *release) build(ctx context.Context) error {
	for _, p := range r.platforms {
		fmt.Println("building for", p)
		to, err := filepath.Abs(r.binary(p))
		if err != nil {
			return err
		}
		link := fmt.Sprintf("-s -w -X main.releaseVersion=v%s -X main.releaseRevision=%s", r.version, r.commit)
		// The flags for the compiler are those of the Makefile, so that both share what is compiled.
		c := r.goCommand(ctx, p, "build", "-trimpath", "-gcflags=all=-dwarf=false", "-buildvcs=false", "-ldflags", link, "-o", to, r.main)
		if out, err := c.CombinedOutput(); err != nil {
			return fmt.Errorf("building for %s: %w\n%s", p, err, out)
		}
	}
	return nil
}

// goCommand is the go command for a platform. Settings of this machine that would change
// the binary do not count.
func (r *release) goCommand(ctx context.Context, p platform, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, "go", args...)
	c.Dir = r.root
	c.Env = append(os.Environ(), "GOOS="+p.os, "GOARCH="+p.arch, "CGO_ENABLED=0", "GOFLAGS=", "GOAMD64=v1", "GOARM64=v8.0", "GOEXPERIMENT=", "GOWORK=off")
	return c
}
