package main

import (
	"archive/zip"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	cyclonedx "github.com/CycloneDX/cyclonedx-go"
	"github.com/google/licensecheck"
	"github.com/google/uuid"
)

// module is one Go module whose code is in a binary.
type module struct {
	path, version, dir string
	texts              []string // of its licences and notices
	ids                []string // what SPDX calls the licences
}

// noticesFile has the licences of the modules, most of which demand to be passed on.
const noticesFile = "THIRD-PARTY-LICENSES.txt"

var licenceFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)([-.].*)?$`)

// readModules finds the modules of all binaries, by path.
func (r *release) readModules(ctx context.Context) error {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}\t{{.Version}}\t{{.Dir}}{{end}}{{end}}"
	lines := map[string]bool{}
	for _, p := range r.platforms {
		c := r.goCommand(ctx, p, "list", "-deps", "-f", format, "./cmd/pemba")
		var faults bytes.Buffer
		c.Stderr = &faults
		out, err := c.Output()
		if err != nil {
			return fmt.Errorf("listing what is in the binary for %s: %w\n%s", p, err, &faults)
		}
		for line := range strings.Lines(string(out)) {
			line = strings.TrimSpace(line)
			if line != "" {
				lines[line] = true
			}
		}
	}
	for line := range lines {
		part := strings.Split(line, "\t")
		m := module{path: part[0], version: part[1], dir: part[2]}
		if err := m.readLicences(); err != nil {
			return err
		}
		r.modules = append(r.modules, m)
	}
	slices.SortFunc(r.modules, func(a, b module) int { return cmp.Compare(a.path, b.path) })
	packed, err := zip.OpenReader(filepath.Join(r.root, "cmd/pemba/internal/servecmd/modeler/libraries.zip"))
	if err != nil {
		return err
	}
	ofModeler, err := fs.ReadFile(packed, "licences.txt")
	r.notices = slices.Concat(notices(r.modules), []byte("\n"), ofModeler)
	return errors.Join(err, packed.Close())
}

func (m *module) readLicences() error {
	files, err := os.ReadDir(m.dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.IsDir() || !licenceFile.MatchString(f.Name()) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(m.dir, f.Name()))
		if err != nil {
			return err
		}
		m.texts = append(m.texts, strings.TrimSpace(string(text)))
		if first := f.Name()[0] | 0x20; first == 'n' || first == 'p' {
			continue // notices and patents are not licences
		}
		for _, match := range licensecheck.Scan(text).Match {
			if !match.IsURL && !slices.Contains(m.ids, match.ID) {
				m.ids = append(m.ids, match.ID)
			}
		}
	}
	return nil
}

func notices(modules []module) []byte {
	var b bytes.Buffer
	b.WriteString("Pemba contains these modules, under their licences.\n")
	for _, m := range modules {
		fmt.Fprintf(&b, "\n%s\n%s %s\n%[1]s\n", strings.Repeat("=", 80), m.path, m.version)
		if len(m.texts) == 0 {
			fmt.Fprintf(&b, "\nThe module has no licence file; see https://pkg.go.dev/%s?tab=licenses\n", m.path)
		}
		for _, text := range m.texts {
			fmt.Fprintf(&b, "\n%s\n", text)
		}
	}
	return b.Bytes()
}

// bill writes what is in the release as CycloneDX: the Go modules of the binaries, and
// the npm packages of the console and of Modeler Services.
func (r *release) bill(context.Context) error {
	self := component(cyclonedx.ComponentTypeApplication, "github.com/pemba-authz/pemba", "v"+r.version, "golang", []string{licence})
	parts, err := r.parts()
	if err != nil {
		return err
	}
	refs := make([]string, len(parts))
	for i := range parts {
		refs[i] = parts[i].BOMRef
	}
	b := cyclonedx.NewBOM()
	b.SerialNumber = uuid.NewSHA1(uuid.NameSpaceURL, []byte(homepage+"@"+r.version+"#"+r.commit)).URN()
	b.Metadata = &cyclonedx.Metadata{Timestamp: r.time.Format("2006-01-02T15:04:05Z"), Component: &self}
	b.Components = &parts
	b.Dependencies = &[]cyclonedx.Dependency{{Ref: self.BOMRef, Dependencies: &refs}}
	return writeFile(filepath.Join(r.out, fmt.Sprintf("pemba_%s.cdx.json", r.version)), func(w io.Writer) error {
		// An older version of the format, as scanners read it.
		return cyclonedx.NewBOMEncoder(w, cyclonedx.BOMFileFormatJSON).SetPretty(true).SetEscapeHTML(false).EncodeVersion(b, cyclonedx.SpecVersion1_5)
	})
}

func (r *release) parts() ([]cyclonedx.Component, error) {
	var parts []cyclonedx.Component
	for _, m := range r.modules {
		parts = append(parts, component(cyclonedx.ComponentTypeLibrary, m.path, m.version, "golang", m.ids))
	}
	for _, dir := range []string{"console", "cmd/pemba/internal/servecmd/modeler/libraries"} {
		packages, err := locked(filepath.Join(r.root, dir, "package-lock.json"))
		if err != nil {
			return nil, err
		}
		parts = append(parts, packages...)
	}
	slices.SortFunc(parts, func(a, b cyclonedx.Component) int { return cmp.Compare(a.BOMRef, b.BOMRef) })
	return slices.CompactFunc(parts, func(a, b cyclonedx.Component) bool { return a.BOMRef == b.BOMRef }), nil
}

// spdx has the licences of packages that do not name theirs as SPDX does.
var spdx = map[string]string{"bpmn-js": "LicenseRef-bpmn.io", "bpmn-font": "OFL-1.1"}

// locked returns the npm packages of a lock file that get into the binary.
func locked(file string) (parts []cyclonedx.Component, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var lock struct {
		Packages map[string]struct {
			Version, License           string
			Dev, Optional, DevOptional bool
		}
	}
	if err := json.Unmarshal(text, &lock); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	for path, p := range lock.Packages {
		_, name, ok := strings.Cut(path, "node_modules/") // "": the project itself
		if inner := strings.LastIndex(name, "node_modules/"); inner >= 0 {
			name = name[inner+len("node_modules/"):]
		}
		if !ok || p.Dev || p.DevOptional || p.Optional {
			continue
		}
		var ids []string
		if p.License != "" {
			ids = []string{cmp.Or(spdx[name], p.License)}
		}
		parts = append(parts, component(cyclonedx.ComponentTypeLibrary, name, p.Version, "npm", ids))
	}
	return parts, nil
}

// component describes a package by its package URL. A licence that is an expression of
// several counts as such.
func component(kind cyclonedx.ComponentType, name, version, registry string, licences []string) cyclonedx.Component {
	url := fmt.Sprintf("pkg:%s/%s@%s", registry, strings.Replace(name, "@", "%40", 1), strings.ReplaceAll(version, "+", "%2B"))
	c := cyclonedx.Component{BOMRef: url, Type: kind, Name: name, Version: version, PackageURL: url}
	if len(licences) > 0 {
		c.Licenses = &cyclonedx.Licenses{{Expression: strings.Join(licences, " AND ")}}
	}
	return c
}
