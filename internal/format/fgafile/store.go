package fgafile

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	fga "github.com/openfga/api/proto/openfga/v1"
	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/internal/format/textfile"
)

// Store is the content of a store file. The tuples of a test are the contextual tuples of
// its questions.
type Store struct {
	Name   string
	Model  *fga.AuthorizationModel
	Tuples []*fga.TupleKey
	Checks []*fga.Assertion
	Lists  []List

	Unnamed    bool     // the file gives no name, so Name is that of the file
	Tests      []*Test  // Checks and Lists again, by test
	TupleFiles []string // paths of the files that it includes

	modelPath             string
	modelLine, modelLines int // the line of an inline model's key, and its number of lines; otherwise 0

	inlineModel *yaml.Node // nil if the model has its own file
	text        string     // of a store file that ReadStore has read
}

// Test is one entry under "tests".
type Test struct {
	Name   string
	Line   int
	Tuples []*fga.TupleKey
	Checks []*fga.Assertion
	Lists  []List
}

// List is a test of ListObjects or of ListUsers; the other request is nil.
type List struct {
	Objects *fga.ListObjectsRequest
	Users   *fga.ListUsersRequest
	Want    []string
}

// tupleSources are the keys by which a store or a test gets tuples.
type tupleSources struct {
	Tuples []tuple
	File   string   `yaml:"tuple_file"`
	Files  []string `yaml:"tuple_files"`
}

type storeFile struct {
	Name      string
	Model     yaml.Node
	ModelFile string       `yaml:"model_file"`
	Sources   tupleSources `yaml:",inline"`
	Tests     []test
}

type test struct {
	Name, Description string

	Sources tupleSources `yaml:",inline"`
	Check   []struct {
		User, Object   string
		Users, Objects []string
		Context        values
		Assertions     map[string]bool
	}
	ListObjects []struct {
		User, Type string
		Context    values
		Assertions map[string][]string
	} `yaml:"list_objects"`
	ListUsers []struct {
		Object     string
		Filters    []*fga.UserTypeFilter `yaml:"user_filter"`
		Context    values
		Assertions map[string]struct {
			Users    []string
			Excluded []string `yaml:"excluded_users"` // in older files; the API no longer returns them
		}
	} `yaml:"list_users"`
}

// IsStore reports whether a file is meant as a store file, by its keys or else its name.
func IsStore(path string) bool {
	ext := strings.ToLower(filepath.Ext(path))
	if ext != ".yaml" && ext != ".yml" {
		return false
	}
	data, _ := textfile.ReadFile(path) // its reader reports the error
	return isStoreText(path, string(data))
}

func isStoreText(path, text string) bool {
	var keys map[string]yaml.Node
	_ = yaml.Unmarshal([]byte(text), &keys) // its reader reports the error
	has := func(key string) bool { _, ok := keys[key]; return ok }
	name := strings.ToLower(path)
	named := strings.HasSuffix(name, ".fga.yaml") || strings.HasSuffix(name, ".fga.yml")
	return !has("schema") && !has("schemaFile") && (has("model") || has("model_file") || named)
}

// ReadStore reads a store file and the files that it names. A store without a name is
// named after the file.
func ReadStore(path string) (*Store, error) {
	data, err := textfile.ReadFile(path)
	if isModel(path, string(data)) && !isStoreText(path, string(data)) {
		return nil, fmt.Errorf("%s is a model; a store file is YAML that names it: model_file: %s\n"+
			"to write only the model to an existing store: pemba schema write %[1]s --store STORE", path, filepath.Base(path))
	}
	if err != nil {
		return nil, err
	}
	var file storeFile
	if err := decodeYAML(path, data, &file); err != nil {
		return nil, err
	}
	if err := file.checkUnread(path, data); err != nil {
		return nil, err
	}
	s := &Store{Name: cmp.Or(file.Name, filepath.Base(path)), Unnamed: file.Name == "", text: string(data)}
	if err := s.readModel(path, file.Model, file.ModelFile); err != nil {
		return nil, err
	}
	if s.Tuples, err = s.readTuples(path, file.Sources); err != nil {
		return nil, err
	}
	var nodes struct{ Tests []yaml.Node } // for their lines
	if err := yaml.Unmarshal(data, &nodes); err != nil {
		return nil, err
	}
	for i, t := range file.Tests {
		if err := s.addTest(path, nodes.Tests[i].Line, t); err != nil {
			return nil, fmt.Errorf("test %q: %w", t.Name, err)
		}
	}
	return s, nil
}

