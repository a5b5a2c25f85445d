package fgafile

import (
	"path/filepath"
	"slices"

	fga "github.com/openfga/api/proto/openfga/v1"

	"github.com/pemba-authz/pemba/internal/format/textfile"
)

// ParseEdited is ParseSource for the unsaved text of a file. For a module, it returns the whole model.
func ParseEdited(path, text string) (model *fga.AuthorizationModel, positions []Positions, err error) {
	list := listOf(path)
	if list == "" {
		return ParseSource(path, text)
	}
	listText, err := textfile.ReadFile(list)
	if err != nil {
		return nil, nil, err
	}
	defer recoverParser(path, 1, &err)
	model, err = readModules(list, string(listText), func(file string) (data []byte, err error) {
		data = []byte(text)
		if file != path {
			data, err = textfile.ReadFile(file)
		}
		positions = append(positions, new(Store).positionsIn(file, string(data)))
		return data, err
	})
	return model, positions, err
}

// listOf returns the nearest fga.mod above a module that lists it, or "".
func listOf(module string) string {
	for dir := filepath.Dir(module); ; dir = filepath.Dir(dir) {
		list := filepath.Join(dir, "fga.mod")
		if slices.Contains(ModelFilesOf(list), module) {
			return list
		}
		if dir == filepath.Dir(dir) {
			return ""
		}
	}
}
