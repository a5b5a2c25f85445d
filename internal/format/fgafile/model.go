// Package fgafile reads the files of OpenFGA's command line: models, tuples, and store files
// with their tests. It checks their form. What they mean is for the server to judge.
package fgafile

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"github.com/openfga/language/pkg/go/transformer"

	"github.com/pemba-authz/pemba/internal/format/textfile"
)

// ReadModel reads a model in the modelling language, as JSON, or as the modules of fga.mod.
func ReadModel(path string) (*fga.AuthorizationModel, error) {
	data, err := textfile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parseModel(path, 1, string(data), strings.EqualFold(filepath.Ext(path), ".mod"))
}

// parseModel parses a text that begins at a line of a file.
func parseModel(path string, line int, text string, modular bool) (model *fga.AuthorizationModel, err error) {
	defer recoverParser(path, line, &err)
	switch {
	case strings.TrimSpace(text) == "":
		err = errors.New("the model is empty")
	case modular:
		return readModules(path, text, textfile.ReadFile)
	case isJSON(text):
		model, err = transformer.LoadJSONStringToProto(text)
	default:
		model, err = transformer.TransformDSLToProto(text)
	}
	if err == nil && model.GetSchemaVersion() == "" {
		err = errors.New("the model has no schema version; if it is a module, name the fga.mod that lists it")
	}
	return model, located(path, line, err)
}

// recoverParser must be deferred: the library walks the trees of broken texts too, and may miss a node there.
func recoverParser(path string, line int, err *error) {
	if recover() != nil {
		*err = fmt.Errorf("%s:%d: the model has a syntax error that the parser cannot locate", path, line)
	}
}

func isJSON(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), "{") }

func readModules(path, text string, read func(file string) ([]byte, error)) (*fga.AuthorizationModel, error) {
	list, err := transformer.TransformModFile(text)
	if err != nil {
		return nil, located(path, 1, err)
	}
	var modules []transformer.ModuleFile
	for _, entry := range list.Contents.Value {
		file := beside(path, entry.Value)
		data, err := read(file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		// When the library merges modules, its syntax errors do not name the file.
		if _, _, err := transformer.TransformModularDSLToProto(string(data)); err != nil {
			return nil, located(file, 1, err)
		}
		modules = append(modules, transformer.ModuleFile{Name: entry.Value, Contents: string(data)})
	}
	model, err := transformer.TransformModuleFilesToModel(modules, list.Schema.Value)
	if fault, ok := errors.AsType[*transformer.ModuleTransformationSingleError](err); ok && fault.File != "" {
		path = beside(path, fault.File)
	}
	return model, located(path, 1, err)
}

// SyntaxError is an error in the text of a model. Lines and columns count from 1.
type SyntaxError struct {
	File         string
	Line, Column int
	Msg          string
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Msg) }

// libraryPlace finds the first error in a message of the library, which counts lines from 0.
var libraryPlace = regexp.MustCompile(`error at line=(\d+), column=(-?\d+): (.*)`)

// located gives an error of the library its file and line; nil stays nil.
func located(path string, first int, err error) error {
	if err == nil {
		return nil
	}
	if found := libraryPlace.FindStringSubmatch(err.Error()); found != nil {
		line, _ := strconv.Atoi(found[1]) // digits
		column, _ := strconv.Atoi(found[2])
		return &SyntaxError{File: path, Line: first + line, Column: max(column, 0) + 1, Msg: found[3]}
	}
	return fmt.Errorf("%s: %w", path, err)
}

// beside returns the path of a file that another file names.
func beside(path, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(path), filepath.FromSlash(strings.ReplaceAll(name, `\`, "/")))
}
