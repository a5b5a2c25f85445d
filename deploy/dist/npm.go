package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// npmScope has the packages for npm: "pemba", which people install, and one for each
// platform with the binary. npm installs the one that fits, as an optional dependency,
// so that nothing is downloaded by a script.
const npmScope = "@pemba-authz/"

// npmPackage is a package.json.
type npmPackage struct {
	Name        string `json:"name"`
	Version     string `json:"version"`
	Description string `json:"description"`
	License     string `json:"license"`
	Homepage    string `json:"homepage"`
	Repository  string `json:"repository"`

	Type         string            `json:"type,omitempty"`
	Exports      json.RawMessage   `json:"exports,omitempty"`
	Types        string            `json:"types,omitempty"`
	Bin          map[string]string `json:"bin,omitempty"`
	Engines      map[string]string `json:"engines,omitempty"`
	Optional     map[string]string `json:"optionalDependencies,omitempty"`
	OS           []string          `json:"os,omitempty"`
	CPU          []string          `json:"cpu,omitempty"`
	PreferUnplug bool              `json:"preferUnplugged,omitempty"` // Yarn would keep the binary in a zip
}

func (r *release) npm(context.Context) error {
	dir := filepath.Join(r.root, "client", "typescript")
	manifest, err := os.ReadFile(filepath.Join(dir, "package.json"))
	if err != nil {
		return err
	}
	main := r.npmPackage("pemba", description)
	if err := json.Unmarshal(manifest, main); err != nil {
		return err
	}
	main.Version = r.version
	main.Optional = map[string]string{}
	for _, p := range r.platforms {
		system, processor := p.npmName()
		name := "pemba-" + system + "-" + processor
		main.Optional[npmScope+name] = r.version
		one := r.npmPackage(name, "The binary of Pemba for "+system+" on "+processor)
		one.OS = []string{system}
		one.CPU = []string{processor}
		one.PreferUnplug = true
		err := r.writeNPM(name, one,
			entry{name: p.program(), mode: 0o755, from: r.binary(p)}, entry{name: noticesFile, mode: 0o644, text: r.notices})
		if err != nil {
			return err
		}
	}
	var files []entry
	err = fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && path != "package.json" {
			files = append(files, entry{name: path, mode: 0o644, from: filepath.Join(dir, filepath.FromSlash(path))})
		}
		return err
	})
	if err != nil {
		return err
	}
	return r.writeNPM("pemba", main, files...)
}

func (r *release) npmPackage(name, description string) *npmPackage {
	return &npmPackage{
		Name: npmScope + name, Version: r.version, Description: description, License: licence, Homepage: homepage, Repository: "git+" + homepage + ".git",
	}
}

// writeNPM writes what `npm publish` and `npm install` take.
func (r *release) writeNPM(name string, p *npmPackage, files ...entry) error {
	text, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	entries := []entry{{name: "package/package.json", mode: 0o644, text: append(text, '\n')},
		{name: "package/LICENSE", mode: 0o644, from: filepath.Join(r.root, "LICENSE")}}
	for _, f := range files {
		f.name = "package/" + f.name
		entries = append(entries, f)
	}
	return r.tarGz(fmt.Sprintf("npm-%s-%s.tgz", name, r.version), entries)
}
