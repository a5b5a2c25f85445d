package querycmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pemba-authz/pemba/internal/cli"
)

var suiteExtensions = []string{".yaml", ".yml", ".csv", ".zed", ".txt"}

// extension returns how a file's name ends, whatever its case.
func extension(name string) string { return strings.ToLower(filepath.Ext(name)) }

// inputFile is a file to validate.
type inputFile struct {
	path   string
	flags  validateFlags
	nested bool // found in a subdirectory of an argument, or a model found in any directory
}

// skippedFile is a file or directory that is not validated.
type skippedFile struct {
	path   string
	reason error
}

// fileSearch expands the arguments of validate. Every file with one of suiteExtensions
// ends up in files or skipped, or is in a skipped directory.
type fileSearch struct {
	flags   validateFlags
	files   []inputFile
	skipped []skippedFile

	visited map[string]bool // directories of the current argument, by realPath
	links   []inputFile     // links to directories that are still to be searched
}

// findFiles replaces directories by what can be validated in and below them.
func findFiles(ctx context.Context, args []string, flags validateFlags) (*fileSearch, error) {
	s := &fileSearch{flags: flags}
	for _, arg := range cli.Matched(args) {
		info, err := os.Stat(arg)
		switch {
		case err != nil:
		case info.IsDir():
			err = s.addTree(ctx, arg)
		case slices.Contains(suiteExtensions, extension(arg)) || isModelFile(arg):
			s.files = append(s.files, inputFile{path: arg, flags: flags})
		default:
			err = cli.Usagef("%s: the file extension must be %s, or that of an OpenFGA model (.fga, .json, fga.mod)", arg, strings.Join(suiteExtensions, ", "))
		}
		if err != nil {
			return nil, err
		}
	}
	s.dropRepeats()
	return s, ctx.Err()
}

// dropRepeats makes `validate DIR DIR/tests` run each test once.
func (s *fileSearch) dropRepeats() {
	seen := map[string]bool{}
	for _, file := range s.files {
		if !file.nested {
			seen[fileID(file.path)] = true
		}
	}
	repeated := func(path string) bool {
		key := fileID(path)
		before := seen[key]
		seen[key] = true
		return before
	}
	s.files = slices.DeleteFunc(s.files, func(f inputFile) bool { return f.nested && repeated(f.path) })
	s.skipped = slices.DeleteFunc(s.skipped, func(f skippedFile) bool { return repeated(f.path) })
}

func (s *fileSearch) addTree(ctx context.Context, root string) error {
	before := len(s.files)
	s.visited = map[string]bool{}
	if err := s.addDirectory(ctx, inputFile{path: root, flags: s.flags}); err != nil {
		return err
	}
	// Links come last, so that a directory of the tree is reported under its own name.
	for ; len(s.links) > 0; s.links = s.links[1:] {
		link := s.links[0]
		target := realPath(link.path)
		if cli.IsInside(realPath(root), target) {
			s.skip(link.path, errors.New("it links to a parent directory"))
			continue
		}
		link.path = target // "../schema.zed" is relative to the target
		s.skip(link.path, s.addDirectory(ctx, link))
	}
	if len(s.files) == before {
		return cli.Usagef("%s: the directory contains no files to validate (%s)", root, strings.Join(suiteExtensions, ", "))
	}
	return nil
}

func (s *fileSearch) addDirectory(ctx context.Context, dir inputFile) error {
	id := realPath(dir.path)
	if s.visited[id] || ctx.Err() != nil {
		return ctx.Err()
	}
	s.visited[id] = true
	entries, err := os.ReadDir(dir.path)
	if err != nil {
		return err
	}
	flags := s.flagsIn(dir)
	for _, entry := range entries {
		child := inputFile{path: filepath.Join(dir.path, entry.Name()), flags: flags, nested: true}
		info, err := os.Stat(child.path)
		isModel := isModelFile(child.path) && !isUnrelatedJSON(child.path)
		candidate := isModel || slices.Contains(suiteExtensions, extension(child.path))
		switch {
		case entry.Name() == ".git":
		case entry.Name() == "node_modules":
			s.skip(child.path, errors.New("it contains other projects"))
		case entry.IsDir():
			s.skip(child.path, s.addDirectory(ctx, child))
		case err == nil && info.IsDir():
			s.links = append(s.links, child)
		case candidate && !dir.nested && !isModel:
			child.nested = false
			s.files = append(s.files, child)
		case err != nil || !candidate:
			s.skip(child.path, err)
		case !info.Mode().IsRegular(): // opening a pipe would block
			s.skip(child.path, errors.New("not a regular file"))
		default:
			s.addRecognized(child)
		}
	}
	return nil
}

// flagsIn selects the nearest schema.zed and relationships.txt, unless flags name others.
func (s *fileSearch) flagsIn(dir inputFile) validateFlags {
	nearest := func(flag, name, inherited string) string {
		path := filepath.Join(dir.path, name)
		if _, err := os.Lstat(path); err == nil && flag == "" {
			return path
		}
		return inherited
	}
	return validateFlags{
		schema:        nearest(s.flags.schema, "schema.zed", dir.flags.schema),
		relationships: nearest(s.flags.relationships, "relationships.txt", dir.flags.relationships),
	}
}

func (s *fileSearch) addRecognized(file inputFile) {
	switch recognized, err := recognize(file.path); {
	case err != nil:
		s.skip(file.path, err)
	case !recognized:
		s.skip(file.path, errors.New("no schema, relationships or expectations found"))
	case extension(file.path) == ".txt" && file.flags.schema == "":
		s.skip(file.path, errors.New("no schema for these relationships (name it with --schema)"))
	default:
		s.files = append(s.files, file)
	}
}

// skip records why a path is not validated, unless reason is nil.
func (s *fileSearch) skip(path string, reason error) {
	if reason != nil {
		s.skipped = append(s.skipped, skippedFile{path, reason})
	}
}

// realPath returns the absolute path without symbolic links, as far as it can be resolved.
func realPath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

// fileID is the same for all paths of a file. A link is distinct from its target: it may be beside another schema.
func fileID(path string) string {
	return filepath.Join(realPath(filepath.Dir(path)), filepath.Base(path))
}
