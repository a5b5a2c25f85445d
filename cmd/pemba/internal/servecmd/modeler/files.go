package modeler

import (
	"archive/zip"
	"bytes"
	"embed"
	"fmt"
	"hash/crc32"
	"io/fs"
	"net/http"
	"strings"
	"time"
)

//go:embed pages static
var pages embed.FS

//go:generate npm --prefix libraries ci
//go:generate go run -C libraries .
//go:embed libraries.zip
var packedLibraries string

// libraries returns bpmn-js, the fonts, and their licences.
func libraries() (*zip.Reader, error) {
	return zip.NewReader(strings.NewReader(packedLibraries), int64(len(packedLibraries)))
}

// serveFiles serves the files below a prefix. Browsers may keep them until they change.
func serveFiles(files fs.FS, prefix string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		name := prefix + r.PathValue("file")
		data, err := fs.ReadFile(files, name)
		if err != nil {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Cache-Control", "no-cache")
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, crc32.ChecksumIEEE(data)))
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(data))
	}
}
