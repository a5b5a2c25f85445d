package querycmd

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/internal/format/fgamodel"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/openfga"
)

// conditionCost is the limit under which the tests of store files run.
var conditionCost = uint64(openfga.Limits{}.WithDefaults().ConditionCost)

// isModelFile reports whether a file is an OpenFGA model, or a part of one.
func isModelFile(path string) bool { return fgafile.IsModelOrJSON(path) }

// jsonModelStart excludes files that only mention a model, such as the description of an API.
var jsonModelStart = regexp.MustCompile(`\A\s*\{\s*"(?:id|schema_?[vV]ersion|type_?[dD]efinitions|conditions)"`)

// isUnrelatedJSON reports whether a file in a directory is JSON, but no model.
func isUnrelatedJSON(path string) bool {
	if extension(path) != ".json" {
		return false
	}
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return true
	}
	start, err := readStart(path, cli.MaxLine)
	return err != nil || !jsonModelStart.MatchString(start) || !fgafile.HasModel(path, start)
}

// moduleStart matches a module's first line, which only comments may precede.
var moduleStart = regexp.MustCompile(`\A(?:\s|#[^\r\n]*[\r\n])*module\s`)

// isModule reports whether a file is a module of an OpenFGA model, which cannot compile alone.
func isModule(path string) bool {
	if !isModelFile(path) {
		return false
	}
	text, err := textfile.ReadFile(path)
	return err == nil && moduleStart.Match(text)
}

// withoutNamedModels leaves out the models and modules that are validated as part of another file.
func withoutNamedModels(files []inputFile) []inputFile {
	if !slices.ContainsFunc(files, func(f inputFile) bool { return isModelFile(f.path) }) {
		return files
	}
	named := map[string]bool{}
	for _, f := range files {
		if filepath.Base(f.path) == "fga.mod" || fgafile.IsStore(f.path) {
			for _, path := range fgafile.ModelFilesOf(f.path) {
				named[realPath(path)] = true
			}
		}
	}
	return slices.DeleteFunc(files, func(f inputFile) bool { return isModelFile(f.path) && named[realPath(f.path)] })
}

// reportOnModel compiles an OpenFGA model that has no store file.
func reportOnModel(ctx context.Context, name string) (report, error) {
	r := report{file: name}
	file, err := fgafile.ReadStoreOrModel(name)
	if err == nil {
		_, err = fgamodel.Compile(file.Model, "", caveat.NewOpenFGA(conditionCost))
	}
	if err == nil {
		r.properties, err = propertiesOfModel(file)
	}
	if err != nil {
		r.outcomes = []outcome{fileError(name, err)}
	}
	return r, ctx.Err()
}
