package fgafile

import (
	"path/filepath"
	"regexp"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
)

var (
	modelStart = regexp.MustCompile(`\A(?:\s|#[^\r\n]*[\r\n])*(?:model\s+(?:#[^\r\n]*\s+)*schema\s|module[ \t]+[\w-]+\s)`)
	jsonModel  = regexp.MustCompile(`\A\s*\{(?s:.*)"(?:type_definitions|typeDefinitions)"\s*:`)
)

// HasModel reports whether a text is meant as a model, an fga.mod or a store file. It also looks at
// the content, because a pipe has no telling name.
func HasModel(path, text string) bool { return isModel(path, text) || isStoreText(path, text) }

func isModel(path, text string) bool {
	return isModuleList(path) || strings.EqualFold(filepath.Ext(path), ".fga") || modelStart.MatchString(text) || jsonModel.MatchString(text)
}

func isModuleList(path string) bool { return strings.EqualFold(filepath.Ext(path), ".mod") }

// ParseSource returns the model of a text for which HasModel is true, and the positions of its
// parts. It ignores the tuples and tests of a store file.
func ParseSource(path, text string) (*fga.AuthorizationModel, []Positions, error) {
	s := &Store{modelPath: path}
	var err error
	if isModel(path, text) {
		s.Model, err = parseModel(path, 1, text, isModuleList(path))
	} else {
		var file storeFile
		err = decodeYAML(path, []byte(text), &file)
		if err == nil {
			err = s.readModel(path, file.Model, file.ModelFile)
		}
	}
	if err != nil {
		return nil, nil, err
	}
	if s.modelPath == path && !isModuleList(path) { // a pipe cannot be read again
		return s.Model, []Positions{s.positionsIn(path, text)}, nil
	}
	positions, err := s.ModelPositions()
	return s.Model, positions, err
}
