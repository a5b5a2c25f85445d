package fgafile

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/internal/format/textfile"
)

// Upload is the content of a file that a client sent.
type Upload struct {
	Model  string // not yet parsed; empty if there is none
	Tuples []*fga.TupleKey
	Tests  int
}

// ParseUpload parses a store file, a model file or a tuple file. It never opens a file.
func ParseUpload(name string, data []byte) (u Upload, err error) {
	if data, err = textfile.Decode(data); err != nil {
		return u, fmt.Errorf("%s: %w", name, err)
	}
	if err := checkText(name, data); err != nil {
		return u, err
	}
	switch strings.ToLower(filepath.Ext(name)) {
	case ".fga":
		return Upload{Model: string(data)}, nil
	case ".json":
		var keys map[string]json.RawMessage
		if json.Unmarshal(data, &keys) == nil && (keys["type_definitions"] != nil || keys["schema_version"] != nil) {
			return Upload{Model: string(data)}, nil
		}
	case ".yaml", ".yml":
		var root yaml.Node
		if err := decodeYAML(name, data, &root); err != nil {
			return u, err
		}
		if hasAlias(&root) { // a small file could expand to gigabytes
			return u, fmt.Errorf("%s uses YAML aliases; expand them, or use pemba import openfga", name)
		}
		if len(root.Content) > 0 && root.Content[0].Kind == yaml.MappingNode {
			return uploadedStore(name, data)
		}
	case ".jsonl", ".ndjson", ".csv":
	default:
		return u, fmt.Errorf("%s: the extension must be .fga, .yaml, .json, .jsonl or .csv", name)
	}
	u.Tuples, err = parseTuples(name, data)
	return u, err
}

func hasAlias(n *yaml.Node) bool {
	return n.Kind == yaml.AliasNode || slices.ContainsFunc(n.Content, hasAlias)
}

func uploadedStore(name string, data []byte) (Upload, error) {
	var file storeFile
	switch err := decodeYAML(name, data, &file); {
	case err != nil:
		return Upload{}, err
	case file.ModelFile != "" || file.Sources.File != "" || len(file.Sources.Files) > 0:
		return Upload{}, fmt.Errorf("%s includes other files; import them one at a time, or use pemba import openfga", name)
	case file.Model.Tag != "!!str" || file.Model.Value == "":
		return Upload{}, fmt.Errorf("%s needs the key model, with the text of the model", name)
	}
	if err := file.checkUnread(name, data); err != nil {
		return Upload{}, err
	}
	tuples, err := tupleKeys(name, file.Sources.Tuples)
	return Upload{Model: file.Model.Value, Tuples: tuples, Tests: len(file.Tests)}, err
}
