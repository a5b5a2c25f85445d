package cli

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/term"

	"github.com/pemba-authz/pemba/engine/caveat"
	"github.com/pemba-authz/pemba/internal/analysis/schemapart"
	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// StdinName is the argument that stands for stdin.
const StdinName = "-"

// ReadInput reads a whole file, or stdin for "-".
func (a *App) ReadInput(name string) (string, error) {
	if name == StdinName {
		data, err := io.ReadAll(textfile.NewReader(a.Stdin))
		return string(data), refusedIfNotText(err)
	}
	data, err := textfile.ReadFile(name)
	return string(data), refusedIfNotText(err)
}

// refusedIfNotText tells a fault of the input from a failure to read it.
func refusedIfNotText(err error) error {
	if errors.Is(err, textfile.ErrEncoding) {
		return Refusedf("%w", err)
	}
	return err
}

// Answers returns a reader for answers and secrets on stdin. A terminal sends no byte order
// mark, and looking for one would wait beyond an empty answer.
func (a *App) Answers() *bufio.Reader {
	if f, ok := a.Stdin.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return bufio.NewReader(f)
	}
	return bufio.NewReader(textfile.NewReader(a.Stdin))
}

// UntilDone returns what read returns, or ctx's error as soon as ctx ends. Parsing and
// sorting large files cannot be interrupted: what is left of it ends with the process.
func UntilDone[T any](ctx context.Context, read func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := read()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// Matched replaces patterns such as *.zed by the files that match them: the shells of
// Windows leave that to the program. What matches nothing stays as it is.
func Matched(names []string) []string {
	var files []string
	for _, name := range names {
		found, err := glob(name)
		if _, absent := os.Lstat(name); absent == nil || err != nil || len(found) == 0 {
			found = []string{name}
		}
		files = append(files, found...)
	}
	return files
}

// glob is filepath.Glob, except that an existing directory is never a pattern.
func glob(pattern string) ([]string, error) {
	dir := filepath.Dir(pattern)
	for dir != filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil {
			break
		}
		dir = filepath.Dir(dir)
	}
	rest, err := filepath.Rel(dir, pattern)
	if err != nil {
		return nil, err
	}
	names, err := fs.Glob(os.DirFS(dir), filepath.ToSlash(rest))
	for i, name := range names {
		names[i] = filepath.Join(dir, name)
	}
	return names, err
}

// OpenInput opens a file, or stdin for "-", and returns its size in bytes, -1
// when it is not known.
func (a *App) OpenInput(name string) (io.ReadCloser, int64, error) {
	if name == StdinName {
		return io.NopCloser(a.Stdin), -1, nil
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return f, -1, nil
	}
	return f, info.Size(), nil
}

// CompileSchema compiles the text of the file name; imports are relative to it.
func CompileSchema(name, text string) (*schema.Schema, error) {
	return schema.Compile(text, schemaOptions(name))
}

// CompileWithImports is CompileSchema that also returns the paths of the files that the
// schema imports, directly or indirectly, even if it is invalid.
func CompileWithImports(name, text string) (*schema.Schema, []string, error) {
	var imports []string
	options := schemaOptions(name)
	read := options.Import
	options.Import = func(path string) (string, error) {
		imports = append(imports, ImportPath(name, path))
		return read(path)
	}
	compiled, err := schema.Compile(text, options)
	return compiled, imports, err
}

// ImportPath returns the file that the schema in the file from imports as path.
func ImportPath(from, path string) string {
	return filepath.Join(filepath.Dir(from), filepath.FromSlash(path))
}

// CompilePart is CompileSchema with placeholders for missing names; see schemapart.Complete.
func CompilePart(name, text string) (*schema.Schema, schemapart.Names, error) {
	return schemapart.Complete(text, schemaOptions(name))
}

func schemaOptions(name string) schema.Options {
	return schema.Options{
		Caveats: caveat.New(),
		Import: func(path string) (string, error) {
			data, err := textfile.ReadFile(ImportPath(name, path))
			return string(data), err
		},
	}
}

// SchemaErrors returns the faults of an error from compiling one by one.
func SchemaErrors(err error) syntax.ErrorList {
	var list syntax.ErrorList
	if errors.As(err, &list) {
		return list
	}
	return syntax.ErrorList{{Msg: err.Error()}}
}

// DisplayName is what messages call an input.
func DisplayName(name string) string {
	if name == StdinName {
		return "stdin"
	}
	return name
}

// SchemaFault says all that is wrong with a schema text, as compilers do.
func SchemaFault(name string, list syntax.ErrorList) string {
	lines := make([]string, len(list))
	for i, e := range list {
		at := validationfile.Place{File: DisplayName(name), Line: e.Pos.Line, Column: e.Pos.Column}
		lines[i] = at.String() + ": " + e.Msg + SourceMark(e)
	}
	return strings.Join(lines, "\n")
}

// SourceMark shows the source line of a fault with a mark below its column.
func SourceMark(e *syntax.Error) string {
	if e.Source == "" {
		return ""
	}
	return "\n  " + strings.ReplaceAll(e.Source, "\t", " ") + "\n" + strings.Repeat(" ", e.SourceColumn()+1) + "^"
}

// IsInside reports whether a path is a directory or lies below it.
func IsInside(path, dir string) bool {
	absPath, err1 := filepath.Abs(path)
	absDir, err2 := filepath.Abs(dir)
	below, err3 := filepath.Rel(absDir, absPath)
	return dir != "" && errors.Join(err1, err2, err3) == nil && filepath.IsLocal(below)
}

// IsStream reports whether a name is "-", a pipe or a device, and so can be read only once.
func IsStream(name string) bool {
	info, err := os.Stat(name)
	return name == "-" || (err == nil && !info.Mode().IsRegular())
}
