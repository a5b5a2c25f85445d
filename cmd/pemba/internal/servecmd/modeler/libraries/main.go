// Libraries packs the npm packages that the pages of Modeler Services use into
// libraries.zip, so that building Pemba needs no Node.js and browsers need no other host.
// Run it with `go generate ./cmd/pemba/internal/servecmd/modeler`.
package main

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// files are packed unchanged: the licence of bpmn-js forbids changes to its watermark.
var files = map[string]string{
	"modeler.js":      "bpmn-js/dist/bpmn-modeler.production.min.js",
	"viewer.js":       "bpmn-js/dist/bpmn-navigated-viewer.production.min.js",
	"diagram-js.css":  "bpmn-js/dist/assets/diagram-js.css",
	"bpmn-js.css":     "bpmn-js/dist/assets/bpmn-js.css",
	"css/bpmn.css":    "bpmn-js/dist/assets/bpmn-font/css/bpmn.css",
	"font/bpmn.woff2": "bpmn-js/dist/assets/bpmn-font/font/bpmn.woff2",
	"inter.woff2":     "@fontsource-variable/inter/files/inter-latin-wght-normal.woff2",
}

func main() {
	if err := pack(); err != nil {
		fmt.Fprintf(os.Stderr, "packing the libraries: %v\n", err)
		os.Exit(1)
	}
}

// pack writes the archive. Its comment is the hash of the lock file that it was made from.
func pack() error {
	lock, err := os.ReadFile("package-lock.json")
	if err != nil {
		return err
	}
	contents := map[string][]byte{}
	if contents["licences.txt"], err = licences(lock); err != nil {
		return err
	}
	for name, from := range files {
		if contents[name], err = os.ReadFile(filepath.Join("node_modules", from)); err != nil {
			return err
		}
	}
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(contents)) {
		file, err := archive.Create(name)
		if err != nil {
			return err
		}
		if _, err := file.Write(contents[name]); err != nil {
			return err
		}
	}
	if err := archive.SetComment(fmt.Sprintf("%x", sha256.Sum256(lock))); err != nil {
		return err
	}
	if err := archive.Close(); err != nil {
		return err
	}
	return os.WriteFile("../libraries.zip", out.Bytes(), 0o644)
}

// licences returns the licence texts of all packages of a lock file.
func licences(lock []byte) ([]byte, error) {
	var locked struct {
		Packages map[string]struct{ Version string }
	}
	if err := json.Unmarshal(lock, &locked); err != nil {
		return nil, fmt.Errorf("package-lock.json: %w", err)
	}
	delete(locked.Packages, "") // this package itself
	out := []byte("Modeler Services contains these packages, under their licences.\n")
	for _, dir := range slices.Sorted(maps.Keys(locked.Packages)) {
		found, err := filepath.Glob(dir + "/[Ll][Ii][Cc][Ee][Nn]*")
		if err != nil || len(found) == 0 {
			return nil, fmt.Errorf("%s has no licence file", dir)
		}
		text, err := os.ReadFile(found[0])
		if err != nil {
			return nil, err
		}
		out = fmt.Appendf(out, "\n%s\n%s %s\n%[1]s\n\n%[4]s\n",
			strings.Repeat("=", 80), strings.TrimPrefix(dir, "node_modules/"), locked.Packages[dir].Version, bytes.TrimSpace(text))
	}
	return out, nil
}
