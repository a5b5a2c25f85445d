package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"debug/pe"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	cyclonedx "github.com/CycloneDX/cyclonedx-go"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/sassoftware/go-rpmutils"
	"helm.sh/helm/v3/pkg/chart/loader"
)

const version = "0.2.0"

// made is the release that TestMain made, for Linux on this processor.
var made string

func TestMain(m *testing.M) {
	flag.Parse()
	dir, err := os.MkdirTemp("", "dist")
	if err == nil {
		made = filepath.Join(dir, "made")
		err = run(context.Background(), ordered(version, made, "linux/"+runtime.GOARCH))
	}
	code := 1
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	} else {
		code = m.Run()
	}
	if err := os.RemoveAll(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

// ordered is a release that is made quickly.
func ordered(version, out, platforms string) order {
	return order{root: "../..", version: version, out: out, platforms: platforms, level: 1}
}

// unpack unpacks an archive and returns its names.
func unpack(t *testing.T, file, to string) []string {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // it was only read
	var in io.Reader = f
	if !strings.HasSuffix(file, ".tar") {
		if in, err = gzip.NewReader(f); err != nil {
			t.Fatal(err)
		}
	}
	return untar(t, in, to)
}

func untar(t *testing.T, in io.Reader, to string) []string {
	t.Helper()
	var names []string
	for r := tar.NewReader(in); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return names
		}
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, h.Name)
		path := filepath.Join(to, filepath.FromSlash(h.Name))
		if h.Typeflag == tar.TypeDir {
			if err := os.MkdirAll(path, 0o755); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(r)
		if err == nil {
			err = os.WriteFile(path, text, h.FileInfo().Mode())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// output runs a program and returns what it prints.
func output(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// TestSameBytes makes the release once more.
func TestSameBytes(t *testing.T) {
	t.Parallel()
	again := filepath.Join(t.TempDir(), "again")
	if err := run(t.Context(), ordered("v"+version, again, "linux/"+runtime.GOARCH)); err != nil {
		t.Fatal(err)
	}
	first, err := os.ReadFile(filepath.Join(made, sumsFile))
	if err != nil {
		t.Fatal(err)
	}
	second, err := os.ReadFile(filepath.Join(again, sumsFile))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(first, second) {
		t.Errorf("first\n%ssecond\n%s", first, second)
	}
}

func TestArchive(t *testing.T) {
	dir := t.TempDir()
	c := exec.CommandContext(t.Context(), "sha256sum", "--check", "--strict", sumsFile)
	c.Dir = made
	if out, err := c.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	name := fmt.Sprintf("pemba_%s_linux_%s", version, runtime.GOARCH)
	unpack(t, filepath.Join(made, name+".tar.gz"), dir)
	got := output(t, filepath.Join(dir, name, "pemba"), "version", "-o", "json")
	var v struct{ Version, Revision string }
	if err := json.Unmarshal([]byte(got), &v); err != nil || v.Version != "v"+version || len(v.Revision) != 40 {
		t.Errorf("%v: %s", err, got)
	}
	notices, err := os.ReadFile(filepath.Join(dir, name, noticesFile))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range []string{"github.com/dgraph-io/badger/v4 ", "github.com/hashicorp/raft ", "Mozilla Public License", "bpmn.io project watermark"} {
		if !bytes.Contains(notices, []byte(m)) {
			t.Errorf("the licences do not name %s", m)
		}
	}
	if bytes.Contains(notices, []byte("has no licence file")) {
		t.Error("a module has no licence")
	}
}

// TestClusterGuideFiles requires the archive to have every file of deploy/ that the pages on clusters name.
func TestClusterGuideFiles(t *testing.T) {
	var guide []byte
	for _, page := range []string{"clusters.md", "members.md", "proxies.md"} {
		text, err := os.ReadFile("../../docs/operate/" + page)
		if err != nil {
			t.Fatal(err)
		}
		guide = append(guide, text...)
	}
	dir := t.TempDir()
	name := fmt.Sprintf("pemba_%s_linux_%s", version, runtime.GOARCH)
	shipped := unpack(t, filepath.Join(made, name+".tar.gz"), dir)
	for _, file := range regexp.MustCompile(`deploy/[\w/-]+\.\w+`).FindAllString(string(guide), -1) {
		if !slices.Contains(shipped, name+"/"+file) {
			t.Errorf("the archive lacks %s", file)
		}
	}
	output(t, filepath.Join(dir, name, "deploy/compose/peer-certs.sh"), filepath.Join(dir, "certs"), "node-1.example.com")
}

// TestManualExamples requires the archive to have every example that the manual names.
func TestManualExamples(t *testing.T) {
	dir := t.TempDir()
	name := fmt.Sprintf("pemba_%s_linux_%s", version, runtime.GOARCH)
	unpack(t, filepath.Join(made, name+".tar.gz"), dir)
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile(`(?:[^/\w]|\./)(examples/[\w./-]*\w)`)
	named := 0
	for _, page := range append(pages, "../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range example.FindAllStringSubmatch(string(text), -1) {
			named++
			if _, err := os.Stat(filepath.Join(dir, name, m[1])); err != nil {
				t.Errorf("the archive lacks %s, which %s names", m[1], page)
			}
		}
	}
	if named == 0 {
		t.Error("the manual names no example")
	}
	output(t, filepath.Join(dir, name, "pemba"), "validate", filepath.Join(dir, name, "examples/models"))
}

// TestWindows makes a release for Windows alone. Nothing runs here: there is no Windows.
// So a stub stands in for Pemba, whose code for Windows TestOtherPlatforms checks.
func TestWindows(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "windows")
	o := ordered(version, out, "windows/amd64")
	o.main = "deploy/dist/testdata/stub.go"
	if err := run(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	z, err := zip.OpenReader(filepath.Join(out, "pemba_"+version+"_windows_amd64.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = z.Close() }() // it was only read
	for _, name := range []string{"pemba.exe", "LICENSE", "README.md", "CHANGELOG.md", "changelog/0.1.0.md", noticesFile, "examples/models/roles.yaml"} {
		if _, err := fs.Stat(z, "pemba_"+version+"_windows_amd64/"+name); err != nil {
			t.Error(err)
		}
	}
	dir := t.TempDir()
	unpack(t, filepath.Join(out, "npm-pemba-win32-x64-"+version+".tgz"), dir)
	program, err := pe.Open(filepath.Join(dir, "package", "pemba.exe"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = program.Close() }() // it was only read
	if h, ok := program.OptionalHeader.(*pe.OptionalHeader64); !ok || program.Machine != pe.IMAGE_FILE_MACHINE_AMD64 || h.Subsystem != pe.IMAGE_SUBSYSTEM_WINDOWS_CUI {
		t.Errorf("not a program for the command line of Windows: %+v", program.OptionalHeader)
	}
}

// TestBill compares what the bill says with what the binary says of itself.
func TestBill(t *testing.T) {
	f, err := os.Open(filepath.Join(made, "pemba_"+version+".cdx.json"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // it was only read
	var b cyclonedx.BOM
	if err := cyclonedx.NewBOMDecoder(f, cyclonedx.BOMFileFormatJSON).Decode(&b); err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{}
	for _, c := range *b.Components {
		listed[c.Name+" "+c.Version] = true
		if c.Licenses == nil {
			t.Errorf("%s has no licence", c.PackageURL)
		}
	}
	dir := t.TempDir()
	name := fmt.Sprintf("pemba_%s_linux_%s", version, runtime.GOARCH)
	unpack(t, filepath.Join(made, name+".tar.gz"), dir)
	found := 0
	for _, m := range regexp.MustCompile(`(?m)^\tdep\t(\S+)\t(\S+)`).FindAllStringSubmatch(output(t, "go", "version", "-m", filepath.Join(dir, name, "pemba")), -1) {
		found++
		if !listed[m[1]+" "+m[2]] {
			t.Errorf("the binary has %s %s, and the bill does not", m[1], m[2])
		}
	}
	if found < 20 || !slices.ContainsFunc(*b.Components, func(c cyclonedx.Component) bool { return strings.HasPrefix(c.PackageURL, "pkg:npm/react@") }) {
		t.Errorf("%d modules, or the console is missing", found)
	}
}

// TestImage compares the image with deploy/Dockerfile, and runs it as a container would:
// with nothing but its own files, as its own user.
func TestImage(t *testing.T) {
	t.Parallel()
	archive := filepath.Join(made, "pemba_"+version+"_image.tar")
	dir := t.TempDir()
	unpack(t, archive, dir)
	outer, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		t.Fatal(err)
	}
	m, err := outer.IndexManifest()
	if err != nil || len(m.Manifests) != 1 {
		t.Fatal(m, err)
	}
	// Docker with the image store of containerd, and containerd, take the name from here.
	if got := m.Manifests[0].Annotations["io.containerd.image.name"]; got != "docker.io/library/pemba:"+version {
		t.Errorf("the image is called %q", got)
	}
	inner, err := outer.ImageIndex(m.Manifests[0].Digest)
	if err != nil {
		t.Fatal(err)
	}
	m, err = inner.IndexManifest()
	if err != nil || len(m.Manifests) != 1 || m.Manifests[0].Platform.Architecture != runtime.GOARCH {
		t.Fatal(m, err)
	}
	image, err := inner.Image(m.Manifests[0].Digest)
	if err != nil {
		t.Fatal(err)
	}
	config, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	sameAsDockerfile(t, &config.Config)
	if got := config.Config.Labels["org.opencontainers.image.version"]; got != version {
		t.Errorf("the label says %s", got)
	}
	loaded, err := tarball.ImageFromPath(archive, nil) // what `docker load` reads
	if err != nil {
		t.Fatal(err)
	}
	if a, b := digest(t, loaded.ConfigName), digest(t, image.ConfigName); a != b {
		t.Errorf("docker would load another image: %s, %s", a, b)
	}

	files := mutate.Extract(image)
	root := t.TempDir()
	names := untar(t, files, root)
	if err := files.Close(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join(root, "tmp")); err != nil || !slices.Contains(names, "etc/ssl/certs/ca-certificates.crt") {
		t.Errorf("the image has %v", names)
	}
	c := exec.CommandContext(t.Context(), "/usr/local/bin/pemba", "version")
	if os.Geteuid() == 0 {
		if err := os.Chmod(root, 0o755); err != nil {
			t.Fatal(err)
		}
		c.Dir, c.SysProcAttr = "/", &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	} else {
		c = exec.CommandContext(t.Context(), filepath.Join(root, "usr/local/bin/pemba"), "version")
	}
	c.Env = config.Config.Env
	if out, err := c.CombinedOutput(); err != nil || !strings.Contains(string(out), version) {
		t.Errorf("%v: %s", err, out)
	}
}

func digest(t *testing.T, of func() (v1.Hash, error)) string {
	t.Helper()
	h, err := of()
	if err != nil {
		t.Fatal(err)
	}
	return h.String()
}

// sameAsDockerfile holds how the image runs against the last stage of the Dockerfile.
func sameAsDockerfile(t *testing.T, c *v1.Config) {
	t.Helper()
	f, err := os.Open("../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // it was only read
	file, err := parser.Parse(f)
	if err != nil {
		t.Fatal(err)
	}
	stages, _, err := instructions.Parse(file.AST, nil)
	if err != nil {
		t.Fatal(err)
	}
	same := func(what string, image, dockerfile any) {
		if fmt.Sprint(image) != fmt.Sprint(dockerfile) {
			t.Errorf("%s: the image has %v, the Dockerfile %v", what, image, dockerfile)
		}
	}
	for _, command := range stages[len(stages)-1].Commands {
		switch d := command.(type) {
		case *instructions.UserCommand:
			same("user", c.User, d.User)
		case *instructions.EntrypointCommand:
			same("entry point", c.Entrypoint, d.CmdLine)
		case *instructions.CmdCommand:
			same("arguments", c.Cmd, d.CmdLine)
		case *instructions.StopSignalCommand:
			same("signal", c.StopSignal, d.Signal)
		case *instructions.EnvCommand:
			var env []string
			for _, pair := range d.Env {
				env = append(env, pair.Key+"="+pair.Value)
			}
			same("environment", c.Env, env)
		case *instructions.VolumeCommand:
			same("volumes", len(c.Volumes), len(d.Volumes))
		case *instructions.ExposeCommand:
			same("ports", len(c.ExposedPorts), len(d.Ports))
		case *instructions.HealthCheckCommand:
			same("health", []any{c.Healthcheck.Test, c.Healthcheck.Interval, c.Healthcheck.Timeout, c.Healthcheck.StartPeriod},
				[]any{d.Health.Test, d.Health.Interval, d.Health.Timeout, d.Health.StartPeriod})
		}
	}
}

func TestChart(t *testing.T) {
	c, err := loader.LoadFile(filepath.Join(made, "pemba-"+version+".tgz"))
	if err != nil {
		t.Fatal(err)
	}
	if c.Metadata.Version != version || c.Metadata.AppVersion != version || len(c.Templates) < 8 || len(c.Files) < 2 {
		t.Errorf("%+v, %d templates, %d files", c.Metadata, len(c.Templates), len(c.Files))
	}
}

// TestRPM reads the package as rpm does.
func TestRPM(t *testing.T) {
	all, err := filepath.Glob(filepath.Join(made, "*.rpm"))
	if err != nil || len(all) != 1 {
		t.Fatal(all, err)
	}
	f, err := os.Open(all[0])
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // it was only read
	r, err := rpmutils.ReadRpm(f)
	if err != nil {
		t.Fatal(err)
	}
	id, err := r.Header.GetNEVRA()
	if err != nil || id.Name != "pemba" || id.Version != version {
		t.Errorf("%v %v", id, err)
	}
	if needs, err := r.Header.GetStrings(rpmutils.REQUIRENAME); err != nil || !slices.Contains(needs, "(shadow-utils or shadow)") {
		t.Errorf("it needs %v: %v", needs, err)
	}
	files, err := r.Header.GetFiles()
	if err != nil {
		t.Fatal(err)
	}
	const keepWhatWasChanged = 1<<0 | 1<<4 // of a configuration: noreplace
	found := map[string]bool{}
	for _, file := range files {
		found[file.Name()] = true
		if file.Name() == "/etc/pemba/pemba.env" && file.Flags() != keepWhatWasChanged {
			t.Errorf("%s has the flags %b", file.Name(), file.Flags())
		}
	}
	for _, name := range []string{
		"/usr/bin/pemba", "/usr/lib/systemd/system/pemba.service", "/usr/lib/systemd/system/pemba-sync@.service",
		"/usr/lib/systemd/system/pemba-source@.service", "/etc/pemba/pemba.env", "/usr/share/pemba/deploy/compose/peer-certs.sh",
		"/usr/share/pemba/deploy/haproxy/haproxy.cfg", "/usr/share/zsh/site-functions/_pemba", "/usr/lib/pemba/check-service",
		"/usr/share/doc/pemba/CHANGELOG.md", "/usr/share/doc/pemba/changelog/0.1.0.md",
	} {
		if !found[name] {
			t.Errorf("%s is missing", name)
		}
	}
	for _, tag := range []int{rpmutils.POSTIN, rpmutils.PREUN, rpmutils.POSTUN} {
		if script, err := r.Header.GetString(tag); err != nil || !strings.Contains(script, "systemctl") {
			t.Errorf("script %d: %v %s", tag, err, script)
		}
	}
}

// TestDebian installs the package on this machine's Debian, in a copy of it: installs,
// starts, upgrades from the version before, removes and purges. It takes root.
func TestDebian(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("dpkg"); err != nil || os.Geteuid() != 0 {
		t.Skip("installing the package needs Debian and root")
	}
	before := earlier(t)
	c := exec.CommandContext(t.Context(), "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child",
		"sh", "testdata/debian.sh", t.TempDir(), before, filepath.Join(made, fmt.Sprintf("pemba_%s_%s.deb", version, runtime.GOARCH)))
	out, err := c.CombinedOutput()
	if err != nil || !strings.HasSuffix(string(out), "-- done\n") {
		t.Errorf("%v\n%s", err, out)
	}
}

// earlier packs the binary of the release as the version before.
func earlier(t *testing.T) string {
	t.Helper()
	r := &release{version: "0.1.9", root: "../..", level: 1, out: t.TempDir(), work: t.TempDir(), platforms: []platform{{"linux", runtime.GOARCH}}}
	if err := r.origin(t.Context()); err != nil {
		t.Fatal(err)
	}
	name := fmt.Sprintf("pemba_%s_linux_%s", version, runtime.GOARCH)
	unpack(t, filepath.Join(made, name+".tar.gz"), r.work)
	if err := os.Rename(filepath.Join(r.work, name), filepath.Dir(r.binary(r.platforms[0]))); err != nil {
		t.Fatal(err)
	}
	if err := r.packages(t.Context()); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(r.out, fmt.Sprintf("pemba_%s_%s.deb", r.version, runtime.GOARCH))
}

var fenced = regexp.MustCompile("(?s)```js\n(.*?)```")

// TestNPM installs the packages without a network and runs the example of their page.
func TestNPM(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	system, processor := platform{"linux", runtime.GOARCH}.npmName()
	npm := func(name string) string { return filepath.Join(made, fmt.Sprintf("npm-%s-%s.tgz", name, version)) }
	output(t, "npm", "install", "--prefix", dir, "--offline", "--no-audit", "--no-fund", npm("pemba-"+system+"-"+processor), npm("pemba"))
	if got := output(t, filepath.Join(dir, "node_modules", ".bin", "pemba"), "version"); !strings.Contains(got, version) {
		t.Error(got)
	}
	page, err := os.ReadFile("../../client/typescript/README.md")
	if err != nil {
		t.Fatal(err)
	}
	example := fenced.FindSubmatch(page)[1]
	test := []byte(`
import assert from "node:assert/strict";
import test from "node:test";
import { connect } from "@pemba-authz/pemba/client";
test("answers", async () => {
  assert.equal(await connect(pemba.http).check(["document", "plan"], "viewer", ["user", "bo"]), true);
  assert.equal(await pemba.check("document:plan", "viewer", "user:bo"), true);
  assert.equal(await pemba.check("document:plan", "viewer", "user:eve"), false);
  const other = await start({ schema: "use expiration\ncaveat same(a int, b int) { a == b }\ndefinition user {}\ndefinition doc { relation viewer: user with same and expiration }" });
  await other.write(...[2001, 2999].map((year) => "doc:" + year + '#viewer@user:bo[same:{"a":1}][expiration:' + year + "-01-01T00:00:00Z]"));
  assert.deepEqual(await other.lookupResources("doc", "viewer", "user:bo", { b: 1 }), ["2999"]);
  await assert.rejects(other.lookupResources("doc", "viewer", "user:bo"), /depends on b/);
  await assert.rejects(other.delete("doc:2999"), /should be a relationship/);
});
test("says what is wrong", async () => {
  await assert.rejects(pemba.check("document:plan", "edit", "user:bo"), /edit/);
  await assert.rejects(pemba.check("plan", "viewer", "user:bo"), /should be a type and an id/);
  await assert.rejects(start({ schema: "definition" }), /did not start.*schema/s);
  await assert.rejects(start({ relationship: "document:plan#viewer@user:bo" }), /no option "relationship"/);
});
`)
	file := filepath.Join(dir, "example.test.mjs")
	if err := os.WriteFile(file, slices.Concat(example, test), 0o644); err != nil {
		t.Fatal(err)
	}
	if got := output(t, "node", "--test", "--test-reporter", "tap", file); !strings.Contains(got, "# true\n") || !strings.Contains(got, "# pass 2\n") {
		t.Errorf("the test runner says\n%s", got)
	}
}

func TestWrong(t *testing.T) {
	full := t.TempDir()
	if err := os.WriteFile(filepath.Join(full, "mine"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ version, out, platforms, want string }{
		{"", "x", "", `version ""`},
		{"0.2", "x", "", "semantic version"},
		{"0.2.0; rm", "x", "", "semantic version"},
		{version, "x", "linux/riscv", `platform "linux/riscv"`},
		{version, full, "", "is not an earlier release"},
	} {
		if err := run(t.Context(), ordered(c.version, c.out, c.platforms)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if _, err := os.Stat(filepath.Join(full, "mine")); err != nil {
		t.Error(err)
	}
}
