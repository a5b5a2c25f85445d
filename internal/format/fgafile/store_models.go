package fgafile

import (
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/internal/format/textfile"
)

// IsModelFile reports whether a file has the name of a model, a module or a list of modules.
func IsModelFile(path string) bool {
	return filepath.Ext(path) == ".fga" || filepath.Base(path) == "fga.mod"
}

// IsModelOrJSON is IsModelFile for commands, to which a file in JSON can only be a model.
func IsModelOrJSON(path string) bool {
	return IsModelFile(path) || strings.EqualFold(filepath.Ext(path), ".json")
}

// ReadStoreOrModel is ReadStore, but reads a model as a store without tuples and tests.
func ReadStoreOrModel(path string) (*Store, error) {
	if !IsModelOrJSON(path) {
		return ReadStore(path)
	}
	model, err := ReadModel(path)
	if err != nil {
		return nil, err
	}
	return &Store{Name: filepath.Base(path), Unnamed: true, Model: model, modelPath: path}, nil
}

// ModelFilesOf returns the model and the modules that a store file or a list of modules names. It does
// not parse them, and leaves errors to their readers.
func ModelFilesOf(path string) []string {
	var file struct {
		ModelFile string `yaml:"model_file"`
		Contents  []string
	}
	data, err := textfile.ReadFile(path)
	if err != nil || yaml.Unmarshal(data, &file) != nil {
		return nil
	}
	var paths []string
	if filepath.Ext(path) == ".mod" {
		for _, module := range file.Contents {
			paths = append(paths, beside(path, module))
		}
		return paths
	}
	if file.ModelFile == "" {
		return nil
	}
	model := beside(path, file.ModelFile)
	if filepath.Ext(model) == ".mod" {
		paths = ModelFilesOf(model)
	}
	return append(paths, model)
}
