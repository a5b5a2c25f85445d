package querycmd

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/property"
	"github.com/pemba-authz/pemba/internal/analysis/schemapart"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/schema"
)

// reportOnProperties returns a report on a part, unless no statement concerns it. imported has the files
// that others import.
func (parts schemaParts) reportOnProperties(a *cli.App, path string, imported map[string]bool) []report {
	if !slices.ContainsFunc(slices.Collect(maps.Values(parts)), func(p schemaPart) bool { return len(p.Schema.Statements()) > 0 }) {
		return nil
	}
	files, err := parts.withDefiners(path, imported)
	if err != nil {
		a.Note("warning: no property was proved for %s: %v", path, err)
		return nil
	}
	if len(parts.statements(files)) == 0 {
		return nil
	}
	r := report{file: path, unmeasured: true}
	r.properties, err = parts.properties(files)
	if err != nil {
		r.outcomes = []outcome{fileError(path, err)}
	}
	return []report{r}
}

// withDefiners returns a part, followed by the files that define what it lacks, and what those lack.
func (parts schemaParts) withDefiners(path string, imported map[string]bool) ([]string, error) {
	files := []string{path}
	for i := 0; i < len(files); i++ {
		for _, name := range parts[files[i]].Lacks() {
			if slices.ContainsFunc(files, func(file string) bool { return parts[file].Defines(name) }) {
				continue
			}
			file, err := parts.nearest(name, path, imported)
			if err != nil {
				return nil, err
			}
			files = append(files, file)
		}
	}
	return files, nil
}

// properties joins the first file with the others, as a server joins a part with the stored schema.
func (parts schemaParts) properties(files []string) (*properties, error) {
	path := files[0]
	var joined []schemapart.Part
	for _, file := range files {
		joined = append(joined, parts[file])
	}
	whole, err := schemapart.Merge(joined, caveat.New())
	if err != nil {
		return nil, fmt.Errorf("it does not compile together with %s: %s", strings.Join(files[1:], ", "), cli.SchemaErrors(err)[0].Msg)
	}
	own := parts.statements(files[:1])
	isOwnType := func(at string) bool {
		typeName, _, _ := strings.Cut(at, "#")
		return parts[path].Defines(typeName)
	}
	// The other files have their own reports.
	concerns := func(r *property.Result) bool {
		return slices.Contains(own, r.Statement) || slices.ContainsFunc(r.Failed, isOwnType)
	}
	model := &property.Model{Schema: whole, Statements: parts.statements(files)}
	return &properties{model: model, source: fileID(path), place: placeIn, concerns: concerns}, nil
}

// statements returns those of some files, each with the path of its file. The first file that defines
// a type supplies its statements.
func (parts schemaParts) statements(files []string) (all []schema.Statement) {
	for i, file := range files {
		earlier := all
		for _, s := range parts[file].Schema.Statements() {
			isReplaced := slices.ContainsFunc(files[:i], func(other string) bool { return parts[other].Defines(s.Type) })
			if isReplaced || schemapart.IndexOf(earlier, s) >= 0 {
				continue
			}
			if s.File == "" {
				s.File = file
			} else {
				s.File = cli.ImportPath(file, s.File)
			}
			all = append(all, s)
		}
	}
	return all
}

// nearest returns the file that defines a name for a part. It prefers a file above the part, the closer
// the better, because a directory may hold several schemas that all define a name such as user.
func (parts schemaParts) nearest(name, part string, imported map[string]bool) (string, error) {
	distance := func(file string) int {
		const beside = 1 << 20
		up, err := filepath.Rel(filepath.Dir(part), filepath.Dir(file))
		if err != nil || strings.Trim(up, "./\\") != "" {
			return beside + strings.Count(up, "..")
		}
		return strings.Count(up, "..")
	}
	var files []string
	for file, p := range parts {
		if p.Defines(name) && !imported[fileID(file)] {
			files = append(files, file)
		}
	}
	slices.SortFunc(files, func(a, b string) int { return cmp.Or(distance(a)-distance(b), cmp.Compare(a, b)) })
	switch {
	case len(files) == 0:
		return "", fmt.Errorf("no schema file defines %s", name)
	case len(files) > 1 && distance(files[0]) == distance(files[1]):
		return "", fmt.Errorf("both %s and %s define %s; import the right one", files[0], files[1], name)
	}
	return files[0], nil
}
