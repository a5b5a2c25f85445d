package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // how nfpm is told which formats there are
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

// packages makes a package of each format for each architecture of Linux: the binary,
// the systemd unit, and settings with which it starts at once.
func (r *release) packages(ctx context.Context) error {
	var contents files.Contents
	for _, p := range r.platforms {
		if p.os != "linux" {
			continue
		}
		if contents == nil {
			var err error
			if contents, err = r.packageFiles(ctx); err != nil {
				return err
			}
		}
		for _, format := range []string{"deb", "rpm"} {
			if err := r.pack(format, p, contents); err != nil {
				return fmt.Errorf("%s for %s: %w", format, p, err)
			}
		}
	}
	return nil
}

func (r *release) pack(format string, p platform, contents files.Contents) error {
	script := func(name string) string { return filepath.Join(r.root, "deploy", "package", name) }
	compression := fmt.Sprint("gzip:", r.level)
	info := &nfpm.Info{
		Name: "pemba", Version: r.version, Arch: p.arch, Platform: "linux", MTime: r.time, DisableGlobbing: true,
		Section: "net", Priority: "optional", Maintainer: maintainer, Vendor: "Pemba", Homepage: homepage, License: licence,
		Description: description,
		Overridables: nfpm.Overridables{
			Contents: append(files.Contents{packaged(r.binary(p), "/usr/bin/pemba", 0o755)}, contents...),
			Scripts: nfpm.Scripts{
				PostInstall: script("postinstall.sh"), PreRemove: script("preremove.sh"), PostRemove: script("postremove.sh"),
			},
			Deb: nfpm.Deb{Compression: compression},
			RPM: nfpm.RPM{Compression: compression, BuildHost: "localhost", Group: "System Environment/Daemons", Summary: description},
		},
	}
	info.Depends = []string{"passwd"}
	if format == "rpm" {
		info.Depends = []string{"(shadow-utils or shadow)"} // as Fedora and as SUSE calls it
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return err
	}
	info = nfpm.WithDefaults(info)
	return writeFile(filepath.Join(r.out, packager.ConventionalFileName(info)), func(w io.Writer) error { return packager.Package(info, w) })
}

func packaged(from, to string, mode os.FileMode) *files.Content {
	return &files.Content{Source: from, Destination: to, FileInfo: &files.ContentFileInfo{Mode: mode}}
}

func systemdUnits() []string {
	return []string{"pemba.service", "pemba-sync@.service", "pemba-source@.service"}
}

// debianZsh is where zsh looks for completions on Debian only.
const debianZsh = "/usr/share/zsh/vendor-completions/_pemba"

// packageFiles are the files of every package but the binary.
func (r *release) packageFiles(ctx context.Context) (files.Contents, error) {
	const byHand = "/usr/local/bin/pemba"
	docs := "/usr/share/doc/pemba/"
	made := map[string]string{docs + noticesFile: string(r.notices)}
	for _, name := range systemdUnits() {
		unit, err := os.ReadFile(filepath.Join(r.root, "deploy", "systemd", name))
		if err != nil {
			return nil, err
		}
		if strings.Count(string(unit), byHand) != 1 {
			return nil, fmt.Errorf("deploy/systemd/%s should name %s once", name, byHand)
		}
		made["/usr/lib/systemd/system/"+name] = strings.Replace(string(unit), byHand, "/usr/bin/pemba", 1)
	}
	var err error
	for shell, to := range map[string]string{
		"bash": "/usr/share/bash-completion/completions/pemba",
		"zsh":  debianZsh,
		"fish": "/usr/share/fish/vendor_completions.d/pemba.fish",
	} {
		if made[to], err = r.completion(ctx, shell); err != nil {
			return nil, err
		}
	}
	var all files.Contents
	for to, text := range made {
		from := filepath.Join(r.work, "files", filepath.FromSlash(to))
		if err := errors.Join(os.MkdirAll(filepath.Dir(from), 0o755), os.WriteFile(from, []byte(text), 0o644)); err != nil {
			return nil, err
		}
		file := packaged(from, to, 0o644)
		if to == debianZsh {
			file.Packager = "deb"
			other := packaged(from, "/usr/share/zsh/site-functions/_pemba", 0o644)
			other.Packager = "rpm"
			all = append(all, other)
		}
		all = append(all, file)
	}
	for _, e := range r.guideFiles("/usr/share/pemba") { // minimal systems omit /usr/share/doc
		all = append(all, packaged(e.from, e.name, os.FileMode(e.mode)))
	}
	project := func(path ...string) string { return filepath.Join(append([]string{r.root}, path...)...) }
	changelog, err := r.changelog()
	if err != nil {
		return nil, err
	}
	for _, page := range changelog {
		all = append(all, packaged(project(page), docs+page, 0o644))
	}
	settings := packaged(project("deploy", "package", "pemba.env"), "/etc/pemba/pemba.env", 0o640)
	settings.Type = files.TypeConfigNoReplace
	return append(all, settings,
		packaged(project("deploy", "package", "check-service.sh"), "/usr/lib/pemba/check-service", 0o755),
		packaged(project("LICENSE"), docs+"copyright", 0o644),
		packaged(project("deploy", "systemd", "pemba.env"), docs+"examples/cluster.env", 0o644),
	), nil
}

// completion returns what completes commands in a shell. It is the same on all platforms,
// so whichever binary runs here writes it.
func (r *release) completion(ctx context.Context, shell string) (string, error) {
	here := platform{runtime.GOOS, runtime.GOARCH}
	binary, err := filepath.Abs(r.binary(here))
	if err != nil {
		return "", err
	}
	c := r.goCommand(ctx, here, "run", "./cmd/pemba", "completion", shell)
	if _, err := os.Stat(binary); err == nil {
		c.Path = binary
		c.Args = []string{"pemba", "completion", shell}
	}
	out, err := c.Output()
	return string(out), err
}

// npmName is how npm calls a platform.
func (p platform) npmName() (system, processor string) {
	return cmp.Or(map[string]string{"windows": "win32"}[p.os], p.os), cmp.Or(map[string]string{"amd64": "x64"}[p.arch], p.arch)
}