// readModel reads the model that a store file contains or names.
func (s *Store) readModel(path string, text yaml.Node, file string) (err error) {
	inline := text.Tag == "!!str" && text.Value != ""
	switch {
	case inline == (file != ""):
		return fmt.Errorf("%s needs either model or model_file", path)
	case inline:
		s.modelPath = path
		s.inlineModel = &text
		s.modelLine = text.Line
		s.modelLines = strings.Count(text.Value, "\n") + 1
		s.Model, err = parseModel(path, text.Line+1, text.Value, false)
	default:
		s.modelPath = beside(path, file)
		s.Model, err = ReadModel(s.modelPath)
	}
	return err
}

func (s *Store) readTuples(path string, t tupleSources) ([]*fga.TupleKey, error) {
	all, err := tupleKeys(path, t.Tuples)
	if err != nil {
		return nil, err
	}
	for _, name := range oneAndMany(t.File, t.Files) {
		more, err := ReadTuples(beside(path, name))
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
		s.TupleFiles = append(s.TupleFiles, beside(path, name))
	}
	return all, nil
}

func oneAndMany(one string, many []string) []string {
	if one == "" {
		return many
	}
	return append([]string{one}, many...)
}

func (s *Store) addTest(path string, line int, t test) error {
	tuples, err := s.readTuples(path, t.Sources)
	if err != nil {
		return err
	}
	own := &Test{Name: t.Name, Line: line, Tuples: tuples}
	for i, c := range t.Check {
		users := oneAndMany(c.User, c.Users)
		objects := oneAndMany(c.Object, c.Objects)
		if len(users) == 0 || len(objects) == 0 {
			return fmt.Errorf("%s: check %d needs a user and an object", path, i+1)
		}
		for _, user := range users {
			for _, object := range objects {
				for _, relation := range slices.Sorted(maps.Keys(c.Assertions)) {
					own.Checks = append(own.Checks, &fga.Assertion{
						TupleKey:    &fga.AssertionTupleKey{User: user, Relation: relation, Object: object},
						Expectation: c.Assertions[relation], ContextualTuples: tuples, Context: c.Context.fields,
					})
				}
			}
		}
	}
	for _, l := range t.ListObjects {
		for _, relation := range slices.Sorted(maps.Keys(l.Assertions)) {
			own.Lists = append(own.Lists, List{Want: l.Assertions[relation], Objects: &fga.ListObjectsRequest{
				User: l.User, Relation: relation, Type: l.Type, Context: l.Context.fields, ContextualTuples: &fga.ContextualTupleKeys{TupleKeys: tuples},
			}})
		}
	}
	for _, l := range t.ListUsers {
		typ, id, _ := strings.Cut(l.Object, ":")
		for _, relation := range slices.Sorted(maps.Keys(l.Assertions)) {
			own.Lists = append(own.Lists, List{Want: l.Assertions[relation].Users, Users: &fga.ListUsersRequest{
				Object: &fga.Object{Type: typ, Id: id}, Relation: relation, UserFilters: l.Filters, Context: l.Context.fields, ContextualTuples: tuples,
			}})
		}
	}
	s.Tests = append(s.Tests, own)
	s.Checks = append(s.Checks, own.Checks...)
	s.Lists = append(s.Lists, own.Lists...)
	return nil
}
